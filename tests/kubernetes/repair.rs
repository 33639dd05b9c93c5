//! What a crashed or stopped leader has left in the cluster.

use std::time::Duration;

use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Patch, PatchParams};
use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Voters, eventually};
use serde_json::json;

use crate::namespace::{ALL_PUBLISHERS, ROLE_LABEL, TTL, TestNamespace, annotation};

/// Newer than any term of a test.
pub const FUTURE_TERM: u64 = 9_007_199_254_740_000;

#[test]
fn successor_removes_label_of_crashed_leader_and_records_term() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("crash");
    let (first, second) = namespace.start_leader_and_standby(&voters);
    first.crash();
    eventually("the second is shown", || namespace.is_published("b"));
    assert!(!namespace.has_label("a"));
    let term = second.term().unwrap().to_string();
    assert_eq!(annotation(&namespace.get_pod("a").metadata, "quorate.dev/role-term"), Some(term.clone()));
    assert_eq!(annotation(&namespace.slice().unwrap().metadata, "quorate.dev/term"), Some(term));
    eventually("it is told", || namespace.events("b").contains(&"StaleLabelRepaired".to_owned()));
    assert_eq!(namespace.lease().unwrap().spec.unwrap().holder_identity.as_deref(), Some("b"));
}

#[test]
fn label_of_other_election_is_preserved() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("other");
    let label = namespace.account("label");
    let pods = ["a", "b"].map(|name| namespace.pod(name));
    let patch = json!({"metadata": {"labels": {ROLE_LABEL: "leader"},
        "annotations": {"quorate.dev/role-election": "payments", "quorate.dev/role-term": "1"}}});
    let api = namespace.api::<k8s_openapi::api::core::v1::Pod>();
    namespace.block_on(api.patch("b", &PatchParams::default(), &Patch::Merge(patch))).unwrap();
    let _candidate = namespace.launch(&voters, &pods[0], &label, &ALL_PUBLISHERS[..1]).start();
    eventually("it is shown", || namespace.has_label("a"));
    assert!(namespace.has_label("b"));
}

#[test]
fn restarted_candidate_clears_stale_published_state() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("restart");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let first = namespace.start_published_leader(&voters, &pod, &full);
    first.crash();
    // Nobody can be elected.
    voters.stop(0..3);
    let again = namespace.launch(&voters, &pod, &full, &ALL_PUBLISHERS).start();
    eventually("nothing is shown", || !namespace.has_label("a") && namespace.routed_pod().is_none());
    eventually("the Lease neither", || namespace.lease().unwrap().spec.unwrap().holder_identity.is_none());
    assert!(!again.leads());
    voters.resume(0..3);
}

#[test]
fn resumed_former_leader_does_not_republish() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("stopped");
    let (first, _second) = namespace.start_leader_and_standby(&voters);
    first.signal(Signal::SIGSTOP);
    eventually("the second is shown", || namespace.is_published("b"));
    first.signal(Signal::SIGCONT);
    eventually("the first is awake", || first.sees_leader("b"));
    for _ in 0..20 {
        assert!(!namespace.has_label("a") && namespace.has_label("b"));
        assert_eq!(namespace.routed_pod().as_deref(), Some("b"));
        std::thread::sleep(Duration::from_millis(50));
    }
    assert_eq!(namespace.lease().unwrap().spec.unwrap().holder_identity.as_deref(), Some("b"));
}

#[test]
fn state_from_newer_term_is_not_overwritten() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("newer");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let first = namespace.start_published_leader(&voters, &pod, &full);
    assert_eq!(first.terminate().0, Some(0));
    let newer = json!({"metadata": {"annotations": {"quorate.dev/term": FUTURE_TERM.to_string(), "quorate.dev/role-term": FUTURE_TERM.to_string()}}});
    let params = PatchParams::default();
    let patch = Patch::Merge(newer);
    namespace
        .block_on(namespace.api::<EndpointSlice>().patch("orders-leader-ipv4", &params, &patch))
        .unwrap();
    namespace
        .block_on(namespace.api::<k8s_openapi::api::coordination::v1::Lease>().patch(
            "orders-writer",
            &params,
            &patch,
        ))
        .unwrap();
    namespace
        .block_on(namespace.api::<k8s_openapi::api::core::v1::Pod>().patch("a", &params, &patch))
        .unwrap();
    let second = namespace.launch(&voters, &pod, &full, &ALL_PUBLISHERS).start();
    eventually("it leads", || second.leads());
    for gate in ["pod_label", "endpoint_slice", "lease_mirror"] {
        let failures = format!(r#"quorate_gate_failures_total{{gate="{gate}",kind="outdated"}}"#);
        eventually("it is left alone", || second.metric(&failures) >= 2.0);
    }
    assert!(!namespace.has_label("a"));
    assert_eq!(namespace.routed_pod(), None);
    assert_eq!(namespace.lease().unwrap().spec.unwrap().holder_identity, None);
    assert!(second.leads(), "leading has nothing to do with it");
}

#[test]
fn mirror_does_not_overwrite_foreign_lease() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("lock");
    let mirror = namespace.account("mirror");
    let pod = namespace.pod("a");
    let lock: k8s_openapi::api::coordination::v1::Lease = namespace
        .create(json!({"metadata": {"name": "orders-writer"}, "spec": {"holderIdentity": "somebody"}}));
    let candidate = namespace.launch(&voters, &pod, &mirror, &ALL_PUBLISHERS[5..]).start();
    let failures = r#"quorate_gate_failures_total{gate="lease_mirror",kind="foreign"}"#;
    eventually("it is left alone", || candidate.metric(failures) >= 2.0);
    assert_eq!(namespace.lease().unwrap().metadata.resource_version, lock.metadata.resource_version);
}
