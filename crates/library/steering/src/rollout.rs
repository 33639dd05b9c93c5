//! Rollouts: a new revision has to show that its work gets ready before its pods are Ready
//! (docs/kubernetes/rollouts.md).
//!
//! A standby runs no work, so Kubernetes cannot tell a broken revision from a good one. One candidate of a
//! new revision therefore asks for a switchover to itself: the *trial*. Work that stays ready *proves* the
//! revision.
//!
//! Rollouts decide only who campaigns and who is Ready, so they cannot make two leaders. [`Rollout`] is pure:
//! the test `model` runs it against a model of a Deployment.

mod last_pod;
#[cfg(test)]
mod model;
mod own_trial;
mod peers;
mod timeouts;
mod trials;

use std::path::PathBuf;
use std::time::Duration;

use quorate_proto::{Moment, Term};
use quorate_runtime::{CandidateInfo, FailureCause, Leader, WorkResults, WorkState};

use self::peers::Peers;
pub use self::timeouts::TrialTimeout;
use self::timeouts::seconds_rounded_up;
use self::trials::Trials;
use crate::operator_requests::SwitchoverCause;
use crate::revision::ledger::Ledger;
use crate::revision::reports::TrialReports;
use crate::revision::{MAX_TRIALS, RevisionNote};
use crate::roster::CandidateStatus;
use crate::roster::cluster_fingerprint::InCluster;
use crate::roster::work::OwnWork;

/// How often the timeout for unready work doubles at most, once for each consecutive handover.
const MAX_UNREADY_DOUBLINGS: u32 = 4;

/// The rules for moving work to another candidate because it is unready or on trial.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct WorkPolicy {
    /// The revision of this candidate; `None`: there are no trials.
    pub revision: Option<Revision>,
    /// Whether the work has a probe or hook that says when it is ready.
    pub has_readiness: bool,
    /// Whether the work has to pass a health check before it is ready.
    pub has_health_check: bool,
    /// Whether the work has to pass its liveness probe to prove a revision, because it has no readiness probe.
    pub is_proven_by_liveness: bool,
    /// How long work on trial may take to get ready, while a proven candidate can take over.
    pub trial_timeout: TrialTimeout,
    /// How long work may stay unready, while a proven candidate can take over. `None`: for ever.
    pub unready_timeout: Option<Duration>,
    /// The elections are the slots of one name, and a candidate leads at most one of them.
    pub has_slots: bool,
}

/// One version of a workload's pod template.
#[derive(Clone, Debug)]
pub struct Revision {
    /// The workload that the revision belongs to, as `NAMESPACE/KIND/NAME`.
    pub workload: String,
    /// The name that distinguishes this revision from the workload's others.
    pub name: String,
    /// How long work must be ready to prove the revision.
    pub min_ready: Duration,
    /// How often the revision may interrupt ready work for a trial, from 1 to [`MAX_TRIALS`].
    pub trials: u32,
    /// Only the leader is Ready, so a rollout cannot go on without a trial.
    pub needs_trial: bool,
    /// The revision's pods have a set of elections.
    pub has_set: bool,
    /// The directory that keeps the results of trials across restarts.
    pub state_dir: Option<PathBuf>,
    /// The pod's view of its cluster; `None` outside Kubernetes.
    pub in_cluster: Option<InCluster>,
}

/// An election that another candidate leads, or nobody.
#[derive(Clone, Debug)]
pub(crate) struct OtherElection<'a> {
    pub(crate) election: &'a str,
    pub(crate) leader: Option<Leader>,
    /// How long this candidate has seen the current leader.
    pub(crate) led_for: Duration,
    /// The current leader has missed a renewal.
    pub(crate) is_leader_late: bool,
    /// The election is paused, or this candidate is inert in it.
    pub(crate) is_paused_or_inert: bool,
    /// A switchover of this election is under way.
    pub(crate) has_switchover: bool,
}

/// What a candidate knows at one instant, after it has read the other candidates' statuses and the operator
/// requests.
#[derive(Clone, Copy)]
pub(crate) struct RolloutInputs<'a> {
    pub(crate) now: Moment,
    pub(crate) me: &'a CandidateStatus,
    /// The other candidates, the most recently updated first.
    pub(crate) others: &'a [&'a CandidateStatus],
    pub(crate) own_work: &'a [OwnWork<'a>],
    /// May be left empty unless [`Rollout::watches_leaders`].
    pub(crate) other_elections: &'a [OtherElection<'a>],
    /// How this candidate's work has ended since the last step.
    pub(crate) results: WorkResults,
    /// The term that an operator's switchover to this candidate is to end, while there is one.
    pub(crate) requested_term: Option<Term>,
}

/// A switchover that this candidate asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlannedSwitchover {
    pub(crate) election: String,
    /// The leadership that is to end.
    pub(crate) term: Term,
    pub(crate) to: CandidateStatus,
    pub(crate) cause: SwitchoverCause,
}

/// Decides when unready work or a trial causes a handover, and tracks the standing of this revision.
#[derive(Debug)]
pub(crate) struct Rollout {
    policy: WorkPolicy,
    trials: Option<Trials>,
    /// Handovers of unready work since work last stayed ready at this candidate.
    unready_handovers: u32,
    last_unready_handover: Moment,
}

