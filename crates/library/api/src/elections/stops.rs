//! Tells the program to stop leading an election of a set.
//!
//! Promise: each leadership gets at most one [`Assignment::Stop`]. The election's task sends it. If that task
//! is delayed when the lease lapses, the task that waits in [`Elections::next`](super::Elections::next) sends
//! it, by a timer of its own.

use std::convert::Infallible;
use std::future::pending;
use std::sync::{Arc, Once, Weak};
use std::thread;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::Cause;
use tokio::runtime::{self, Handle};
use tokio_util::sync::CancellationToken;

use super::Assignment;
use super::worker::{AssignmentSender, Message};
use crate::election::SharedElection;
use crate::leadership::Leadership;
use crate::leadership_slot::SlotState;

/// The shortest time between two checks of the deadlines. Each check reads all leaderships, so nearby
/// deadlines share a check. The interval is small compared with the time that work has to stop.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Sends the `Stop` assignment of one leadership. The election's task owns the sender, which does not keep
/// the lease from being released.
pub(super) struct StopSender {
    pub(super) inner: Arc<SharedElection>,
    pub(super) term: Term,
    assignments: AssignmentSender,
    sent: Once,
}

/// Watches the deadlines of the leaderships that the program has received, and sends each `Stop` on time.
pub(super) struct StopTimer {
    senders: Vec<Weak<StopSender>>,
    /// When to check next: the earliest deadline at the last check. Renewals and heartbeats only move
    /// deadlines later, so none is missed.
    next_check: Option<Moment>,
    runtime: runtime::Id,
    /// The fallback timer thread: when it wakes, and the token that it then cancels.
    timer_thread: Option<(Moment, CancellationToken)>,
}

impl StopSender {
    pub(super) fn new(leadership: &Leadership, assignments: AssignmentSender) -> Self {
        Self { inner: leadership.inner(), term: leadership.term(), assignments, sent: Once::new() }
    }

    /// Sends the `Stop` assignment and returns true, unless the program has ended the leadership by itself.
    pub(super) fn report(&self, reason: EndReason) -> bool {
        let is_own_end = matches!(
            self.inner.control.cause_of(self.term),
            Some(Cause::Resigned | Cause::Error | Cause::Shutdown)
        );
        let must_report = reason != EndReason::Resigned || !is_own_end;
        if must_report {
            self.send(reason);
        }
        must_report
    }

    pub(super) fn send(&self, reason: EndReason) {
        self.sent.call_once(|| {
            let election = self.inner.handle.candidate_info().election.clone();
            let stop = Assignment::Stop { election, term: self.term, reason };
            // The program may have dropped the receiver.
            let _ = self.assignments.send(Message::Other(Ok(stop)));
        });
    }

    /// Returns the work's deadline, or reports that the work must stop.
    fn check(&self) -> Option<Moment> {
        // Skip a leadership that is already ending: the next campaign may have begun, and `work_deadline`
        // would stop that campaign.
        let is_working = matches!(self.inner.slot.state(), SlotState::Held { ending: None, .. });
        let deadline = if is_working { self.inner.work_deadline(self.term) } else { None };
        if let SlotState::Held { term, ending: Some(reason) } = self.inner.slot.state()
            && term == self.term
        {
            self.report(reason);
            return None;
        }
        deadline
    }
}

impl StopTimer {
    /// Creates the timer. Must be called within the tokio runtime that runs the elections.
    pub(super) fn new() -> Self {
        Self { senders: Vec::new(), next_check: None, runtime: Handle::current().id(), timer_thread: None }
    }

    pub(super) fn watch(&mut self, sender: Weak<StopSender>) {
        if let Some(deadline) = sender.upgrade().and_then(|sender| sender.check()) {
            self.next_check = Some(self.next_check.map_or(deadline, |next| next.earliest(deadline)));
            self.senders.push(sender);
        }
    }

    /// Sends each `Stop` assignment when it is due. Dropping the future loses nothing.
    pub(super) async fn run(&mut self) -> Infallible {
        while let Some(next) = self.next_check {
            self.sleep_until(next).await;
            self.next_check = None;
            for sender in std::mem::take(&mut self.senders) {
                self.watch(sender);
            }
        }
        pending().await
    }

    /// Sleeps until `due`. Only the runtime of the elections is known to have timers. On any other executor a
    /// thread sleeps instead.
    async fn sleep_until(&mut self, due: Moment) {
        let left = due.observer_elapsed(clock::now().at);
        if left.is_zero() {
            return;
        }
        let left = left.max(MIN_CHECK_INTERVAL);
        if Handle::try_current().is_ok_and(|current| current.id() == self.runtime) {
            return tokio::time::sleep(left).await;
        }
        self.timer_thread.take_if(|(ends, _)| due.plus(MIN_CHECK_INTERVAL).is_before(*ends));
        let (_, ended) = self.timer_thread.get_or_insert_with(|| {
            let ended = CancellationToken::new();
            let ending = ended.clone();
            // If the thread cannot be spawned, only the election's task sends the stop.
            let _ = thread::Builder::new().spawn(move || {
                thread::sleep(left);
                ending.cancel();
            });
            (due, ended)
        });
        ended.cancelled().await;
        self.timer_thread = None;
    }
}
