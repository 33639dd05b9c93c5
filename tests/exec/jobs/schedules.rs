//! A job that several hosts start at the same time runs once, even if their clocks differ.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Voters, count, eventually};
use quorate_testkit::manual::blocks;
use quorate_testkit::process::{Process, stdout_of};
use serde_json::json;

use crate::harness::{ExecFixture, STDERR_FILE};
use crate::{LONG_TTL, TTL, VERY_LONG_TTL};

const CRON_OPTIONS: [&str; 6] = ["--acquire-timeout", "0", "--on-exit", "exit", "--hold-at-least", "5s"];

#[test]
#[ignore = "tier 2"]
fn short_cron_job_runs_once_per_period_across_hosts() {
    // Shorter than the hold, so the lease has to be renewed meanwhile.
    let fixture = ExecFixture::new(TTL);
    for nights in 1..=2 {
        let first = fixture.exec("first", &CRON_OPTIONS, "echo ran >> runs; exit 7");
        eventually("it has ended", || count(&first.log(), "command ended") == 1);
        // Its clock is behind.
        std::thread::sleep(Duration::from_millis(200));
        let second = fixture.exec("second", &CRON_OPTIONS, "echo ran >> runs");
        assert_eq!(second.wait_for_exit().0, Some(75));
        let (code, log) = first.wait_for_exit();
        assert_eq!((code, count(&log, "released")), (Some(7), 1), "{log}");
        assert_eq!(fixture.read_file("runs").lines().count(), nights);
    }
}

/// Between `exec` and the command, in the example of `exec --help` for a job that crontabs start.
fn nightly_job_options() -> String {
    let help = stdout_of(Command::new(env!("CARGO_BIN_EXE_quorate")).args(["exec", "--help"]));
    let (_, line) = help.split_once("/usr/local/bin/quorate exec ").unwrap();
    line.split_once(" -- ").unwrap().0.to_owned()
}

/// Empty voters need a TTL before they may vote, and a job that gives up before that never runs if they
/// restart every day.
#[test]
#[ignore = "tier 2"]
fn help_example_job_runs_once_on_empty_voters() {
    let mut fixture = ExecFixture::new(TTL);
    fixture.voters = Voters::new(3);
    // The fixture gives this flag, too.
    let options = nightly_job_options().replace("--election report", "");
    let options: Vec<&str> = options.split_whitespace().collect();
    for nights in 1..=2 {
        let hosts = ["first", "second", "third"].map(|name| fixture.exec(name, &options, "echo ran >> runs"));
        let has_run = |host: &Agent| count(&host.log(), "keeping the lease") == 1;
        eventually("the job has run", || hosts.iter().any(has_run));
        let (hosts, others): (Vec<_>, Vec<_>) = hosts.into_iter().partition(has_run);
        for other in others {
            let (code, log) = other.wait_for_exit();
            assert_eq!((code, count(&log, "not elected: another candidate leads")), (Some(0), 1), "{log}");
        }
        assert_eq!((hosts.len(), fixture.read_file("runs").lines().count()), (1, nights));
        for host in hosts {
            assert_eq!(host.terminate().0, Some(0));
        }
        fixture.voters.servers.iter_mut().for_each(|server| server.restart(RestartData::Empty).unwrap());
    }
}

#[test]
#[ignore = "tier 2"]
fn stop_signal_releases_lease_during_min_hold() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    for (on_exit, signal, expected) in [
        ("exit", Signal::SIGTERM, 7),
        ("exit", Signal::SIGQUIT, 7),
        ("release", Signal::SIGTERM, 0),
        ("release", Signal::SIGQUIT, 7),
    ] {
        let options = ["--on-exit", on_exit, "--hold-at-least", "1h"];
        let agent = fixture.exec("one", &options, "echo ran >> runs; exit 7");
        eventually("the lease is kept", || count(&agent.log(), "keeping the lease") == 1);
        assert!(agent.leads());
        agent.signal(signal);
        let (code, log) = agent.wait_for_exit();
        assert_eq!((code, count(&log, "released")), (Some(expected), 1), "{on_exit} {signal}: {log}");
    }
    assert_eq!(fixture.read_file("runs").lines().count(), 4, "nothing ran again meanwhile");
}

