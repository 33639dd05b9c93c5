//! The one connection to a voter's server, which all elections of the process share, and the attempts to open
//! it.
//!
//! The address may lead to another server than when the connection was opened: after a failover the old
//! primary keeps its connections. So every error on an open connection triggers a reconnect, at a limited
//! rate. The old connection stays in use until the new one is ready, because the error may concern one
//! election only. Requests in flight finish on the old connection.
//!
//! A timeout does not close the connection. If the connection may be dead (`connection::liveness`), requests wait
//! for what comes first: a response on it, or a new connection.
//!
//! Each lane (a class of requests with similar timeouts) has at most one connection attempt, and the first
//! success cancels the other attempts. So a short timeout does not abort the handshake for a request with a
//! long timeout, and a long attempt that hangs does not delay short requests. After an attempt times out, a
//! longer attempt with [`CONNECT_TIMEOUT`] starts, in case the voter is only slow. The longer attempt ends
//! early if requests stop coming.

use std::collections::HashMap;
use std::slice;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::{join, join_all};
use quorate_host::sync::Mutex;
use quorate_host::{clock, task};
use quorate_proto::{Instance, Moment};
use tokio::runtime::{self, Handle};
use tokio::sync::watch;

use super::cache::VoterCache;
use super::connector::{Connector, ServerKind};
use super::group::PrimaryLocator;
use super::shared_log::SharedLog;
use super::subscriptions::Subscriptions;
use super::tickets::Tickets;
use crate::connection::VoterConnection;
use crate::connection::lanes::{Lane, PerLane};
use crate::connection::login::PushHandler;
use crate::error::{VoterError, VoterErrorKind};
use crate::settings::Group;
use crate::transport::ConnectTimeouts;

/// The timeout of a connection attempt, as a multiple of the request timeout. A handshake that is too slow
/// for one request can then finish in time for the next. The factor is small, so that an attempt that began
/// during an outage is soon replaced.
pub(crate) const CONNECT_TIMEOUT_FACTOR: u32 = 2;
/// The timeout for connecting to a slow voter. Connecting takes four round trips, and up to fourteen with TLS
/// and Sentinels. Each round trip may take a second.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a connection attempt continues after the last request, as a multiple of the request timeout. A
/// standby polls at least once in four timeouts, and the fifth is a margin.
const CONNECT_KEEP_TRYING_FACTOR: u32 = 5;
/// How long a caller that does not retry, such as an operator's command, waits for each step of connecting.
/// Allows for a round trip of a second, plus a margin.
pub(crate) const CONNECT_STEP_TIMEOUT: Duration = Duration::from_millis(1400);
/// The minimum timeout for confirming a subscription, whichever request has opened the connection. The value
/// is the timeout that the default TTL yields.
const MIN_COMMAND_TIMEOUT: Duration = Duration::from_secs(1);

/// The minimum delay between two connection attempts if the server refuses to vote. The delay does not slow a
/// failover, because a promoted replica must wait at least the shortest TTL before it votes.
const PAUSE_AFTER_SERVER_ERROR: Duration = Duration::from_secs(1);
/// The minimum delay between two connection attempts after an error that may persist while other requests
/// succeed. Reconnecting is costly, because it subscribes to all channels again.
const PAUSE_AFTER_REQUEST_ERROR: Duration = Duration::from_secs(10);

/// The maximum number of channels in one `SUBSCRIBE` or `UNSUBSCRIBE`. Requests wait behind the
/// confirmations, which take up to 500 bytes each.
const MAX_BATCH_SIZE: usize = 500;

/// The minimum delay after the last connection attempt before this error triggers a reconnect.
fn reconnect_delay_after(error: &VoterError) -> Duration {
    // If the address briefly led to another voter's server, reconnect soon, before this candidate overwrites
    // the voter name that the server stores.
    if error.may_affect_only_one_election() && !error.is_wrong_voter_name() {
        PAUSE_AFTER_REQUEST_ERROR
    } else {
        PAUSE_AFTER_SERVER_ERROR
    }
}

/// Whether an error may be due to slowness. Slow Sentinels or nodes cause a `Witnesses` error.
fn is_timeout(error: &VoterError) -> bool {
    matches!(error.kind, VoterErrorKind::Timeout | VoterErrorKind::Witnesses)
}

pub(crate) type ConnectResult = Result<Arc<VoterConnection>, VoterError>;
/// A receiver for the result of a connection attempt. The value is `None` while the attempt runs.
type Attempt = watch::Receiver<Option<ConnectResult>>;

