//! The rule of trials: when a revision is proven, when it may interrupt the leader, and when its pods are
//! Ready.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::{Moment, Term};
use quorate_runtime::{CandidateInfo, FailureCause, MAX_LIVENESS_WAIT, WorkState};

use super::last_pod::{StallDetector, deletion_time};
use super::own_trial::OwnTrial;
use super::peers::{Peers, PodOwner, Relation};
use super::timeouts::Timeouts;
use super::{OtherElection, PlannedSwitchover, Revision, RolloutInputs, WorkPolicy};
use crate::notes::digest::Digest;
use crate::operator_requests::SwitchoverCause;
use crate::pacing::{NOTE_TTL_INTERVALS, interval};
use crate::revision::ledger::{Ledger, Record};
use crate::revision::reports::{TrialReport, TrialReports};
use crate::revision::{RevisionNote, RevisionStanding};
use crate::roster::CandidateStatus;
use crate::roster::work::WorkNote;

/// The backoff after a revision's first attempt, in TTLs.
const BASE_BACKOFF_TTLS: u32 = 3;
const MAX_DOUBLINGS: u32 = 6;
/// How long a candidate announces a trial before requesting it, so that pods that start together see each
/// other.
const TRIAL_ANNOUNCEMENT_TIME: Duration = Duration::from_millis(400);
/// A proven revision without candidates is forgotten after this time, so that a rollback has to show that it
/// still works. An old pod that is recreated during a rollout is back sooner.
const PROOF_TTL: Duration = Duration::from_mins(1);
/// A failed revision without candidates is forgotten after this time, so that it can be rolled out again.
/// Twice the kubelet's longest backoff.
const FAILURE_TTL: Duration = Duration::from_mins(10);
/// The longest normal time between two calls of `step`. A longer gap means that the voters were unreachable,
/// so the timers for forgetting absent revisions restart.
const MAX_STEP_GAP: Duration = Duration::from_secs(5);

/// Whether an election allows a trial, given its current leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TrialEligibility {
    /// Nobody leads, or it is not known yet who does.
    Unknown,
    /// This revision leads.
    Own,
    /// There can be no trial.
    Closed,
    /// Another revision leads this term.
    Open { term: Term, is_ready: bool },
}

/// Which revisions have had candidates, as of the last step.
#[derive(Debug)]
struct SeenRevisions {
    /// When each revision last had a candidate, or was first heard of.
    seen: BTreeMap<Digest, Moment>,
    last_step: Moment,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct Trials {
    revision: Revision,
    pod_owner: PodOwner,
    ttl: Duration,
    timeouts: Timeouts,
    has_slots: bool,
    is_proven_by_liveness: bool,
    ledger: Ledger,
    reports: TrialReports,
    own_trial: OwnTrial,
    /// Another pod of this revision has asked for a trial, and does not lead yet.
    peer_awaits_trial: bool,
    /// The term that an operator's last switchover to this candidate was to end.
    last_retry: Option<Term>,
    seen_revisions: SeenRevisions,
    standing: RevisionStanding,
    yields_to_proven_revision: bool,
    /// This revision has been seen to lead while it was unproven.
    has_led: bool,
    /// When this revision last led or was tried, or the process began. The backoff starts here.
    backoff_started_at: Moment,
    /// When the work of another revision was last seen to be ready, or the process began.
    other_revision_ready_at: Moment,
    last_unproven: Moment,
    wants_trial_since: Option<Moment>,
    /// The `min_ready` of the only remaining pod of an old revision, while there is one.
    last_old_pod: Option<Duration>,
    stall: StallDetector,
    no_trial_reason: Option<&'static str>,
}

impl Trials {
    pub(super) fn new(
        policy: &WorkPolicy,
        info: &CandidateInfo,
        ledger: Ledger,
        reports: TrialReports,
        now: Moment,
    ) -> Option<Self> {
        let revision = policy.revision.clone()?;
        Some(Self {
            pod_owner: PodOwner::new(&revision, info),
            timeouts: Timeouts::new(policy, revision.trials),
            revision,
            ttl: info.ttl,
            has_slots: policy.has_slots,
            is_proven_by_liveness: policy.is_proven_by_liveness,
            ledger,
            reports,
            own_trial: OwnTrial::Idle,
            peer_awaits_trial: false,
            last_retry: None,
            seen_revisions: SeenRevisions { seen: BTreeMap::new(), last_step: now },
            // Start as pending even if the saved state says proven: other candidates may know that the
            // revision has failed since.
            standing: RevisionStanding::Pending,
            yields_to_proven_revision: true,
            has_led: false,
            backoff_started_at: now,
            other_revision_ready_at: now,
            last_unproven: now,
            wants_trial_since: None,
            last_old_pod: None,
            stall: StallDetector::default(),
            no_trial_reason: None,
        })
    }

