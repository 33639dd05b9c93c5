//! A Prometheus in the cluster, started by the real operator or from the example. Only the full run has their image.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name, repo_root, stdout_of};
use super::server_process::ServerProcess;
use crate::installation::documented::Terminal;

pub const CHURN: &str = "QuorateLeaseChurn";

/// Installs the CRDs of the Prometheus operator.
pub fn install_crds(namespace: &TestNamespace) {
    let crds = repo_root().join(".tools/monitoring/crds.yaml");
    assert!(crds.exists(), "the Prometheus operator is missing: run make test-cluster FULL=yes");
    let kubectl = |words: &[&str]| {
        let mut command = namespace.kubectl(words);
        command.arg("--filename").arg(&crds);
        command
    };

    // A cluster of somebody else keeps its own.
    if !kubectl(&["get"]).output().unwrap().status.success() {
        stdout_of(&mut kubectl(&["apply", "--server-side"]));
    }
    eventually("the kinds are served", TEST_TIMEOUT, || {
        let list = ["get", "prometheuses,prometheusrules,podmonitors,servicemonitors,probes"];
        namespace.kubectl(&list).output().unwrap().status.success()
    });
}

pub struct Prometheus<'a> {
    namespace: &'a TestNamespace,
    server: ServerProcess,
}

impl<'a> Prometheus<'a> {
    /// Starts an operator whose Prometheus selects the label `release=STACK`.
    ///
    /// Create monitors and rules first, because the kubelet takes a minute to deliver a later change.
    pub fn with_operator(namespace: &'a TestNamespace) -> Self {
        namespace.apply(include_str!("../manifests/prometheus.yaml"));
        eventually("the operator has started Prometheus", TEST_TIMEOUT, || {
            namespace.pods("app.kubernetes.io/name=prometheus").iter().any(is_ready)
        });

        Self::forwarded(namespace, "kubectl port-forward service/prometheus-operated 9090")
    }

    /// Follows deploy/examples/README.md, with the image that the nodes have.
    pub fn from_example(namespace: &'a TestNamespace) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = "deploy/examples/prometheus.yaml";
        let manifest = fs::read_to_string(repo_root().join(path)).unwrap();
        let image = manifest.split_whitespace().find(|word| word.contains("prom/prometheus:")).unwrap();
        fs::create_dir_all(folder.path().join("deploy/examples")).unwrap();
        fs::write(folder.path().join(path), manifest.replace(image, "quorate.test/monitoring:1")).unwrap();
        std::os::unix::fs::symlink(repo_root().join("charts"), folder.path().join("charts")).unwrap();

        let terminal = Terminal::new(namespace).at_page("../deploy/examples/README.md");
        let block = terminal.block_with(path);
        let (start, forward) = block.trim_end().rsplit_once('\n').unwrap();
        stdout_of(terminal.command(&format!("set -e\n{start}")).current_dir(&folder));
        Self::forwarded(namespace, forward)
    }

    /// Runs a `kubectl port-forward`. The local port comes from the kernel.
    fn forwarded(namespace: &'a TestNamespace, line: &str) -> Self {
        let line = format!("exec {}", line.replace(" 9090", " :9090"));
        let terminal = Terminal::new(namespace);
        Self { namespace, server: ServerProcess::start(&mut terminal.command(&line)) }
    }

    /// The series of an expression that needs no escapes in a URL.
    pub fn query(&self, expression: &str) -> Vec<Value> {
        let response: Value =
            self.server.get(&format!("/api/v1/query?query={expression}")).unwrap().parse().unwrap();
        response["data"]["result"].as_array().unwrap().clone()
    }

    /// Waits until exactly the selected pods report as candidates.
    pub fn await_candidates(&self, selector: &str) {
        eventually("the pods are scraped", TEST_TIMEOUT, || {
            let pods: BTreeSet<String> = self.namespace.pods(selector).iter().map(name).collect();
            let series = self.query("quorate_is_leader");
            pods == series.iter().map(|one| one["metric"]["pod"].as_str().unwrap().to_owned()).collect()
        });
    }

    /// Waits until the rules have counted churn for the first time.
    pub fn await_rules(&self) {
        eventually("the rules have run", TEST_TIMEOUT, || !self.query("quorate:lease_churn").is_empty());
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
