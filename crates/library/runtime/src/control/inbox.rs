//! Requests to an election's task: the desired state, resignations and verifications, and the cause of each request
//! that ends a leadership.
//!
//! All kinds share one small allocation and one waker. Separate channels would take more memory than
//! the rest of the driver, and would all be polled at every wakeup.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_proto::Term;
use tokio::task::coop::cooperative;

use super::cause_slot::{CauseSlot, EndCause};
use super::resigner::Resignation;
use super::verify::VerifyRequest;
use super::{Absence, DesiredState};
use crate::report::history::Cause;

/// Sends requests to an election's task. Clones share the inbox.
#[derive(Clone, Debug)]
pub(crate) struct Inbox(Arc<Mutex<InboxState>>);

/// The receiving end of an [`Inbox`], owned by the election's task. Dropping the reader closes the inbox.
pub(crate) struct InboxReader(Inbox);

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
struct InboxState {
    desired: DesiredState,
    /// See [`super::CandidateControl::set_absence`].
    absence: Option<Absence>,
    resignations: Vec<Resignation>,
    causes: CauseSlot,
    /// The callers that wait for the next round of verification.
    callers: Vec<VerifyRequest>,
    /// Something was posted since the task last took the desired state.
    has_update: bool,
    /// Whether `desired.defer` has changed without waking the task.
    has_defer_update: bool,
    /// Whether the application runs campaigns with a timeout back to back. Only the steering crate reads this
    /// flag.
    repeats_campaigns: bool,
    /// See [`super::CandidateControl::expect_release`].
    expects_release: bool,
    is_closed: bool,
    task: Option<Waker>,
}

impl InboxState {
    /// The state on which the election's task acts.
    fn effective(&self) -> DesiredState {
        DesiredState { campaign: self.desired.campaign && self.absence.is_none(), ..self.desired }
    }
}

/// How many resignations may be queued. More are dropped, because the queued requests already cause a
/// handover.
const MAX_RESIGNATIONS: usize = 4;
/// How many callers may wait for a verification. Further callers get `Unknown` at once. The HTTP server's own
/// limit is lower.
const MAX_VERIFY_REQUESTS: usize = 1024;

impl Inbox {
    pub(crate) fn new() -> (Self, InboxReader) {
        let inbox = Self(Arc::new(Mutex::new(InboxState {
            desired: DesiredState::INITIAL,
            absence: None,
            resignations: Vec::new(),
            causes: CauseSlot::default(),
            callers: Vec::new(),
            has_update: false,
            has_defer_update: false,
            repeats_campaigns: false,
            expects_release: false,
            is_closed: false,
            task: None,
        })));
        (inbox.clone(), InboxReader(inbox))
    }

    pub(crate) fn desired(&self) -> DesiredState {
        self.0.lock().desired
    }

    /// Updates the desired state, and wakes the task even if nothing has changed.
    pub(crate) fn change_desired(&self, change: impl FnOnce(&mut DesiredState)) {
        self.post(|state| change(&mut state.desired));
    }

    /// Like [`Self::change_desired`], for a change that ends `term`, or else any leadership.
    pub(crate) fn request_end(
        &self,
        term: Option<Term>,
        cause: EndCause,
        change: impl FnOnce(&mut DesiredState),
    ) {
        self.post(|state| {
            // A late request must not end the next leadership.
            if !term.is_some_and(|term| state.causes.leads_other_than(term)) {
                state.causes.offer(term, cause);
                change(&mut state.desired);
            }
        });
    }

    /// Passes a cause for the end of `term`, or else of any leadership, without requesting that end.
    pub(crate) fn offer_cause(&self, term: Option<Term>, cause: EndCause) {
        self.0.lock().causes.offer(term, cause);
    }

    pub(crate) fn cause_of(&self, term: Term) -> Option<Cause> {
        self.0.lock().causes.cause_of(term)
    }

    pub(crate) fn latest_cause(&self) -> Option<Cause> {
        self.0.lock().causes.latest()
    }

    pub(crate) fn absence(&self) -> Option<Absence> {
        self.0.lock().absence
    }

