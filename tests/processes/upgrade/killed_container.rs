//! A standby of the last release, after a restarted container has released its predecessor's lease.

use std::time::Duration;

use quorate_testkit::candidate::{CONTAINER, Launch, Voters, eventually, leader_and_standby};
use quorate_testkit::process::unshare_options;

use super::harness::Program;

/// Longer than the test's timeout, so that waiting for the lease to expire fails the test.
const TTL: Duration = Duration::from_mins(2);

#[test]
#[ignore = "tier 2"]
fn standby_of_last_release_takes_over_and_counts_crash_once() {
    let Some(released) = Program::Last.built() else { return };
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir_in("/dev/shm").unwrap();
    let state_dir = format!("--state-dir={}", directory.path().display());
    let launch = |identity: &str| {
        let exec = |options| Launch::exec(identity, voters.urls(), TTL, options, &["sleep", "600"]);
        let options = [state_dir.as_str(), "--pid-namespace=never"];
        let launch = if identity == "leader" {
            exec(&options).wrapped_in("unshare", &unshare_options(&CONTAINER))
        } else {
            exec(&[]).with_program(released)
        };
        launch.environment("QUORATE_TIMING_FENCE_MARGIN", "500ms")
    };

    let [leader, standby] = leader_and_standby(launch);
    leader.crash();
    let _restarted = launch("leader").start();
    eventually("the standby leads", || standby.leads());
    eventually("it has read the crash", || standby.status()["history"][0]["cutOff"] == "container killed");

    let changes = standby.status()["leaderChanges"].take();
    assert_eq!((changes.as_array().unwrap().len(), &changes[0]["cause"]), (1, &"fault".into()));
    eventually("its metrics count it", || {
        standby.send_request("/metrics").1.matches("\nquorate_churn_timestamp_seconds{").count() == 1
    });
}
