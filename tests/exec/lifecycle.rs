//! The probes and hooks of a container follow the work, and a failure ends the process.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, count, eventually, leader_and_standby};
use serde_json::json;

use crate::STEADY;
use crate::harness::{Stage, elector, send, shelters};

pub const WORK: &str =
    "trap 'echo signal >> events; exit 0' TERM; echo start >> events; while :; do sleep 0.05; done";

/// A probe that passes while the file is there.
pub fn needs(stage: &Stage, file: &str, failures: u32) -> String {
    let command = ["test", "-e", &stage.file(file)];
    json!({"exec": {"command": command}, "periodSeconds": 1, "timeoutSeconds": 20, "failureThreshold": failures})
        .to_string()
}

pub fn hook(stage: &Stage, line: &str) -> String {
    json!({"exec": {"command": ["sh", "-c", format!("cd {} && {line}", stage.file(""))]}}).to_string()
}

pub fn serves(agent: &Agent) -> bool {
    agent.code("/readyz?role=leader") == 200
}

#[test]
fn a_failed_readiness_probe_takes_the_traffic_and_leaves_the_work() {
    let stage = Stage::new(STEADY);
    let agent = stage.exec("one", &["--readiness-probe", &needs(&stage, "ready", 1)], WORK);
    stage.settled("events");
    assert!(agent.leads() && !serves(&agent));
    for _ in 0..2 {
        fs::write(stage.path("ready"), "").unwrap();
        eventually("it serves", || serves(&agent));
        fs::remove_file(stage.path("ready")).unwrap();
        eventually("it does not serve", || !serves(&agent));
    }
    assert_eq!(stage.text("events"), "start\n");
}

#[test]
fn liveness_waits_for_the_startup_probe_and_its_failure_ends_the_process_after_the_hook() {
    let stage = Stage::new(STEADY);
    let startup = needs(&stage, "started", 600);
    let liveness = needs(&stage, "alive", 1);
    let pre_stop = hook(&stage, "echo hook >> events");
    let options = [
        "--startup-probe",
        &startup,
        "--liveness-probe",
        &liveness,
        "--pre-stop",
        &pre_stop,
        "--on-failure=exit",
    ];
    let agent = stage.exec("one", &options, WORK);
    stage.settled("events");
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(stage.text("events"), "start\n");
    fs::write(stage.path("started"), "").unwrap();
    let (code, log) = agent.ended();
    assert_eq!((code, stage.text("events").as_str()), (Some(1), "start\nhook\nsignal\n"), "{log}");
    assert!(log.contains("the liveness probe failed"), "{log}");
    stage.is_released(&log);
}

#[test]
fn hooks_run_at_each_start_and_stop_and_never_on_a_standby() {
    let stage = Stage::new(STEADY);
    let note = |word: &str| hook(&stage, &format!("echo {word} $QUORATE_IDENTITY >> hooks"));
    let post_start = note("started");
    let pre_stop = note("stopping");
    let options = ["--post-start", &post_start, "--pre-stop", &pre_stop];
    let [first, second] = leader_and_standby(|name| stage.launch(name, &options, WORK));
    eventually("the first serves", || serves(&first));
    first.resign(&[]);
    eventually("the second serves", || serves(&second));
    let one = first.identity.clone();
    let two = second.identity.clone();
    assert_eq!(first.end().0, Some(0));
    second.end();
    assert_eq!(
        stage.text("hooks"),
        format!("started {one}\nstopping {one}\nstarted {two}\nstopping {two}\n")
    );
}

#[test]
fn a_hook_that_hangs_leaves_the_work_its_signal() {
    let stage = Stage::new(STEADY);
    let agent = stage.exec("one", &["--pre-stop", &hook(&stage, "sleep 600")], WORK);
    stage.settled("events");
    let (_, log) = agent.end();
    assert_eq!(count(&log, "the preStop hook is cut short"), 1, "{log}");
    assert_eq!(stage.text("events"), "start\nsignal\n");
    stage.is_released(&log);
}

#[test]
fn without_renewals_the_work_is_stopped_without_its_hook() {
    let stage = Stage::for_stopping();
    let agent = stage.exec("one", &["--pre-stop", &hook(&stage, "touch hook; sleep 600")], WORK);
    stage.settled("events");
    stage.voters.stop(0..3);
    eventually("it has ended", || count(&agent.log(), "command ended") > 0);
    stage.voters.resume(0..3);
    assert!(!stage.path("hook").exists());
}

