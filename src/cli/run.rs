//! `quorate run`: campaign, and report the leader.

use anyhow::Context;
use clap::Args;
use nix::sys::signal::Signal;

use super::agent::{self, AgentContext, AgentExtension};
use super::flags::ConfigFlags;
use super::http_server::TakenPort;
use super::{Exit, Supervision, fences, output};
use crate::config::{Loaded, Watchdog};
use crate::gate::fence;
use crate::processes;

/// Campaign for leadership, and answer over HTTP who leads
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct RunArguments {
    /// Print the effective configuration as YAML, passwords masked, and end
    #[arg(long)]
    print_config: bool,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # three servers, everything else by default
  quorate run --election orders-writer \\
    --voter a=redis://redis-a:6379 \\
    --voter b=redis://redis-b:6379 \\
    --voter c=redis://redis-c:6379

  # the same from the environment
  export QUORATE_ELECTION=orders-writer
  export QUORATE_VOTERS=\"a=redis://redis-a,b=redis://redis-b,c=redis://redis-c\"
  quorate run

  # a sidecar for each of many shards, which are spread over the machines
  quorate run --config quorate.yaml --election=shard-{0..63}
  curl -i http://localhost:9797/leaderz?election=shard-7

  # what would it do? (64 and a sentence where something is wrong)
  quorate run --config quorate.yaml --print-config

  # who may act now?
  curl -i http://localhost:9797/leaderz

SIGTERM, SIGINT and SIGHUP stop leading, release the lease, and end with 0; a second one ends at once. \
Under nohup, SIGHUP does nothing.";

pub(super) fn execute(
    loaded: Loaded,
    arguments: &RunArguments,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    if arguments.print_config {
        for warning in &loaded.warnings {
            output::print_error(warning);
        }
        output::print(&loaded.config.to_yaml()?)?;
        return Ok(Exit::Success);
    }
    let kind = loaded.config.watchdog.unwrap_or(Watchdog::None);
    let is_set = loaded.config.election_set.is_some();
    let watchdog = "watchdog: it would end this process, and with it all its elections, because one lease has run out; \
                    leave it out, or use `exec`, which has one for each command";
    if is_set && kind != Watchdog::None {
        output::print_error(watchdog);
        return Ok(Exit::Configuration);
    }
    if kind == Watchdog::Kill && supervision.is_alone() {
        return fences::guard(&loaded.config, &stops());
    }
    let (deadline_sender, stops) = supervision.begin(&stops(), &[])?;
    let (config, _written_at_the_end) = agent::begin(loaded)?;
    agent::campaign(&config, TakenPort::Refuse, stops, false, |AgentContext { directory, .. }| {
        let only = directory.all().pop().filter(|_| !is_set);
        let companion = Box::pin(async move {
            let Some(only) = only else { return std::future::pending().await };
            let watching = fence::surround(only.leadership.clone(), kind, deadline_sender);
            watching.await.context("the kernel refuses a timer")?;
            Ok(Exit::NotElected)
        });
        // Programs that ask before each action have stopped when a leadership ends.
        Ok(AgentExtension { gates: Box::new(|_| Ok(Vec::new())), companion, outlasts: false })
    })
}

/// The signals that ask for a clean end. SIGHUP stays ignored if it was ignored before (`nohup`).
fn stops() -> Vec<Signal> {
    let hangs_up = (!processes::is_ignored(Signal::SIGHUP)).then_some(Signal::SIGHUP);
    [Signal::SIGTERM, Signal::SIGINT].into_iter().chain(hangs_up).collect()
}
