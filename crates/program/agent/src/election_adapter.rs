//! Connects the supervisor with elections of the runtime. Neither crate knows the other.
//!
//! Promise: each call goes straight to the election's shared state, on the caller's thread. The supervisor
//! reads the same term and deadlines that the election publishes, and never waits for the election's task.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use quorate_host::clock;
use quorate_proto::{Cooldown, Moment, Now};
use quorate_redis::{object_name, without_slot};
use quorate_runtime::{
    CandidateControl, Cause, Claim, CooldownCause, ElectionHandle, FailureCause, MetricEvent, MetricsSink,
    Resigner, StopDecision, WorkEnd, WorkEvent, WorkHandle, WorkState,
};
use quorate_steering::{Directory, Node, RevisionStanding, RevisionStatus};
use quorate_supervisor::command::runner::{Acquire, CommandPlan, NotElectedReason, Report};
use quorate_supervisor::command::worker_health::WorkerElections;
use quorate_supervisor::command::{Election, Leadership, LeaseName};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::exec::acquire::{self, Contender};
use crate::exec::{Starter, reads_history_first};

/// An election of this process, as the supervisor's [`Election`].
pub struct LocalElection {
    pub(crate) handle: WorkHandle,
    pub(crate) resigner: Resigner,
    pub(crate) control: CandidateControl,
    pub(crate) node: Node,
    /// The runtime that owns the connections to the voters.
    pub(crate) runtime: Handle,
    pub(crate) metrics_sink: Arc<dyn MetricsSink>,
    pub(crate) is_in_pod: bool,
    pub(crate) starter: Starter,
    pub(crate) revision: watch::Receiver<Option<RevisionStatus>>,
}

/// The term and lease deadlines of a [`LocalElection`], as the supervisor's [`Leadership`].
pub(crate) struct LocalLeadership {
    pub(crate) handle: WorkHandle,
    /// The index of the slot; 0 without `--limit`.
    pub(crate) slot: usize,
}

/// All elections of this process, as the supervisor's [`WorkerElections`].
pub(crate) struct AllElections(pub(crate) Directory);

impl LocalElection {
    pub(crate) fn contender(&self) -> Contender {
        Contender {
            handle: ElectionHandle::clone(&self.handle),
            control: self.control.clone(),
            node: self.node.clone(),
            runtime: self.runtime.clone(),
            starter: self.starter,
        }
    }

    /// Records that the election runs this command. To be called before the election begins.
    pub(crate) fn register_command(&self, plan: &CommandPlan) {
        self.handle.report(WorkEvent::CommandExpected);
        if reads_history_first(self.starter, plan.rules.acquire) {
            self.control.stop_campaigning(Cause::Resigned);
        }
        plan.initial_reports().for_each(|report| self.report(report));
    }

    /// Why the supervisor hands over, by what it has reported about the command of this term.
    fn cause_of_handover(&self, has_failed: bool) -> Cause {
        let work = self.handle.view().work;
        let term = self.handle.claim().map(|claim| claim.term);
        if has_failed {
            term.and_then(|term| work.failure(term)).unwrap_or(FailureCause::Other).into()
        } else if term.is_some_and(|term| work.run_result(term).exit_code == Some(0)) {
            Cause::Exited
        } else {
            Cause::Resigned
        }
    }
}

impl Election for LocalElection {
    fn leadership(&self) -> Arc<dyn Leadership> {
        Arc::new(LocalLeadership { handle: self.handle.clone(), slot: 0 })
    }

