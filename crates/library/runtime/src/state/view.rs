//! The state of an election as one value.
//!
//! Promise: all parts of a view were true together, and a view never changes. So two answers about one view
//! and one instant cannot contradict each other. Only the stage of a change of voters is read anew, because
//! it belongs to the whole process.
//!
//! A view may be old. Take a new one for each decision, with a fresh reading of the clocks.

mod new_voters;
mod steering;

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Moment, Now, Term, VoterList, whole_ms};
use quorate_redis::VoterErrorKind;
use quorate_work_contract::{Claim, WorkState, WorkStatus};

pub use self::steering::{CountedChange, OtherClusterCandidates, SteeringState};
use super::candidate_info::CandidateInfo;
use super::observed::{Observations, ObservedLeader, Rival};
use crate::report::events::{Leader, rfc3339};
use crate::report::history::HistoryEntry;
use crate::report::status::{HELD_ON_FORMER_SERVER, InertReason, Phase, Role, Snapshot, VoterStatus};
use crate::report::voter_change::voter_change;
use crate::report::waiting::Wait;

/// How long a leadership must last to show that the command does not crash at startup.
const STARTUP_CRASH_WINDOW: Duration = Duration::from_secs(3);

/// All that a candidate knows about its election, from [`ElectionHandle::view`](crate::ElectionHandle::view).
#[derive(Clone)]
pub struct ElectionView {
    /// The candidate's constant properties, such as its identity and TTL.
    pub info: Arc<CandidateInfo>,
    /// The status of the work that this candidate runs while it leads.
    pub work: WorkStatus,
    /// The pause, the history, and how leaderships began and ended.
    pub steering: SteeringState,
    /// Whether the process is shutting down.
    pub is_ending: bool,
    /// The term and deadlines as of the last renewal. The claim may have expired since.
    pub(crate) claim: Option<Arc<Claim>>,
    /// `CLOCK_BOOTTIME` of the last step of the election's task, in nanoseconds.
    pub(crate) heartbeat_boot_ns: u64,
    pub(crate) has_reached_quorum: bool,
    pub(crate) observations: Observations,
}

impl ElectionView {
    pub(crate) fn new(info: Arc<CandidateInfo>, now: Now) -> Self {
        Self {
            observations: Observations::new(info.voters.names().len(), now),
            info,
            work: WorkStatus::default(),
            steering: SteeringState::default(),
            is_ending: false,
            claim: None,
            heartbeat_boot_ns: now.at.boot_ns(),
            has_reached_quorum: false,
        }
    }

    // This candidate.

    /// This candidate's term and deadlines, if it leads at `now`.
    #[must_use]
    pub fn valid_claim(&self, now: Moment) -> Option<&Claim> {
        self.claim.as_deref().filter(|claim| claim.holds(now))
    }

    /// Whether this candidate has been elected and has not withdrawn, even if its claim has expired since.
    #[must_use]
    pub fn has_claim(&self) -> bool {
        self.claim.is_some()
    }

    /// Whether this candidate leads at `now`.
    #[must_use]
    pub fn holds(&self, now: Moment) -> bool {
        self.valid_claim(now).is_some()
    }

    /// This candidate's term, if it leads at `now`.
    #[must_use]
    pub fn term(&self, now: Moment) -> Option<Term> {
        Some(self.valid_claim(now)?.term)
    }

