//! `quorate resign` for an agent that takes part in several elections: it hands over the named ones, or all.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use futures_util::future::try_join_all;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::agent::{Agent, Answer, Outcome};
use super::hand_over::{LOOK_INTERVAL, Next, STOP_LIMIT, failed, leader_of, limit, patiently};
use crate::cli::output::OutputFormat;
use crate::cli::style::some_of;
use crate::cli::{Exit, output};
use crate::clock;
use crate::core::whole_ms;
use crate::election::printable;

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
    leader: Option<Next>,
}

pub(super) async fn resign(
    agent: &Agent,
    status: &Value,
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
    for Answer { outcome, said, .. } in responses {
        match outcome {
            Outcome::Refused => return Ok(failed(&format!("{} refuses: {said}", agent.address))),
            Outcome::Done if shape == OutputFormat::Text => output::print(&format!("{said}\n"))?,
            Outcome::Done => {}
            Outcome::Stopping => output::print_error(&said),
        }
    }
    let stopped = async {
        while agent.status().await.is_ok_and(|status| !self::led(&status, named).is_disjoint(&led)) {
            sleep(LOOK_INTERVAL).await;
        }
    };
    if timeout(STOP_LIMIT, stopped).await.is_err() {
        return Ok(failed("its work has still not stopped; look at it there"));
    }
    let elections = next_leaders(agent, &led, limit(status)).await;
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
fn led(status: &Value, named: &[String]) -> BTreeSet<(String, u64)> {
    let named: BTreeSet<&String> = named.iter().collect();
    let led =
        status["elections"].as_array().into_iter().flatten().filter_map(|election| {
            Some((election["election"].as_str()?.to_owned(), election["term"].as_u64()?))
        });
    led.filter(|(name, _)| named.is_empty() || named.contains(name)).collect()
}

/// The next leader of each, as far as the agent sees it within the limit.
async fn next_leaders(agent: &Agent, led: &BTreeSet<(String, u64)>, limit: Duration) -> Vec<Handover> {
    let begun = clock::now().at;
    loop {
        let status = agent.status().await.unwrap_or_default();
        let seen = status["elections"].as_array().into_iter().flatten();
        let leaders: BTreeMap<_, _> =
            seen.filter_map(|one| Some((one["election"].as_str()?, leader_of(one)?))).collect();
        let next = led.iter().map(|(election, released)| {
            let leader = leaders.get(election.as_str()).filter(|next| next.term > *released).cloned();
            Handover { election: election.clone(), released: *released, leader }
        });
        let next: Vec<_> = next.collect();
        if next.iter().all(|one| one.leader.is_some()) || clock::now().at.observer_elapsed(begun) >= limit {
            return next;
        }
        sleep(LOOK_INTERVAL).await;
    }
}

impl SetResignReport {
    fn text(&self) -> String {
        let mut shares: BTreeMap<String, usize> = BTreeMap::new();
        for leader in self.elections.iter().filter_map(|one| one.leader.as_ref()) {
            let name = leader.identity.as_deref().map_or_else(|| "somebody".to_owned(), printable);
            *shares.entry(name).or_default() += 1;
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
