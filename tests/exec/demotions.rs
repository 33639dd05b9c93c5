//! What a promotion has left on the host, such as a floating address, is undone however the command or `exec` ends.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, count, eventually, throughout};

use crate::harness::{Stage, elector, send, shelters};
use crate::{STEADY, TTL};

/// Records a step of this candidate in the file `steps`.
fn note(stage: &Stage, step: &str) -> String {
    format!("echo $QUORATE_IDENTITY {step} >> {}", stage.file("steps"))
}

/// A candidate whose demotion runs `first`, and then notes that it is done.
fn launch(stage: &Stage, identity: &str, options: &[&str], first: &str) -> Launch {
    let promote = note(stage, "promoted");
    let done = note(stage, "demoted $(test $QUORATE_TERM = 0 && echo at the start)");
    let demote = format!("cd {}; {first}; {done}", stage.file(""));
    let server = format!("{}; exec sleep 1000", note(stage, "started"));
    stage.launch(identity, &[&["--promote", &promote, "--demote", &demote], options].concat(), &server)
}

fn start(stage: &Stage, identity: &str, options: &[&str], first: &str) -> Agent {
    launch(stage, identity, options, first).start()
}

/// The candidate `one`, whose demotion is not killed while the test holds it up.
fn tolerant_agent(stage: &Stage, first: &str) -> Agent {
    launch(stage, "one", &[], first).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start()
}

fn steps(stage: &Stage) -> Vec<String> {
    stage.text("steps").lines().map(str::to_owned).collect()
}

/// Waits for a step, and returns its position.
fn step(stage: &Stage, wanted: &str) -> usize {
    let position = || steps(stage).iter().position(|step| step == wanted);
    eventually(wanted, || position().is_some());
    position().unwrap()
}

fn crash_server(stage: &Stage, identity: &str) {
    let server = || stage.work(identity).into_iter().find(|process| process.line.starts_with("sleep 1000"));
    eventually("the server runs", || server().is_some());
    send(server().unwrap().pid, Signal::SIGKILL);
}

/// A leader whose demotion waits for the file `go`, and a standby.
fn pair(stage: &Stage, options: &[&str]) -> [Agent; 2] {
    let wait = "test $QUORATE_TERM = 0 || { echo $QUORATE_TERM >> demoting; until test -e go; do sleep 0.05; done; }";
    let one = start(stage, "one", options, wait);
    step(stage, "one promoted");
    one.logged("command started");
    let two = start(stage, "two", &[], "true");
    step(stage, "two started");
    [one, two]
}

#[test]
#[ignore = "slow"]
fn a_leader_whose_command_crashes_is_demoted_before_the_next_one_is_promoted() {
    for (shelter, on_exit) in
        shelters().into_iter().flat_map(|shelter| [(shelter, "release"), (shelter, "exit")])
    {
        let stage = Stage::new(STEADY);
        let [one, two] = pair(&stage, &[&shelter[..], &["--on-exit", on_exit]].concat());
        let term = one.term().unwrap();
        crash_server(&stage, "one");
        eventually("the demotion runs", || stage.text("demoting") == format!("{term}\n"));
        // Longer than the pause before the next start.
        throughout(TTL / 2, || assert!(!two.leads() && count(&one.log(), "command started") == 1));
        fs::write(stage.path("go"), "").unwrap();
        assert!(step(&stage, "one demoted") < step(&stage, "two promoted"), "{:?}", steps(&stage));
        if on_exit == "exit" {
            assert_eq!(one.ended().0, Some(128 + 9));
        } else {
            eventually("it is started again", || count(&one.log(), "command started") == 2);
        }
    }
}

