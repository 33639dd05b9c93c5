//! Who is to blame when a wait ends while requests queue in this process.

use std::time::Duration;

use quorate_steering::Node;

use super::error::{Error, NotAcquired};

/// Blames this process, and not the voters or the name, if nothing was found out while its requests were queued.
pub(super) fn name_overload(node: &Node, refused: NotAcquired, waited: Duration) -> NotAcquired {
    match undecided(&refused).filter(|_| node.admission().load().queued > 0) {
        Some(lock) => why_not_admitted(node, lock.to_owned(), waited).into(),
        None => refused,
    }
}

/// Whether neither the name nor the voters explain the error.
pub(super) fn may_be_due_to_load(node: &Node, refused: &NotAcquired) -> bool {
    undecided(refused).is_some() && node.missing_voters().is_none()
}

/// The name of the lock, if the error has no cause to show.
fn undecided(refused: &NotAcquired) -> Option<&str> {
    match &refused.error {
        Error::VotersMissing { .. } if !refused.has_pending_voter => None,
        Error::VotersMissing { lock, .. } | Error::Undecided { lock, .. } => Some(lock),
        _ => None,
    }
}

/// The voters, if the queue does not move because they are silent. Else this process.
pub(super) fn why_not_admitted(node: &Node, lock: String, waited: Duration) -> Error {
    if let Some(missing) = node.missing_voters() {
        return Error::VotersMissing { lock, missing };
    }
    Error::Overloaded { lock, requests: node.admission().load().queued.max(1), are_for_name: false, waited }
}
