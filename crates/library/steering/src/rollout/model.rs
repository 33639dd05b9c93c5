//! Searches rollouts: the real rules of trials and of who should lead, under a model of Kubernetes and of the voters.
//!
//! Each seed is one run, with good and broken revisions, rollbacks, a rollout during another, restarts of containers,
//! and voters that lose their data. Candidates see each other only through notes, which they read as rarely as they do
//! in the product.

mod one_trial;
mod pod;
mod voters;
mod world;

use std::time::Duration;

use quorate_fakes::deployment::{Behavior, Strategy};

use self::world::World;
use super::TrialTimeout;
use crate::revision::MAX_TRIALS;

/// How many runs are searched, unless `QUORATE_ROLLOUT_SEEDS` gives another number.
const SEEDS: u64 = 60;

const GOOD: Behavior = Behavior::ReadyAfter(Duration::from_secs(2));
const BEHAVIORS: [Behavior; 6] = [
    GOOD,
    Behavior::ReadyAfter(Duration::ZERO),
    Behavior::ReadyAfter(Duration::from_secs(40)),
    Behavior::CrashesAfter(Duration::ZERO),
    Behavior::CrashesAfter(Duration::from_secs(3)),
    Behavior::NeverReady,
];

/// Seeded choices (`SplitMix64`).
struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) >> 33).unwrap_or_default() % limit
    }

    fn seconds_below(&mut self, limit: usize) -> Duration {
        Duration::from_secs(self.below(limit) as u64)
    }
}

/// A Deployment whose first revision works.
fn installed(replicas: usize, strategy: Strategy, seed: u64, trials: u32) -> World {
    let mut world = World::new(replicas, strategy, seed);
    world.options.trials = trials;
    world.roll_out(GOOD);
    world.run(Duration::from_mins(1));
    assert!(world.is_rolled_out() && world.has_ready_work(), "seed {seed}");
    world.handovers = 0;
    world
}

fn all_deployments() -> impl Iterator<Item = World> {
    let kinds = [1, 2, 3, 6]
        .into_iter()
        .flat_map(|replicas| [Strategy::Default, Strategy::LeaderOnly].map(|one| (replicas, one)));
    kinds.zip(0..).map(|((replicas, strategy), seed)| installed(replicas, strategy, seed, 1))
}

#[test]
fn a_good_rollout_has_one_handover_unless_kubernetes_deletes_the_leader_first() {
    for mut world in all_deployments() {
        world.roll_out(GOOD);
        world.run(Duration::from_mins(3));
        assert!(world.is_rolled_out() && world.has_ready_work(), "{world}");
        assert!(world.handovers == 1 || world.has_deleted_leader && world.handovers <= 3, "{world}");
        assert_eq!(world.failed_steps, 0, "{world}");
    }
}