    /// Passes the supervisor's report about the command on to the election's status, readiness, metrics and
    /// history.
    fn report(&self, report: Report) {
        let Self {
            handle,
            resigner,
            control,
            metrics_sink,
            node: _,
            runtime: _,
            is_in_pod,
            starter: _,
            revision: _,
        } = self;
        match report {
            Report::Preparing(is_preparing) => {
                handle.report(WorkEvent::Preparing(is_preparing));
                if is_preparing { control.stop_campaigning(Cause::Resigned) } else { control.campaign() }
            }
            Report::HandOver { pause, has_failed, backoffs: _ } => {
                if has_failed {
                    if let Some(claim) = handle.claim() {
                        handle.report(WorkEvent::State(claim.term, WorkState::Failed));
                    }
                    handle.report(WorkEvent::RetryAt(clock::now().at.plus(pause)));
                }
                let cause = if has_failed { CooldownCause::WorkFailed } else { CooldownCause::CommandEnded };
                handle.report(WorkEvent::Cooldown(cause));
                resigner.resign(Cooldown::For(pause), self.cause_of_handover(has_failed));
            }
            Report::StartAllowance(time) => handle.report(WorkEvent::StartAllowance(time)),
            Report::Work(term, state) => handle.report(WorkEvent::State(term, state)),
            Report::LivenessPassed(term) => handle.report(WorkEvent::LivenessPassed(term)),
            Report::Unhealthy(term, cause) => handle.report(WorkEvent::Failed(term, cause)),
            Report::RanOut(term) => resigner.ran_out(term),
            Report::Ended { term, how, code, has_failed } => {
                metrics_sink.record(MetricEvent::WorkEnded(how));
                if has_failed {
                    metrics_sink.record(MetricEvent::WorkFailed { code });
                }
                match (term, has_failed) {
                    (Some(term), true) => handle.report(WorkEvent::Crashed(term, code)),
                    (Some(term), false) => handle.report(WorkEvent::State(term, WorkState::Stopped)),
                    (None, true) => handle.report(WorkEvent::StandbyCrashed(code)),
                    (None, false) => {}
                }
                if code == 0 {
                    handle.report(WorkEvent::Tried);
                }
            }
            Report::Restarting(term, cut_off) => {
                metrics_sink.record(MetricEvent::WorkEnded(WorkEnd::Exited));
                handle.report(WorkEvent::Restarting(term, cut_off));
            }
            Report::Result(term, result) => handle.report(WorkEvent::Result(term, result)),
            // The kubelet kills a pod that is slow to stop, which is no failure.
            Report::KilledFromOutside(..) if *is_in_pod => {}
            // systemd stops a unit after an OOM kill in it, so the shutdown may be only the consequence.
            Report::KilledFromOutside(term, code) => {
                handle.offer_cause(term, Cause::from(FailureCause::Exit { code }));
            }
            Report::JobEnded(term, end) => handle.report(WorkEvent::JobEnded(term, end)),
        }
    }

    fn is_on_trial(&self) -> bool {
        self.revision.borrow().as_ref().is_some_and(|status| status.standing != RevisionStanding::Proven)
    }

    fn acquire_failure(
        &self,
        acquire: Acquire,
        hold_at_least: Duration,
    ) -> LocalBoxFuture<'static, NotElectedReason> {
        Box::pin(acquire::wait_for_acquire_failure(acquire, hold_at_least, vec![self.contender()]))
    }
}

impl Leadership for LocalLeadership {
    fn election(&self) -> &str {
        &self.handle.candidate_info().election
    }

    fn lease_name(&self) -> LeaseName {
        LeaseName {
            election: without_slot(self.election()).to_owned(),
            slot: self.slot,
            label: object_name(self.election()).into_owned(),
        }
    }

    fn claim(&self) -> Option<Claim> {
        self.handle.claim().as_deref().copied()
    }

    fn seal_past_soft_deadline(&self, now: Now) -> StopDecision {
        self.handle.seal_past_soft_deadline(now)
    }

    fn deadline_changes(&self) -> watch::Receiver<()> {
        self.handle.deadline_changes()
    }
}

impl WorkerElections for AllElections {
    fn name(&self) -> &str {
        &self.0.candidate_info().election
    }

    fn leads_any(&self, now: Moment) -> bool {
        self.0.all().iter().any(|entry| entry.handle.holds(now))
    }

    fn set_worker_failure(&self, failure: Option<FailureCause>) {
        self.0.set_worker_failure(failure);
    }
}
