//! `quorate pause` returns only when all work of the name has stopped.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, eventually, throughout};
use quorate_testkit::process::{Process, stdout_of};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, quorate_with_long_timeout};

/// Work that takes this long to stop. Its file `works.IDENTITY.ELECTION` has text until it has stopped.
fn work(seconds: u32) -> String {
    format!(
        r#"file="works.$QUORATE_IDENTITY.$QUORATE_ELECTION"
        trap 'sleep {seconds}; : > "$file"; exit' TERM
        echo yes > "$file"
        while :; do sleep 0.05; done"#
    )
}

fn is_working(fixture: &ExecFixture, identity: &str, election: &str) -> bool {
    !fixture.read_file(&format!("works.{identity}.{election}")).is_empty()
}

fn start_working(fixture: &ExecFixture, identity: &str, options: &[&str], line: &str) -> Agent {
    let agent = fixture.exec(identity, options, line);
    eventually("it works", || is_working(fixture, identity, "orders"));
    agent
}

fn pause(fixture: &ExecFixture, subject: &str) -> Command {
    quorate_with_long_timeout(&["pause", "--for=1h", subject], &fixture.voters)
}

#[test]
#[ignore = "tier 2"]
fn pause_waits_for_work_in_every_slot() {
    for subject in ["--election=orders", "--all"] {
        let fixture = ExecFixture::new(LONG_TTL);
        let agents = [("quick", 0), ("slow", 2)]
            .map(|(identity, seconds)| start_working(&fixture, identity, &["--limit=3"], &work(seconds)));
        stdout_of(&mut pause(&fixture, subject));
        for identity in agents.iter().map(|agent| &agent.identity) {
            assert!(!is_working(&fixture, identity, "orders"), "{subject}: {identity} still works");
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn pause_lists_and_awaits_leaders_beyond_first_slot() {
    let fixture = ExecFixture::new(LONG_TTL);
    let first = start_working(&fixture, "first", &[], &work(0));
    let _second = start_working(&fixture, "second", &["--limit=2"], &work(2));
    let dry_run = stdout_of(pause(&fixture, "--election=orders").arg("--dry-run"));
    let both = ["; first, term ", " and second, term ", " would have to stop"];
    assert!(both.iter().all(|part| dry_run.contains(part)), "{dry_run}");

    first.terminate();
    let output = pause(&fixture, "--election=orders").output().unwrap();
    assert!(output.status.success() && !is_working(&fixture, "second", "orders"), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("; second, term "), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("nobody leads this election"), "{output:?}");
}

/// A lock stands for a candidate that does not know of the pause yet.
#[test]
#[ignore = "tier 2"]
fn pause_waits_for_slot_acquired_meanwhile() {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    for subject in ["--election=orders", "--all"] {
        let fixture = ExecFixture::new(LONG_TTL);
        let line = "trap 'touch stopping' TERM; echo yes > works.first.orders
            until test -e stop; do sleep 0.05; done";
        let launch = fixture.launch("first", &[], line).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "2m");
        let first = launch.start();
        eventually("it works", || is_working(&fixture, "first", "orders"));
        let mut pausing = Process(pause(&fixture, subject).stdout(Stdio::null()).spawn().unwrap());
        fixture.wait_for_file("stopping");

        let voters = quorate::Voters::new(fixture.voters.urls()).unwrap();
        let taking = async { voters.lock("orders").wait(Duration::from_secs(30)).limit(2).take().await };
        let lock = runtime.block_on(taking).unwrap();
        fs::write(fixture.path("stop"), "").unwrap();
        eventually("the first slot is free", || !first.leads());
        throughout(Duration::from_secs(1), || assert_eq!(pausing.try_wait().unwrap(), None, "{subject}"));
        runtime.block_on(lock.release());
        assert!(pausing.wait().unwrap().success(), "{subject}");
    }
}

#[test]
#[ignore = "tier 2"]
fn pause_all_waits_for_every_set_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    let names = ["shard-0", "shard-1", "shard-2"];
    let _agent = fixture.launch("one", &[], &work(1)).election("shard-{0..2}").start();
    eventually("all work", || names.iter().all(|name| is_working(&fixture, "one", name)));
    stdout_of(&mut pause(&fixture, "--election=shard-1"));
    assert_eq!(names.map(|name| is_working(&fixture, "one", name)), [true, false, true]);
    stdout_of(&mut pause(&fixture, "--all"));
    assert_eq!(names.map(|name| is_working(&fixture, "one", name)), [false; 3]);
}

#[test]
fn pause_waits_for_demotion() {
    let fixture = ExecFixture::new(LONG_TTL);
    let file = fixture.file("works.one.orders");
    let promote = format!("--promote=echo yes > {file}");
    let demote = format!("--demote=test ! -s {file} || sleep 1; : > {file}");
    let _agent = start_working(&fixture, "one", &[&promote, &demote], "exec sleep 600");
    stdout_of(&mut pause(&fixture, "--election=orders"));
    assert!(!is_working(&fixture, "one", "orders"));
}
