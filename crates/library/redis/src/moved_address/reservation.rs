//! Reserves a name on the server to which an address has moved, and decides when the process follows.

use std::sync::Arc;

use quorate_host::clock;
use quorate_proto::{Instance, whole_ms};

use super::state::OtherServer;
use super::{Claim, ClaimKind};
use crate::ConnectedVoter;
use crate::voter_connection::VoterConnection;

/// The responses of `reservations.lua`.
enum Response {
    /// The name is reserved. The instance is that of the server's data, if the data has a floor.
    Reserved { ready: Option<Instance>, has_waiters: bool },
    /// Another ballot holds the name on that server.
    Taken,
    /// The lease key belongs to another client, or to a copied lease whose holder may yet renew it there.
    Blocked,
    /// This ballot has renewed on that server, so the open connection leads there, too.
    SameServer,
}

/// Returns whether a grant of the old server counts.
pub(super) async fn reserve_or_follow(
    voter: &Arc<ConnectedVoter>,
    old: &Arc<VoterConnection>,
    claim: &Claim,
) -> bool {
    let Some(other) = old.address.update(&claim.scope, |state| state.other()) else { return true };
    let Ok(Some(response)) = tokio::time::timeout(claim.ttl, reserve(&other, claim)).await else {
        return true;
    };
    let follows = match response {
        // Without a floor there, `onEpochReset: halt` would stop the follower.
        Response::Reserved { ready, has_waiters } => {
            ready.is_some_and(|theirs| other.has_settled(clock::now().at, claim.ttl, theirs))
                && (has_waiters || claim.kind != ClaimKind::Renewal)
        }
        Response::Taken => true,
        Response::Blocked => return false,
        Response::SameServer => {
            old.address.update(&claim.scope, super::AddressState::forget_move);
            false
        }
    };
    if follows && voter.switch(old, other.connection) {
        tracing::warn!(
            voter = voter.connector.settings.name,
            "this process follows the voter's address to the new server; its leases on the former server end"
        );
    }
    !follows
}

async fn reserve(other: &OtherServer, claim: &Claim) -> Option<Response> {
    let Claim { scope, list, ballot, ttl, kind } = claim;
    let now = clock::now().at;
    let is_renewal = *kind == ClaimKind::Renewal;
    let counts_waiters = is_renewal && other.may_have_settled(now, *ttl);
    let arguments: [&str; 6] = [
        &ballot.to_string(),
        &whole_ms(*ttl).to_string(),
        &other.ours.to_string(),
        &whole_ms(now.observer_elapsed(other.first_found)).to_string(),
        if is_renewal { "1" } else { "0" },
        if counts_waiters { scope.notification_channel() } else { "" },
    ];
    let text = other.connection.reserve(scope, *list, arguments).await.ok()?;
    Some(match text.split('\t').collect::<Vec<_>>()[..] {
        ["reserved", ready, waiters] => {
            other.connection.note_reservation(scope, *ttl).await;
            Response::Reserved { ready: ready.parse().ok(), has_waiters: waiters == "1" }
        }
        ["taken"] => Response::Taken,
        ["blocked"] => Response::Blocked,
        ["same"] => Response::SameServer,
        _ => return None,
    })
}
