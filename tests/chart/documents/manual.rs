//! What docs/kubernetes/install.md and charts/quorate/README.md say of the chart, checked on rendered
//! manifests.

use std::fs;

use quorate_testkit::manual::blocks;
use serde_json::{Value, json};

use crate::harness::{HELMS, object, render_with_bundled_voters, rendered_with, validate};

/// Examples that name no voters get bundled ones.
#[test]
fn example_values_in_manual_render() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("values.json");
    let mut rendered = Vec::new();
    let examples = [
        blocks("kubernetes/install.md", "yaml"),
        blocks("../charts/quorate/README.md", "yaml"),
        vec![include_str!("../../../deploy/examples/worker-values.yaml").to_owned()],
    ];
    for block in examples.concat() {
        let mut values: Value = serde_yaml::from_str(&block).unwrap();
        if values["voters"].is_null() {
            values["bundledVoters"] = json!({"enabled": true});
        }
        fs::write(&file, values.to_string()).unwrap();
        rendered.extend(HELMS.map(|helm| rendered_with(helm, &file, &[])));
    }
    assert!(rendered.len() >= 5 * HELMS.len(), "the pages have five examples");
    validate(&rendered.concat(), &["PodMonitor", "PrometheusRule"]).unwrap();
}

/// A voter that is rejoining is not Ready. If it did not count, a drain could evict a second one.
#[test]
fn voter_disruption_budget_allows_one_unavailable() {
    let all = render_with_bundled_voters("helm-4", &["--set", "bundledVoters.replicas=5"]);
    let budget = &object(&all, "PodDisruptionBudget", "-voters")["spec"];
    assert_eq!(
        (&budget["maxUnavailable"], &budget["unhealthyPodEvictionPolicy"]),
        (&json!(1), &json!("IfHealthyBudget"))
    );
    assert_eq!(budget["selector"], object(&all, "StatefulSet", "-voter")["spec"]["selector"]);
}