#[test]
fn command_outlasting_min_hold_releases_immediately() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--on-exit", "exit", "--hold-at-least", "300ms"];
    let (code, log) = fixture.exec("one", &options, "sleep 0.3").wait_for_exit();
    assert_eq!((code, count(&log, "keeping the lease")), (Some(0), 0), "{log}");
}

#[test]
fn on_lost_exit_applies_during_min_hold() {
    let fixture = ExecFixture::new(TTL);
    let options = ["--hold-at-least", "1h", "--on-lost", "exit"];
    let job = fixture.exec("one", &options, "touch done");
    eventually("it keeps the lease", || count(&job.log(), "keeping the lease") == 1);
    fixture.voters.stop(0..2);
    let (code, log) = job.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(code, Some(75), "{log}");
}

/// Exits with 0 when it is asked to stop, as many programs do.
const LONG_JOB: &str = "trap 'exit 0' TERM; echo begun >> runs; while :; do sleep 0.05; done";

#[test]
#[ignore = "tier 2"]
fn interrupted_job_never_starts_twice() {
    for cause in ["quorum", "resign", "health"] {
        let fixture = if cause == "quorum" {
            ExecFixture::with_wide_fence_margin()
        } else {
            ExecFixture::new(LONG_TTL)
        };
        let check = format!("--health-cmd=test ! -e {}", fixture.file("ill"));
        let health = [&check, "--health-interval=100ms", "--health-start-period=0", "--health-backoff=100ms"];
        let job = fixture.exec("one", &[&CRON_OPTIONS[..], &health].concat(), LONG_JOB);
        fixture.wait_for_file("runs");

        match cause {
            "quorum" => {
                fixture.voters.stop(0..2);
                eventually("the job is stopped", || count(&job.log(), "command ended") > 0);
                fixture.voters.resume(0..2);
            }
            // The process may end before it responds.
            "resign" => drop(ureq::post(format!("http://{}/resign?forMs=1000", job.address)).send_empty()),
            _ => std::fs::write(fixture.path("ill"), "").unwrap(),
        }

        let (code, log) = job.wait_for_exit();
        assert_eq!((code, count(&log, "the job was stopped")), (Some(124), 1), "{cause}: {log}");
        assert_eq!(fixture.read_file("runs"), "begun\n", "{cause}");
    }
}

#[test]
fn on_lost_restandby_reruns_interrupted_job() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let job =
        fixture.exec("one", &["--acquire-timeout=1m", "--on-exit=exit", "--on-lost=restandby"], LONG_JOB);
    fixture.wait_for_file("runs");
    fixture.voters.stop(0..2);
    eventually("the job is stopped", || count(&job.log(), "command ended") == 1);
    fixture.voters.resume(0..2);
    eventually("it begins again", || fixture.read_file("runs").lines().count() == 2);
}

#[test]
fn acquire_timeout_runs_command_once_whatever_the_variable_says() {
    let fixture = ExecFixture::new(LONG_TTL);
    let job = fixture.launch("one", &["--acquire-timeout=1m"], "echo ran >> runs; exit 7");
    let (code, log) = job.environment("QUORATE_ON_EXIT", "release").start().wait_for_exit();
    assert_eq!((code, fixture.read_file("runs").as_str()), (Some(7), "ran\n"), "{log}");
}

#[test]
fn on_exit_release_repeats_command_despite_acquire_timeout() {
    let fixture = ExecFixture::new(LONG_TTL);
    let _service = fixture.exec("one", &["--acquire-timeout=1m", "--on-exit=release"], "echo ran >> runs");
    eventually("it runs again", || fixture.read_file("runs").lines().count() >= 2);
}

