//! Work without a readiness probe proves its revision by its liveness probe.

use std::time::Duration;

use quorate_testkit::candidate::{Agent, boot_time, eventually, since, throughout};
use serde_json::json;

use crate::LONG_TTL;
use crate::harness::ExecFixture;
use crate::health::lifecycle::{file_probe, is_ready_leader};
use crate::health::trials::{SHORT_MIN_READY, SLEEP_SCRIPT, pod, start_ready};

/// The flag for a liveness probe that the kubelet would first run after 15 minutes, and whose first failure is
/// fatal. It passes if the file `alive` exists, and adds a line to the file `tries`.
fn delayed_probe(fixture: &ExecFixture) -> String {
    let line = format!("cd {} && echo >> tries && test -e alive", fixture.file(""));
    delayed_probe_of(&["sh", "-c", &line])
}

fn delayed_probe_of(command: &[&str]) -> String {
    let probe = json!({"exec": {"command": command}, "initialDelaySeconds": 900, "periodSeconds": 1,
        "timeoutSeconds": 20, "failureThreshold": 1});
    format!("--liveness-probe={probe}")
}

fn tries(fixture: &ExecFixture) -> usize {
    fixture.read_file("tries").len()
}

/// Starts a pod, and asserts that its revision is proven by the first pass of the delayed probe.
fn start_and_prove(fixture: &ExecFixture, more: &[&str]) -> Agent {
    let probe = delayed_probe(fixture);
    let new = pod(fixture, "new-a", &[&["--min-ready=0s", &probe], more].concat(), SLEEP_SCRIPT).start();
    eventually("four tries have failed", || {
        assert_ne!(new.code("/readyz"), 200);
        tries(fixture) >= 4
    });
    assert!(!new.log().contains("the work is unhealthy"), "{}", new.log());

    std::fs::write(fixture.path("alive"), "").unwrap();
    eventually("it is Ready", || new.code("/readyz") == 200);
    new
}

#[test]
fn trial_tries_liveness_probe_until_first_pass() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _new = start_and_prove(&fixture, &[]);
    let count = tries(&fixture);
    throughout(Duration::from_secs(2), || assert_eq!(tries(&fixture), count));
}

#[test]
#[ignore = "tier 2"]
fn trial_of_set_or_slot_waits_for_liveness_probe() {
    for flag in ["--election=orders-{0..1}", "--limit=2"] {
        start_and_prove(&ExecFixture::new(LONG_TTL), &[flag]);
    }
}

#[test]
#[ignore = "tier 2"]
fn hanging_work_is_ready_but_fails_trial_by_regular_probe() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _old = start_ready(pod(&fixture, "old", &[SHORT_MIN_READY], SLEEP_SCRIPT));
    let options = [SHORT_MIN_READY, "--liveness-probe", &file_probe(&fixture, "never", 6)];
    let new = pod(&fixture, "new", &options, SLEEP_SCRIPT).start();
    let mut was_work_ready = false;
    eventually("the old one works again", || {
        assert_ne!(new.code("/readyz"), 200);
        was_work_ready |= is_ready_leader(&new);
        fixture.read_file("runs") == "old\nnew\nold\n"
    });
    assert!(was_work_ready);
    eventually("the verdict", || new.send_request("/readyz").1.contains("(the liveness probe failed)"));
}

#[test]
#[ignore = "tier 2"]
fn liveness_probe_keeps_initial_delay_outside_trials() {
    let fixture = ExecFixture::new(LONG_TTL);
    let first = start_and_prove(&fixture, &[]);
    let count = tries(&fixture);
    let _second = start_ready(pod(&fixture, "new-b", &[&delayed_probe(&fixture)], SLEEP_SCRIPT));
    first.terminate();
    eventually("the standby works", || fixture.read_file("runs") == "new\nnew\n");

    let without_trials = ExecFixture::new(LONG_TTL);
    let _leader = start_ready(without_trials.launch("one", &[&delayed_probe(&without_trials)], SLEEP_SCRIPT));
    throughout(Duration::from_secs(2), || assert_eq!([tries(&fixture), tries(&without_trials)], [count, 0]));
}

#[test]
#[ignore = "tier 2"]
fn readiness_probe_exit_0_or_unknown_result_proves_revision() {
    let fixture = ExecFixture::new(LONG_TTL);
    let failing = delayed_probe(&fixture);
    let readiness = format!("--readiness-probe={}", file_probe(&fixture, "runs", 1));
    let with_readiness =
        start_ready(pod(&fixture, "a", &[SHORT_MIN_READY, &failing, &readiness], SLEEP_SCRIPT));
    assert_eq!(tries(&fixture), 0);
    with_readiness.terminate();

    start_ready(pod(&fixture, "b", &[&failing], "true")).terminate();

    let unknown = delayed_probe_of(&["/no/such/program"]);
    let agent = start_ready(pod(&fixture, "c", &[SHORT_MIN_READY, &unknown], SLEEP_SCRIPT));
    agent.wait_for_log("a probe of the work neither passes nor fails");
}

#[test]
#[ignore = "tier 3"]
fn trial_waits_two_minutes_at_most_for_liveness_probe() {
    let fixture = ExecFixture::new(LONG_TTL);
    let begun = boot_time();
    let new = pod(&fixture, "new", &[SHORT_MIN_READY, &delayed_probe(&fixture)], SLEEP_SCRIPT).start();
    while since(begun) < Duration::from_secs(115) {
        assert_ne!(new.code("/readyz"), 200);
        std::thread::sleep(Duration::from_secs(1));
    }
    eventually("it is Ready", || new.code("/readyz") == 200);
    new.wait_for_log("the liveness probe has not passed yet");
    let count = tries(&fixture);
    throughout(Duration::from_secs(3), || assert_eq!(tries(&fixture), count));
}
