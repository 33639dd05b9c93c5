//! One stop signal counts once, however many processes get it; a second one ends `exec` at once.

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{Agent, children, count, eventually};

use crate::harness::{ExecFixture, PROCESS_GROUP, elector, isolation_modes, send_signal};
use crate::{LONG_TTL, TTL};

/// Work that takes its time to end once the file `go` is there, and says when it has.
const DRAIN_SCRIPT: &str = "trap 'until test -e go; do sleep 0.05; done; sleep 0.5; touch drained; exit 0' TERM; \
                      touch ready; while :; do sleep 0.05; done";
const IGNORE_SIGTERM_SCRIPT: &str = "trap '' TERM; touch ready; while :; do sleep 0.05; done";

/// A process and all that descend from it.
fn process_tree(pid: Pid) -> Vec<Pid> {
    let mut all = vec![pid];
    all.extend(children(pid).into_iter().flat_map(process_tree));
    all
}

/// Asserts that the work had time to stop, and that the lease was released.
fn assert_graceful_exit(fixture: &ExecFixture, agent: Agent) {
    // Work that was signalled first must not have ended before `exec` gets its signal.
    assert_eq!(agent.wait_for_log("stopping the work")[0]["reason"], "resigned");
    std::fs::write(fixture.path("go"), "").unwrap();
    let (code, log) = agent.wait_for_exit();
    assert_eq!(
        (code, count(&log, "second signal: exiting"), count(&log, "released")),
        (Some(0), 0, 1),
        "{log}"
    );
    for name in ["ready", "go", "drained"] {
        std::fs::remove_file(fixture.path(name)).unwrap();
    }
}

/// systemd and Heroku send SIGTERM to all processes.
#[test]
#[ignore = "tier 2"]
fn sigterm_to_all_processes_counts_once() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        for is_guardian_first in [true, false] {
            let agent = fixture.exec("one", &isolation, DRAIN_SCRIPT);
            fixture.wait_for_file("ready");
            let mut all = process_tree(agent.pid());
            if !is_guardian_first {
                all.reverse();
            }
            for pid in all {
                // Parts of the work come and go.
                let _ = nix::sys::signal::kill(pid, Signal::SIGTERM);
            }
            assert_graceful_exit(&fixture, agent);
        }
    }
}

/// `timeout` signals its child, and then the group that both are in.
#[test]
#[ignore = "tier 2"]
fn sigterm_to_child_and_process_group_counts_once() {
    let fixture = ExecFixture::new(LONG_TTL);
    for _ in 0..5 {
        let agent =
            fixture.launch("one", &PROCESS_GROUP, DRAIN_SCRIPT).wrapped_in("timeout", &["600"]).start();
        fixture.wait_for_file("ready");
        agent.signal(Signal::SIGTERM);
        assert_graceful_exit(&fixture, agent);
    }
}

/// A script may start it while it ignores signals, and shells let their background jobs ignore SIGINT and
/// SIGQUIT.
#[test]
#[ignore = "tier 2"]
fn inherited_ignored_signals_stay_ignored_except_sigterm() {
    let fixture = ExecFixture::new(LONG_TTL);
    let ignoring = ["-c", "trap '' TERM INT HUP QUIT; exec \"$@\"", "sh"];
    for isolation in isolation_modes() {
        for stop_signal in ["TERM", "INT"] {
            let options = [&isolation[..], &["--stop-signal", stop_signal]].concat();
            let work = DRAIN_SCRIPT.replace("TERM", stop_signal);
            let agent = fixture.launch("one", &options, &work).wrapped_in("sh", &ignoring).start();
            fixture.wait_for_file("ready");
            for ignored in [Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT] {
                agent.signal(ignored);
            }
            std::thread::sleep(TTL / 10);
            assert!(agent.leads() && !fixture.path("drained").exists(), "{}", agent.log());
            agent.signal(Signal::SIGTERM);
            assert_graceful_exit(&fixture, agent);
        }
    }
}

/// A signal that comes while the same one is pending is lost.
fn has_no_pending_signals(pid: Pid) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    status
        .lines()
        .any(|line| line.strip_prefix("ShdPnd:").is_some_and(|mask| mask.trim().trim_matches('0').is_empty()))
}

#[test]
#[ignore = "tier 2"]
fn second_sigterm_to_guardian_or_elector_exits_immediately() {
    let fixture = ExecFixture::new(TTL);
    for is_guardian_second in [true, false] {
        for is_sent_to_both in [true, false] {
            let agent = fixture.exec("one", &PROCESS_GROUP, IGNORE_SIGTERM_SCRIPT);
            fixture.wait_for_file("ready");
            let both = [agent.pid(), elector(&agent)];
            let second = both[usize::from(!is_guardian_second)];
            let first = if is_sent_to_both { both.to_vec() } else { vec![second] };
            for pid in first {
                send_signal(pid, Signal::SIGTERM);
            }
            eventually("the end has begun", || !agent.leads());
            eventually("the first is taken", || both.into_iter().all(has_no_pending_signals));
            send_signal(second, Signal::SIGTERM);
            let (code, log) = agent.wait_for_exit();
            assert_eq!((code, count(&log, "second signal: exiting")), (Some(128 + 15), 1), "{log}");
            std::fs::remove_file(fixture.path("ready")).unwrap();
        }
    }
}
