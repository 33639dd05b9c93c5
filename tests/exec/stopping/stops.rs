//! When the work stops, and that the lease is released only after that.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, boot_time, count, eventually, is_held, log_lines, since};

use crate::harness::{
    DRAIN_TIMEOUT, ExecFixture, STOP_GRACE, TREE_MEMBERS, heartbeat_command, isolation_modes, send_signal,
};
use crate::{LONG_TTL, TTL};

/// etcdctl lock (etcd#10811), consul#2022, #1155, nginx-gateway-fabric#1130: the child, or its process tree,
/// outlived the lock.
#[test]
#[ignore = "tier 2"]
fn work_evading_signals_dies_within_lease() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::with_long_stop_grace();
        let agent = fixture.exec("one", &isolation, &heartbeat_command("family"));
        fixture.wait_for_file("ready");
        fixture.voters.stop(0..2);
        let until = fixture.assert_work_ends_within_lease(&agent, &TREE_MEMBERS);
        let soft = until.saturating_sub(fixture.margin + fixture.grace);
        for name in TREE_MEMBERS {
            let grace = fixture.last_heartbeat(name).saturating_sub(soft);
            assert!(grace > fixture.grace / 3, "{name} was left {grace:?} of its grace");
        }
        eventually("it is counted", || agent.metric("quorate_worker_stops_total{how=\"killed\"}") >= 1.0);
        fixture.voters.resume(0..2);
    }
}

#[test]
#[ignore = "tier 2"]
fn suspended_work_dies_within_lease() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::with_wide_fence_margin();
        // Stopped again whenever it goes on: SIGCONT alone does not make it handle SIGTERM.
        let agent = fixture.exec("one", &isolation, &heartbeat_command("stop"));
        fixture.wait_for_file("ready");
        fixture.voters.stop(0..2);
        fixture.assert_work_ends_within_lease(&agent, &["command"]);
        fixture.voters.resume(0..2);
    }
}

#[test]
fn cooperative_work_gets_one_stop_signal_and_no_kill() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::with_long_stop_grace();
        let line = "trap 'echo asked >> asked; exit 0' INT; touch ready; while :; do sleep 0.02; done";
        let agent = fixture.exec("one", &[&["--stop-signal", "SIGINT"], &isolation[..]].concat(), line);
        fixture.wait_for_file("ready");
        fixture.voters.stop(0..2);
        fixture.assert_work_ends_within_lease(&agent, &[]);
        // Else it would have been killed before `until`, and be counted as such.
        eventually("it is counted", || agent.metric("quorate_worker_stops_total{how=\"stopped\"}") >= 1.0);
        assert_eq!(fixture.read_file("asked"), "asked\n");
        fixture.voters.resume(0..2);
    }
}

/// client-go#728, kubernetes#139991: the lease was released before the work had stopped. LINBIT
/// k8s-await-election: SIGTERM to the wrapper left the lease behind.
#[test]
#[ignore = "tier 2"]
fn lease_is_renewed_during_drain_then_released() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(TTL);
        // Takes longer than a ttl.
        let line = "trap 'sleep 4; touch stopped; exit 0' TERM; touch ready; while :; do sleep 0.02; done";
        let first = fixture
            .launch("first", &isolation, line)
            .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "1m")
            .start();
        fixture.wait_for_file("ready");
        let second = fixture.exec("second", &[], "test -e stopped && touch well; touch runs; sleep 60");
        eventually("the second sees the first", || second.sees_leader("first"));
        // A voter that is not asked for its grant remembers the release before.
        eventually("all are held", || first.holds(3));

        let requested_at = boot_time();
        first.signal(Signal::SIGTERM);
        eventually("the end has begun", || !first.leads());

        loop {
            let is_released = fixture.voters.servers.iter().any(|server| !is_held(server));
            let runs = fixture.path("runs").exists();
            let has_stopped = fixture.path("stopped").exists();
            assert!(
                has_stopped || !(is_released || runs),
                "released {is_released}, next runs {runs}, and it works\n{}",
                first.log()
            );
            // The next one may take it between two looks.
            if is_released || runs {
                break;
            }
            std::thread::sleep(Duration::from_millis(10));
        }

        assert!(since(requested_at) > TTL);
        let (code, log) = first.wait_for_exit();
        assert_eq!((code, count(&log, "released"), count(&log, "lost")), (Some(0), 1, 0), "{log}");
        fixture.wait_for_file("runs");
        assert!(fixture.path("well").exists());
    }
}

/// graylog2-server#27382: the drain had no bound, and the lease was held for 50 minutes.
#[test]
#[ignore = "tier 2"]
fn drain_timeout_kills_work_and_releases() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let agent = fixture
            .launch("one", &isolation, &heartbeat_command("family"))
            .environment("QUORATE_TIMING_DRAIN_TIMEOUT", "700ms")
            .start();
        fixture.wait_for_file("ready");
        let requested_at = boot_time();
        agent.signal(Signal::SIGTERM);
        let (code, log) = agent.wait_for_exit();
        assert!(since(requested_at) >= Duration::from_millis(700), "{:?}", since(requested_at));
        assert_eq!((code, count(&log, "released")), (Some(128 + 9), 1), "{log}");
        assert_eq!(log_lines(&log, "command ended")[0]["how"], "killed");
        assert!(fixture.work_processes("one").is_empty(), "{:?}", fixture.work_processes("one"));
        fixture.assert_released(&log);
    }
}

