//! What others ask of an election's task: the desired state, resignations and verifications.
//!
//! They share one small allocation and one waker. A channel for each would take more memory than the rest of the driver,
//! and each would be polled at every wakeup.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::task::coop::cooperative;

use super::control::DesiredState;
use super::resigner::Resignation;
use super::verify::Caller;

/// The side of those who ask. Clones are the same inbox.
#[derive(Clone, Debug)]
pub(crate) struct Inbox(Arc<Mutex<InboxState>>);

/// The side of the task. Dropping it closes the inbox.
pub(crate) struct InboxReader(Inbox);

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
struct InboxState {
    desired: DesiredState,
    resignations: Vec<Resignation>,
    /// Those that wait for a round of verification to begin.
    callers: Vec<Caller>,
    /// Something was posted since the task last took the desired state.
    has_update: bool,
    /// The deferral has changed, and the task was not woken for that.
    has_quiet_defer: bool,
    /// The owner campaigns with limited waits, one right after the other. Only steering reads this.
    repeats_campaigns: bool,
    is_closed: bool,
    task: Option<Waker>,
}

/// How many resignations may wait. A further one is not needed: those that wait hand over as well.
const MAX_RESIGNATIONS: usize = 4;
/// How many callers may wait for a verification; further ones get `Unknown` at once. The HTTP server admits fewer.
const MAX_CALLERS: usize = 1024;

impl Inbox {
    /// Both sides.
    pub(crate) fn new() -> (Self, InboxReader) {
        let inbox = Self(Arc::new(Mutex::new(InboxState {
            desired: DesiredState::INITIAL,
            resignations: Vec::new(),
            callers: Vec::new(),
            has_update: false,
            has_quiet_defer: false,
            repeats_campaigns: false,
            is_closed: false,
            task: None,
        })));
        (inbox.clone(), InboxReader(inbox))
    }

    pub(crate) fn desired(&self) -> DesiredState {
        self.state().desired
    }

    /// Wakes the task even if the state stays the same.
    pub(crate) fn change_desired(&self, change: impl FnOnce(&mut DesiredState)) {
        self.post(|state| change(&mut state.desired));
    }

    pub(crate) fn wake(&self) {
        self.post(|_| ());
    }

    /// Changes the deferral, which the task applies before its next event.
    pub(crate) fn defer_quietly(&self, by: Duration) {
        let mut state = self.state();
        state.has_quiet_defer |= std::mem::replace(&mut state.desired.defer, by) != by;
    }

    pub(crate) fn repeats_campaigns(&self) -> bool {
        self.state().repeats_campaigns
    }

    pub(crate) fn set_repeats_campaigns(&self, repeats: bool) {
        self.state().repeats_campaigns = repeats;
    }

    pub(crate) fn add_resignation(&self, resignation: Resignation) {
        self.post(|state| {
            if state.resignations.len() < MAX_RESIGNATIONS {
                state.resignations.push(resignation);
            }
        });
    }

    /// Drops the caller if too many wait, or if the task has ended.
    pub(crate) fn add_caller(&self, caller: Caller) {
        self.post(|state| {
            if !state.is_closed && state.callers.len() < MAX_CALLERS {
                state.callers.push(caller);
            }
        });
    }

    pub(crate) fn take_callers(&self) -> Vec<Caller> {
        std::mem::take(&mut self.state().callers)
    }

    fn post(&self, change: impl FnOnce(&mut InboxState)) {
        let mut state = self.state();
        change(&mut state);
        state.has_update = true;
        let task = state.task.take();
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
    }

    fn state(&self) -> MutexGuard<'_, InboxState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl InboxReader {
    /// The desired state. [`Self::changed`] returns only after the next post.
    pub(crate) fn take_desired(&self) -> DesiredState {
        let mut state = self.0.state();
        state.has_update = false;
        state.desired
    }

    /// The deferral, if it has changed quietly.
    pub(crate) fn take_quiet_defer(&self) -> Option<Duration> {
        let mut state = self.0.state();
        std::mem::take(&mut state.has_quiet_defer).then_some(state.desired.defer)
    }

    pub(crate) fn take_resignations(&self) -> Vec<Resignation> {
        std::mem::take(&mut self.0.state().resignations)
    }

    /// Returns the desired state once anything has been posted. Dropping the future loses nothing.
    pub(crate) fn changed(&self) -> impl Future<Output = DesiredState> {
        // Cooperative, so that a flood of posts cannot keep other tasks from running.
        cooperative(poll_fn(|context| {
            let mut state = self.0.state();
            if std::mem::take(&mut state.has_update) {
                return Poll::Ready(state.desired);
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
        let mut state = self.0.state();
        state.is_closed = true;
        // Dropped without the lock: each wakes or frees a task.
        let abandoned = (state.task.take(), std::mem::take(&mut state.callers));
        drop(state);
        drop(abandoned);
    }
}
