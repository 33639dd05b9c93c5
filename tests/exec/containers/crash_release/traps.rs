//! Set-ups in which a release would not be safe, so that the lease has to expire.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use quorate_testkit::candidate::{Agent, CONTAINER, children, count, eventually, send, throughout};
use quorate_testkit::not_tested;

use super::pod::{self, Pod, RELEASING};
use crate::VERY_LONG_TTL;
use crate::harness::{ExecFixture, send_signal};

/// Asserts that a container which has just started leaves the present lease alone.
fn assert_waits(fixture: &ExecFixture, container: &Agent) {
    eventually("it sees the lease", || container.status()["leader"].is_object());
    throughout(fixture.margin + Duration::from_secs(1), || {
        assert_eq!(count(&container.log(), RELEASING), 0);
    });
    assert!(!container.leads() && fixture.voters_held() == 3);
}

/// Kills a leader, and asserts that the pod's next container waits, as the leader's log has announced.
fn assert_crash_costs_ttl(fixture: &ExecFixture, pod: &Pod<'_>, leader: Agent, cause: &str) {
    let log = leader.log();
    leader.crash();
    assert_waits(fixture, &pod.start(&[]));
    pod::assert_says_once(&log, cause);
}

/// Kills a leader with these options. Its successor has no options that would keep it from releasing.
fn assert_no_release_after(options: &[&str], cause: &str) {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    assert_crash_costs_ttl(&fixture, &pod, pod.start_leader(options), cause);
}

#[test]
#[ignore = "tier 2"]
fn flag_keeps_wait_for_expiry() {
    assert_no_release_after(&["--crash-release=never"], "--crash-release is never");
}

#[test]
#[ignore = "tier 2"]
fn job_and_hold_outlast_container() {
    for option in ["--once", "--acquire-timeout=1m", "--on-exit=exit", "--hold-at-least=1m"] {
        assert_no_release_after(&[option], "the command is a job");
    }
}

#[test]
#[ignore = "tier 2"]
fn release_does_not_overtake_demotion() {
    assert_no_release_after(&["--promote=true", "--demote=true"], "must be demoted first");
}

#[test]
#[ignore = "tier 2"]
fn deadline_in_status_file_outlasts_container() {
    let directory = tempfile::tempdir().unwrap();
    let option = format!("--status-file={}/status", directory.path().display());
    assert_no_release_after(&[&option], "statusFile");
}

#[test]
#[ignore = "tier 2"]
fn sets_and_slots_note_nothing() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    for launch in [pod.launch(&["--limit=2"]), pod.launch(&[]).election("shard-{0..1}")] {
        let container = launch.start();
        assert_eq!(fs::read_dir(pod.directory()).unwrap().count(), 0);
        pod::assert_says_once(&container.log(), "several elections");
    }
}

#[test]
#[ignore = "tier 2"]
fn state_directory_on_disk_is_not_used() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let disk = Path::new(env!("CARGO_TARGET_TMPDIR"));
    if statfs(disk).unwrap().filesystem_type() == TMPFS_MAGIC {
        return not_tested("a state directory on disk: build outside of tmpfs");
    }
    let pod = Pod::below(disk, &fixture, "one");
    assert_crash_costs_ttl(&fixture, &pod, pod.start_leader(&[]), "not on tmpfs");
}

/// Below an init, or with a PID namespace that others share, the work can outlive guardian and elector.
#[test]
#[ignore = "tier 2"]
fn work_below_another_process_one_keeps_lease() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let below_init = pod.launch_on_host(&[]).wrapped_in("sh", &["-c", "\"$@\" & sleep 600", "sh"]);
    let leader = below_init.wrapped_in("unshare", &CONTAINER).start();
    pod::wait_for_work(&fixture);

    let mut below = children(pod::process_one(&leader)).into_iter();
    let guardian = below.find(|&child| !children(child).is_empty()).unwrap();
    let elector = children(guardian)[0];
    for (process, signal) in
        [(guardian, Signal::SIGSTOP), (elector, Signal::SIGKILL), (guardian, Signal::SIGKILL)]
    {
        send_signal(process, signal);
    }
    assert_waits(&fixture, &pod.start(&[]));
    pod::assert_says_once(&leader.log(), "not process 1");
}

