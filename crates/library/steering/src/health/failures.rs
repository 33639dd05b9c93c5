//! Finds the recent failures of an election's work in its history, and whether they are over.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::Term;
use quorate_runtime::{Cause, HistoryEntry, WallTime};
use serde::Serialize;

use super::Condition;

/// For how long a failure is shown once another leadership has followed. The messages say "five minutes".
const SHOWN_FOR: Duration = Duration::from_mins(5);
/// How long work must run to count as repaired. Work without a probe is ready at once, even if it is about to
/// crash.
const MIN_GOOD_RUN: Duration = Duration::from_secs(5);

/// The recent leaderships whose work has failed, or else whose command keeps exiting with 0.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecentFailures {
    /// How many leaderships have ended in that way. A lower bound, because the history is short.
    pub count: usize,
    /// The names of their leaders.
    pub identities: BTreeSet<String>,
    /// The latest of those leaderships.
    #[serde(serialize_with = "HistoryEntry::serialize_as_tenure")]
    pub last: HistoryEntry,
    /// Why `last` has ended.
    pub reason: String,
    /// Whether the work should run, and has not run well since.
    pub is_ongoing: bool,
}

impl RecentFailures {
    /// `working_term` is the term of the present leader, if nothing is wrong with its work.
    pub(super) fn new(
        history: &[HistoryEntry],
        condition: Condition,
        working_term: Option<Term>,
        now: WallTime,
    ) -> Option<Self> {
        // A failure that has left the election without a leader is the cause of that for any length of time.
        let final_term = history.iter().map(|led| led.term).max().filter(|_| condition == Condition::Vacant);
        let is_shown = |led: &HistoryEntry| {
            Some(led.term) == final_term || led.to.is_some_and(|to| now.since(to) < Some(SHOWN_FOR))
        };
        let matching = |min_count: usize, is_match: fn(&HistoryEntry) -> bool| {
            let all: Vec<_> = history.iter().filter(|led| is_match(led) && is_shown(led)).collect();
            (all.len() >= min_count).then_some(all)
        };
        let all = matching(1, HistoryEntry::is_failure).or_else(|| matching(2, has_exited))?;
        let last = *all.iter().max_by_key(|led| led.term)?;

        // Work that keeps failing must outlast its last run by far, or it would seem repaired in each run.
        let is_repeated = all.len() > 1;
        let last_run = last.to.and_then(|to| to.since(last.from)).filter(|_| is_repeated);
        let good_run = MIN_GOOD_RUN.max(last_run.unwrap_or_default().saturating_mul(2));
        let has_run_well = |led: &HistoryEntry| {
            let end = led.to.or((Some(led.term) == working_term).then_some(now));
            led.cause() == Some(Cause::Completed) || end.and_then(|end| end.since(led.from)) >= Some(good_run)
        };
        let should_run = match condition {
            Condition::Led | Condition::Vacant => true,
            // After a single failure, the process may work in another slot.
            Condition::Free => is_repeated,
            Condition::Unknown | Condition::Paused => false,
        };

        Some(Self {
            count: all.len(),
            identities: all.iter().map(|led| led.identity.clone()).collect(),
            last: last.clone(),
            reason: last.explanation().unwrap_or_default(),
            is_ongoing: should_run && !history.iter().any(|led| led.term > last.term && has_run_well(led)),
        })
    }

    /// Whether the command has only exited with 0, again and again.
    #[must_use]
    pub fn are_clean_exits(&self) -> bool {
        has_exited(&self.last)
    }
}

fn has_exited(led: &HistoryEntry) -> bool {
    led.cause() == Some(Cause::Exited)
}
