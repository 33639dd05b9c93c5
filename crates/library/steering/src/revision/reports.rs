//! Trial reports: where an unproven revision was tried last, and why the trial failed.
//!
//! Reports are published and saved apart from the trial counts (the ledger), because a note that is too long
//! drops them. Every candidate passes them on, so that a trial's result outlives the broken pod. A lost
//! report never allows a further trial.

use std::cmp::Reverse;

use quorate_runtime::FailureCause;
use serde::{Deserialize, Serialize};

use super::MAX_TRIALS;
use super::ledger::{Ledger, Record};
use crate::notes::digest::Digest;

/// How many trial reports are kept: enough for a broken release and its broken fix. A candidate's published
/// status has 1,000 bytes, and a report takes about 170.
const MAX_REPORTS: usize = 2;

/// The outcome of a workload revision's rollout trials. The derived ordering compares `serial` first, so a
/// merge keeps the newer of two reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TrialReport {
    /// A sequence number, greater than in every report that the writer knew.
    pub(crate) serial: u32,
    pub(crate) name: String,
    /// The report is valid only for this [generation](Record::generation) of the revision's record.
    pub(crate) generation: [u32; 2],
    /// The candidate that was tried last.
    pub(crate) pod: String,
    /// The `--trials` setting of the candidate that was tried last.
    pub(crate) trials: u32,
    /// How many trials were requested and counted, although the candidate never became leader.
    pub(crate) missed: u32,
    /// How often an operator has asked for another trial.
    pub(crate) retries: u32,
    /// Why the last trial failed. `None` during a trial, and after a trial that was cut short.
    pub(crate) cause: Option<FailureCause>,
}

impl TrialReport {
    pub(crate) fn id(&self) -> Digest {
        Digest::of(&self.name)
    }

    /// Whether the revision may interrupt ready work again. A trial in which the candidate never led may be
    /// repeated, but only up to [`MAX_TRIALS`] in total, because each may have stopped the old work.
    pub(crate) fn has_trials_left(&self, record: Record) -> bool {
        record.trials < self.trials.saturating_add(self.missed).min(MAX_TRIALS)
    }
}

/// At most one report for each revision, the most important first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TrialReports(Vec<TrialReport>);

impl TrialReports {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &TrialReport> {
        self.0.iter()
    }

    pub(crate) fn get(&self, revision: Digest) -> Option<&TrialReport> {
        self.iter().find(|report| report.id() == revision)
    }

    /// Replaces the report about this candidate's revision, unless nothing has changed.
    pub(crate) fn publish(&mut self, report: TrialReport) {
        if self.0.contains(&report) {
            return;
        }
        let serial = self.iter().map(|known| known.serial).max().unwrap_or(0).saturating_add(1);
        self.0.retain(|known| known.name != report.name);
        self.0.insert(0, TrialReport { serial, ..report });
        self.truncate(MAX_REPORTS);
    }

    /// Adds the reports of others, and drops those about revisions that have been proven or forgotten since.
    pub(crate) fn merge<'a>(&mut self, others: impl Iterator<Item = &'a Self>, ledger: &Ledger, own: Digest) {
        let is_current = |report: &TrialReport| ledger.get(report.id()).generation() == report.generation;
        self.0.retain(is_current);
        for report in others.flat_map(Self::iter).filter(|report| is_current(report)) {
            match self.0.iter_mut().find(|known| known.name == report.name) {
                Some(known) if *known < *report => known.clone_from(report),
                Some(_) => {}
                None => self.0.push(report.clone()),
            }
        }
        self.0.sort_by_key(|report| (report.id() != own, Reverse(report.serial), report.id()));
        self.truncate(MAX_REPORTS);
    }

    pub(crate) fn truncate(&mut self, count: usize) {
        self.0.truncate(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_report_from_newer_version_parses() {
        let text = r#"{"name": "v2", "new": 1, "cause": {"kind": "outOfMemory", "bytes": 7}}"#;
        let report = serde_json::from_str::<TrialReport>(text).ok();
        assert_eq!(report.and_then(|report| report.cause), Some(FailureCause::Other));
    }
}
