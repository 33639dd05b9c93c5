//! Decides which changes of leader are churn (docs/reference/churn.md).
//!
//! [`classify`] is a pure function of one election's history, so the metrics and `quorate history` agree. A
//! stopping leader cannot know whether a rollout stops it: `pods` finds that out afterwards, and `tracker`
//! adds it to the history.

pub(crate) mod pods;
pub(crate) mod tracker;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::{Term, words};
use quorate_runtime::{CauseLabel, ChurnRule, HistoryEntry, WallTime};

pub use self::pods::revision_in_pod_name;

/// How often one identity on a host may stop cleanly within [`RESTART_WINDOW`]: a deployment, a rollback and
/// a fix.
const MAX_RESTARTS: usize = 3;
/// So many clean stops of one election within [`RESTART_WINDOW`] are a loop, also if each replaced container
/// has a new identity. The shortest history has no more: it keeps ten leaderships, and the last has not
/// ended.
const LOOP_STOPS: usize = 9;
/// Only [`MAX_RESTARTS`] applies to so few identities, because three deployments on three hosts may stop nine
/// leaders.
const USUAL_HOSTS: usize = 3;
const RESTART_WINDOW: Duration = Duration::from_mins(15);
/// How long the workers of one host or pod may take to stop together. systemd kills them after 90 s by default, and the
/// kubelet after 30 s.
const SHARED_STOP_WINDOW: Duration = Duration::from_mins(2);

/// The end of one leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The term that ended.
    pub term: Term,
    /// When the term ended, as the time since 1970.
    pub at: Duration,
    /// Whether the change counts as churn, and by which rule.
    pub kind: ChangeKind,
    /// What caused the change, for the metrics.
    pub cause: CauseLabel,
}

impl Change {
    /// The expiry of a term that has no entry, so that nobody knows the cause.
    pub(crate) fn unrecorded(term: Term, at: Duration) -> Self {
        Self { term, at, kind: ChangeKind::Fault, cause: CauseLabel::Unknown }
    }
}

words! {
    /// The kinds of change that the rules for churn tell apart.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ChangeKind {
        /// A crash, a lost lease, or failed or unready work.
        Fault = "fault",
        /// An operator chose another leader.
        Switchover = "switchover",
        /// A pod stopped leading outside a rollout: it was shut down, it resigned, or its work ended with an error.
        Disruption = "disruption",
        /// One process on a host, or the leaders on all hosts together, stopped cleanly too often.
        RestartLoop = "restartLoop",
        /// A process on a host stopped cleanly.
        Restart = "restart",
        /// Another process of the same host or pod has stopped, too, and that stop counts for both.
        SharedStop = "sharedStop",
        /// A rollout replaced the pod.
        Rollout = "rollout",
        /// A pod stopped leading, and its replacement is not known yet.
        Undecided = "undecided",
        /// A trial, a pause, balancing, a failback, a completed job, or a reason of a later version of Quorate.
        Planned = "planned",
    }
}

impl ChangeKind {
    /// Whether such a change counts as churn.
    #[must_use]
    pub fn is_churn(self) -> bool {
        matches!(self, Self::Fault | Self::Switchover | Self::Disruption | Self::RestartLoop)
    }
}

/// The changes of leader in the `history` of one election. The history and the result are sorted by term.
#[must_use]
pub fn classify(history: &[HistoryEntry]) -> Vec<Change> {
    let mut changes = Vec::new();
    for (index, tenure) in history.iter().enumerate() {
        let previous = history[..index].last().map(|previous| previous.term);
        let unrecorded = tenure.expired_term.filter(|&term| previous < Some(term) && term < tenure.term);
        if let Some(term) = unrecorded {
            changes.push((tenure, Change::unrecorded(term, tenure.from.since_1970())));
        }
        if let Some(at) = end_time(tenure) {
            let kind = kind(tenure, history.get(index + 1));
            changes.push((tenure, Change { term: tenure.term, at, kind, cause: cause_label(tenure) }));
        }
    }
    mark_shared_stops(&mut changes);
    mark_restart_loops(&mut changes);
    changes.into_iter().map(|(_, change)| change).collect()
}