#[test]
#[ignore = "tier 2"]
fn twin_that_leads_keeps_lease_when_earlier_container_restarts() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let earlier = pod.start_leader(&[]);
    let twin = pod.start(&[]);
    earlier.resign(&["--for=1h"]);
    eventually("the twin leads", || twin.leads() && twin.holds(3));
    let term = twin.term();
    // A renewal would bring back a note that the earlier container has erased.
    throughout(Duration::from_secs(1), || assert_eq!(twin.term(), term));

    earlier.crash();
    assert_waits(&fixture, &pod.start(&[]));
    twin.assert_still_leads(term);
    pod::assert_says_once(&twin.log(), "another process uses --state-dir");
}

/// The guardian has not killed the work yet.
#[test]
#[ignore = "tier 2"]
fn dead_elector_with_starved_guardian_keeps_lease() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let leader = pod.start_leader(&[]);
    let guardian = pod::process_one(&leader);
    let elector = children(guardian)[0];
    send_signal(guardian, Signal::SIGSTOP);
    send_signal(elector, Signal::SIGKILL);
    assert_waits(&fixture, &pod.start(&[]));
    leader.crash();
}

/// Linux frees the lock of process 1 before it kills the elector. The test holds the elector's lock in its
/// place, because that moment cannot be stretched.
#[test]
#[ignore = "tier 2"]
fn elector_that_outlives_guardian_keeps_lease() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    pod.start_leader(&[]).crash();
    let file = File::open(pod.note_path()).unwrap();
    file.lock().unwrap();
    assert_waits(&fixture, &pod.start(&[]));
}

#[test]
#[ignore = "tier 2"]
fn copied_directory_proves_nothing() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let leader = pod.start_leader(&[]);
    let term = leader.term();
    assert_waits(&fixture, &pod.copy("copy").start(&[]));
    leader.assert_still_leads(term);
}

/// Each sandbox of gVisor has its own boot id, and its own locks.
#[test]
#[ignore = "tier 2"]
fn note_of_another_boot_proves_nothing() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    pod.start_leader(&[]).crash();
    fs::write(fixture.path("boot_id"), "11111111-2222-4333-8444-555555555555\n").unwrap();
    let other_boot = format!("mount --bind {} /proc/sys/kernel/random/boot_id", fixture.file("boot_id"));
    assert_waits(&fixture, &pod.launch_after(&other_boot, &[]).start());
}

#[test]
#[ignore = "tier 2"]
fn damaged_note_means_waiting() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    pod.start_leader(&[]).crash();
    // The margin loses its last digit.
    let note = pod.note();
    fs::write(pod.note_path(), &note[..note.trim_end().len() - 1]).unwrap();
    let restarted = pod.start(&[]);
    assert_waits(&fixture, &restarted);
    assert_eq!(count(&restarted.log(), "the note of the previous container is damaged"), 1);
}

#[test]
#[ignore = "tier 2"]
fn promise_of_verify_outlasts_container_and_restored_backup() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "one");
    let leader = pod.start_leader(&[]);
    let verify = |query: &str| {
        let path = format!("/verify?term={}{query}", leader.term().unwrap());
        eventually("a confirmation", || leader.code(&path) == 200);
    };
    verify("&forMs=0");
    let backup = pod.note();
    assert!(!backup.is_empty(), "nothing is promised yet");

    verify("");
    verify("");
    pod::assert_says_once(&leader.log(), "/verify");
    leader.crash();
    fs::write(pod.note_path(), backup).unwrap();
    assert_waits(&fixture, &pod.start(&[]));
}

/// The client connects to a standby, and gets the deadlines of a later leadership.
#[test]
#[ignore = "tier 2"]
fn deadlines_of_watch_outlast_container() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let (first, pod) = (Pod::new(&fixture, "first"), Pod::new(&fixture, "watched"));
    let first = first.start_leader(&[]);
    let watched = pod.start(&[]);
    let mut events = send(watched.address, "/watch").unwrap();
    events.read_exact(&mut [0]).unwrap();

    pod::stop(first);
    eventually("it leads", || watched.leads() && watched.holds(3));
    assert_crash_costs_ttl(&fixture, &pod, watched, "/watch");
}

#[test]
#[ignore = "tier 2"]
fn promise_of_leaderz_outlasts_container() {
    let Some(fixture) = pod::fixture(VERY_LONG_TTL) else { return };
    let pod = Pod::new(&fixture, "asked");
    let leader = pod.start_leader(&[]);
    assert_eq!(leader.code("/leaderz"), 200);
    assert_crash_costs_ttl(&fixture, &pod, leader, "forMs=0");
}
