//! A job that several hosts start at the same time runs once, even if their clocks differ.

use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Voters, count, eventually};
use quorate_testkit::process::said;

use crate::harness::Stage;
use crate::{ENDLESS, STEADY, TTL};

const CRONTAB: [&str; 6] = ["--acquire-timeout", "0", "--on-exit", "exit", "--hold-at-least", "5s"];

#[test]
#[ignore = "slow"]
fn a_short_job_of_several_crontabs_runs_once_and_again_the_next_time() {
    // Shorter than the hold, so the lease has to be renewed meanwhile.
    let stage = Stage::new(TTL);
    for nights in 1..=2 {
        let first = stage.exec("first", &CRONTAB, "echo ran >> runs; exit 7");
        eventually("it has ended", || count(&first.log(), "command ended") == 1);
        // Its clock is behind.
        std::thread::sleep(Duration::from_millis(200));
        let second = stage.exec("second", &CRONTAB, "echo ran >> runs");
        assert_eq!(second.ended().0, Some(75));
        let (code, log) = first.ended();
        assert_eq!((code, count(&log, "released")), (Some(7), 1), "{log}");
        assert_eq!(stage.text("runs").lines().count(), nights);
    }
}

/// Between `exec` and the command, in the example of `exec --help` for a job that crontabs start.
fn options_of_the_nightly_job() -> String {
    let help = said(Command::new(env!("CARGO_BIN_EXE_quorate")).args(["exec", "--help"]));
    let (_, line) = help.split_once("/usr/local/bin/quorate exec ").unwrap();
    line.split_once(" -- ").unwrap().0.to_owned()
}

/// They need a ttl before they may vote, and a job that gives up before that never runs if they restart every day.
#[test]
#[ignore = "slow"]
fn the_nightly_job_of_the_help_runs_once_on_new_voters_and_after_they_have_lost_their_data() {
    let mut stage = Stage::new(TTL);
    stage.voters = Voters::new(3);
    // The stage gives this flag, too.
    let options = options_of_the_nightly_job().replace("--election report", "");
    let options: Vec<&str> = options.split_whitespace().collect();
    for nights in 1..=2 {
        let hosts = ["first", "second", "third"].map(|name| stage.exec(name, &options, "echo ran >> runs"));
        let has_run = |host: &Agent| count(&host.log(), "keeping the lease") == 1;
        eventually("the job has run", || hosts.iter().any(has_run));
        let (hosts, others): (Vec<_>, Vec<_>) = hosts.into_iter().partition(has_run);
        for other in others {
            let (code, log) = other.ended();
            assert_eq!((code, count(&log, "not elected: another candidate leads")), (Some(0), 1), "{log}");
        }
        assert_eq!((hosts.len(), stage.text("runs").lines().count()), (1, nights));
        for host in hosts {
            assert_eq!(host.end().0, Some(0));
        }
        stage.voters.servers.iter_mut().for_each(|server| server.restart(RestartData::Empty).unwrap());
    }
}

#[test]
#[ignore = "slow"]
fn a_lease_that_is_kept_for_longer_is_released_at_a_stop() {
    let stage = Stage::new(ENDLESS);
    for (on_exit, signal, expected) in [
        ("exit", Signal::SIGTERM, 7),
        ("exit", Signal::SIGQUIT, 7),
        ("release", Signal::SIGTERM, 0),
        ("release", Signal::SIGQUIT, 7),
    ] {
        let options = ["--on-exit", on_exit, "--hold-at-least", "1h"];
        let agent = stage.exec("one", &options, "echo ran >> runs; exit 7");
        eventually("the lease is kept", || count(&agent.log(), "keeping the lease") == 1);
        assert!(agent.leads());
        agent.signal(signal);
        let (code, log) = agent.ended();
        assert_eq!((code, count(&log, "released")), (Some(expected), 1), "{on_exit} {signal}: {log}");
    }
    assert_eq!(stage.text("runs").lines().count(), 4, "nothing ran again meanwhile");
}

