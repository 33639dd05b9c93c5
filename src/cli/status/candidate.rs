//! A candidate in a report.

use quorate_runtime::steering::CandidateStatus;
use serde::Serialize;

/// A candidate, as it describes itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct CandidateReport {
    pub(in crate::cli) identity: String,
    address: Option<String>,
    priority: u16,
    /// Why it could not lead now.
    unable: Option<String>,
}

impl From<CandidateStatus> for CandidateReport {
    fn from(CandidateStatus { identity, address, priority, unable, .. }: CandidateStatus) -> Self {
        Self { identity, address, priority, unable }
    }
}

impl CandidateReport {
    /// For people.
    pub(in crate::cli) fn named(&self) -> String {
        let priority = (self.priority > 0).then(|| format!("priority {}", self.priority));
        let unable = self.unable.as_ref().map(|why| format!("cannot lead: {why}"));
        let more: Vec<_> = priority.into_iter().chain(unable).collect();
        if more.is_empty() {
            self.identity.clone()
        } else {
            format!("{} ({})", self.identity, more.join("; "))
        }
    }
}
