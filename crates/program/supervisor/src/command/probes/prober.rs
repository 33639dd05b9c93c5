//! Makes the attempts of one probe or health check, and counts their results. The caller schedules the
//! attempts, and writes the log.

use std::time::Duration;

use quorate_work_contract::FailureDetail;

use super::handler::{ProbeResult, ProbeRules, ProbeRunner};
use super::manifest::Action;

pub(super) struct ProbePlan {
    pub(super) action: Action,
    pub(super) rules: ProbeRules,
    pub(super) timeout: Duration,
    pub(super) failure_threshold: u32,
}

/// One probe or health check, for one start of the work.
pub(super) struct Prober<'a> {
    plan: ProbePlan,
    probe_runner: &'a ProbeRunner,
    /// The numbers of consecutive passed and failed attempts. At least one of the two counters is 0.
    consecutive_successes: u32,
    consecutive_failures: u32,
    was_refused: bool,
}

impl<'a> Prober<'a> {
    pub(super) fn new(plan: ProbePlan, probe_runner: &'a ProbeRunner) -> Self {
        Self { plan, probe_runner, consecutive_successes: 0, consecutive_failures: 0, was_refused: false }
    }

    pub(super) async fn attempt(&mut self) -> ProbeResult {
        let verdict = self.probe_runner.probe(&self.plan.action, self.plan.rules, self.plan.timeout).await;
        self.was_refused =
            matches!(verdict, ProbeResult::Failed { detail: Some(FailureDetail::Refused), .. });
        match verdict {
            ProbeResult::Passed => {
                (self.consecutive_successes, self.consecutive_failures) =
                    (self.consecutive_successes.saturating_add(1), 0);
            }
            ProbeResult::Failed { .. } => {
                (self.consecutive_successes, self.consecutive_failures) =
                    (0, self.consecutive_failures.saturating_add(1));
            }
            ProbeResult::Unknown(_) => {}
        }
        verdict
    }

    /// Makes an attempt that counts only if it passes.
    pub(super) async fn extra_attempt(&mut self) -> ProbeResult {
        let failures = self.consecutive_failures;
        let verdict = self.attempt().await;
        self.consecutive_failures = self.consecutive_failures.min(failures);
        verdict
    }

    /// Whether the connection of the last attempt was refused.
    pub(super) fn was_refused(&self) -> bool {
        self.was_refused
    }

    pub(super) fn reset_failures(&mut self) {
        self.consecutive_failures = 0;
    }

    pub(super) fn consecutive_successes(&self) -> u32 {
        self.consecutive_successes
    }

    pub(super) fn consecutive_failures(&self) -> u32 {
        self.consecutive_failures
    }

    pub(super) fn has_failed(&self) -> bool {
        self.consecutive_failures >= self.plan.failure_threshold
    }
}
