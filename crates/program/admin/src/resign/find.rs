//! Finds the agent that should resign. If a host runs several agents, only one has the default port.

use std::collections::BTreeSet;
use std::iter;

use futures_util::future::join_all;
use quorate_http::agent_discovery::{self, PortChoice};
use quorate_runtime::printable;

use super::agent::Agent;
use super::error::ResignError;
use super::status::AgentStatus;
use super::target::{AgentFilter, ResignTarget};
use crate::wording::some_of;

pub(super) struct Found {
    pub(super) agent: Agent,
    /// The agent's response to `/status`.
    pub(super) status: AgentStatus,
}

impl Found {
    /// The agent's elections and address, for messages.
    pub(super) fn label(&self) -> String {
        let elections = Some(what(&self.status)).filter(|names| !names.is_empty());
        format!("{} at {}", elections.as_deref().unwrap_or("the agent"), self.agent.address)
    }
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
/// If no agent matches the target, or more than one does.
pub(super) async fn find(target: ResignTarget, prefers_leader: bool) -> Result<Found, ResignError> {
    let ResignTarget { agent, wanted, named, may_have_moved } = target;
    let expected = identify(agent, &wanted).await;
    let mut others = Vec::new();
    if may_have_moved {
        others = discover(PortChoice::Moved, &wanted).await;
        // Also try agents on explicitly configured ports: a systemd unit may set a port that the configuration file lacks.
        if expected.is_err() && others.is_empty() && !wanted.elections.is_empty() {
            others = discover(PortChoice::Configured, &wanted).await;
        }
    }
    let found = match expected {
        Ok(expected) => choose(iter::once(expected).chain(others).collect(), prefers_leader)?,
        Err(error) if others.is_empty() => return Err(error),
        Err(_) => choose(others, prefers_leader)?,
    };
    let known: BTreeSet<_> = found.status.names().collect();
    match named.iter().find(|name| !known.contains(name.as_str())) {
        None => Ok(found),
        Some(name) => {
            Err(ResignError::UnknownElection { address: found.agent.address, election: printable(name) })
        }
    }
}

/// Returns the agents of this host that advertise their address and match `wanted`.
async fn discover(choice: PortChoice, wanted: &AgentFilter) -> Vec<Found> {
    let addresses = agent_discovery::agents(choice).unwrap_or_default();
    // Send the token only to the configured address, because any process can advertise an address.
    let asked = addresses.iter().map(|address| identify(Agent::new(address.to_string(), None), wanted));
    join_all(asked).await.into_iter().flatten().collect()
}

/// Reads the status of an agent, and fails unless the agent matches `wanted`.
async fn identify(agent: Agent, wanted: &AgentFilter) -> Result<Found, ResignError> {
    let status = agent.status().await?;
    if wanted.accepts(&status) { Ok(Found { agent, status }) } else { Err(other(agent, &status, wanted)) }
}

/// Picks the agent to ask: the only one found, or with `prefers_leader` the only leader, if all take part in the same election.
fn choose(mut found: Vec<Found>, prefers_leader: bool) -> Result<Found, ResignError> {
    let is_one_election = found.iter().all(|other| what(&other.status) == what(&found[0].status));
    let leads = |found: &Found| found.status.term.is_some();
    if prefers_leader && is_one_election && found.iter().filter(|one| leads(one)).count() == 1 {
        found.retain(leads);
    }
    match <[Found; 1]>::try_from(found) {
        Ok([only]) => Ok(only),
        Err(found) => Err(ResignError::SeveralAgents {
            agents: found.iter().map(Found::label).collect(),
            is_one_election,
        }),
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

/// The names of an agent's elections, for messages.
fn what(status: &AgentStatus) -> String {
    let names: Vec<_> = status.names().map(printable).collect();
    some_of(&names.iter().map(String::as_str).collect::<Vec<_>>())
}
