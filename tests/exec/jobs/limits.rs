//! Limits of how long a command runs and of how many run, and an `exec` inside one of the same name.

use std::fs;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, count, eventually, log_lines, throughout};
use quorate_testkit::process::quorate;

use crate::harness::{ExecFixture, quorate_with_long_timeout};
use crate::{LONG_TTL, VERY_LONG_TTL};

/// Notes its slot, and runs until the test creates `end.IDENTITY` with an exit code.
const WORK_SCRIPT: &str = r#"
    echo "$QUORATE_ELECTION $QUORATE_SLOT" >> "runs.$QUORATE_IDENTITY"
    until test -s "end.$QUORATE_IDENTITY"; do sleep 0.05; done
    exit "$(cat "end.$QUORATE_IDENTITY")""#;

fn runs(fixture: &ExecFixture, agent: &Agent) -> String {
    fixture.read_file(&format!("runs.{}", agent.identity))
}

fn start_running(fixture: &ExecFixture, identity: &str, options: &[&str]) -> Agent {
    let agent = fixture.exec(identity, options, WORK_SCRIPT);
    eventually("it runs", || !runs(fixture, &agent).is_empty());
    agent
}

#[test]
fn hold_at_most_stops_hung_job_and_exits_124() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let job = ["--on-exit", "exit", "--acquire-timeout", "0", "--hold-at-most", "1s"];
    // One that ends well when it is asked to has not finished its work either.
    for line in ["trap '' TERM; sleep 600", "trap 'exit 0' TERM; sleep 600 & wait"] {
        let (code, log) = fixture.exec("hung", &job, line).wait_for_exit();
        assert_eq!((code, count(&log, "stopping the command: it has run")), (Some(124), 1), "{log}");
        assert!(fixture.work_processes("hung").is_empty());
    }
    let (code, log) =
        fixture.exec("quick", &["--on-exit", "exit", "--hold-at-most", "1h"], "exit 7").wait_for_exit();
    assert_eq!(code, Some(7), "{log}");
}

#[test]
fn hold_at_most_applies_to_each_set_command() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let agent = fixture
        .launch("one", &["--hold-at-most", "100ms"], "exec sleep 600")
        .election("shard-{0..1}")
        .start();
    for name in ["shard-0", "shard-1"] {
        eventually("it has failed twice", || {
            let failures = log_lines(&agent.log(), "the command failed");
            failures.iter().filter(|line| line["election"] == name && line["code"] == 124).count() >= 2
        });
    }
}

#[test]
fn limit_caps_commands_and_waiter_gets_released_slot() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let once = ["--limit", "3", "--on-exit", "exit", "--acquire-timeout", "0", "--conflict-exit-code", "9"];
    // Without a limit it has slot 0.
    let plain = start_running(&fixture, "plain", &[]);
    let mut jobs = Vec::from(["a", "b"].map(|identity| fixture.exec(identity, &once, WORK_SCRIPT)));
    eventually("both run", || jobs.iter().all(|job| !runs(&fixture, job).is_empty()));
    jobs.sort_by_key(|job| runs(&fixture, job));
    let slots = [&plain, &jobs[0], &jobs[1]].map(|agent| runs(&fixture, agent));
    assert_eq!(slots, ["orders 0\n", "orders 1\n", "orders 2\n"]);

    let (code, log) = fixture.exec("late", &once, WORK_SCRIPT).wait_for_exit();
    let holders = log_lines(&log, "not elected: another candidate leads");
    let holders: Vec<_> = holders.iter().map(|line| line["leader"].as_str().unwrap()).collect();
    assert_eq!((code, holders), (Some(9), vec!["plain", &jobs[0].identity, &jobs[1].identity]), "{log}");

    let waiter = fixture.exec("waiter", &["--limit", "3"], WORK_SCRIPT);
    throughout(Duration::from_millis(300), || assert_eq!(runs(&fixture, &waiter), ""));

    for (job, code) in jobs.into_iter().zip([5, 0]) {
        fs::write(fixture.path(&format!("end.{}", job.identity)), code.to_string()).unwrap();
        assert_eq!(job.wait_for_exit().0, Some(code));
        eventually("the waiter runs", || runs(&fixture, &waiter) == "orders 1\n");
    }

    // It takes no second slot.
    assert_eq!(runs(&fixture, &start_running(&fixture, "next", &once)), "orders 2\n");
    assert_eq!(waiter.code("/readyz?role=leader"), 200);
    assert_eq!(waiter.terminate().0, Some(143));
}

