//! One workload of the comparison, with or without Quorate, and what its user does and sees.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use quorate_testkit::candidate::{boot_time, since};
use serde_json::{Value, json};

use super::reports::{Report, Reports};
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, is_ready, name};
use crate::harness::server_process::ServerProcess;
use crate::injection::injected::EXTERNAL_VOTER_FLAGS;
use crate::installation::documented::Terminal;
use crate::workloads::work::with_voters;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// For how long a rollout has to stall. Had it been Ready, a pod would have replaced an old one by then.
const STALL_TIMEOUT_FLAG: &str = "--timeout=25s";
/// The work, and its hook.
pub const WORK: &str = include_str!("work.sh");

/// What all workloads share.
pub struct SharedFixture {
    terminal: Terminal,
    reports: Reports,
    /// A proxy to the API server that starts no process for a request.
    proxy: ServerProcess,
    sink: String,
    namespace: TestNamespace,
}

impl SharedFixture {
    pub fn new() -> Self {
        let namespace = with_voters("compared");
        namespace.kubectl_stdout(&["wait", "pod/sink", "--for=condition=Ready", "--timeout=3m"]);
        Self {
            terminal: Terminal::new(&namespace),
            reports: Reports::follow(&namespace),
            proxy: ServerProcess::start(&mut namespace.kubectl(&["proxy", "--port=0"])),
            sink: namespace.get(&["pod/sink"])["status"]["podIP"].as_str().unwrap().to_owned(),
            namespace,
        }
    }
}

/// What a user sees of a workload. Releases are numbered from 1.
#[derive(Debug, PartialEq, Eq)]
pub struct ObservedState {
    /// The releases that do work.
    pub working: BTreeSet<u32>,
    /// The releases that have a Ready pod.
    pub ready: BTreeSet<u32>,
    /// The releases that have a pod.
    pub present: BTreeSet<u32>,
    /// The exit codes of the containers that were restarted.
    pub restarts: BTreeSet<u64>,
}

pub struct Workload<'a> {
    shared: &'a SharedFixture,
    pub name: String,
    /// `KIND/NAME`.
    pub object: String,
    /// The flags of `quorate inject`; `None` without Quorate.
    flags: Option<&'a str>,
}