#[test]
fn a_command_that_took_long_enough_is_not_waited_for() {
    let stage = Stage::new(STEADY);
    let options = ["--on-exit", "exit", "--hold-at-least", "300ms"];
    let (code, log) = stage.exec("one", &options, "sleep 0.3").ended();
    assert_eq!((code, count(&log, "keeping the lease")), (Some(0), 0), "{log}");
}

#[test]
fn a_lease_that_is_lost_while_it_is_kept_ends_exec_if_that_was_wanted() {
    let stage = Stage::new(TTL);
    let options = ["--hold-at-least", "1h", "--on-lost", "exit"];
    let job = stage.exec("one", &options, "touch done");
    eventually("it keeps the lease", || count(&job.log(), "keeping the lease") == 1);
    stage.voters.stop(0..2);
    let (code, log) = job.ended();
    stage.voters.resume(0..2);
    assert_eq!(code, Some(75), "{log}");
}

/// Ends with 0 when it is asked to stop, as many programs do.
const LONG_JOB: &str = "trap 'exit 0' TERM; echo begun >> runs; while :; do sleep 0.05; done";

#[test]
#[ignore = "slow"]
fn one_start_of_a_job_never_begins_it_twice_whatever_ends_its_leadership() {
    for cause in ["quorum", "resign", "health"] {
        let stage = if cause == "quorum" { Stage::for_killing() } else { Stage::new(STEADY) };
        let check = format!("--health-cmd=test ! -e {}", stage.file("ill"));
        let health = [&check, "--health-interval=100ms", "--health-start-period=0", "--health-backoff=100ms"];
        let job = stage.exec("one", &[&CRONTAB[..], &health].concat(), LONG_JOB);
        stage.settled("runs");
        match cause {
            "quorum" => {
                stage.voters.stop(0..2);
                eventually("the job is stopped", || count(&job.log(), "command ended") > 0);
                stage.voters.resume(0..2);
            }
            // The process may end before it responds.
            "resign" => drop(ureq::post(format!("http://{}/resign?forMs=1000", job.address)).send_empty()),
            _ => std::fs::write(stage.path("ill"), "").unwrap(),
        }
        let (code, log) = job.ended();
        assert_eq!((code, count(&log, "the job was stopped")), (Some(75), 1), "{cause}: {log}");
        assert_eq!(stage.text("runs"), "begun\n", "{cause}");
    }
}

#[test]
fn a_job_begins_again_after_a_loss_if_that_was_chosen() {
    let stage = Stage::for_killing();
    let job = stage.exec("one", &["--acquire-timeout=1m", "--on-exit=exit", "--on-lost=restandby"], LONG_JOB);
    stage.settled("runs");
    stage.voters.stop(0..2);
    eventually("the job is stopped", || count(&job.log(), "command ended") == 1);
    stage.voters.resume(0..2);
    eventually("it begins again", || stage.text("runs").lines().count() == 2);
}

/// Why each leadership ended, by `quorate history`.
fn ends(stage: &Stage) -> Vec<String> {
    stage.history().iter().filter_map(|tenure| Some(tenure["ended"].as_str()?.to_owned())).collect()
}

#[test]
#[ignore = "slow"]
fn the_history_says_whether_a_job_completed_failed_or_was_cut_off() {
    let stage = Stage::new(STEADY);
    let job = ["--acquire-timeout=10s", "--on-exit=exit"];
    assert_eq!(stage.exec("one", &job, "sleep 0.2").ended().0, Some(0));
    assert_eq!(stage.exec("one", &job, "sleep 0.2; exit 3").ended().0, Some(3));

    let stopped = stage.exec("one", &job, LONG_JOB);
    stage.settled("runs");
    let (code, log) = stopped.end();
    assert_eq!((code, count(&log, "the job was stopped")), (Some(0), 1), "{log}");

    let held = stage.exec("one", &[&job[..], &["--hold-at-least=1h"]].concat(), "true");
    eventually("it keeps the lease", || count(&held.log(), "keeping the lease") == 1);
    stage.operate(&["pause", "--for=1h"]);
    let (code, log) = held.ended();
    assert_eq!((code, count(&log, "the job was stopped")), (Some(0), 0), "{log}");
    assert_eq!(ends(&stage), ["completed", "failed", "interrupted", "completed"]);
}