    pub(super) fn note(&self) -> RevisionNote {
        RevisionNote {
            workload: self.pod_owner.workload,
            name: self.revision.name.clone(),
            standing: self.standing,
            wants_trial: self.wants_trial_since.is_some(),
            awaits_trial: self.own_trial.is_awaited(),
            peer_awaits_trial: self.peer_awaits_trial,
            has_set: self.revision.has_set,
            stalls_rollout: self.standing == RevisionStanding::Untried && self.pod_owner.keeps_old_leader(),
            start_s: self.timeouts.own_start_s(),
            min_ready_s: self.revision.min_ready.as_secs(),
            ledger: self.ledger.clone(),
            reports: self.reports.clone(),
        }
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(super) fn reports(&self) -> &TrialReports {
        &self.reports
    }

    pub(super) fn peers(&self) -> Peers<'_> {
        Peers { pod_owner: &self.pod_owner, ledger: &self.ledger }
    }

    pub(super) fn is_proven(&self) -> bool {
        self.standing == RevisionStanding::Proven
    }

    pub(super) fn yields_to_proven_revision(&self) -> bool {
        self.yields_to_proven_revision
    }

    pub(super) fn watches_leaders(&self) -> bool {
        !self.is_proven() || self.last_old_pod.is_some()
    }

    pub(super) fn no_trial_reason(&self) -> Option<&'static str> {
        self.no_trial_reason
    }

    /// How long the work may take to get ready while the revision is not proven.
    pub(super) fn trial_timeout(&self) -> Duration {
        self.timeouts.for_trial(self.record().attempts, &self.report())
    }

    pub(super) fn timeouts(&self) -> &Timeouts {
        &self.timeouts
    }

    /// Whether this revision has used up its trials, and this process is not running one.
    pub(super) fn is_exhausted(&self) -> bool {
        !self.has_trials_left() && self.own_trial != OwnTrial::Running
    }

    /// Whether an election won for a trial must stay with this candidate. Once the revision is proven, the
    /// process needs a moment to get its share of a set. The last old pod may have a higher priority, and
    /// must not take the work back before it is deleted.
    pub(super) fn keeps_trial_leadership(&self, now: Moment) -> bool {
        let deletion = self.last_old_pod.map_or(Duration::ZERO, |_| deletion_time(self.revision.min_ready));
        !self.is_proven() || now.observer_elapsed(self.last_unproven) < self.ttl.max(deletion)
    }

    fn record(&self) -> Record {
        self.ledger.get(self.pod_owner.revision)
    }

    fn report(&self) -> TrialReport {
        let known = self.reports.get(self.pod_owner.revision).cloned().unwrap_or_default();
        TrialReport { trials: self.revision.trials, ..known }
    }

    fn has_trials_left(&self) -> bool {
        self.report().has_trials_left(self.record())
    }

