//! The health check that the `--health-*` flags configure: its request, its schedule and its log lines.

use std::fmt;
use std::time::Duration;

use quorate_host::clock;
use quorate_work_contract::FailureCause;
use serde::{Deserialize, Serialize};

use super::ProbeFailure;
use super::early_checks::EarlyChecks;
use super::handler::{ProbeResult, ProbeRules, ProbeRunner};
pub use super::health_target::{
    HealthPort, HealthRequest, HealthTarget, InvalidHealthPort, InvalidHealthRequest, InvalidHealthUrl,
};
use super::http;
use super::manifest::Action;
use super::prober::{ProbePlan, Prober};

/// How the work is checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// A GET request; a status from 200 to 399 means healthy.
    Http(HealthTarget),
    /// A TCP connection; the work is healthy if it accepts the connection.
    Tcp(HealthPort),
    /// A line for `sh -c`; exit code 0 means healthy.
    Command(String),
    /// A request as the kubelet sends it, which may use TLS, headers or gRPC.
    Request(HealthRequest),
}

/// A health check, and when its failures count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    /// How the work is checked.
    pub probe: Probe,
    /// Time between health checks.
    pub interval: Duration,
    /// The time after which an unanswered check counts as failed.
    pub timeout: Duration,
    /// Consecutive failed checks before handing over.
    pub failures: u32,
    /// Failures within this time after the start of the work do not count, unless a check has succeeded
    /// before.
    pub start_period: Duration,
    /// Whether new work is also checked between the intervals, so that it gets ready sooner.
    pub early_checks: EarlyCheckMode,
}

/// When new work is checked between the intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EarlyCheckMode {
    /// Only the regular checks run.
    Off,
    /// Each early check runs as soon as its delay has passed.
    Independent,
    /// Each early check also waits for its turn among the commands of a set.
    InTurns,
}

/// Shows only the kind and the address, because a command line, a path, a query or a header may contain a
/// secret.
impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Http(target) => write!(f, "http://{}", target.authority),
            Self::Tcp(HealthPort(target)) => write!(f, "tcp://{}", target.authority),
            Self::Command(_) => f.write_str("--health-cmd"),
            Self::Request(HealthRequest(action)) => match action {
                Action::HttpGet(request) => write!(f, "httpGet on port {}", request.port),
                Action::Grpc(call) => write!(f, "grpc on port {}", call.port),
                _ => f.write_str("a probe"),
            },
        }
    }
}

impl HealthCheck {
    /// The line for `sh -c`, if the check is a command.
    #[must_use]
    pub fn shell_line(&self) -> Option<&str> {
        match &self.probe {
            Probe::Command(line) => Some(line),
            Probe::Http(_) | Probe::Tcp(_) | Probe::Request(_) => None,
        }
    }

    /// The longest time from the start of the work until the check has passed, or has failed too often.
    #[must_use]
    pub fn start_allowance(&self) -> Duration {
        let counted_checks = self.interval.saturating_add(self.timeout).saturating_mul(self.failures);
        self.start_period.saturating_add(counted_checks)
    }

    /// Returns the reason once too many checks in a row have failed. Calls `on_pass` for each check that
    /// passes. Awaits `wait_for_turn` before each early check in the mode [`EarlyCheckMode::InTurns`].
    pub(in crate::command) async fn until_unhealthy(
        &self,
        probe_runner: &ProbeRunner,
        on_pass: impl Fn(),
        wait_for_turn: impl AsyncFn(),
    ) -> ProbeFailure {
        let election = &probe_runner.election;
        let mut is_starting = true;
        let mut prober = self.prober(probe_runner);
        let started_at = clock::now().at;
        let mut early_checks =
            (self.early_checks != EarlyCheckMode::Off).then(|| EarlyChecks::new(self, probe_runner));

        loop {
            let mut next_check = tokio::time::sleep(self.interval);
            // The timeout cancels a running early check, so that it neither delays nor overlaps the regular
            // one.
            if let Some(early) = &mut early_checks
                && tokio::time::timeout(self.interval, early.wait_until_passed(&wait_for_turn)).await.is_ok()
            {
                early_checks = None;
                on_pass();
                // A check that consumes a heartbeat would fail if it came right after this one.
                next_check = tokio::time::sleep(self.interval);
            }
            next_check.await;

            let failed_before = prober.consecutive_failures();
            let ProbeResult::Failed { why, detail } = prober.attempt().await else {
                tracing::debug!(election, failed_before, "health check passed");
                is_starting = false;
                early_checks = None;
                on_pass();
                continue;
            };

            is_starting = is_starting && clock::now().at.observer_elapsed(started_at) < self.start_period;
            if is_starting {
                prober.reset_failures();
            }
            let consecutive_failures = prober.consecutive_failures();
            tracing::info!(election, probe = %self.probe, why, failed = consecutive_failures, of = self.failures, "health check failed");
            if is_starting {
                tracing::debug!(
                    election,
                    "the failed health check does not count: the work is in its start period"
                );
            }

            if prober.has_failed() {
                let why = format!("{}: {why}", self.probe);
                return ProbeFailure { cause: FailureCause::HealthCheck { detail }, why, grace_period: None };
            }
        }
    }

    pub(super) fn prober<'a>(&self, probe_runner: &'a ProbeRunner) -> Prober<'a> {
        let action = match self.probe.clone() {
            Probe::Http(target) => Action::PlainGet(target),
            Probe::Tcp(HealthPort(target)) => {
                Action::TcpSocket { host: Some(target.host), port: target.port }
            }
            Probe::Command(line) => Action::Exec(vec!["sh".into(), "-c".into(), line]),
            Probe::Request(HealthRequest(action)) => action,
        };
        let plan = ProbePlan {
            action,
            rules: ProbeRules::HealthCheck,
            timeout: self.timeout,
            failure_threshold: self.failures,
        };
        Prober::new(plan, probe_runner)
    }

    /// The path and the query, if the check is an HTTP request.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        match &self.probe {
            Probe::Http(target) => Some(&target.path),
            Probe::Request(HealthRequest(Action::HttpGet(request))) => Some(&request.path),
            Probe::Request(_) | Probe::Tcp(_) | Probe::Command(_) => None,
        }
    }

    /// Replaces a placeholder in [`Self::path`].
    pub(in crate::command) fn replace_placeholder(&mut self, placeholder: &str, value: &str) {
        match &mut self.probe {
            Probe::Http(target) => target.path = http::replace_placeholder(&target.path, placeholder, value),
            Probe::Request(HealthRequest(action)) => action.replace_placeholder(placeholder, value),
            Probe::Tcp(_) | Probe::Command(_) => {}
        }
    }
}
