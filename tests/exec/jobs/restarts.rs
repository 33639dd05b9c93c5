//! `--on-exit restart`: a command that exits with 0 runs again under the same lease.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{count, eventually, log_lines, logged_us, throughout};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, heartbeat_command, isolation_modes};

const RESTART: &str = "--on-exit=restart";
const RECORD_RUN: &str = "echo $QUORATE_TERM >> runs.$QUORATE_ELECTION";

fn runs(fixture: &ExecFixture) -> usize {
    fixture.read_file("runs.orders").lines().count()
}

#[test]
#[ignore = "tier 2"]
fn restart_after_exit_0_keeps_term() {
    for form in ["--limit=1", "--election=others", "--limit=2"] {
        let fixture = ExecFixture::new(LONG_TTL);
        let one = fixture.exec("one", &[RESTART, form], &format!("{RECORD_RUN}; sleep 1"));
        eventually("it has run three times", || runs(&fixture) >= 3);
        assert_eq!(fixture.read_file("runs.orders").lines().collect::<BTreeSet<_>>().len(), 1, "{form}");
        assert_eq!(one.wait_for_log("restarting the command")[0]["pause_ms"], 0);
        assert_eq!(count(&one.log(), "handing over"), 0);
        eventually("it is ready", || one.code("/readyz?role=leader") == 200);
    }
}

#[test]
#[ignore = "tier 2"]
fn restart_waits_for_children_and_failure_hands_over() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let line = "test -e events && echo second >> events && exit 3; \
                    echo first >> events; (sleep 1.5; echo child >> events) &";
        let options = [&isolation[..], &[RESTART, "--children-timeout=1m", "--on-failure=exit"]].concat();
        let (code, log) = fixture.exec("one", &options, line).wait_for_exit();
        assert_eq!(
            (code, fixture.read_file("events").as_str()),
            (Some(3), "first\nchild\nsecond\n"),
            "{log}"
        );
        let history = fixture.history();
        assert!(history.len() == 1 && history[0]["exitCode"] == 3, "{history:?}");
    }
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec("one", &[RESTART], "exit 3");
    one.wait_for_log("released");
    assert_eq!(count(&one.log(), "restarting"), 0);
}

#[test]
#[ignore = "tier 2"]
fn tight_restart_loop_is_throttled_then_hands_over() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec("one", &[RESTART], RECORD_RUN);
    fixture.wait_for_file("runs.orders");
    let _two = fixture.exec("two", &[RESTART], "touch taken; exec sleep 600");
    fixture.wait_for_file("taken");
    let log = one.log();
    assert!(count(&log, "the command keeps ending within a second") > 0 && runs(&fixture) >= 10, "{log}");
    let tenth_us =
        logged_us(&log_lines(&log, "command started")[9]) - logged_us(&log_lines(&log, "listening")[0]);
    assert!(tenth_us >= 8_990_000, "{log}");
}

#[test]
#[ignore = "tier 2"]
fn pause_stops_restarts() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _one = fixture.exec("one", &[RESTART], RECORD_RUN);
    eventually("it has restarted", || runs(&fixture) > 1);
    fixture.run_cli(&["pause", "--for=1h"]);
    let before = runs(&fixture);
    throughout(Duration::from_secs(2), || assert_eq!(runs(&fixture), before));
    fixture.run_cli(&["resume"]);
    eventually("it restarts again", || runs(&fixture) > before + 1);
}

#[test]
#[ignore = "tier 2"]
fn restarted_command_dies_within_lease() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let one = fixture.exec("one", &[RESTART], &format!("mkdir first && exit; {}", heartbeat_command("")));
    fixture.wait_for_file("ready");
    fixture.voters.stop(0..2);
    fixture.assert_work_ends_within_lease(&one, &["command"]);
    fixture.voters.resume(0..2);
}

#[test]
fn on_lost_exit_applies_between_restarts() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let one = fixture.exec("one", &[RESTART, "--on-lost=exit"], RECORD_RUN);
    fixture.wait_for_file("runs.orders");
    fixture.voters.stop(0..2);
    let (code, log) = one.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(code, Some(75), "{log}");
}

#[test]
fn options_conflicting_with_restart_are_rejected() {
    let fixture = ExecFixture::new(LONG_TTL);
    for options in [&["--hold-at-least=1m"][..], &["--promote=true", "--demote=true"]] {
        let stderr = fixture.launch("one", &[&[RESTART], options].concat(), "true").assert_refused(64);
        assert!(stderr.contains("--on-exit restart"), "{stderr}");
    }
}

#[test]
fn command_restarts_after_sighup_but_not_sigquit() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec(
        "one",
        &[RESTART],
        &format!("trap 'exit 0' HUP QUIT; {RECORD_RUN}; while :; do sleep 0.05; done"),
    );
    eventually("it runs", || runs(&fixture) == 1);
    one.signal(Signal::SIGHUP);
    eventually("it runs again", || runs(&fixture) == 2);
    one.signal(Signal::SIGQUIT);
    assert_eq!((one.wait_for_exit().0, runs(&fixture)), (Some(0), 2));
}
