//! Processes that a command leaves behind finish under the lease, or are reported as cut off.

use std::fs;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{
    Agent, boot_time, count, eventually, log_lines, logged_us, since, throughout,
};
use quorate_testkit::process::stdout_of;

use crate::LONG_TTL;
use crate::containers::engines::UNSHARE_AS_PID_1;
use crate::harness::{ExecFixture, PROCESS_GROUP, TREE_MEMBERS, heartbeat_command, isolation_modes};

const JOB: [&str; 2] = ["--acquire-timeout=0", "--on-exit=exit"];
const WARNING: &str = "stopping the processes that the command left behind";

#[test]
#[ignore = "tier 2"]
fn job_waits_for_children_after_script_exits() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let line =
            "bash -c 'seq 1000 | tee >(until test -e go; do sleep 0.05; done; gzip >dump.gz) >/dev/null'";
        let job = fixture.exec("one", &[JOB, isolation].concat(), line);
        eventually("the script has ended", || job.status()["work"] == "stopping");
        job.signal(Signal::SIGUSR1);
        // Longer than the children of a service get.
        throughout(Duration::from_secs(2), || assert!(job.term().is_some()));
        fs::write(fixture.path("go"), "").unwrap();
        let (code, log) = job.wait_for_exit();
        assert_eq!((code, count(&log, WARNING)), (Some(0), 0), "{log}");
        assert_eq!(
            stdout_of(Command::new("gzip").arg("-dc").arg(fixture.path("dump.gz"))).lines().count(),
            1000
        );
        assert!(fixture.run_cli(&["history"]).contains("  completed  "));
    }
}

