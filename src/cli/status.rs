//! `quorate status`: ask the voters who leads.

mod all;
mod candidates;
pub(super) mod change;
mod findings;
pub(super) mod groups;
mod set;
pub(super) mod table;
#[cfg(test)]
mod tests;
pub(super) mod trust;

use std::io::IsTerminal;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use quorate_admin::status::{ElectionPoller, Status, StatusReport};
use quorate_config::{Config, LoadedConfig, NameRequirement};
use quorate_host::clock;
use quorate_runtime::printable;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::MissedTickBehavior;

use super::flags::{ConfigFlags, election_name, hide_candidate_flags};
use super::output::{StdoutReader, TableFormat};
use super::style::ColourMode;
use super::{Exit, block_on, output, print_warnings};

/// Ask the voters who leads; needs no running candidate
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
#[command(arg = election_name().conflicts_with("all"))]
pub(super) struct StatusArguments {
    /// List all elections of the key prefix, and the locks that are held. This is the default if no election
    /// is named
    #[arg(long, conflicts_with = "watch")]
    pub(super) all: bool,
    /// A table for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = TableFormat::Table)]
    pub(super) output: TableFormat,
    /// Poll again each second until interrupted; if the output is not a terminal, print changes only
    #[arg(short, long)]
    pub(super) watch: bool,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

impl StatusArguments {
    pub(super) fn election_name(&self) -> NameRequirement {
        if self.watch { NameRequirement::Required } else { self.config.name_requirement(self.all) }
    }
}

const EXAMPLES: &str = "\
Examples:
  # all elections on one Redis, and then one of them in detail
  quorate status --voter redis://localhost:6379
  quorate status --voter redis://localhost:6379 billing

  # the election of a configuration file, every second
  quorate status --config quorate.yaml --watch

  # which candidate leads how many of many shards, and which have no leader
  quorate status --config quorate.yaml --election=shard-{0..63}

  # the leader's name, for a script
  quorate status -o json | jq -r .leader.identity

Exits with 0 whether there is a leader or not, and with 69 if fewer than a quorum of voters respond.";

const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Moves the cursor to the top left corner, and clears the screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

pub(super) fn execute(loaded: LoadedConfig, arguments: &StatusArguments) -> anyhow::Result<Exit> {
    let StatusArguments { all, output, watch, config: _ } = arguments;
    let config = print_warnings(loaded);
    let has_no_name = config.named_election().is_none() && config.election_set.is_none();
    if *all || has_no_name {
        return block_on(all::print(&config, *output))?;
    }
    if *watch { block_on(watch_status(&config, *output))? } else { block_on(print_once(&config, *output))? }
}

async fn print_once(config: &Config, output: TableFormat) -> anyhow::Result<Exit> {
    let report = Status::read(&ElectionPoller::new(config)).await;
    output::print(&match output {
        TableFormat::Table => as_table(&report, clock::now().wall_us, ColourMode::for_stdout()),
        TableFormat::Json => serde_json::to_string_pretty(&report)? + "\n",
    })?;
    if let Some(likely) = report.suggested_name(config).await {
        output::print_error(&format!(
            "{} has neither candidates nor history; did you mean {}?",
            config.election,
            printable(&likely)
        ));
    }
    Ok(exit_code(&report))
}

/// Implements `--watch`. Runs until a signal arrives or the reader of standard output goes away.
async fn watch_status(config: &Config, output: TableFormat) -> anyhow::Result<Exit> {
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
            Some(CLEAR_SCREEN.to_owned() + &as_table(&report, wall_us, ColourMode::for_stdout()))
        } else if last.as_ref().is_none_or(|last| report.differs_from(last)) {
            Some(match output {
                TableFormat::Table => as_line(&report, wall_us),
                TableFormat::Json => serde_json::to_string(&report)? + "\n",
            })
        } else {
            None
        };

        last = Some(report);
        let reader = text.map_or_else(|| Ok(output::reader()), |text| output::print_to_reader(&text))?;
        if reader == StdoutReader::Gone {
            break;
        }
    }

    Ok(last.as_ref().map_or(Exit::Success, exit_code))
}

/// Formats the status as a table. `wall_us` is this host's Unix time.
fn as_table(status: &Status, wall_us: u64, colour_mode: ColourMode) -> String {
    let elections = match &status.elections {
        StatusReport::One(report) => table::table(report, &status.slots, wall_us, colour_mode),
        StatusReport::Several(set) => set::table(set, colour_mode),
    };
    elections + &groups::table(&status.groups, colour_mode)
}

/// Summarizes the status in one line, for `--watch`.
fn as_line(status: &Status, wall_us: u64) -> String {
    let elections = match &status.elections {
        StatusReport::One(report) => table::line(report, &status.slots, wall_us),
        StatusReport::Several(set) => table::timestamp(wall_us) + &set::summary(set),
    };
    let groups: String = status.groups.iter().map(groups::summary).collect();
    format!("{}{groups}\n", elections.trim_end())
}

fn exit_code(report: &Status) -> Exit {
    if report.elections.has_quorum() { Exit::Success } else { Exit::NoQuorum }
}
