//! The health check of the recipe for Flux, on a real Deployment. Flux does not run here: the API server evaluates the expression, in
//! an admission policy.

use quorate_testkit::manual::blocks;
use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, eventually};
use crate::installation::documented::Terminal;
use crate::workloads::work::with_voters;

/// A policy that warns of the expression's result whenever a Deployment of the namespace is changed. It is deleted when dropped.
struct HealthCheck<'a>(&'a TestNamespace);

impl<'a> HealthCheck<'a> {
    fn new(namespace: &'a TestNamespace) -> Self {
        let recipe =
            blocks("kubernetes/platforms.md", "yaml").into_iter().find(|block| block.contains("HelmRelease"));
        let recipe: Value = serde_yaml::from_str(&recipe.unwrap()).unwrap();
        let current = recipe["spec"]["healthCheckExprs"][0]["current"].as_str().unwrap();
        // Flux offers the object's fields as variables.
        let result = format!(
            "[oldObject.metadata].all(metadata, [oldObject.spec].all(spec, [oldObject.status].all(status, {current})))"
        );
        let rule = json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["deployments"]});
        let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": namespace.name}});
        let policy = json!({"matchConstraints": {"resourceRules": [rule], "namespaceSelector": selector}, "validations": [
            {"expression": result, "message": "current: false"}, {"expression": format!("!{result}"), "message": "current: true"}]});
        let binding = json!({"policyName": namespace.name, "validationActions": ["Warn"]});
        for (kind, spec) in
            [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)]
        {
            let version = "admissionregistration.k8s.io/v1";
            let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": namespace.name}, "spec": spec});
            namespace.apply(&object.to_string());
        }
        Self(namespace)
    }

    /// Waits until the Deployment's status is up to date and as described, and then until the expression has the expected result.
    fn assert_result(&self, what: &str, has_status: impl Fn(&Value) -> bool, expected: bool) {
        eventually(what, TEST_TIMEOUT, || {
            let deployment = self.0.get(&["deployment/leader-quorate"]);
            let status = &deployment["status"];
            status["observedGeneration"] == deployment["metadata"]["generation"] && has_status(status)
        });
        let mut printed = String::new();
        eventually("the policy is in force", TEST_TIMEOUT, || {
            let label = ["label", "deployment/leader-quorate", "asked=yes", "--dry-run=server"];
            printed = combined_output(&self.0.kubectl(&label).output().unwrap());
            printed.contains("Warning")
        });
        assert!(printed.contains(&format!("current: {expected}")), "{what}: {printed}");
    }
}

impl Drop for HealthCheck<'_> {
    fn drop(&mut self) {
        let kinds = "validatingadmissionpolicybinding,validatingadmissionpolicy";
        let _ = self.0.kubectl(&["delete", kinds, &self.0.name]).output();
    }
}

#[test]
#[ignore = "tier 3"]
fn health_check_for_flux_accepts_leader_and_stopped_release() {
    let namespace = with_voters("flux");
    let terminal = Terminal::new(&namespace);
    let upgrade = |values: &str| {
        let chart = "leader charts/quorate --values tests/cluster/manifests/wrapped.yaml";
        terminal.run(&format!("helm upgrade --install {chart} --set readiness=leader,{values} >/dev/null"));
    };
    let check = HealthCheck::new(&namespace);
    let has_no_pods = |status: &Value| status["replicas"].is_null();

    upgrade("replicas=0");
    check.assert_result("a new release has no pods", has_no_pods, true);
    upgrade("replicas=2,work.image.tag=missing,work.image.pullPolicy=Never");
    check.assert_result("two pods cannot start", |status| status["updatedReplicas"] == 2, false);
    upgrade("replicas=2");
    let has_leader = |status: &Value| {
        status["availableReplicas"] == 1 && status["replicas"] == 2 && status["updatedReplicas"] == 2
    };
    check.assert_result("one of two pods leads", has_leader, true);
    upgrade("replicas=0");
    check.assert_result("the release is stopped", has_no_pods, true);
}
