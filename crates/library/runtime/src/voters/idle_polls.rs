//! Polls the voters to track their health, even while the process runs no election.
//!
//! Liveness, readiness, metrics and the log then show the voters as they do for an election, and the
//! connections are ready for the first lease. These polls write nothing, and do not count as a use of a new
//! server.

use std::sync::Arc;

use futures_util::future::join_all;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{Operation, RequestId, Timing, VoterIndex, VoterView};

use super::health_log::VoterHealth;
use super::scoped_voter::ScopedVoter;
use super::send::{CompletedRequest, SentRequest};
use crate::report::metrics_sink::{MetricsSink, OperationKind};
use crate::state::handle::DriverHandle;

/// Polls each voter until the voter is retired, and publishes the results through `handle`. The handle must
/// not belong to a running election.
pub async fn poll_voters(
    voters: Vec<ScopedVoter>,
    handle: DriverHandle,
    timing: Timing,
    metrics_sink: Arc<dyn MetricsSink>,
) {
    let info = handle.candidate_info();
    let health = Mutex::new(VoterHealth::new(info, voters.iter().map(|one| one.voter.log())));

    let keep_polling = async |(index, voter): (VoterIndex, ScopedVoter)| {
        while voter.scope.lists().is_active(index) {
            let completed = poll(index, &voter, timing).await;
            let now = clock::now();
            let view = VoterView { reachable: completed.reply.error.is_none(), ..VoterView::default() };
            let state = {
                let mut health = health.lock();
                if !health.may_be_retired(&completed, voter.scope.lists().list()) {
                    health.record(now, &completed, &*metrics_sink);
                    health.record_warnings(now, index, voter.warnings(), &*metrics_sink);
                }
                health.state(now, index, &view)
            };

            handle.record_heartbeat(now.at);
            handle.set_voter(index, state);
            tokio::time::sleep(if view.reachable { timing.ttl / 2 } else { timing.observe_interval }).await;
        }
    };

    join_all(voters.into_iter().enumerate().map(keep_polling)).await;
}

async fn poll(index: VoterIndex, voter: &ScopedVoter, timing: Timing) -> CompletedRequest {
    // Any id will do, because only the core matches responses to requests by id.
    let id = RequestId(0);
    let sent = SentRequest {
        id,
        voter: index,
        operation: OperationKind::Observe,
        at: clock::now().at,
        released_predecessor: None,
        ballot_to_release: None,
        sets_floor: false,
    };
    let timeout = voter.voter.adapted_timeout(timing.voter_timeout);
    let reply = voter.send_request(Box::new(Operation::observe(None).into()), Arc::default(), timeout).await;
    CompletedRequest { sent, reply }
}
