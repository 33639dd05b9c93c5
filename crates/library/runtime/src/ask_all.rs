//! Sends a request to each voter, without waiting a full timeout for voters that are known to be down.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::VoterError;
use tokio::sync::watch;

use crate::ScopedVoter;

/// How long to wait for a previously failing voter after a quorum has responded, in case it has recovered.
/// The quorum's response time and two of the voter's round trips are added.
const GRACE: Duration = Duration::from_millis(30);

/// Runs the requests concurrently, and returns the results in the same order. If a voter's previous request
/// failed, its new request is abandoned soon after `is_answer` has accepted the results of a quorum. The
/// result for that voter is then the previous error.
pub async fn ask_all<F: Future>(
    requests: Vec<(&ScopedVoter, F)>,
    is_answer: fn(&F::Output) -> bool,
) -> Vec<Result<F::Output, VoterError>> {
    let answered = watch::Sender::new(VoterSet::EMPTY);
    let mut asking = Vec::with_capacity(requests.len());
    for (place, request) in requests {
        asking.push(ask(place, request, is_answer, &answered));
    }
    join_all(asking).await
}

async fn ask<F: Future>(
    place: &ScopedVoter,
    request: F,
    is_answer: fn(&F::Output) -> bool,
    answered: &watch::Sender<VoterSet>,
) -> Result<F::Output, VoterError> {
    let output = tokio::select! {
        biased;
        output = request => output,
        Some(failure) = given_up(place, answered.subscribe()) => return Err(failure),
    };
    if is_answer(&output) {
        answered.send_modify(|all| *all = all.with(place.scope.lists().set_of([place.voter.name()])));
    }
    Ok(output)
}

/// Waits until the request to a failing voter should be abandoned, and returns the voter's previous error.
/// Returns `None` at once for a healthy voter, which gets the full timeout.
async fn given_up(
    ScopedVoter { voter, scope }: &ScopedVoter,
    mut answered: watch::Receiver<VoterSet>,
) -> Option<VoterError> {
    let failure = voter.failure()?;
    let begun = clock::now().at;
    answered.wait_for(|&voters| scope.lists().list().for_leases().is_quorum(voters)).await.ok()?;
    let round_trip = voter.shortest_round_trip().unwrap_or_default();
    tokio::time::sleep(GRACE + clock::now().at.leader_elapsed(begun) + 2 * round_trip).await;
    Some(failure)
}