#[test]
fn a_crash_ends_the_process_with_its_code_and_the_fourth_process_stays_up() {
    let stage = Stage::new(STEADY);
    let options = ["--on-failure=exit", "--state-dir", &stage.file("")];
    for _ in 0..3 {
        let child = stage.launch("one", &options, "exit 7").spawn();
        assert_eq!(child.wait_with_output().unwrap().status.code(), Some(7));
    }
    let agent = stage.exec("one", &options, "exit 7");
    eventually("it stands back", || agent.send_request("/readyz").1.contains("the command failed here"));
    let (code, log) = agent.end();
    assert_eq!((code, count(&log, "command started")), (Some(0), 0), "{log}");
}

#[test]
fn a_broken_revision_hands_back_and_a_good_one_stays() {
    let stage = Stage::new(STEADY);
    let ready = needs(&stage, "ready", 1);
    let pod = |revision: &str, more: &[&str]| {
        let options = ["--workload=shop/deployment/billing", "--revision", revision, "--min-ready=200ms"];
        stage.exec(revision, &[&options, more].concat(), &format!("echo {revision} >> runs; exec sleep 600"))
    };
    let old = pod("old", &[]);
    eventually("the old one is Ready", || old.code("/readyz") == 200);
    let broken = pod("broken", &["--readiness-probe", &ready, "--trial-timeout=1s"]);
    eventually("the old one works again", || {
        assert_ne!(broken.code("/readyz"), 200);
        stage.text("runs") == "old\nbroken\nold\n"
    });
    broken.end();
    let good = pod("good", &[]);
    eventually("the good one is Ready", || good.code("/readyz") == 200);
    assert!(serves(&good));
    eventually("the work has moved once more", || stage.text("runs") == "old\nbroken\nold\ngood\n");
}

#[test]
fn a_process_that_is_killed_leaves_no_count_of_crashes() {
    let stage = Stage::new(STEADY);
    let options = ["--on-failure=exit", "--state-dir", &stage.file("")];
    fs::write(stage.path("crashes"), "3").unwrap();
    let waiting = stage.exec("one", &options, WORK);
    waiting.logged("the work has failed at each of its last starts");
    send(elector(&waiting), Signal::SIGKILL);
    waiting.ended();
    let _next = stage.exec("one", &options, WORK);
    stage.settled("events");
}

#[test]
#[ignore = "slow"]
fn a_job_that_fails_a_probe_or_hook_ends_with_an_error_and_does_not_run_again() {
    for (flag, election) in [
        ("--post-start", "orders"),
        ("--startup-probe", "orders"),
        ("--liveness-probe", "orders"),
        ("--post-start", "shard-{0..1}"),
    ] {
        let stage = Stage::new(STEADY);
        let failing = if flag == "--post-start" { hook(&stage, "false") } else { needs(&stage, "never", 1) };
        let options = ["--on-exit=exit", "--on-lost=exit", flag, &failing];
        let (code, log) = stage.launch("one", &options, WORK).election(election).start().ended();
        // The signal may come before the shell has set its trap.
        assert!(matches!(code, Some(1 | 143)), "{flag}: {code:?} {log}");
        assert!(election != "orders" || count(&log, "command started") == 1, "{log}");
    }
}

#[test]
fn probes_and_hooks_run_where_there_is_no_shell() {
    // Only root can hide the shells.
    if shelters().len() < 2 {
        return;
    }
    let stage = Stage::new(STEADY);
    let touch = |file| json!({"exec": {"command": ["touch", stage.file(file)]}}).to_string();
    let post_start = touch("started");
    let pre_stop = touch("stopped");
    let readiness = needs(&stage, "started", 1);
    let options = ["--post-start", &post_start, "--readiness-probe", &readiness, "--pre-stop", &pre_stop];
    let voters = stage.voters.urls().into_iter().take(3);
    let hide = "mount --bind /dev/null /bin/bash && mount --bind /dev/null /bin/sh && exec \"$@\"";
    let agent = Launch::exec("one", voters, STEADY, &options, &["sleep", "600"])
        .under("unshare", &["--mount", "sh", "-c", hide, "sh"])
        .start();
    eventually("it serves", || serves(&agent));
    assert!(!stage.path("stopped").exists());
    agent.end();
    assert!(stage.path("stopped").exists());
}
