//! Schedules the probes of a manifest, and derives the work's readiness or failure from their results.
//!
//! The kubelet's first attempt comes at a random time within a period. This schedule never fails the work
//! sooner than the kubelet could. It probes more often until the work is ready, because no other replica
//! serves meanwhile.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_work_contract::{FailureCause, MAX_LIVENESS_WAIT, WorkState};
use tokio::sync::Notify;
use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

use super::handler::{ProbeResult, ProbeRules, ProbeRunner};
use super::lifecycle::Lifecycle;
use super::manifest::{Action, ContainerProbe};
use super::prober::{ProbePlan, Prober};
use super::unknown;

/// The time between two attempts while the work is starting: the shortest period that Kubernetes allows.
pub(super) const STARTUP_PERIOD: Duration = Duration::from_secs(1);
/// While the work starts, the period of an `exec` probe is this multiple of its run time, but at most the
/// configured period. That limits the CPU time which the probe takes from the work.
const EXEC_PERIOD_FACTOR: u32 = 5;
/// A refused connection is tried again after the time since the first attempt, divided by this number. So the
/// probe adds at most a quarter to the time that the work takes to listen.
const RETRY_DIVISOR: u32 = 4;
/// The shortest delay of such a retry, which limits them to about 20 for each start of the work.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(25);

/// A failed health check, probe or hook, because of which the work is stopped.
pub(in crate::command) struct ProbeFailure {
    pub(in crate::command) cause: FailureCause,
    pub(in crate::command) why: String,
    /// How long the work may take to stop after it has failed the probe (`terminationGracePeriodSeconds`).
    pub(in crate::command) grace_period: Option<Duration>,
}

impl Lifecycle {
    /// Runs `postStart` and the probes for newly started work. Reports changes of readiness, and calls
    /// `report_live` when the liveness probe first passes. Returns the first fatal failure.
    pub(in crate::command) async fn until_failure(
        &self,
        probe_runner: &ProbeRunner,
        is_on_trial: bool,
        report: impl Fn(WorkState),
        report_live: impl FnOnce(),
    ) -> ProbeFailure {
        let started_at = clock::now().at;
        for (action, fields) in self.actions_with_unknown_fields() {
            unknown::warn(&probe_runner.election, action, fields);
        }

        if let Some(hook) = &self.post_start
            && let Err(why) = probe_runner.post_start_hook(hook).await
        {
            let why = format!("the postStart hook failed: {why}");
            return ProbeFailure { cause: FailureCause::PostStartHook, why, grace_period: None };
        }

        if let Some(probe) = &self.startup
            && let Err(failure) =
                ProbeSchedule::after_initial_delay("startup", probe, probe_runner, started_at)
                    .await
                    .wait_until_started()
                    .await
        {
            return failure;
        }

        let regular_pass = Notify::new();
        let liveness = async {
            let Some(probe) = &self.liveness else { return pending().await };
            ProbeSchedule::after_initial_delay("liveness", probe, probe_runner, started_at)
                .await
                .wait_until_liveness_fails(&regular_pass)
                .await
        };

        let first_liveness_pass = async {
            let Some(probe) = self.liveness.as_ref().filter(|_| self.is_proven_by_liveness()) else {
                return pending().await;
            };
            tokio::select! {
                () = regular_pass.notified() => {}
                () = ProbeSchedule::new("early-liveness", probe, probe_runner).try_for_trial(), if is_on_trial => {}
            }
            report_live();
            pending::<Infallible>().await
        };

        let readiness = async {
            // Skip the initial delays of these probes, because their containers did not start with the work.
            for probe in &self.other_containers {
                ProbeSchedule::new("other-container", probe, probe_runner).wait_until_passed().await;
            }
            let Some(probe) = &self.readiness else {
                report(WorkState::Ready);
                return pending().await;
            };
            ProbeSchedule::after_initial_delay("readiness", probe, probe_runner, started_at)
                .await
                .monitor_readiness(&report)
                .await
        };

        tokio::select! {
            failure = liveness => failure,
            never = readiness => match never {},
            never = first_liveness_pass => match never {},
        }
    }
}

/// One probe, for one start of the work.
struct ProbeSchedule<'a> {
    kind: &'static str,
    probe: &'a ContainerProbe,
    election: &'a str,
    prober: Prober<'a>,
    /// Why the last attempt failed.
    why: String,
    has_logged_unknown: bool,
    /// When the initial delay ended.
    began_at: Moment,
}

impl<'a> ProbeSchedule<'a> {
    fn new(kind: &'static str, probe: &'a ContainerProbe, probe_runner: &'a ProbeRunner) -> Self {
        let plan = ProbePlan {
            action: probe.action.clone(),
            rules: ProbeRules::Kubelet,
            timeout: probe.timeout,
            failure_threshold: probe.failure_threshold,
        };
        let prober = Prober::new(plan, probe_runner);
        Self {
            kind,
            probe,
            election: &probe_runner.election,
            prober,
            why: String::new(),
            has_logged_unknown: false,
            began_at: clock::now().at,
        }
    }

    /// Waits for the end of the initial delay.
    async fn after_initial_delay(
        kind: &'static str,
        probe: &'a ContainerProbe,
        probe_runner: &'a ProbeRunner,
        started_at: Moment,
    ) -> Self {
        sleep(started_at.plus(probe.initial_delay).observer_elapsed(clock::now().at)).await;
        Self::new(kind, probe, probe_runner)
    }