/// The state that all handles of a voter share: one connection, and the parts that use it.
pub(crate) struct ConnectedVoter {
    pub(crate) connector: Connector,
    /// Opens the connections that check whether the address has moved.
    pub(crate) check_connector: Connector,
    /// Set while those checks keep failing: until when that is shown, unless another check ends.
    pub(crate) checks_fail_until: Mutex<Option<Moment>>,
    /// The connection for each key prefix, if the voter is a cluster: each prefix has its own slot, and so
    /// may be on another node. The struct that owns this map then opens no connection itself.
    cluster_connections_by_prefix: Mutex<HashMap<Arc<str>, Arc<Self>>>,
    /// The connection and the attempts to open one. Never locked across an `await`.
    state: Mutex<ConnectionState>,
    pub(crate) subscriptions: Subscriptions,
    pub(crate) tickets: Arc<Tickets>,
    pub(crate) known: Mutex<VoterCache>,
    pub(crate) notes_synced_instance: tokio::sync::Mutex<Option<Instance>>,
    pub(crate) log: Arc<SharedLog>,
}

/// The current connection, and the attempts to open the next connection.
#[derive(Default)]
struct ConnectionState {
    connection: Option<Arc<VoterConnection>>,
    /// When the last connection was opened. A change cancels all running connection attempts.
    opened: watch::Sender<Moment>,
    lanes: PerLane<LaneState>,
    /// When running connection attempts are abandoned, unless a new request extends this time.
    abandon_attempts_at: Moment,
}

#[derive(Default)]
struct LaneState {
    attempt: Option<Attempt>,
    /// When the last attempt ended.
    last_attempt_ended_at: Moment,
    /// The timeout of a connection attempt, derived from the longest timeout among the requests of this
    /// lane that had to connect.
    limit: Duration,
}

impl ConnectionState {
    fn extend_attempt_deadline(&mut self, timeout: Duration) {
        self.abandon_attempts_at =
            self.abandon_attempts_at.latest(clock::now().at.plus(timeout * CONNECT_KEEP_TRYING_FACTOR));
    }

    fn connected(&self) -> Option<Arc<VoterConnection>> {
        self.connection.as_ref().filter(|connection| !connection.is_broken()).cloned()
    }

    /// Makes `new` the current connection, and cancels all attempts. Returns the old connection if it still works.
    fn install(&mut self, new: &Arc<VoterConnection>) -> Option<Arc<VoterConnection>> {
        self.lanes.iter_mut().for_each(|lane| lane.attempt = None);
        self.opened.send_replace(clock::now().at);
        self.connection.replace(Arc::clone(new)).filter(|old| !old.is_broken())
    }

    fn is_current(&self, connection: &Arc<VoterConnection>) -> bool {
        self.connection.as_ref().is_some_and(|present| Arc::ptr_eq(present, connection))
    }
}

impl ConnectedVoter {
    pub(crate) fn new(connector: Connector) -> Self {
        Self {
            check_connector: connector.for_checks(),
            checks_fail_until: Mutex::default(),
            connector,
            cluster_connections_by_prefix: Mutex::default(),
            state: Mutex::default(),
            subscriptions: Subscriptions::default(),
            tickets: Arc::default(),
            known: Mutex::default(),
            notes_synced_instance: tokio::sync::Mutex::default(),
            log: Arc::default(),
        }
    }

    /// The state of the connection that serves `prefix` in a cluster. Creates that state on first use.
    pub(crate) fn for_cluster_prefix(self: &Arc<Self>, prefix: &Arc<str>) -> Arc<Self> {
        let mut cluster_connections_by_prefix = self.cluster_connections_by_prefix.lock();
        if let Some(known) = cluster_connections_by_prefix.get(prefix) {
            return Arc::clone(known);
        }
        let Connector { settings, is_cluster, .. } = &self.connector;
        // A cluster cannot be found through a Unix socket.
        let Some(group) = Group::from_cluster_address(&settings.endpoint.address) else {
            return Arc::clone(self);
        };
        let members = PrimaryLocator::new(group, &settings.credentials, Some(Arc::clone(prefix)));
        let connector = Connector::new(
            settings.clone(),
            ServerKind::DiscoveredPrimary(Arc::new(members)),
            Arc::clone(is_cluster),
        );
        let new = Arc::new(Self {
            subscriptions: self.subscriptions.with_same_listeners(),
            tickets: Arc::clone(&self.tickets),
            ..Self::new(connector)
        });
        cluster_connections_by_prefix.insert(Arc::clone(prefix), Arc::clone(&new));
        new
    }

