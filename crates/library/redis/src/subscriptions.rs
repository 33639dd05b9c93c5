//! Release notifications: the listeners of each election, and the subscriptions on the connection that they share.
//!
//! A channel that the server refuses does not affect other elections, and late responses on an old connection do not
//! affect the one that replaced it. Channels whose listeners come or go at the same time share their commands.

use std::slice;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::{join, join_all};
use quorate_host::task;
use quorate_proto::ReleasedRecord;
use tokio::runtime::{self, Handle};
use tokio::sync::{mpsc, watch};

use super::error::{VoterError, VoterErrorKind};
use super::redis::VoterConnection;
use super::{ConnectedVoter, Scope, Voter, hint, lock};

/// The most channels in one command. Requests wait for its confirmations, which take up to 500 bytes each.
const MAX_BATCH_SIZE: usize = 500;

/// A release notification. It wakes a candidate, which may then skip the poll; it decides nothing. Sent in a `Box`,
/// because each election has room for many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    /// The election's name.
    pub election: Arc<str>,
    /// The configured name of the voter that sent it.
    pub voter: Arc<str>,
    /// What was released; `None` if the message does not say.
    pub released: Option<ReleasedRecord>,
    /// The election or set that a [`Hint`](crate::Hint) names.
    pub topic: Option<Box<str>>,
}

impl Notification {
    /// A notification without details: something may have been released.
    #[must_use]
    pub fn unknown(scope: &Scope) -> Self {
        let election = Arc::from(scope.election());
        let voter = Arc::clone(&scope.voter);
        Self { election, voter, released: None, topic: None }
    }
}

/// A listener, and the notification that it gets. Several candidates of one election may share a voter.
pub(super) type Listener = (Notification, mpsc::Sender<Box<Notification>>);

/// Channels that have gained a listener or lost their last one, since the server was last told.
#[derive(Default)]
pub(super) struct ChangedChannels {
    channels: Vec<String>,
    /// The task that will tell the server. It has the sender, and drops it when it ends.
    task: Option<watch::Receiver<()>>,
}

impl Voter {
    /// From now on sends `listener` a notification whenever this voter publishes a release of the scope's election, on
    /// this connection and all later ones. A notification for a full listener is dropped; the next poll makes up for
    /// it. If there is a connection already, returns a future that ends when the server has responded or its time has
    /// passed. The subscription does not depend on that future.
    #[expect(clippy::must_use_candidate, reason = "few need to wait for it")]
    pub fn listen(
        &self,
        scope: &Scope,
        listener: mpsc::Sender<Box<Notification>>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let notification = Notification::unknown(scope);
        {
            let mut listeners = lock(&self.root.listeners);
            let of_this_scope = listeners.entry(scope.keys.notification().to_owned()).or_default();
            of_this_scope.reserve_exact(1);
            of_this_scope.retain(|(_, listener)| !listener.is_closed());
            of_this_scope.push((notification, listener));
        }
        let mut task = self.shared().record_changed(scope.keys.notification())?;
        Some(async move { while task.changed().await.is_ok() {} })
    }

    /// Removes a listener of this scope's releases. The last one to go ends the subscription.
    pub fn stop_listening(&self, scope: &Scope, listener: &mpsc::Sender<Box<Notification>>) {
        {
            let mut listeners = lock(&self.root.listeners);
            let Some(of_this_scope) = listeners.get_mut(scope.keys.notification()) else { return };
            of_this_scope.retain(|(_, other)| !other.same_channel(listener) && !other.is_closed());
            if !of_this_scope.is_empty() {
                return;
            }
            listeners.remove(scope.keys.notification());
            lock(&self.shared().failed_subscriptions).remove(scope.keys.notification());
        }
        self.shared().record_changed(scope.keys.notification());
    }
}

