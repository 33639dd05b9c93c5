//! Finds out whether a new connection reaches the same server as the open one. The check compares data, because
//! `INFO` may be hidden, or differ between the proxies of one server.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::{clock, random};
use quorate_proto::{Instance, Observation, Operation, TrustServers, VoterResponse};

use super::state::{CHECKS_PER_TTL, DueCheck, Finding};
use super::{Claim, MAX_ROUND_TRIPS};
use crate::connector::PrimaryInfo;
use crate::voter_connection::VoterConnection;
use crate::{ConnectedVoter, ScopedRequest, VoterError, VoterErrorKind, wire};

/// The least time between two checks of one key prefix, so that thousands of holders cannot overload the server.
const TURN: Duration = Duration::from_millis(10);
/// How often a holder asks for the turn before it gives up until its next check.
const TURN_TRIES: u32 = 3;
/// The longest pause between two tries is the TTL divided by this: 200 ms by default.
const TURN_PAUSES_PER_TTL: u32 = 50;

/// Checks the address, and records the outcome.
pub(super) async fn run(voter: Arc<ConnectedVoter>, old: Arc<VoterConnection>, claim: Claim, due: DueCheck) {
    // A check that hangs must not hold back the next one. But if connecting is always slow, some check must end.
    let patience = if due.follows_timeout { claim.ttl } else { claim.ttl / CHECKS_PER_TTL };
    let limit = patience + old.liveness.round_trip() * MAX_ROUND_TRIPS;
    if due.needs_turn && tokio::time::timeout(limit, wait_for_turn(&old, &claim)).await != Ok(true) {
        return;
    }
    let outcome = match tokio::time::timeout(limit, find_server(&voter, &old, &claim, due.instance)).await {
        Ok(outcome) => outcome.map_err(|error| error.kind),
        Err(_) => Err(VoterErrorKind::Timeout),
    };

    let change = old.address.update(&claim.scope, |state| {
        let had_moved = state.other().is_some();
        state.record_check(clock::now().at, outcome);
        (had_moved, state.other().is_some())
    });
    let name = &voter.connector.settings.name;
    match change {
        _ if !voter.is_current(&old) => {}
        (false, true) => tracing::warn!(
            voter = name,
            "the voter's address has moved to another server; this process stays on the former server, and \
             reserves its names on the new one; if the move is intended, stop the former server"
        ),
        (true, false) => tracing::info!(voter = name, "the voter's address leads to the server in use again"),
        _ => {}
    }
    // Grants that wait for this check may go on only now.
    drop(due);
}

/// Whether this process may check now.
async fn wait_for_turn(connection: &VoterConnection, claim: &Claim) -> bool {
    for tries in 1..=TURN_TRIES {
        if connection.take_turn(&claim.scope, TURN).await {
            return true;
        }
        if tries < TURN_TRIES {
            let share = u32::from(u8::from_le_bytes(random::expect_bytes()));
            tokio::time::sleep(claim.ttl / TURN_PAUSES_PER_TTL * share / u32::from(u8::MAX)).await;
        }
    }
    false
}

async fn find_server(
    voter: &Arc<ConnectedVoter>,
    old: &VoterConnection,
    claim: &Claim,
    known: Option<Instance>,
) -> Result<Finding, VoterError> {
    let connector = &voter.check_connector;
    let settings = &connector.settings;
    let (address, on_push) = (&settings.endpoint.address, voter.push_handler());
    let (new, password) =
        connector.log_in(address, &PrimaryInfo::default(), old.command_timeout, &on_push).await?;
    if new.is_replica {
        return Ok(Finding::NoMove);
    }

    let poll = async |connection: &VoterConnection| {
        let operation = Operation::observe(None);
        let Claim { scope, list, .. } = claim;
        let request =
            ScopedRequest { scope: scope.clone(), request: operation.into(), list: *list, who: None };
        let text = connection.request_unqueued(request).await?;
        wire::parse_response(scope, &settings.endpoint, *list, &operation, &text)
            .map(|parsed| parsed.response)
    };

    // By default no two servers show one instance, so one poll usually suffices.
    if settings.trust == TrustServers::None
        && matches!(poll(&new).await?, VoterResponse::Observed(there) if Some(there.memory.instance) == known)
    {
        return Ok(Finding::NoMove);
    }
    let (VoterResponse::Observed(before), there, VoterResponse::Observed(after)) =
        (poll(old).await?, poll(&new).await?, poll(old).await?)
    else {
        return Ok(Finding::NoMove);
    };
    if !is_other_primary(&before, &there, &after) {
        return Ok(Finding::NoMove);
    }

    old.suspend_turns(&claim.scope, claim.ttl).await;
    // The first lock on that server must wait, so that all holders can reserve in time.
    new.load_marker().await?;
    let connection = connector.make_ready(new, password, PrimaryInfo::default()).await?;
    Ok(Finding::Moved { connection, ours: after.memory.instance })
}

/// Whether one server cannot have given these three responses in this order: an instance never returns, and its
/// counters never fall. A server that refuses this voter's name, list or mode does not count.
fn is_other_primary(before: &Observation, there: &VoterResponse, after: &Observation) -> bool {
    let counters: [fn(&Observation) -> u64; 3] =
        [|shown| shown.seen.version, |shown| shown.memory.removals, |shown| shown.memory.highest];
    let is_between = |there| counters.iter().all(|of| (of(before)..=of(after)).contains(&of(there)));
    before.memory.instance == after.memory.instance
        && match there {
            VoterResponse::Observed(there) => {
                there.memory.instance != after.memory.instance || !is_between(there)
            }
            _ => matches!(there, VoterResponse::Amnesia),
        }
}
