//! Checks the health of new work between the regular checks, so that the work gets ready soon after its
//! start.
//!
//! Promise: an early check never counts as a failure, and never ends the start period.

use std::time::Duration;

use quorate_host::clock;

use super::handler::{ProbeResult, ProbeRunner};
use super::health::{EarlyCheckMode, HealthCheck, Probe};
use super::prober::Prober;
use super::schedule::STARTUP_PERIOD;

/// The delay before the first early check. The delay doubles, so four checks fall into the first second.
const FIRST_DELAY: Duration = Duration::from_millis(50);
/// The delay grows up to this multiple of a command's run time, so that the command runs for a sixth of the
/// time.
const MAX_DELAY_RUN_TIMES: u32 = 5;

/// The early checks for one start of the work.
pub(super) struct EarlyChecks<'a> {
    election: &'a str,
    check: &'a HealthCheck,
    prober: Prober<'a>,
    delay: Duration,
}

impl<'a> EarlyChecks<'a> {
    pub(super) fn new(check: &'a HealthCheck, probe_runner: &'a ProbeRunner) -> Self {
        Self {
            election: &probe_runner.election,
            check,
            prober: check.prober(probe_runner),
            delay: FIRST_DELAY,
        }
    }

    /// Returns when a check has passed. After a cancellation, the next call goes on with the delay reached so
    /// far.
    pub(super) async fn wait_until_passed(&mut self, wait_for_turn: &impl AsyncFn()) {
        loop {
            tokio::time::sleep(self.delay).await;
            if self.check.early_checks == EarlyCheckMode::InTurns {
                wait_for_turn().await;
            }

            // Double the delay first, because a check that is cancelled has no known run time.
            self.delay = self.delay.saturating_mul(2).min(max_delay(&self.check.probe, Duration::MAX));
            let started_at = clock::now().at;
            let verdict = self.prober.attempt().await;
            let run_time = clock::now().at.observer_elapsed(started_at);
            self.delay = self.delay.min(max_delay(&self.check.probe, run_time));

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

/// The longest delay after a check that took `run_time`. A request is cheap, but a command takes CPU time
/// from the starting work.
fn max_delay(probe: &Probe, run_time: Duration) -> Duration {
    match probe {
        Probe::Command(_) => run_time.saturating_mul(MAX_DELAY_RUN_TIMES).max(STARTUP_PERIOD),
        Probe::Http(_) | Probe::Tcp(_) | Probe::Request(_) => STARTUP_PERIOD,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_command_is_checked_less_often() {
        let after = |ms| max_delay(&Probe::Command(String::new()), Duration::from_millis(ms)).as_millis();
        assert_eq!([10, 200, 700].map(after), [1000, 1000, 3500]);
    }
}
