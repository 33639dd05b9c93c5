//! The work of a pod is stopped in its own way: by its hook and its signal, and before the kubelet kills.

use std::fs;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, children, count, eventually};

use crate::LONG_TTL;
use crate::containers::engines::UNSHARE_AS_PID_1;
use crate::harness::{ExecFixture, PROCESS_GROUP, isolation_modes, send_signal};
use crate::health::lifecycle::{WORK_SCRIPT, hook};

/// Notes its signals, and does not end.
const IGNORE_SIGTERM_SCRIPT: &str = r#"for name in HUP QUIT TERM; do trap "echo $name >> events" $name; done
    : >> events; while :; do sleep 0.05; done"#;

/// A working candidate that is process 1 of a container; `None` if no container can be made here.
fn start_as_pid_1(fixture: &ExecFixture, options: &[&str], line: &str, drain_timeout: &str) -> Option<Agent> {
    (isolation_modes().len() > 1).then(|| {
        let launch = fixture.launch(
            "one",
            &[&PROCESS_GROUP, &["--state-dir", &fixture.file("")], options].concat(),
            line,
        );
        let unshare = [&["--kill-child"][..], &UNSHARE_AS_PID_1].concat();
        let agent = launch
            .environment("QUORATE_TIMING_DRAIN_TIMEOUT", drain_timeout)
            .wrapped_in("unshare", &unshare)
            .start();
        fixture.wait_for_file("events");
        agent
    })
}

#[test]
#[ignore = "tier 2"]
fn image_stop_signal_releases_and_sighup_only_reloads() {
    for (options, wanted) in [(&[][..], "HUP\nQUIT\n"), (&["--stop-signal=TERM"], "HUP\nTERM\n")] {
        let fixture = ExecFixture::new(LONG_TTL);
        let Some(agent) = start_as_pid_1(&fixture, options, IGNORE_SIGTERM_SCRIPT, "4s") else { return };
        send_signal(children(agent.pid())[0], Signal::SIGHUP);
        eventually("it has reloaded", || fixture.read_file("events") == "HUP\n");
        send_signal(children(agent.pid())[0], Signal::SIGQUIT);
        let (_, log) = agent.wait_for_exit();
        assert_eq!(fixture.read_file("events"), wanted, "{log}");
        fixture.assert_released(&log);
    }
}

#[test]
fn signal_from_pre_stop_hook_does_not_force_exit() {
    let fixture = ExecFixture::new(LONG_TTL);
    // The guardian and the elector, as `pkill -f` finds them.
    let pre_stop = hook(&fixture, "kill 1 $PPID; sleep 0.3; kill 1 $PPID; sleep 0.3; echo hook >> events");
    let Some(agent) = start_as_pid_1(&fixture, &["--pre-stop", &pre_stop], WORK_SCRIPT, "1m") else { return };
    send_signal(children(agent.pid())[0], Signal::SIGTERM);
    let (code, log) = agent.wait_for_exit();
    assert_eq!((code, fixture.read_file("events").as_str()), (Some(0), "start\nhook\nsignal\n"), "{log}");
    fixture.assert_released(&log);
}

#[test]
#[ignore = "tier 2"]
fn lease_deadline_interrupts_pre_stop_hook() {
    let fixture = ExecFixture::new(LONG_TTL);
    let launch =
        fixture.launch("one", &["--pre-stop", &hook(&fixture, "touch hook; sleep 600")], WORK_SCRIPT);
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
    fixture.wait_for_file("events");
    agent.signal(Signal::SIGTERM);
    fixture.wait_for_file("hook");
    fixture.voters.stop(0..3);
    eventually("hook and work have ended", || fixture.work_processes("one").is_empty());
    fixture.voters.resume(0..3);
}

#[test]
fn terminating_set_member_runs_hooks_and_stops_campaigning() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line = "echo hook >> $QUORATE_ELECTION; until test $QUORATE_ELECTION = shard-0 -o -e go; do sleep 0.05; done";
    let work = WORK_SCRIPT.replace("events", "$QUORATE_ELECTION");
    let launch =
        fixture.launch("one", &["--pre-stop", &hook(&fixture, line)], &work).election("shard-{0..1}");
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
    let events = || ["shard-0", "shard-1"].map(|name| fixture.read_file(name));
    eventually("both work", || events() == ["start\n"; 2]);
    agent.signal(Signal::SIGTERM);
    agent.wait_for_log("released");
    let other = fixture.launch("two", &[], "exec sleep 600").election("shard-0").start();
    eventually("the other takes the free election", || other.leads());
    other.terminate();
    fs::write(fixture.path("go"), "").unwrap();
    let (_, log) = agent.wait_for_exit();
    assert_eq!(events(), ["start\nhook\nsignal\n"; 2], "{log}");
    assert_eq!(count(&log, "command started"), 2, "{log}");
}
