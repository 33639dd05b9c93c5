//! The default of one trial: when there is another, how long it lasts, and who knows its verdict.

use std::time::Duration;

use quorate_fakes::deployment::{Behavior, Strategy};
use quorate_runtime::FailureCause;

use super::cluster::ClusterModel;
use super::{GOOD, all_deployments};
use crate::revision::{MAX_TRIALS, RevisionStanding};
use crate::rollout::TrialTimeout;

const MINUTE: Duration = Duration::from_mins(1);
const CRASHES: Behavior = Behavior::CrashesAfter(Duration::ZERO);

fn ready_after(seconds: u64) -> Behavior {
    Behavior::ReadyAfter(Duration::from_secs(seconds))
}

/// A Deployment whose proven work takes so long to get ready.
fn proven_deployment(start_s: u64) -> ClusterModel {
    let mut model = ClusterModel::new(3, Strategy::Default, 1);
    model.roll_out(ready_after(start_s));
    model.run(Duration::from_secs(start_s) + MINUTE);
    model.handovers = 0;
    model
}

#[test]
fn broken_revision_interrupts_old_work_once_per_trial() {
    for trials in [1, 2] {
        let mut model = proven_deployment(2);
        model.options.trials = trials;
        model.roll_out(CRASHES);
        model.run(MINUTE * 15);
        assert!(model.has_ready_work() && model.handovers == 2 * trials, "{model}");
    }
}

#[test]
fn lost_trial_request_is_retried_at_most_twice() {
    for (trials, lost, is_rolled_out) in [(1, 1, true), (1, 2, true), (1, 3, false), (MAX_TRIALS, 3, false)] {
        for mut model in all_deployments().step_by(3) {
            model.options.trials = trials;
            model.lost_requests = lost;
            model.roll_out(GOOD);
            model.run(MINUTE * 6);
            assert_eq!(model.is_rolled_out(), is_rolled_out, "{lost} lost: {model}");
            assert_eq!(model.failed_steps == 0, is_rolled_out, "{lost} lost: {model}");
        }
    }
}

#[test]
fn lost_trial_request_gives_revision_no_extra_trial_or_time() {
    let mut model = proven_deployment(2);
    model.lost_requests = 1;
    model.roll_out(Behavior::NeverReady);
    model.run(MINUTE * 10);
    assert_eq!((model.handovers, model.cause()), (2, Some(FailureCause::Timeout { seconds: 60 })), "{model}");
}

#[test]
fn killed_container_uses_up_trial() {
    let mut model = proven_deployment(2);
    model.roll_out(Behavior::NeverReady);
    model.run(MINUTE / 2);
    model.kill_leader();
    model.run(MINUTE * 10);
    assert!(model.has_ready_work() && model.handovers == 2 && model.failed_steps > 0, "{model}");
}

#[test]
#[ignore = "tier 2"]
fn trial_timeout_adapts_and_doubles_on_retry_unless_explicit() {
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
        let mut model = proven_deployment(start_s.unwrap_or(2));
        model.options.trials = trials;
        model.options.trial_timeout = timeout;
        model.options.publishes_start = start_s.is_some();
        model.run(MINUTE);
        model.roll_out(Behavior::NeverReady);

        for seconds in expected {
            model.run(Duration::from_secs(seconds * u64::from(trials)) + MINUTE);
            assert_eq!(model.cause(), Some(FailureCause::Timeout { seconds }), "{timeout:?}: {model}");
            assert!(model.has_ready_work(), "{model}");
            model.retry();
        }
    }
}

#[test]
fn slow_starting_revision_survives_leader_deletions() {
    let mut model = proven_deployment(400);
    model.delete_leader();
    model.roll_out(ready_after(700));
    model.run(MINUTE * 14);
    assert!(model.is_rolled_out() && model.has_ready_work(), "{model}");
    model.handovers = 0;
    model.delete_leader();
    model.run(MINUTE * 13);
    assert!(model.has_ready_work() && model.handovers == 1, "{model}");
}

#[test]
fn failed_revision_does_not_interrupt_slow_startup_of_proven_revision() {
    let mut model = proven_deployment(200);
    model.roll_out(CRASHES);
    model.run(MINUTE * 4);
    assert!(model.has_ready_work() && model.handovers == 2, "{model}");
}

#[test]
fn trial_failure_survives_rollback_and_data_loss_until_expiry() {
    let mut model = proven_deployment(2);
    model.roll_out(CRASHES);
    model.run(MINUTE);
    assert_eq!(model.absent_revisions(), []);
    model.roll_back(0);
    model.flush_voters();
    model.run(MINUTE * 6);
    let verdicts: Vec<_> = model.absent_revisions().iter().map(|one| (one.standing, one.cause)).collect();
    assert_eq!(verdicts, [(RevisionStanding::Failed, Some(FailureCause::Exit { code: 1 }))], "{model}");
    model.run(MINUTE * 6);
    assert!(!model.has_reports(), "{model}");
}

#[test]
fn successful_manual_retry_clears_trial_failure() {
    let mut model = proven_deployment(2);
    model.roll_out(ready_after(90));
    model.run(MINUTE * 5);
    assert!(!model.is_rolled_out(), "{model}");
    model.retry();
    model.run(MINUTE * 3);
    assert!(model.is_rolled_out() && !model.has_reports(), "{model}");
}
