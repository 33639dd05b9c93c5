//! `quorate run`: campaign, and report the leader.

use std::future::pending;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use futures_util::future::OptionFuture;
use nix::sys::signal::Signal;
use quorate_agent::TakenPort;
use quorate_agent::{AgentContext, AgentExtension};
use quorate_config::{Config, Loaded, Watchdog};
use quorate_supervisor::executable::{self, NotRunnable};
use quorate_supervisor::gate::fence;
use quorate_supervisor::gate::health::Probe;
use quorate_supervisor::gate::runner::ELECTION;
use quorate_supervisor::gate::worker_health::WorkerHealth;
use quorate_supervisor::guardian::{StopSignals, Task};
use quorate_supervisor::processes;

use super::flags::ConfigFlags;
use super::health_flags::HealthFlags;
use super::{Exit, Supervision, output, supervision};

/// Campaign for leadership, and answer over HTTP who leads
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct RunArguments {
    /// Print the effective configuration as YAML, passwords masked, and end
    #[arg(long)]
    print_config: bool,
    #[command(flatten)]
    health: HealthFlags,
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

  # lead only while the worker next to it is healthy
  quorate run --config quorate.yaml --health-http http://localhost:8080/healthz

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
    let one_worker = "--health-http: `run` checks one worker for all its elections, and replaces no {election}; \
                      leave it out, or use `exec`, which checks the command of each";
    let probe = arguments.health.check().map(|check| check.probe);
    let has_name =
        probe.is_some_and(|probe| matches!(probe, Probe::Http(_)) && probe.to_string().contains(ELECTION));
    let refused = (kind != Watchdog::None).then_some(watchdog).or(has_name.then_some(one_worker));
    if let Some(sentence) = refused.filter(|_| is_set) {
        output::print_error(sentence);
        return Ok(Exit::Configuration);
    }
    if let Some(Err(NotRunnable { code, message })) =
        arguments.health.cmd.as_deref().map(executable::check_line)
    {
        output::print_error(&message);
        return Ok(Exit::Command(code));
    }
    if kind == Watchdog::Kill && supervision.is_alone() {
        return supervision::guard(&loaded.config, StopSignals { kinds: &stops(), from_runtime: &[] });
    }
    let (deadline_sender, stops) = supervision.begin(&stops(), &[])?;
    let (config, _written_at_the_end) = quorate_agent::begin(loaded)?;
    quorate_agent::campaign(
        &config,
        TakenPort::Refuse,
        stops,
        quorate_agent::CampaignOptions::default(),
        |AgentContext { directory, .. }| {
            let only = directory.all().pop().filter(|_| !is_set);
            let watchdog = async move {
                let Some(only) = only else { return pending().await };
                fence::run_watchdog(only.handle.clone(), kind, deadline_sender)
                    .await
                    .context("the kernel refuses a timer")
            };
            let checks = worker_health(&config, &arguments.health).map(|health| health.start(directory));
            let checks = checks.transpose().context("cannot start the thread for health checks")?;
            let companion = Box::pin(async move {
                tokio::select! {
                    ended = watchdog => ended.map(|()| Exit::NotElected),
                    Some(_) = OptionFuture::from(checks) => {
                        tracing::error!("the thread for health checks has ended: handing over");
                        Ok(Exit::Bug)
                    }
                }
            });
            // Programs that ask before each action have stopped when a leadership ends.
            Ok(AgentExtension { gates: Box::new(|_| Ok(Vec::new())), companion, outlasts: false })
        },
    )
}

fn worker_health(config: &Config, flags: &HealthFlags) -> Option<WorkerHealth> {
    let task = Task {
        stop_signal: Signal::SIGTERM,
        drain_timeout: Duration::ZERO,
        stop_grace: config.timing.stop_grace,
        nice: rustix::process::getpriority_process(None).unwrap_or(0),
        command: Vec::new(),
    };
    Some(WorkerHealth { check: flags.check()?, backoff: flags.backoff, task })
}

/// The signals that ask for a clean end. SIGHUP stays ignored if it was ignored before (`nohup`).
pub(super) fn stops() -> Vec<Signal> {
    let hangs_up = (!processes::is_ignored(Signal::SIGHUP)).then_some(Signal::SIGHUP);
    [Signal::SIGTERM, Signal::SIGINT].into_iter().chain(hangs_up).collect()
}
