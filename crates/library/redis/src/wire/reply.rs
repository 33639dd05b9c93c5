//! What a request to a voter returns.

use quorate_proto::{Moment, VoterResponse};

use crate::error::VoterError;

/// A voter's response, or why there is none.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The voter's response, or `Silent` if the request has failed.
    pub response: VoterResponse,
    /// The local time when the whole response had arrived, or the request had failed.
    pub received: Moment,
    /// Information for display. Set for the result of a poll, and for a configuration mismatch.
    pub details: Option<ReplyDetails>,
    /// The reason, if the voter was silent, is a replica, or has data of another configuration.
    pub error: Option<VoterError>,
    /// Whether the voter has granted the lease, but the grant does not count, because the voter's address has
    /// moved (protocol.md §14). The response is then `Silent`, so that the candidate releases the lease.
    pub is_withheld_grant: bool,
    /// Whether this was a release whose notification had a listener, or could not be published.
    pub is_heard_release: bool,
}

/// Facts about a voter's data that are only displayed. No election decision uses them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplyDetails {
    /// JSON about the holder: identity, cluster, address; empty if the voter has no record of the election.
    pub who: String,
    /// The list of voters in the voter's data; absent until a candidate has written one.
    pub electorate: Option<String>,
    /// The storage format of the voter's data, if the voter has reported a mismatch because that format is
    /// not the expected one.
    pub foreign_format: Option<String>,
    /// Whether the lease key is a reservation: the name is held on the former server of the voter's address.
    /// For an election's decisions, such a key is foreign.
    pub is_reserved: bool,
    /// The server's `maxmemory_policy`. Only read-only polls (without a `proposal`) fill it in, because
    /// reading the policy costs as much as the rest of the request.
    pub eviction_policy: String,
    /// The server's version, as the server reports it.
    pub server_version: String,
    /// The Kubernetes node of a voter that the Helm chart has started.
    pub node: Option<String>,
}

impl Reply {
    /// Whether the reply to a poll shows a [reservation](ReplyDetails::is_reserved).
    #[must_use]
    pub fn is_reserved(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_reserved)
    }

    /// The reply for a request that this process has not sent. It has no error, because the voter is not at
    /// fault.
    #[must_use]
    pub fn unsent() -> Self {
        let received = quorate_host::clock::now().at;
        Self {
            response: VoterResponse::Silent,
            received,
            details: None,
            error: None,
            is_withheld_grant: false,
            is_heard_release: false,
        }
    }

    /// The reply for a [grant that does not count](Self::is_withheld_grant). It has no error, because the voter
    /// is not at fault.
    pub(crate) fn withheld_grant() -> Self {
        Self { is_withheld_grant: true, ..Self::unsent() }
    }
}
