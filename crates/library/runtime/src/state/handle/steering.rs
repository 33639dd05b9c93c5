//! Access to an election for the steering crate, which manages pauses, switchovers and history.

use std::ops::Deref;
use std::sync::Arc;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_work_contract::{WorkEvent, WorkResults};

use super::ElectionHandle;
use super::shared::latch_work_tried;
use crate::report::events::ElectionEvent;
use crate::report::history::{HistoryEntry, ProcessStart};
use crate::report::status::Pause;
use crate::state::view::{CountedChange, OtherClusterCandidates};

/// Publishes an election's pause and history. Cannot begin, extend or end a leadership.
#[derive(Clone)]
pub struct SteeringHandle(pub(super) ElectionHandle);

/// Gets every event of an election.
pub trait EventSink: Send + Sync {
    /// Receives an event. The election's state is locked during the call, so only forward the event.
    fn report(&self, election: SteeringHandle, event: ElectionEvent);
}

impl SteeringHandle {
    /// Sends all events from now on to this sink.
    pub fn report_events_to(&self, sink: Box<dyn EventSink>) {
        self.shared.steering.get_or_init(|| sink);
    }

    /// Sets the pause that the election's status reports. Returns whether the pause has changed.
    #[must_use]
    pub fn set_pause(&self, pause: Option<&Pause>) -> bool {
        let is_change = self.view().steering.pause.as_ref() != pause;
        if is_change {
            let now = clock::now();
            self.shared.update(|view| {
                latch_work_tried(view, now.at);
                view.steering.replace_pause(pause.cloned(), now.wall_us);
            });
        }
        is_change
    }

    /// Sets the start of this process, for the history.
    pub fn set_process_start(&self, started: ProcessStart) {
        self.shared.update(|view| view.steering.started = Some(started));
    }

    /// Sets the reported number of candidates in other clusters.
    pub fn set_other_clusters(&self, count: OtherClusterCandidates) {
        self.shared.update(|view| view.steering.other_clusters = count);
    }

    /// Sets the history that the election's status reports.
    pub fn set_history(&self, history: Vec<HistoryEntry>) {
        self.shared.update(|view| view.steering.history = history.into());
    }

    /// Sets the changes of leader that the metrics report.
    pub fn set_changes(&self, changes: Vec<CountedChange>) {
        self.shared.update(|view| view.steering.changes = changes);
    }

    /// Sets whether the leader runs in another cluster, which then reports the churn.
    pub fn set_passive(&self, is_passive: bool) {
        self.shared.update(|view| view.steering.is_passive = is_passive);
    }

    /// Records that the previous process of this container was killed while it led `term`.
    pub fn set_dead_predecessor(&self, term: Term) {
        self.shared.update(|view| view.steering.dead_predecessor = Some(term));
    }

    /// Returns and resets the results of the work since the last call.
    #[must_use]
    pub fn take_work_results(&self) -> WorkResults {
        self.shared.update(|view| {
            let results = view.work.results();
            view.work.apply(WorkEvent::ResultsCounted, clock::now().at);
            results
        })
    }

    /// Whether `self` and `other` refer to the same candidate.
    #[must_use]
    pub fn is_same_candidate(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }
}

impl Deref for SteeringHandle {
    type Target = ElectionHandle;

    fn deref(&self) -> &ElectionHandle {
        &self.0
    }
}