#[test]
#[ignore = "slow"]
fn a_broken_revision_gets_its_trials_and_a_rollback_moves_nothing() {
    let behaviors = [Behavior::CrashesAfter(Duration::ZERO), Behavior::NeverReady];
    for (broken, trials) in [1, MAX_TRIALS].into_iter().flat_map(|trials| behaviors.map(|one| (one, trials)))
    {
        for mut world in all_deployments() {
            world.options.trials = trials;
            world.roll_out(broken);
            world.run(Duration::from_mins(if trials == 1 { 4 } else { 20 }));
            assert!(
                !world.is_rolled_out() && world.has_ready_work() && !world.was_broken_pod_ready,
                "{world}"
            );
            assert_eq!(world.interruptions, trials, "{world}");
            // There and back each time: no other pod of the broken revision gets in between.
            assert!(world.handovers <= 2 * (trials + u32::from(world.has_deleted_leader)), "{world}");
            world.handovers = 0;
            world.roll_back(0);
            world.run(Duration::from_mins(2));
            assert!(world.is_rolled_out() && world.handovers == 0, "{world}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_failed_revision_stands_in_only_until_a_proven_pod_is_back() {
    for mut world in all_deployments() {
        world.roll_out(Behavior::NeverReady);
        world.run(Duration::from_mins(20));
        world.delete_leader();
        world.run(Duration::from_secs(30));
        assert!(world.has_ready_work(), "{world}");
    }
}

#[test]
fn a_start_that_the_last_trial_allows_is_not_interrupted_after_a_failover() {
    let mut world = World::new(3, Strategy::Default, 1);
    world.options.trial_timeout = TrialTimeout::Guessed(Duration::from_mins(2));
    world.roll_out(Behavior::ReadyAfter(Duration::from_mins(6)));
    world.run(Duration::from_mins(7));
    world.delete_leader();
    world.run(Duration::from_mins(7));
    assert!(world.has_ready_work() && world.handovers == 2, "{world}");
}

#[test]
#[ignore = "slow"]
fn a_rollback_to_a_revision_that_has_stopped_working_since_stalls_too() {
    for mut world in all_deployments() {
        world.roll_out(GOOD);
        world.run(Duration::from_mins(5));
        world.behaviors[0] = Behavior::CrashesAfter(Duration::ZERO);
        world.roll_back(0);
        world.run(Duration::from_mins(10));
        assert!(!world.is_rolled_out() && world.has_ready_work() && !world.was_broken_pod_ready, "{world}");
    }
}

#[test]
fn a_rollback_soon_after_a_good_rollout_ends() {
    for mut world in all_deployments() {
        world.roll_out(GOOD);
        world.run(Duration::from_secs(30));
        world.roll_back(0);
        world.run(Duration::from_mins(3));
        assert!(world.is_rolled_out() && world.has_ready_work(), "{world}");
    }
}

#[test]
fn a_start_that_is_too_slow_for_the_first_of_three_trials_gets_more_time() {
    for mut world in all_deployments() {
        world.options.trials = MAX_TRIALS;
        world.roll_out(Behavior::ReadyAfter(Duration::from_secs(200)));
        world.run(Duration::from_mins(12));
        assert!(world.is_rolled_out() && world.has_ready_work(), "{world}");
    }
}

#[test]
fn a_fix_does_not_wait_for_a_first_revision_that_never_gets_ready() {
    let mut world = World::new(3, Strategy::Default, 1);
    world.roll_out(Behavior::NeverReady);
    world.run(Duration::from_secs(10));
    world.roll_out(GOOD);
    world.run(Duration::from_secs(20));
    assert!(world.has_ready_work(), "{world}");
}

#[test]
#[ignore = "slow"]
fn every_run_ends_with_working_work_after_a_bounded_number_of_handovers() {
    let seeds = std::env::var("QUORATE_ROLLOUT_SEEDS").ok().and_then(|text| text.parse().ok());
    for (seed, trials) in (0..seeds.unwrap_or(SEEDS)).zip([1, MAX_TRIALS].into_iter().cycle()) {
        let mut rng = Rng(seed);
        let strategy = [Strategy::Default, Strategy::OneUnavailable, Strategy::LeaderOnly][rng.below(3)];
        let mut world = installed(1 + rng.below(4), strategy, seed, trials);
        let steps = 1 + rng.below(6);
        for _ in 0..steps {
            match rng.below(7) {
                0..=2 => world.roll_out(BEHAVIORS[rng.below(BEHAVIORS.len())]),
                3 => world.roll_back(rng.below(world.behaviors.len())),
                4 => world.kill_container(rng.below(8)),
                5 => world.delete_pod(rng.below(8)),
                _ => world.flush_voters(),
            }
            let limit = [5, 30, 200][rng.below(3)];
            world.run(rng.seconds_below(limit));
        }
        world.run(Duration::from_mins(20));
        // A later step may have cut the only trial short.
        if trials == 1 && steps > 1 && world.wanted_works() && !world.is_rolled_out() {
            assert!(world.has_ready_work() && world.failed_steps > 0, "{world}");
            world.retry();
            world.run(Duration::from_mins(5));
        }
        let handovers = world.handovers;
        world.run(Duration::from_mins(5));
        assert!(!world.was_broken_pod_ready, "{world}");
        assert_eq!(world.is_rolled_out(), world.wanted_works(), "{world}");
        if world.has_good_pod() {
            assert!(world.has_ready_work() && world.handovers == handovers, "{world}");
        }
        // Without good pods the broken ones crash in turn, as they would without Quorate.
        assert!(world.interruptions as usize <= steps * trials as usize, "{world}");
        // With `readiness: leader` no pod is Ready during a trial, so a further rollout may delete any of them.
        let may_lose_good_pods = strategy != Strategy::Default || world.has_disturbed_pods;
        assert!(world.has_good_pod() || may_lose_good_pods, "{world}");
    }
}
