//! Asks the candidate of a set to hand over the named elections, or all.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_host::clock;
use quorate_proto::whole_ms;
use quorate_redis::without_slot;
use serde::Serialize;

use super::ResignEvent;
use super::candidate_client::{CandidateClient, ResignOutcome, ResignResponse};
use super::error::ResignError;
use super::status::{CandidateStatus, SeenLeader};
use super::waiting::{
    TermsByElection, leaderless_elections, wait_for_next_leaders, wait_until_stopped, with_progress_notice,
};

/// How many election names go into one request. The request line fits this many URL-encoded names of maximum
/// length.
const MAX_NAMES_PER_REQUEST: usize = 20;

/// The handover of elections of a set.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SetResignReport {
    /// The candidate's address.
    #[serde(rename = "agent")]
    pub address: String,
    /// The elections that the candidate led.
    pub elections: Vec<Handover>,
    /// The time from the request until every election had a new leader; null if an election has no leader
    /// yet.
    pub took_ms: Option<u64>,
    #[serde(skip)]
    pub(super) leaderless: Vec<String>,
}

/// An election that the candidate led.
#[derive(Debug, Serialize)]
pub struct Handover {
    /// The election's name.
    pub election: String,
    /// The term that was released.
    pub released: u64,
    /// The next leader; null if the candidate has not seen one yet.
    pub leader: Option<SeenLeader>,
}

pub(super) async fn resign(
    client: &CandidateClient,
    status: &CandidateStatus,
    named_elections: &[String],
    campaign_delay: Duration,
    progress: &mut impl FnMut(ResignEvent<'_>) -> io::Result<()>,
) -> Result<SetResignReport, ResignError> {
    let led = if campaign_delay.is_zero() {
        TermsByElection::new()
    } else {
        led_elections(status, named_elections)
    };

    let requested_at = clock::now().at;
    // A single request without names resigns from all elections.
    let requests = if named_elections.is_empty() {
        vec![named_elections]
    } else {
        named_elections.chunks(MAX_NAMES_PER_REQUEST).collect()
    };
    let responses = requests.into_iter().map(|names| client.resign(campaign_delay, names));
    for ResignResponse { outcome, explanation, .. } in
        with_progress_notice(try_join_all(responses), progress).await?
    {
        match outcome {
            ResignOutcome::Refused => {
                return Err(ResignError::Refused { address: client.address.clone(), explanation });
            }
            ResignOutcome::Done => {
                progress(ResignEvent::Resigned { election: None, explanation: &explanation })?;
            }
            ResignOutcome::Stopping => progress(ResignEvent::Stopping(&explanation))?,
        }
    }

    wait_until_stopped(client, &led).await?;
    let mut leaders = wait_for_next_leaders(client, &led).await;
    let handover = |(name, released): (&str, u64)| Handover {
        election: name.to_owned(),
        released,
        leader: leaders.remove(name),
    };
    let elections: Vec<_> = led.into_iter().map(handover).collect();

    let is_done = elections.iter().all(|election| election.leader.is_some());
    let took_ms = is_done.then(|| whole_ms(clock::now().at.observer_elapsed(requested_at)));
    let unled = elections.iter().filter(|one| one.leader.is_none()).map(|one| one.election.as_str());
    let leaderless = leaderless_elections(client, unled.collect()).await;
    Ok(SetResignReport { address: client.address.clone(), elections, took_ms, leaderless })
}

/// The terms of the elections that the candidate leads, limited to `named_elections` unless that is empty.
fn led_elections<'a>(status: &'a CandidateStatus, named_elections: &[String]) -> TermsByElection<'a> {
    let named_elections: BTreeSet<&str> = named_elections.iter().map(String::as_str).collect();
    let meant = status.elections().filter(|(name, _)| {
        named_elections.is_empty()
            || named_elections.contains(name)
            || named_elections.contains(without_slot(name))
    });
    meant.filter_map(|(name, election)| Some((name, election.term?))).collect()
}
