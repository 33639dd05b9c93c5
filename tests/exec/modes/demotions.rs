//! What a promotion has left on the host, such as a floating address, is undone however the command or `exec`
//! ends.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, count, eventually, throughout};

use crate::harness::{ExecFixture, elector, isolation_modes, send_signal};
use crate::{LONG_TTL, TTL};

/// Records a step of this candidate in the file `steps`.
fn record_step_command(fixture: &ExecFixture, step: &str) -> String {
    format!("echo $QUORATE_IDENTITY {step} >> {}", fixture.file("steps"))
}

/// A candidate whose demotion runs `first`, and then notes that it is done.
fn launch(fixture: &ExecFixture, identity: &str, options: &[&str], first: &str) -> Launch {
    let promote = record_step_command(fixture, "promoted");
    let done = record_step_command(fixture, "demoted $(test $QUORATE_TERM = 0 && echo at the start)");
    let demote = format!("cd {}; {first}; {done}", fixture.file(""));
    let server = format!("{}; exec sleep 1000", record_step_command(fixture, "started"));
    fixture.launch(identity, &[&["--promote", &promote, "--demote", &demote], options].concat(), &server)
}

fn start(fixture: &ExecFixture, identity: &str, options: &[&str], first: &str) -> Agent {
    launch(fixture, identity, options, first).start()
}

/// The candidate `one`, whose demotion is not killed while the test holds it up.
fn start_with_long_drain(fixture: &ExecFixture, first: &str) -> Agent {
    launch(fixture, "one", &[], first).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start()
}

fn steps(fixture: &ExecFixture) -> Vec<String> {
    fixture.read_file("steps").lines().map(str::to_owned).collect()
}

/// Waits for a step, and returns its position.
fn wait_for_step(fixture: &ExecFixture, wanted: &str) -> usize {
    let position = || steps(fixture).iter().position(|step| step == wanted);
    eventually(wanted, || position().is_some());
    position().unwrap()
}

fn crash_server(fixture: &ExecFixture, identity: &str) {
    let server = || {
        fixture.work_processes(identity).into_iter().find(|process| process.line.starts_with("sleep 1000"))
    };
    eventually("the server runs", || server().is_some());
    send_signal(server().unwrap().pid, Signal::SIGKILL);
}

/// A leader whose demotion waits for the file `go`, and a standby.
fn start_leader_and_standby(fixture: &ExecFixture, options: &[&str]) -> [Agent; 2] {
    let wait = "test $QUORATE_TERM = 0 || { echo $QUORATE_TERM >> demoting; until test -e go; do sleep 0.05; done; }";
    let one = start(fixture, "one", options, wait);
    wait_for_step(fixture, "one promoted");
    one.wait_for_log("command started");
    let two = start(fixture, "two", &[], "true");
    wait_for_step(fixture, "two started");
    [one, two]
}

#[test]
#[ignore = "tier 2"]
fn crashed_command_is_demoted_before_next_promotion() {
    for (isolation, on_exit) in
        isolation_modes().into_iter().flat_map(|isolation| [(isolation, "release"), (isolation, "exit")])
    {
        let fixture = ExecFixture::new(LONG_TTL);
        let [one, two] =
            start_leader_and_standby(&fixture, &[&isolation[..], &["--on-exit", on_exit]].concat());
        let term = one.term().unwrap();

        crash_server(&fixture, "one");
        eventually("the demotion runs", || fixture.read_file("demoting") == format!("{term}\n"));
        // Longer than the pause before the next start.
        throughout(TTL / 2, || assert!(!two.leads() && count(&one.log(), "command started") == 1));

        fs::write(fixture.path("go"), "").unwrap();
        assert!(
            wait_for_step(&fixture, "one demoted") < wait_for_step(&fixture, "two promoted"),
            "{:?}",
            steps(&fixture)
        );
        if on_exit == "exit" {
            assert_eq!(one.wait_for_exit().0, Some(128 + 9));
        } else {
            eventually("it is started again", || count(&one.log(), "command started") == 2);
        }
    }
}

