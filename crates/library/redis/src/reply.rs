//! What a request to a voter returns.

use quorate_proto::{Moment, VoterResponse};

use super::VoterError;

/// A voter's response, or why there is none.
#[derive(Clone, Debug)]
pub struct Reply {
    /// Yes, no, or silence.
    pub response: VoterResponse,
    /// Read when the whole response had arrived, or the request had failed.
    pub received: Moment,
    /// For an observation or a *mismatch*.
    pub details: Option<Details>,
    /// Why the response is silence, *replica* or *mismatch*.
    pub error: Option<VoterError>,
}

/// What people are shown about a voter's data; no decision uses it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Details {
    /// JSON about the holder: identity, cluster, address; empty if the voter has no record of the election.
    pub who: String,
    /// The list of voters in the voter's data; absent until a candidate has written one.
    pub electorate: Option<String>,
    /// In a *mismatch*, the format of the voter's data if it is not the expected one.
    pub foreign_format: Option<String>,
    /// `maxmemory_policy`; empty if the request had a proposal, because reading it costs as much as everything else.
    pub eviction_policy: String,
    /// The server's version, as the server reports it.
    pub server_version: String,
    /// The node of a bundled voter.
    pub node: Option<String>,
}

impl Reply {
    /// For a request that this process has not sent. It says nothing about the voter.
    #[must_use]
    pub fn unsent() -> Self {
        let received = quorate_host::clock::now().at;
        Self { response: VoterResponse::Silent, received, details: None, error: None }
    }
}
