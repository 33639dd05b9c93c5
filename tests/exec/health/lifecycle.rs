//! The probes and hooks of a container follow the work, and a failure ends the process.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, count, eventually, leader_and_standby};
use serde_json::json;

use crate::LONG_TTL;
use crate::harness::{ExecFixture, elector, isolation_modes, send_signal};

pub const WORK_SCRIPT: &str =
    "trap 'echo signal >> events; exit 0' TERM; echo start >> events; while :; do sleep 0.05; done";

/// A probe that passes while the file is there.
pub fn file_probe(fixture: &ExecFixture, file: &str, failures: u32) -> String {
    let command = ["test", "-e", &fixture.file(file)];
    json!({"exec": {"command": command}, "periodSeconds": 1, "timeoutSeconds": 20, "failureThreshold": failures})
        .to_string()
}

pub fn hook(fixture: &ExecFixture, line: &str) -> String {
    json!({"exec": {"command": ["sh", "-c", format!("cd {} && {line}", fixture.file(""))]}}).to_string()
}

pub fn is_ready_leader(agent: &Agent) -> bool {
    agent.code("/readyz?role=leader") == 200
}

#[test]
fn failed_readiness_probe_marks_unready_without_stopping_work() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = fixture.exec("one", &["--readiness-probe", &file_probe(&fixture, "ready", 1)], WORK_SCRIPT);
    fixture.wait_for_file("events");
    assert!(agent.leads() && !is_ready_leader(&agent));
    for _ in 0..2 {
        fs::write(fixture.path("ready"), "").unwrap();
        eventually("it serves", || is_ready_leader(&agent));
        fs::remove_file(fixture.path("ready")).unwrap();
        eventually("it does not serve", || !is_ready_leader(&agent));
    }
    assert_eq!(fixture.read_file("events"), "start\n");
}

#[test]
fn liveness_failure_after_startup_runs_pre_stop_and_exits() {
    let fixture = ExecFixture::new(LONG_TTL);
    let startup = file_probe(&fixture, "started", 600);
    let liveness = file_probe(&fixture, "alive", 1);
    let pre_stop = hook(&fixture, "echo hook >> events");
    let options = [
        "--startup-probe",
        &startup,
        "--liveness-probe",
        &liveness,
        "--pre-stop",
        &pre_stop,
        "--on-failure=exit",
    ];
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    fixture.wait_for_file("events");
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(fixture.read_file("events"), "start\n");
    fs::write(fixture.path("started"), "").unwrap();
    let (code, log) = agent.wait_for_exit();
    assert_eq!((code, fixture.read_file("events").as_str()), (Some(1), "start\nhook\nsignal\n"), "{log}");
    assert!(log.contains("the liveness probe failed"), "{log}");
    fixture.assert_released(&log);
}

#[test]
fn lifecycle_hooks_run_only_on_leader() {
    let fixture = ExecFixture::new(LONG_TTL);
    let note = |word: &str| hook(&fixture, &format!("echo {word} $QUORATE_IDENTITY >> hooks"));
    let post_start = note("started");
    let pre_stop = note("stopping");
    let options = ["--post-start", &post_start, "--pre-stop", &pre_stop];
    let [first, second] = leader_and_standby(|name| fixture.launch(name, &options, WORK_SCRIPT));
    eventually("the first serves", || is_ready_leader(&first));
    first.resign(&[]);
    eventually("the second serves", || is_ready_leader(&second));
    let one = first.identity.clone();
    let two = second.identity.clone();
    assert_eq!(first.terminate().0, Some(0));
    second.terminate();
    assert_eq!(
        fixture.read_file("hooks"),
        format!("started {one}\nstopping {one}\nstarted {two}\nstopping {two}\n")
    );
}

#[test]
fn work_gets_stop_signal_despite_hung_pre_stop_hook() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = fixture.exec("one", &["--pre-stop", &hook(&fixture, "sleep 600")], WORK_SCRIPT);
    fixture.wait_for_file("events");
    let (_, log) = agent.terminate();
    assert_eq!(count(&log, "the preStop hook is cut short"), 1, "{log}");
    assert_eq!(fixture.read_file("events"), "start\nsignal\n");
    fixture.assert_released(&log);
}

#[test]
fn failed_renewals_skip_pre_stop_hook() {
    let fixture = ExecFixture::with_long_stop_grace();
    let agent = fixture.exec("one", &["--pre-stop", &hook(&fixture, "touch hook; sleep 600")], WORK_SCRIPT);
    fixture.wait_for_file("events");
    fixture.voters.stop(0..3);
    eventually("it has ended", || count(&agent.log(), "command ended") > 0);
    fixture.voters.resume(0..3);
    assert!(!fixture.path("hook").exists());
}

