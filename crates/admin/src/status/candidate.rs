//! A candidate in a report.

use std::collections::BTreeSet;

use quorate_runtime::steering::{CandidateStatus, RevisionStanding, RevisionStatus};
use serde::Serialize;

use crate::cli::style::Mark;

/// A candidate, as it describes itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct CandidateReport {
    pub(in crate::cli) identity: String,
    address: Option<String>,
    priority: u16,
    /// Why it could not lead now.
    unable: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<RevisionStatus>,
}

impl From<CandidateStatus> for CandidateReport {
    fn from(candidate: CandidateStatus) -> Self {
        let revision = candidate.revision_status();
        let CandidateStatus { identity, address, priority, unable, .. } = candidate;
        Self { identity, address, priority, unable, revision }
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

/// Shows each revision that has candidates, once.
pub(super) fn revision_lines(candidates: &[CandidateReport], fact: &mut impl FnMut(&str, &str, Mark)) {
    let mut shown = BTreeSet::new();
    for candidate in candidates {
        let Some(revision) = candidate.revision.as_ref().filter(|revision| shown.insert(&revision.name))
        else {
            continue;
        };
        let mark = match revision.standing {
            RevisionStanding::Proven => Mark::None,
            RevisionStanding::Failed => Mark::Bad,
            RevisionStanding::Pending | RevisionStanding::Trial | RevisionStanding::Untried => Mark::Warn,
        };
        fact("rollout", &revision.message(&candidate.identity), mark);
    }
}
