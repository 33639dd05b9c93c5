//! What the side of the work writes. Each call takes effect on the caller's thread, even if the election's task hangs.

use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_host::clock;
use quorate_host::process_local::ProcessLocal;
use quorate_proto::{EndReason, Now};
use quorate_work_contract::{StopDecision, WorkEvent};

use super::ElectionHandle;

static HAS_ANY_BEEN_STUCK: ProcessLocal<AtomicBool> = ProcessLocal::new(AtomicBool::new(false));

/// Reports on the work of an election. It can shorten a leadership, but never extend one.
#[derive(Clone)]
pub struct WorkHandle(pub(super) ElectionHandle);

impl WorkHandle {
    /// Applies the event to the status of the work.
    pub fn report(&self, event: WorkEvent) {
        if matches!(event, WorkEvent::Stuck(true)) {
            HAS_ANY_BEEN_STUCK.with(|has| has.store(true, Ordering::Release));
        }
        let now = clock::now().at;
        self.shared.remember_tried_work(&self.observations(), now);
        let is_news = self.shared.work().apply(event, now);
        if is_news {
            self.shared.notify_deadlines();
        }
    }

    /// Whether any work of this process has ever been stuck. Until then, thousands of elections need not be asked.
    #[must_use]
    pub fn has_any_been_stuck() -> bool {
        HAS_ANY_BEEN_STUCK.with(|has| has.load(Ordering::Acquire))
    }

    /// For work that cannot resume after a stop. Seals a claim that has passed `soft`, so that no later renewal ends
    /// the jeopardy.
    #[must_use]
    pub fn seal_past_soft(&self, now: Now) -> StopDecision {
        let mut observations = self.observations();
        let Some(claim) = self.claim() else { return StopDecision::GivenUp };
        let decision = claim.stop_decision(now.at);
        if decision == StopDecision::RanOut {
            self.shared.seal(&mut observations, *claim, now, EndReason::Lapsed);
            drop(observations);
            self.shared.notify_deadlines();
        }
        decision
    }

    /// Records that the process is ending: see [`ElectionHandle::is_ending`].
    pub fn drain(&self) {
        self.shared.draining.store(true, Ordering::Relaxed);
    }

    /// Reports to watchers and the log that `soft` has passed. Any task may call this, at any time and repeatedly.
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
