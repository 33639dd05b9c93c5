//! Asks the candidate of a single election to hand over, and waits for the next leader.

use std::io;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::whole_ms;
use quorate_runtime::printable;
use serde::Serialize;

use super::ResignEvent;
use super::candidate_client::{CandidateClient, ResignOutcome, ResignResponse};
use super::error::ResignError;
use super::status::{CandidateStatus, SeenLeader};
use super::waiting::{
    TermsByElection, leaderless_elections, wait_for_next_leaders, wait_until_stopped, with_progress_notice,
};

/// The handover of a single election.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SingleResignReport {
    /// The candidate's address.
    #[serde(rename = "agent")]
    pub address: String,
    /// The election's name.
    pub election: String,
    /// The term that was released; null if the candidate did not lead.
    pub released: Option<u64>,
    /// For how long the candidate does not campaign.
    pub stand_back_ms: u64,
    /// The next leader; null if the candidate has not seen one yet.
    pub leader: Option<SeenLeader>,
    /// The time from the request until the next leader was seen.
    pub took_ms: Option<u64>,
    #[serde(skip)]
    pub(super) leaderless: Vec<String>,
}

pub(super) async fn resign(
    client: &CandidateClient,
    status: &CandidateStatus,
    campaign_delay: Duration,
    progress: &mut impl FnMut(ResignEvent<'_>) -> io::Result<()>,
) -> Result<SingleResignReport, ResignError> {
    let name = status.election.as_deref().unwrap_or_default();
    let election = printable(name);

    let requested_at = clock::now().at;
    let ResignResponse { outcome, explanation, term } =
        with_progress_notice(client.resign(campaign_delay, &[]), progress).await?;
    let terms: TermsByElection<'_> = term.or(status.term).map(|term| (name, term)).into_iter().collect();

    match outcome {
        ResignOutcome::Refused => {
            return Err(ResignError::Refused { address: client.address.clone(), explanation });
        }
        ResignOutcome::Done => {
            progress(ResignEvent::Resigned { election: Some(&election), explanation: &explanation })?;
        }
        ResignOutcome::Stopping => {
            progress(ResignEvent::Stopping(&explanation))?;
            wait_until_stopped(client, &terms).await?;
        }
    }

    let leader = match term {
        Some(_) => wait_for_next_leaders(client, &terms).await.remove(name),
        // The candidate did not lead, so there is no successor to wait for. Report the current leader.
        None => client.status().await.ok().and_then(|status| status.leader),
    };
    let took_ms = term.and(leader.as_ref()).map(|_| whole_ms(clock::now().at.observer_elapsed(requested_at)));
    let unled = (leader.is_none() && !campaign_delay.is_zero()).then_some(name);

    Ok(SingleResignReport {
        address: client.address.clone(),
        election,
        released: term,
        stand_back_ms: whole_ms(campaign_delay),
        leader,
        took_ms,
        leaderless: leaderless_elections(client, unled.into_iter().collect()).await,
    })
}
