//! Rule 1: a voter that shows the name of another voter of the list, as after addresses were crossed.
//!
//! It counts as silent, and polls claim it. The voter decides when it takes the name (protocol.md §3).

use super::Candidate;
use crate::event::{ResetPolicy, VoterIndex};
use crate::mark::NameClaim;
use crate::planted::Bug;
use crate::record::VoterResponse;
use crate::time::Moment;

impl Candidate {
    /// Notes what a poll has shown instead of an observation. The first claim goes out at once: a lock may not live
    /// until the next regular poll.
    pub(super) fn note_name(&mut self, now: Moment, voter: VoterIndex, response: &VoterResponse) {
        let is_misnamed = matches!(response, VoterResponse::Mismatch { electorate_differs: false, .. });
        let tracked = &mut self.voters[voter];
        if is_misnamed && !tracked.is_misnamed {
            tracked.poll_by(now);
        }
        tracked.is_misnamed = is_misnamed;
    }

    /// The claim of a poll that is sent now. With `halt` no candidate causes the loss that would halt it.
    pub(super) fn name_claim(&self, voter: VoterIndex) -> Option<NameClaim> {
        if !self.voters[voter].is_misnamed || self.settings.planted.has(Bug::WrongNameKept) {
            return None;
        }
        let with_floor = self.voters_that(|tracked| tracked.record.is_some() && !tracked.lacks_floor());
        let needs_reset = !self.list.is_quorum(with_floor);
        let would_halt = needs_reset && self.settings.on_epoch_reset == ResetPolicy::Halt;
        (!would_halt).then_some(NameClaim { ttl: self.settings.timing.ttl })
    }
}
