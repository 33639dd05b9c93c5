//! Processes that a command leaves behind finish under the lease, or are reported as cut off.

use std::fs;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, boot, count, eventually, lines, logged_us, since, throughout};
use quorate_testkit::process::said;

use crate::STEADY;
use crate::harness::{FAMILY, GROUP, Stage, beater, shelters};
use crate::under::ENTRY_POINT;

const JOB: [&str; 2] = ["--acquire-timeout=0", "--on-exit=exit"];
const WARNING: &str = "stopping the processes that the command left behind";

#[test]
#[ignore = "slow"]
fn the_archive_of_a_job_is_whole_although_its_script_ends_first() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let line =
            "bash -c 'seq 1000 | tee >(until test -e go; do sleep 0.05; done; gzip >dump.gz) >/dev/null'";
        let job = stage.exec("one", &[JOB, shelter].concat(), line);
        eventually("the script has ended", || job.status()["work"] == "stopping");
        job.signal(Signal::SIGUSR1);
        // Longer than the children of a service get.
        throughout(Duration::from_secs(2), || assert!(job.term().is_some()));
        fs::write(stage.path("go"), "").unwrap();
        let (code, log) = job.ended();
        assert_eq!((code, count(&log, WARNING)), (Some(0), 0), "{log}");
        assert_eq!(said(Command::new("gzip").arg("-dc").arg(stage.path("dump.gz"))).lines().count(), 1000);
        assert!(stage.operate(&["history"]).contains("  completed  "));
    }
}

