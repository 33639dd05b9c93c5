//! The connection to a voter, for the requests of one election.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{KnownVoter, VoterRequest};
use quorate_redis::{Reply, Scope, Voter, Warnings};

use crate::work::BoxFuture;

/// A voter, and the election to which requests refer.
#[derive(Clone)]
pub struct ScopedVoter {
    /// The connection to the voter.
    pub voter: Voter,
    /// Identifies the election's keys on the voter.
    pub scope: Scope,
}

impl ScopedVoter {
    /// Whether a change of voters has removed this voter, as far as this process knows.
    #[must_use]
    pub fn is_retired(&self) -> bool {
        self.scope.lists().is_retired(self.voter.name())
    }

    /// Returns a handle to the same voter, scoped to `election`.
    #[must_use]
    pub fn for_election(&self, election: &str) -> Self {
        Self { voter: self.voter.clone(), scope: self.scope.for_election(election) }
    }

    /// As [`Voter::send_request`]. Dropping the future abandons the request. The request is boxed, because a
    /// future of over 1 kB is much slower to allocate.
    pub(crate) fn send_request(
        &self,
        request: Box<VoterRequest>,
        holder_json: Arc<str>,
        timeout: Duration,
    ) -> BoxFuture<Reply> {
        let Self { voter, scope } = self.clone();
        Box::pin(async move { voter.send_request(&scope, &request, &holder_json, timeout).await })
    }

    pub(crate) fn warnings(&self) -> Warnings {
        self.voter.warnings(&self.scope)
    }

    /// The voter's state as last seen by any election of this process.
    pub(crate) fn known(&self) -> Option<KnownVoter> {
        self.voter.known(&self.scope)
    }
}