    /// How many connection attempts are running. Each attempt holds an `Arc` of this state.
    pub(crate) fn attempts(&self) -> usize {
        let state = self.state.lock();
        let attempts = state.lanes.iter().filter_map(|lane| lane.attempt.as_ref());
        attempts.filter(|attempt| attempt.has_changed().is_ok()).count()
    }

    /// Whether the channel belongs to a key prefix that uses this connection.
    fn serves_channel(&self, channel: &str) -> bool {
        let prefix = self.connector.kind.members().and_then(|members| members.key_prefix.as_deref());
        prefix.is_none_or(|prefix| channel.strip_prefix(prefix).is_some_and(|rest| rest.starts_with(":{")))
    }

    /// The open connection, or the result of an attempt to open one.
    pub(crate) async fn connection(self: &Arc<Self>, timeout: Duration) -> ConnectResult {
        let (suspect, attempt, mut openings) = {
            let mut state = self.state.lock();
            match state.connected() {
                Some(connection) if connection.liveness.suspected_dead_for().is_none() => {
                    return Ok(connection);
                }
                suspect => {
                    state.connection.clone_from(&suspect);
                    state.extend_attempt_deadline(timeout);
                    (suspect, self.attempt(&mut state, timeout), state.opened.subscribe())
                }
            }
        };
        // Box the rare wait for a connection to keep the future small, because thousands of requests wait at
        // a time.
        let opened = async move {
            openings.changed().await.ok()?;
            self.connected()
        };
        Box::pin(next_connection(suspect, attempt, opened, timeout)).await
    }

    /// Records that a request with this timeout, which was sent at `sent`, has failed.
    pub(crate) fn record_error(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        error: &VoterError,
        sent: Moment,
        timeout: Duration,
    ) {
        // Treat a `Dns` error as a timeout, because timeouts are reported that way while a DNS lookup hangs.
        if matches!(error.kind, VoterErrorKind::Timeout | VoterErrorKind::Dns) {
            connection.record_timeout(sent);
        } else {
            self.replace(connection, error, timeout);
        }
    }

    /// Begins to replace a connection because of an error, unless the last attempt was too recent.
    pub(crate) fn replace(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        error: &VoterError,
        timeout: Duration,
    ) {
        let mut state = self.state.lock();
        let last = state.lanes.get(Lane::of(timeout)).last_attempt_ended_at.latest(*state.opened.borrow());
        let is_due = clock::now().at.leader_elapsed(last) >= reconnect_delay_after(error);
        // A broken connection needs no attempt here, because the next request reconnects.
        if is_due && state.is_current(connection) && !connection.is_broken() {
            state.extend_attempt_deadline(timeout);
            self.attempt(&mut state, timeout);
        }
    }