#[test]
#[ignore = "slow"]
fn a_job_that_leaves_a_daemon_behind_ends_with_a_warning_and_does_not_look_complete() {
    for shelter in shelters() {
        for limit in [&["--children-timeout=200ms"][..], &["--children-timeout=1h", "--hold-at-most=3s"]] {
            let stage = Stage::new(STEADY);
            let (code, log) =
                stage.exec("one", &[&JOB, &shelter, limit].concat(), "setsid sleep 600 &").ended();
            assert!(code == Some(0) && lines(&log, WARNING)[0]["level"] == "WARN", "{log}");
            assert!(stage.work("one").is_empty());
            let history = stage.operate(&["history"]);
            assert!(history.contains("  interrupted (exit code 0, cut off: children)  "), "{history}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn the_orphans_of_a_service_and_of_a_container_do_not_get_the_time_of_a_job() {
    for (on_exit, code, is_contained) in [("release", 0, false), ("exit", 3, false), ("exit", 0, true)] {
        if is_contained && shelters().len() < 2 {
            continue;
        }
        let stage = Stage::new(STEADY);
        let launch = stage.launch(
            "one",
            &[GROUP, ["--on-exit", on_exit]].concat(),
            &format!("sleep 20 & exit {code}"),
        );
        let one = if is_contained { launch.under("unshare", &ENTRY_POINT) } else { launch }.start();
        let log = if on_exit == "exit" {
            one.ended().1
        } else {
            one.logged("command ended");
            one.log()
        };
        assert!(count(&log, WARNING) > 0, "the orphan has slept to its end: {log}");
        let waited_us = logged_us(&lines(&log, WARNING)[0]) - logged_us(&lines(&log, "command started")[0]);
        assert!(waited_us >= 990_000, "{log}");
    }
}

#[test]
#[ignore = "slow"]
fn a_pause_or_a_signal_ends_the_wait_and_the_command_is_not_run_again() {
    for signal in [None, Some(Signal::SIGTERM), Some(Signal::SIGHUP)] {
        let stage = Stage::new(STEADY);
        let job = stage.exec("one", &["--on-exit=exit", "--children-timeout=1h"], "sleep 600 &");
        eventually("the script has ended", || job.status()["work"] == "stopping");
        match signal {
            Some(signal) => job.signal(signal),
            None => drop(stage.operate(&["pause", "--for=1h"])),
        }
        let (code, log) = job.ended();
        assert_eq!((code, count(&log, WARNING), count(&log, "released")), (Some(0), 1, 1), "{log}");
        assert_eq!(stage.history()[0]["cutOff"], "children");
    }
}

#[test]
#[ignore = "slow"]
fn children_that_are_waited_for_are_dead_before_the_lease_ends() {
    for shelter in shelters() {
        let stage = Stage::for_killing();
        let options = [&shelter[..], &["--children-timeout=1h"]].concat();
        let one = stage.exec("one", &options, &format!("{} &", beater("family")));
        stage.settled("ready");
        stage.voters.stop(0..2);
        stage.ended_in_time(&one, &FAMILY);
        assert_eq!(one.logged(WARNING)[0]["reason"], "lapsed");
        stage.voters.resume(0..2);
    }
}

#[test]
#[ignore = "slow"]
fn a_cron_job_does_not_succeed_if_the_end_of_its_lease_cuts_its_children_off() {
    for is_paused in [true, false] {
        let stage = if is_paused { Stage::new(STEADY) } else { Stage::for_killing() };
        let job = stage.exec("one", &JOB, "sleep 600 &");
        eventually("the script has ended", || job.status()["work"] == "stopping");
        if is_paused {
            stage.operate(&["pause", "--for=1h"]);
        } else {
            stage.voters.stop(0..2);
        }
        let (code, log) = job.ended();
        stage.voters.resume(0..2);
        assert_eq!((code, count(&log, WARNING)), (Some(75), 1), "{log}");
    }
}

#[test]
fn a_leader_that_holds_without_its_command_serves_while_the_children_finish() {
    let stage = Stage::new(STEADY);
    let one =
        stage.exec("one", &["--on-exit=hold", "--children-timeout=1h"], "(sleep 1; touch late; sleep 600) &");
    stage.settled("late");
    eventually("it serves", || one.code("/readyz?role=leader") == 200);
}

#[test]
fn the_orphans_of_a_server_with_roles_are_stopped_with_a_warning() {
    let stage = Stage::new(STEADY);
    let one = stage.exec("one", &["--promote=true", "--demote=true"], "sleep 600 &");
    assert_eq!(one.logged(WARNING)[0]["reason"], "server_ended");
}

/// A worker below a shell. At SIGTERM it runs `on_term`. Its task notes the signal, and ends when `go` exists.
fn worker_below_a_shell(stage: &Stage, shelter: [&str; 2], on_term: &str) -> Agent {
    let task = "trap 'echo signalled >result; exit' TERM; echo >begun; \
        until test -e go; do sleep 0.05; done; echo finished >result";
    fs::write(stage.path("task"), task).unwrap();
    let worker = format!("trap 'echo >>asked; {on_term}' TERM; sh task & until wait; do :; done");
    fs::write(stage.path("worker"), worker).unwrap();
    // Under another name the worker does not count as a shell.
    let agent = stage.exec("one", &shelter, "bash -c 'exec -a pool sh worker'; exit");
    stage.settled("begun");
    agent.signal(Signal::SIGTERM);
    stage.settled("asked");
    agent
}

#[test]
#[ignore = "slow"]
fn a_worker_below_a_shell_is_asked_to_stop_once_and_may_let_its_task_finish() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let agent = worker_below_a_shell(&stage, shelter, "");
        throughout(Duration::from_millis(500), || assert_eq!(stage.text("result"), ""));
        fs::write(stage.path("go"), "").unwrap();
        agent.ended();
        assert_eq!([stage.text("result"), stage.text("asked")], ["finished\n", "\n"]);
    }
}

#[test]
#[ignore = "slow"]
fn a_task_gets_the_signal_when_it_is_orphaned_or_when_only_the_grace_is_left() {
    for shelter in shelters() {
        for (on_term, last_call) in [("exit", 0), ("", 1)] {
            let mut stage = Stage::new(STEADY);
            stage.grace = Duration::from_secs(2);
            let (_, log) = worker_below_a_shell(&stage, shelter, on_term).ended();
            assert_eq!(stage.text("result"), "signalled\n", "{log}");
            assert_eq!(count(&log, "asking all remaining processes to stop"), last_call, "{log}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn worker_below_traps_is_signalled_halfway_and_their_cleanup_is_not() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let scripts = [
            // The cleanup begins at once, and is still running halfway through the drain.
            ("outer", "trap 'kill $!; wait; exit' TERM; ./inner & ./tidy & wait"),
            ("tidy", "trap './cleanup; exit' TERM; echo >armed; while :; do sleep 0.05; done"),
            ("cleanup", "until test -e asked; do sleep 0.05; done; sleep 0.3; echo >cleaned"),
            ("inner", "trap : TERM; ./worker; exit"),
            ("worker", "trap 'echo >>asked; exit' TERM; echo >begun; while :; do sleep 0.05; done"),
        ];
        for (name, line) in scripts {
            fs::write(stage.path(&format!("{name}.txt")), format!("#!/bin/sh\n{line}\n")).unwrap();
        }
        let line = "for file in *.txt; do install $file ${file%.txt}; done; ./outer; exit";
        let agent =
            stage.launch("one", &shelter, line).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "12s").start();
        stage.settled("begun");
        stage.settled("armed");
        let stopped = boot();
        agent.signal(Signal::SIGTERM);
        stage.settled("asked");
        assert!(since(stopped) >= Duration::from_secs(5), "a script may be protecting its task");
        let (_, log) = agent.ended();
        assert_eq!(count(&log, "asking all remaining processes to stop"), 0, "{log}");
        assert_eq!([stage.text("asked"), stage.text("cleaned")], ["\n", "\n"]);
    }
}
