//! The voters of one election, and the subscriptions to their release notifications.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_redis::Notification;
use tokio::sync::mpsc;

use crate::{NOTIFICATIONS_WAITING, ScopedVoter};

/// Clones share the subscriptions.
#[derive(Clone)]
pub struct ReleaseListener {
    voters: Arc<[ScopedVoter]>,
    notification: mpsc::Sender<Box<Notification>>,
    is_subscribed: Arc<AtomicBool>,
}

impl ReleaseListener {
    /// Does not subscribe yet.
    pub(super) fn new(
        voters: impl Iterator<Item = ScopedVoter>,
    ) -> (Self, mpsc::Receiver<Box<Notification>>) {
        let (notification, notifications) = mpsc::channel(NOTIFICATIONS_WAITING);
        (Self { voters: voters.collect(), notification, is_subscribed: Arc::default() }, notifications)
    }

    pub(super) fn voters(&self) -> Vec<Arc<ScopedVoter>> {
        self.voters.iter().cloned().map(Arc::new).collect()
    }

    /// Subscribes to release notifications.
    pub(super) fn subscribe(&self) {
        self.is_subscribed.store(true, Ordering::Relaxed);
        for ScopedVoter { voter, scope } in self.voters.iter() {
            voter.listen(scope, self.notification.clone());
        }
    }

    /// The same for a candidate that has seen the lease held, unless it has subscribed already. Once subscribed it
    /// polls the voters, because the release may have come before.
    pub fn subscribe_late(&self) {
        if self.is_subscribed.swap(true, Ordering::Relaxed) {
            return;
        }
        for ScopedVoter { voter, scope } in self.voters.iter() {
            let Some(subscribed) = voter.listen(scope, self.notification.clone()) else { continue };
            let (notification, listener) =
                (Box::new(Notification::unknown(scope)), self.notification.clone());
            tokio::spawn(async move {
                // Polls in any case. The task of a subscription does not panic.
                let _ = subscribed.await;
                let _ = listener.try_send(notification);
            });
        }
    }

    /// Ends the subscriptions.
    pub(super) fn unsubscribe(&self) {
        for ScopedVoter { voter, scope } in self.voters.iter() {
            voter.stop_listening(scope, &self.notification);
        }
    }
}
