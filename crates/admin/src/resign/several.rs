//! `quorate resign` for an agent that takes part in several elections: it hands over the named ones, or all.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_host::clock;
use quorate_proto::whole_ms;
use serde::Serialize;

use super::agent::{Agent, Answer, Outcome};
use super::hand_over::failed;
use super::status::{AgentStatus, SeenLeader};
use super::waiting::{Terms, next_leaders, patiently, stopped};
use crate::cli::output::OutputFormat;
use crate::cli::style::some_of;
use crate::cli::{Exit, output};

/// How many names go into one request: its first line has room for the longest ones, encoded.
const NAMES_AT_ONCE: usize = 20;

/// The JSON output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SetResignReport {
    agent: String,
    elections: Vec<Handover>,
    /// From the request until the last of those leaders was seen; null if an election has none.
    took_ms: Option<u64>,
}

/// An election that the agent led.
#[derive(Serialize)]
struct Handover {
    election: String,
    released: u64,
    /// Null if nobody leads yet, as far as the agent sees.
    leader: Option<SeenLeader>,
}

pub(super) async fn resign(
    agent: &Agent,
    status: &AgentStatus,
    named: &[String],
    stand_back: Duration,
    shape: OutputFormat,
) -> anyhow::Result<Exit> {
    let led = led(status, named);
    let asked = clock::now().at;
    // Without a name all are meant, in one request.
    let requests = if named.is_empty() { vec![named] } else { named.chunks(NAMES_AT_ONCE).collect() };
    let responses = requests.into_iter().map(|names| agent.resign(stand_back, names));
    let responses = match patiently(try_join_all(responses)).await {
        Ok(responses) => responses,
        Err(sentence) => return Ok(failed(&sentence)),
    };
    for Answer { outcome, explanation, .. } in responses {
        match outcome {
            Outcome::Refused => return Ok(failed(&format!("{} refuses: {explanation}", agent.address))),
            Outcome::Done if shape == OutputFormat::Text => output::print(&format!("{explanation}\n"))?,
            Outcome::Done => {}
            Outcome::Stopping => output::print_error(&explanation),
        }
    }
    if let Err(sentence) = stopped(agent, &led).await {
        return Ok(failed(&sentence));
    }
    let mut leaders = next_leaders(agent, &led).await;
    let handover = |(name, released): (&str, u64)| Handover {
        election: name.to_owned(),
        released,
        leader: leaders.remove(name),
    };
    let elections: Vec<_> = led.into_iter().map(handover).collect();
    let is_done = elections.iter().all(|election| election.leader.is_some());
    let took_ms = is_done.then(|| whole_ms(clock::now().at.observer_elapsed(asked)));
    let report = SetResignReport { agent: agent.address.clone(), elections, took_ms };
    output::print(&match shape {
        OutputFormat::Text => report.text(),
        OutputFormat::Json => serde_json::to_string_pretty(&report)? + "\n",
    })?;
    Ok(Exit::Success)
}

/// Which of these elections, or of all, an agent leads, and in which terms.
fn led<'a>(status: &'a AgentStatus, named: &[String]) -> Terms<'a> {
    let named: BTreeSet<&str> = named.iter().map(String::as_str).collect();
    let meant = status.elections().filter(|(name, _)| named.is_empty() || named.contains(name));
    meant.filter_map(|(name, election)| Some((name, election.term?))).collect()
}

impl SetResignReport {
    fn text(&self) -> String {
        let mut shares: BTreeMap<String, usize> = BTreeMap::new();
        for leader in self.elections.iter().filter_map(|one| one.leader.as_ref()) {
            *shares.entry(leader.name()).or_default() += 1;
        }
        let mut text = String::new();
        // Writing to a string cannot fail.
        for (name, count) in shares {
            let _ = writeln!(text, "{name} leads {count} of them");
        }
        let without = self.elections.iter().filter(|one| one.leader.is_none());
        let without: Vec<_> = without.map(|one| one.election.as_str()).collect();
        if !without.is_empty() {
            let _ = writeln!(text, "nobody leads {} yet; is there another candidate?", some_of(&without));
        }
        text
    }
}
