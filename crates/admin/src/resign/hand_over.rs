//! Asks the agent to hand over, waits for the next leader, and reports it.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::whole_ms;
use quorate_runtime::printable;
use serde::Serialize;

use super::agent::{Agent, Answer, Outcome};
use super::find::{Found, ResignTarget};
use super::several;
use super::status::{AgentStatus, SeenLeader};
use super::waiting::{Terms, next_leaders, patiently, stopped};
use crate::cli::output::OutputFormat;
use crate::cli::{Exit, output};

/// The JSON output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ResignReport {
    agent: String,
    election: String,
    /// The term that was released; null if the agent did not lead.
    released: Option<u64>,
    stand_back_ms: u64,
    /// Null if nobody leads yet, as far as the agent sees.
    leader: Option<SeenLeader>,
    /// From the request until that leader was seen.
    took_ms: Option<u64>,
}

pub(super) async fn resign(
    target: ResignTarget,
    stand_back: Duration,
    shape: OutputFormat,
) -> anyhow::Result<Exit> {
    // An agent returns its status at once. For any other server, do not wait as long as work may take to stop.
    let named: Vec<_> = target.named.iter().cloned().collect();
    match target.find().await {
        Ok(Found { agent, status }) if status.is_set() => {
            several::resign(&agent, &status, &named, stand_back, shape).await
        }
        Ok(Found { agent, status }) => resign_one(&agent, &status, stand_back, shape).await,
        Err(sentence) => Ok(failed(&sentence)),
    }
}

async fn resign_one(
    agent: &Agent,
    status: &AgentStatus,
    stand_back: Duration,
    shape: OutputFormat,
) -> anyhow::Result<Exit> {
    let name = status.election.as_deref().unwrap_or_default();
    let (election, asked) = (printable(name), clock::now().at);
    let Answer { outcome, explanation, term } = match patiently(agent.resign(stand_back, &[])).await {
        Ok(response) => response,
        Err(sentence) => return Ok(failed(&sentence)),
    };
    let terms: Terms<'_> = term.or(status.term).map(|term| (name, term)).into_iter().collect();
    match outcome {
        Outcome::Refused => return Ok(failed(&format!("{} refuses: {explanation}", agent.address))),
        Outcome::Done if shape == OutputFormat::Text => {
            output::print(&format!("election {election}: {explanation}\n"))?;
        }
        Outcome::Done => {}
        Outcome::Stopping => {
            output::print_error(&explanation);
            if let Err(sentence) = stopped(agent, &terms).await {
                return Ok(failed(&sentence));
            }
        }
    }
    let leader = match term {
        Some(_) => next_leaders(agent, &terms).await.remove(name),
        // A standby reports the present leader.
        None => agent.status().await.ok().and_then(|status| status.leader),
    };
    let took_ms = term.and(leader.as_ref()).map(|_| whole_ms(clock::now().at.observer_elapsed(asked)));
    match (shape, leader.as_ref().zip(took_ms)) {
        (OutputFormat::Json, _) => {
            let (agent, stand_back_ms) = (agent.address.clone(), whole_ms(stand_back));
            output::print_json(&ResignReport {
                agent,
                election,
                released: term,
                stand_back_ms,
                leader,
                took_ms,
            })?;
        }
        (OutputFormat::Text, Some((next, ms))) => {
            output::print(&format!("{} leads term {}, seen after {ms} ms\n", next.name(), next.term))?;
        }
        (OutputFormat::Text, None) if term.is_some() => {
            output::print("nobody leads yet; is there another candidate?\n")?;
        }
        (OutputFormat::Text, None) => {}
    }
    Ok(Exit::Success)
}

pub(super) fn failed(sentence: &str) -> Exit {
    output::print_error(sentence);
    Exit::Failed
}
