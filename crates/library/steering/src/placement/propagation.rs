//! Propagation: the time that a leader gives the other candidates to read an operator's request before it
//! hands over. A candidate that has not read the request would campaign as usual.

use std::sync::OnceLock;
use std::time::Duration;

use quorate_proto::Moment;

use super::DecisionInputs;
use super::rule::HandoverReason;
use crate::roster::{CandidateStatus, Roster};

/// The shortest time that a leader gives other candidates to read an operator request. Also the interval at
/// which it checks.
pub(crate) const MIN_PROPAGATION: Duration = Duration::from_millis(200);

/// A leader's wait for the other candidates to read an operator request. Shared by all elections that learn
/// of their requests at the same time.
pub(crate) struct RequestPropagationWait {
    begun: Moment,
    /// The candidates' statuses when the wait began, against which later heartbeats are compared. `None` if
    /// they could not be read, in which case no status proves that its candidate knows the request.
    before: Option<Roster>,
    /// How long it took until all candidates had read a pause.
    took: OnceLock<Duration>,
}

impl RequestPropagationWait {
    pub(crate) fn new(inputs: &DecisionInputs<'_>) -> Self {
        let before = inputs.is_roster_current.then(|| inputs.roster.clone());
        Self { begun: inputs.now, before, took: OnceLock::new() }
    }

    /// How long the wait for the other candidates took; `None` until it is over.
    ///
    /// A candidate that has not read a pause cannot lead (protocol.md, P2), but it campaigns for each election
    /// that becomes free. So the wait is short, unless there are so many candidates that the list is full or
    /// lacks a member. Then it lasts until all have had the time to read the pause.
    pub(crate) fn took(&self, reason: HandoverReason, inputs: &DecisionInputs<'_>) -> Option<Duration> {
        let DecisionInputs { now, me, roster, has_unlisted_members, max_propagation, .. } = *inputs;
        let waited = now.observer_elapsed(self.begun);
        if reason != HandoverReason::Pause {
            return (waited >= MIN_PROPAGATION).then_some(waited);
        }
        let all_obey = |before: &Roster| {
            let has_responded = |peer: &CandidateStatus| {
                peer.id == me.id || before.heartbeat(peer).is_none_or(|before| peer.heartbeat > before)
            };
            !roster.is_full() || roster.present(now).all(has_responded)
        };
        let is_over = self.took.get().is_some()
            || waited >= max_propagation
            || waited >= MIN_PROPAGATION
                && !has_unlisted_members
                && self.before.as_ref().is_some_and(all_obey);
        is_over.then(|| *self.took.get_or_init(|| waited))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator_requests::known::KnownRequests;

    #[test]
    fn pause_waits_maximum_propagation_time_if_candidate_list_is_stale() {
        let begun = Moment::default();
        let max_propagation = MIN_PROPAGATION * 10;
        let roster_with = |heartbeat| {
            let other = CandidateStatus { id: "other".to_owned(), heartbeat, ..CandidateStatus::default() };
            let mut roster = Roster::default();
            roster.learn(begun, &[vec![other.note(max_propagation * 2)]]);
            roster
        };
        let before = roster_with(1);
        let after = roster_with(2);

        let current = DecisionInputs {
            is_election_set: false,
            now: begun,
            me: &CandidateStatus::default(),
            requests: &KnownRequests::default(),
            roster: &before,
            is_roster_current: true,
            awaits_roster: false,
            assumes_all_pauses_known: true,
            min_defer: Duration::ZERO,
            has_unlisted_members: false,
            max_propagation,
            yields_to_proven_revision: false,
            keeps_trial_leadership: false,
        };

        let is_over = |is_roster_current, waited| {
            let propagation = RequestPropagationWait::new(&DecisionInputs { is_roster_current, ..current });
            let later = DecisionInputs { now: begun.plus(waited), roster: &after, ..current };
            propagation.took(HandoverReason::Pause, &later).is_some()
        };

        assert!(is_over(true, MIN_PROPAGATION * 2));
        assert!(!is_over(false, MIN_PROPAGATION * 2));
        assert!(is_over(false, max_propagation + MIN_PROPAGATION));
    }
}
