//! The resources shared by all elections and locks of one key prefix.

use std::sync::{Arc, OnceLock};

use quorate_host::deadline_timer::DeadlineTimer;
use quorate_redis::Notification;
use tokio::sync::mpsc;

use super::ElectionTask;
use crate::admission::Admission;
use crate::driver::{AdmissionState, LockQueueing, SharedPollers};
use crate::locks::held_names::{HeldNames, LastUse};
use crate::locks::queues::{LockQueueClient, LockQueues};
use crate::voters::release_listener::ReleaseListener;
use crate::voters::scoped_voter::ScopedVoter;
use crate::work::BoxFuture;

/// State shared between elections: admission control, lock queues, and the choice of leaders that poll on
/// behalf of other leaders.
pub struct NodeResources {
    admission: Admission,
    queues: Arc<LockQueues>,
    held_names: Arc<HeldNames>,
    shared_pollers: SharedPollers,
    /// Keeps the runtime's system timer, which each of a series of short locks would otherwise create anew.
    idle_timer: OnceLock<Option<DeadlineTimer>>,
}

impl NodeResources {
    /// Creates the shared resources for the given number of voters.
    #[must_use]
    pub fn new(voters: usize, admission: Admission) -> Self {
        Self {
            admission,
            queues: Arc::new(LockQueues::new(voters)),
            held_names: Arc::default(),
            shared_pollers: SharedPollers::default(),
            idle_timer: OnceLock::new(),
        }
    }

    /// Limits how many candidates ask the voters at a time.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.admission
    }

    /// If the process has given up the lock `name` and is still releasing it, a future that waits for that.
    #[must_use]
    pub fn pending_release(&self, name: &str) -> Option<BoxFuture<()>> {
        let LastUse::Held(term, holder) = self.held_names.last_use(name)? else { return None };
        let mut progress = holder.inbox().expects_release().then(|| holder.progress())?;
        Some(Box::pin(async move {
            // An error means that the holder's task has ended.
            let _ = progress.wait_for(|progress| progress.is_released(term)).await;
        }))
    }

    /// Connects `task` to the shared resources. Returns a release listener that has not subscribed yet, and
    /// the receiver for its notifications.
    pub fn attach(
        &self,
        task: &mut ElectionTask,
        voters: impl Iterator<Item = ScopedVoter>,
        uses_lock_queue: bool,
    ) -> (ReleaseListener, mpsc::Receiver<Box<Notification>>) {
        let (releases, notifications) = ReleaseListener::new(voters);
        task.admission_state = AdmissionState::new(self.admission.clone());
        task.driver_handle.set_admission(&self.admission);
        task.shared_pollers = self.shared_pollers.clone();
        if task.settings.policy.queues_waiters() {
            // The lock's own timer reports a failure.
            self.idle_timer.get_or_init(|| DeadlineTimer::new().ok());
            let queue_client = uses_lock_queue
                .then(|| Box::new(LockQueueClient::new(Arc::clone(&self.queues), releases.clone())));
            task.queueing =
                LockQueueing::new(Arc::clone(&self.held_names), task.control.clone(), queue_client);
        }
        (releases, notifications)
    }
}
