//! The voters of one election, and the subscriptions to their release notifications.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::mpsc;

use super::voters::Voters;
use crate::election::steering::NoteStore;
use crate::election::{NOTIFICATIONS_WAITING, ScopedVoter};
use crate::voter::{Notification, Scope, Voter};

/// Clones share the subscriptions.
#[derive(Clone)]
pub(super) struct ReleaseListener {
    voters: Arc<[ScopedVoter]>,
    notification: mpsc::Sender<Box<Notification>>,
    is_heard: Arc<AtomicBool>,
}

impl ReleaseListener {
    /// Does not subscribe yet.
    pub(super) fn new(
        key_prefix: &str,
        election: &str,
        voters: &Voters,
    ) -> (Self, mpsc::Receiver<Box<Notification>>) {
        let (notification, notifications) = mpsc::channel(NOTIFICATIONS_WAITING);
        let scope = Scope::new(key_prefix, election, voters.names(), "");
        let scoped = |voter: &Voter| ScopedVoter { voter: voter.clone(), scope: scope.at(voter.name()) };
        let voters = voters.all().iter().map(scoped).collect();
        (Self { voters, notification, is_heard: Arc::default() }, notifications)
    }

    pub(super) fn voters(&self) -> Vec<Arc<ScopedVoter>> {
        self.voters.iter().cloned().map(Arc::new).collect()
    }

    /// The notes about this election.
    pub(super) fn note_store(&self, voter_timeout: Duration) -> NoteStore {
        NoteStore::new(self.voters.to_vec(), voter_timeout)
    }

    /// Subscribes to release notifications.
    pub(super) fn hear(&self) {
        self.is_heard.store(true, Ordering::Relaxed);
        for ScopedVoter { voter, scope } in self.voters.iter() {
            voter.listen(scope, self.notification.clone());
        }
    }

    /// The same for a candidate that has seen the lease held, unless it has subscribed already. Once subscribed it
    /// polls the voters, because the release may have come before.
    pub(super) fn hear_late(&self) {
        if self.is_heard.swap(true, Ordering::Relaxed) {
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
    pub(super) fn stop(&self) {
        for ScopedVoter { voter, scope } in self.voters.iter() {
            voter.stop_listening(scope, &self.notification);
        }
    }
}
