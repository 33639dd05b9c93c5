//! The changes, remarks and warnings that `quorate inject` reports for a workload.

use std::collections::BTreeSet;
use std::fmt;

/// A flag that a warning recommends, and that the user can add without choosing a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Advice {
    /// Recommends `--reuse-values`, because this run drops earlier settings.
    ReuseValues,
    /// Recommends `--replicas 2`, because the workload has no standby.
    TwoReplicas,
    /// Recommends `--traffic leader`, because requests or scrapes reach idle standbys.
    TrafficToLeader,
}

/// The changes, remarks and warnings for one workload. A report never quotes the work's command line, which
/// may contain a secret.
#[derive(Debug, Default)]
pub struct Report {
    /// The workload's kind and name, such as `deployment/billing`.
    pub workload: String,
    /// The containers that have got a candidate or an agent's socket. Empty if nothing was injected.
    pub containers: Vec<String>,
    /// The flags that the warnings recommend.
    pub advice: BTreeSet<Advice>,
    changes: Vec<String>,
    remarks: Vec<String>,
    warnings: Vec<String>,
}

impl Report {
    pub(crate) fn new(workload: &impl fmt::Display) -> Self {
        Self { workload: workload.to_string(), ..Self::default() }
    }

    pub(crate) fn change(&mut self, what: impl Into<String>) {
        self.changes.push(what.into());
    }

    /// Adds a hint about a situation that may apply, but that the input does not reveal.
    pub(crate) fn remark(&mut self, what: impl Into<String>) {
        self.remarks.push(what.into());
    }

    pub(crate) fn into_warnings(self) -> Vec<String> {
        self.warnings
    }

    pub(crate) fn warn(&mut self, what: impl Into<String>) {
        self.warnings.push(what.into());
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.workload)?;
        self.changes.iter().try_for_each(|change| write!(f, "\n  {change}"))?;
        self.remarks.iter().try_for_each(|remark| write!(f, "\n  note: {remark}"))?;
        self.warnings.iter().try_for_each(|warning| write!(f, "\n  warning: {warning}"))
    }
}