/// Why each leadership ended, by `quorate history`.
fn end_reasons(fixture: &ExecFixture) -> Vec<String> {
    fixture.history().iter().filter_map(|tenure| Some(tenure["ended"].as_str()?.to_owned())).collect()
}

#[test]
#[ignore = "tier 2"]
fn history_distinguishes_completed_failed_and_interrupted_jobs() {
    let fixture = ExecFixture::new(LONG_TTL);
    let job = ["--acquire-timeout=10s", "--on-exit=exit"];
    assert_eq!(fixture.exec("one", &job, "sleep 0.2").wait_for_exit().0, Some(0));
    assert_eq!(fixture.exec("one", &job, "sleep 0.2; exit 3").wait_for_exit().0, Some(3));

    let stopped = fixture.exec("one", &job, LONG_JOB);
    fixture.wait_for_file("runs");
    let (code, log) = stopped.terminate();
    assert_eq!((code, count(&log, "the job was stopped")), (Some(0), 1), "{log}");

    let held = fixture.exec("one", &[&job[..], &["--hold-at-least=1h"]].concat(), "true");
    eventually("it keeps the lease", || count(&held.log(), "keeping the lease") == 1);
    fixture.run_cli(&["pause", "--for=1h"]);
    let (code, log) = held.wait_for_exit();
    assert_eq!((code, count(&log, "the job was stopped")), (Some(0), 0), "{log}");
    assert_eq!(end_reasons(&fixture), ["completed", "failed", "interrupted", "completed"]);
}

#[test]
#[ignore = "tier 2"]
fn conflict_exit_code_applies_only_when_other_host_leads() {
    let mut fixture = ExecFixture::new(LONG_TTL);
    let options = ["--acquire-timeout=0", "--on-exit=exit", "--conflict-exit-code=0"];
    let first = fixture.exec("first", &options, LONG_JOB);
    fixture.wait_for_file("runs");
    assert_eq!(fixture.exec("second", &options, LONG_JOB).wait_for_exit().0, Some(0));

    fixture.run_cli(&["pause", "--for=1h"]);
    assert_eq!(first.wait_for_exit().0, Some(124), "it was cut off");
    assert_eq!(fixture.exec("second", &options, LONG_JOB).wait_for_exit().0, Some(75), "in a pause");
    assert_eq!(end_reasons(&fixture), ["pause"]);

    // It waits half a ttl for the voters.
    fixture.ttl = TTL;
    fixture.voters.stop(0..2);
    let (code, log) = fixture.exec("second", &options, LONG_JOB).wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(code, Some(69), "{log}");
    assert_eq!(fixture.read_file("runs"), "begun\n");
}

#[test]
fn interrupted_job_does_not_get_conflict_exit_code() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--acquire-timeout=1s", "--on-exit=exit", "--on-lost=restandby", "--conflict-exit-code=0"];
    let job = fixture.exec("job", &options, LONG_JOB);
    fixture.wait_for_file("runs");
    let other = fixture.exec("other", &[], "exec sleep 600");
    eventually("the other one stands by", || other.sees_leader("job"));
    // The process may end before it responds.
    drop(ureq::post(format!("http://{}/resign?forMs=60000", job.address)).send_empty());
    let (code, log) = job.wait_for_exit();
    assert_eq!((code, count(&log, "not elected: another candidate leads")), (Some(124), 1), "{log}");
}