impl<'a> Workload<'a> {
    /// Installs release 1, and waits until all its pods run. `edit_manifest` changes the manifest before.
    pub fn install(
        shared: &'a SharedFixture,
        name: String,
        edit_manifest: fn(&mut Value),
        flags: Option<&'a str>,
    ) -> Self {
        let mut manifest = manifest(&name, &shared.sink);
        edit_manifest(&mut manifest);
        let object = format!("{}/{name}", manifest["kind"].as_str().unwrap().to_lowercase());
        let workload = Self { shared, name, object, flags };
        if let Some(flags) = flags {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, manifest.to_string()).unwrap();
            let voters = EXTERNAL_VOTER_FLAGS.split(" --options").next().unwrap();
            let path = file.path().display();
            shared
                .terminal
                .run(&format!("cat {path} | quorate inject {voters} {flags} | kubectl apply -f -"));
        } else {
            shared.namespace.apply(&manifest.to_string());
        }
        workload.rolls_out_to(1);
        workload
    }

    pub fn has_quorate(&self) -> bool {
        self.flags.is_some()
    }

    pub fn kubectl(&self, words: &[&str]) -> String {
        self.shared.namespace.kubectl_stdout(words)
    }

    /// What kubectl prints, whether or not it succeeds.
    pub fn try_kubectl(&self, arguments: &[&str]) -> String {
        combined_output(&self.shared.namespace.kubectl(arguments).output().unwrap())
    }

    /// Begins the rollout of a release that starts in this way.
    pub fn release(&self, release: u32, start: &str) {
        let release = format!("RELEASE={release}");
        let start = format!("START={start}");
        self.kubectl(&["set", "env", &self.object, "--containers=work*", &release, &start]);
    }

    /// Waits until the rollout has ended, the old pods are gone, and this release works.
    pub fn rolls_out_to(&self, release: u32) {
        // With one Ready pod, kubectl would wait for ever.
        if !self.flags.is_some_and(|flags| flags.contains("--readiness leader")) {
            self.kubectl(&["rollout", "status", &self.object, "--timeout=3m"]);
        }
        let only = BTreeSet::from([release]);
        self.until(&format!("only release {release} is there, and works"), || {
            let pods = self.pods();
            let stays = |pod: &Value| pod["metadata"]["deletionTimestamp"].is_null();
            let ObservedState { working, ready, present, .. } = self.observe();
            pods.iter().all(|pod| stays(pod) && pod["status"]["phase"] == "Running")
                && [working, ready, present].iter().all(|releases| *releases == only)
        });
    }

    /// Waits until the work of this release has been started, and checks that the rollout does not end.
    pub fn stalls_at(&self, release: u32) {
        self.until_started(release);
        let reported = self.try_kubectl(&["rollout", "status", &self.object, STALL_TIMEOUT_FLAG]);
        assert!(reported.contains("timed out"), "{reported}");
    }

    pub fn until_started(&self, release: u32) {
        self.until("the release has been started", || {
            self.reports().iter().any(|one| one.release == release)
        });
    }

    pub fn until(&self, what: &str, mut condition: impl FnMut() -> bool) {
        let begun = boot_time();
        while !condition() {
            assert!(since(begun) < TEST_TIMEOUT, "not within {TEST_TIMEOUT:?}: {what}; {:?}", self.observe());
            sleep(POLL_INTERVAL);
        }
    }

    /// Includes terminating pods.
    pub fn pods(&self) -> Vec<Value> {
        let path =
            format!("/api/v1/namespaces/{}/pods?labelSelector=app={}", self.shared.namespace.name, self.name);
        let list: Value = self.shared.proxy.get_as("application/json", &path).unwrap().parse().unwrap();
        list["items"].as_array().unwrap().clone()
    }

    pub fn is_ready(&self, pod: &str) -> bool {
        self.pods().iter().any(|one| name(one) == pod && is_ready(one))
    }

    /// The names of the pods whose container has been restarted.
    pub fn restarted(&self) -> Vec<String> {
        self.pods().iter().filter(|pod| last_exit_code(pod).is_some()).map(name).collect()
    }

    pub fn reports(&self) -> Vec<Report> {
        self.shared.reports.of(&self.name, 0)
    }

    /// The pod that has worked last.
    pub fn worker(&self) -> String {
        self.reports().into_iter().rfind(Report::is_work).unwrap().pod
    }

    /// Watches the work for a moment.
    pub fn observe(&self) -> ObservedState {
        let before = self.reports().len();
        sleep(POLL_INTERVAL);
        let reports = self.shared.reports.of(&self.name, before);
        let pods = self.pods();
        ObservedState {
            working: reports.iter().filter(|one| one.is_work()).map(|one| one.release).collect(),
            ready: pods.iter().filter(|pod| is_ready(pod)).map(release_of).collect(),
            present: pods.iter().map(release_of).collect(),
            restarts: pods.iter().filter_map(last_exit_code).collect(),
        }
    }

    /// Prints what helps to understand a failure.
    fn describe(&self) {
        let selector = format!("--selector=app={}", self.name);
        let pods = self.try_kubectl(&["get", "pods", &selector]);
        let logs = self.try_kubectl(&["logs", &selector, "--container=work", "--prefix", "--tail=40"]);
        eprintln!("{pods}{logs}");
    }
}

impl Drop for Workload<'_> {
    /// Frees the processors for the workloads that take longer.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.describe();
        }
        self.try_kubectl(&["delete", &self.object, "--wait=false"]);
    }
}

fn release_of(pod: &Value) -> u32 {
    let mut variables = pod["spec"]["containers"][0]["env"].as_array().unwrap().iter();
    variables.find(|one| one["name"] == "RELEASE").unwrap()["value"].as_str().unwrap().parse().unwrap()
}

fn last_exit_code(pod: &Value) -> Option<u64> {
    pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"].as_u64()
}

/// A Deployment of two pods with a readiness probe, which knows nothing of Quorate.
fn manifest(name: &str, sink: &str) -> Value {
    let variables = [
        ("APP", name),
        ("SINK", sink),
        ("RELEASE", "1"),
        ("START", "well"),
        ("SERVER", "8080"),
        // The nodes share one machine with everything else.
        ("QUORATE_TIMING_VOTER_TIMEOUT", "2s"),
    ];
    let container = json!({
        "name": "work",
        "image": "quorate.test/redis:7.0",
        "command": ["bash", "-c", WORK],
        "env": variables.map(|(name, value)| json!({"name": name, "value": value})),
        "ports": [{"name": "server", "containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": "server"}, "periodSeconds": 2, "timeoutSeconds": 5},
    });
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": {"app": name}},
            "template": {
                "metadata": {"labels": {"app": name}},
                "spec": {"automountServiceAccountToken": false, "containers": [container]},
            },
        },
    })
}
