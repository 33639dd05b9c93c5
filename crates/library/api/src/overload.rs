//! Chooses the error to report when a wait times out while requests are queued in this process.

use std::time::Duration;

use quorate_steering::Node;

use super::error::{Error, NotAcquired};
use super::hosting::Outage;

/// If requests are queued in this process, replaces an error that names no definite cause by `Overloaded`, or
/// by `VotersMissing` if silent voters stall the queue.
pub(super) fn attribute_to_overload(node: &Node, refused: NotAcquired, waited: Duration) -> NotAcquired {
    match undecided_lock_name(&refused) {
        Some(lock) if node.admission().load().queued > 0 => {
            admission_timeout_error(node, lock.to_owned(), waited)
        }
        _ => refused,
    }
}

/// Whether overload may have caused the error, because neither a holder nor missing voters explain it.
pub(super) fn may_be_due_to_load(node: &Node, refused: &NotAcquired) -> bool {
    undecided_lock_name(refused).is_some() && node.missing_voters().is_none()
}

/// The name of the lock, if the error names no definite cause.
fn undecided_lock_name(refused: &NotAcquired) -> Option<&str> {
    match &refused.error {
        Error::VotersMissing { .. } if !refused.has_pending_voter => None,
        Error::VotersMissing { lock, .. } | Error::Undecided { lock, holder: None, .. } => Some(lock),
        _ => None,
    }
}

/// The error for a request that timed out in this process's queue: `VotersMissing` if silent voters stall the
/// queue, and otherwise `Overloaded`.
pub(super) fn admission_timeout_error(node: &Node, lock: String, waited: Duration) -> NotAcquired {
    if let Some(errors) = node.missing_voters() {
        let outage = Outage::from_kinds(errors.values().map(|error| Some(error.kind)));
        let missing = errors.into_iter().map(|(voter, error)| (voter, error.to_string())).collect();
        return NotAcquired { outage, ..NotAcquired::from(Error::VotersMissing { lock, missing }) };
    }
    Error::Overloaded { lock, requests: node.admission().load().queued.max(1), are_for_name: false, waited }
        .into()
}