#[test]
fn a_demotion_goes_on_if_the_command_ends_during_it() {
    let stage = Stage::new(STEADY);
    let [one, _two] = pair(&stage, &[]);
    one.signal(Signal::SIGTERM);
    stage.settled("demoting");
    crash_server(&stage, "one");
    throughout(TTL / 2, || assert!(!steps(&stage).contains(&"two promoted".to_owned())));
    fs::write(stage.path("go"), "").unwrap();
    assert!(step(&stage, "one demoted") < step(&stage, "two promoted"));
    one.ended();
    assert_eq!(stage.text("demoting").lines().count(), 1);
}

#[test]
#[ignore = "slow"]
fn a_demotion_that_hangs_after_a_crash_is_killed_and_the_lease_is_released() {
    let stage = Stage::new(TTL);
    let [one, _two] = pair(&stage, &[]);
    crash_server(&stage, "one");
    step(&stage, "two promoted");
    eventually("it is started again", || count(&one.log(), "command started") == 2);
    one.logged("released");
    let log = one.log();
    assert_eq!(
        ["--demote was killed", "released", "stuck"].map(|line| count(&log, line)),
        [1, 1, 0],
        "{log}"
    );
}

#[test]
fn a_demotion_that_failed_runs_again_after_the_command_was_killed() {
    let stage = Stage::new(STEADY);
    let one = start(&stage, "one", &[], "test $QUORATE_TERM = 0 || ! mkdir failed 2>/dev/null || exit 1");
    step(&stage, "one promoted");
    one.signal(Signal::SIGTERM);
    let (code, log) = one.ended();
    assert_eq!((code, count(&log, "the demotion failed")), (Some(128 + 9), 1), "{log}");
    assert_eq!(steps(&stage).last().unwrap(), "one demoted");
}

#[test]
fn an_exec_that_was_killed_demotes_when_it_starts_again_before_its_command_runs() {
    let stage = Stage::new(TTL);
    let [one, _two] = pair(&stage, &[]);
    send(elector(&one), Signal::SIGKILL);
    one.ended();
    let before = step(&stage, "two promoted") + 1;
    let _again = start(&stage, "one", &[], "true");
    eventually("it runs", || steps(&stage)[before..].contains(&"one started".to_owned()));
    assert_eq!(steps(&stage)[before..], ["one demoted at the start", "one started"]);
}

#[test]
fn a_candidate_campaigns_only_after_the_demotion_at_its_start_even_if_that_fails() {
    let stage = Stage::new(STEADY);
    let one = tolerant_agent(&stage, "until test -e go; do sleep 0.05; done; exit 3");
    let two = start(&stage, "two", &[], "true");
    step(&stage, "two promoted");
    two.end();
    throughout(TTL / 3, || assert!(count(&one.log(), "elected") == 0 && one.code("/readyz") == 503));
    fs::write(stage.path("go"), "").unwrap();
    step(&stage, "one promoted");
    eventually("the failure is logged", || count(&one.log(), "--demote failed") == 1);
}

#[test]
#[ignore = "slow"]
fn a_candidate_does_not_campaign_while_it_repeats_a_demotion_that_failed() {
    let stage = Stage::new(STEADY);
    let wait = "touch repeats; until test -e go; do sleep 0.05; done";
    let first = format!("test $QUORATE_TERM = 0 || {{ mkdir failed 2>/dev/null && exit 1; {wait}; }}");
    let one = tolerant_agent(&stage, &first);
    // A promotion that has noted its step may still run, and a handover would end it.
    one.logged("command promoted");
    one.resign(&["--for", "1s"]);
    stage.settled("repeats");
    throughout(TTL, || assert_eq!(count(&one.log(), "elected"), 1));
    fs::write(stage.path("go"), "").unwrap();
    eventually("it is promoted again", || count(&one.log(), "command promoted") == 2);
}

#[test]
fn a_demotion_whose_program_is_missing_is_logged_as_that() {
    let stage = Stage::new(STEADY);
    let one = start(&stage, "one", &[], "exec ./missing 2>/dev/null");
    step(&stage, "one promoted");
    assert_eq!(one.logged("--demote failed because sh cannot find").len(), 1, "{}", one.log());
}