/// `npm start`, or a shell that has more to do afterwards: it dies of the signal and has not passed it on.
#[test]
#[ignore = "tier 2"]
fn work_under_shell_gets_same_signal_and_full_drain() {
    assert!(STOP_GRACE * 3 < DRAIN_TIMEOUT);
    for isolation in isolation_modes() {
        for (signal, name) in [(Signal::SIGTERM, "TERM"), (Signal::SIGQUIT, "QUIT")] {
            let fixture = ExecFixture::new(LONG_TTL);
            // A shell cannot say which signal it got, unless each has a trap of its own.
            let worker = "trap 'sleep 1.5; echo TERM > finished; exit 0' TERM; \
                          trap 'sleep 1.5; echo QUIT > finished; exit 0' QUIT; \
                          touch ready; while :; do sleep 0.05; done";
            let agent =
                fixture.exec("one", &isolation, &format!("exec 2>/dev/null; sh -c \"{worker}\"; true"));
            fixture.wait_for_file("ready");
            agent.signal(signal);
            let (code, log) = agent.wait_for_exit();
            assert_eq!((code, count(&log, "released")), (Some(128 + signal as i32), 1), "{log}");
            assert_eq!(fixture.read_file("finished"), format!("{name}\n"), "{isolation:?}");
        }
    }
}

/// Under `exec` soft is final: work that was told to stop cannot be told to go on.
#[test]
fn renewal_after_soft_deadline_does_not_restore_leadership() {
    let fixture = ExecFixture::with_long_stop_grace();
    let line = "trap 'echo asked >> asked' TERM; touch ready; while :; do sleep 0.02; done";
    let agent = fixture.exec("one", &[], line);
    fixture.wait_for_file("ready");
    let term = agent.term().unwrap();
    fixture.voters.stop(0..2);
    let before =
        fixture.lease_deadline_when("one", "it is asked to stop", || fixture.read_file("asked") == "asked\n");
    fixture.voters.resume(0..2);
    while agent.term() == Some(term) {
        let (code, response) = agent.send_request("/leaderz?forMs=0");
        let is_same = response.to_lowercase().contains(&format!("quorate-term: {term}\r\n"));
        assert!(code == 503 || !is_same, "leads again under term {term}");
    }
    assert!(boot_time() < before + fixture.ttl, "it did not lead on");
    eventually("it is told that it was killed", || agent.log().contains("\"how\":\"killed\""));
    eventually("it leads a new term", || agent.leads());
    assert_eq!(fixture.read_file("asked"), "asked\n");
    assert!(agent.term() > Some(term));
}

/// The next worker starts only when nothing of the last one is left.
#[test]
fn leftover_processes_are_killed_before_release() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let line = "setsid sh -c 'trap \"\" TERM; touch left; while :; do sleep 0.05; done' & \
                    while ! test -e left; do sleep 0.01; done";
        let agent = fixture.exec(
            "one",
            &[&["--on-exit=exit", "--children-timeout=100ms"], &isolation[..]].concat(),
            line,
        );
        let (code, log) = agent.wait_for_exit();
        assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
        assert!(
            fixture.path("left").exists() && fixture.work_processes("one").is_empty(),
            "{:?}",
            fixture.work_processes("one")
        );
    }
}

#[test]
fn sigterm_stops_work_and_hands_over_promptly() {
    let fixture = ExecFixture::new(TTL * 5);
    let first = fixture.exec("first", &[], "touch first; exec sleep 60");
    fixture.wait_for_file("first");
    let second = fixture.exec("second", &[], "touch second; exec sleep 60");
    eventually("the second sees the first", || second.sees_leader("first"));
    let requested_at = boot_time();
    assert_eq!(first.terminate().0, Some(128 + 15));
    fixture.wait_for_file("second");
    assert!(since(requested_at) < fixture.ttl / 2, "{:?}", since(requested_at));
}

/// kuberhealthy#1533: after one loss nobody campaigned again. Here: after each.
#[test]
#[ignore = "tier 2"]
fn work_stops_and_restarts_with_each_voter_outage() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let line = format!("echo $QUORATE_TERM >> terms; {}", heartbeat_command(""));
    let agent = fixture.exec("one", &[], &line);
    for round in 1..=2 {
        eventually("it runs", || {
            fixture.read_file("terms").lines().count() == round && fixture.path("beat.command").exists()
        });
        fixture.voters.stop(0..3);
        fixture.assert_work_ends_within_lease(&agent, &["command"]);
        std::fs::remove_file(fixture.path("beat.command")).unwrap();
        fixture.voters.resume(0..3);
    }
    drop(agent);
    let run = Launch::new("other", fixture.voters.urls().into_iter().take(3), TTL).start();
    eventually("what is left lapses", || run.leads());
    send_signal(run.pid(), Signal::SIGTERM);
    assert_eq!(run.wait_for_exit().0, Some(0));
}