#[test]
fn job_blocked_by_previous_run_warns() {
    const WARNING: &str = "this run may be skipped on every host";
    let fixture = ExecFixture::new(LONG_TTL);
    let options = |hold| ["--acquire-timeout=0", "--on-exit=exit", hold];
    let _first = fixture.exec("first", &options("--hold-at-least=1h"), "touch done");
    fixture.wait_for_file("done");
    let (code, log) = fixture.exec("same-run", &options("--hold-at-least=1h"), "true").wait_for_exit();
    assert_eq!((code, count(&log, WARNING)), (Some(75), 0), "{log}");
    // The period of the job.
    std::thread::sleep(Duration::from_secs(1));
    let (code, log) = fixture.exec("next-run", &options("--hold-at-least=1s"), "true").wait_for_exit();
    assert_eq!((code, count(&log, WARNING)), (Some(75), 1), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn job_at_a_terminal_is_warned_before_it_starts() {
    const AT_TERMINAL: &str = "import os, pty, sys; os.dup2(os.open(os.devnull, os.O_RDONLY), 0); \
        os.dup2(2, 1); pty.spawn(sys.argv[1:])";
    let fixture = ExecFixture::new(crate::LONG_TTL);
    for options in [&["--once", "--hold-at-least=0"][..], &["--on-exit=exit"]] {
        for line in [r#"exec "$@""#, r#"echo | "$@""#] {
            let job = fixture.launch("one", options, "read answer");
            let (_, log) = job
                .wrapped_in("python3", &["-c", AT_TERMINAL, "sh", "-c", line, "sh"])
                .start()
                .wait_for_exit();
            let (before, _) = log.split_once("command started").unwrap();
            assert!(before.contains("cannot read from this terminal"), "{log}");
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn job_without_acquire_timeout_does_not_begin_twice() {
    for (options, is_paused) in [(&["--limit=3"][..], false), (&[], true), (&["--on-lost=exit"], true)] {
        let fixture =
            if is_paused { ExecFixture::new(LONG_TTL) } else { ExecFixture::with_wide_fence_margin() };
        let job = fixture.exec("one", &[&["--on-exit=exit"], options].concat(), LONG_JOB);
        fixture.wait_for_file("runs");
        if is_paused {
            fixture.run_cli(&["pause", "--for=1h"]);
        } else {
            fixture.voters.stop(0..2);
        }
        let (code, log) = job.wait_for_exit();
        fixture.voters.resume(0..2);
        assert_eq!((code, fixture.read_file("runs").as_str()), (Some(124), "begun\n"), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn crashes_do_not_delay_job_beyond_its_acquire_timeout() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = ["--acquire-timeout=5s", "--on-failure=exit", "--state-dir", &fixture.file("")];
    for _ in 0..4 {
        let (code, log) = fixture.exec("one", &options, "exit 7").wait_for_exit();
        assert_eq!((code, count(&log, "the work has failed at each")), (Some(7), 0), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn second_host_of_documented_deploy_script_starts_after_migration() {
    let fixture = ExecFixture::new(LONG_TTL);
    let script = blocks("hosts/workers.md", "bash").concat();
    let programs = [
        (
            "migrate",
            "test -e table && exit; echo migrating >>steps; until test -e go; do sleep 0.05; done; touch table",
        ),
        ("start-app", "test -e table && echo started >>steps"),
    ];
    for (name, line) in programs {
        fs::write(fixture.path("program"), format!("#!/bin/sh\n{line}\n")).unwrap();
        stdout_of(Command::new("install").args(["program", name]).current_dir(fixture.path("")));
    }
    let voters: Vec<_> =
        fixture.voters.urls().iter().map(|(name, url)| json!({"name": name, "url": url})).collect();
    let config =
        json!({"voters": voters, "timing": {"voterTimeout": "2s"}, "http": {"listen": "127.0.0.1:0"}});
    fs::write(fixture.path("quorate.yaml"), config.to_string()).unwrap();

    let deploy = || {
        let script = format!("quorate() {{ '{}' \"$@\"; }}\n{script}", env!("CARGO_BIN_EXE_quorate"));
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(fixture.path("")).stdin(Stdio::null());
        Process(shell.stderr(fixture.stderr_file()).spawn().unwrap())
    };
    let first = deploy();
    fixture.wait_for_file("steps");
    let second = deploy();
    eventually("the second host waits", || fixture.read_file(STDERR_FILE).contains("leader changed"));
    fs::write(fixture.path("go"), "").unwrap();
    for mut host in [first, second] {
        assert!(host.wait().unwrap().success());
    }
    assert_eq!(fixture.read_file("steps"), "migrating\nstarted\nstarted\n");
}
