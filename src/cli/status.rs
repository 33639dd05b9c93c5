//! `quorate status`: ask the voters who leads.
//!
//! Changes nothing at the voters, except that a poll removes stale lease keys of Quorate, as candidates' polls do.

#[path = "../../crates/admin/src/status/candidate.rs"]
mod candidate;
#[path = "../../crates/admin/src/status/change.rs"]
pub(super) mod change;
#[path = "../../crates/admin/src/status/groups.rs"]
pub(super) mod groups;
#[path = "../../crates/admin/src/status/lease_holders.rs"]
mod lease_holders;
#[path = "../../crates/admin/src/status/notes.rs"]
mod notes;
#[path = "../../crates/admin/src/status/poller.rs"]
pub(super) mod poller;
#[path = "../../crates/admin/src/status/report.rs"]
pub(super) mod report;
pub(super) mod table;
#[cfg(test)]
#[path = "../../crates/admin/src/status/tests.rs"]
mod tests;
pub(super) mod trust;

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use quorate_config::{Config, Loaded};
use quorate_host::clock;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::MissedTickBehavior;

use self::groups::GroupReport;
use self::poller::{ElectionPoller, StatusReport};
use super::flags::{ConfigFlags, of_asking};
use super::output::{Reader, TableFormat};
use super::style::Paint;
use super::{Exit, block_on, output, warned};

/// Ask the voters who leads; needs no running agent
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = of_asking)]
pub(super) struct StatusArguments {
    /// A table for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = TableFormat::Table)]
    pub(super) output: TableFormat,
    /// Poll again each second until interrupted; if the output is not a terminal, print changes only
    #[arg(short, long)]
    pub(super) watch: bool,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # who leads, as the voters see it
  quorate status --config quorate.yaml

  # the same without a file
  quorate status --election orders-writer \\
    --voter a=redis://redis-a \\
    --voter b=redis://redis-b \\
    --voter c=redis://redis-c

  # which candidate leads how many of many shards, and which have no leader
  quorate status --config quorate.yaml --election=shard-{0..63}

  # the leader's name, for a script
  quorate status -o json | jq -r .leader.identity

  # poll every second, until interrupted
  quorate status --watch

Ends with 0 whether there is a leader or not, and with 69 if fewer than a quorum of voters answer.";

/// Time between two polls of `--watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Moves the cursor to the top left corner, and clears the screen.
const REDRAW: &str = "\x1b[H\x1b[2J";

/// All that the command shows.
#[derive(PartialEq, Serialize)]
struct Status {
    #[serde(flatten)]
    elections: StatusReport,
    groups: Vec<GroupReport>,
}

impl Status {
    async fn read(poller: &ElectionPoller<'_>) -> Self {
        Self { elections: poller.poll().await, groups: poller.groups().await }
    }

    fn at_rest(&self) -> Self {
        Self { elections: self.elections.at_rest(), groups: self.groups.clone() }
    }

    fn table(&self, wall_us: u64, paint: Paint) -> String {
        self.elections.table(wall_us, paint) + &groups::table(&self.groups, paint)
    }

    fn line(&self, wall_us: u64) -> String {
        let groups: String = self.groups.iter().map(GroupReport::summary).collect();
        format!("{}{groups}\n", self.elections.line(wall_us).trim_end())
    }
}

pub(super) fn execute(loaded: Loaded, arguments: &StatusArguments) -> anyhow::Result<Exit> {
    let StatusArguments { output, watch, config: _ } = arguments;
    let config = warned(loaded);
    if *watch { block_on(keep_printing(&config, *output))? } else { block_on(print_once(&config, *output))? }
}

async fn print_once(config: &Config, output: TableFormat) -> anyhow::Result<Exit> {
    let report = Status::read(&ElectionPoller::new(config)).await;
    output::print(&match output {
        TableFormat::Table => report.table(clock::now().wall_us, Paint::of_stdout()),
        TableFormat::Json => serde_json::to_string_pretty(&report)? + "\n",
    })?;
    Ok(exit(&report))
}

/// Runs until it is interrupted, or has no reader any more.
async fn keep_printing(config: &Config, output: TableFormat) -> anyhow::Result<Exit> {
    let elections = ElectionPoller::new(config);
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
    let mut terminate = signal(SignalKind::terminate()).context("cannot listen for SIGTERM")?;
    let is_redrawn = output == TableFormat::Table && std::io::stdout().is_terminal();
    let mut ticks = tokio::time::interval(WATCH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last: Option<Status> = None;
    loop {
        let report = tokio::select! {
            _ = interrupt.recv() => break,
            _ = terminate.recv() => break,
            report = async { ticks.tick().await; Status::read(&elections).await } => report,
        };
        let wall_us = clock::now().wall_us;
        let text = if is_redrawn {
            Some(REDRAW.to_owned() + &report.table(wall_us, Paint::of_stdout()))
        } else if last.as_ref().is_none_or(|last| last.at_rest() != report.at_rest()) {
            Some(match output {
                TableFormat::Table => report.line(wall_us),
                TableFormat::Json => serde_json::to_string(&report)? + "\n",
            })
        } else {
            None
        };
        last = Some(report);
        let reader = text.map_or_else(|| Ok(output::reader()), |text| output::print_to_reader(&text))?;
        if reader == Reader::Gone {
            break;
        }
    }
    Ok(last.as_ref().map_or(Exit::Success, exit))
}

fn exit(report: &Status) -> Exit {
    if report.elections.has_quorum() { Exit::Success } else { Exit::NoQuorum }
}
