//! One candidate's memory of an election's changes of leader.
//!
//! The memory outlasts the entries at the voters. Leaderships that the candidate has seen itself fill the
//! holes of the history, so that churn also shows if the voters refuse to store a history.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::Term;
use quorate_runtime::{CountedChange, HistoryEntry};

use super::pods::PodStarts;
use super::{Change, ChangeKind, classify};
use crate::history::with_inferred_ends;

/// How many counted changes are remembered, and so the highest threshold of the alert. As many ignored ones
/// are remembered.
const MAX_CHANGES: usize = 100;
/// How many leaderships without an entry are kept: enough to find the restart loops of five hosts.
const MAX_OBSERVED: usize = 20;
/// How long a leader gets to write its entry, before the entry counts as missing.
const ENTRY_WRITE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct ChurnTracker {
    /// The remembered changes, sorted by term.
    changes: Vec<Change>,
    /// The leaderships that this candidate has seen, and has not found in the history yet.
    observed_tenures: Vec<HistoryEntry>,
    /// When the history was last read, or could not be read.
    read_at: Duration,
    is_readable: bool,
    /// The findings about rollouts that were handed out to be stored, so that a lost write is not repeated
    /// for ever.
    sent_rollout_findings: Vec<(Term, Option<bool>)>,
    /// Whether the start of a pod, or the time, may still change the kind of a change.
    awaits_pod_starts: bool,
}

impl ChurnTracker {
    /// Records a leadership that this candidate has held or seen.
    pub(crate) fn record_observed(&mut self, tenure: HistoryEntry) {
        self.observed_tenures.retain(|known| known.term != tenure.term);
        if self.observed_tenures.len() == MAX_OBSERVED {
            self.observed_tenures.remove(0);
        }
        self.observed_tenures.reserve_exact(1);
        self.observed_tenures.push(tenure);
    }

    /// Corrects the term of the last leader, which was first seen while it was being elected.
    pub(crate) fn raise_term(&mut self, identity: &str, term: Term) {
        if let Some(last) =
            self.observed_tenures.last_mut().filter(|last| last.identity == identity && last.to.is_none())
        {
            last.term = term;
        }
    }

    pub(crate) fn clear_observed(&mut self) {
        self.observed_tenures.clear();
    }

    /// Records an attempt to read the history.
    pub(crate) fn on_read(&mut self, has_succeeded: bool, now: Duration) {
        self.read_at = now;
        self.is_readable = has_succeeded;
        if has_succeeded {
            // Keep only the evidence of expiries, because a holder without an entry may have been a lock, or
            // a failed attempt.
            self.observed_tenures.retain(|tenure| tenure.expired_term.is_some());
        }
    }

    pub(crate) fn awaits_pod_starts(&self) -> bool {
        self.awaits_pod_starts
    }

    /// Classifies the `stored` history, and remembers its changes.
    pub(crate) fn count(&mut self, stored: &[HistoryEntry], pods: &PodStarts) {
        let missing = self.missing_from(stored);
        let mut history = merge_missing(stored, if self.is_readable { &[] } else { &missing });
        self.awaits_pod_starts = false;
        for change in classify(&history) {
            if matches!(change.kind, ChangeKind::Undecided | ChangeKind::Rollout)
                && let Ok(index) = history.binary_search_by_key(&change.term, |tenure| tenure.term)
            {
                history[index].rollout = history[index].rollout.or(self.is_rollout(change.term));
                history[index].rollout = pods.is_rollout(&history, index).or(history[index].rollout);
                self.awaits_pod_starts |= pods.is_cause_provisional(&history, index);
            }
        }

        let oldest = history.first().map(|tenure| tenure.term);
        for change in classify(&history) {
            match self.changes.binary_search_by_key(&change.term, |known| known.term) {
                // The change's own entry, or the beginning of its loop, has left the history.
                Ok(_) if Some(change.term) < oldest => {}
                Ok(index)
                    if (self.changes[index].kind, change.kind)
                        == (ChangeKind::RestartLoop, ChangeKind::Restart) => {}
                // The stop that counts for this one may have left the history.
                Ok(index)
                    if self.changes[index].kind == ChangeKind::SharedStop
                        && change.kind != ChangeKind::Fault => {}
                Ok(index) => self.changes[index] = change,
                Err(index) => self.changes.insert(index, change),
            }
        }

        for seen in &missing {
            self.count_expiry_before(seen);
        }

        for is_churn in [true, false] {
            let mut of_kind = self.changes.iter().rev().filter(|change| change.kind.is_churn() == is_churn);
            let forgotten = of_kind.nth(MAX_CHANGES).map(|change| change.term);
            self.changes.retain(|change| change.kind.is_churn() != is_churn || Some(change.term) > forgotten);
        }
    }

