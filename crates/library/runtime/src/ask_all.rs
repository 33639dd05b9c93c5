//! One request to each voter, without waiting again for one that is known to be silent.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::VoterError;
use tokio::sync::watch;

use crate::ScopedVoter;

/// A voter that may be back gets this long after the quorum, and the quorum's time once more, and two of its round trips.
const GRACE: Duration = Duration::from_millis(30);

/// The result of each request, in their order. A voter whose last poll has failed is given up soon after a quorum has
/// given an answer. Its result is then that last failure.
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

/// `None` at once for a voter that gets its whole timeout.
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
