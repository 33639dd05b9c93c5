//! What an election needs from outside: voters that take requests, and work that can be stopped.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{
    Ballot, ClockReading, EndReason, Instance, KnownVoter, Term, TrustServers, VoterRequest,
};
use quorate_redis::{Reply, Scope, SharedLog, Voter, Warnings};

/// A boxed future, which object-safe traits can return.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A voter, for one election.
pub trait VoterPort: Send + Sync + 'static {
    /// Sends one request. `timeout` includes connecting. `who` is written to the record if the operation takes the
    /// voter. Dropping the future abandons the request.
    fn send_request(&self, request: VoterRequest, who: Arc<str>, timeout: Duration) -> BoxFuture<Reply>;

    /// Goes on with a release that was not acknowledged, for at most `ttl`, also after the election has ended.
    fn repeat_release(&self, _ballot: Ballot, _timeout: Duration, _ttl: Duration) {}

    /// What is assumed of its server.
    fn trust(&self) -> TrustServers {
        TrustServers::None
    }

    /// Warnings about a voter that responds.
    fn warnings(&self) -> Warnings {
        Warnings::default()
    }

    /// What the elections of this process have logged about the voter.
    fn log(&self) -> Arc<SharedLog> {
        Arc::default()
    }

    /// How far away the voter is, if that is known.
    fn shortest_round_trip(&self) -> Option<Duration>;

    /// What other elections of this process know about the voter.
    fn known(&self) -> Option<KnownVoter> {
        None
    }

    /// What another election of this process has read, if it can replace this poll and the voter still has this memory.
    fn share_poll(&self, _memory: Instance, _interval: Duration) -> Option<ClockReading> {
        None
    }
}

/// Work that must have stopped before the lease is released.
pub trait Work: Send + 'static {
    /// This candidate leads from now on. Must not block.
    fn start(&mut self, _term: Term) {}

    /// Stops the work. The future returns when no act of this leadership can follow, and limits its own duration.
    fn stop(&mut self, reason: EndReason) -> BoxFuture<()>;
}

/// No work has to stop: those who act check the leadership before each act.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoWork;

impl Work for NoWork {
    fn stop(&mut self, _: EndReason) -> BoxFuture<()> {
        Box::pin(std::future::ready(()))
    }
}

/// A voter, and the election to which requests refer.
#[derive(Clone)]
pub struct ScopedVoter {
    /// Its connection.
    pub voter: Voter,
    /// The election there.
    pub scope: Scope,
}

impl ScopedVoter {
    /// Whether a change of voters has ended its part, as far as this process knows.
    #[must_use]
    pub fn is_retired(&self) -> bool {
        let lists = self.scope.lists();
        lists.index_of(self.voter.name()).is_some_and(|voter| !lists.asks(voter))
    }

    /// The same voter for another election.
    #[must_use]
    pub fn for_election(&self, election: &str) -> Self {
        Self { voter: self.voter.clone(), scope: self.scope.for_election(election) }
    }
}

impl VoterPort for ScopedVoter {
    fn send_request(&self, request: VoterRequest, who: Arc<str>, timeout: Duration) -> BoxFuture<Reply> {
        let Self { voter, scope } = self.clone();
        Box::pin(async move { voter.send_request(&scope, &request, &who, timeout).await })
    }

    fn repeat_release(&self, ballot: Ballot, timeout: Duration, ttl: Duration) {
        self.voter.repeat_release(self.scope.clone(), ballot, timeout, ttl);
    }

    fn trust(&self) -> TrustServers {
        self.voter.trust()
    }

    fn warnings(&self) -> Warnings {
        self.voter.warnings(&self.scope)
    }

    fn log(&self) -> Arc<SharedLog> {
        self.voter.log()
    }

    fn shortest_round_trip(&self) -> Option<Duration> {
        self.voter.shortest_round_trip()
    }

    fn known(&self) -> Option<KnownVoter> {
        self.voter.known(&self.scope)
    }

    fn share_poll(&self, memory: Instance, interval: Duration) -> Option<ClockReading> {
        self.voter.share_poll(&self.scope, memory, interval)
    }
}
