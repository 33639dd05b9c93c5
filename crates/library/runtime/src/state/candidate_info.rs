//! The constant properties of a candidate, such as its identity and TTL.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Term;
use quorate_redis::VoterLists;
use quorate_work_contract::Margins;

use crate::report::events::Leader;

/// The constant properties of a candidate.
#[derive(Clone, Debug)]
pub struct CandidateInfo {
    /// The name of the election.
    pub election: String,
    /// The candidate's display name.
    pub identity: String,
    /// The name of the candidate's cluster.
    pub cluster: Option<String>,
    /// The candidate's Kubernetes namespace, for display.
    pub namespace: Option<String>,
    /// The candidate's workload as `NAMESPACE/KIND/NAME`, or only its namespace if the workload is unknown.
    /// `None` if several workloads share the election on purpose.
    pub owner: Option<String>,
    /// The node that the candidate runs on, for display.
    pub node: Option<String>,
    /// The revision of the candidate's pod, by which rollouts are told from evictions. `None` on hosts.
    pub revision: Option<String>,
    /// The name of the candidate's Job, if a `CronJob` has scheduled that.
    pub job: Option<String>,
    /// The address of the candidate's HTTP API, for display.
    pub address: Option<String>,
    /// The voter lists, shared with the other elections of the same `Node`.
    pub voters: Arc<VoterLists>,
    /// The TTL of the candidate's lease (L in protocol.md).
    pub ttl: Duration,
    /// How long before the end of its validity a leadership is given up.
    pub margins: Margins,
}

#[cfg(any(test, feature = "test-support"))]
impl CandidateInfo {
    /// A candidate for tests, with three voters and margins of zero.
    #[must_use]
    pub fn example(election: &str, ttl: Duration) -> Self {
        Self {
            election: election.to_owned(),
            identity: "me".to_owned(),
            cluster: None,
            namespace: None,
            owner: None,
            node: None,
            revision: None,
            job: None,
            address: None,
            voters: VoterLists::for_names(["a", "b", "c"]),
            ttl,
            margins: Margins { stop_grace: Duration::ZERO, fence_margin: Duration::ZERO },
        }
    }
}

impl CandidateInfo {
    /// The size of the smallest quorum, for display.
    #[must_use]
    pub fn quorum(&self) -> usize {
        self.voters.list().for_leases().quorum_size()
    }

    /// This candidate as the leader of `term`.
    #[must_use]
    pub fn leading(&self, term: Term) -> Leader {
        Leader {
            identity: Some(self.identity.clone()),
            cluster: self.cluster.clone(),
            namespace: self.namespace.clone(),
            node: self.node.clone(),
            address: self.address.clone(),
            term,
            renewed_ago: None,
            retry_in: None,
            member: None,
        }
    }
}
