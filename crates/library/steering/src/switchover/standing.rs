//! Explains a switchover that waits for the leader's work to stop.

use std::fmt;

use quorate_host::clock;
use quorate_runtime::Leader;

use crate::operator_requests::OperatorRequests;
use crate::operator_requests::store::RequestStore;
use crate::roster::stops::SlowStop;
use crate::roster::store::RosterStore;

/// A request for a switchover that the voters store, while the leader that it names keeps the lease.
#[derive(Clone, Debug)]
pub struct StandingRequest {
    from: String,
    to: String,
    /// What the leader has published about its stop, if anything.
    pub slow_stop: Option<SlowStop>,
}

impl StandingRequest {
    /// Returns `None` unless a quorum of voters responds, and shows a request to end the term of `leader`.
    pub async fn read(roster_store: &RosterStore, election: &str, leader: &Leader) -> Option<Self> {
        let mut requests = OperatorRequests::default();
        let (is_read, slow_stop) = tokio::join!(
            RequestStore(&roster_store.notes).read(&mut requests),
            roster_store.slow_stop(election, leader.term)
        );
        let request = requests.switchover(election, clock::now().at)?;
        let from = leader.identity.as_deref().unwrap_or("the leader").to_owned();
        (is_read && request.term == leader.term).then_some(Self { from, to: request.identity, slow_stop })
    }
}

impl fmt::Display for StandingRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, slow_stop } = self;
        write!(f, "{to} has not taken over yet, but the request still stands. ")?;
        match slow_stop {
            Some(stop) => write!(f, "{stop}"),
            None => write!(
                f,
                "{from} still holds the lease, because its work has not stopped, or because it has crashed. If the \
                 work hangs, kill its process with SIGKILL, and the lease is free within one TTL"
            ),
        }
    }
}
