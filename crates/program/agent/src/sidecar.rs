//! Puts `quorate run` together: a candidate next to a worker that it does not start. It may check the
//! worker's health, and may end itself when its lease runs out.

use std::future::pending;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::OptionFuture;
use nix::sys::signal::Signal;
use quorate_config::{Config, LoadedConfig, Watchdog};
use quorate_supervisor::command::health::{HealthCheck, Probe};
use quorate_supervisor::command::kill_timer;
use quorate_supervisor::command::runner::ELECTION_PLACEHOLDER;
use quorate_supervisor::command::worker_health::WorkerHealth;
use quorate_supervisor::executable;
use quorate_supervisor::guardian::{CommandSpec, StopSignals};

use crate::election_adapter::{AllElections, LocalLeadership};
use crate::http_thread::Port;
use crate::{
    CampaignContext, CampaignExtension, CampaignOptions, Exit, OnPortInUse, StartError, Supervision,
    campaign, init_logging, process_split, stop_signals,
};

/// The options of `run` that are not keys of the configuration.
#[derive(Clone, Debug)]
pub struct SidecarSettings {
    /// The health check of the worker.
    pub health: Option<HealthCheck>,
    /// The default host for a health check that specifies no host.
    pub probe_host: String,
    /// The initial backoff after a handover for failed health checks.
    pub health_backoff: Duration,
}

/// Checks that the options are consistent and the health check can be run. Call this before [`run`].
///
/// # Errors
///
/// An option has no meaning for a set, or the command of the health check cannot be run.
pub fn validate(settings: &SidecarSettings, config: &Config) -> Result<(), StartError> {
    if let Some(message) = config.election_set.as_ref().and_then(|_| set_conflict(settings, config)) {
        return Err(StartError::conflict(&message));
    }
    Ok(settings
        .health
        .as_ref()
        .and_then(HealthCheck::shell_line)
        .map_or(Ok(()), executable::check_shell_line)?)
}

fn set_conflict(settings: &SidecarSettings, config: &Config) -> Option<String> {
    let one_process = "watchdog: it would end this process, and with it all its elections, because one lease has run out; \
                       leave it out, or use `exec`, which has a watchdog for each command";
    if watchdog(config) != Watchdog::None {
        return Some(one_process.to_owned());
    }
    let check = settings
        .health
        .as_ref()
        .filter(|check| check.path().is_some_and(|path| path.contains(ELECTION_PLACEHOLDER)))?;
    let flag = if matches!(check.probe, Probe::Http(_)) { "--health-http" } else { "--health-probe" };
    Some(format!(
        "{flag}: `run` checks one worker for all its elections, and replaces no {ELECTION_PLACEHOLDER}; \
         leave it out, or use `exec`, which checks the command of each"
    ))
}

/// Campaigns until the process ends. The settings must have passed [`validate`]. Must be called before there
/// is a second thread.
///
/// # Errors
///
/// If a part of the candidate cannot start, or ends unexpectedly.
pub fn run(
    loaded: LoadedConfig,
    settings: &SidecarSettings,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    let kind = watchdog(&loaded.config);
    let is_election_set = loaded.config.election_set.is_some();
    if kind == Watchdog::Kill && supervision.is_unguarded() {
        return process_split::run_guardian(
            &loaded.config,
            StopSignals { kinds: &stop_signals(), container_runtime_signals: &[] },
            quorate_supervisor::guardian::code::NOT_ELECTED,
            None,
        );
    }

    let (deadline_sender, stops) = supervision.init_process(&stop_signals(), &[])?;
    let (config, _log_guard) = init_logging(loaded)?;
    if config.pod.is_some() {
        quorate_runtime::log_crash_costs_ttl(&config.election, "the work runs in another container");
    }

    campaign(
        &config,
        Port::bind(&config, OnPortInUse::Fail)?,
        stops,
        CampaignOptions::default(),
        |CampaignContext { directory, .. }| {
            let only = if is_election_set { None } else { directory.all().pop() };
            kill_timer::create_watchdog(kind, deadline_sender)
                .context("cannot create the watchdog's kernel timer")?;
            let watchdog = async move {
                let Some(only) = only else { return pending().await };
                let leadership = LocalLeadership { handle: only.work.clone(), slot: 0 };
                kill_timer::run_watchdog(&leadership, kind)
                    .await
                    .context("cannot set the watchdog's kernel timer")
            };

            let checks = worker_health(&config, settings).map(|health| health.start(AllElections(directory)));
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

            // There is no work to start or stop: a worker that checks leadership before each action stops by
            // itself when the leadership ends. The election waits for its last action.
            Ok(CampaignExtension {
                activity_factory: Box::new(|_| Ok(Vec::new())),
                companion,
                awaits_companion: false,
            })
        },
    )
}

fn worker_health(config: &Config, settings: &SidecarSettings) -> Option<WorkerHealth> {
    let task = CommandSpec {
        stop_signal: Signal::SIGTERM,
        drain_timeout: Duration::ZERO,
        stop_grace: config.timing.stop_grace,
        nice: rustix::process::getpriority_process(None).unwrap_or(0),
        command: Vec::new(),
    };
    Some(WorkerHealth {
        check: settings.health.clone()?,
        host: settings.probe_host.clone(),
        backoff: settings.health_backoff,
        task,
    })
}

fn watchdog(config: &Config) -> Watchdog {
    config.watchdog.unwrap_or(Watchdog::None)
}
