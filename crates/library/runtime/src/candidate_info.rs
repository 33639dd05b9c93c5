//! What does not change about a candidate.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Term;
use quorate_redis::VoterLists;

use super::events::Leader;
use crate::Margins;

/// The constant properties of a candidate.
#[derive(Clone, Debug)]
pub struct CandidateInfo {
    /// The name of the election.
    pub election: String,
    /// The candidate's name, for people.
    pub identity: String,
    /// The name of its cluster.
    pub cluster: Option<String>,
    /// Its namespace in that cluster, for people.
    pub namespace: Option<String>,
    /// Its workload as `NAMESPACE/KIND/NAME`, or else its namespace, unless it shares the election with others on purpose.
    pub owner: Option<String>,
    /// The node that it is on, for people.
    pub node: Option<String>,
    /// The address of its agent, for people.
    pub address: Option<String>,
    /// The voters, which it shares with its node.
    pub voters: Arc<VoterLists>,
    /// The ttl of its lease (L).
    pub ttl: Duration,
    /// How long before the end of its validity a leadership is given up.
    pub margins: Margins,
}

#[cfg(any(test, feature = "test-support"))]
impl CandidateInfo {
    /// A candidate with three voters, which gives up its leadership at the last moment.
    #[must_use]
    pub fn example(election: &str, ttl: Duration) -> Self {
        Self {
            election: election.to_owned(),
            identity: "me".to_owned(),
            cluster: None,
            namespace: None,
            owner: None,
            node: None,
            address: None,
            voters: VoterLists::for_names(["a", "b", "c"]),
            ttl,
            margins: Margins { stop_grace: Duration::ZERO, fence_margin: Duration::ZERO },
        }
    }
}

impl CandidateInfo {
    /// The size of the smallest quorum, to be shown.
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
