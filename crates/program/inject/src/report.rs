//! What was done to a workload, and what its owner has to know.

use std::fmt;

/// What was done to a workload. It repeats no command line, which may have a secret.
#[derive(Debug)]
pub struct Report {
    workload: String,
    changes: Vec<String>,
    notes: Vec<String>,
    warnings: Vec<String>,
}

impl Report {
    pub(crate) fn about(workload: &impl fmt::Display) -> Self {
        Self { workload: workload.to_string(), changes: Vec::new(), notes: Vec::new(), warnings: Vec::new() }
    }

    pub(crate) fn change(&mut self, what: impl Into<String>) {
        self.changes.push(what.into());
    }

    /// For what matters only in a case that the input does not show.
    pub(crate) fn note(&mut self, what: impl Into<String>) {
        self.notes.push(what.into());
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
        self.notes.iter().try_for_each(|note| write!(f, "\n  note: {note}"))?;
        self.warnings.iter().try_for_each(|warning| write!(f, "\n  warning: {warning}"))
    }
}
