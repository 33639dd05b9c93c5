//! `--on-exit restart`: a command that ends with 0 runs again under the same lease.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{count, eventually, lines, logged_us, throughout};

use crate::STEADY;
use crate::harness::{Stage, beater, shelters};

const RESTART: &str = "--on-exit=restart";
const NOTE: &str = "echo $QUORATE_TERM >> runs.$QUORATE_ELECTION";

fn runs(stage: &Stage) -> usize {
    stage.text("runs.orders").lines().count()
}

#[test]
#[ignore = "slow"]
fn a_worker_that_ends_with_0_keeps_its_term_alone_in_a_set_and_in_a_slot() {
    for form in ["--limit=1", "--election=others", "--limit=2"] {
        let stage = Stage::new(STEADY);
        let one = stage.exec("one", &[RESTART, form], &format!("{NOTE}; sleep 1"));
        eventually("it has run three times", || runs(&stage) >= 3);
        assert_eq!(stage.text("runs.orders").lines().collect::<BTreeSet<_>>().len(), 1, "{form}");
        assert_eq!(one.logged("restarting the command")[0]["pause_ms"], 0);
        assert_eq!(count(&one.log(), "handing over"), 0);
        eventually("it is ready", || one.code("/readyz?role=leader") == 200);
    }
}

#[test]
#[ignore = "slow"]
fn the_next_run_waits_for_the_children_of_the_last_and_a_failure_hands_over() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let line = "test -e events && echo second >> events && exit 3; \
                    echo first >> events; (sleep 1.5; echo child >> events) &";
        let options = [&shelter[..], &[RESTART, "--children-timeout=1m", "--on-failure=exit"]].concat();
        let (code, log) = stage.exec("one", &options, line).ended();
        assert_eq!((code, stage.text("events").as_str()), (Some(3), "first\nchild\nsecond\n"), "{log}");
        let history = stage.history();
        assert!(history.len() == 1 && history[0]["exitCode"] == 3, "{history:?}");
    }
    let stage = Stage::new(STEADY);
    let one = stage.exec("one", &[RESTART], "exit 3");
    one.logged("released");
    assert_eq!(count(&one.log(), "restarting"), 0);
}

#[test]
#[ignore = "slow"]
fn a_tight_loop_is_slowed_down_and_then_leaves_the_work_to_another_candidate() {
    let stage = Stage::new(STEADY);
    let one = stage.exec("one", &[RESTART], NOTE);
    stage.settled("runs.orders");
    let _two = stage.exec("two", &[RESTART], "touch taken; exec sleep 600");
    stage.settled("taken");
    let log = one.log();
    assert!(count(&log, "the command keeps ending within a second") > 0 && runs(&stage) >= 10, "{log}");
    let tenth_us = logged_us(&lines(&log, "command started")[9]) - logged_us(&lines(&log, "listening")[0]);
    assert!(tenth_us >= 8_990_000, "{log}");
}

#[test]
#[ignore = "slow"]
fn no_run_starts_after_a_pause() {
    let stage = Stage::new(STEADY);
    let _one = stage.exec("one", &[RESTART], NOTE);
    eventually("it has restarted", || runs(&stage) > 1);
    stage.operate(&["pause", "--for=1h"]);
    let before = runs(&stage);
    throughout(Duration::from_secs(2), || assert_eq!(runs(&stage), before));
    stage.operate(&["resume"]);
    eventually("it restarts again", || runs(&stage) > before + 1);
}

#[test]
#[ignore = "slow"]
fn a_later_run_is_dead_before_the_lease_ends() {
    let stage = Stage::for_killing();
    let one = stage.exec("one", &[RESTART], &format!("mkdir first && exit; {}", beater("")));
    stage.settled("ready");
    stage.voters.stop(0..2);
    stage.ended_in_time(&one, &["command"]);
    stage.voters.resume(0..2);
}

#[test]
fn a_loss_between_two_runs_ends_exec_if_that_was_wanted() {
    let stage = Stage::for_killing();
    let one = stage.exec("one", &[RESTART, "--on-lost=exit"], NOTE);
    stage.settled("runs.orders");
    stage.voters.stop(0..2);
    let (code, log) = one.ended();
    stage.voters.resume(0..2);
    assert_eq!(code, Some(75), "{log}");
}

#[test]
fn options_that_contradict_a_restart_are_refused() {
    let stage = Stage::new(STEADY);
    for options in [&["--hold-at-least=1m"][..], &["--promote=true", "--demote=true"]] {
        let said = stage.launch("one", &[&[RESTART], options].concat(), "true").refused(64);
        assert!(said.contains("--on-exit restart"), "{said}");
    }
}

#[test]
fn an_end_after_a_reload_is_followed_by_a_restart_and_one_after_sigquit_is_not() {
    let stage = Stage::new(STEADY);
    let one = stage.exec(
        "one",
        &[RESTART],
        &format!("trap 'exit 0' HUP QUIT; {NOTE}; while :; do sleep 0.05; done"),
    );
    eventually("it runs", || runs(&stage) == 1);
    one.signal(Signal::SIGHUP);
    eventually("it runs again", || runs(&stage) == 2);
    one.signal(Signal::SIGQUIT);
    assert_eq!((one.ended().0, runs(&stage)), (Some(0), 2));
}