    /// Returns the running connection attempt for requests with about this timeout, or starts an attempt.
    fn attempt(self: &Arc<Self>, state: &mut ConnectionState, timeout: Duration) -> Attempt {
        let lane = Lane::of(timeout);
        let own = state.lanes.get_mut(lane);
        own.limit = own.limit.max(timeout * CONNECT_TIMEOUT_FACTOR);
        // If the sender is gone, the task was dropped with its tokio runtime, and must be started again.
        if let Some(attempt) = own.attempt.as_ref().filter(|attempt| attempt.has_changed().is_ok()) {
            return attempt.clone();
        }

        let (outcome_sender, attempt) = watch::channel(None);
        let limit = own.limit;
        own.attempt = Some(attempt.clone());

        // `CONNECT_TIMEOUT` allows for many round trips, which is too long for a single command.
        let for_command = |lane: &LaneState| {
            if lane.limit == CONNECT_TIMEOUT { 2 * CONNECT_STEP_TIMEOUT } else { lane.limit }
        };
        let command_timeout = state.lanes.iter().map(for_command).fold(MIN_COMMAND_TIMEOUT, Duration::max);

        let shared = Arc::clone(self);
        let mut opened = state.opened.subscribe();
        task::spawn(async move {
            let on_push = shared.push_handler();
            let timeouts =
                ConnectTimeouts { request: limit / CONNECT_TIMEOUT_FACTOR, command: command_timeout };
            let outcome = tokio::select! {
                outcome = tokio::time::timeout(limit, shared.connector.connect(timeouts, &on_push)) => outcome.ok(),
                _ = opened.changed() => None,
                () = shared.wait_until_abandoned() => None,
            };

            let outcome =
                outcome.map(|outcome| outcome.inspect(|_| shared.connector.dialer.record_success()));
            let outcome = outcome.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Timeout)));
            shared
                .end_attempt(
                    lane,
                    outcome.map_err(|error| shared.connector.dialer.refine_error(error)),
                    outcome_sender,
                )
                .await;
        });

        attempt
    }

    async fn wait_until_abandoned(&self) {
        loop {
            let left = self.state.lock().abandon_attempts_at.observer_elapsed(clock::now().at);
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left).await;
        }
    }

    /// Publishes the outcome of a connection attempt, unless another attempt has succeeded first. After a
    /// success, subscribes to all channels on the new connection.
    async fn end_attempt(
        self: &Arc<Self>,
        lane: Lane,
        outcome: ConnectResult,
        outcome_sender: watch::Sender<Option<ConnectResult>>,
    ) {
        let (new, _replaced) = {
            let mut state = self.state.lock();
            let now = clock::now().at;
            let own = state.lanes.get_mut(lane);
            let is_own = |attempt: &mut Attempt| attempt.same_channel(&outcome_sender.subscribe());
            if own.attempt.take_if(is_own).is_none() {
                let winner =
                    state.connection.clone().ok_or_else(|| VoterError::new(VoterErrorKind::Unreachable));
                outcome_sender.send_replace(Some(winner));
                return;
            }

            own.last_attempt_ended_at = now;
            outcome_sender.send_replace(Some(outcome.clone()));
            let may_need_longer = own.limit < CONNECT_TIMEOUT && outcome.as_ref().is_err_and(is_timeout);
            if may_need_longer
                && state.connected().is_none_or(|open| open.liveness.suspected_dead_for().is_some())
            {
                self.attempt(&mut state, CONNECT_TIMEOUT / CONNECT_TIMEOUT_FACTOR);
            }

            let Ok(new) = outcome else { return };
            // The old connection stays open, and receives notifications, until the new connection has
            // subscribed.
            let replaced = state.install(&new);
            (new, replaced)
        };

        drop(outcome_sender);
        self.subscribe_to_all(&new).await;
    }

    /// Replaces `old` by a connection to another server. Returns `false` if `old` is no longer in use.
    pub(crate) fn switch(self: &Arc<Self>, old: &Arc<VoterConnection>, new: Arc<VoterConnection>) -> bool {
        let mut state = self.state.lock();
        if !state.is_current(old) || old.is_broken() {
            return false;
        }
        if let Some(members) = self.connector.kind.members() {
            members.forget_nodes();
        }
        if new.primary_info.is_cluster() != old.primary_info.is_cluster() {
            // Only a cluster has a connection for each key prefix. Reconnecting detects the server's mode.
            old.set_broken();
            return true;
        }
        state.install(&new);
        drop(state);
        let shared = Arc::clone(self);
        task::spawn(async move { shared.subscribe_to_all(&new).await });
        true
    }

    async fn subscribe_to_all(&self, new: &Arc<VoterConnection>) {
        // Read the channels only after storing the connection. A listener that is added later then subscribes
        // by itself.
        let channels = self.subscriptions.channels(|channel| self.serves_channel(channel));
        self.subscribe(new, &channels).await;
        new.has_subscribed.store(true, Ordering::Relaxed);
    }

    pub(crate) fn connected(&self) -> Option<Arc<VoterConnection>> {
        self.state.lock().connected()
    }

    /// The open connection, unless it may be dead.
    pub(crate) fn healthy_connection(&self) -> Option<Arc<VoterConnection>> {
        self.connected().filter(|connection| connection.liveness.suspected_dead_for().is_none())
    }

    /// Whether `connection` is the current connection, even if it is broken.
    pub(crate) fn is_current(&self, connection: &Arc<VoterConnection>) -> bool {
        self.state.lock().is_current(connection)
    }

    /// Returns the handler that passes published messages to tickets and listeners. The handler holds a weak
    /// reference, so that a connection does not keep its voter alive.
    pub(crate) fn push_handler(self: &Arc<Self>) -> PushHandler {
        let shared: Weak<Self> = Arc::downgrade(self);
        Arc::new(move |channel, message| {
            let Some(shared) = shared.upgrade() else { return };
            let message = std::str::from_utf8(message).unwrap_or_default();
            shared.tickets.notify_turn(message);
            let channel = std::str::from_utf8(channel).unwrap_or_default();
            shared.subscriptions.notify(channel, message);
        })
    }

    /// Replaces the connection if a subscription has failed. Only a new connection retries failed
    /// subscriptions.
    pub(crate) fn retry_subscriptions(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        timeout: Duration,
    ) {
        let failure = self.subscriptions.any_failure();
        // Until this connection has subscribed, a recorded failure may stem from the previous connection.
        if let Some(error) = failure
            && connection.has_subscribed.load(Ordering::Relaxed)
        {
            self.replace(connection, &error, timeout);
        }
    }

    /// Subscribes on a connection, and records which channels the server refused.
    async fn subscribe(&self, connection: &Arc<VoterConnection>, channels: &[String]) {
        for together in channels.chunks(MAX_BATCH_SIZE) {
            if self.is_current(connection) {
                self.subscribe_batch(connection, together).await;
            }
        }
    }

    async fn subscribe_batch(&self, connection: &Arc<VoterConnection>, channels: &[String]) {
        let together = connection.subscribe(channels).await;
        let is_denied = |error: &VoterError| error.kind == VoterErrorKind::NoPerm;
        let outcomes = if channels.len() > 1 && together.as_ref().is_err_and(is_denied) {
            // Retry each channel alone, because the server refuses the whole command if the permission for
            // one channel is missing.
            join_all(channels.iter().map(|channel| connection.subscribe(slice::from_ref(channel)))).await
        } else {
            vec![together; channels.len()]
        };
        if !self.is_current(connection) {
            return;
        }
        let abandoned =
            self.subscriptions.record_outcomes(channels, outcomes, self.connector.settings.username());
        // Unsubscribe from channels whose listeners have left meanwhile. Their own `UNSUBSCRIBE` may have
        // preceded this `SUBSCRIBE`.
        if !abandoned.is_empty() {
            let _ = connection.unsubscribe(&abandoned).await;
        }
    }

    /// Unsubscribes, and then resubscribes to channels that have gained a listener meanwhile. The new
    /// listener's `SUBSCRIBE` may have reached the server first.
    async fn unsubscribe(&self, connection: &Arc<VoterConnection>, mut channels: Vec<String>) {
        for together in channels.chunks(MAX_BATCH_SIZE) {
            // If unsubscribing fails, messages arrive without a listener, which does no harm.
            let _ = connection.unsubscribe(together).await;
        }
        channels.retain(|channel| self.subscriptions.has_listener(channel));
        self.subscribe(connection, &channels).await;
    }

    /// Schedules a subscription update for a channel whose listeners have changed. The returned receiver
    /// closes when the update is done. Returns `None` without a connection, because the next connection
    /// subscribes to all channels.
    pub(crate) fn schedule_subscription_update(
        self: &Arc<Self>,
        channel: &str,
    ) -> Option<watch::Receiver<()>> {
        let runtime = self.connected().and(Handle::try_current().ok())?;
        let (task, new_task) = self.subscriptions.mark_changed(runtime.id(), channel);
        if let Some(running) = new_task {
            runtime
                .spawn(task::bind_to_process(Arc::clone(self).update_subscriptions(runtime.id(), running)));
        }
        Some(task)
    }

    async fn update_subscriptions(self: Arc<Self>, runtime: runtime::Id, _running: watch::Sender<()>) {
        // Yield, so that every ready task can add its channel to this batch.
        tokio::task::yield_now().await;
        let mut channels = self.subscriptions.take_changed(runtime);
        let Some(connection) = self.connected() else { return };
        channels.sort_unstable();
        channels.dedup();
        let (wanted, unwanted): (Vec<_>, _) =
            channels.into_iter().partition(|channel| self.subscriptions.has_listener(channel));
        join(self.subscribe(&connection, &wanted), self.unsubscribe(&connection, unwanted)).await;
    }
}

