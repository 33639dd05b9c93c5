//! `quorate inject --agent` on real pods.

use super::injected::EXTERNAL_VOTER_FLAGS;
use crate::harness::kubernetes::{TEST_TIMEOUT, eventually};
use crate::installation::documented::Terminal;
use crate::workloads::work::WorkerFixture;

#[test]
#[ignore = "tier 3"]
fn injected_agents_grant_lease_to_one_pod() {
    let fixture = WorkerFixture::of("agents", |namespace| {
        let flags = format!("--agent {EXTERNAL_VOTER_FLAGS} tests/cluster/manifests/agent.yaml");
        Terminal::new(namespace).run(&format!("quorate inject {flags} | kubectl apply -f -"));
        namespace.kubectl_stdout(&["rollout", "status", "deployment/work", "--timeout=3m"]);
    });
    let first = fixture.last().unwrap();
    let in_sink =
        |words: &[&str]| fixture.namespace.kubectl_stdout(&[&["exec", "sink", "--"], words].concat());

    // Another pod gets the metrics, and no lease.
    let address = fixture.namespace.get(&["pod", &first.pod])["status"]["podIP"].as_str().unwrap().to_owned();
    let url = |path: &str| format!("http://{address}:9797/{path}");
    assert!(in_sink(&["curl", "--silent", &url("metrics")]).contains("quorate_leases_held"));
    let refusal =
        in_sink(&["curl", "--silent", "--json", r#"{"name": "other", "waitMs": 0}"#, &url("leases")]);
    assert!(refusal.contains(r#""forbidden""#), "{refusal}");

    fixture.namespace.kubectl_stdout(&["delete", "pod", &first.pod, "--timeout=3m"]);
    assert_eq!(in_sink(&["redis-cli", "get", &format!("outlived-{}", first.pod)]).trim(), "yes");
    eventually("another pod holds the name", TEST_TIMEOUT, || {
        fixture.last().is_some_and(|record| record.pod != first.pod && record.term > first.term)
    });
    assert_eq!(fixture.stale_records(), []);
}
