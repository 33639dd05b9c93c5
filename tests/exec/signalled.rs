//! One stop signal counts once, however many processes get it; a second one ends `exec` at once.

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{Agent, children, count, eventually};

use crate::harness::{GROUP, Stage, elector, send, shelters};
use crate::{STEADY, TTL};

/// Work that takes its time to end once the file `go` is there, and says when it has.
const DRAINS: &str = "trap 'until test -e go; do sleep 0.05; done; sleep 0.5; touch drained; exit 0' TERM; \
                      touch ready; while :; do sleep 0.05; done";
const IGNORES: &str = "trap '' TERM; touch ready; while :; do sleep 0.05; done";

/// A process and all that descend from it.
fn family(pid: Pid) -> Vec<Pid> {
    let mut all = vec![pid];
    all.extend(children(pid).into_iter().flat_map(family));
    all
}

/// The work had its time, and the lease was released.
fn ended_well(stage: &Stage, agent: Agent) {
    // Work that was signalled first must not have ended before `exec` gets its signal.
    assert_eq!(agent.logged("stopping the work")[0]["reason"], "resigned");
    std::fs::write(stage.path("go"), "").unwrap();
    let (code, log) = agent.ended();
    assert_eq!(
        (code, count(&log, "second signal: exiting"), count(&log, "released")),
        (Some(0), 0, 1),
        "{log}"
    );
    for name in ["ready", "go", "drained"] {
        std::fs::remove_file(stage.path(name)).unwrap();
    }
}

/// As systemd and Heroku do.
#[test]
#[ignore = "slow"]
fn a_stop_that_every_process_gets_counts_once() {
    let stage = Stage::new(STEADY);
    for shelter in shelters() {
        for is_guardian_first in [true, false] {
            let agent = stage.exec("one", &shelter, DRAINS);
            stage.settled("ready");
            let mut all = family(agent.pid());
            if !is_guardian_first {
                all.reverse();
            }
            for pid in all {
                // Parts of the work come and go.
                let _ = nix::sys::signal::kill(pid, Signal::SIGTERM);
            }
            ended_well(&stage, agent);
        }
    }
}

/// `timeout` signals its child, and then the group that both are in.
#[test]
#[ignore = "slow"]
fn a_stop_that_a_wrapper_sends_to_its_child_and_to_its_group_counts_once() {
    let stage = Stage::new(STEADY);
    for _ in 0..5 {
        let agent = stage.launch("one", &GROUP, DRAINS).under("timeout", &["600"]).start();
        stage.settled("ready");
        agent.signal(Signal::SIGTERM);
        ended_well(&stage, agent);
    }
}

/// A script may start it while it ignores signals, and shells let their background jobs ignore SIGINT and SIGQUIT.
#[test]
#[ignore = "slow"]
fn sigterm_ends_it_and_the_command_also_if_the_parent_ignores_signals_and_others_stay_ignored() {
    let stage = Stage::new(STEADY);
    let ignoring = ["-c", "trap '' TERM INT HUP QUIT; exec \"$@\"", "sh"];
    for shelter in shelters() {
        for stop_signal in ["TERM", "INT"] {
            let options = [&shelter[..], &["--stop-signal", stop_signal]].concat();
            let work = DRAINS.replace("TERM", stop_signal);
            let agent = stage.launch("one", &options, &work).under("sh", &ignoring).start();
            stage.settled("ready");
            for ignored in [Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT] {
                agent.signal(ignored);
            }
            std::thread::sleep(TTL / 10);
            assert!(agent.leads() && !stage.path("drained").exists(), "{}", agent.log());
            agent.signal(Signal::SIGTERM);
            ended_well(&stage, agent);
        }
    }
}

/// A signal that comes while the same one is pending is lost.
fn has_taken_its_signals(pid: Pid) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    status
        .lines()
        .any(|line| line.strip_prefix("ShdPnd:").is_some_and(|mask| mask.trim().trim_matches('0').is_empty()))
}

#[test]
#[ignore = "slow"]
fn a_second_stop_of_any_process_ends_at_once() {
    let stage = Stage::new(TTL);
    for is_guardian_second in [true, false] {
        for is_sent_to_both in [true, false] {
            let agent = stage.exec("one", &GROUP, IGNORES);
            stage.settled("ready");
            let both = [agent.pid(), elector(&agent)];
            let second = both[usize::from(!is_guardian_second)];
            let first = if is_sent_to_both { both.to_vec() } else { vec![second] };
            for pid in first {
                send(pid, Signal::SIGTERM);
            }
            eventually("the end has begun", || !agent.leads());
            eventually("the first is taken", || both.into_iter().all(has_taken_its_signals));
            send(second, Signal::SIGTERM);
            let (code, log) = agent.ended();
            assert_eq!((code, count(&log, "second signal: exiting")), (Some(128 + 15), 1), "{log}");
            std::fs::remove_file(stage.path("ready")).unwrap();
        }
    }
}
