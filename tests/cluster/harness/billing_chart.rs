//! A user's chart with the Deployment of `billing.yaml`, and the pipeline of docs/kubernetes/install.md that releases it.

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::kubernetes::TestNamespace;
use crate::installation::documented::Terminal;

pub struct BillingChart {
    pub terminal: Terminal,
    folder: TempDir,
}

impl BillingChart {
    /// Installs the voters with the workload policy, as the guide does.
    pub fn new(namespace: &TestNamespace, helm: &str) -> Self {
        let chart =
            Self { terminal: Terminal::with_helm(namespace, helm), folder: tempfile::tempdir().unwrap() };
        chart.terminal.run_block("--set replicas=0 --wait");
        if helm == "helm-4" {
            chart.terminal.run(&chart.with_plugins("helm plugin install deploy/helm-plugin"));
        }
        fs::create_dir(chart.folder.path().join("templates")).unwrap();
        fs::write(chart.folder.path().join("Chart.yaml"), "{apiVersion: v2, name: billing, version: 1.0.0}")
            .unwrap();
        chart.write(|_| {});
        chart
    }

    /// Writes the chart's objects. Its Deployment has one replica, and whatever `change` does to it.
    pub fn write(&self, change: impl FnOnce(&mut Value)) {
        let mut deployment: Value = serde_yaml::from_str(include_str!("../manifests/billing.yaml")).unwrap();
        deployment["spec"]["replicas"] = 1.into();
        deployment["spec"]["template"]["spec"]["serviceAccountName"] = "billing".into();
        change(&mut deployment);
        let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "billing"}});
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "billing"},
            "spec": {"selector": {"app": "billing"}, "ports": [{"port": 80}]}});
        let all = [account, service, deployment].map(|one| serde_yaml::to_string(&one).unwrap());
        fs::write(self.folder.path().join("templates/all.yaml"), all.join("\n---\n")).unwrap();
    }

    pub fn plain_upgrade(&self) -> String {
        format!("helm upgrade --install billing {}", self.folder.path().display())
    }

    pub fn plain_apply(&self) -> String {
        format!("kubectl apply -f {}/templates", self.folder.path().display())
    }

    /// The guide's command for Helm.
    pub fn upgrade(&self, replicas: u16, traffic: &str) -> String {
        let line = self
            .line_of_pipeline("helm upgrade")
            .replace("helm upgrade --install billing ./billing", &self.plain_upgrade());
        self.with_plugins(&format!("REPLICAS={replicas}; {line} --post-renderer-args --traffic={traffic}"))
    }

    /// The guide's command for kubectl.
    pub fn apply(&self, replicas: u16, traffic: &str) -> String {
        let line = self
            .line_of_pipeline("kustomize build")
            .replace("kustomize build .", &format!("cat {}/templates/all.yaml", self.folder.path().display()))
            .replace("--only", &format!("--traffic {traffic} --only"));
        format!("REPLICAS={replicas}; {line}")
    }

    fn line_of_pipeline(&self, start: &str) -> String {
        let block = self.terminal.block_with("--post-renderer").replace("\\\n", "");
        block.lines().find(|line| line.starts_with(start)).unwrap().to_owned()
    }

    fn with_plugins(&self, line: &str) -> String {
        format!("export HELM_DATA_HOME={}; {line}", self.terminal.folder().join("data").display())
    }
}
