//! `--on-exit restart`: a command that ends with 0 runs again under the same lease.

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
#[ignore = "slow"]
fn a_worker_that_ends_with_0_keeps_its_term_alone_in_a_set_and_in_a_slot() {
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
#[ignore = "slow"]
fn the_next_run_waits_for_the_children_of_the_last_and_a_failure_hands_over() {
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
#[ignore = "slow"]
fn a_tight_loop_is_slowed_down_and_then_leaves_the_work_to_another_candidate() {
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
#[ignore = "slow"]
fn no_run_starts_after_a_pause() {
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
#[ignore = "slow"]
fn a_later_run_is_dead_before_the_lease_ends() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let one = fixture.exec("one", &[RESTART], &format!("mkdir first && exit; {}", heartbeat_command("")));
    fixture.wait_for_file("ready");
    fixture.voters.stop(0..2);
    fixture.assert_work_ends_within_lease(&one, &["command"]);
    fixture.voters.resume(0..2);
}

#[test]
fn a_loss_between_two_runs_ends_exec_if_that_was_wanted() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let one = fixture.exec("one", &[RESTART, "--on-lost=exit"], RECORD_RUN);
    fixture.wait_for_file("runs.orders");
    fixture.voters.stop(0..2);
    let (code, log) = one.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(code, Some(75), "{log}");
}

#[test]
fn options_that_contradict_a_restart_are_refused() {
    let fixture = ExecFixture::new(LONG_TTL);
    for options in [&["--hold-at-least=1m"][..], &["--promote=true", "--demote=true"]] {
        let stderr = fixture.launch("one", &[&[RESTART], options].concat(), "true").assert_refused(64);
        assert!(stderr.contains("--on-exit restart"), "{stderr}");
    }
}

#[test]
fn an_end_after_a_reload_is_followed_by_a_restart_and_one_after_sigquit_is_not() {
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
