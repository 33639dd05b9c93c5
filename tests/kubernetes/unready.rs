//! Traffic goes to a leader only while its work is ready. The Lease shows who leads, whatever the work does.

use std::fs;
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually, throughout};
use serde_json::json;

use crate::space::{ALL, Space};

/// No lease lapses here.
const TTL: Duration = Duration::from_secs(10);

#[test]
fn label_and_slice_follow_the_readiness_of_the_work_within_one_term() {
    let voters = Voters::experienced(3, TTL);
    let space = Space::new("unready");
    let full = space.account("full");
    let pod = space.pod("a");
    space.service("orders-leader");
    let folder = tempfile::tempdir().unwrap();
    let ready = folder.path().join("ready");
    let probe = json!({"exec": {"command": ["test", "-e", ready]}, "periodSeconds": 1, "timeoutSeconds": 10, "failureThreshold": 1});
    let option = format!("--readiness-probe={probe}");
    let launch = Launch::exec("a", voters.urls(), TTL, &[&option], &["sleep", "600"]);
    let candidate = space.place(launch, &pod, &full, &ALL).start();
    let holder = || space.lease()?.spec?.holder_identity;
    let gets_no_traffic = || !space.has_label("a") && space.routed().is_none();

    eventually("the Lease shows it", || holder().as_deref() == Some("a"));
    let term = candidate.term();
    throughout(Duration::from_secs(1), || assert!(gets_no_traffic()));
    for _ in 0..2 {
        fs::write(&ready, "").unwrap();
        eventually("it gets traffic", || space.is_shown("a"));
        fs::remove_file(&ready).unwrap();
        eventually("it gets none", gets_no_traffic);
    }
    candidate.still_leads(term);
    assert_eq!(holder().as_deref(), Some("a"));
}

#[test]
fn a_crashed_leader_loses_its_label_although_the_work_of_the_next_is_not_ready() {
    let voters = Voters::experienced(3, crate::space::TTL);
    let space = Space::new("unready-next");
    let full = space.account("full");
    space.service("orders-leader");
    space.shown(&voters, &space.pod("a"), &full).crash();
    let never = r#"--readiness-probe={"exec": {"command": ["false"]}}"#;
    let launch = Launch::exec("b", voters.urls(), crate::space::TTL, &[never], &["sleep", "600"]);
    let _next = space.place(launch, &space.pod("b"), &full, &ALL).start();
    eventually("the label is gone", || !space.has_label("a"));
    assert!(!space.has_label("b"));
}
