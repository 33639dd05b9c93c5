//! The latest attempt to be elected: its ballot, the voters that granted it, and what they store about this
//! candidate.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Ballot, Moment, Now, VoterResponse, VoterSet};

use crate::report::events::{HolderInfo, rfc3339};
use crate::state::candidate_info::CandidateInfo;
use crate::voters::send::CompletedRequest;

pub(super) struct Attempts {
    /// This candidate's member id, if it takes part in a set of elections.
    member: Option<u64>,
    latest: Option<Attempt>,
}

struct Attempt {
    ballot: Ballot,
    started_at: Moment,
    holder_json: Arc<str>,
    granted: VoterSet,
}

impl Attempts {
    pub(super) fn new(member: Option<u64>) -> Self {
        Self { member, latest: None }
    }

    pub(super) fn ballot(&self) -> Option<Ballot> {
        self.latest.as_ref().map(|attempt| attempt.ballot)
    }

    /// The voters that have granted the latest ballot.
    pub(super) fn granted(&self) -> VoterSet {
        self.latest.as_ref().map_or(VoterSet::EMPTY, |attempt| attempt.granted)
    }

    /// The JSON that a voter stores with a grant.
    pub(super) fn holder_json(&self) -> Arc<str> {
        self.latest.as_ref().map_or_else(|| Arc::from("{}"), |attempt| Arc::clone(&attempt.holder_json))
    }

    pub(super) fn has_begun_within(&self, limit: Duration, now: Moment) -> bool {
        self.latest.as_ref().is_some_and(|attempt| now.leader_elapsed(attempt.started_at) < limit)
    }

    pub(super) fn begin(&mut self, now: Now, ballot: Ballot, info: &CandidateInfo) {
        let is_changing_voters = !info.voters.list().former().is_empty();
        let holder = HolderInfo {
            identity: Some(info.identity.clone()),
            cluster: info.cluster.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            address: info.address.clone(),
            since: Some(rfc3339(now.wall_us)),
            member: self.member,
            lists: is_changing_voters.then(|| info.voters.text().to_owned()),
        };
        let holder_json = serde_json::to_string(&holder).map_or_else(|_| Arc::from("{}"), Arc::from);
        self.latest = Some(Attempt { ballot, started_at: now.at, holder_json, granted: VoterSet::EMPTY });
    }

    pub(super) fn record_response(&mut self, CompletedRequest { sent, reply }: &CompletedRequest) {
        if let (Some(attempt), VoterResponse::Granted { .. }) = (&mut self.latest, &reply.response)
            && !sent.at.is_before(attempt.started_at)
        {
            attempt.granted.insert(sent.voter);
        }
    }
}
