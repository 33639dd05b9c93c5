//! Campaigns in the background, for programs whose framework has the main loop.

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::{EndReason, Error};
use quorate_host::sync::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::error;

use crate::election::Candidate;
use crate::finish::Finish;
use crate::lease::Lease;
use crate::runtime::Service;

/// The retry interval while a lost leadership is still held, as by a running `verify`.
const STILL_HELD_RETRY: Duration = Duration::from_millis(20);

/// The retry interval while the voters' data does not match this candidate's configuration. The candidate has
/// already logged the mismatch.
const INERT_RETRY: Duration = Duration::from_millis(200);

/// A task that campaigns again after each lost leadership, until the task is stopped or dropped, or the
/// election has to finish.
#[derive(Clone)]
pub struct Background {
    lease: CurrentLease,
    /// Notified whenever the program asks for its leadership.
    asked: Arc<Notify>,
    task: Arc<AbortOnDropHandle<()>>,
    ended: CancellationToken,
}

/// The current leadership of the background campaign, if any.
#[derive(Clone, Default)]
struct CurrentLease(Arc<Mutex<Option<Lease>>>);

impl CurrentLease {
    fn get(&self) -> MutexGuard<'_, Option<Lease>> {
        self.0.lock()
    }
}

impl Background {
    pub fn start(candidate: Candidate, finish: Finish, service: &'static Service) -> Self {
        let lease = CurrentLease::default();
        let ended = CancellationToken::new();
        let current = lease.clone();
        let asked = Arc::new(Notify::new());
        let asks = Arc::clone(&asked);
        let ends = ended.clone().drop_guard();
        let task = service.runtime.spawn(async move {
            let _ends = ends;
            if let Err(error) = lead(&candidate, &finish, &current, &asks, service).await {
                error!(target: "quorate", %error, "this process does not take part in the election any more");
            }
        });
        Self { lease, asked, task: Arc::new(AbortOnDropHandle::new(task)), ended }
    }

    /// Whether the background task has stopped campaigning.
    pub fn has_ended(&self) -> bool {
        self.task.is_finished()
    }

    /// Returns a new handle to the current leadership, if any.
    pub fn lease(&self) -> Option<Lease> {
        self.asked.notify_waiters();
        self.lease.get().as_ref().map(Lease::clone_handle)
    }

    /// Stops campaigning, and releases the leadership. Call this only after the work has stopped.
    pub async fn stop(self) {
        self.task.abort();
        self.ended.cancelled().await;
        let lease = self.lease.get().take();
        if let Some(lease) = lease {
            lease.end().await;
        }
    }
}

async fn lead(
    candidate: &Candidate,
    finish: &Finish,
    current: &CurrentLease,
    asked: &Notify,
    service: &'static Service,
) -> Result<(), Error> {
    loop {
        let won = tokio::select! {
            biased;
            () = service.ending.cancelled() => return Ok(()),
            won = finish.guard(candidate.campaign(None)) => won,
        };
        let Some(won) = won else { return Ok(()) };
        let leadership = match won.map_err(|refused| refused.error) {
            Err(Error::StillHeld { .. }) => {
                sleep(STILL_HELD_RETRY).await;
                continue;
            }
            Err(Error::OtherVoters { .. } | Error::OtherFormat { .. } | Error::OtherTrustServers { .. }) => {
                sleep(INERT_RETRY).await;
                continue;
            }
            won => won?,
        };

        *current.get() = Some(finish.lease(leadership.clone(), service));
        let reason = leadership.wait().await;
        drop(leadership);
        if finish.is_requested() {
            // The lease stays held until `stop` reports that the work has stopped.
            return Ok(());
        }
        // The program has not reported that its work has stopped, so do not release the lease early.
        let lease = current.get().take();
        if let Some(lease) = lease {
            lease.abandon();
        }
        if reason == EndReason::NoHeartbeat {
            // The program asks before each action, so the next question shows that its work has returned.
            service.ending.run_until_cancelled(asked.notified()).await;
        }
    }
}
