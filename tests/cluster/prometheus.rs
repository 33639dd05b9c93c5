//! A real Prometheus with the rules and the monitor of a release.
//!
//! This file replaces the Prometheus Operator, whose image the cluster cannot pull. Debian's Prometheus cannot discover
//! pods, so it gets those that the monitor selects in a file, and scrapes them through the API server.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::Receiver;

use quorate_testkit::process::Process;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name, repo_root};

/// Installs the CRDs of the Prometheus Operator.
pub fn install_crds(namespace: &TestNamespace) {
    for kind in ["PodMonitor", "PrometheusRule"] {
        let plural = format!("{}s", kind.to_lowercase());
        let full = format!("{plural}.monitoring.coreos.com");
        let schema =
            json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": full},
            "spec": {
                "group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
            },
        });
        // A cluster of somebody else may have the real ones.
        if namespace.kubectl_stdout(&["get", "crd", &full, "--ignore-not-found"]).is_empty() {
            namespace.apply(&definition.to_string());
        }
        eventually("the kind is served", TEST_TIMEOUT, || {
            namespace.kubectl(&["get", &full]).output().unwrap().status.success()
        });
    }
}

/// A program, and the loopback address that it has printed.
pub struct ServerProcess {
    pub address: String,
    _process: Process,
    /// Keeps its output open. The mutex lets threads share this value.
    _lines: Mutex<Receiver<String>>,
}

impl ServerProcess {
    pub fn start(command: &mut Command) -> Self {
        let mut process = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        let lines = process.lines();
        let address = loop {
            let line = lines.recv_timeout(TEST_TIMEOUT).unwrap();
            let found =
                line.split([' ', '=']).find(|word| word.starts_with("127.0.0.1:") && !word.ends_with(":0"));
            if let Some(address) = found {
                break address.to_owned();
            }
        };
        Self { address, _process: process, _lines: Mutex::new(lines) }
    }

    pub fn get(&self, path: &str) -> Option<String> {
        self.get_as("text/html", path)
    }

    pub fn get_as(&self, media_type: &str, path: &str) -> Option<String> {
        let request = ureq::get(format!("http://{}{path}", self.address)).header("Accept", media_type);
        request.call().ok()?.body_mut().read_to_string().ok()
    }
}

pub struct Prometheus<'a> {
    namespace: &'a TestNamespace,
    monitor: Value,
    server: ServerProcess,
    proxy: ServerProcess,
    folder: TempDir,
}

impl<'a> Prometheus<'a> {
    pub fn start(namespace: &'a TestNamespace, rules: &str, monitor: &str) -> Self {
        Self::with_rules(namespace, &namespace.get(&["prometheusrule", rules])["spec"], monitor)
    }

    pub fn with_rules(namespace: &'a TestNamespace, rules: &Value, monitor: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let monitor = namespace.get(&["podmonitor", monitor])["spec"].clone();
        let targets = json!([{"files": ["targets.json"], "refresh_interval": "1s"}]);
        let configuration = json!({
            "global": {"scrape_interval": "2s", "scrape_timeout": "2s", "evaluation_interval": "5s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "pods", "file_sd_configs": targets, "relabel_configs": relabelings(&monitor)}],
        });
        fs::write(folder.path().join("prometheus.yml"), configuration.to_string()).unwrap();
        fs::write(folder.path().join("rules.yaml"), rules.to_string()).unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "exec \"$0\" \"$@\" 2>&1"]).arg(repo_root().join(".tools/chart/bin/prometheus"));
        command.args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=series",
            "--web.listen-address=127.0.0.1:0",
        ]);
        let server = ServerProcess::start(command.current_dir(folder.path()));
        let proxy = ServerProcess::start(&mut namespace.kubectl(&["proxy", "--port=0"]));
        let prometheus = Self { namespace, monitor, server, proxy, folder };
        prometheus.discover();
        prometheus
    }

    /// Scrapes the pods that the monitor selects now.
    pub fn discover(&self) {
        let labels = self.monitor["selector"]["matchLabels"].as_object().unwrap().iter();
        let selector: Vec<String> =
            labels.map(|(key, value)| format!("{key}={}", value.as_str().unwrap())).collect();
        let endpoint = &self.monitor["podMetricsEndpoints"][0];
        let target = |pod: &Value| {
            let mut ports = pod["spec"]["containers"][0]["ports"].as_array().unwrap().iter();
            let port = &ports.find(|port| port["name"] == endpoint["port"]).unwrap()["containerPort"];
            let namespace = &self.namespace.name;
            let pod_name = name(pod);
            let path = endpoint["path"].as_str().unwrap();
            let path = format!("/api/v1/namespaces/{namespace}/pods/{pod_name}:{port}/proxy{path}");
            let mut labels = json!({"__metrics_path__": path, "namespace": namespace, "pod": pod_name, "instance": pod_name});
            for (kind, key) in [("label", "labels"), ("annotation", "annotations")] {
                for (name, value) in pod["metadata"][key].as_object().into_iter().flatten() {
                    labels[format!("__meta_kubernetes_pod_{kind}_{}", name.replace(['.', '/', '-'], "_"))] =
                        value.clone();
                }
            }
            for key in
                self.monitor["podTargetLabels"].as_array().into_iter().flatten().filter_map(Value::as_str)
            {
                labels[key.replace(['.', '/'], "_")] = pod["metadata"]["labels"][key].clone();
            }
            json!({"targets": [self.proxy.address], "labels": labels})
        };
        let targets: Value = self.namespace.pods(&selector.join(",")).iter().map(target).collect();
        let [new, file] = ["new", "targets.json"].map(|name| self.folder.path().join(name));
        fs::write(&new, targets.to_string()).unwrap();
        fs::rename(new, file).unwrap();
    }

    /// The series of an expression that needs no escapes in a URL.
    pub fn query(&self, expression: &str) -> Vec<Value> {
        let text = self.server.get(&format!("/api/v1/query?query={expression}"));
        let response: Value = text.map_or(Value::Null, |text| text.parse().unwrap());
        response["data"]["result"].as_array().cloned().unwrap_or_default()
    }

    pub fn relabelings(&self) -> Value {
        relabelings(&self.monitor)
    }

    /// The name and the description of this alert for an election.
    pub fn alert_description(&self, alert: &str, election: &str) -> String {
        let response: Value = self.server.get("/api/v1/alerts").unwrap().parse().unwrap();
        let is_it =
            |one: &&Value| one["labels"]["alertname"] == alert && one["labels"]["election"] == election;
        let found = response["data"]["alerts"].as_array().unwrap().iter().find(is_it).unwrap();
        format!("{alert}: {}", found["annotations"]["description"].as_str().unwrap())
    }

    /// The elections for which this alert fires.
    pub fn firing(&self, alert: &str) -> Vec<String> {
        let all = self.query("ALERTS").into_iter().map(|series| series["metric"].clone());
        let firing = all.filter(|labels| labels["alertname"] == alert && labels["alertstate"] == "firing");
        firing.map(|labels| labels["election"].as_str().unwrap().to_owned()).collect()
    }
}

/// The relabelings of a monitor, as the operator writes them for Prometheus.
fn relabelings(monitor: &Value) -> Value {
    let all = monitor["podMetricsEndpoints"][0]
        .get("relabelings")
        .map_or_else(|| "[]".to_owned(), Value::to_string);
    all.replace("sourceLabels", "source_labels").parse().unwrap()
}
