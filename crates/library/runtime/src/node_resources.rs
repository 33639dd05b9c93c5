//! What the drivers of all elections and locks of one key prefix share.

use std::sync::Arc;

use quorate_redis::Notification;
use tokio::sync::mpsc;

use crate::admission::Admission;
use crate::driver::{Admitted, Lookouts};
use crate::turns::{Queues, Turns};
use crate::{ElectionTask, ReleaseListener, ScopedVoter};

/// Admission control, the queues of locks, and the leaders that poll for the others.
pub struct NodeResources {
    admission: Admission,
    queues: Arc<Queues>,
    lookouts: Lookouts,
}

impl NodeResources {
    /// For so many voters.
    #[must_use]
    pub fn new(voters: usize, admission: Admission) -> Self {
        Self { admission, queues: Arc::new(Queues::new(voters)), lookouts: Lookouts::default() }
    }

    /// Limits how many candidates ask the voters at a time.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.admission
    }

    /// Lets a task use them. Returns its listener, which has not subscribed yet, and the notifications that it will get.
    pub fn attach(
        &self,
        task: &mut ElectionTask,
        voters: impl Iterator<Item = ScopedVoter>,
        takes_turns: bool,
    ) -> (ReleaseListener, mpsc::Receiver<Box<Notification>>) {
        let (releases, notifications) = ReleaseListener::new(voters);
        task.admitted = Admitted::new(self.admission.clone());
        task.driver_handle.set_admission(&self.admission);
        task.lookouts = self.lookouts.clone();
        task.turns = takes_turns.then(|| Box::new(Turns::new(Arc::clone(&self.queues), releases.clone())));
        (releases, notifications)
    }
}
