//! `quorate run`: campaign, and report the leader.

use anyhow::Context;
use clap::Args;
use nix::sys::signal::Signal;

use super::agent::{self, AgentContext, AgentExtension};
use super::answering::TakenPort;
use super::flags::ConfigFlags;
use super::several::{self, Work};
use super::{Exit, Supervision, fences, output};
use crate::config::{ElectionSet, Loaded, Watchdog};
use crate::gate::fence;
use crate::library::Leadership;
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
    mut loaded: Loaded,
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
    if let Some(names) = loaded.config.election_set.take() {
        return take_part(loaded, names, kind, supervision);
    }
    if kind == Watchdog::Kill && supervision.is_alone() {
        return fences::guard(&loaded.config, &stops(), None);
    }
    let (deadline_sender, stops) = supervision.begin(&stops(), &[])?;
    let (config, _written_at_the_end) = agent::begin(loaded)?;
    agent::campaign(&config, TakenPort::Refuse, stops, false, |handles: AgentContext| {
        let surround = fence::surround(handles.context.leadership, kind, deadline_sender);
        let beside = Box::pin(async {
            surround.await.context("the kernel refuses a timer")?;
            Ok(Exit::NotElected)
        });
        Ok(AgentExtension { gates: Vec::new(), beside, outlasts: false })
    })
}

/// Takes part in several elections.
fn take_part(
    loaded: Loaded,
    names: ElectionSet,
    kind: Watchdog,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    let watchdog =
        "watchdog: `run` has it for one election, and several are given; leave it out, or use `exec`";
    let refused = (kind != Watchdog::None).then_some(watchdog).or_else(|| several::refusal(&loaded.config));
    if let Some(sentence) = refused {
        output::print_error(sentence);
        return Ok(Exit::Configuration);
    }
    let (_, stops) = supervision.begin(&stops(), &[])?;
    let (config, _written_at_the_end) = agent::begin(loaded)?;
    several::campaign(&config, names, TakenPort::Refuse, stops, |_| {
        // Programs that ask before each action have stopped by then.
        Ok(|leadership: Leadership| -> Work {
            Box::pin(async move {
                leadership.wait().await;
                true
            })
        })
    })
}

/// The signals that ask for a clean end. SIGHUP stays ignored if it was ignored before (`nohup`).
fn stops() -> Vec<Signal> {
    let hangs_up = (!processes::is_ignored(Signal::SIGHUP)).then_some(Signal::SIGHUP);
    [Signal::SIGTERM, Signal::SIGINT].into_iter().chain(hangs_up).collect()
}