#[test]
#[ignore = "tier 2"]
fn job_leaving_daemon_warns_and_is_recorded_as_interrupted() {
    for isolation in isolation_modes() {
        for limit in [&["--children-timeout=200ms"][..], &["--children-timeout=1h", "--hold-at-most=3s"]] {
            let fixture = ExecFixture::new(LONG_TTL);
            let (code, log) = fixture
                .exec("one", &[&JOB, &isolation, limit].concat(), "setsid sleep 600 &")
                .wait_for_exit();
            assert!(code == Some(0) && log_lines(&log, WARNING)[0]["level"] == "WARN", "{log}");
            let warning = &log_lines(&log, WARNING)[0];
            assert!(warning["processes"].as_str().unwrap().starts_with("sleep (PID "), "{warning}");
            assert!(warning["remedy"].as_str().unwrap().contains("service manager"), "{warning}");
            assert!(fixture.work_processes("one").is_empty());
            let history = fixture.run_cli(&["history"]);
            assert!(history.contains("  interrupted (exit code 0, cut off: children)  "), "{history}");
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn job_whose_background_step_is_cut_off_exits_124() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        for (limit, line, expected) in [
            ("--children-timeout=200ms", "sleep 600 &", (124, "interrupted (cut off: children)")),
            // `timeout` leaves the command's process group.
            ("--children-timeout=1s", "timeout 600 sleep 600 &", (124, "interrupted (cut off: children)")),
            ("--hold-at-most=2s", "sleep 600 &", (124, "interrupted (cut off: children)")),
            (
                "--children-timeout=200ms",
                "sleep 600 & exit 3",
                (3, "failed (exit code 3, cut off: children)"),
            ),
        ] {
            let options = [&["--once", "--hold-at-least=0", limit][..], &isolation].concat();
            let (code, log) = fixture.exec("one", &options, line).wait_for_exit();
            assert_eq!(code, Some(expected.0), "{line}: {log}");
            let history = fixture.run_cli(&["history"]);
            assert!(
                history.lines().rfind(|row| row.starts_with("orders")).unwrap().contains(expected.1),
                "{history}"
            );
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn job_whose_background_step_is_stopped_for_forwarded_signal_exits_124() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line =
        "trap 'touch reloaded' HUP; touch armed; until test -e reloaded; do sleep 0.05; done; sleep 600 &";
    let job = fixture.exec("one", &JOB, line);
    fixture.wait_for_file("armed");
    job.signal(Signal::SIGHUP);
    let (code, log) = job.wait_for_exit();
    assert_eq!(code, Some(124), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn children_of_failed_job_get_as_long_as_after_success() {
    let fixture = ExecFixture::new(LONG_TTL);
    let (code, log) =
        fixture.exec("one", &["--on-exit=exit"], "(sleep 3; touch done) & exit 3").wait_for_exit();
    assert!(code == Some(3) && fixture.path("done").exists(), "{log}");
}

#[test]
#[ignore = "tier 2"]
fn services_and_containers_get_short_children_timeout() {
    for (on_exit, code, is_contained) in [("release", 0, false), ("exit", 3, false), ("exit", 0, true)] {
        if is_contained && isolation_modes().len() < 2 {
            continue;
        }
        let fixture = ExecFixture::new(LONG_TTL);
        let launch = fixture.launch(
            "one",
            &[
                PROCESS_GROUP,
                ["--on-exit", on_exit],
                ["--on-lost", if is_contained { "exit" } else { "restandby" }],
            ]
            .concat(),
            &format!("sleep 20 & exit {code}"),
        );
        let one = if is_contained { launch.wrapped_in("unshare", &UNSHARE_AS_PID_1) } else { launch }.start();
        let log = if on_exit == "exit" {
            let (exit_code, log) = one.wait_for_exit();
            assert_eq!(exit_code, Some(code), "{log}");
            log
        } else {
            one.wait_for_log("command ended");
            one.log()
        };
        assert!(count(&log, WARNING) > 0, "the orphan has slept to its end: {log}");
        let waited_us =
            logged_us(&log_lines(&log, WARNING)[0]) - logged_us(&log_lines(&log, "command started")[0]);
        assert!(waited_us >= 990_000, "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn pause_or_signal_ends_wait_for_children() {
    for signal in [None, Some(Signal::SIGTERM), Some(Signal::SIGHUP)] {
        let fixture = ExecFixture::new(LONG_TTL);
        let job = fixture.exec("one", &["--on-exit=exit", "--children-timeout=1h"], "sleep 600 &");
        eventually("the script has ended", || job.status()["work"] == "stopping");
        match signal {
            Some(signal) => job.signal(signal),
            None => drop(fixture.run_cli(&["pause", "--for=1h"])),
        }
        let (code, log) = job.wait_for_exit();
        assert_eq!((code, count(&log, WARNING), count(&log, "released")), (Some(124), 1, 1), "{log}");
        assert_eq!(fixture.history()[0]["cutOff"], "children");
    }
}

#[test]
#[ignore = "tier 2"]
fn leftover_children_die_within_lease() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::with_wide_fence_margin();
        let options = [&isolation[..], &["--children-timeout=1h"]].concat();
        let one = fixture.exec("one", &options, &format!("{} &", heartbeat_command("family")));
        fixture.wait_for_file("ready");
        fixture.voters.stop(0..2);
        fixture.assert_work_ends_within_lease(&one, &TREE_MEMBERS);
        assert_eq!(one.wait_for_log(WARNING)[0]["reason"], "lapsed");
        fixture.voters.resume(0..2);
    }
}

#[test]
#[ignore = "tier 2"]
fn cron_job_exits_124_when_lease_end_interrupts_children() {
    for is_paused in [true, false] {
        let fixture =
            if is_paused { ExecFixture::new(LONG_TTL) } else { ExecFixture::with_wide_fence_margin() };
        let job = fixture.exec("one", &JOB, "sleep 600 &");
        eventually("the script has ended", || job.status()["work"] == "stopping");
        if is_paused {
            fixture.run_cli(&["pause", "--for=1h"]);
        } else {
            fixture.voters.stop(0..2);
        }
        let (code, log) = job.wait_for_exit();
        fixture.voters.resume(0..2);
        assert_eq!((code, count(&log, WARNING)), (Some(124), 1), "{log}");
    }
}

#[test]
fn on_exit_hold_leader_is_ready_while_children_finish() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec(
        "one",
        &["--on-exit=hold", "--children-timeout=1h"],
        "(sleep 1; touch late; sleep 600) &",
    );
    fixture.wait_for_file("late");
    eventually("it serves", || one.code("/readyz?role=leader") == 200);
}

#[test]
fn orphans_of_promotable_server_are_stopped_with_warning() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = fixture.exec("one", &["--promote=true", "--demote=true"], "sleep 600 &");
    assert_eq!(one.wait_for_log(WARNING)[0]["reason"], "server_ended");
}

#[test]
#[ignore = "tier 2"]
fn running_hook_or_check_is_no_child_of_the_crashed_command() {
    let promote = ["--demote=true", "--promote"].as_slice();
    let check = ["--health-timeout=10m", "--children-timeout=0", "--health-cmd"].as_slice();
    for isolation in isolation_modes() {
        for options in [promote, check] {
            for (child, cut_off) in [("", None), ("sleep 600 &", Some("children"))] {
                let fixture = ExecFixture::new(LONG_TTL);
                let line = format!("{child} until test -e crash; do sleep 0.05; done; exit 3");
                let helper = format!("touch {}; sleep 600; true", fixture.file("helping"));
                let one = fixture.exec("one", &[options, &[&helper], &isolation].concat(), &line);
                fixture.wait_for_file("helping");
                fs::write(fixture.path("crash"), "").unwrap();
                let failed = || fixture.history().into_iter().find(|led| led["exitCode"] == 3);
                eventually("the crash is recorded", || failed().is_some());
                assert_eq!(failed().unwrap()["cutOff"].as_str(), cut_off, "{options:?} {isolation:?}");
                assert_eq!(count(&one.log(), WARNING) > 0, cut_off.is_some(), "{options:?} {isolation:?}");
            }
        }
    }
}

/// A worker below a shell. At SIGTERM it runs `on_term`. Its task notes the signal, and ends when `go`
/// exists.
fn worker_below_a_shell(fixture: &ExecFixture, isolation: [&str; 2], on_term: &str) -> Agent {
    let task = "trap 'echo signalled >result; exit' TERM; echo >begun; \
        until test -e go; do sleep 0.05; done; echo finished >result";
    fs::write(fixture.path("task"), task).unwrap();
    let worker = format!("trap 'echo >>asked; {on_term}' TERM; sh task & until wait; do :; done");
    fs::write(fixture.path("worker"), worker).unwrap();
    // Under another name the worker does not count as a shell.
    let agent = fixture.exec("one", &isolation, "bash -c 'exec -a pool sh worker'; exit");
    fixture.wait_for_file("begun");
    agent.signal(Signal::SIGTERM);
    fixture.wait_for_file("asked");
    agent
}

#[test]
#[ignore = "tier 2"]
fn worker_under_shell_is_signalled_once_and_finishes_task() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let agent = worker_below_a_shell(&fixture, isolation, "");
        throughout(Duration::from_millis(500), || assert_eq!(fixture.read_file("result"), ""));
        fs::write(fixture.path("go"), "").unwrap();
        agent.wait_for_exit();
        assert_eq!([fixture.read_file("result"), fixture.read_file("asked")], ["finished\n", "\n"]);
    }
}

#[test]
#[ignore = "tier 2"]
fn worker_subprocess_is_signalled_when_orphaned_or_stop_grace_begins() {
    for isolation in isolation_modes() {
        for (on_term, last_call) in [("exit", 0), ("", 1)] {
            let mut fixture = ExecFixture::new(LONG_TTL);
            fixture.grace = Duration::from_secs(2);
            let (_, log) = worker_below_a_shell(&fixture, isolation, on_term).wait_for_exit();
            assert_eq!(fixture.read_file("result"), "signalled\n", "{log}");
            assert_eq!(count(&log, "asking all remaining processes to stop"), last_call, "{log}");
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn signal_halfway_through_drain_reaches_nested_worker_but_not_cleanup() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let scripts = [
            // The cleanup begins at once, and is still running halfway through the drain.
            ("outer", "trap 'kill $!; wait; exit' TERM; ./inner & ./tidy & wait"),
            ("tidy", "trap './cleanup; exit' TERM; echo >armed; while :; do sleep 0.05; done"),
            ("cleanup", "until test -e asked; do sleep 0.05; done; sleep 0.3; echo >cleaned"),
            ("inner", "trap : TERM; ./worker; exit"),
            ("worker", "trap 'echo >>asked; exit' TERM; echo >begun; while :; do sleep 0.05; done"),
        ];
        for (name, line) in scripts {
            fs::write(fixture.path(&format!("{name}.txt")), format!("#!/bin/sh\n{line}\n")).unwrap();
        }
        let line = "for file in *.txt; do install $file ${file%.txt}; done; ./outer; exit";

        let agent = fixture
            .launch("one", &isolation, line)
            .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "12s")
            .start();
        fixture.wait_for_file("begun");
        fixture.wait_for_file("armed");

        let stopped = boot_time();
        agent.signal(Signal::SIGTERM);
        fixture.wait_for_file("asked");
        assert!(since(stopped) >= Duration::from_secs(5), "a script may be protecting its task");

        let (_, log) = agent.wait_for_exit();
        assert_eq!(count(&log, "asking all remaining processes to stop"), 0, "{log}");
        assert_eq!([fixture.read_file("asked"), fixture.read_file("cleaned")], ["\n", "\n"]);
    }
}
