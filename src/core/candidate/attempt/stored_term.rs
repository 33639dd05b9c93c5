//! Rule 5 without a round trip: a term that the voters have already stored for another name needs no verification.
//!
//! The verification shows that all of W had the term and the ttl at one instant, so that every later floor covers the
//! term, and every later wait the ttl. These come from `:highest` and `:told`, which all names share. If both were large
//! enough before the grants were sent, and the grants succeed in the same instances, then the beginning of the attempt is
//! such an instant.

use super::Attempt;
use crate::core::candidate::Candidate;
use crate::core::event::VoterIndex;
use crate::core::planted::Bug;
use crate::core::record::{RecordLocation, Term};
use crate::core::voter_set::VoterSet;

/// How far a suggested term may be behind the clock, in ms. Only the clock keeps terms above those of a lost record of
/// format 1, and a voter that lost all its data is not free for a ttl: this is half of the shortest.
const MOST_BEHIND_MS: Term = 500;

impl Candidate {
    /// The largest term that the voters to be asked first have all stored, unless it is too far behind the clock.
    pub(super) fn stored_term(&self, eligible: VoterSet) -> Option<Term> {
        let planted = self.settings.planted;
        let first = self.quick_ones_first(eligible).take(self.quorum()).map(|voter| self.highest_at(voter));
        let term = if planted.has(Bug::StoredAtOneVoter) { first.max() } else { first.min() }??;
        let is_recent = self.wall_ms.saturating_sub(term) <= MOST_BEHIND_MS;
        (is_recent || planted.has(Bug::StoredTermTooOld)).then_some(term)
    }

    /// The voters that are known to have stored this term or a larger one.
    pub(super) fn having_stored(&self, term: Term) -> VoterSet {
        (0..self.voters.len()).filter(|&voter| self.highest_at(voter) >= Some(term)).collect()
    }

    /// `:highest` of a voter, if a grant would compare the observation that showed it, and expect no record; and if the
    /// voter knew this candidate's ttl.
    fn highest_at(&self, voter: VoterIndex) -> Option<Term> {
        let watched = &self.voters[voter];
        let shown = &watched.record.as_ref()?.observation;
        let is_compared = self.expects_free && watched.notified_release.is_none();
        let knows_ttl = shown.memory.longest_ttl >= self.settings.timing.ttl
            || self.settings.planted.has(Bug::StoredTermWithoutTtl);
        (is_compared && knows_ttl && shown.location == RecordLocation::Nowhere && shown.memory.has_floor)
            .then_some(shown.memory.highest)
    }

    /// Whether all of W had stored their term when the attempt began.
    pub(super) fn was_stored(&self, attempt: &Attempt, term: Term) -> bool {
        let planted = self.settings.planted;
        let stored =
            if planted.has(Bug::StoredTooLate) { self.having_stored(term) } else { attempt.had_stored };
        let lacking = attempt.electors.without(stored);
        term == attempt.proposed_term
            && (lacking == VoterSet::EMPTY
                || planted.has(Bug::StoredAtOneVoter) && lacking != attempt.electors)
    }
}