/// Waits for a usable connection: the attempt's result, the suspect connection if it responds first, or a
/// connection that was `opened` for another request.
async fn next_connection(
    suspect: Option<Arc<VoterConnection>>,
    mut attempt: Attempt,
    opened: impl Future<Output = Option<Arc<VoterConnection>>>,
    timeout: Duration,
) -> ConnectResult {
    let attempted = async {
        let outcome = attempt.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Unreachable)))
    };
    let Some(suspect) = suspect else { return attempted.await };

    let attempted = async {
        let outcome = attempted.await;
        if outcome.is_err()
            && let Some(silence) = suspect.liveness.suspected_dead_for()
        {
            // This request fails only once the suspect connection has been silent for the request's whole
            // timeout.
            if let Ok(Some(new)) = tokio::time::timeout(timeout.saturating_sub(silence), opened).await {
                return Ok(new);
            }
        }
        outcome
    };

    tokio::select! {
        biased;
        () = suspect.liveness.recovery() => Ok(Arc::clone(&suspect)),
        outcome = attempted => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reconnect_delay_after_wrong_voter_name_is_below_two_minimum_ttls() {
        let error = VoterError::new(VoterErrorKind::Mismatch).for_wrong_voter_name();
        assert!(reconnect_delay_after(&error) < 2 * quorate_proto::MIN_TTL);
    }
}