    /// Whether this candidate leads at `now` and has not reached the soft deadline.
    #[must_use]
    pub fn is_before_soft_deadline(&self, now: Moment) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.is_before_soft_deadline(now))
    }

    /// The remaining validity at `now`; zero if this candidate does not lead.
    #[must_use]
    pub fn remaining(&self, now: Moment) -> Duration {
        self.claim.as_ref().map_or(Duration::ZERO, |claim| claim.remaining(now))
    }

    /// When this candidate's leadership of `term` began, in Unix microseconds.
    #[must_use]
    pub fn term_start_us(&self, term: Term) -> Option<u64> {
        let present = self.claim.as_ref().filter(|claim| claim.term == term).map(|claim| claim.since_wall_us);
        present.or_else(|| Some(self.steering.ended_term(term)?.from_us))
    }

    /// What this candidate is doing at `now`.
    #[must_use]
    pub fn phase(&self, now: Moment) -> Phase {
        self.observations().phase(self.claim.as_deref(), self.steering.is_paused(), now)
    }

    /// When this candidate last became leader or standby, in RFC 3339.
    #[must_use]
    pub fn role_since(&self) -> String {
        rfc3339(self.observations().role_since_us)
    }

    /// Why this candidate is inert (running, but unable to be elected). `None` if it is not inert.
    #[must_use]
    pub fn inert_reason(&self) -> Option<InertReason> {
        self.observations().inert_reason.or_else(|| self.work.is_stuck().then_some(InertReason::Stuck))
    }

    /// Whether this candidate can take part in the election. A quorum of voters must have responded at least
    /// once, the process must not be shutting down, and the work must not be stuck, preparing or unhealthy.
    #[must_use]
    pub fn is_able(&self) -> bool {
        self.has_reached_quorum && !self.is_ending && self.work.can_start_work()
    }

    /// Why and how long this standby has to wait, if the voters' responses allow an estimate.
    #[must_use]
    pub fn wait(&self) -> Option<Wait> {
        self.observations().wait.as_deref().cloned()
    }

    /// Whether the election's task ran within the last TTL.
    pub(crate) fn has_heartbeat(&self, now: Moment) -> bool {
        Duration::from_nanos(now.boot_ns().saturating_sub(self.heartbeat_boot_ns)) < self.info.ttl
    }

    // The work.

    /// The state of the work at `now`, as [`WorkStatus::state`] computes it from the claim.
    #[must_use]
    pub fn work_state_and_duration(&self, now: Moment) -> Option<(WorkState, Duration)> {
        self.work.state(self.claim.as_deref(), now)
    }

    /// The state of the work at `now`. `None` if only the lease counts: this candidate has no command, or
    /// keeps the lease after its command has completed.
    #[must_use]
    pub fn work_state(&self, now: Moment) -> Option<WorkState> {
        Some(self.work_state_and_duration(now)?.0)
    }

    /// For how long this leader's work has been asked to stop without having stopped. `None` on a standby, while
    /// the work may go on, and if the lease is kept for a command that has ended.
    #[must_use]
    pub fn stopping_for(&self, now: Moment) -> Option<Duration> {
        let claim = self.valid_claim(now).filter(|claim| claim.sealed)?;
        let has_ended = self.work.run_result(claim.term).exit_code.is_some()
            || self.work_state(now) == Some(WorkState::Stopped);
        (!has_ended).then(|| now.observer_elapsed(claim.soft))
    }

    /// Whether this candidate should get the leader's traffic at `now`: it leads, and its work, if it has
    /// any, is ready.
    #[must_use]
    pub fn is_serving(&self, now: Moment) -> bool {
        self.is_before_soft_deadline(now)
            && self.work_state(now).is_none_or(|state| state == WorkState::Ready)
    }

    /// Whether this candidate's work has failed, and is not being retried yet.
    #[must_use]
    pub fn has_failed_work(&self, now: Moment) -> bool {
        self.work.has_failed(self.term(now), now)
    }

    /// Whether the command might still turn out to crash at startup. True until the command has succeeded in
    /// this process, or any leader has kept renewing its lease for `STARTUP_CRASH_WINDOW`. Also false once a
    /// pause or an inert state has kept the command from being tried.
    #[must_use]
    pub fn has_untried_work(&self, now: Moment) -> bool {
        let Observations { observed, leader_since, inert_reason, .. } = self.observations();
        let steady = || match (self.valid_claim(now), observed, *leader_since) {
            (Some(claim), ..) => now.observer_elapsed(claim.since),
            // Count only up to the last renewal, because a crashed leader stays visible until its lease ends.
            (None, Some(observed), Some(since)) => observed.last_seen_alive.observer_elapsed(since),
            (None, ..) => Duration::ZERO,
        };
        self.work.is_untried()
            && steady() < STARTUP_CRASH_WINDOW
            && !self.steering.is_paused()
            && inert_reason.is_none()
    }

    // The leader.

    /// Who leads at `now`, as far as this candidate knows.
    #[must_use]
    pub fn leader(&self, now: Moment) -> Option<Leader> {
        let own = self.term(now).map(|term| self.info.leading(term));
        own.or_else(|| Some(self.other_leader(now)?.leader.clone()))
    }

    /// Whether [`Self::leader`] would return a leader. Avoids cloning the leader's strings.
    #[must_use]
    pub fn has_leader(&self, now: Moment) -> bool {
        self.holds(now) || self.other_leader(now).is_some()
    }

    /// The other candidate that may still lead at `now`.
    fn other_leader(&self, now: Moment) -> Option<&ObservedLeader> {
        self.observations().observed.as_deref().filter(|observed| observed.is_live(now))
    }

    /// The id of the other member of the set that leads at `now`, and when a poll last showed a renewal by
    /// that member.
    #[must_use]
    pub fn leading_member(&self, now: Moment) -> Option<(u64, Moment)> {
        let leader = self.other_leader(now)?;
        Some((leader.member?, leader.last_seen_alive))
    }

    /// How long this candidate has been observing the current leader. Zero unless another candidate leads.
    #[must_use]
    pub fn other_leader_observed_for(&self, now: Moment) -> Duration {
        let since = self.other_leader(now).and(self.observations().leader_since);
        since.map_or(Duration::ZERO, |since| now.observer_elapsed(since))
    }

    /// When the lease of another leader ends unless it is renewed, as far as this candidate knows: RFC 3339.
    #[must_use]
    pub fn leased_until(&self, now: Now) -> Option<String> {
        let left = self.observations().observed.as_ref()?.lease_left(now.at);
        Some(rfc3339(now.wall_us.saturating_add(u64::try_from(left.as_micros()).unwrap_or(u64::MAX))))
    }

    /// Whether another leader's lease has less than a third of its TTL left. A healthy leader stays above
    /// that threshold even if polls are infrequent.
    #[must_use]
    pub fn is_other_leader_expiring(&self, now: Moment) -> bool {
        self.observations().observed.as_ref().is_some_and(|other| other.lease_left(now) < other.ttl / 3)
    }

    /// Whether another leader has missed a renewal, as far as this candidate has seen.
    #[must_use]
    pub fn is_other_leader_late(&self) -> bool {
        self.observations().is_leader_late()
    }

    /// For how long another leader has not been seen to renew, if a renewal is overdue.
    #[must_use]
    pub fn overdue_renewal(&self, now: Moment) -> Option<Duration> {
        self.observations().overdue_renewal(now).filter(|_| !self.holds(now))
    }

    /// Whether another leader is seen to renew its lease, even at a minority of the voters. A passive cluster
    /// sees only a minority while its link to the active cluster is down. The result does not prove a
    /// leadership, so only metrics may use it.
    #[must_use]
    pub fn sees_renewals(&self, now: Moment) -> bool {
        self.has_heartbeat(now) && self.observations().shows_renewals(self.list())
    }

    /// Whether this candidate knows no leader, but silent voters may hide one. Even with a quorum, the voters
    /// that respond may show too little of a leader's majority. Also true if a quorum showed another
    /// candidate's lease when it was last polled, as after this process was suspended. After this candidate's
    /// own lease has run out, each voter counts as silent until it is polled again.
    #[must_use]
    pub fn is_leader_unknown(&self, now: Moment) -> bool {
        let list = self.list();
        let responding = self.observations().responding_voters().without(self.observations().outdated_voters);
        let held = self.observations().voters_held_by_others();
        let silent = list.active_voters().without(responding);

        let depends_on_silent = !list.is_quorum(held) && list.is_quorum(held.with(silent));
        let is_held = || list.is_quorum(held) && self.rivals().iter().any(|one| !one.has_expired);
        // A claim without a leader has run out, and the election's task has yet to notice that.
        !self.has_leader(now)
            && (self.has_claim() || !list.is_quorum(responding) || depends_on_silent || is_held())
    }

    /// Why this candidate knows no leader, for the end of a message.
    #[must_use]
    pub fn describe_missing_leader(&self, now: Moment) -> String {
        match &self.steering.pause {
            _ if self.is_reserved(now) => format!("the name is {HELD_ON_FORMER_SERVER}"),
            Some(pause) => pause.sentence(),
            None => "no leader is known".to_owned(),
        }
    }

    // The voters.

    /// Whether a quorum of voters has responded to their last polls.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.list().is_quorum(self.observations().responding_voters())
    }

    /// Whether a quorum of voters responds and may vote, whatever leases they hold.
    #[must_use]
    pub fn has_eligible_quorum(&self) -> bool {
        self.list().is_quorum(self.observations().eligible_voters())
    }

    /// For how long no quorum of voters has responded. Zero while a quorum responds.
    #[must_use]
    pub fn time_without_quorum(&self, now: Moment) -> Duration {
        self.observations().no_quorum_since.map_or(Duration::ZERO, |since| now.observer_elapsed(since))
    }

    /// The time within which a quorum of voters last responded. `None` if no quorum is reachable.
    #[must_use]
    pub fn quorum_round_trip(&self) -> Option<Duration> {
        self.list().value_completing_quorum_by_key(self.observations().round_trips(), |&took| took)
    }

    /// How many voters have responded to their last polls, and how many are asked.
    #[must_use]
    pub fn voters_responding(&self) -> (usize, usize) {
        let asked = self.list().active_voters();
        (self.observations().responding_voters().intersection(asked).len(), asked.len())
    }

    /// How many voters count towards this candidate's validity at `now`.
    pub(crate) fn voters_held(&self, now: Moment) -> usize {
        self.observations().voters_held(self.list(), self.holds(now), now)
    }

    /// The status of each voter, except voters that a change of voters has removed.
    #[must_use]
    pub fn voter_statuses(&self, now: Moment) -> Vec<VoterStatus> {
        self.observations().voter_statuses(&self.info.voters, self.holds(now), now)
    }

    /// The kind of error with which the requests to the named voter fail, if they do.
    #[must_use]
    pub fn voter_error_kind(&self, voter: &str) -> Option<VoterErrorKind> {
        self.observations().voter_error_kind(self.info.voters.index_of(voter)?)
    }

    /// The other candidates that hold an unreleased record, with one entry per responding voter.
    #[must_use]
    pub fn rivals(&self) -> Vec<Rival> {
        self.observations().rivals(self.list())
    }

    /// Whether other clients hold so many voters that nobody can be elected until one of their leases ends.
    #[must_use]
    pub fn is_taken(&self) -> bool {
        self.list().can_block_quorum(self.observations().voters_held_by_others())
    }

    /// Whether other clients hold a voter without which nobody can be elected, given the voters that fail.
    pub(crate) fn is_blocked_by_holder(&self) -> bool {
        let held = self.observations().voters_held_by_others();
        !held.is_empty() && self.list().can_block_quorum(held.with(self.observations().failing_voters()))
    }

    /// Whether the last holder has let its lease expire at the voters without a release, as after a crash.
    /// [`Self::leader`] names that holder until this candidate has watched its record for a TTL.
    #[must_use]
    pub fn has_expired_holder(&self, now: Moment) -> bool {
        // A leader's last polls are from before its election.
        !self.holds(now) && self.observations().shows_expired_holder(self.list())
    }

    /// Whether a voter shows that the name is held on the former server of its address.
    #[must_use]
    pub fn is_reserved(&self, now: Moment) -> bool {
        !self.holds(now) && self.observations().shows_reservation()
    }

    /// A message with cause and remedy, if this candidate has `formerVoters` and lacks a majority of the new
    /// voters.
    #[must_use]
    pub fn new_voters_problem(&self) -> Option<String> {
        new_voters::new_voters_problem(&self.info.voters, self.observations())
    }

    /// The candidate's full status, as served on `/status`.
    #[must_use]
    pub fn snapshot(&self, now: Now) -> Snapshot {
        let Self { info, steering, .. } = self;
        let validity = self.valid_claim(now.at).map(|claim| claim.remaining(now.at));
        let lease = validity.or_else(|| Some(self.other_leader(now.at)?.lease_left(now.at)));

        Snapshot {
            election: info.election.clone(),
            identity: info.identity.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            role: if self.holds(now.at) { Role::Leader } else { Role::Standby },
            phase: self.phase(now.at),
            term: self.term(now.at),
            since: self.role_since(),
            validity_remaining_ms: validity.map_or(0, whole_ms),
            lease_remaining_ms: lease.map_or(0, whole_ms),
            ttl_ms: whole_ms(info.ttl),
            quorum: info.quorum(),
            voters: self.list().active_voters().len(),
            voters_held: self.voters_held(now.at),
            leader: self.leader(now.at),
            voter: self.voter_statuses(now.at),
            voter_change: voter_change(&info.voters),
            last_transitions: self.observations().transitions(),
            pause: steering.pause.clone(),
            history: steering.history.iter().map(HistoryEntry::to_tenure).collect(),
        }
    }

    /// The voter lists in which this candidate needs a majority for a lease.
    pub(crate) fn list(&self) -> VoterList {
        self.info.voters.list().for_leases()
    }

    fn observations(&self) -> &Observations {
        &self.observations
    }
}