#[test]
fn demotion_continues_after_command_exits() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [one, _two] = start_leader_and_standby(&fixture, &[]);
    one.signal(Signal::SIGTERM);
    fixture.wait_for_file("demoting");
    crash_server(&fixture, "one");
    throughout(TTL / 2, || assert!(!steps(&fixture).contains(&"two promoted".to_owned())));
    fs::write(fixture.path("go"), "").unwrap();
    assert!(wait_for_step(&fixture, "one demoted") < wait_for_step(&fixture, "two promoted"));
    one.wait_for_exit();
    assert_eq!(fixture.read_file("demoting").lines().count(), 1);
}

#[test]
#[ignore = "tier 2"]
fn hung_demotion_is_killed_and_lease_released() {
    let fixture = ExecFixture::new(TTL);
    let [one, _two] = start_leader_and_standby(&fixture, &[]);
    crash_server(&fixture, "one");
    wait_for_step(&fixture, "two promoted");
    eventually("it is started again", || count(&one.log(), "command started") == 2);
    one.wait_for_log("released");
    let log = one.log();
    assert_eq!(
        ["--demote was killed", "released", "stuck"].map(|line| count(&log, line)),
        [1, 1, 0],
        "{log}"
    );
}

#[test]
fn failed_demotion_is_retried_after_killing_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = start(&fixture, "one", &[], "test $QUORATE_TERM = 0 || ! mkdir failed 2>/dev/null || exit 1");
    wait_for_step(&fixture, "one promoted");
    one.signal(Signal::SIGTERM);
    let (code, log) = one.wait_for_exit();
    assert_eq!((code, count(&log, "the demotion failed")), (Some(128 + 9), 1), "{log}");
    assert_eq!(steps(&fixture).last().unwrap(), "one demoted");
}

#[test]
fn restarted_exec_demotes_before_starting_command() {
    let fixture = ExecFixture::new(TTL);
    let [one, _two] = start_leader_and_standby(&fixture, &[]);
    send_signal(elector(&one), Signal::SIGKILL);
    one.wait_for_exit();
    let before = wait_for_step(&fixture, "two promoted") + 1;
    let _again = start(&fixture, "one", &[], "true");
    eventually("it runs", || steps(&fixture)[before..].contains(&"one started".to_owned()));
    assert_eq!(steps(&fixture)[before..], ["one demoted at the start", "one started"]);
}

#[test]
fn campaign_waits_for_startup_demotion_even_if_failing() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = start_with_long_drain(&fixture, "until test -e go; do sleep 0.05; done; exit 3");
    let two = start(&fixture, "two", &[], "true");
    wait_for_step(&fixture, "two promoted");
    two.terminate();
    throughout(TTL / 3, || assert!(count(&one.log(), "elected") == 0 && one.code("/readyz") == 503));
    fs::write(fixture.path("go"), "").unwrap();
    wait_for_step(&fixture, "one promoted");
    eventually("the failure is logged", || count(&one.log(), "--demote failed") == 1);
}

#[test]
#[ignore = "tier 2"]
fn no_campaign_while_retrying_demotion() {
    let fixture = ExecFixture::new(LONG_TTL);
    let wait = "touch repeats; until test -e go; do sleep 0.05; done";
    let first = format!("test $QUORATE_TERM = 0 || {{ mkdir failed 2>/dev/null && exit 1; {wait}; }}");
    let one = start_with_long_drain(&fixture, &first);
    // A promotion that has noted its step may still run, and a handover would end it.
    one.wait_for_log("command promoted");
    one.resign(&["--for", "1s"]);
    fixture.wait_for_file("repeats");
    throughout(TTL, || assert_eq!(count(&one.log(), "elected"), 1));
    fs::write(fixture.path("go"), "").unwrap();
    eventually("it is promoted again", || count(&one.log(), "command promoted") == 2);
}

#[test]
fn missing_demote_program_is_logged() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = start(&fixture, "one", &[], "exec ./missing 2>/dev/null");
    wait_for_step(&fixture, "one promoted");
    assert_eq!(one.wait_for_log("--demote failed because sh cannot find").len(), 1, "{}", one.log());
}
