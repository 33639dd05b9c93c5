//! Reserves a name on the server to which an address has moved, and follows to that server.

use std::sync::Arc;

use quorate_host::clock;
use quorate_proto::moved_address::{
    LeaseRequest, LeaseRequestKind, Reservation, ReservationResponse, ReservationVerdict,
};
use quorate_proto::whole_ms;

use super::TaskContext;
use crate::connection::VoterConnection;
use crate::connection::commands::moved_address;

/// Returns `None` if no move is known, or the other server has not responded.
pub(super) async fn reserve_or_follow(
    context: &TaskContext,
    request: LeaseRequest,
) -> Option<ReservationVerdict> {
    let reservation = context.update(|state| state.address.reservation(request))?;
    let response =
        tokio::time::timeout(request.ttl, reserve(context, request, &reservation)).await.ok()??;
    let now = clock::now().at;
    let verdict = context.update(|state| state.address.on_reservation_response(now, &reservation, response));

    let TaskContext { voter, old, .. } = context;
    if verdict == ReservationVerdict::Follow && voter.switch(old, Arc::clone(reservation.connection())) {
        tracing::warn!(
            voter = voter.connector.settings.name,
            "this process follows the voter's address to the new server; its leases on the former server end"
        );
    }
    Some(verdict)
}

/// Runs `reserve` of `reservations.lua` on the other server.
async fn reserve(
    TaskContext { scope, list, .. }: &TaskContext,
    LeaseRequest { ballot, ttl, kind }: LeaseRequest,
    reservation: &Reservation<Arc<VoterConnection>>,
) -> Option<ReservationResponse> {
    let now = clock::now().at;
    let arguments: [&str; 6] = [
        &ballot.to_string(),
        &whole_ms(ttl).to_string(),
        &reservation.origin().to_string(),
        &whole_ms(reservation.known_for(now)).to_string(),
        if kind == LeaseRequestKind::Renewal { "1" } else { "0" },
        if reservation.counts_waiters(now) { scope.notification_channel() } else { "" },
    ];
    let text = moved_address::reserve(reservation.connection(), scope, *list, arguments).await.ok()?;
    Some(match text.split('\t').collect::<Vec<_>>()[..] {
        ["reserved", ready, waiters] => {
            moved_address::record_reservation(reservation.connection(), scope, ttl).await;
            ReservationResponse::Reserved { ready: ready.parse().ok(), has_waiters: waiters == "1" }
        }
        ["taken"] => ReservationResponse::Taken,
        ["blocked"] => ReservationResponse::Blocked,
        ["same"] => ReservationResponse::SameServer,
        _ => return None,
    })
}
