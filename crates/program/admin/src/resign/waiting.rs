//! Follows a handover by polling the candidate: until its work has stopped, and until others lead.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::pin::pin;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::printable;
use tokio::time::{sleep, timeout};

use super::ResignEvent;
use super::candidate_client::CandidateClient;
use super::error::ResignError;
use super::status::{CandidateStatus, SeenLeader};
use crate::client::REPORT_WAIT_AFTER;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for the next leader. The handover takes a few round trips; the candidate sees its result
/// when it next polls the voters.
const NEXT_LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// The wait for the next leader is extended by `ttl / EXTRA_WAIT_TTL_DIVISOR`. In that time a candidate with
/// the default `timing.observeInterval` polls the voters twice.
const EXTRA_WAIT_TTL_DIVISOR: u32 = 10;
/// How long to wait for work to stop: the maximum `timing.drainTimeout` plus a TTL.
const WORK_STOP_TIMEOUT: Duration = Duration::from_mins(70);
/// Consecutive failed polls before giving up. One failed poll proves little: the candidate may be busy, or
/// about to close its port.
const MAX_FAILED_POLLS: u32 = 3;

/// The terms that the candidate hands over, by election.
pub(super) type TermsByElection<'a> = BTreeMap<&'a str, Term>;

/// Awaits the candidate's response, and sends [`ResignEvent::Waiting`] if the response is slow.
pub(super) async fn with_progress_notice<T>(
    response: impl Future<Output = Result<T, ResignError>>,
    progress: &mut impl FnMut(ResignEvent<'_>) -> io::Result<()>,
) -> Result<T, ResignError> {
    let mut response = pin!(response);
    if let Ok(response) = timeout(REPORT_WAIT_AFTER, &mut response).await {
        return response;
    }
    progress(ResignEvent::Waiting)?;
    response.await
}

/// Returns when the candidate leads none of these terms any more, or has ended.
///
/// # Errors
///
/// If the work does not stop within [`WORK_STOP_TIMEOUT`], or the candidate runs but does not respond.
pub(super) async fn wait_until_stopped(
    client: &CandidateClient,
    terms: &TermsByElection<'_>,
) -> Result<(), ResignError> {
    let is_led = |(name, status): (&str, &CandidateStatus)| {
        status.term.is_some() && status.term.as_ref() == terms.get(name)
    };
    let polling = async {
        let mut failures = 0;
        while failures < MAX_FAILED_POLLS {
            match client.status().await {
                Ok(status) if status.elections().any(is_led) => failures = 0,
                Err(_) if !client.is_gone().await => failures += 1,
                Ok(_) | Err(_) => return Ok(()),
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(ResignError::StoppedResponding { address: client.address.clone() })
    };
    timeout(WORK_STOP_TIMEOUT, polling).await.map_err(|_| ResignError::WorkNotStopped)?
}

/// Polls the candidate for a limited time, and returns the successors that it has seen, by election.
pub(super) async fn wait_for_next_leaders(
    client: &CandidateClient,
    terms: &TermsByElection<'_>,
) -> BTreeMap<String, SeenLeader> {
    let begun = clock::now().at;
    let mut leaders = BTreeMap::new();
    // Stop polling if the candidate does not respond: it has exited at the end of its leadership.
    while let Ok(status) = client.status().await {
        for (name, election) in status.elections() {
            let is_later = |leader: &&SeenLeader| terms.get(name).is_some_and(|&term| leader.term > term);
            leaders.extend(
                election.leader.as_ref().filter(is_later).map(|leader| (name.to_owned(), leader.clone())),
            );
        }
        let limit = NEXT_LEADER_TIMEOUT + Duration::from_millis(status.ttl_ms) / EXTRA_WAIT_TTL_DIVISOR;
        if leaders.len() == terms.len() || clock::now().at.observer_elapsed(begun) >= limit {
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    leaders
}

/// Those of the `names` for which the candidate sees neither a leader nor a pause. Empty if the candidate has
/// exited, as a job does.
pub(super) async fn leaderless_elections(client: &CandidateClient, names: BTreeSet<&str>) -> Vec<String> {
    if names.is_empty() {
        return Vec::new();
    }
    let status = client.status().await.unwrap_or_default();
    let resigned = status.elections().filter(|(name, _)| names.contains(name));
    resigned
        .filter(|(_, one)| one.leader.is_none() && one.pause.is_none())
        .map(|(name, _)| printable(name))
        .collect()
}
