//! The default of one trial: when there is another, how long it lasts, and who knows its verdict.

use std::time::Duration;

use quorate_fakes::deployment::{Behavior, Strategy};
use quorate_runtime::FailureCause;

use super::world::World;
use super::{GOOD, all_deployments};
use crate::revision::{MAX_TRIALS, RevisionStanding};
use crate::rollout::TrialTimeout;

const MINUTE: Duration = Duration::from_mins(1);
const CRASHES: Behavior = Behavior::CrashesAfter(Duration::ZERO);

fn ready_after(seconds: u64) -> Behavior {
    Behavior::ReadyAfter(Duration::from_secs(seconds))
}

/// A Deployment whose proven work takes so long to get ready.
fn proven(start_s: u64) -> World {
    let mut world = World::new(3, Strategy::Default, 1);
    world.roll_out(ready_after(start_s));
    world.run(Duration::from_secs(start_s) + MINUTE);
    world.handovers = 0;
    world
}

#[test]
fn a_broken_release_stops_the_old_work_once_for_each_trial() {
    for trials in [1, 2] {
        let mut world = proven(2);
        world.options.trials = trials;
        world.roll_out(CRASHES);
        world.run(MINUTE * 15);
        assert!(world.has_ready_work() && world.handovers == 2 * trials, "{world}");
    }
}

#[test]
fn a_trial_in_which_the_pod_never_led_is_repeated_at_most_twice() {
    for (trials, lost, is_rolled_out) in [(1, 1, true), (1, 2, true), (1, 3, false), (MAX_TRIALS, 3, false)] {
        for mut world in all_deployments().step_by(3) {
            world.options.trials = trials;
            world.lost_requests = lost;
            world.roll_out(GOOD);
            world.run(MINUTE * 6);
            assert_eq!(world.is_rolled_out(), is_rolled_out, "{lost} lost: {world}");
            assert_eq!(world.failed_steps == 0, is_rolled_out, "{lost} lost: {world}");
        }
    }
}

#[test]
fn a_missed_trial_adds_neither_a_real_one_nor_time() {
    let mut world = proven(2);
    world.lost_requests = 1;
    world.roll_out(Behavior::NeverReady);
    world.run(MINUTE * 10);
    assert_eq!((world.handovers, world.cause()), (2, Some(FailureCause::Timeout { seconds: 60 })), "{world}");
}

#[test]
fn a_trial_counts_if_its_container_is_killed() {
    let mut world = proven(2);
    world.roll_out(Behavior::NeverReady);
    world.run(MINUTE / 2);
    world.kill_leader();
    world.run(MINUTE * 10);
    assert!(world.has_ready_work() && world.handovers == 2 && world.failed_steps > 0, "{world}");
}

#[test]
#[ignore = "slow"]
fn the_timeout_follows_the_proven_start_and_doubles_on_request_unless_it_is_explicit() {
    for (trials, timeout, start_s, expected) in [
        (1, TrialTimeout::Guessed(MINUTE), Some(2), [60, 120, 240]),
        (1, TrialTimeout::Guessed(MINUTE), Some(50), [100, 200, 400]),
        (1, TrialTimeout::Guessed(MINUTE), None, [240, 480, 960]),
        (1, TrialTimeout::Probed(MINUTE), Some(50), [100, 200, 400]),
        (1, TrialTimeout::Probed(MINUTE), None, [60, 120, 240]),
        (1, TrialTimeout::Explicit(MINUTE), Some(50), [60, 60, 60]),
        (1, TrialTimeout::Explicit(MINUTE), None, [60, 60, 60]),
        (MAX_TRIALS, TrialTimeout::Guessed(MINUTE), Some(50), [240, 240, 240]),
    ] {
        let mut world = proven(start_s.unwrap_or(2));
        world.options.trials = trials;
        world.options.trial_timeout = timeout;
        world.options.publishes_start = start_s.is_some();
        world.run(MINUTE);
        world.roll_out(Behavior::NeverReady);
        for seconds in expected {
            world.run(Duration::from_secs(seconds * u64::from(trials)) + MINUTE);
            assert_eq!(world.cause(), Some(FailureCause::Timeout { seconds }), "{timeout:?}: {world}");
            assert!(world.has_ready_work(), "{world}");
            world.retry();
        }
    }
}

#[test]
fn a_slow_starter_rolls_out_and_fails_over_even_if_the_old_leader_is_deleted_first() {
    let mut world = proven(400);
    world.delete_leader();
    world.roll_out(ready_after(700));
    world.run(MINUTE * 14);
    assert!(world.is_rolled_out() && world.has_ready_work(), "{world}");
    world.handovers = 0;
    world.delete_leader();
    world.run(MINUTE * 13);
    assert!(world.has_ready_work() && world.handovers == 1, "{world}");
}

#[test]
fn a_failed_revision_does_not_interrupt_the_usual_slow_start_of_the_old_work() {
    let mut world = proven(200);
    world.roll_out(CRASHES);
    world.run(MINUTE * 4);
    assert!(world.has_ready_work() && world.handovers == 2, "{world}");
}

#[test]
fn a_verdict_outlives_its_pods_and_the_data_of_the_voters_until_the_revision_is_forgotten() {
    let mut world = proven(2);
    world.roll_out(CRASHES);
    world.run(MINUTE);
    assert_eq!(world.absent_revisions(), []);
    world.roll_back(0);
    world.flush_voters();
    world.run(MINUTE * 6);
    let verdicts: Vec<_> = world.absent_revisions().iter().map(|one| (one.standing, one.cause)).collect();
    assert_eq!(verdicts, [(RevisionStanding::Failed, Some(FailureCause::Exit { code: 1 }))], "{world}");
    world.run(MINUTE * 6);
    assert!(!world.has_reports(), "{world}");
}

#[test]
fn a_trial_on_request_that_succeeds_ends_the_verdict() {
    let mut world = proven(2);
    world.roll_out(ready_after(90));
    world.run(MINUTE * 5);
    assert!(!world.is_rolled_out(), "{world}");
    world.retry();
    world.run(MINUTE * 3);
    assert!(world.is_rolled_out() && !world.has_reports(), "{world}");
}
