//! Collects the responses to a request to each voter, without waiting a full timeout for voters that are down.

use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{Stream, StreamExt};
use quorate_host::clock;
use quorate_proto::{VoterIndex, VoterSet};
use quorate_redis::VoterError;
use tokio::sync::watch;

use super::scoped_voter::ScopedVoter;

/// How long to wait for a previously failing voter after a quorum has responded, in case it has recovered.
/// The quorum's response time and two of the voter's round trips are added.
const FAILING_VOTER_GRACE: Duration = Duration::from_millis(30);

/// Runs the requests concurrently, and returns the results in the same order. If a voter's previous request
/// failed, its new request is abandoned soon after `is_response` has accepted the results of a quorum. The
/// result for that voter is then the previous error.
pub async fn ask_all<F: Future>(
    requests: Vec<(&ScopedVoter, F)>,
    is_response: fn(&F::Output) -> bool,
) -> Vec<Result<F::Output, VoterError>> {
    let responded = watch::Sender::new(VoterSet::EMPTY);
    let mut pending = Vec::with_capacity(requests.len());
    for (scoped_voter, request) in requests {
        pending.push(send_one(scoped_voter, request, is_response, &responded));
    }
    join_all(pending).await
}

/// Collects voters from `responses` until they are a quorum, or the stream ends. `None` is a failed request.
/// The remaining requests are cancelled when the stream is dropped, so lend the stream to keep them.
pub async fn until_quorum(
    mut responses: impl Stream<Item = Option<VoterIndex>> + Unpin,
    is_quorum: impl Fn(VoterSet) -> bool,
) -> VoterSet {
    let mut responded = VoterSet::EMPTY;
    while !is_quorum(responded)
        && let Some(voter) = responses.next().await
    {
        responded = responded.with(voter.into_iter().collect());
    }
    responded
}

async fn send_one<F: Future>(
    scoped_voter: &ScopedVoter,
    request: F,
    is_response: fn(&F::Output) -> bool,
    responded: &watch::Sender<VoterSet>,
) -> Result<F::Output, VoterError> {
    let output = tokio::select! {
        biased;
        output = request => output,
        Some(failure) = abandon_failing_voter(scoped_voter, responded.subscribe()) => return Err(failure),
    };
    if is_response(&output) {
        responded.send_modify(|all| {
            *all = all.with(scoped_voter.scope.lists().set_of([scoped_voter.voter.name()]));
        });
    }
    Ok(output)
}

/// Waits until the request to a failing voter should be abandoned, and returns the voter's previous error.
/// Returns `None` at once for a healthy voter, which gets the full timeout.
async fn abandon_failing_voter(
    ScopedVoter { voter, scope }: &ScopedVoter,
    mut responded: watch::Receiver<VoterSet>,
) -> Option<VoterError> {
    let failure = voter.failure()?;
    let started_at = clock::now().at;
    responded.wait_for(|&voters| scope.lists().list().for_leases().is_quorum(voters)).await.ok()?;
    let round_trip = voter.shortest_round_trip().unwrap_or_default();
    tokio::time::sleep(FAILING_VOTER_GRACE + clock::now().at.leader_elapsed(started_at) + 2 * round_trip)
        .await;
    Some(failure)
}
