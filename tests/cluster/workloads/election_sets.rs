//! Several elections, spread over the Pods of a release.

use std::collections::BTreeMap;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name, repo_root};
use crate::harness::release::{HELMS, Release, VALUES};

/// How many elections each Pod leads, as the voters say.
fn shares(namespace: &TestNamespace) -> BTreeMap<String, usize> {
    let status = ["exec", "deploy/elector-quorate", "--", "/quorate", "status", "--output=json"];
    let output = namespace.kubectl(&status).output().unwrap();
    let status: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let leaders = status["leaders"].as_array().into_iter().flatten();
    let share = |leader: &serde_json::Value| {
        Some((leader["identity"].as_str()?.to_owned(), leader["elections"].as_array()?.len()))
    };
    leaders.filter_map(share).collect()
}

#[test]
#[ignore = "tier 3"]
fn shards_rebalance_when_pod_is_removed() {
    let namespace = TestNamespace::new("several");
    let release = Release::of(&namespace, HELMS[1]);
    let values = [&VALUES[..], &[r#"--set-json=elections=["shard-{0..5}"]"#]].concat();
    release.install_chart(&repo_root().join("charts/quorate"), &values);
    let each_leads = |share: usize| {
        let pods: Vec<_> = release.candidates().iter().map(name).collect();
        let shares = shares(&namespace);
        shares.len() == pods.len() && pods.iter().all(|pod| shares.get(pod) == Some(&share))
    };
    eventually("each of three leads two", TEST_TIMEOUT, || each_leads(2));

    let gone = name(&release.candidates()[0]);
    namespace.kubectl_stdout(&["delete", "pod", &gone]);
    eventually("its successor has its share", TEST_TIMEOUT, || {
        !shares(&namespace).contains_key(&gone) && each_leads(2)
    });

    namespace.kubectl_stdout(&["scale", "deployment/elector-quorate", "--replicas=2"]);
    eventually("each of two leads three", TEST_TIMEOUT, || each_leads(3));
}
