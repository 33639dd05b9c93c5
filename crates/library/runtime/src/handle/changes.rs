//! Changes of what others can read, made by the election's task, or by the work that follows the leadership.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_proto::{Ballot, EndReason, Moment, Now, Term, VoterIndex};

use super::ElectionHandle;
use crate::Claim;
use crate::StopDecision;
use crate::events::{ElectionEventKind, Leader};
use crate::metrics_sink::{ElectionReason, end_word};
use crate::observed::{CandidateActivity, Observations, ObservedLeader, VoterState};
use crate::status::InertReason;
use crate::waiting::Wait;

/// Whether the leader has changed.
pub(crate) enum LeaderChange {
    None,
    To(Leader),
    ToNobody,
}

impl ElectionHandle {
    /// Records that the task of this handle runs, for [`is_alive`](Self::is_alive).
    pub fn stepped(&self, now: Moment) {
        self.shared.stepped_boot_ns.store(now.boot_ns(), Ordering::Relaxed);
    }

    /// Never shortens the cooldown after a resignation.
    pub(crate) fn set_activity(&self, activity: CandidateActivity) {
        let mut observations = self.observations();
        observations.activity = match (observations.activity, activity) {
            (CandidateActivity::Resigned(Some(before)), CandidateActivity::Resigned(Some(end))) => {
                CandidateActivity::Resigned(Some(before.latest(end)))
            }
            (_, activity) => activity,
        };
    }

    /// Begins a leadership that is valid until `until`. Only the driver and tests call this.
    pub fn elected(&self, now: Now, term: Term, until: Moment, why: ElectionReason) {
        let mut observations = self.observations();
        let claim = Claim::new(term, now.at, now.wall_us, until, self.shared.candidate_info.margins);
        self.shared.claim.store(Some(Arc::new(claim)));
        observations.begin_role(now);
        // After a release notification, no poll has shown the end of the former leader.
        (observations.observed, observations.leader_since) = (None, None);
        self.publish(&mut observations, now, ElectionEventKind::Elected, Some(term), Some(why.word()));
        drop(observations);
        self.notify_deadlines();
    }

    /// Records a renewal. Returns the new claim.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn extended(&self, now: Now, until: Moment) -> Option<Claim> {
        let mut observations = self.observations();
        let before = self.claim()?;
        let claim = before.extended(now.at, until, self.shared.candidate_info.margins);
        self.shared.claim.store(Some(Arc::new(claim)));
        if observations.is_jeopardy_reported && !claim.sealed {
            observations.is_jeopardy_reported = false;
            self.publish(&mut observations, now, ElectionEventKind::Safe, Some(claim.term), Some("renewed"));
        }
        drop(observations);
        self.notify_deadlines();
        Some(claim)
    }

    /// Seals the claim while the work is being stopped: no work may begin any more, though the lease is still held.
    pub fn give_up(&self, now: Now, reason: EndReason) {
        let mut observations = self.observations();
        let Some(claim) = self.claim() else { return };
        self.seal(&mut observations, *claim, now, reason);
        drop(observations);
        self.notify_deadlines();
    }

    /// For work that cannot resume after a stop. Seals a claim that has passed `soft`, so that no later renewal ends
    /// the jeopardy.
    #[must_use]
    pub fn seal_past_soft(&self, now: Now) -> StopDecision {
        let mut observations = self.observations();
        let Some(claim) = self.claim() else { return StopDecision::GivenUp };
        let decision = claim.stop_decision(now.at);
        if decision == StopDecision::RanOut {
            self.seal(&mut observations, *claim, now, EndReason::Lapsed);
            drop(observations);
            self.notify_deadlines();
        }
        decision
    }

    fn seal(&self, observations: &mut Observations, claim: Claim, now: Now, reason: EndReason) {
        self.shared.claim.store(Some(Arc::new(claim.given_up(now.at))));
        observations.activity = CandidateActivity::Stopping;
        if !observations.is_jeopardy_reported {
            observations.is_jeopardy_reported = true;
            self.publish(
                observations,
                now,
                ElectionEventKind::Jeopardy,
                Some(claim.term),
                Some(end_word(reason)),
            );
        }
    }

    /// Removes the claim, then notifies the watchers. Returns the old claim.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn withdraw(&self, now: Now, reason: EndReason) -> Option<Arc<Claim>> {
        self.record_end(now, reason);
        let mut observations = self.observations();
        let claim = self.shared.claim.swap(None)?;
        observations.begin_role(now);
        let kind =
            if reason == EndReason::Resigned { ElectionEventKind::Released } else { ElectionEventKind::Lost };
        self.publish(&mut observations, now, kind, Some(claim.term), Some(end_word(reason)));
        drop(observations);
        self.notify_deadlines();
        Some(claim)
    }

    /// Stores what is known about a voter. Returns whether a quorum of voters responds.
    #[expect(clippy::must_use_candidate, reason = "it is called for its effect")]
    pub fn set_voter(&self, voter: VoterIndex, state: VoterState) -> bool {
        let list = self.list();
        let mut observations = self.observations();
        observations.set_voter(voter, state);
        let is_quorate = list.is_quorum(observations.voters_answering());
        if list.is_quorum(self.voters_usable(&observations)) {
            self.shared.able.store(true, Ordering::Relaxed);
        } else if !list.is_quorum(observations.voters_distinct()) {
            // They never were a quorum, which shows only once both names of one server have responded.
            self.shared.able.store(false, Ordering::Relaxed);
        }
        is_quorate
    }

    /// The part of [`Self::set_voter`] that a renewal changes.
    pub(crate) fn set_held_until(&self, voter: VoterIndex, until: Option<Moment>) {
        self.observations().set_held_until(voter, until);
    }

    /// Stores which other candidate leads, according to the voters.
    pub(crate) fn observe(&self, now: Now, observed: Option<ObservedLeader>) -> LeaderChange {
        let mut observations = self.observations();
        let is_news = !observations.is_same_leader(observed.as_ref());
        if is_news {
            observations.leader_since = observed.as_ref().map(|_| now.at);
        }
        observations.observed = observed.map(Box::new);
        if !is_news || self.holds(now.at) {
            return LeaderChange::None;
        }
        let leader = self.leader_by(&observations, now.at);
        let term = leader.as_ref().map(|leader| leader.term);
        self.publish(&mut observations, now, ElectionEventKind::LeaderChanged, term, None);
        leader.map_or(LeaderChange::ToNobody, LeaderChange::To)
    }

    /// Stores when the leader with this ballot and term has last renewed. Returns `false` if [`Self::observe`] has news to
    /// store instead: it knows another leader, or the lease of this one has ended.
    pub(crate) fn observe_again(
        &self,
        now: Moment,
        ballot: Ballot,
        term: Term,
        last_seen_alive: Moment,
    ) -> bool {
        let mut observations = self.observations();
        let same = observations
            .observed
            .as_mut()
            .filter(|known| (known.ballot, known.leader.term) == (ballot, term));
        same.is_some_and(|known| {
            known.last_seen_alive = last_seen_alive;
            known.is_live(now)
        })
    }

    pub(crate) fn set_inert_reason(&self, inert_reason: Option<InertReason>) {
        self.observations().inert_reason = inert_reason;
    }

    pub(crate) fn set_wait(&self, wait: Option<Wait>) {
        self.observations().wait = wait.map(Box::new);
    }

    /// Records a change that is not an event of `/watch`.
    pub(crate) fn remember(&self, now: Now, event: &'static str, term: Option<Term>, reason: &'static str) {
        self.observations().remember(now, event, term, Some(reason));
    }
}