    pub(super) fn step(&mut self, facts: &RolloutInputs<'_>) -> Option<PlannedSwitchover> {
        self.pod_owner.cluster_mark.clone_from(&facts.me.cluster);
        let before = self.record();
        self.learn(facts);
        self.record_own_work(facts);

        let eligibilities: Vec<_> =
            facts.other_elections.iter().map(|one| self.eligibility(one, facts)).collect();
        self.reset_if_stalled(facts, &eligibilities);
        // Two pods of this revision have asked at the same moment, and the other has got the trial.
        if self.own_trial.is_awaited()
            && facts.own_work.is_empty()
            && eligibilities.contains(&TrialEligibility::Own)
        {
            self.own_trial = OwnTrial::Idle;
        }

        self.peer_awaits_trial =
            self.any_other_pod(facts, |one| one.revision.as_ref().is_some_and(|note| note.awaits_trial));
        self.update_reports(facts);
        self.timeouts.learn(facts, Peers { pod_owner: &self.pod_owner, ledger: &self.ledger });

        let record = self.record();
        if record != before {
            self.backoff_started_at = facts.now;
        }
        if record.is_proven() {
            self.standing = RevisionStanding::Proven;
            self.yields_to_proven_revision = false;
            self.has_led = false;
            self.wants_trial_since = None;
            self.no_trial_reason = Some("this revision is proven");
            return None;
        }

        self.last_unproven = facts.now;
        let can_take_over = |one: &&CandidateStatus| {
            one.can_lead_now_or_after_handover() && self.peers().is_proven_other_revision(one)
        };
        self.yields_to_proven_revision = facts.others.iter().any(can_take_over);

        self.standing = self.unproven_standing(facts, &eligibilities);
        if self.standing == RevisionStanding::Trial {
            self.backoff_started_at = facts.now;
            self.has_led = true;
        } else if self.has_led
            && eligibilities.iter().any(|eligibility| matches!(eligibility, TrialEligibility::Open { .. }))
        {
            // Count an ordinary election as the first attempt, or a trial would interrupt the successor at
            // once.
            let record = self.ledger.record_mut(self.pod_owner.revision);
            record.attempts = record.attempts.max(1);
        }
        if eligibilities
            .iter()
            .any(|eligibility| matches!(eligibility, TrialEligibility::Open { is_ready: true, .. }))
        {
            self.other_revision_ready_at = facts.now;
        }

        self.request_trial(facts, &eligibilities)
    }

    /// Merges the trial counts of this workload's candidates, and forgets revisions that have had no
    /// candidate for a while.
    fn learn(&mut self, facts: &RolloutInputs<'_>) {
        let now = facts.now;
        if now.observer_elapsed(std::mem::replace(&mut self.seen_revisions.last_step, now)) > MAX_STEP_GAP {
            self.seen_revisions.seen.clear();
        }

        self.ledger.record_mut(self.pod_owner.revision);
        self.seen_revisions.seen.insert(self.pod_owner.revision, now);
        for note in facts.others.iter().filter_map(|one| self.pod_owner.revision_of(one)) {
            self.ledger.merge(&note.ledger);
            self.seen_revisions.seen.insert(note.id(), now);
        }

        let is_present = |revision: Digest| self.seen_revisions.seen.get(&revision) == Some(&now);
        let rank = |revision, record: Record| {
            (revision == self.pod_owner.revision, is_present(revision), !record.is_blank())
        };
        self.ledger.trim(rank);

        let has_proven =
            self.ledger.iter().any(|(revision, record)| record.is_proven() && is_present(revision));
        let mut seen = BTreeMap::new();
        for (revision, record) in self.ledger.clone().iter() {
            let last_seen = if record.is_blank() {
                now
            } else {
                *self.seen_revisions.seen.get(&revision).unwrap_or(&now)
            };
            let lasts = if record.is_proven() { PROOF_TTL } else { FAILURE_TTL };
            if has_proven && now.observer_elapsed(last_seen) >= lasts {
                self.ledger.record_mut(revision).reset();
            }
            seen.insert(revision, last_seen);
        }
        self.seen_revisions.seen = seen;
    }

