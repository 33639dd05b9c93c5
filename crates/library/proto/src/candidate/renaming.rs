//! Rule 1: a voter that shows the name of another voter of the list, as after addresses were crossed.
//!
//! It counts as silent, and polls claim it. The voter decides when it takes the name (protocol.md §3).

use super::voters::{VoterTracker, Voters};
use crate::event::{ResetPolicy, VoterIndex};
use crate::mark::NameClaim;
use crate::planted::Bug;

/// The claim of a poll that is sent now. With `halt` no candidate causes the loss that would halt it.
pub(super) fn name_claim(voters: &Voters, voter: VoterIndex) -> Option<NameClaim> {
    if !voters[voter].is_misnamed() || voters.planted().has(Bug::WrongNameKept) {
        return None;
    }
    let needs_reset = !voters.list().is_quorum(voters.matching(VoterTracker::has_floor));
    let would_halt = needs_reset && voters.settings().on_epoch_reset == ResetPolicy::Halt;
    (!would_halt).then_some(NameClaim { ttl: voters.timing().ttl })
}
