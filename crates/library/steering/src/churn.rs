//! Decides which changes of leader are churn (docs/reference/churn.md).
//!
//! [`classify`] is a pure function of one election's history, so the metrics and `quorate history` agree. A stopping
//! leader cannot know whether a rollout stops it: `pods` finds that out afterwards, and `tally` adds it to the history.

pub(crate) mod pods;
pub(crate) mod tally;

use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::Term;
use quorate_runtime::Tenure;

pub use self::pods::revision_in_pod_name;

/// How often one identity on a host may stop cleanly within [`RESTART_WINDOW`]: a deployment, a rollback and a fix.
const MAX_RESTARTS: usize = 3;
const RESTART_WINDOW: Duration = Duration::from_mins(15);
/// A shorter time without a leader implies a release. Only entries of Quorate 0.4.0 and earlier do not say so themselves.
const MIN_EXPIRY_MS: f64 = 1000.0;

/// The end of one leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The term that ended.
    pub term: Term,
    /// When the term ended, as the time since 1970.
    pub at: Duration,
    /// Why the term ended.
    pub cause: Cause,
}

/// Why the leader changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A crash, a lost lease, or failed or unready work.
    Fault,
    /// An operator chose another leader.
    Switchover,
    /// A pod stopped leading outside a rollout: it was evicted, deleted or restarted, or it resigned.
    Disruption,
    /// A process on a host stopped cleanly too often.
    RestartLoop,
    /// A process on a host stopped cleanly.
    Restart,
    /// A rollout replaced the pod.
    Rollout,
    /// A pod stopped leading, and its replacement is not known yet.
    Undecided,
    /// A trial, a pause, balancing, a failback, a completed job, or a reason of a later version of Quorate.
    Planned,
}

impl Cause {
    /// Whether such a change counts as churn.
    #[must_use]
    pub fn is_churn(self) -> bool {
        matches!(self, Self::Fault | Self::Switchover | Self::Disruption | Self::RestartLoop)
    }
}

/// The changes of leader in the `history` of one election. The history and the result are sorted by term.
#[must_use]
pub fn classify(history: &[Tenure]) -> Vec<Change> {
    let mut changes = Vec::new();
    for (index, tenure) in history.iter().enumerate() {
        let previous = history[..index].last().map(|previous| previous.term);
        let unrecorded = tenure.expired_term.filter(|&term| previous < Some(term) && term < tenure.term);
        if let Some((term, at)) = unrecorded.zip(unix_time(&tenure.from)) {
            changes.push((tenure, Change { term, at, cause: Cause::Fault }));
        }
        if let Some(at) = end_time(tenure) {
            let cause = cause(tenure, history.get(index + 1));
            changes.push((tenure, Change { term: tenure.term, at, cause }));
        }
    }
    let mut restarts: Vec<_> =
        changes.iter_mut().filter(|(_, change)| change.cause == Cause::Restart).collect();
    restarts.sort_by_key(|&&mut (tenure, change)| (&tenure.identity, change.at));
    for last in MAX_RESTARTS..restarts.len() {
        let run = &mut restarts[last - MAX_RESTARTS..=last];
        if let [(one, first), .., (other, last)] = run
            && one.identity == other.identity
            && last.at <= first.at + RESTART_WINDOW
        {
            for (_, change) in run {
                change.cause = Cause::RestartLoop;
            }
        }
    }
    changes.into_iter().map(|(_, change)| change).collect()
}

fn cause(tenure: &Tenure, next: Option<&Tenure>) -> Cause {
    let clean_stop = match (&tenure.revision, tenure.rollout) {
        (_, Some(true)) => Cause::Rollout,
        (_, Some(false)) => Cause::Disruption,
        (Some(_), None) => Cause::Undecided,
        (None, None) => Cause::Restart,
    };
    match tenure.ended.as_deref().unwrap_or_default() {
        "shutdown" | "resigned" | "interrupted" => clean_stop,
        // The history also says `expired` of a leader that released its lease, but could not record why.
        "expired" if next.is_some_and(|next| follows_release(tenure.term, next)) => clean_stop,
        "expired" | "failed" | "unready" | "lapsed" | "lost" | "clock_diverged" | "clock_stood" => {
            Cause::Fault
        }
        "switchover" => Cause::Switchover,
        _ => Cause::Planned,
    }
}

fn follows_release(term: Term, next: &Tenure) -> bool {
    // After a brief leadership, `next` may still name the term that expired before that one.
    next.after_release
        || next.expired_term < Some(term) && next.nobody_led_ms.is_some_and(|ms| ms < MIN_EXPIRY_MS)
}

fn end_time(tenure: &Tenure) -> Option<Duration> {
    unix_time(tenure.to.as_ref().or(tenure.ended_before.as_ref())?)
}

fn unix_time(rfc3339: &str) -> Option<Duration> {
    rfc3339.parse::<Timestamp>().ok()?.as_duration().try_into().ok()
}

#[cfg(test)]
mod tests;