impl ConnectedVoter {
    /// Passes notifications to the listeners, by a weak reference: a connection does not keep its voter alive.
    pub(super) fn push_handler(self: &Arc<Self>) -> impl Fn(&[u8], &[u8]) + Send + Sync + 'static {
        let shared: Weak<Self> = Arc::downgrade(self);
        move |channel, message| {
            let Some(shared) = shared.upgrade() else { return };
            let message = std::str::from_utf8(message).unwrap_or_default();
            shared.call(message);
            let channel = std::str::from_utf8(channel).unwrap_or_default();
            let (of_prefix, topic) = hint::parse(channel, message).unzip();
            let released: Option<ReleasedRecord> = message.parse().ok();
            let listeners = lock(&shared.listeners);
            let of_it = listeners.get(of_prefix.as_deref().unwrap_or(channel));
            for (notification, listener) in of_it.into_iter().flatten() {
                let notification =
                    Notification { released, topic: topic.map(Box::from), ..notification.clone() };
                // A full listener wakes up anyway, and a closed one belongs to an election that has ended.
                let _ = listener.try_send(Box::new(notification));
            }
        }
    }

    /// Replaces the connection if a subscription has failed. Only a new connection tries it again.
    pub(super) fn retry_subscriptions(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        timeout: Duration,
    ) {
        let failure = lock(&self.failed_subscriptions).values().next().cloned();
        // Until then the failure may be that of the connection before.
        if let Some(error) = failure.filter(|_| connection.has_subscribed.load(Ordering::Relaxed)) {
            self.replace(connection, &error, timeout);
        }
    }

    /// Subscribes on a connection, and notes which channels the server refused.
    pub(super) async fn subscribe(&self, connection: &Arc<VoterConnection>, channels: &[String]) {
        for together in channels.chunks(MAX_BATCH_SIZE) {
            if self.is_present(connection) {
                self.subscribe_together(connection, together).await;
            }
        }
    }

    async fn subscribe_together(&self, connection: &Arc<VoterConnection>, channels: &[String]) {
        let together = connection.subscribe(channels).await;
        let is_denied = |error: &VoterError| error.kind == VoterErrorKind::NoPerm;
        let outcomes = if channels.len() > 1 && together.as_ref().is_err_and(is_denied) {
            // If the right to one channel is missing, the server refuses the whole command.
            join_all(channels.iter().map(|channel| connection.subscribe(slice::from_ref(channel)))).await
        } else {
            vec![together; channels.len()]
        };
        if !self.is_present(connection) {
            return;
        }
        let mut given_up = Vec::new();
        {
            let listeners = lock(&self.listeners);
            let mut unheard = lock(&self.failed_subscriptions);
            for (channel, outcome) in channels.iter().zip(outcomes) {
                unheard.remove(channel);
                match outcome {
                    _ if !listeners.contains_key(channel) => given_up.push(channel.clone()),
                    Err(error) => {
                        unheard.insert(channel.clone(), error.for_user(self.settings.username()));
                    }
                    Ok(()) => {}
                }
            }
        }
        // If the listeners left before this command was sent, nothing else ends the subscription.
        if !given_up.is_empty() {
            let _ = connection.unsubscribe(&given_up).await;
        }
    }

    /// Ends subscriptions, except for those with a new listener: the server may get the two commands in either order.
    async fn unsubscribe(&self, connection: &Arc<VoterConnection>, mut channels: Vec<String>) {
        for together in channels.chunks(MAX_BATCH_SIZE) {
            // If it fails, messages arrive without a listener, which does no harm.
            let _ = connection.unsubscribe(together).await;
        }
        channels.retain(|channel| self.has_listener(channel));
        self.subscribe(connection, &channels).await;
    }

    fn has_listener(&self, channel: &str) -> bool {
        lock(&self.listeners).contains_key(channel)
    }

    /// Lets the subscription of a channel follow its listeners, and returns the task that does so. `None` without a
    /// connection: the next one subscribes to all channels.
    fn record_changed(self: &Arc<Self>, channel: &str) -> Option<watch::Receiver<()>> {
        let runtime = self.connected().and(Handle::try_current().ok())?;
        let mut of_runtimes = lock(&self.changed_channels);
        let changed = of_runtimes.entry(runtime.id()).or_default();
        changed.channels.push(channel.to_owned());
        // A task whose sender is gone has ended with its runtime.
        if let Some(task) = changed.task.as_ref().filter(|task| task.has_changed().is_ok()) {
            return Some(task.clone());
        }
        let (running, task) = watch::channel(());
        changed.task = Some(task.clone());
        drop(of_runtimes);
        runtime.spawn(task::own(Arc::clone(self).update_subscriptions(runtime.id(), running)));
        Some(task)
    }

    async fn update_subscriptions(self: Arc<Self>, runtime: runtime::Id, _running: watch::Sender<()>) {
        // Lets every task that is ready note its channel first.
        tokio::task::yield_now().await;
        let mut channels = lock(&self.changed_channels).remove(&runtime).unwrap_or_default().channels;
        let Some(connection) = self.connected() else { return };
        channels.sort_unstable();
        channels.dedup();
        let (wanted, unwanted): (Vec<_>, _) =
            channels.into_iter().partition(|channel| self.has_listener(channel));
        join(self.subscribe(&connection, &wanted), self.unsubscribe(&connection, unwanted)).await;
    }
}
