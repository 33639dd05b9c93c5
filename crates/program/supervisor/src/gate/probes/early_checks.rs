//! Checks the health of new work between the regular checks, so that the work gets ready soon after its start.
//!
//! Promise: an early check never counts as a failure, and never ends the start period.

use std::time::Duration;

use super::handler::{ProbeResult, ProbeRunner};
use super::health::HealthCheck;
use super::prober::Prober;
use super::schedule::STARTUP_PERIOD;

/// The delay before the first early check. The delay doubles, so four checks fall into the first second.
const FIRST_DELAY: Duration = Duration::from_millis(50);

/// The early checks for one start of the work.
pub(super) struct EarlyChecks<'a> {
    election: &'a str,
    prober: Prober<'a>,
    delay: Duration,
    max_delay: Duration,
}

impl<'a> EarlyChecks<'a> {
    pub(super) fn new(check: &HealthCheck, probe_runner: &'a ProbeRunner) -> Self {
        // A request is cheap, but a command takes CPU time from the starting work.
        let max_delay = if check.shell_line().is_some() { Duration::MAX } else { STARTUP_PERIOD };
        Self {
            election: &probe_runner.election,
            prober: check.prober(probe_runner),
            delay: FIRST_DELAY,
            max_delay,
        }
    }

    /// Returns when a check has passed. After a cancellation, the next call goes on with the delay reached so far.
    pub(super) async fn wait_until_passed(&mut self) {
        loop {
            tokio::time::sleep(self.delay).await;
            self.delay = self.delay.saturating_mul(2).min(self.max_delay);
            let verdict = self.prober.attempt().await;
            tracing::debug!(
                election = self.election,
                verdict = verdict.as_str(),
                "checked the work's health early"
            );
            if matches!(verdict, ProbeResult::Passed) {
                return;
            }
        }
    }
}
