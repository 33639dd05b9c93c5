//! The voters of one election, and the subscriptions to their release notifications.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_redis::Notification;
use tokio::sync::mpsc;

use super::scoped_voter::ScopedVoter;

/// How many release notifications may be queued for the election's task: enough for several from each of nine
/// voters. Further notifications are dropped, and the next poll detects the release instead.
pub const NOTIFICATION_QUEUE_CAPACITY: usize = 64;

/// Subscribes to an election's release notifications at its voters. Clones share the subscriptions.
#[derive(Clone)]
pub struct ReleaseListener {
    voters: Arc<[ScopedVoter]>,
    notification: mpsc::Sender<Box<Notification>>,
    is_subscribed: Arc<AtomicBool>,
}

impl ReleaseListener {
    /// Creates a listener and the receiver for its notifications, without subscribing yet.
    pub(crate) fn new(
        voters: impl Iterator<Item = ScopedVoter>,
    ) -> (Self, mpsc::Receiver<Box<Notification>>) {
        let (notification, notifications) = mpsc::channel(NOTIFICATION_QUEUE_CAPACITY);
        (Self { voters: voters.collect(), notification, is_subscribed: Arc::default() }, notifications)
    }

    /// The voters, with the keys of this election.
    #[must_use]
    pub fn voters(&self) -> Arc<[ScopedVoter]> {
        Arc::clone(&self.voters)
    }

    pub(crate) fn scoped(&self) -> &[ScopedVoter] {
        &self.voters
    }

    /// Subscribes to release notifications.
    pub fn subscribe(&self) {
        self.is_subscribed.store(true, Ordering::Relaxed);
        for ScopedVoter { voter, scope } in self.active_voters() {
            voter.listen(scope, self.notification.clone());
        }
    }

    /// Subscribes before a candidate's next poll, unless already subscribed. Waits only for a quorum of
    /// voters: at least one voter of a quorum reports any release, and the remaining voters may hang.
    pub(crate) async fn subscribe_at_quorum(&self) {
        if self.is_subscribed.swap(true, Ordering::Relaxed) {
            return;
        }
        let listen =
            |ScopedVoter { voter, scope }: &ScopedVoter| voter.listen(scope, self.notification.clone());
        let subscribing: FuturesUnordered<_> = self.active_voters().filter_map(listen).collect();
        // The candidate may have ended on another thread, and nothing else would end these subscriptions.
        if self.notification.is_closed() {
            return self.unsubscribe();
        }
        let quorum = self.voters.first().map_or(0, |one| one.scope.lists().list().for_leases().quorum_size());
        subscribing.take(quorum).count().await;
    }

    fn active_voters(&self) -> impl Iterator<Item = &ScopedVoter> {
        self.voters.iter().filter(|one| !one.is_retired())
    }

    /// Ends the subscriptions.
    pub fn unsubscribe(&self) {
        for ScopedVoter { voter, scope } in self.voters.iter() {
            voter.stop_listening(scope, &self.notification);
        }
    }
}
