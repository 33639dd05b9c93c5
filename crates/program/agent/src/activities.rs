//! Opens and closes all activities of an election, and limits how long they can delay the release of the lease.
//!
//! Promise: once the work has ended or was killed, no activity holds the lease for longer than the drain timeout. An
//! activity that is still open then is *stuck*: the lease is neither renewed nor released, so it expires (protocol.md
//! rule 10). Until the activity has closed, the candidate does not campaign and `/livez` fails.
//!
//! Processes that Quorate lacks the permission to kill may still be working, so the lease is kept while they
//! run.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Term, whole_ms};
use quorate_runtime::{BoxFuture, Cause, Claim, Work, WorkEvent, WorkHandle};
use quorate_supervisor::activity::{Activity, ActivityKind, CLOSE_GRACE_PERIOD};
use quorate_supervisor::command::kill_timer;
use quorate_supervisor::processes;
use tokio::time::timeout;

/// Everything that starts and stops with a candidate's leadership: its command, status file and Kubernetes
/// objects.
pub(crate) struct Activities {
    pub(crate) all: Vec<Box<dyn Activity>>,
    /// The election's handle for the leadership that the command and the published state follow.
    pub(crate) handle: WorkHandle,
    /// How long stopping the command and withdrawing the published leadership may take.
    pub(crate) drain_timeout: Duration,
    /// How long a worker may still act after the status file has stopped saying `leader`.
    pub(crate) status_file_promise: Option<Duration>,
}

impl Work for Activities {
    fn prepare(&mut self, claim: &Claim) {
        // The watchdog's own task tries again, and ends the process if that fails, too.
        let _ = kill_timer::arm_watchdog(claim);
    }

    fn start(&mut self, term: Term) {
        self.all.iter_mut().for_each(|activity| activity.open(term));
    }

    fn stop(&mut self, reason: EndReason) -> BoxFuture<()> {
        let closing = ClosingActivities(
            self.all.iter_mut().map(|activity| (activity.kind(), activity.close(reason))).collect(),
        );
        let closed = closing.wait(self.handle.clone(), reason, self.drain_timeout);
        // If the lease has lapsed, the file's readers stopped at the soft deadline, a whole stop grace ago.
        let promise = self.status_file_promise.filter(|_| reason != EndReason::Lapsed);
        let promises = self.handle.promises();
        Box::pin(async move {
            closed.await;
            if let Some(time) = promise {
                promises.extend(time);
            }
        })
    }
}

/// The activities that are stopping, each with a future that completes when it has stopped.
struct ClosingActivities(Vec<(ActivityKind, BoxFuture<()>)>);

impl ClosingActivities {
    /// Returns when all activities have closed, that is, stopped acting as leader. Marks the leadership as
    /// stuck for as long as an activity is overdue.
    async fn wait(mut self, handle: WorkHandle, reason: EndReason, drain_timeout: Duration) {
        let started_at = clock::now().at;
        let info = handle.candidate_info();
        let waited = || clock::now().at.observer_elapsed(started_at);

        // After losing the lease, the command has until the hard deadline, however short the drain timeout
        // is.
        let stop_timeout =
            if reason == EndReason::Resigned { drain_timeout } else { drain_timeout.max(info.ttl) };
        // After this wait, the command has exited or is being killed.
        let _ = timeout(stop_timeout, self.wait_closed(|kind| kind == ActivityKind::Command)).await;

        loop {
            let left = drain_timeout.saturating_sub(waited()).max(CLOSE_GRACE_PERIOD);
            if timeout(left, self.wait_closed(|kind| kind != ActivityKind::LapsedStatusFile)).await.is_ok() {
                // If the deadline in the status file has passed, the worker that reads the file has stopped.
                // So wait only briefly.
                if timeout(CLOSE_GRACE_PERIOD, self.wait_closed(|_| true)).await.is_ok() {
                    return;
                }
                break;
            }
            if !self.may_have_surviving_processes() {
                break;
            }
        }

        let is_status_file = |kind| matches!(kind, ActivityKind::StatusFile | ActivityKind::LapsedStatusFile);
        if let Some(claim) = handle.claim().filter(|_| self.0.iter().all(|(kind, _)| is_status_file(*kind))) {
            handle.offer_cause(claim.term, Cause::StatusFile);
        }
        handle.report(WorkEvent::Stuck(true));
        let election = &info.election;
        let waited_ms = whole_ms(waited());
        for (kind, _) in &self.0 {
            tracing::error!(%election, waited_ms, cause = stuck_cause(*kind),
                "stuck: the leadership has not ended in time; letting the lease expire, and not \
                 campaigning until the cause is gone");
        }

        self.wait_closed(|_| true).await;
        handle.report(WorkEvent::Stuck(false));
        tracing::info!(%election, waited_ms = whole_ms(waited()), "no longer stuck: the leadership has ended");
    }

    /// Drives the shutdown of all activities. Returns once every activity
    /// that `is_awaited` selects has closed.
    async fn wait_closed(&mut self, is_awaited: fn(ActivityKind) -> bool) {
        poll_fn(|context| {
            self.0.retain_mut(|(_, closed)| closed.as_mut().poll(context).is_pending());
            if self.0.iter().any(|(kind, _)| is_awaited(*kind)) { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// Whether processes of the command may have escaped the kill.
    fn may_have_surviving_processes(&self) -> bool {
        self.0.iter().any(|(kind, _)| *kind == ActivityKind::Command) && !processes::can_kill_descendants()
    }
}

/// The likely cause and the remedy if an activity of this kind does not close.
fn stuck_cause(kind: ActivityKind) -> &'static str {
    match kind {
        ActivityKind::Command => {
            "processes of the command have not exited: check the file systems and devices that they use"
        }
        ActivityKind::StatusFile => "writing statusFile hangs: put it on a local file system, such as /run",
        ActivityKind::LapsedStatusFile => {
            "writing statusFile hangs or fails: put it on a local file system with free space, such as /run"
        }
        ActivityKind::Kubernetes => "updating Kubernetes objects hangs: restart this candidate",
    }
}

#[cfg(test)]
mod tests;