    /// Marks the revision as proven or unproven, according to the results of this candidate's work.
    fn record_own_work(&mut self, facts: &RolloutInputs<'_>) {
        let mut ready = facts.own_work.iter().filter(|work| work.state == Some(WorkState::Ready));
        // One failing election of a set says nothing about the revision.
        let has_failed = facts.results.has_failed && ready.clone().next().is_none();
        let has_worked = facts.results.has_completed
            || ready.any(|work| {
                // Without a readiness probe, work that hangs from its start is ready, too.
                let awaits_liveness = self.is_proven_by_liveness && !work.has_passed_liveness;
                work.state_for >= self.revision.min_ready
                    && (!awaits_liveness || work.state_for >= MAX_LIVENESS_WAIT)
            });
        // Failed work makes a proven revision unproven only if another proven revision has a candidate.
        // Ignore candidates without a revision: they may be in another cluster, where no trial could take the
        // work back.
        let has_alternative = facts
            .others
            .iter()
            .any(|one| one.revision.is_some() && self.peers().is_proven_other_revision(one));
        let record = self.ledger.record_mut(self.pod_owner.revision);
        if has_failed && (has_alternative || !record.is_proven()) {
            record.set_proven(false);
            record.attempts = record.attempts.max(1);
        } else if has_worked {
            record.set_proven(true);
        }
    }

    /// Merges the trial reports of this workload, and adds the outcome of this candidate's trial.
    fn update_reports(&mut self, facts: &RolloutInputs<'_>) {
        let notes = facts.others.iter().filter_map(|one| self.pod_owner.revision_of(one));
        self.reports.merge(notes.map(|note| &note.reports), &self.ledger, self.pod_owner.revision);
        let is_retry = facts.requested_term.is_some_and(|term| self.last_retry.replace(term) != Some(term));
        if self.record().is_proven() {
            self.own_trial = OwnTrial::Idle;
            return;
        }
        // Count the trial as missed only if it was used up, and no failure is reported. Another pod of this
        // revision may have led instead, and failed.
        if self.own_trial.step(facts, self.ttl) && self.record().trials > 0 && self.report().cause.is_none() {
            self.publish(facts, |report| report.missed = report.missed.saturating_add(1));
        }
        if is_retry && self.record().attempts > 0 {
            self.publish(facts, |report| {
                report.retries = report.retries.saturating_add(1);
                report.cause = None;
            });
        }
        if let Some(cause) = facts.results.cause {
            self.record_cause(facts, cause);
        }
    }

    /// Records why the work of this unproven revision has failed at this candidate.
    pub(super) fn record_cause(&mut self, facts: &RolloutInputs<'_>, cause: FailureCause) {
        self.publish(facts, |report| report.cause = Some(cause));
    }

    fn publish(&mut self, facts: &RolloutInputs<'_>, change: impl FnOnce(&mut TrialReport)) {
        let mut report = TrialReport {
            name: self.revision.name.clone(),
            generation: self.record().generation(),
            pod: facts.me.identity.clone(),
            ..self.report()
        };
        change(&mut report);
        self.reports.publish(report);
    }

    /// Resets this proven revision to unproven if the rollout has stalled, so that a new trial takes the work
    /// from the last old pod.
    fn reset_if_stalled(&mut self, facts: &RolloutInputs<'_>, eligibilities: &[TrialEligibility]) {
        let last_pods = facts.others.iter().filter_map(|one| self.pod_owner.last_old_pod(one, facts.others));
        self.last_old_pod = last_pods.map(|note| Duration::from_secs(note.min_ready_s)).max();
        let is_waiting = self.record().is_proven()
            && facts.own_work.is_empty()
            && facts.me.unable.is_none()
            && !eligibilities.is_empty()
            && eligibilities
                .iter()
                .all(|eligibility| matches!(eligibility, TrialEligibility::Open { is_ready: true, .. }));
        if self.stall.is_due(if is_waiting { self.last_old_pod } else { None }, facts.now) {
            self.ledger.record_mut(self.pod_owner.revision).reset();
        }
    }

