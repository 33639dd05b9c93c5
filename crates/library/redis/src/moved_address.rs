//! Keeps one holder per name when the address of a voter without witnesses moves to another server, while the
//! open connection stays with the old one (protocol.md, "An address that moves").
//!
//! Grants and renewals trigger a *check*: a second connection that polls once. Whoever leaves frees the old
//! server for those whose address is late. So a holder stays, and *reserves* its name on the other server. It
//! *follows* when somebody else holds the name there, or when caches have caught up and somebody waits there.
//! A check or reservation that fails or is slow changes nothing, and no metric or log line shows it.

mod check;
mod reservation;
mod state;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::{Ballot, GrantTerm, ListVersion, Moment, Operation, VoterResponse};
use tokio::task::JoinHandle;

use self::state::AddressState;
use super::voter_connection::VoterConnection;
use super::{ConnectedVoter, Scope, lock};

/// How many round trips a check and a reservation take at most: 2 for TCP and TLS, 4 to log in, 5 to poll and
/// load the script, 3 to prepare the connection, and 2 to reserve.
const MAX_ROUND_TRIPS: u32 = 16;

/// What is known about the address since a connection was opened. Each key prefix has its own data on a
/// server, and so its own state.
pub(super) struct AddressStates {
    opened: Moment,
    by_prefix: Mutex<HashMap<Box<str>, AddressState>>,
}

/// A name that this process asks for or renews.
#[derive(Clone)]
struct Claim {
    scope: Scope,
    list: ListVersion,
    ballot: Ballot,
    ttl: Duration,
    kind: ClaimKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ClaimKind {
    /// A request of a holder, whose work runs already.
    Renewal,
    /// A grant of a name that its holder has released.
    Handover,
    /// Any other grant.
    Acquisition,
}

/// Guards one grant or renewal against a moved address.
pub(super) struct AddressGuard<'a> {
    pub(super) voter: &'a Arc<ConnectedVoter>,
    pub(super) connection: &'a Arc<VoterConnection>,
    pub(super) scope: &'a Scope,
    pub(super) list: ListVersion,
    pub(super) operation: &'a Operation,
}

impl AddressStates {
    pub(super) fn new() -> Self {
        Self { opened: clock::now().at, by_prefix: Mutex::default() }
    }

    pub(super) fn record_response(&self, scope: &Scope, response: &VoterResponse, received: Moment) {
        if let VoterResponse::Observed(observation) = response {
            self.update(scope, |state| state.record_poll(scope.election(), observation, received));
        }
    }

    fn update<T>(&self, scope: &Scope, update: impl FnOnce(&mut AddressState) -> T) -> T {
        let mut by_prefix = lock(&self.by_prefix);
        // The entry API would allocate a key for each request.
        match by_prefix.get_mut(scope.prefix()) {
            Some(state) => update(state),
            None => update(by_prefix.entry(scope.prefix().into()).or_insert(AddressState::new(self.opened))),
        }
    }
}

impl AddressGuard<'_> {
    /// Starts a check if one is due. Call this method when the request is sent.
    pub(super) fn start_check_if_due(&self) {
        let Some(claim) = self.claim() else { return };
        let is_only_voter = || self.scope.lists().is_quorum([&*self.scope.voter]);
        let due = self
            .connection
            .address
            .update(self.scope, |state| state.begin_check_if_due(clock::now().at, &claim, is_only_voter));
        if let Some(due) = due {
            task::spawn(check::run(Arc::clone(self.voter), Arc::clone(self.connection), claim, due));
        }
    }

    /// Reserves the name if the address has moved. Call this method when the old server has granted or renewed
    /// the lease: only the holder there may replace its predecessor's reservation. For a grant that must wait,
    /// returns a future that says whether the grant counts.
    pub(super) fn reserve_if_moved(&self, timeout: Duration) -> Option<impl Future<Output = bool> + use<>> {
        let plan = self.connection.address.update(self.scope, AddressState::plan_reservation)?;
        let claim = self.claim()?;
        let waits = plan.delays_grants && claim.kind != ClaimKind::Renewal;
        let (voter, connection) = (Arc::clone(self.voter), Arc::clone(self.connection));
        let reserving = task::spawn(async move {
            if let Some(mut check) = plan.check {
                let _ = check.changed().await;
            }
            reservation::reserve_or_follow(&voter, &connection, &claim).await
        });
        let round_trip = self.connection.liveness.last_round_trip().min(timeout / 4);
        waits.then(|| counts_within(timeout / 2 + round_trip * MAX_ROUND_TRIPS, reserving))
    }

    fn claim(&self) -> Option<Claim> {
        let (ballot, ttl, kind) = match *self.operation {
            Operation::Confirm { ballot, ttl, .. }
            | Operation::Grant { ballot, ttl, term: GrantTerm::Adopt(_), .. } => {
                (ballot, ttl, ClaimKind::Renewal)
            }
            Operation::Grant { ballot, ttl, term: GrantTerm::Proposed(_), seen, .. } if seen.released => {
                (ballot, ttl, ClaimKind::Handover)
            }
            Operation::Grant { ballot, ttl, .. } => (ballot, ttl, ClaimKind::Acquisition),
            _ => return None,
        };
        Some(Claim { scope: self.scope.clone(), list: self.list, ballot, ttl, kind })
    }
}

/// Whether a grant counts. Without an answer in time it does, because new connections may hang while the open one
/// works.
async fn counts_within(limit: Duration, reserving: JoinHandle<bool>) -> bool {
    !matches!(tokio::time::timeout(limit, reserving).await, Ok(Ok(false)))
}
