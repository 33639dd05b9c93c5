//! The time that a leader gives the others to notice an operator's request before it hands over. A candidate that has
//! not noticed it asks for the lease as always.

use std::sync::OnceLock;
use std::time::Duration;

use quorate_proto::Moment;

use super::placing::Knowledge;
use super::roster::{CandidateStatus, Roster};
use super::rule::HandoverReason;

/// The shortest notice, and the interval of reads while one is given.
pub(super) const NOTICE: Duration = Duration::from_millis(200);

/// Shared by all elections that learn of their requests at the same time.
pub(super) struct Notice {
    begun: Moment,
    /// The candidates as they were then.
    before: Roster,
    /// How long it took until all had read of a pause.
    took: OnceLock<Duration>,
}

impl Notice {
    pub(super) fn new(knowledge: &Knowledge<'_>) -> Self {
        Self { begun: knowledge.now, before: knowledge.roster.clone(), took: OnceLock::new() }
    }

    /// How long the notice took, once it is over. In a pause no work may begin elsewhere, so that notice lasts until
    /// all others have read the notes.
    pub(super) fn took(&self, reason: HandoverReason, knowledge: &Knowledge<'_>) -> Option<Duration> {
        let Knowledge { now, me, roster, has_unlisted, longest_notice, .. } = *knowledge;
        let waited = now.observer_elapsed(self.begun);
        if reason != HandoverReason::Pause {
            return (waited >= NOTICE).then_some(waited);
        }
        let has_read = |one: &CandidateStatus| {
            one.id == me.id || self.before.heartbeat(one).is_none_or(|before| one.has_responded_since(before))
        };
        let is_over = self.took.get().is_some()
            || waited >= longest_notice
            || waited >= NOTICE && !has_unlisted && roster.present(now).all(has_read);
        is_over.then(|| *self.took.get_or_init(|| waited))
    }
}