    async fn wait_until_started(mut self) -> Result<(), ProbeFailure> {
        let allowance = self.probe.period.saturating_mul(self.probe.failure_threshold);
        loop {
            let pause = self.early_attempt().await;
            if self.prober.consecutive_successes() > 0 {
                return Ok(());
            }
            if self.prober.has_failed() && clock::now().at.observer_elapsed(self.began_at) >= allowance {
                return Err(self.failure(FailureCause::StartupProbe));
            }
            if self.passes_within(pause).await {
                return Ok(());
            }
        }
    }

    async fn wait_until_liveness_fails(mut self, pass: &Notify) -> ProbeFailure {
        let mut ticks = ticks(self.probe.period);
        // Consume the first tick, which comes at once, so that the first attempt waits for a full period.
        ticks.tick().await;
        while !self.prober.has_failed() {
            ticks.tick().await;
            self.attempt().await;
            if self.is_passing_or_unknown() {
                pass.notify_one();
            }
        }
        self.failure(FailureCause::LivenessProbe)
    }

    /// Tries the liveness probe as a startup probe is tried, and returns at its first pass. Failures have no
    /// effect, and the attempts end when the trial no longer waits for them.
    async fn try_for_trial(mut self) {
        while clock::now().at.observer_elapsed(self.began_at) < MAX_LIVENESS_WAIT {
            let pause = self.early_attempt().await;
            if self.is_passing_or_unknown() || self.passes_within(pause).await {
                return;
            }
        }
        tracing::warn!(
            election = self.election,
            why = self.why,
            waited_s = MAX_LIVENESS_WAIT.as_secs(),
            "the liveness probe has not passed yet: the trial no longer waits for it"
        );
        pending::<()>().await;
    }

    /// An unknown result counts as a pass, because the kubelet restarts no container for it.
    fn is_passing_or_unknown(&self) -> bool {
        self.prober.consecutive_successes() > 0 || self.has_logged_unknown
    }

    async fn wait_until_passed(&mut self) {
        loop {
            let pause = self.early_attempt().await;
            if self.prober.consecutive_successes() > 0 || self.passes_within(pause).await {
                return;
            }
        }
    }

    /// Makes one attempt while the work is starting. Returns the delay before the next attempt.
    async fn early_attempt(&mut self) -> Duration {
        let started_at = clock::now().at;
        self.attempt().await;
        let took = clock::now().at.observer_elapsed(started_at);
        let period = match self.probe.action {
            Action::Exec(_) => (took * EXEC_PERIOD_FACTOR).min(self.probe.period).max(STARTUP_PERIOD),
            _ => STARTUP_PERIOD,
        };
        period.saturating_sub(took)
    }

    /// Waits out the `pause` before the next regular attempt. While connections are refused, which the work
    /// cannot notice, makes extra attempts. Returns `true` as soon as one of them passes.
    async fn passes_within(&mut self, pause: Duration) -> bool {
        let next_regular = clock::now().at.plus(pause);
        loop {
            let now = clock::now().at;
            let remaining = next_regular.observer_elapsed(now);
            let delay = (now.observer_elapsed(self.began_at) / RETRY_DIVISOR).max(MIN_RETRY_DELAY);
            if !self.prober.was_refused() || delay >= remaining {
                sleep(remaining).await;
                return false;
            }
            sleep(delay).await;
            let verdict = self.prober.extra_attempt().await;
            tracing::debug!(
                election = self.election,
                probe = self.kind,
                verdict = verdict.as_str(),
                "retried a refused probe"
            );
            if matches!(verdict, ProbeResult::Passed) {
                return true;
            }
        }
    }

    async fn monitor_readiness(mut self, report: impl Fn(WorkState)) -> Infallible {
        self.wait_until_passed().await;
        let election = self.election;
        let mut ticks = ticks(self.probe.period);
        ticks.tick().await;
        let mut is_ready = false;
        loop {
            if !is_ready && self.prober.consecutive_successes() >= self.probe.success_threshold {
                is_ready = true;
                tracing::info!(election, "the work is ready");
                report(WorkState::Ready);
            } else if is_ready && self.prober.has_failed() {
                is_ready = false;
                tracing::warn!(
                    election,
                    why = self.why,
                    "the work fails its readiness probe, and gets no traffic"
                );
                report(WorkState::Unready);
            }
            ticks.tick().await;
            self.attempt().await;
        }
    }

    /// Makes one attempt. Logs a failure unless the previous attempt failed for the same reason.
    async fn attempt(&mut self) {
        let election = self.election;
        let probe = self.kind;
        let verdict = self.prober.attempt().await;
        let word = verdict.as_str();

        match verdict {
            ProbeResult::Passed => {}
            ProbeResult::Failed { why, .. } => {
                if self.prober.consecutive_failures() == 1 || why != self.why {
                    tracing::info!(election, probe, why, "a probe of the work failed");
                }
                self.why = why;
            }
            ProbeResult::Unknown(why) => {
                if !std::mem::replace(&mut self.has_logged_unknown, true) {
                    tracing::warn!(
                        election,
                        probe,
                        why,
                        "a probe of the work neither passes nor fails: check its command or its server"
                    );
                }
            }
        }

        tracing::debug!(
            election,
            probe,
            verdict = word,
            passed = self.prober.consecutive_successes(),
            failed = self.prober.consecutive_failures(),
            failure_threshold = self.probe.failure_threshold,
            "probed the work"
        );
    }

    fn failure(self, cause: FailureCause) -> ProbeFailure {
        let why = format!("the {} probe failed: {}", self.kind, self.why);
        ProbeFailure { cause, why, grace_period: self.probe.grace_period }
    }
}

fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
