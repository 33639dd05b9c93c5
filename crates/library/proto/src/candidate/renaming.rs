//! Handles a voter that stores the name of another voter of the list, for example after two addresses were
//! swapped (protocol.md §4.1).
//!
//! Such a voter counts as silent, and polls ask it to take the configured name. The voter decides when to
//! rename itself (protocol.md §3).

use super::voters::{VoterTracker, Voters};
use crate::event::{ResetPolicy, VoterIndex};
use crate::mark::VoterRenameRequest;
use crate::planted::Bug;

/// The renaming request to include in the next poll of a misnamed voter. Renaming discards the voter's data,
/// so with `onEpochReset: halt` no request is sent if that loss would halt the candidate.
pub(super) fn rename_request(voters: &Voters, voter: VoterIndex) -> Option<VoterRenameRequest> {
    if !voters[voter].is_misnamed() || voters.planted().has(Bug::WrongNameKept) {
        return None;
    }
    let needs_reset = !voters.list().is_quorum(voters.matching(VoterTracker::has_floor));
    let would_halt = needs_reset && voters.settings().on_epoch_reset == ResetPolicy::Halt;
    (!would_halt).then_some(VoterRenameRequest { ttl: voters.timing().ttl })
}
