//! The status file.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, UNREACHABLE_VOTERS, boot_time, eventually, is_held};
use serde_json::Value;

use crate::TTL;
use crate::harness::ExecFixture;

fn status(fixture: &ExecFixture) -> Value {
    serde_json::from_str(&fixture.read_file("status")).unwrap_or_default()
}

fn candidate(fixture: &ExecFixture, identity: &str) -> Launch {
    Launch::new(identity, fixture.voters.urls().into_iter().take(3), TTL)
}

#[test]
fn status_file_is_updated_atomically_and_removed_on_exit() {
    let fixture = ExecFixture::new(TTL);
    let agent = candidate(&fixture, "one").flag("--status-file", &fixture.file("status")).start();

    let should_stop = Arc::new(AtomicBool::new(false));
    let path = fixture.path("status");
    let over = Arc::clone(&should_stop);
    let reader = thread::spawn(move || {
        let mut deadlines = Vec::new();
        while !over.load(Ordering::SeqCst) {
            thread::sleep(Duration::from_micros(200));
            let Ok(text) = fs::read_to_string(&path) else { continue };
            let status: Value =
                serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text:?}"));
            assert_eq!((&status["election"], &status["identity"]), (&"orders".into(), &"one".into()));
            let deadline = status["bootDeadlineNs"].as_u64();
            assert_eq!(deadline.is_some(), status["role"] == "leader", "{status}");
            deadlines.extend(deadline.filter(|deadline| deadlines.last() != Some(deadline)));
        }
        deadlines
    });

    let deadline = |status: &Value| Duration::from_nanos(status["bootDeadlineNs"].as_u64().unwrap_or(0));
    eventually("it leads", || status(&fixture)["phase"] == "leading");
    let first = status(&fixture);
    assert_eq!(first["term"].as_u64(), agent.term());
    assert_eq!(first["leader"]["identity"], "one");
    let left = deadline(&first).saturating_sub(boot_time());
    assert!(left < TTL, "{left:?}");
    eventually("renewals are written", || deadline(&status(&fixture)) > deadline(&first) + TTL / 2);

    assert_eq!(agent.terminate().0, Some(0));
    should_stop.store(true, Ordering::SeqCst);
    let deadlines = reader.join().unwrap();
    // Reckoned anew at each writing, from two clocks: it is earlier if the process had to wait between
    // reading them.
    let is_sorted = deadlines
        .windows(2)
        .all(|pair| Duration::from_nanos(pair[0]) <= Duration::from_nanos(pair[1]) + TTL / 10);
    assert!(deadlines.len() >= 2 && is_sorted, "{deadlines:?}");

    let left: Vec<_> =
        fs::read_dir(fixture.path("")).unwrap().flatten().map(|entry| entry.file_name()).collect();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn status_file_drops_leader_role_before_release() {
    let fixture = ExecFixture::new(TTL);
    let agent = candidate(&fixture, "one").flag("--status-file", &fixture.file("status")).start();
    eventually("it leads", || status(&fixture)["role"] == "leader");
    // A voter that it does not hold yet shows the release before.
    eventually("it holds them all", || agent.holds(fixture.voters.servers.len()));
    agent.signal(Signal::SIGTERM);
    loop {
        let is_released = !fixture.voters.servers.iter().all(is_held);
        let says_leader = status(&fixture)["role"] == "leader";
        assert!(!(is_released && says_leader), "another may lead, and the file says that this one does");
        if is_released {
            break;
        }
    }
    assert_eq!(agent.wait_for_exit().0, Some(0));
}

/// Why a reader checks the deadline: who is stopped cannot take its word back.
#[test]
fn suspended_leader_leaves_status_file_with_expired_deadline() {
    let fixture = ExecFixture::new(TTL);
    let first = candidate(&fixture, "first").flag("--status-file", &fixture.file("status")).start();
    eventually("it leads", || status(&fixture)["role"] == "leader");
    let second = candidate(&fixture, "second").start();
    eventually("it is seen", || second.sees_leader("first"));
    first.signal(Signal::SIGSTOP);
    eventually("another leads", || second.leads());
    let left = status(&fixture);
    assert_eq!(
        (&left["role"], &left["phase"]),
        (&"leader".into(), &"leading".into()),
        "two say that they lead"
    );
    let deadline = Duration::from_nanos(left["bootDeadlineNs"].as_u64().unwrap());
    assert!(deadline < boot_time(), "but one of them did so until {deadline:?} only");
    first.signal(Signal::SIGCONT);
    eventually("it says so itself", || status(&fixture)["role"] == "standby");
}

#[test]
fn unwritable_status_file_is_rejected_at_startup() {
    let stderr = Launch::new("one", UNREACHABLE_VOTERS, TTL)
        .flag("--status-file", "/no/such/place/status")
        .assert_refused(64);
    assert!(stderr.contains("statusFile: /no/such/place/status"), "{stderr}");
}
