//! An *activity* is something that goes on only while the candidate leads: the command of `exec`, the status
//! file, or the publishers in Kubernetes.
//!
//! Promise: an activity reports "closed" only when nothing acts for the term any more, and the lease is
//! released only after that. An activity keeps its deadlines without the election's task.

pub mod thread;

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::{EndReason, Term};
use tokio::sync::oneshot;

/// How long `quorate` still waits, even after the drain timeout, for killed processes to exit and for the
/// status file and Kubernetes objects to stop showing it as leader.
pub const CLOSE_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The kinds of things that are active only while the candidate leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActivityKind {
    /// The command of `exec`.
    Command,
    /// The status file.
    StatusFile,
    /// A status file whose deadline has passed during the leadership.
    LapsedStatusFile,
    /// The objects that show the leader in Kubernetes.
    Kubernetes,
}

/// Something that is started (opened) when the candidate becomes leader, and stopped (closed) when the
/// leadership ends.
pub trait Activity: Send + 'static {
    /// What this activity starts and stops, such as the command or the status file.
    fn kind(&self) -> ActivityKind;

    /// Starts the activity, because the candidate now leads in `term`. Must not block.
    fn open(&mut self, term: Term);

    /// Begins to stop the activity. The future completes when nothing that the activity has started still
    /// acts for the term. An activity that only publishes the leader applies its own timeout. If an activity
    /// cannot prove that its work has stopped, the future stays pending, and the lease expires instead of
    /// being released.
    fn close(&mut self, reason: EndReason) -> BoxFuture<'static, ()>;
}

/// A message that starts or stops an activity which runs in its own thread.
pub enum Transition {
    /// The candidate leads in this term.
    Open(Term),
    /// The leadership ends. The recipient confirms through the sender once its activity has stopped.
    Close(EndReason, oneshot::Sender<()>),
}

/// Completes when an activity confirms that it has stopped. Stays pending if the activity's
/// thread exits without confirming, because the work may still run.
async fn wait_for_confirmation(done: oneshot::Receiver<()>) {
    if done.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The capacity of a channel for `Transition`s. The election waits for the confirmation of a `Close`
/// before it sends the next `Open`, so at most two messages are queued.
pub const TRANSITION_QUEUE_CAPACITY: usize = 2;

/// Creates the election's handle for an activity that runs in its own thread. `send` passes a transition to
/// the thread, and may fail only if the thread has exited or hangs. Closing the activity waits for at most
/// `close_timeout`.
pub fn threaded_activity(
    kind: ActivityKind,
    send: impl FnMut(Transition) + Send + 'static,
    close_timeout: Option<Duration>,
) -> Box<dyn Activity> {
    Box::new(ThreadedActivity { kind, send, close_timeout })
}

struct ThreadedActivity<S> {
    kind: ActivityKind,
    send: S,
    close_timeout: Option<Duration>,
}

impl<S: FnMut(Transition) + Send + 'static> Activity for ThreadedActivity<S> {
    fn kind(&self) -> ActivityKind {
        self.kind
    }

    fn open(&mut self, term: Term) {
        (self.send)(Transition::Open(term));
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<'static, ()> {
        let (done, is_closed) = oneshot::channel();
        (self.send)(Transition::Close(reason, done));
        match self.close_timeout {
            Some(limit) => Box::pin(async move { drop(tokio::time::timeout(limit, is_closed).await) }),
            None => Box::pin(wait_for_confirmation(is_closed)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

    use futures_util::FutureExt;
    use tokio::sync::mpsc;

    use super::*;

    fn is_ready(pending: &mut BoxFuture<'_, ()>) -> bool {
        pending.now_or_never().is_some()
    }

    #[test]
    fn close_stays_pending_if_activity_thread_died() {
        let (transitions, receiver) = mpsc::channel(TRANSITION_QUEUE_CAPACITY);
        let mut remote = threaded_activity(
            ActivityKind::Command,
            move |transition| drop(transitions.try_send(transition)),
            None,
        );
        drop(receiver);
        assert!(!is_ready(&mut remote.close(EndReason::Resigned)));
        let (transitions, mut receiver) = mpsc::channel(TRANSITION_QUEUE_CAPACITY);
        let mut remote = threaded_activity(
            ActivityKind::Command,
            move |transition| drop(transitions.try_send(transition)),
            None,
        );
        let mut stopping = remote.close(EndReason::Resigned);
        drop(receiver.try_recv().unwrap());
        assert!(!is_ready(&mut stopping), "dropped is not done");
    }
}
