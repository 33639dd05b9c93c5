//! Traffic goes to a leader only while its work is ready. The Lease shows who leads, whatever the work does.

use std::fs;
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually, throughout};
use serde_json::json;

use crate::namespace::{ALL_PUBLISHERS, TestNamespace};

/// No lease lapses here.
const TTL: Duration = Duration::from_secs(10);

#[test]
fn label_and_slice_follow_work_readiness() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("unready");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let folder = tempfile::tempdir().unwrap();
    let ready = folder.path().join("ready");
    let probe = json!({"exec": {"command": ["test", "-e", ready]}, "periodSeconds": 1, "timeoutSeconds": 10, "failureThreshold": 1});
    let option = format!("--readiness-probe={probe}");
    let launch = Launch::exec("a", voters.urls(), TTL, &[&option], &["sleep", "600"]);
    let candidate = namespace.in_pod(launch, &pod, &full, &ALL_PUBLISHERS).start();
    let holder = || namespace.lease()?.spec?.holder_identity;
    let gets_no_traffic = || !namespace.has_label("a") && namespace.routed_pod().is_none();

    eventually("the Lease shows it", || holder().as_deref() == Some("a"));
    let term = candidate.term();
    throughout(Duration::from_secs(1), || assert!(gets_no_traffic()));
    for _ in 0..2 {
        fs::write(&ready, "").unwrap();
        eventually("it gets traffic", || namespace.is_published("a"));
        fs::remove_file(&ready).unwrap();
        eventually("it gets none", gets_no_traffic);
    }
    candidate.assert_still_leads(term);
    assert_eq!(holder().as_deref(), Some("a"));
}

#[test]
fn unready_successor_removes_label_of_crashed_leader() {
    let voters = Voters::warmed_up(3, crate::namespace::TTL);
    let namespace = TestNamespace::new("unready-next");
    let full = namespace.account("full");
    namespace.service("orders-leader");
    namespace.start_published_leader(&voters, &namespace.pod("a"), &full).crash();
    let never = r#"--readiness-probe={"exec": {"command": ["false"]}}"#;
    let launch = Launch::exec("b", voters.urls(), crate::namespace::TTL, &[never], &["sleep", "600"]);
    let _next = namespace.in_pod(launch, &namespace.pod("b"), &full, &ALL_PUBLISHERS).start();
    eventually("the label is gone", || !namespace.has_label("a"));
    assert!(!namespace.has_label("b"));
}