/// Marks each clean stop of a process that already ran at a recent counted stop of another process with its identity. The
/// workers of one host or pod pass the leadership among themselves as they stop, and that is one event.
fn mark_shared_stops(changes: &mut [(&HistoryEntry, Change)]) {
    let mut counted: Vec<(&HistoryEntry, Duration)> = Vec::new();
    for (tenure, change) in changes {
        let is_counted = matches!(change.kind, ChangeKind::Restart | ChangeKind::Disruption);
        let is_error = tenure.meaning().is_some_and(|meaning| meaning.churn == ChurnRule::UnlessRollout);
        let Some(started) = tenure.started.filter(|_| !is_error) else { continue };
        let is_shared = counted.iter().any(|(other, stopped)| {
            (&other.identity, &other.cluster) == (&tenure.identity, &tenure.cluster)
                && other.started != tenure.started
                && started.time().since_1970() < *stopped
                && change.at <= *stopped + SHARED_STOP_WINDOW
        });
        if is_shared && (is_counted || change.kind == ChangeKind::Undecided) {
            change.kind = ChangeKind::SharedStop;
        } else if is_counted {
            counted.push((tenure, change.at));
        }
    }
}

/// Marks the clean stops on hosts that are too frequent for one identity, or for the election.
fn mark_restart_loops(changes: &mut [(&HistoryEntry, Change)]) {
    let mut stops: Vec<_> =
        changes.iter().copied().filter(|(_, change)| change.kind == ChangeKind::Restart).collect();
    let identities = |run: &[(&HistoryEntry, Change)]| {
        run.iter().map(|(tenure, _)| &tenure.identity).collect::<BTreeSet<_>>().len()
    };
    let mut looping_terms = BTreeSet::new();
    let mut add_if_within_window = |run: &[(&HistoryEntry, Change)]| {
        if matches!(run, [(_, first), .., (_, last)] if last.at <= first.at + RESTART_WINDOW) {
            looping_terms.extend(run.iter().map(|(_, change)| change.term));
        }
    };

    stops.sort_by_key(|&(tenure, change)| (&tenure.identity, change.at));
    stops.windows(MAX_RESTARTS + 1).filter(|run| identities(run) == 1).for_each(&mut add_if_within_window);

    // A stop without a recorded reason may be a completed job, or the balancing of a set whose pods are
    // rolled out.
    stops.retain(|(tenure, _)| !tenure.is_expired());
    stops.sort_by_key(|(_, change)| change.at);
    stops.windows(LOOP_STOPS).filter(|run| identities(run) > USUAL_HOSTS).for_each(add_if_within_window);

    for (_, change) in changes.iter_mut().filter(|(_, change)| looping_terms.contains(&change.term)) {
        change.kind = ChangeKind::RestartLoop;
    }
}

fn kind(tenure: &HistoryEntry, next: Option<&HistoryEntry>) -> ChangeKind {
    let clean_stop = match (&tenure.revision, tenure.rollout) {
        (_, Some(true)) => ChangeKind::Rollout,
        (_, Some(false)) => ChangeKind::Disruption,
        (Some(_), None) => ChangeKind::Undecided,
        (None, None) => ChangeKind::Restart,
    };
    match tenure.meaning().map(|meaning| meaning.churn) {
        Some(ChurnRule::Fault) => ChangeKind::Fault,
        Some(ChurnRule::UnlessRollout) if !tenure.is_in_pod() => ChangeKind::Fault,
        Some(ChurnRule::UnlessReleased) if tenure.is_crash_for_churn(next) => ChangeKind::Fault,
        // A later version has stored this end. An upgrade must not raise alerts, and if the end is a fault, the
        // candidates of that version export it as one.
        Some(ChurnRule::UnlessReleased) if !tenure.is_expired() => ChangeKind::Planned,
        Some(ChurnRule::UnlessRollout | ChurnRule::UnlessReleased | ChurnRule::Stop) => clean_stop,
        Some(ChurnRule::Switchover) => ChangeKind::Switchover,
        Some(ChurnRule::Never) | None => ChangeKind::Planned,
    }
}

fn cause_label(tenure: &HistoryEntry) -> CauseLabel {
    match tenure.meaning().map_or(CauseLabel::Unknown, |meaning| meaning.label) {
        CauseLabel::Eviction if !tenure.is_in_pod() => CauseLabel::Restarts,
        label => label,
    }
}

fn end_time(tenure: &HistoryEntry) -> Option<Duration> {
    tenure.end().map(WallTime::since_1970)
}

#[cfg(test)]
mod tests;
