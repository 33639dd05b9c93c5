//! A candidate in a report.

use quorate_runtime::steering::{CandidateStatus, RevisionStatus};
use serde::Serialize;

/// A candidate, as it describes itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CandidateReport {
    /// Its name.
    pub identity: String,
    /// Where it serves HTTP.
    pub address: Option<String>,
    /// The candidate with the highest one should lead.
    pub priority: u16,
    /// Why it could not lead now.
    pub unable: Option<String>,
    /// The revision of its work, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<RevisionStatus>,
}

impl From<CandidateStatus> for CandidateReport {
    fn from(candidate: CandidateStatus) -> Self {
        let revision = candidate.revision_status();
        let CandidateStatus { identity, address, priority, unable, .. } = candidate;
        Self { identity, address, priority, unable, revision }
    }
}

/// The revisions that have been tried in vain, and that none of these candidates has.
pub(super) fn absent_revisions(candidates: &[CandidateReport]) -> Vec<RevisionStatus> {
    RevisionStatus::absent(candidates.iter().filter_map(|candidate| candidate.revision.as_ref()))
}
