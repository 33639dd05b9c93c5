//! The I/O for an address that moves (protocol.md §14): runs the checks and sends the reservations that
//! [`quorate_proto::moved_address`] asks for. A check or reservation that fails or is slow changes no decision.

mod check;
mod reservation;

use std::sync::Arc;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::ListVersion;
use quorate_proto::moved_address::{CheckTrigger, LeaseRequest, ReservationVerdict, max_grant_delay};

use crate::connection::VoterConnection;
use crate::connection::address_states::PrefixState;
use crate::link::shared_connection::ConnectedVoter;
use crate::scope::Scope;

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
