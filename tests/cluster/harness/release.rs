//! A release of the chart.

use std::path::Path;
use std::process::Command;

use quorate_testkit::candidate::{boot_time, since};

use super::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, eventually, repo_root, stdout_of};
use super::watch::CANDIDATES;

pub const HELMS: [&str; 2] = ["helm-3", "helm-4"];
/// Bundled voters, from the image that the cluster has. A voter may take as long as the ttl has room for: the nodes share
/// one machine with everything else.
pub const VALUES: [&str; 4] = [
    "--set=bundledVoters.enabled=true,bundledVoters.image.program=redis",
    "--set=bundledVoters.image.repository=quorate.test/redis",
    "--set-string=bundledVoters.image.tag=7.0",
    "--set=timing.preset=fast,timing.voterTimeout=1s",
];

/// Three candidates over three bundled voters.
pub struct Release<'a> {
    pub namespace: &'a TestNamespace,
    helm: &'static str,
}

impl<'a> Release<'a> {
    /// Installs the chart as a new user would. Waits until all pods are Ready and one leads.
    pub fn install(namespace: &'a TestNamespace, helm: &'static str, more: &[&str]) -> Self {
        Self::over(namespace, helm, &[&VALUES, more].concat())
    }

    /// Installs the chart with only the given values.
    pub fn over(namespace: &'a TestNamespace, helm: &'static str, values: &[&str]) -> Self {
        let release = Self::of(namespace, helm);
        release.install_chart(&repo_root().join("charts/quorate"), values);
        release.await_leader();
        release
    }

    /// A release that is not installed yet.
    pub fn of(namespace: &'a TestNamespace, helm: &'static str) -> Self {
        Self { namespace, helm }
    }

    pub fn install_chart(&self, chart: &Path, values: &[&str]) {
        let words = ["install", "elector", chart.to_str().unwrap(), "--wait", "--timeout=5m"];
        self.helm(&[&words[..], values].concat());
    }

    /// Runs helm with these arguments, and prints how long it took.
    pub fn helm(&self, words: &[&str]) {
        let begun = boot_time();
        let program = repo_root().join(".tools/chart/bin").join(self.helm);
        let mut command = self.namespace.with_kubeconfig(Command::new(program));
        stdout_of(command.args(words).args(["--namespace", &self.namespace.name]));
        println!("measured: {} {} {:.1?}", self.helm, words[0], since(begun));
    }

    /// Runs an upgrade that must fail, before or after it begins, and returns its output.
    pub fn upgrade_error(&self, more: &[&str]) -> String {
        let chart = repo_root().join("charts/quorate");
        self.helm_error(&[&["upgrade", "elector", chart.to_str().unwrap(), "--reuse-values"], more].concat())
    }

    /// Runs a helm command that must fail, and returns its output.
    pub fn helm_error(&self, words_of_helm: &[&str]) -> String {
        let program = repo_root().join(".tools/chart/bin").join(self.helm);
        let mut command = self.namespace.with_kubeconfig(Command::new(program));
        let output =
            command.args(words_of_helm).args(["--namespace", &self.namespace.name]).output().unwrap();
        assert!(!output.status.success(), "{}", combined_output(&output));
        combined_output(&output)
    }

    /// Changes one value, and waits until all candidates are Ready.
    pub fn upgrade(&self, change: &str) {
        let chart = repo_root().join("charts/quorate");
        let set = format!("--set={change}");
        let chart = chart.to_str().unwrap();
        self.helm(&["upgrade", "elector", chart, "--reuse-values", &set, "--wait", "--timeout=5m"]);
    }

    /// As a user upgrades, or installs, with a chart and an image of another version.
    pub fn upgrade_to_version(&self, chart: &Path, tag: &str) {
        let chart = chart.to_str().unwrap();
        let tag = format!("--set-string=image.tag={tag}");
        let words = ["upgrade", "--install", "elector", chart, "--wait", "--timeout=5m", &tag];
        self.helm(&[&words[..], &VALUES].concat());
    }

    /// The leader according to the voters.
    pub fn leader(&self) -> Option<String> {
        let asked = ["exec", "deploy/elector-quorate", "--", "/quorate", "status", "--output", "json"];
        let output = self.namespace.kubectl(&asked).output().unwrap();
        let status: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
        status["leader"]["identity"].as_str().map(str::to_owned)
    }

    /// Asks until a leader is named. On a busy machine one `quorate status` may time out at the voters.
    pub fn await_leader(&self) -> String {
        let mut leader = None;
        eventually("a leader", TEST_TIMEOUT, || {
            leader = self.leader();
            leader.is_some()
        });
        leader.unwrap()
    }

    pub fn node_of(&self, pod: &str) -> String {
        self.namespace.get(&["pod", pod])["spec"]["nodeName"].as_str().unwrap().to_owned()
    }

    pub fn candidates(&self) -> Vec<serde_json::Value> {
        self.namespace.pods(&format!("app.kubernetes.io/instance=elector,{CANDIDATES}"))
    }
}
