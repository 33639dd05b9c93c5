//! Health checks of a worker that `quorate run` does not start. The candidate campaigns only while the worker
//! is healthy.
//!
//! The checks have a thread of their own, because starting a command may block.

use std::io;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, whole_ms};
use quorate_work_contract::FailureCause;
use tokio::sync::oneshot;

use super::ProbeFailure;
use super::handler::{ProbeResult, ProbeRunner};
use super::health::{EarlyCheckMode, HealthCheck};
use crate::activity::thread;
use crate::command::children::{ChildStarter, Children};
use crate::command::helper::HelperRunner;
use crate::command::runner::Backoffs;
use crate::guardian::CommandSpec;

/// The longest time between two checks of an unhealthy worker. Kept short, because the election may have no
/// leader meanwhile.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(1);

/// The elections that share a worker. No method may block.
pub trait WorkerElections: Send + 'static {
    /// The name that stands for all these elections in logs.
    fn name(&self) -> &str;

    /// Whether this candidate leads any of the elections at `now`.
    fn leads_any(&self, now: Moment) -> bool;

    /// Records how the worker fails its health check, or `None` if it is healthy. While the worker is
    /// unhealthy, the candidate hands over all elections and does not campaign.
    fn set_worker_failure(&self, failure: Option<FailureCause>);
}

/// How the worker of all elections of a process is checked.
pub struct WorkerHealth {
    /// The health check, with its interval and failure threshold.
    pub check: HealthCheck,
    /// The default host, for a request that does not specify a host.
    pub host: String,
    /// The initial backoff after a handover that an unhealthy worker has caused.
    pub backoff: Duration,
    /// The settings, such as the nice value, with which a health check command is started.
    pub task: CommandSpec,
}

impl WorkerHealth {
    /// Starts the health checks. No election campaigns before a check has passed. The receiver fails if the
    /// checking thread dies.
    ///
    /// # Errors
    ///
    /// The system refuses a thread or a signal handler.
    pub fn start(self, elections: impl WorkerElections) -> io::Result<oneshot::Receiver<()>> {
        elections.set_worker_failure(Some(FailureCause::HealthCheck { detail: None }));
        let (is_running, thread_exit) = oneshot::channel();
        thread::start("quorate-health", Children::new, move |runtime, mut children| {
            let _is_running = is_running;
            let starter = children.starter();
            let reaping = async {
                loop {
                    children.changed().await;
                    children.reap();
                }
            };
            runtime.block_on(async { tokio::join!(self.monitor(&elections, starter), reaping) });
        })?;
        Ok(thread_exit)
    }

    /// Checks the worker forever, and reports each change of its health to the elections.
    async fn monitor(self, elections: &impl WorkerElections, starter: ChildStarter) {
        let Self { check, host, backoff, task } = self;
        let mut backoff = Backoffs::new(backoff).health;
        // No start period is needed: failures count only after a first success, so the worker may take any
        // time to start.
        let check = HealthCheck { start_period: Duration::ZERO, early_checks: EarlyCheckMode::Off, ..check };
        let election = elections.name();
        let helpers = HelperRunner { starter, task, environment: Vec::new() };
        let probe_runner = ProbeRunner { election: election.to_owned(), host, helpers };

        loop {
            wait_until_healthy(&check, &probe_runner).await;
            tracing::info!(%election, "the worker is healthy: campaigning");
            elections.set_worker_failure(None);

            let started_at = clock::now().at;
            let ProbeFailure { cause, why, .. } =
                check.until_unhealthy(&probe_runner, || (), async || ()).await;
            let now = clock::now().at;
            let leads = elections.leads_any(now);
            elections.set_worker_failure(Some(cause));
            if leads {
                let pause = backoff.next_delay(now.observer_elapsed(started_at));
                tracing::warn!(%election, why, pause_ms = whole_ms(pause), "the work is unhealthy: handing over");
                tokio::time::sleep(pause).await;
            }
        }
    }
}

/// Returns when a check has passed. Logs the first failure.
async fn wait_until_healthy(check: &HealthCheck, probe_runner: &ProbeRunner) {
    let election = &probe_runner.election;
    let mut prober = check.prober(probe_runner);
    let mut is_logged = false;
    while let ProbeResult::Failed { why, .. } = prober.attempt().await {
        if !std::mem::replace(&mut is_logged, true) {
            let why = format!("{}: {why}", check.probe);
            tracing::warn!(%election, why, "the work is unhealthy: not campaigning until it is healthy");
        }
        tokio::time::sleep(check.interval.min(RECOVERY_INTERVAL)).await;
    }
}
