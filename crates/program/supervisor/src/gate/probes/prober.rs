//! Makes the attempts of one probe or health check, and counts their results. The caller schedules the
//! attempts, and writes the log.

use std::time::Duration;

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
    handlers: &'a ProbeRunner,
    /// The numbers of consecutive passed and failed attempts. At least one of the two counters is 0.
    passed: u32,
    failed: u32,
}

impl<'a> Prober<'a> {
    pub(super) fn new(plan: ProbePlan, handlers: &'a ProbeRunner) -> Self {
        Self { plan, handlers, passed: 0, failed: 0 }
    }

    pub(super) async fn attempt(&mut self) -> ProbeResult {
        let verdict = self.handlers.probe(&self.plan.action, self.plan.rules, self.plan.timeout).await;
        match verdict {
            ProbeResult::Passed => (self.passed, self.failed) = (self.passed.saturating_add(1), 0),
            ProbeResult::Failed(_) => (self.passed, self.failed) = (0, self.failed.saturating_add(1)),
            ProbeResult::Unknown(_) => {}
        }
        verdict
    }

    pub(super) fn reset_failures(&mut self) {
        self.failed = 0;
    }

    pub(super) fn passed(&self) -> u32 {
        self.passed
    }

    pub(super) fn failed(&self) -> u32 {
        self.failed
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failed >= self.plan.failure_threshold
    }
}