    pub(crate) fn changes(&self) -> Vec<CountedChange> {
        self.changes
            .iter()
            .map(|change| CountedChange {
                term: change.term,
                at: change.at,
                is_churn: change.kind.is_churn(),
                cause: change.cause,
            })
            .collect()
    }

    /// The `stored` entries to write again, with what this candidate has found out about rollouts. Returns
    /// each finding once.
    pub(crate) fn take_tenures_to_rewrite(&mut self, stored: &[HistoryEntry]) -> Vec<HistoryEntry> {
        let mut amendments = self.with_new_findings(stored);
        let findings = amendments.iter().map(|tenure| (tenure.term, tenure.rollout)).collect();
        let already_sent = std::mem::replace(&mut self.sent_rollout_findings, findings);
        amendments.retain(|tenure| !already_sent.contains(&(tenure.term, tenure.rollout)));
        amendments
    }

    /// The `stored` entries that lack this tracker's finding about a rollout, each amended with it.
    pub(crate) fn with_new_findings(&self, stored: &[HistoryEntry]) -> Vec<HistoryEntry> {
        let mut amendments = Vec::new();
        // Leave an entry alone while its leader may still record the end.
        for tenure in stored.iter().filter(|tenure| tenure.to.is_some() && !tenure.is_expired()) {
            let rollout = self.is_rollout(tenure.term);
            if rollout.is_some() && rollout != tenure.rollout {
                amendments.push(HistoryEntry { rollout, ..tenure.clone() });
            }
        }
        amendments
    }

    fn is_rollout(&self, term: Term) -> Option<bool> {
        let index = self.changes.binary_search_by_key(&term, |change| change.term).ok()?;
        match self.changes[index].kind {
            ChangeKind::Rollout => Some(true),
            ChangeKind::Disruption => Some(false),
            _ => None,
        }
    }

    /// Drops the observed leaderships that are `stored`, and returns the others whose entries are overdue.
    fn missing_from(&mut self, stored: &[HistoryEntry]) -> Vec<HistoryEntry> {
        let is_stored = |seen: &HistoryEntry| {
            stored.iter().any(|entry| entry.term == seen.term && (entry.to.is_some() || seen.to.is_none()))
        };
        self.observed_tenures.retain(|seen| !is_stored(seen));
        self.observed_tenures.shrink_to_fit();
        let is_overdue = |seen: &&HistoryEntry| seen.from.since_1970() + ENTRY_WRITE_TIMEOUT <= self.read_at;
        self.observed_tenures.iter().filter(is_overdue).cloned().collect()
    }

    /// Counts the expiry that preceded an observed leadership, unless the end of the expired term is known
    /// already.
    fn count_expiry_before(&mut self, seen: &HistoryEntry) {
        if let Some(term) = seen.expired_term
            && let Err(index) = self.changes.binary_search_by_key(&term, |known| known.term)
        {
            self.changes.insert(index, Change::unrecorded(term, seen.from.since_1970()));
        }
    }
}

/// The `stored` history with the `missing` leaderships, sorted by term.
fn merge_missing(stored: &[HistoryEntry], missing: &[HistoryEntry]) -> Vec<HistoryEntry> {
    let mut all: BTreeMap<_, _> =
        stored.iter().chain(missing).map(|tenure| (tenure.term, tenure.clone())).collect();
    if missing.is_empty() {
        return all.into_values().collect();
    }
    all.values_mut().for_each(HistoryEntry::clear_inferred_end);
    let mut history = with_inferred_ends(all.into_values().collect());
    history.sort_by_key(|tenure| tenure.term);
    history
}
