//! The I/O for an address that moves (protocol.md §14): runs the checks and sends the reservations that
//! [`quorate_proto::moved_address`] asks for. A check or reservation that fails or is slow changes no decision.

mod check;
mod reservation;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::moved_address::{
    AddressState, CheckTrigger, LeaseRequest, ReservationVerdict, max_grant_delay,
};
use quorate_proto::{ListVersion, Moment, VoterResponse};
use tokio::sync::Notify;

use crate::connection::VoterConnection;
use crate::link::shared_connection::ConnectedVoter;
use crate::lock;
use crate::scope::Scope;

/// What is known about the address since a connection was opened. Each key prefix has its own data on a
/// server, and so its own state.
pub(crate) struct AddressStates {
    opened: Moment,
    by_prefix: Mutex<HashMap<Box<str>, PrefixState>>,
}

struct PrefixState {
    address: AddressState<Arc<VoterConnection>>,
    /// Wakes the reservations that wait for the running check.
    check_ended: Arc<Notify>,
}

/// Guards one request against a moved address.
pub(crate) struct AddressGuard<'a> {
    pub(crate) voter: &'a Arc<ConnectedVoter>,
    pub(crate) connection: &'a Arc<VoterConnection>,
    pub(crate) scope: &'a Scope,
    pub(crate) list: ListVersion,
}

/// An [`AddressGuard`] for a task that outlives the request.
struct TaskContext {
    voter: Arc<ConnectedVoter>,
    old: Arc<VoterConnection>,
    scope: Scope,
    list: ListVersion,
}

impl AddressStates {
    pub(crate) fn new() -> Self {
        Self { opened: clock::now().at, by_prefix: Mutex::default() }
    }

    pub(crate) fn record_response(&self, scope: &Scope, response: &VoterResponse, received: Moment) {
        if let VoterResponse::Observed(observation) = response {
            self.update(scope, |state| state.address.on_poll(scope.election(), observation, received));
        }
    }

    /// The connection to the server to which the address has moved, if a move is known.
    pub(crate) fn other_connection(&self, scope: &Scope) -> Option<Arc<VoterConnection>> {
        self.update(scope, |state| state.address.other_connection())
    }

    fn update<T>(&self, scope: &Scope, update: impl FnOnce(&mut PrefixState) -> T) -> T {
        let mut by_prefix = lock(&self.by_prefix);
        // The entry API would allocate a key for each request.
        if let Some(state) = by_prefix.get_mut(scope.prefix()) {
            return update(state);
        }
        let new = PrefixState { address: AddressState::new(self.opened), check_ended: Arc::default() };
        update(by_prefix.entry(scope.prefix().into()).or_insert(new))
    }
}

impl AddressGuard<'_> {
    /// Starts a check if one is due. Call this method when the request is sent.
    pub(crate) fn start_check_if_due(&self, trigger: CheckTrigger<'_>) {
        let now = clock::now().at;
        let states = &self.connection.address;
        if let Some(due) = states.update(self.scope, |state| state.address.begin_check_if_due(now, trigger)) {
            task::spawn(check::RunningCheck(self.task_context()).run(due));
        }
    }

    /// Reserves the name if the address has moved. Call this method when the old server has granted or renewed
    /// the lease: only the holder there may replace its predecessor's reservation. For a grant that must wait,
    /// returns a future that says whether the grant counts.
    pub(crate) fn reserve_if_moved(
        &self,
        request: LeaseRequest,
        timeout: Duration,
    ) -> Option<impl Future<Output = bool> + use<>> {
        let (plan, check_ended) = self.connection.address.update(self.scope, |state| {
            let plan = state.address.plan_reservation(request.kind)?;
            Some((plan, plan.awaits_check.then(|| Arc::clone(&state.check_ended).notified_owned())))
        })?;
        let context = self.task_context();
        let reserving = task::spawn(async move {
            if let Some(check_ended) = check_ended {
                check_ended.await;
            }
            reservation::reserve_or_follow(&context, LeaseRequest { kind: plan.kind, ..request }).await
        });
        let limit = max_grant_delay(timeout, self.connection.liveness.last_round_trip());
        plan.delays_response.then_some(async move {
            let verdict = tokio::time::timeout(limit, reserving).await;
            !matches!(verdict, Ok(Ok(Some(ReservationVerdict::Withhold | ReservationVerdict::Follow))))
        })
    }

    fn task_context(&self) -> TaskContext {
        let Self { voter, connection, scope, list } = *self;
        TaskContext { voter: Arc::clone(voter), old: Arc::clone(connection), scope: scope.clone(), list }
    }
}

impl TaskContext {
    fn update<T>(&self, update: impl FnOnce(&mut PrefixState) -> T) -> T {
        self.old.address.update(&self.scope, update)
    }
}