impl Rollout {
    /// Resumes from the `ledger` and `reports` that an earlier process of this pod has saved.
    pub(crate) fn new(
        policy: WorkPolicy,
        info: &CandidateInfo,
        ledger: Ledger,
        reports: TrialReports,
        now: Moment,
    ) -> Self {
        let trials = Trials::new(&policy, info, ledger, reports, now);
        Self { policy, trials, unready_handovers: 0, last_unready_handover: now }
    }

    /// What this candidate publishes about its revision.
    pub(crate) fn note(&self) -> Option<RevisionNote> {
        self.trials.as_ref().map(Trials::note)
    }

    pub(crate) fn ledger(&self) -> Option<&Ledger> {
        self.trials.as_ref().map(Trials::ledger)
    }

    pub(crate) fn reports(&self) -> Option<&TrialReports> {
        self.trials.as_ref().map(Trials::reports)
    }

    /// Whether this candidate yields to candidates of a proven revision, and takes no share of a set.
    pub(crate) fn yields_to_proven_revision(&self) -> bool {
        self.trials.as_ref().is_some_and(Trials::yields_to_proven_revision)
    }

    /// Whether a leadership that began as a trial still has to stay with this candidate.
    pub(crate) fn keeps_trial_leadership(&self, now: Moment) -> bool {
        self.trials.as_ref().is_some_and(|trials| trials.keeps_trial_leadership(now))
    }

    /// Whether the next step needs [`RolloutInputs::other_elections`].
    pub(crate) fn watches_leaders(&self) -> bool {
        self.trials.as_ref().is_some_and(Trials::watches_leaders)
    }

    /// Why the last step has asked for no trial, for the debug log.
    pub(crate) fn no_trial_reason(&self) -> Option<&'static str> {
        self.trials.as_ref()?.no_trial_reason()
    }

    pub(crate) fn is_unproven(&self) -> bool {
        self.trials.as_ref().is_some_and(|trials| !trials.is_proven())
    }

    /// Returns the switchover to request, if any. A trial counts from now, so publish [`Self::note`] first.
    pub(crate) fn step(&mut self, facts: &RolloutInputs<'_>) -> Option<PlannedSwitchover> {
        let trial = self.trials.as_mut().and_then(|trials| trials.step(facts));
        trial.or_else(|| self.hand_over_unready_work(facts))
    }

    /// The time that work on trial has to get ready.
    pub(crate) fn trial_timeout(&self) -> Duration {
        self.trials.as_ref().map_or(Duration::MAX, Trials::trial_timeout)
    }

    /// Hands over work that has not been ready for too long, if a proven candidate can take it.
    fn hand_over_unready_work(&mut self, facts: &RolloutInputs<'_>) -> Option<PlannedSwitchover> {
        let trial_timeout = self.trial_timeout();
        let WorkPolicy { has_readiness, has_health_check, has_slots, .. } = self.policy;
        let unready_timeout = self.policy.unready_timeout.unwrap_or(Duration::MAX);
        // After a failover, allow the work at least as much time to start as in a trial.
        let start_timeout = unready_timeout
            .max(self.policy.trial_timeout.for_attempt(MAX_TRIALS))
            .max(self.trials.as_ref().map_or(Duration::ZERO, |trials| trials.timeouts().for_failover()));
        let is_exhausted = self.trials.as_ref().is_some_and(Trials::is_exhausted);

        let backoff_factor = 1 << self.unready_handovers.min(MAX_UNREADY_DOUBLINGS);
        let has_lasted = |work: &OwnWork<'_>| work.is_ready() && work.state_for >= unready_timeout;
        if !facts.own_work.is_empty() && facts.own_work.iter().all(has_lasted) {
            self.unready_handovers = 0;
        }

        let is_on_trial = self.is_unproven();
        let since_handover = facts.now.observer_elapsed(self.last_unready_handover);
        let is_overdue = |work: &&OwnWork<'_>| {
            let timeout = match work.state {
                Some(WorkState::Starting | WorkState::Unready) if is_on_trial => {
                    // A failed revision that has won an election only stands in until a proven candidate is
                    // back.
                    return work.led_for >= trial_timeout || is_exhausted && !work.is_switchover_target;
                }
                Some(WorkState::Starting) if has_readiness || has_health_check => start_timeout,
                Some(WorkState::Unready) => unready_timeout,
                _ => return false,
            };
            // Counting from the last handover moves the elections of a set one at a time.
            work.state_for.min(since_handover) >= timeout.saturating_mul(backoff_factor)
        };

        let work = facts.own_work.iter().filter(|work| !work.has_switchover).find(is_overdue)?;
        let peers = self.trials.as_ref().map(Trials::peers);
        let to = Peers::successor(peers, facts.others, has_slots)?.clone();

        if !is_on_trial {
            self.unready_handovers += 1;
            self.last_unready_handover = facts.now;
        } else if work.led_for >= trial_timeout
            && let Some(trials) = &mut self.trials
        {
            trials.record_cause(facts, FailureCause::Timeout { seconds: seconds_rounded_up(trial_timeout) });
        }

        Some(PlannedSwitchover {
            election: work.election.to_owned(),
            term: work.term,
            to,
            cause: SwitchoverCause::Unready,
        })
    }
}
