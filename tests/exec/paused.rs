//! `quorate pause` returns only when all work of the name has stopped.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, eventually, throughout};
use quorate_testkit::process::{Process, said};

use crate::STEADY;
use crate::harness::{Stage, tolerant_quorate};

/// Work that takes this long to stop. Its file `works.IDENTITY.ELECTION` has text until it has stopped.
fn work(seconds: u32) -> String {
    format!(
        r#"file="works.$QUORATE_IDENTITY.$QUORATE_ELECTION"
        trap 'sleep {seconds}; : > "$file"; exit' TERM
        echo yes > "$file"
        while :; do sleep 0.05; done"#
    )
}

fn works(stage: &Stage, identity: &str, election: &str) -> bool {
    !stage.text(&format!("works.{identity}.{election}")).is_empty()
}

fn working(stage: &Stage, identity: &str, options: &[&str], line: &str) -> Agent {
    let agent = stage.exec(identity, options, line);
    eventually("it works", || works(stage, identity, "orders"));
    agent
}

fn pause(stage: &Stage, subject: &str) -> Command {
    tolerant_quorate(&["pause", "--for=1h", subject], &stage.voters)
}

#[test]
#[ignore = "slow"]
fn a_pause_waits_for_the_work_in_every_slot() {
    for subject in ["--election=orders", "--all"] {
        let stage = Stage::new(STEADY);
        let agents = [("quick", 0), ("slow", 2)]
            .map(|(identity, seconds)| working(&stage, identity, &["--limit=3"], &work(seconds)));
        said(&mut pause(&stage, subject));
        for identity in agents.iter().map(|agent| &agent.identity) {
            assert!(!works(&stage, identity, "orders"), "{subject}: {identity} still works");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_pause_names_the_leaders_of_all_slots_and_waits_although_the_first_slot_is_free() {
    let stage = Stage::new(STEADY);
    let first = working(&stage, "first", &[], &work(0));
    let _second = working(&stage, "second", &["--limit=2"], &work(2));
    let rehearsal = said(pause(&stage, "--election=orders").arg("--dry-run"));
    let both = ["; first, term ", " and second, term ", " would have to stop"];
    assert!(both.iter().all(|part| rehearsal.contains(part)), "{rehearsal}");

    first.end();
    let output = pause(&stage, "--election=orders").output().unwrap();
    assert!(output.status.success() && !works(&stage, "second", "orders"), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("; second, term "), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("nobody leads this election"), "{output:?}");
}

/// A lock stands for a candidate that does not know of the pause yet.
#[test]
#[ignore = "slow"]
fn a_pause_waits_for_a_slot_that_is_taken_while_it_waits() {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    for subject in ["--election=orders", "--all"] {
        let stage = Stage::new(STEADY);
        let line = "trap 'touch stopping' TERM; echo yes > works.first.orders
            until test -e stop; do sleep 0.05; done";
        let launch = stage.launch("first", &[], line).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "2m");
        let first = launch.start();
        eventually("it works", || works(&stage, "first", "orders"));
        let mut pausing = Process(pause(&stage, subject).stdout(Stdio::null()).spawn().unwrap());
        stage.settled("stopping");

        let voters = quorate::Voters::new(stage.voters.urls()).unwrap();
        let taking = async { voters.lock("orders").wait(Duration::from_secs(30)).limit(2).take().await };
        let lock = runtime.block_on(taking).unwrap();
        fs::write(stage.path("stop"), "").unwrap();
        eventually("the first slot is free", || !first.leads());
        throughout(Duration::from_secs(1), || assert_eq!(pausing.try_wait().unwrap(), None, "{subject}"));
        runtime.block_on(lock.release());
        assert!(pausing.wait().unwrap().success(), "{subject}");
    }
}

#[test]
#[ignore = "slow"]
fn a_pause_of_all_waits_for_every_command_of_a_set() {
    let stage = Stage::new(STEADY);
    let names = ["shard-0", "shard-1", "shard-2"];
    let _agent = stage.launch("one", &[], &work(1)).election("shard-{0..2}").start();
    eventually("all work", || names.iter().all(|name| works(&stage, "one", name)));
    said(&mut pause(&stage, "--election=shard-1"));
    assert_eq!(names.map(|name| works(&stage, "one", name)), [true, false, true]);
    said(&mut pause(&stage, "--all"));
    assert_eq!(names.map(|name| works(&stage, "one", name)), [false; 3]);
}

#[test]
fn a_pause_waits_for_the_demotion_of_a_server() {
    let stage = Stage::new(STEADY);
    let file = stage.file("works.one.orders");
    let promote = format!("--promote=echo yes > {file}");
    let demote = format!("--demote=test ! -s {file} || sleep 1; : > {file}");
    let _agent = working(&stage, "one", &[&promote, &demote], "exec sleep 600");
    said(&mut pause(&stage, "--election=orders"));
    assert!(!works(&stage, "one", "orders"));
}
