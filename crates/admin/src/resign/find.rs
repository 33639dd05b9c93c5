//! Finds the agent to ask: of several on a host, only one has the default port.

use std::collections::BTreeSet;
use std::iter;

use quorate_agent::agent_discovery;
use quorate_runtime::printable;

use super::agent::Agent;
use super::status::AgentStatus;
use crate::cli::style::some_of;
use quorate_agent::agent_discovery::reachable;

/// What the agent must be. Empty fields accept any.
pub(super) struct AgentFilter {
    /// It takes part in one of these.
    pub(super) elections: BTreeSet<String>,
    pub(super) identity: Option<String>,
}

pub(super) struct ResignTarget {
    /// The agent at the expected address.
    pub(super) agent: Agent,
    pub(super) wanted: AgentFilter,
    /// The elections that the command line names.
    pub(super) named: BTreeSet<String>,
    /// No port is configured, so the agent may have taken another one.
    pub(super) may_have_moved: bool,
}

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

impl ResignTarget {
    /// # Errors
    ///
    /// A sentence, if there is no such agent, or more than one.
    pub(super) async fn find(self) -> Result<Found, String> {
        let Self { agent, wanted, named, may_have_moved } = self;
        let moved = if may_have_moved { agent_discovery::agents() } else { Vec::new() };
        // The token is for the configured address alone, because any process can show another one.
        let moved = moved.into_iter().map(|address| Agent::new(reachable(address).to_string(), None));
        let (mut found, mut refusal) = (Vec::new(), None);
        for agent in iter::once(agent).chain(moved) {
            let why = match agent.status().await {
                Ok(status) if wanted.accepts(&status) => {
                    found.push(Found { agent, status });
                    continue;
                }
                Ok(status) => other(&agent, &status, &wanted),
                Err(sentence) => sentence,
            };
            refusal.get_or_insert(why);
        }
        let is_one_election = found.iter().all(|other| what(&other.status) == what(&found[0].status));
        let leads = |found: &Found| found.status.term.is_some();
        if is_one_election && found.iter().filter(|one| leads(one)).count() == 1 {
            found.retain(leads);
        }
        if found.len() > 1 {
            let names =
                found.iter().map(|Found { agent, status }| format!("{} at {}", what(status), agent.address));
            let names = names.collect::<Vec<_>>().join(", ");
            let how = if is_one_election { "--address" } else { "--election or --address" };
            return Err(format!("several agents run on this host ({names}); name one by {how}"));
        }
        let found = found.pop().ok_or_else(|| refusal.unwrap_or_default())?;
        let known: BTreeSet<_> = found.status.names().collect();
        match named.iter().find(|name| !known.contains(name.as_str())) {
            None => Ok(found),
            Some(name) => Err(format!(
                "the agent at {} takes no part in the election {}, so it was not asked to resign",
                found.agent.address,
                printable(name)
            )),
        }
    }
}

fn other(agent: &Agent, status: &AgentStatus, wanted: &AgentFilter) -> String {
    let AgentFilter { elections, identity } = wanted;
    let names: Vec<_> = elections.iter().map(String::as_str).collect();
    let election = (!names.is_empty()).then(|| format!("election {}", some_of(&names)));
    let identity = identity.as_ref().map(|name| format!("identity {name}"));
    format!(
        "the agent at {} has the election {} and the identity {}, not the {}, so it was not asked to resign; start the \
         right one, or give its --address, which its log has in the line \"listening\"",
        agent.address,
        what(status),
        printable(&status.identity),
        election.into_iter().chain(identity).collect::<Vec<_>>().join(" and the ")
    )
}

/// The names of an agent's elections, for people.
fn what(status: &AgentStatus) -> String {
    let names: Vec<_> = status.names().map(printable).collect();
    some_of(&names.iter().map(String::as_str).collect::<Vec<_>>())
}
