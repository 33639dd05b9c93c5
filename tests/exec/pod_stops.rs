//! The work of a pod is stopped in its own way: by its hook and its signal, and before the kubelet kills.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, children, count, eventually};

use crate::STEADY;
use crate::harness::{GROUP, Stage, send, shelters};
use crate::lifecycle::{WORK, hook};
use crate::under::ENTRY_POINT;

/// Notes its signals, and does not end.
const STUBBORN: &str = r#"for name in HUP QUIT TERM; do trap "echo $name >> events" $name; done
    : >> events; while :; do sleep 0.05; done"#;

/// A working candidate that is process 1 of a container; `None` if no container can be made here.
fn contained(stage: &Stage, options: &[&str], line: &str, drain_timeout: &str) -> Option<Agent> {
    (shelters().len() > 1).then(|| {
        let launch =
            stage.launch("one", &[&GROUP, &["--state-dir", &stage.file("")], options].concat(), line);
        let unshare = [&["--kill-child"][..], &ENTRY_POINT].concat();
        let agent = launch
            .environment("QUORATE_TIMING_DRAIN_TIMEOUT", drain_timeout)
            .under("unshare", &unshare)
            .start();
        stage.settled("events");
        agent
    })
}

#[test]
#[ignore = "slow"]
fn the_stop_signal_of_an_image_ends_with_a_release_and_a_reload_ends_nothing() {
    for (options, wanted) in [(&[][..], "HUP\nQUIT\n"), (&["--stop-signal=TERM"], "HUP\nTERM\n")] {
        let stage = Stage::new(STEADY);
        let Some(agent) = contained(&stage, options, STUBBORN, "4s") else { return };
        send(children(agent.pid())[0], Signal::SIGHUP);
        eventually("it has reloaded", || stage.text("events") == "HUP\n");
        send(children(agent.pid())[0], Signal::SIGQUIT);
        let (_, log) = agent.ended();
        assert_eq!(stage.text("events"), wanted, "{log}");
        stage.is_released(&log);
    }
}

#[test]
fn a_hook_that_signals_the_candidate_of_a_deleted_pod_is_not_a_second_stop() {
    let stage = Stage::new(STEADY);
    // The guardian and the elector, as `pkill -f` finds them.
    let pre_stop = hook(&stage, "kill 1 $PPID; sleep 0.3; kill 1 $PPID; sleep 0.3; echo hook >> events");
    let Some(agent) = contained(&stage, &["--pre-stop", &pre_stop], WORK, "1m") else { return };
    send(children(agent.pid())[0], Signal::SIGTERM);
    let (code, log) = agent.ended();
    assert_eq!((code, stage.text("events").as_str()), (Some(0), "start\nhook\nsignal\n"), "{log}");
    stage.is_released(&log);
}

#[test]
#[ignore = "slow"]
fn if_renewals_fail_during_the_hook_the_deadline_wins() {
    let stage = Stage::new(STEADY);
    let launch = stage.launch("one", &["--pre-stop", &hook(&stage, "touch hook; sleep 600")], WORK);
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
    stage.settled("events");
    agent.signal(Signal::SIGTERM);
    stage.settled("hook");
    stage.voters.stop(0..3);
    eventually("hook and work have ended", || stage.work("one").is_empty());
    stage.voters.resume(0..3);
}

#[test]
fn a_terminating_member_of_a_set_runs_each_hook_and_takes_no_election_back() {
    let stage = Stage::new(STEADY);
    let line = "echo hook >> $QUORATE_ELECTION; until test $QUORATE_ELECTION = shard-0 -o -e go; do sleep 0.05; done";
    let work = WORK.replace("events", "$QUORATE_ELECTION");
    let launch = stage.launch("one", &["--pre-stop", &hook(&stage, line)], &work).election("shard-{0..1}");
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
    let events = || ["shard-0", "shard-1"].map(|name| stage.text(name));
    eventually("both work", || events() == ["start\n"; 2]);
    agent.signal(Signal::SIGTERM);
    agent.logged("released");
    let other = stage.launch("two", &[], "exec sleep 600").election("shard-0").start();
    eventually("the other takes the free election", || other.leads());
    other.end();
    fs::write(stage.path("go"), "").unwrap();
    let (_, log) = agent.ended();
    assert_eq!(events(), ["start\nhook\nsignal\n"; 2], "{log}");
    assert_eq!(count(&log, "command started"), 2, "{log}");
}
