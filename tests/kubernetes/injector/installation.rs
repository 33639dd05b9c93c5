//! The chart's objects for the injector, with the injector as a process of this host. It has the arguments and the rights
//! that the chart gives it, and the API server calls it through a tunnel.

use std::fs::{self, File};
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use kube::config::Kubeconfig;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::{Process, outcome, stdout_of};
use quorate_testkit::tunnel::Tunnel;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::namespace::TestNamespace;

/// The name of the injector's objects in its namespace.
pub const NAME: &str = "leader-quorate-injector";

pub struct Installation {
    pub namespace: TestNamespace,
    arguments: Vec<String>,
    variables: Vec<Value>,
    port: ReservedPort,
    tunnel: Tunnel,
    folder: TempDir,
}

/// A process of the injector.
pub struct Replica {
    pub process: Process,
    log: PathBuf,
}

impl Replica {
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        quorate_testkit::logs::keep("injector", &self.log());
        if std::thread::panicking() {
            eprintln!("{}", self.log());
        }
    }
}

pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Runs a command with this standard input.
pub fn with_input(command: &mut Command, input: &str) -> Output {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // It may end before it has read all.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

impl Installation {
    /// `values` are more values of the chart. No injector runs yet.
    pub fn new(test: &str, values: &[&str]) -> Self {
        let port = ReservedPort::new().unwrap();
        let tunnel = Tunnel::open(&std::env::var("CLUSTER").unwrap(), port.address().port());
        let folder = tempfile::tempdir().unwrap();
        let mut installation = Self {
            namespace: TestNamespace::new(test),
            arguments: Vec::new(),
            variables: Vec::new(),
            port,
            tunnel,
            folder,
        };

        let mut helm = Command::new(repository().join(".tools/chart/bin/helm-4"));
        helm.args(["template", "leader"]).arg(repository().join("charts/quorate"));
        helm.args(["--namespace", &installation.namespace.name, "--show-only=templates/injector/*"]);
        helm.arg("--set=bundledVoters.enabled=true,replicas=0,injector.enabled=true").args(values);
        let mut objects: Vec<Value> = serde_yaml::from_multiple(&stdout_of(&mut helm)).unwrap();
        for object in &mut objects {
            if object["kind"] == "Deployment" {
                let container = &mut object["spec"]["template"]["spec"]["containers"][0];
                installation.arguments = serde_json::from_value(container["args"].take()).unwrap();
                installation.variables = serde_json::from_value(container["env"].take()).unwrap();
            } else if object["kind"] == "MutatingWebhookConfiguration" {
                let url = format!("https://{}/inject", installation.tunnel.address);
                object["webhooks"][0]["clientConfig"] = json!({"url": url});
            }
        }
        objects
            .retain(|object| object["kind"] != "Deployment" && object["apiVersion"] != "cert-manager.io/v1");
        installation.create(&json!({"apiVersion": "v1", "kind": "List", "items": objects})).unwrap();
        if !installation.arguments.is_empty() {
            installation.write_kubeconfig();
        }
        eventually("pods can be made", || installation.kubectl(&["get", "serviceaccount/default"]).is_ok());
        installation
    }

    fn write_kubeconfig(&self) {
        let token = self.kubectl(&["create", "token", NAME]).unwrap();
        let mut config = serde_json::to_value(Kubeconfig::read().unwrap()).unwrap();
        config["users"][0]["user"] = json!({"token": token.trim()});
        config["contexts"][0]["context"]["namespace"] = self.namespace.name.clone().into();
        fs::write(self.folder.path().join("kubeconfig"), config.to_string()).unwrap();
    }

    fn cluster_name(&self) -> String {
        format!("leader-quorate.{}.quorate.dev", self.namespace.name)
    }

    /// The webhook's configuration, as kubectl names it.
    pub fn webhook(&self) -> String {
        format!("mutatingwebhookconfiguration/0-{}", self.cluster_name())
    }

    /// The address by which the API server calls the injector.
    pub fn host(&self) -> &str {
        self.tunnel.address.split_once(':').unwrap().0
    }

    /// Where the replica that is called listens.
    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Starts the replica that is called, and waits until it injects.
    pub fn start(&self, more: &[&str]) -> Replica {
        let replica = self.start_at(self.address(), more);
        eventually("it injects", || self.dry_run_pod(&bare_pod("own")).is_ok_and(|pod| is_injected(&pod)));
        replica
    }

    pub fn start_at(&self, address: SocketAddr, more: &[&str]) -> Replica {
        let here = self.arguments.iter().map(|argument| match argument.split_once('=') {
            Some(("--listen", _)) => format!("--listen={address}"),
            Some(("--host", _)) => format!("--host={}", self.host()),
            _ => argument.clone(),
        });
        let mut arguments: Vec<String> = here.collect();
        arguments.splice(1..1, more.iter().map(ToString::to_string));
        let log = self.folder.path().join(format!("{}.log", address.port()));
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.env_clear().env("KUBECONFIG", self.folder.path().join("kubeconfig")).args(arguments);
        command.envs(self.variables.iter().filter_map(|one| one["name"].as_str().zip(one["value"].as_str())));
        Replica { process: Process(command.stderr(File::create(&log).unwrap()).spawn().unwrap()), log }
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(repository().join(".tools/cluster/bin/kubectl"));
        command.args(["--namespace", &self.namespace.name]).args(words);
        command
    }

    pub fn kubectl(&self, words: &[&str]) -> Result<String, String> {
        outcome(self.command(words).output().unwrap())
    }

    pub fn get(&self, what: &[&str]) -> Value {
        serde_json::from_str(&self.kubectl(&[&["get", "--output=json"], what].concat()).unwrap()).unwrap()
    }

    pub fn create(&self, object: &Value) -> Result<String, String> {
        outcome(with_input(&mut self.command(&["create", "--filename=-"]), &object.to_string()))
    }

    /// What the API server makes of a pod in a dry run, or its refusal.
    pub fn dry_run_pod(&self, pod: &Value) -> Result<Value, String> {
        let mut command = self.command(&[
            "create",
            "--filename=-",
            "--dry-run=server",
            "--validate=false",
            "--output=json",
        ]);
        outcome(with_input(&mut command, &pod.to_string())).map(|pod| serde_json::from_str(&pod).unwrap())
    }

    /// The first pod that a controller makes with this label.
    pub fn await_pod(&self, selector: &str) -> Value {
        let mut pod = Value::Null;
        eventually(&format!("a pod with {selector}"), || {
            pod = self.get(&["pods", "--selector", selector])["items"][0].clone();
            !pod.is_null()
        });
        pod
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        let _ = self.kubectl(&["delete", &self.webhook()]);
        let kinds =
            "validatingadmissionpolicybindings,validatingadmissionpolicies,clusterrolebindings,clusterroles";
        let name = self.cluster_name();
        let [hints, workloads] = ["hints", "workloads"].map(|policy| format!("{policy}.{name}"));
        let _ = self.kubectl(&["delete", kinds, &name, &hints, &workloads, "--ignore-not-found"]);
    }
}

/// A labelled template of pods that nobody runs.
pub fn template(app: &str) -> Value {
    let container = json!({"name": "work", "image": "quorate.test/work:1", "command": ["work"]});
    json!({
        "metadata": {"labels": {"app": app, "quorate.dev/inject": "enabled"}},
        "spec": {"schedulerName": "nobody", "containers": [container]},
    })
}

/// A labelled pod without an owner, in the given election.
pub fn bare_pod(election: &str) -> Value {
    let Value::Object(mut pod) = template("bare") else { unreachable!() };
    pod.extend([("apiVersion".into(), "v1".into()), ("kind".into(), "Pod".into())]);
    pod["metadata"]["name"] = "bare".into();
    pod["metadata"]["annotations"] = json!({"quorate.dev/election": election});
    pod.into()
}

pub fn is_injected(pod: &Value) -> bool {
    pod["spec"]["initContainers"][0]["name"] == "quorate"
}
