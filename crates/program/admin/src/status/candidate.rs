//! A candidate in a report.

use std::collections::BTreeSet;

use quorate_steering::{AMBIGUOUS_CLUSTERS, CandidateStatus, ClusterFingerprint, RevisionStatus};
use serde::Serialize;

/// A candidate, as it describes itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CandidateReport {
    /// The candidate's name.
    pub identity: String,
    /// Where the candidate serves HTTP.
    pub address: Option<String>,
    /// The candidate's workload or namespace, unless it shares the election with others on purpose.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The candidate's priority. The candidate with the highest priority should lead.
    pub priority: u16,
    /// Why the candidate could not lead now.
    pub unable: Option<String>,
    /// The exit code, if the candidate's command has recently failed while it stood by.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby_exit_code: Option<u8>,
    /// For how long the candidate has not written its status, if that is overdue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
    /// The revision of the candidate's work, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<RevisionStatus>,
    #[serde(skip)]
    cluster: Option<Box<ClusterFingerprint>>,
}

impl CandidateReport {
    /// A warning if these candidates seem to run in several clusters that rollouts cannot tell apart.
    #[must_use]
    pub fn cluster_warning(candidates: &[Self]) -> Option<&'static str> {
        let marks = || candidates.iter().filter_map(|one| one.cluster.as_deref());
        marks().any(|one| marks().any(|other| one.is_ambiguous(other))).then_some(AMBIGUOUS_CLUSTERS)
    }

    /// The workloads or namespaces of these candidates, if there are several that have not declared that they
    /// share the election.
    #[must_use]
    pub fn undeclared_owners(candidates: &[Self]) -> Vec<&str> {
        let all: BTreeSet<&str> = candidates.iter().filter_map(|one| one.owner.as_deref()).collect();
        // A pod that knows only its namespace may belong to any workload in that namespace.
        let namespaces: BTreeSet<&str> =
            all.iter().filter_map(|owner| Some(owner.split_once('/')?.0)).collect();
        let owners: Vec<&str> = all.difference(&namespaces).copied().collect();
        if owners.len() > 1 { owners } else { Vec::new() }
    }
}

impl From<CandidateStatus> for CandidateReport {
    fn from(candidate: CandidateStatus) -> Self {
        let revision = candidate.revision_status();
        let CandidateStatus {
            identity,
            address,
            owner,
            priority,
            unable,
            standby_exit_code,
            silent_ms,
            cluster,
            ..
        } = candidate;
        Self { identity, address, owner, priority, unable, standby_exit_code, silent_ms, revision, cluster }
    }
}

/// The revisions that have failed a trial, and that no current candidate runs.
pub(super) fn absent_revisions(candidates: &[CandidateReport]) -> Vec<RevisionStatus> {
    RevisionStatus::absent(candidates.iter().filter_map(|candidate| candidate.revision.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespace_and_workload_in_same_namespace_count_as_one_election_owner() {
        let of = |owner: &&str| {
            let mut status = CandidateStatus::default();
            status.owner = Some((*owner).to_owned());
            CandidateReport::from(status)
        };
        let count = |owners: &[&str]| {
            CandidateReport::undeclared_owners(&owners.iter().map(of).collect::<Vec<_>>()).len()
        };
        assert_eq!(count(&["shop", "shop/deployment/a"]), 0);
        assert_eq!(count(&["shop", "shop/deployment/a", "shop/deployment/b"]), 2);
        assert_eq!(count(&["staging", "shop/deployment/a"]), 2);
    }
}
