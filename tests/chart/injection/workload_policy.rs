//! When the chart renders the workload policy. `tests/kubernetes/injector/workloads.rs` tries it on an API server.

use quorate_testkit::last_release;
use serde_json::{Value, json};

use crate::harness::{BUNDLED_VOTERS, HELMS, chart, objects, template};
use crate::upgrades::reused_values::chart_with_values_of;

/// The policy and its binding, if the chart renders them.
fn policy_objects(manifests: &str) -> Vec<Value> {
    let mut all = objects(manifests);
    all.retain(|one| one["metadata"]["name"] == "workloads.release-quorate.space.quorate.dev");
    all
}

#[test]
fn workload_policy_follows_injector_unless_set_also_with_reused_values() {
    let (reused, _folder) = chart_with_values_of(last_release());
    for (values, version, expected) in [
        ("replicas=0", "1.30.0", 0),
        ("injector.enabled=true", "1.30.0", 2),
        ("injector.enabled=true", "1.29.0", 0),
        ("injector.enabled=true,injector.policy.enabled=false", "1.30.0", 0),
        ("injector.enabled=true,workloadPolicy.enabled=false", "1.30.0", 0),
        ("workloadPolicy.enabled=true,injector.policy.enabled=false", "1.30.0", 2),
    ] {
        let arguments = [&BUNDLED_VOTERS[..], &["--set", values, "--kube-version", version]].concat();
        for (helm, chart) in HELMS.into_iter().flat_map(|helm| [(helm, chart()), (helm, reused.clone())]) {
            let manifests = template(helm, &chart, &arguments).unwrap();
            assert_eq!(policy_objects(&manifests).len(), expected, "{helm} {values} {version}");
        }
    }
}

#[test]
fn workload_policy_covers_served_namespaces_and_ends_with_release() {
    let render = |version| {
        let values = ["--set=workloadPolicy.enabled=true,namespaces={shop}", "--kube-version", version];
        template("helm-4", &chart(), &[&BUNDLED_VOTERS[..], &values].concat())
    };
    let all = policy_objects(&render("1.30.0").unwrap());
    let policy = &all.iter().find(|one| one["kind"] == "ValidatingAdmissionPolicy").unwrap()["spec"];
    let namespaces = &policy["matchConstraints"]["namespaceSelector"]["matchExpressions"][0]["values"];
    assert_eq!(*namespaces, json!(["shop", "space"]));
    assert_eq!(policy["failurePolicy"], "Ignore");
    assert!(all.iter().all(|one| one["metadata"]["annotations"].is_null()), "nothing keeps it");

    assert!(render("1.29.0").unwrap_err().contains("needs Kubernetes 1.30"));
}
