//! A handover that this process has begun, and how many may be under way.

use quorate_proto::{Moment, Term};
use quorate_runtime::SteeringHandle;

/// While so many handovers of a set are under way, the balance begins no further one. With thousands at once, each election
/// would be without a leader until the successor gets to it. A failback is not limited: it checks only once that its successor lives.
pub(crate) const MAX_HANDOVERS: usize = 256;

#[derive(Clone, Copy)]
pub(crate) struct Handover {
    /// The leadership that was told to end.
    pub(crate) term: Term,
    pub(crate) began: Moment,
}

impl Handover {
    /// Until the next leader is seen. At most for a ttl, so that work that hangs holds up no other election.
    pub(crate) fn is_under_way(self, handle: &SteeringHandle, now: Moment) -> bool {
        now.observer_elapsed(self.began) < handle.candidate_info().ttl
            && handle.leader(now).is_none_or(|leader| leader.term <= self.term)
    }
}
