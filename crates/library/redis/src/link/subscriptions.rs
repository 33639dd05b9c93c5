//! Release notifications: the listeners of each election, and the subscriptions on the connection that they
//! share.
//!
//! A channel that the server refuses does not affect other elections, and late responses on an old connection
//! do not affect its replacement. Channels whose listeners come or go at the same time share their commands.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use quorate_host::sync::Mutex;
use quorate_proto::ReleasedRecord;
use tokio::runtime;
use tokio::sync::{mpsc, watch};

use crate::error::VoterError;
use crate::scope::Scope;
use crate::scope::change_notification::{self, CrashedLeader};

/// A message that a voter has published, usually about a release. The message only wakes a candidate, which
/// may then skip a poll. Notifications are sent boxed, because each election's channel reserves room for
/// many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    /// The election's name.
    pub election: Arc<str>,
    /// The configured name of the voter that sent the notification.
    pub voter: Arc<str>,
    /// What was released; `None` if the message does not say.
    pub released: Option<ReleasedRecord>,
    /// The leader that has crashed, if the message says so.
    pub crashed: Option<CrashedLeader>,
    /// The election or set whose stored notes have changed, if the message is a
    /// [`ChangeNotification`](crate::ChangeNotification) that names one.
    pub topic: Option<Box<str>>,
}

impl Notification {
    /// A notification without details: something may have been released.
    #[must_use]
    pub fn unknown(scope: &Scope) -> Self {
        let election = Arc::from(scope.election());
        let voter = Arc::clone(&scope.voter);
        Self { election, voter, released: None, crashed: None, topic: None }
    }
}

/// A template for a listener's notifications, and the listener's channel. Several candidates of one election
/// may share a voter.
type Listener = (Notification, mpsc::Sender<Box<Notification>>);

/// Channels that have gained a listener or lost their last listener since the subscriptions were last
/// updated.
#[derive(Default)]
struct ChangedChannels {
    channels: Vec<String>,
    /// Tracks the task that will update the subscriptions. The task drops the sender when it finishes.
    task: Option<watch::Receiver<()>>,
}

/// The listeners of a voter, and the state of their subscriptions on one connection.
#[derive(Default)]
pub(crate) struct Subscriptions {
    /// The listeners of each channel. All connections to a cluster share this map.
    listeners: Arc<Mutex<BTreeMap<String, Vec<Listener>>>>,
    /// Pub/Sub channels that still have to be subscribed or unsubscribed. Each tokio runtime has its own list
    /// and update task, so that a runtime that ends or stalls does not hold up the subscriptions of other
    /// runtimes.
    changed: Mutex<HashMap<runtime::Id, ChangedChannels>>,
    /// Channels to which the current connection could not subscribe, each with its error.
    failed: Mutex<BTreeMap<String, VoterError>>,
}

impl Subscriptions {
    /// Creates the state for another connection that serves the same listeners.
    pub(crate) fn with_same_listeners(&self) -> Self {
        Self { listeners: Arc::clone(&self.listeners), ..Self::default() }
    }

    pub(crate) fn add_listener(&self, scope: &Scope, listener: mpsc::Sender<Box<Notification>>) {
        let notification = Notification::unknown(scope);
        let mut listeners = self.listeners.lock();
        let of_channel = listeners.entry(scope.keys.notification().to_owned()).or_default();
        of_channel.reserve_exact(1);
        of_channel.retain(|(_, listener)| !listener.is_closed());
        of_channel.push((notification, listener));
    }

    /// Removes a listener. Returns whether the channel has lost its last listener.
    pub(crate) fn remove_listener(&self, channel: &str, listener: &mpsc::Sender<Box<Notification>>) -> bool {
        let mut listeners = self.listeners.lock();
        let Some(of_channel) = listeners.get_mut(channel) else { return false };
        of_channel.retain(|(_, other)| !other.same_channel(listener) && !other.is_closed());
        if !of_channel.is_empty() {
            return false;
        }
        listeners.remove(channel);
        self.failed.lock().remove(channel);
        true
    }

    pub(crate) fn has_listener(&self, channel: &str) -> bool {
        self.listeners.lock().contains_key(channel)
    }

    /// The channels that have a listener and match `is_wanted`.
    pub(crate) fn channels(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        self.listeners.lock().keys().filter(|channel| is_wanted(channel)).cloned().collect()
    }

    /// Passes a published message to the listeners of its channel.
    pub(crate) fn notify(&self, channel: &str, message: &str) {
        let (of_prefix, topic) = change_notification::parse(channel, message).unzip();
        let released: Option<ReleasedRecord> = message.parse().ok();
        let crashed = change_notification::parse_crash(message);
        let listeners = self.listeners.lock();
        let of_channel = listeners.get(of_prefix.as_deref().unwrap_or(channel));
        for (notification, listener) in of_channel.into_iter().flatten() {
            let notification =
                Notification { released, crashed, topic: topic.map(Box::from), ..notification.clone() };
            // Ignore errors: a listener with a full channel wakes up anyway, and a closed channel belongs to
            // an election that has ended.
            let _ = listener.try_send(Box::new(notification));
        }
    }

    /// Why the subscription to `channel` has failed; `None` if it has not failed.
    pub(crate) fn failure(&self, channel: &str) -> Option<VoterError> {
        self.failed.lock().get(channel).cloned()
    }

    pub(crate) fn any_failure(&self) -> Option<VoterError> {
        self.failed.lock().values().next().cloned()
    }

    /// Records the result of subscribing to each channel. Returns the channels whose listeners have left
    /// meanwhile.
    pub(crate) fn record_outcomes(
        &self,
        channels: &[String],
        outcomes: Vec<Result<(), VoterError>>,
        username: &str,
    ) -> Vec<String> {
        let mut abandoned = Vec::new();
        let listeners = self.listeners.lock();
        let mut failed = self.failed.lock();
        for (channel, outcome) in channels.iter().zip(outcomes) {
            failed.remove(channel);
            match outcome {
                _ if !listeners.contains_key(channel) => abandoned.push(channel.clone()),
                Err(error) => {
                    failed.insert(channel.clone(), error.for_user(username));
                }
                Ok(()) => {}
            }
        }
        abandoned
    }

    /// Records that the listeners of `channel` have changed. The receiver closes when the server has been
    /// updated.
    ///
    /// If a sender is returned, the caller must spawn the task that updates the server, and let that task own
    /// the sender.
    pub(crate) fn mark_changed(
        &self,
        runtime: runtime::Id,
        channel: &str,
    ) -> (watch::Receiver<()>, Option<watch::Sender<()>>) {
        let mut of_runtimes = self.changed.lock();
        let changed = of_runtimes.entry(runtime).or_default();
        changed.channels.push(channel.to_owned());
        // If the sender is gone, the task was dropped with its tokio runtime, and must be started again.
        if let Some(task) = changed.task.as_ref().filter(|task| task.has_changed().is_ok()) {
            return (task.clone(), None);
        }
        let (running, task) = watch::channel(());
        changed.task = Some(task.clone());
        (task, Some(running))
    }

    pub(crate) fn take_changed(&self, runtime: runtime::Id) -> Vec<String> {
        self.changed.lock().remove(&runtime).unwrap_or_default().channels
    }
}