#[test]
fn exec_exits_on_three_crashes_then_backs_off() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--on-failure=exit", "--state-dir", &fixture.file("")];
    for _ in 0..3 {
        let child = fixture.launch("one", &options, "exit 7").spawn();
        assert_eq!(child.wait_with_output().unwrap().status.code(), Some(7));
    }
    let agent = fixture.exec("one", &options, "exit 7");
    eventually("it stands back", || agent.send_request("/readyz").1.contains("the command failed here"));
    let (code, log) = agent.terminate();
    assert_eq!((code, count(&log, "command started")), (Some(0), 0), "{log}");
}

#[test]
fn broken_revision_returns_leadership_and_good_revision_keeps_leadership() {
    let fixture = ExecFixture::new(LONG_TTL);
    let ready = file_probe(&fixture, "ready", 1);
    let pod = |revision: &str, more: &[&str]| {
        let options = ["--workload=shop/deployment/billing", "--revision", revision, "--min-ready=200ms"];
        fixture.exec(
            revision,
            &[&options, more].concat(),
            &format!("echo {revision} >> runs; exec sleep 600"),
        )
    };
    let old = pod("old", &[]);
    eventually("the old one is Ready", || old.code("/readyz") == 200);
    let broken = pod("broken", &["--readiness-probe", &ready, "--trial-timeout=1s"]);
    eventually("the old one works again", || {
        assert_ne!(broken.code("/readyz"), 200);
        fixture.read_file("runs") == "old\nbroken\nold\n"
    });
    broken.terminate();
    let good = pod("good", &[]);
    eventually("the good one is Ready", || good.code("/readyz") == 200);
    assert!(is_ready_leader(&good));
    eventually("the work has moved once more", || fixture.read_file("runs") == "old\nbroken\nold\ngood\n");
}

#[test]
fn killed_process_resets_crash_count() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--on-failure=exit", "--state-dir", &fixture.file("")];
    fs::write(fixture.path("crashes"), "3").unwrap();
    let waiting = fixture.exec("one", &options, WORK_SCRIPT);
    waiting.wait_for_log("the work has failed at each of its last starts");
    send_signal(elector(&waiting), Signal::SIGKILL);
    waiting.wait_for_exit();
    let _next = fixture.exec("one", &options, WORK_SCRIPT);
    fixture.wait_for_file("events");
}

#[test]
#[ignore = "tier 2"]
fn failed_probe_or_hook_fails_job_without_rerun() {
    for (flag, election) in [
        ("--post-start", "orders"),
        ("--startup-probe", "orders"),
        ("--liveness-probe", "orders"),
        ("--post-start", "shard-{0..1}"),
    ] {
        let fixture = ExecFixture::new(LONG_TTL);
        let failing =
            if flag == "--post-start" { hook(&fixture, "false") } else { file_probe(&fixture, "never", 1) };
        let options = ["--on-exit=exit", "--on-lost=exit", flag, &failing];
        let (code, log) =
            fixture.launch("one", &options, WORK_SCRIPT).election(election).start().wait_for_exit();
        // The command of a set is no job. Its signal may come before the shell has set its trap.
        let expected: &[_] = if election == "orders" { &[124] } else { &[1, 143] };
        assert!(expected.contains(&code.unwrap()), "{flag}: {code:?} {log}");
        assert!(election != "orders" || count(&log, "command started") == 1, "{log}");
    }
}

#[test]
fn probes_and_hooks_run_without_shell() {
    // Only root can hide the shells.
    if isolation_modes().len() < 2 {
        return;
    }
    let fixture = ExecFixture::new(LONG_TTL);
    let touch = |file| json!({"exec": {"command": ["touch", fixture.file(file)]}}).to_string();
    let post_start = touch("started");
    let pre_stop = touch("stopped");
    let readiness = file_probe(&fixture, "started", 1);
    let options = ["--post-start", &post_start, "--readiness-probe", &readiness, "--pre-stop", &pre_stop];
    let voters = fixture.voters.urls().into_iter().take(3);
    let hide = "mount --bind /dev/null /bin/bash && mount --bind /dev/null /bin/sh && exec \"$@\"";
    let agent = Launch::exec("one", voters, LONG_TTL, &options, &["sleep", "600"])
        .wrapped_in("unshare", &["--mount", "sh", "-c", hide, "sh"])
        .start();
    eventually("it serves", || is_ready_leader(&agent));
    assert!(!fixture.path("stopped").exists());
    agent.terminate();
    assert!(fixture.path("stopped").exists());
}
