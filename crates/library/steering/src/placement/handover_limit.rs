//! A handover that this process has begun, and how many may be under way.

use quorate_proto::{Moment, Term};
use quorate_runtime::SteeringHandle;

/// The most concurrent handovers for balancing a set. With thousands at once, elections would stay leaderless
/// until the successor catches up. Failbacks are exempt: they check only once that the successor is alive.
pub(crate) const MAX_CONCURRENT_HANDOVERS: usize = 256;

#[derive(Clone, Copy)]
pub(crate) struct Handover {
    pub(crate) term: Term,
    pub(crate) began: Moment,
}

impl Handover {
    /// Whether the handover counts towards the limit of concurrent handovers. True until the next leader is
    /// seen, but at most for a TTL, so that hung work blocks no other handover.
    pub(crate) fn is_under_way(self, handle: &SteeringHandle, now: Moment) -> bool {
        now.observer_elapsed(self.began) < handle.candidate_info().ttl
            && handle.view().leader(now).is_none_or(|leader| leader.term <= self.term)
    }
}
