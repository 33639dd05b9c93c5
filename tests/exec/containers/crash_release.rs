//! A container that was killed while it led releases that lease when it restarts. The containers are real PID
//! namespaces, with a state directory on tmpfs.

mod black_box;
mod pod;
mod traps;

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{boot_time, children, count, eventually, since, throughout};

use self::pod::{COSTS_TTL, Pod, RELEASING};
use crate::harness::{quorate_with_long_timeout, send_signal};
use crate::{TTL, VERY_LONG_TTL};

#[test]
fn standby_takes_over_from_restarted_container_and_crash_counts_once() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "killed");
    let leader = pod.start_leader(&[]);
    let standby = Pod::new(&fixture, "standby");
    let standby = standby.start(&[]);
    eventually("the standby sees it", || standby.sees_leader("killed"));
    pod.wait_for_renewal();
    pod.wait_for_renewal();
    assert_eq!(count(&leader.log(), COSTS_TTL), 0);

    leader.crash();
    let killed_at = boot_time();
    let restarted = pod.start(&[]);
    eventually("the standby leads", || standby.leads());
    let outage = since(killed_at);
    assert_eq!(count(&restarted.log(), RELEASING), 1);

    for agent in [&standby, &restarted] {
        eventually("the crash is counted", || agent.status()["leaderChanges"][0]["cause"] == "fault");
        assert_eq!(agent.status()["leaderChanges"].as_array().unwrap().len(), 1);
    }
    assert!(standby.metric("quorate_failover_seconds_count{kind=\"released\"}") < 1.0);
    let reported = standby.metric("quorate_failover_seconds_sum{kind=\"expired\"}");
    assert!(reported >= fixture.margin.as_secs_f64(), "{reported} s for an outage of {outage:?}");

    let history =
        quorate_with_long_timeout(&["history", "--election=orders"], &fixture.voters).output().unwrap();
    let table = String::from_utf8(history.stdout).unwrap();
    assert_eq!(table.matches(" lapsed (container killed) ").count(), 1, "{table}");
    assert_eq!(table.matches("  the leader's container was killed").count(), 1, "{table}");
    assert_eq!(standby.status()["history"][0]["cause"]["kind"], "containerKilled");
    let series = "quorate_churn_cause_timestamp_seconds{cause=\"killed\",";
    eventually("the metrics name the cause", || standby.send_request("/metrics").1.contains(series));
}

/// As after the kubelet's backoff.
#[test]
#[ignore = "tier 2"]
fn container_that_restarts_after_its_lease_has_expired_records_the_kill() {
    let Some(fixture) = pod::fixture(TTL) else { return };
    let pod = Pod::new(&fixture, "killed");
    let leader = pod.start_leader(&[]);
    let standby = Pod::new(&fixture, "standby");
    let standby = standby.start(&[]);
    eventually("the standby sees it", || standby.sees_leader("killed"));
    leader.crash();
    eventually("the cause is unknown", || standby.status()["history"][0]["cause"]["kind"] == "unknown");

    let restarted = pod.start(&[]);
    eventually("the kill is recorded", || fixture.history()[0]["cause"]["kind"] == "containerKilled");
    assert_eq!(count(&restarted.log(), RELEASING), 0);
    let series = "quorate_churn_cause_timestamp_seconds{cause=\"killed\",";
    eventually("the metrics name the cause", || restarted.send_request("/metrics").1.contains(series));
}

#[test]
#[ignore = "tier 2"]
fn stall_until_the_kill_timer_is_not_recorded_as_a_kill() {
    let Some(fixture) = pod::fixture(TTL) else { return };
    let pod = Pod::new(&fixture, "stalled");
    let leader = pod.start_leader(&[]);
    eventually("it has recorded its term", || !fixture.history().is_empty());
    send_signal(children(pod::process_one(&leader))[0], Signal::SIGSTOP);
    let (_, log) = leader.wait_for_exit();
    assert_eq!((count(&log, "the elector was killed by its timer"), pod.note().as_str()), (1, ""), "{log}");

    let _restarted = pod.start(&[]);
    eventually("it has recorded its next term", || fixture.history().len() > 1);
    assert_eq!(fixture.history()[0]["cause"]["kind"], "unknown");
}

#[test]
#[ignore = "tier 2"]
fn lone_container_waits_only_for_noted_margin_and_answers_probes_meanwhile() {
    const MARGIN: Duration = Duration::from_secs(4);
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "alone");
    let leader = pod.launch(&[]).environment("QUORATE_TIMING_FENCE_MARGIN", "4s").start();
    pod.wait_for_renewal();
    leader.crash();

    let restarted_at = boot_time();
    let restarted = pod.launch(&["--log-level=debug"]).without("--log-level").without("info").start();
    assert_eq!(restarted.code("/livez"), 200);
    assert_eq!(count(&restarted.log(), RELEASING), 0, "it answers before it releases");
    eventually("it leads again", || restarted.leads());
    assert!(since(restarted_at) >= MARGIN);
    assert!(!restarted.log().contains("a standby goes first"), "its predecessor is no standby");
}

#[test]
#[ignore = "tier 2"]
fn two_elections_share_state_directory_whatever_their_names() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "both");
    let long = "ü/.".repeat(50);
    let names = [format!("{long}a")[4..].to_owned(), format!("{long}b")[4..].to_owned()];
    let start = || names.each_ref().map(|name| pod.launch(&[]).election(name).start());

    for leader in start() {
        leader.wait_for_log("elected");
        leader.crash();
    }
    for restarted in start() {
        eventually("it leads again", || restarted.leads());
    }
}

#[test]
#[ignore = "tier 2"]
fn container_killed_after_handover_leaves_history_alone() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "former");
    let former = pod.start_leader(&[]);
    former.resign(&["--for=1h"]);
    eventually("the note is erased", || pod.note().is_empty());
    eventually("the ending is stored", || {
        fixture.history().first().is_some_and(|led| led["ended"] == "resigned")
    });
    former.crash();

    let restarted = pod.start(&[]);
    eventually("it leads again", || restarted.leads());
    throughout(fixture.margin * 2, || assert_eq!(count(&restarted.log(), RELEASING), 0));
    assert_eq!(fixture.history()[0]["ended"], "resigned");
}

#[test]
#[ignore = "tier 2"]
fn unusable_state_directory_stops_neither_start_nor_verify() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let directory = pod.directory().display();
    for (preparation, cause) in [
        (
            format!("mount -t tmpfs -o size=4k tmpfs {directory} && echo > {directory}/full"),
            "--state-dir cannot be written: No space left on device",
        ),
        (
            format!("mount -t tmpfs -o ro tmpfs {directory}"),
            "--state-dir cannot be used: Read-only file system",
        ),
    ] {
        let leader = pod.launch_after(&preparation, &[]).start();
        eventually("it leads", || leader.leads());
        let verify = format!("/verify?term={}&forMs=100", leader.term().unwrap());
        eventually("a promise", || leader.code(&verify) == 200);
        pod::assert_says_once(&leader.log(), cause);
        pod::stop(leader);
    }
}