    fn eligibility(&self, election: &OtherElection<'_>, facts: &RolloutInputs<'_>) -> TrialEligibility {
        if election.is_paused_or_inert {
            return TrialEligibility::Closed;
        }

        let Some(leader) = &election.leader else { return TrialEligibility::Unknown };
        let Some(candidate) =
            CandidateStatus::for_leader(facts.others.iter().copied(), election.election, leader)
        else {
            // The leader is not in the list of candidates. Wait before ruling out a trial: the voters may
            // have lost its status, which it rewrites regularly.
            let is_unlisted = election.led_for >= interval(self.ttl) * NOTE_TTL_INTERVALS
                && facts.now.observer_elapsed(self.other_revision_ready_at)
                    >= interval(self.ttl) * NOTE_TTL_INTERVALS;
            return if is_unlisted { TrialEligibility::Closed } else { TrialEligibility::Unknown };
        };

        // Ignore the last old pod's priority, or a release that lowers the priority would wait for ever.
        let is_preferred = candidate.priority > facts.me.priority
            && self.pod_owner.last_old_pod(candidate, facts.others).is_none();
        match self.peers().relation_of_leader(leader, candidate) {
            Relation::SameRevision => TrialEligibility::Own,
            Relation::Foreign => TrialEligibility::Closed,
            Relation::OtherRevision if is_preferred => TrialEligibility::Closed,
            Relation::OtherRevision => {
                let state = candidate.work_state(election.election, leader.term);
                // Count restarting work as ready: a trial between two runs of a healthy worker also
                // interrupts good work.
                let is_restarting = candidate.work.as_ref().is_some_and(|work| work.is_restarting);
                TrialEligibility::Open {
                    term: leader.term,
                    is_ready: is_restarting || state.is_none_or(|state| state == WorkState::Ready),
                }
            }
        }
    }

    fn unproven_standing(
        &self,
        facts: &RolloutInputs<'_>,
        eligibilities: &[TrialEligibility],
    ) -> RevisionStanding {
        let record = self.record();
        let is_closed = !eligibilities.is_empty()
            && eligibilities.iter().all(|eligibility| *eligibility == TrialEligibility::Closed);
        let is_open =
            eligibilities.iter().any(|eligibility| matches!(eligibility, TrialEligibility::Open { .. }));
        // A revision that has failed must not replace a good one just because no trial is possible.
        let could_replace = self.ledger.iter().any(|(_, other)| other.is_proven())
            || facts.others.iter().any(|one| self.peers().is_proven_other_revision(one));
        let may_go_untried = record.attempts == 0 || !could_replace;
        if !facts.own_work.is_empty() || eligibilities.contains(&TrialEligibility::Own) {
            RevisionStanding::Trial
        } else if may_go_untried && (is_closed || !is_open && self.standing == RevisionStanding::Untried) {
            RevisionStanding::Untried
        } else if is_closed || !self.has_trials_left() && !self.is_trial_pending(facts) {
            RevisionStanding::Failed
        } else {
            RevisionStanding::Pending
        }
    }

    /// Whether a trial is wanted or under way. Trials are counted in advance, so no pod may report failure
    /// yet.
    fn is_trial_pending(&self, facts: &RolloutInputs<'_>) -> bool {
        let is_under_way = self.own_trial.is_awaited()
            || self.peer_awaits_trial
            || facts.other_elections.iter().any(|election| election.has_switchover)
            || self.any_other_pod(facts, |one| one.work.as_ref().is_some_and(WorkNote::is_leading));
        self.wants_trial_since.is_some() || is_under_way && self.report().cause.is_none()
    }

    /// Whether another pod of this revision meets the `condition`.
    fn any_other_pod(&self, facts: &RolloutInputs<'_>, condition: impl Fn(&CandidateStatus) -> bool) -> bool {
        // Ignore another status with this pod's name: it was left by an earlier process that was killed.
        facts.others.iter().any(|one| {
            condition(one)
                && one.identity != facts.me.identity
                && self.peers().relation(one) == Relation::SameRevision
        })
    }

