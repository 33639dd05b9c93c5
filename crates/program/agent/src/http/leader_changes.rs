//! The changes of leader in `/status`, each with the verdict that `quorate history` shows under `CHURN`.
//!
//! They are computed from the history that the candidate has read anyway, and are never stored.

use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, WallTime};
use quorate_steering::churn::{Cause, Change, classify};
use serde::Serialize;

/// The end of one leadership.
#[derive(Serialize)]
pub(super) struct LeaderChange {
    /// The term that ended. The history lacks it if its leader crashed before writing an entry.
    term: Term,
    at: WallTime,
    cause: &'static str,
    churn: bool,
}

/// The changes in the `history` of one election, sorted by term.
pub(super) fn leader_changes(history: &[HistoryEntry]) -> Vec<LeaderChange> {
    // The history is sorted by the leaders' clocks, which may disagree.
    let mut by_term = history.to_vec();
    by_term.sort_by_key(|tenure| tenure.term);

    let describe = |Change { term, at, cause }| LeaderChange {
        term,
        at: WallTime::after_1970(at),
        cause: cause_name(cause),
        churn: cause.is_churn(),
    };
    classify(&by_term).into_iter().map(describe).collect()
}

fn cause_name(cause: Cause) -> &'static str {
    match cause {
        Cause::Fault => "fault",
        Cause::Switchover => "switchover",
        Cause::Disruption => "disruption",
        Cause::RestartLoop => "restartLoop",
        Cause::Restart => "restart",
        Cause::Rollout => "rollout",
        Cause::Undecided => "undecided",
        Cause::Planned => "planned",
    }
}
