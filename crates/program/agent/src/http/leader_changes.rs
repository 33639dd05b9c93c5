//! The changes of leader in `/status`, each with the verdict that `quorate history` shows under `CHURN`.
//!
//! They are computed from the history that the candidate has read anyway, and are never stored.

use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, WallTime};
use quorate_steering::churn::{Change, classify};
use serde::Serialize;

/// The end of one leadership.
#[derive(Serialize)]
pub(super) struct LeaderChange {
    /// The term that ended. The history lacks it if its leader crashed before writing an entry.
    term: Term,
    at: WallTime,
    /// The JSON calls the kind of the change its `cause`.
    #[serde(rename = "cause")]
    kind: &'static str,
    churn: bool,
}

/// The changes in the `history` of one election, sorted by term.
pub(super) fn leader_changes(history: &[HistoryEntry]) -> Vec<LeaderChange> {
    // The history is sorted by the leaders' clocks, which may disagree.
    let mut by_term = history.to_vec();
    by_term.sort_by_key(|tenure| tenure.term);

    let describe = |Change { term, at, kind, .. }| LeaderChange {
        term,
        at: WallTime::after_1970(at),
        kind: kind.word(),
        churn: kind.is_churn(),
    };
    classify(&by_term).into_iter().map(describe).collect()
}