    /// Asks for a trial if one is due, and no candidate with a lower ID wants one.
    fn request_trial(
        &mut self,
        facts: &RolloutInputs<'_>,
        eligibilities: &[TrialEligibility],
    ) -> Option<PlannedSwitchover> {
        let due = self.due_trial(facts, eligibilities);
        self.no_trial_reason = due.err();
        self.wants_trial_since = due.ok().and(self.wants_trial_since.or(Some(facts.now)));
        let (election, term, is_ready) = due.ok()?;

        let goes_first = |one: &&CandidateStatus| {
            one.id < facts.me.id && self.pod_owner.revision_of(one).is_some_and(|note| note.wants_trial)
        };
        if facts.now.observer_elapsed(self.wants_trial_since?) < TRIAL_ANNOUNCEMENT_TIME
            || facts.others.iter().any(goes_first)
        {
            self.no_trial_reason = Some("another candidate that wants one may go first");
            return None;
        }

        // Request no trial while the leader is late. If it has crashed, standbys would defer to this
        // candidate, which may have watched the lease for less time and so must wait longer. Hold off only
        // for the leader's longest possible TTL, because rare polls can make a healthy leader look late every
        // time.
        let may_have_crashed = |one: &OtherElection<'_>| one.is_leader_late && one.led_for < 2 * self.ttl;
        if facts.other_elections.iter().any(|one| one.election == election && may_have_crashed(one)) {
            self.no_trial_reason = Some("the leader has missed a renewal");
            return None;
        }

        let record = self.ledger.record_mut(self.pod_owner.revision);
        record.attempts = record.attempts.saturating_add(1);
        record.trials = record.trials.saturating_add(u32::from(is_ready));
        self.publish(facts, |report| report.cause = None);
        // An attempt on unready work uses up no trial. Follow the first one anyway, so that its wait is not
        // shown as a failure.
        if is_ready || self.record().attempts == 1 {
            self.own_trial = OwnTrial::Awaited { election: election.to_owned(), since: facts.now };
        }
        self.backoff_started_at = facts.now;
        self.wants_trial_since = None;

        Some(PlannedSwitchover {
            election: election.to_owned(),
            term,
            to: facts.me.clone(),
            cause: SwitchoverCause::Trial,
        })
    }

    /// The election and the term that a trial may interrupt now, and whether its work is ready; or why there
    /// is none.
    fn due_trial<'a>(
        &self,
        facts: &RolloutInputs<'a>,
        eligibilities: &[TrialEligibility],
    ) -> Result<(&'a str, Term, bool), &'static str> {
        let attempts = self.record().attempts;
        let has_trials_left = self.has_trials_left();
        let backoff_factor = attempts.checked_sub(1).map_or(0, |doublings| 1 << doublings.min(MAX_DOUBLINGS));
        let must_back_off = facts.now.observer_elapsed(self.backoff_started_at)
            < self.ttl * BASE_BACKOFF_TTLS * backoff_factor;

        let blockers = [
            (self.standing == RevisionStanding::Trial, "this revision leads already"),
            (facts.me.unable.is_some(), "this candidate is unable to lead"),
            (must_back_off, "the last attempt was too recent"),
            (
                facts.other_elections.iter().any(|election| election.has_switchover),
                "a switchover is under way",
            ),
            (
                self.has_slots && eligibilities.contains(&TrialEligibility::Unknown),
                "a free slot is won by an ordinary election",
            ),
        ];
        if let Some((_, no_trial_reason)) = blockers.into_iter().find(|(applies, _)| *applies) {
            return Err(no_trial_reason);
        }

        // Work that is not ready may only be slow. It gets more time each time, so that two revisions cannot
        // keep interrupting each other's start.
        let unready_for = facts.now.observer_elapsed(self.other_revision_ready_at);
        let is_overdue = |led_for: Duration| {
            led_for.min(unready_for) >= self.timeouts.for_other_revision().saturating_mul(backoff_factor)
        };
        let open = facts.other_elections.iter().zip(eligibilities).filter_map(|(election, eligibility)| {
            let &TrialEligibility::Open { term, is_ready } = eligibility else { return None };
            let is_allowed = if is_ready { has_trials_left } else { is_overdue(election.led_for) };
            is_allowed.then_some((election.election, term, is_ready))
        });

        // Prefer elections whose work is ready under the other revision, and pick another for each attempt.
        let (ready, unready): (Vec<_>, Vec<_>) = open.partition(|(.., is_ready)| *is_ready);
        let choices = if ready.is_empty() { unready } else { ready };
        let index = usize::try_from(attempts).ok().and_then(|attempts| attempts.checked_rem(choices.len()));
        index.and_then(|index| choices.get(index).copied()).ok_or("no leader may be interrupted now")
    }
}
