//! Searches rollouts: the real rules of trials and of who should lead, under a model of Kubernetes and of the
//! voters.
//!
//! Each seed is one run, with good and broken revisions, rollbacks, a rollout during another, restarts of
//! containers, and voters that lose their data. Candidates see each other only through notes, which they read
//! as rarely as they do in the product.

mod cluster;
mod one_trial;
mod pod;
mod voters;

use std::time::Duration;

use quorate_fakes::deployment::{Behavior, Strategy};

use self::cluster::ClusterModel;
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
fn healthy_deployment(replicas: usize, strategy: Strategy, seed: u64, trials: u32) -> ClusterModel {
    let mut model = ClusterModel::new(replicas, strategy, seed);
    model.options.trials = trials;
    model.roll_out(GOOD);
    model.run(Duration::from_mins(1));
    assert!(model.is_rolled_out() && model.has_ready_work(), "seed {seed}");
    model.handovers = 0;
    model
}

fn all_deployments() -> impl Iterator<Item = ClusterModel> {
    let kinds = [1, 2, 3, 6]
        .into_iter()
        .flat_map(|replicas| [Strategy::Default, Strategy::LeaderOnly].map(|one| (replicas, one)));
    kinds.zip(0..).map(|((replicas, strategy), seed)| healthy_deployment(replicas, strategy, seed, 1))
}

#[test]
fn good_rollout_hands_over_once_unless_leader_is_deleted() {
    for mut model in all_deployments() {
        model.roll_out(GOOD);
        model.run(Duration::from_mins(3));
        assert!(model.is_rolled_out() && model.has_ready_work(), "{model}");
        assert!(model.handovers == 1 || model.has_deleted_leader && model.handovers <= 3, "{model}");
        assert_eq!(model.failed_steps, 0, "{model}");
    }
}

#[test]
#[ignore = "tier 2"]
fn broken_revision_exhausts_trials_and_rolls_back_without_handover() {
    let behaviors = [Behavior::CrashesAfter(Duration::ZERO), Behavior::NeverReady];
    for (broken, trials) in [1, MAX_TRIALS].into_iter().flat_map(|trials| behaviors.map(|one| (one, trials)))
    {
        for mut model in all_deployments() {
            model.options.trials = trials;
            model.roll_out(broken);
            model.run(Duration::from_mins(if trials == 1 { 4 } else { 20 }));
            assert!(
                !model.is_rolled_out() && model.has_ready_work() && !model.was_broken_pod_ready,
                "{model}"
            );
            assert_eq!(model.interruptions, trials, "{model}");
            // There and back each time: no other pod of the broken revision gets in between.
            assert!(model.handovers <= 2 * (trials + u32::from(model.has_deleted_leader)), "{model}");
            model.handovers = 0;
            model.roll_back(0);
            model.run(Duration::from_mins(2));
            assert!(model.is_rolled_out() && model.handovers == 0, "{model}");
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn failed_revision_leads_only_until_proven_pod_returns() {
    for mut model in all_deployments() {
        model.roll_out(Behavior::NeverReady);
        model.run(Duration::from_mins(20));
        model.delete_leader();
        model.run(Duration::from_secs(30));
        assert!(model.has_ready_work(), "{model}");
    }
}

#[test]
fn new_leader_gets_as_much_startup_time_as_last_trial_needed() {
    let mut model = ClusterModel::new(3, Strategy::Default, 1);
    model.options.trial_timeout = TrialTimeout::Guessed(Duration::from_mins(2));
    model.roll_out(Behavior::ReadyAfter(Duration::from_mins(6)));
    model.run(Duration::from_mins(7));
    model.delete_leader();
    model.run(Duration::from_mins(7));
    assert!(model.has_ready_work() && model.handovers == 2, "{model}");
}

#[test]
#[ignore = "tier 2"]
fn rollback_to_now_broken_revision_stalls() {
    for mut model in all_deployments() {
        model.roll_out(GOOD);
        model.run(Duration::from_mins(5));
        model.behaviors[0] = Behavior::CrashesAfter(Duration::ZERO);
        model.roll_back(0);
        model.run(Duration::from_mins(10));
        assert!(!model.is_rolled_out() && model.has_ready_work() && !model.was_broken_pod_ready, "{model}");
    }
}

#[test]
fn quick_rollback_after_good_rollout_completes() {
    for mut model in all_deployments() {
        model.roll_out(GOOD);
        model.run(Duration::from_secs(30));
        model.roll_back(0);
        model.run(Duration::from_mins(3));
        assert!(model.is_rolled_out() && model.has_ready_work(), "{model}");
    }
}

#[test]
fn slow_start_gets_longer_timeout_in_later_trials() {
    for mut model in all_deployments() {
        model.options.trials = MAX_TRIALS;
        model.roll_out(Behavior::ReadyAfter(Duration::from_secs(200)));
        model.run(Duration::from_mins(12));
        assert!(model.is_rolled_out() && model.has_ready_work(), "{model}");
    }
}

#[test]
fn fixed_revision_promptly_replaces_unready_first_revision() {
    let mut model = ClusterModel::new(3, Strategy::Default, 1);
    model.roll_out(Behavior::NeverReady);
    model.run(Duration::from_secs(10));
    model.roll_out(GOOD);
    model.run(Duration::from_secs(20));
    assert!(model.has_ready_work(), "{model}");
}

#[test]
#[ignore = "tier 2"]
fn random_rollouts_converge_with_bounded_handovers() {
    let seeds = std::env::var("QUORATE_ROLLOUT_SEEDS").ok().and_then(|text| text.parse().ok());
    for (seed, trials) in (0..seeds.unwrap_or(SEEDS)).zip([1, MAX_TRIALS].into_iter().cycle()) {
        let mut rng = Rng(seed);
        let strategy = [Strategy::Default, Strategy::OneUnavailable, Strategy::LeaderOnly][rng.below(3)];
        let mut model = healthy_deployment(1 + rng.below(4), strategy, seed, trials);

        let steps = 1 + rng.below(6);
        for _ in 0..steps {
            match rng.below(7) {
                0..=2 => model.roll_out(BEHAVIORS[rng.below(BEHAVIORS.len())]),
                3 => model.roll_back(rng.below(model.behaviors.len())),
                4 => model.kill_container(rng.below(8)),
                5 => model.delete_pod(rng.below(8)),
                _ => model.flush_voters(),
            }
            let limit = [5, 30, 200][rng.below(3)];
            model.run(rng.seconds_below(limit));
        }

        model.run(Duration::from_mins(20));
        // A later step may have cut the only trial short.
        if trials == 1 && steps > 1 && model.desired_revision_works() && !model.is_rolled_out() {
            assert!(model.has_ready_work() && model.failed_steps > 0, "{model}");
            model.retry();
            model.run(Duration::from_mins(5));
        }

        let handovers = model.handovers;
        model.run(Duration::from_mins(5));

        assert!(!model.was_broken_pod_ready, "{model}");
        assert_eq!(model.is_rolled_out(), model.desired_revision_works(), "{model}");
        if model.has_good_pod() {
            assert!(model.has_ready_work() && model.handovers == handovers, "{model}");
        }
        // Without good pods the broken ones crash in turn, as they would without Quorate.
        assert!(model.interruptions as usize <= steps * trials as usize, "{model}");
        // With `readiness: leader` no pod is Ready during a trial, so a further rollout may delete any of
        // them.
        let may_lose_good_pods = strategy != Strategy::Default || model.has_disturbed_pods;
        assert!(model.has_good_pod() || may_lose_good_pods, "{model}");
    }
}
