//! Finds the agent to ask: of several on a host, only one has the default port.

use std::collections::BTreeSet;
use std::iter;

use quorate_agent::agent_discovery::{self, reachable};
use quorate_runtime::printable;

use super::agent::Agent;
use super::error::ResignError;
use super::status::AgentStatus;
use super::target::{AgentFilter, ResignTarget};
use crate::wording::some_of;

pub(super) struct Found {
    pub(super) agent: Agent,
    /// Its response to `/status`.
    pub(super) status: AgentStatus,
}

impl AgentFilter {
    fn accepts(&self, status: &AgentStatus) -> bool {
        let takes_part =
            self.elections.is_empty() || status.names().any(|name| self.elections.contains(name));
        let is_it = |wanted: &String| status.identity == *wanted;
        takes_part && self.identity.as_ref().is_none_or(is_it)
    }
}

/// # Errors
///
/// If there is no such agent, or more than one.
pub(super) async fn find(target: ResignTarget) -> Result<Found, ResignError> {
    let ResignTarget { agent, wanted, named, may_have_moved } = target;
    let moved = if may_have_moved { agent_discovery::agents() } else { Vec::new() };
    let expected = identify(agent, &wanted).await;
    let mut others = Vec::new();
    for address in moved {
        // The token is for the configured address alone, because any process can show another one.
        others.extend(identify(Agent::new(reachable(address).to_string(), None), &wanted).await.ok());
    }
    let found = match expected {
        Ok(expected) => choose(iter::once(expected).chain(others).collect())?,
        Err(error) if others.is_empty() => return Err(error),
        Err(_) => choose(others)?,
    };
    let known: BTreeSet<_> = found.status.names().collect();
    match named.iter().find(|name| !known.contains(name.as_str())) {
        None => Ok(found),
        Some(name) => {
            Err(ResignError::UnknownElection { address: found.agent.address, election: printable(name) })
        }
    }
}

/// Reads the status of an agent, and returns it if it is a wanted one.
async fn identify(agent: Agent, wanted: &AgentFilter) -> Result<Found, ResignError> {
    let status = agent.status().await?;
    if wanted.accepts(&status) { Ok(Found { agent, status }) } else { Err(other(agent, &status, wanted)) }
}

/// The only agent, or the only leader among agents of one election.
fn choose(mut found: Vec<Found>) -> Result<Found, ResignError> {
    let is_one_election = found.iter().all(|other| what(&other.status) == what(&found[0].status));
    let leads = |found: &Found| found.status.term.is_some();
    if is_one_election && found.iter().filter(|one| leads(one)).count() == 1 {
        found.retain(leads);
    }
    match <[Found; 1]>::try_from(found) {
        Ok([only]) => Ok(only),
        Err(found) => {
            let agents =
                found.iter().map(|Found { agent, status }| format!("{} at {}", what(status), agent.address));
            Err(ResignError::SeveralAgents { agents: agents.collect(), is_one_election })
        }
    }
}

fn other(agent: Agent, status: &AgentStatus, wanted: &AgentFilter) -> ResignError {
    let AgentFilter { elections, identity } = wanted;
    let names: Vec<_> = elections.iter().map(String::as_str).collect();
    let election = (!names.is_empty()).then(|| format!("election {}", some_of(&names)));
    let identity = identity.as_ref().map(|name| format!("identity {name}"));
    ResignError::OtherAgent {
        address: agent.address,
        elections: what(status),
        identity: printable(&status.identity),
        wanted: election.into_iter().chain(identity).collect::<Vec<_>>().join(" and the "),
    }
}

/// The names of an agent's elections, for people.
fn what(status: &AgentStatus) -> String {
    let names: Vec<_> = status.names().map(printable).collect();
    some_of(&names.iter().map(String::as_str).collect::<Vec<_>>())
}