#[test]
#[ignore = "tier 2"]
fn pause_resign_and_backoff_apply_to_all_slots() {
    let fixture = ExecFixture::new(LONG_TTL);

    let operate = |words: &[&str]| {
        let output = quorate_with_long_timeout(&[words, &["--election=orders"]].concat(), &fixture.voters)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let check = format!("--health-cmd=test ! -e {}.$QUORATE_IDENTITY", fixture.file("sick"));
    let options =
        ["--limit=3", &check, "--health-interval=100ms", "--health-start-period=0", "--health-backoff=1h"];

    let agents = ["a", "b"].map(|identity| start_running(&fixture, identity, &options));
    let have_run_twice = || agents.iter().all(|agent| runs(&fixture, agent).lines().count() == 2);
    operate(&["pause", "--for", "1h"]);
    eventually("both have stopped", || agents.iter().all(|agent| count(&agent.log(), "command ended") == 1));
    operate(&["resume"]);
    eventually("both run again", have_run_twice);

    // Other processes take their slots, and the third is free.
    let others = ["c", "d"].map(|identity| fixture.exec(identity, &["--limit=2"], WORK_SCRIPT));
    fs::write(fixture.path("sick.a"), "").unwrap();
    agents[1].resign(&["--for", "1h"]);
    eventually("the others run", || others.iter().all(|other| !runs(&fixture, other).is_empty()));
    throughout(Duration::from_millis(700), || assert!(have_run_twice()));
}

#[test]
#[ignore = "tier 2"]
fn nested_exec_on_same_election_fails_instead_of_deadlocking() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let voters: Vec<_> =
        fixture.voters.urls().iter().map(|(name, url)| format!("--voter={name}={url}")).collect();
    let exec = format!(
        "'{}' exec {} --ttl 2m --listen 127.0.0.1:0 --on-exit exit",
        env!("CARGO_BIN_EXE_quorate"),
        voters.join(" ")
    );
    let line = format!(
        "{exec} -- true; echo $? >> codes
        {exec} --acquire-timeout 1h -- true; echo $? >> codes
        {exec} --election other -- {exec} --election orders -- true; echo $? >> codes
        {exec} --limit 2 -- true; echo $? >> codes
        printf %s \"$QUORATE_HELD\" > held"
    );

    let (_, log) =
        fixture.exec("outer", &["--on-exit", "exit"], &format!("({line}) 2> inner.log")).wait_for_exit();
    let inner = fixture.read_file("inner.log");
    assert_eq!(fixture.read_file("codes"), "64\n75\n64\n0\n", "{log}{inner}");
    assert_eq!(inner.matches("would wait for itself").count(), 3, "{inner}");
    assert!(!inner.contains("is unknown and ignored"), "{inner}");

    // A job that `at` starts later has the same variable, and waits for another holder.
    let holder = start_running(&fixture, "holder", &[]);
    let later = fixture
        .launch("later", &[], WORK_SCRIPT)
        .environment("QUORATE_HELD", &fixture.read_file("held"))
        .start();
    eventually("it sees the holder", || later.sees_leader("holder"));
    throughout(Duration::from_millis(100), || assert_eq!(count(&later.log(), "not elected"), 0));
    holder.terminate();
    eventually("it runs", || !runs(&fixture, &later).is_empty());
}

#[test]
fn invalid_or_conflicting_limits_are_rejected() {
    let roles = "--promote=true --demote=true";
    for (options, code, why) in [
        ("--limit=0".to_owned(), 2, "must be 1 to 64"),
        ("--limit=65".to_owned(), 2, "must be 1 to 64"),
        ("--hold-at-most=0".to_owned(), 2, "must be more than 0"),
        ("--hold-at-most=1s --hold-at-least=2s".to_owned(), 64, "shorter than --hold-at-least"),
        ("--hold-at-most=1s --on-exit=hold".to_owned(), 64, "keeps the lease without a limit"),
        (format!("--hold-at-most=1s {roles}"), 64, "it is for jobs"),
        (format!("--limit=2 {roles}"), 64, "a single leader"),
        ("--once --on-exit=restart".to_owned(), 64, "--once keeps a command from running again"),
        ("--limit=2 --priority=1".to_owned(), 64, "slots go to any candidate"),
        ("--limit=2 --election=b".to_owned(), 64, "it is for one name"),
    ] {
        let words: Vec<_> = ["exec", "--election=a"].into_iter().chain(options.split(' ')).collect();
        let output = quorate(&words, quorate_testkit::candidate::UNREACHABLE_VOTERS)
            .args(["--", "/bin/true"])
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(code) && stderr.contains(why), "{options}: {stderr}");
    }
}