#[test]
#[ignore = "slow"]
fn the_conflict_exit_code_is_only_for_a_job_that_another_host_runs() {
    let mut stage = Stage::new(STEADY);
    let options = ["--acquire-timeout=0", "--on-exit=exit", "--conflict-exit-code=0"];
    let first = stage.exec("first", &options, LONG_JOB);
    stage.settled("runs");
    assert_eq!(stage.exec("second", &options, LONG_JOB).ended().0, Some(0));

    stage.operate(&["pause", "--for=1h"]);
    assert_eq!(first.ended().0, Some(75), "it was cut off");
    assert_eq!(stage.exec("second", &options, LONG_JOB).ended().0, Some(75), "in a pause");
    assert_eq!(ends(&stage), ["pause"]);

    // It waits half a ttl for the voters.
    stage.ttl = TTL;
    stage.voters.stop(0..2);
    let (code, log) = stage.exec("second", &options, LONG_JOB).ended();
    stage.voters.resume(0..2);
    assert_eq!(code, Some(69), "{log}");
    assert_eq!(stage.text("runs"), "begun\n");
}

#[test]
fn a_job_that_was_cut_off_does_not_get_the_conflict_exit_code_when_it_campaigns_again() {
    let stage = Stage::new(STEADY);
    let options = ["--acquire-timeout=1s", "--on-exit=exit", "--on-lost=restandby", "--conflict-exit-code=0"];
    let job = stage.exec("job", &options, LONG_JOB);
    stage.settled("runs");
    let other = stage.exec("other", &[], "exec sleep 600");
    eventually("the other one stands by", || other.sees("job"));
    // The process may end before it responds.
    drop(ureq::post(format!("http://{}/resign?forMs=60000", job.address)).send_empty());
    let (code, log) = job.ended();
    assert_eq!((code, count(&log, "not elected: another candidate leads")), (Some(75), 1), "{log}");
}

#[test]
fn a_run_that_meets_the_lease_of_the_run_before_warns() {
    const WARNING: &str = "this run may be skipped on every host";
    let stage = Stage::new(STEADY);
    let options = |hold| ["--acquire-timeout=0", "--on-exit=exit", hold];
    let _first = stage.exec("first", &options("--hold-at-least=1h"), "touch done");
    stage.settled("done");
    let (code, log) = stage.exec("same-run", &options("--hold-at-least=1h"), "true").ended();
    assert_eq!((code, count(&log, WARNING)), (Some(75), 0), "{log}");
    // The period of the job.
    std::thread::sleep(Duration::from_secs(1));
    let (code, log) = stage.exec("next-run", &options("--hold-at-least=1s"), "true").ended();
    assert_eq!((code, count(&log, WARNING)), (Some(75), 1), "{log}");
}

#[test]
#[ignore = "needs python3"]
fn job_at_a_terminal_is_warned_before_it_starts() {
    const AT_TERMINAL: &str = "import os, pty, sys; os.dup2(os.open(os.devnull, os.O_RDONLY), 0); \
        os.dup2(2, 1); pty.spawn(sys.argv[1:])";
    let stage = Stage::new(crate::STEADY);
    for options in [&["--once", "--hold-at-least=0"][..], &["--on-exit=exit"]] {
        for line in [r#"exec "$@""#, r#"echo | "$@""#] {
            let job = stage.launch("one", options, "read answer");
            let (_, log) = job.under("python3", &["-c", AT_TERMINAL, "sh", "-c", line, "sh"]).start().ended();
            let (before, _) = log.split_once("command started").unwrap();
            assert!(before.contains("cannot read from this terminal"), "{log}");
        }
    }
}