    pub(crate) fn set_absence(&self, absence: Option<Absence>) {
        self.post(|state| {
            if let Some(absence) = absence {
                state.causes.offer(None, absence.cause().into());
            }
            state.absence = absence;
        });
    }

    pub(crate) fn wake(&self) {
        self.post(|_| ());
    }

    /// Sets `desired.defer` without waking the task. The task applies the value before its next event.
    pub(crate) fn set_defer_without_wake(&self, by: Duration) {
        let mut state = self.0.lock();
        state.has_defer_update |= std::mem::replace(&mut state.desired.defer, by) != by;
    }

    /// Forgets the requests to end earlier leaderships, and their causes.
    pub(crate) fn begin_term(&self, term: Term) {
        let mut state = self.0.lock();
        state.desired.resign_through_term = 0;
        let is_end_requested = !state.effective().campaign || !state.resignations.is_empty();
        state.causes.begin(term, is_end_requested);
    }

    /// Returns the cause of the leadership that ends now.
    pub(crate) fn end_term(&self) -> Option<EndCause> {
        self.0.lock().causes.end()
    }

    pub(crate) fn repeats_campaigns(&self) -> bool {
        self.0.lock().repeats_campaigns
    }

    pub(crate) fn set_repeats_campaigns(&self, repeats: bool) {
        self.0.lock().repeats_campaigns = repeats;
    }

    pub(crate) fn expects_release(&self) -> bool {
        self.0.lock().expects_release
    }

    pub(crate) fn expect_release(&self) {
        self.0.lock().expects_release = true;
    }

    pub(crate) fn add_resignation(&self, resignation: Resignation, term: Option<Term>, cause: Cause) {
        self.post(|state| {
            state.causes.offer(term, cause.into());
            if state.resignations.len() < MAX_RESIGNATIONS {
                state.resignations.push(resignation);
            }
        });
    }

    /// Queues a request for verification. Drops the request if the queue is full or the task has ended.
    pub(crate) fn add_verify_request(&self, caller: VerifyRequest) {
        self.post(|state| {
            if !state.is_closed && state.callers.len() < MAX_VERIFY_REQUESTS {
                state.callers.push(caller);
            }
        });
    }

    pub(crate) fn take_verify_requests(&self) -> Vec<VerifyRequest> {
        std::mem::take(&mut self.0.lock().callers)
    }

    fn post(&self, change: impl FnOnce(&mut InboxState)) {
        let mut state = self.0.lock();
        change(&mut state);
        state.has_update = true;
        let task = state.task.take();
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
    }
}

impl InboxReader {
    /// Returns the desired state and marks it as seen, so that [`Self::changed`] waits for the next update.
    pub(crate) fn take_desired(&self) -> DesiredState {
        let mut state = self.0.0.lock();
        state.has_update = false;
        state.effective()
    }

    /// Returns `desired.defer` if [`Inbox::set_defer_without_wake`] has changed it since the last call.
    pub(crate) fn take_defer_update(&self) -> Option<Duration> {
        let mut state = self.0.0.lock();
        std::mem::take(&mut state.has_defer_update).then_some(state.desired.defer)
    }

    pub(crate) fn take_resignations(&self) -> Vec<Resignation> {
        std::mem::take(&mut self.0.0.lock().resignations)
    }

    /// Waits until any request has been posted, and returns the desired state. Cancel-safe.
    pub(crate) fn changed(&self) -> impl Future<Output = DesiredState> {
        // Cooperative, so that a flood of posts cannot keep other tasks from running.
        cooperative(poll_fn(|context| {
            let mut state = self.0.0.lock();
            if std::mem::take(&mut state.has_update) {
                return Poll::Ready(state.effective());
            }
            if !state.task.as_ref().is_some_and(|task| task.will_wake(context.waker())) {
                state.task = Some(context.waker().clone());
            }
            Poll::Pending
        }))
    }
}

impl Drop for InboxReader {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        state.is_closed = true;
        // Drop the waker and the callers after unlocking, because dropping them may wake or free a task.
        let abandoned = (state.task.take(), std::mem::take(&mut state.callers));
        drop(state);
        drop(abandoned);
    }
}
