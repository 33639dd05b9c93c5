//! Write access for the code that runs the work. Each call takes effect on the caller's thread, even if the
//! election's task hangs.

use std::io;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_host::clock;
use quorate_host::process_local::ProcessLocal;
use quorate_proto::{EndReason, Now, Term};
use quorate_work_contract::{StopDecision, WorkEvent};

use super::shared::latch_work_tried;
use super::{ElectionHandle, PromiseHandle};
use crate::control::cause_slot::EndCause;

static ANY_WORK_STUCK: ProcessLocal<AtomicBool> = ProcessLocal::new(AtomicBool::new(false));

/// Reports the status of a leader's work. This handle can shorten a leadership, but never extend it.
#[derive(Clone)]
pub struct WorkHandle(pub(super) ElectionHandle);

impl WorkHandle {
    /// Applies the event to the status of the work.
    pub fn report(&self, event: WorkEvent) {
        if matches!(event, WorkEvent::Stuck(true) | WorkEvent::Hung) {
            ANY_WORK_STUCK.with(|has| has.store(true, Ordering::Release));
        }
        let now = clock::now().at;
        let is_change = self.shared.update(|view| {
            latch_work_tried(view, now);
            view.work.apply(event, now)
        });
        if is_change {
            self.shared.notify_deadlines();
        }
    }

    /// Passes a cause for the end of `term`, which other code is ending or about to end.
    pub fn offer_cause(&self, term: Term, cause: impl Into<EndCause>) {
        if let Some(inbox) = self.shared.inbox.get() {
            inbox.offer_cause(Some(term), cause.into());
        }
    }

    /// Whether any work of this process has ever been stuck or has hung. If not, callers can skip checking
    /// thousands of elections.
    #[must_use]
    pub fn was_any_work_stuck() -> bool {
        ANY_WORK_STUCK.with(|has| has.load(Ordering::Acquire))
    }

    /// Decides whether work that cannot resume has to stop. If the soft deadline has passed, marks the
    /// leadership as ending, so that no later renewal lets the work continue.
    #[must_use]
    pub fn seal_past_soft_deadline(&self, now: Now) -> StopDecision {
        let (decision, unreported) = self.shared.update(|view| {
            let decision =
                view.claim.as_ref().map_or(StopDecision::GivenUp, |claim| claim.stop_decision(now.at));
            let has_run_out = decision == StopDecision::RanOut;
            (decision, has_run_out.then(|| self.shared.seal(view, now, EndReason::Lapsed)).flatten())
        });
        if decision == StopDecision::RanOut {
            self.shared.notify_deadlines();
        }
        self.shared.log_jeopardy(unreported, now.at);
        decision
    }

    /// Makes sure that this candidate's leases expire after a crash, and are not released by a later process.
    /// Call this before anything outside the container may rely on their deadlines. `cause` is logged.
    ///
    /// # Errors
    ///
    /// If a later process might still release a lease.
    pub fn forgo_crash_release(&self, cause: &str) -> io::Result<()> {
        self.shared.ballot_keeper.close(&self.candidate_info().election, cause)
    }

    /// The handle for promises to clients.
    #[must_use]
    pub fn promises(&self) -> PromiseHandle {
        PromiseHandle(self.0.clone())
    }

    /// Records that the process is shutting down: see [`is_ending`](crate::ElectionView::is_ending).
    pub fn drain(&self) {
        self.shared.update(|view| view.is_ending = true);
    }

    /// Notifies watchers and logs a warning, once, if the soft deadline has passed. Safe to call from any
    /// task at any time.
    pub fn report_jeopardy(&self, now: Now) {
        self.shared.report_jeopardy(now);
    }
}

impl Deref for WorkHandle {
    type Target = ElectionHandle;

    fn deref(&self) -> &ElectionHandle {
        &self.0
    }
}
