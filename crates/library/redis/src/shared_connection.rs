//! The one connection to a voter's server, which all elections of the process share, and the attempts to open it.
//!
//! The address may lead to another server than when the connection was opened: after a failover the old primary keeps its
//! connections. So every error on an open connection leads to a new one, at a limited rate. The old connection stays in
//! use until the new one is ready, because the error may concern one election only. Requests under way end on the old one.
//!
//! A timeout breaks nothing. If the connection may be dead (`super::liveness`), requests wait for what comes first: a
//! response on it, or a new connection.
//!
//! Each lane of timeouts has at most one attempt, and the first that succeeds ends all others. So a short timeout does not
//! cut off the handshake of a long one, and a long one that hangs does not delay a short one. An attempt that times out
//! starts one with [`CONNECT_TIMEOUT`], in case the voter is only slow. That one ends early if requests stop coming.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::Moment;
use tokio::sync::watch;

use super::error::{VoterError, VoterErrorKind};
use super::lanes::{Lane, PerLane};
use super::redis::VoterConnection;
use super::{ConnectedVoter, Voter, lock};

/// An attempt to connect may last twice as long as the requests of its lane. So a handshake of several round trips
/// that is too slow for one request is finished for the next one, and an attempt that began during an outage soon makes
/// room for a new one.
const CONNECT_TIMEOUT_FACTOR: u32 = 2;
/// For a slow voter. Connecting takes four round trips, and up to fourteen with TLS and Sentinels. Each may take a second.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// A standby polls at least every four timeouts. One more is margin.
const WANTED_FOR_TIMEOUTS: u32 = 5;
/// A command gives up connecting after this long without a response: a round trip of a second, and a margin.
const CONNECT_STEP_TIMEOUT: Duration = Duration::from_millis(1400);
/// The first call of a script takes three round trips, because it loads the script. One more is margin.
const ROUND_TRIPS_IN_TIMEOUT: u32 = 4;
/// So the default timeout grows to 4 s, which allows for round trips of a second.
const MAX_TIMEOUT_FACTOR: u32 = 8;
/// The least time for a subscription to be confirmed, whichever user has opened the connection: that of the default ttl.
const MIN_COMMAND_TIMEOUT: Duration = Duration::from_secs(1);

/// The least time between an attempt to connect and the next, if the server refuses to vote. Not more than the shortest
/// ttl, which a promoted replica has to wait anyway.
const PAUSE_AFTER_SERVER_ERROR: Duration = Duration::from_secs(1);
/// The same for errors that may last for good while other requests succeed. Each connection subscribes to all channels.
const PAUSE_AFTER_REQUEST_ERROR: Duration = Duration::from_secs(10);

/// How long after the last attempt to connect this error leads to another one.
fn pause_after(error: &VoterError) -> Duration {
    // An address that was crossed for a moment must be looked up again before the server at its end is renamed.
    if error.may_concern_one_name() && !error.is_of_other_name() {
        PAUSE_AFTER_REQUEST_ERROR
    } else {
        PAUSE_AFTER_SERVER_ERROR
    }
}

/// Slow Sentinels or nodes show as missing witnesses.
fn is_timeout(error: &VoterError) -> bool {
    matches!(error.kind, VoterErrorKind::Timeout | VoterErrorKind::Witnesses)
}

type Opened = Result<Arc<VoterConnection>, VoterError>;
/// `None` while the attempt goes on.
type Attempt = watch::Receiver<Option<Opened>>;

/// The one connection, and the attempts to open the next.
#[derive(Default)]
pub(super) struct ConnectionState {
    connection: Option<Arc<VoterConnection>>,
    /// When the last connection was opened. A change ends all attempts.
    opened: watch::Sender<Moment>,
    lanes: PerLane<LaneState>,
    /// Until when the requests so far make an attempt worth finishing.
    wanted_until: Moment,
}

#[derive(Default)]
struct LaneState {
    attempt: Option<Attempt>,
    /// When the last attempt ended.
    attempted: Moment,
    /// For an attempt, by the longest timeout that has asked for one.
    limit: Duration,
}

impl ConnectionState {
    /// How many attempts are under way. Each has a reference to the voter.
    pub(super) fn attempts(&self) -> usize {
        let attempts = self.lanes.iter().filter_map(|lane| lane.attempt.as_ref());
        attempts.filter(|attempt| attempt.has_changed().is_ok()).count()
    }

    fn record_wanted(&mut self, timeout: Duration) {
        self.wanted_until = self.wanted_until.latest(clock::now().at.plus(timeout * WANTED_FOR_TIMEOUTS));
    }

    fn connected(&self) -> Option<Arc<VoterConnection>> {
        self.connection.as_ref().filter(|connection| !connection.is_broken()).cloned()
    }

    fn is_present(&self, connection: &Arc<VoterConnection>) -> bool {
        self.connection.as_ref().is_some_and(|present| Arc::ptr_eq(present, connection))
    }
}

impl Voter {
    /// Connects for a caller that does not retry its requests. The wait goes on while the server responds to each step, for
    /// which it has at least `timeout`. So a dead voter costs one step. [`Self::failure`] has the error.
    pub async fn connect(&self, timeout: Duration) {
        let began = clock::now().at;
        let step_timeout = timeout.max(CONNECT_STEP_TIMEOUT);
        let mut connecting = pin!(self.connection(timeout.max(CONNECT_TIMEOUT / CONNECT_TIMEOUT_FACTOR)));
        let error = loop {
            let last_step = self.shared().last_step().latest(began);
            // A server that has been slow so far gets more time.
            let deadline = last_step.plus(step_timeout + last_step.leader_elapsed(began));
            let left = deadline.observer_elapsed(clock::now().at);
            match tokio::time::timeout(left, &mut connecting).await {
                Ok(Ok(_)) => return,
                Ok(Err(error)) => break error.for_user(self.username()),
                Err(_) if !left.is_zero() => {}
                // The first request finds out which members of the group are silent.
                Err(_) if self.shared().kind.members().is_some() => return,
                Err(_) => break self.shared().route.refine_error(VoterError::new(VoterErrorKind::Timeout)),
            }
        };
        lock(&self.shared().known).failed(&error, began);
    }

    /// Whether a connection is open, and is not suspected to be dead.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.shared().healthy_connection().is_some()
    }

    /// `timeout`, or more if the last response was slow. For requests on which no lease depends.
    #[must_use]
    pub fn adapted_timeout(&self, timeout: Duration) -> Duration {
        let Some(connection) = self.shared().healthy_connection() else { return timeout };
        let needed = connection.liveness.last_round_trip() * ROUND_TRIPS_IN_TIMEOUT;
        needed.clamp(timeout, timeout.saturating_mul(MAX_TIMEOUT_FACTOR))
    }

    /// The connection to the voter's server. The first one shows whether an ordinary URL leads to a cluster.
    pub(super) async fn connection(&self, timeout: Duration) -> Opened {
        let before = self.shared();
        match before.connection(timeout).await {
            Err(_) if !Arc::ptr_eq(&before, &self.shared()) => self.shared().connection(timeout).await,
            opened => opened,
        }
    }

    /// Runs `act` on the connection, within the [adapted](Self::adapted_timeout) timeout, connecting included.
    pub(super) async fn with_connection<T>(
        &self,
        timeout: Duration,
        act: impl AsyncFnOnce(&VoterConnection) -> Result<T, VoterError>,
    ) -> Result<T, VoterError> {
        let mut used = None;
        let acting = async {
            let (connection, _) = used.insert((self.connection(timeout).await?, clock::now().at));
            act(connection).await
        };
        let acted = tokio::time::timeout(self.adapted_timeout(timeout), acting).await;
        let acted = acted.unwrap_or_else(|_| {
            Err(self.shared().route.refine_error(VoterError::new(VoterErrorKind::Timeout)))
        });
        if let (Some((connection, sent)), Err(error)) = (&used, &acted) {
            self.shared().record_error(connection, error, *sent, timeout);
        }
        acted.map_err(|error| error.for_user(self.username()))
    }
}

impl ConnectedVoter {
    /// When the server, or a member of its group, last responded to a step of connecting.
    fn last_step(&self) -> Moment {
        let of_members = self.kind.members().into_iter().flat_map(|members| members.last_steps());
        of_members.fold(self.route.last_step(), Moment::latest)
    }

    /// The open connection, or the result of an attempt to open one.
    pub(super) async fn connection(self: &Arc<Self>, timeout: Duration) -> Opened {
        let (suspect, attempt, mut openings) = {
            let mut state = lock(&self.state);
            match state.connected() {
                Some(connection) if connection.liveness.suspect_for().is_none() => return Ok(connection),
                suspect => {
                    state.connection.clone_from(&suspect);
                    state.record_wanted(timeout);
                    (suspect, self.attempt(&mut state, timeout), state.opened.subscribe())
                }
            }
        };
        // In a `Box`, because this is rare and thousands of requests wait at a time.
        let opened = async move {
            openings.changed().await.ok()?;
            self.connected()
        };
        Box::pin(next_connection(suspect, attempt, opened, timeout)).await
    }

    /// Records that a request with this timeout, which was sent at `sent`, has failed.
    pub(super) fn record_error(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        error: &VoterError,
        sent: Moment,
        timeout: Duration,
    ) {
        // A timeout is shown as one of the name service while a look-up hangs.
        if matches!(error.kind, VoterErrorKind::Timeout | VoterErrorKind::Dns) {
            connection.record_timeout(sent);
        } else {
            self.replace(connection, error, timeout);
        }
    }

    /// Begins to replace a connection because of an error, unless it is too early for that.
    pub(super) fn replace(
        self: &Arc<Self>,
        connection: &Arc<VoterConnection>,
        error: &VoterError,
        timeout: Duration,
    ) {
        let mut state = lock(&self.state);
        let last = state.lanes.get(Lane::of(timeout)).attempted.latest(*state.opened.borrow());
        let is_due = clock::now().at.leader_elapsed(last) >= pause_after(error);
        // The next request replaces a broken connection.
        if is_due && state.is_present(connection) && !connection.is_broken() {
            state.record_wanted(timeout);
            self.attempt(&mut state, timeout);
        }
    }

    /// The attempt of this timeout's lane, which begins now if there is none.
    fn attempt(self: &Arc<Self>, state: &mut ConnectionState, timeout: Duration) -> Attempt {
        let lane = Lane::of(timeout);
        let own = state.lanes.get_mut(lane);
        own.limit = own.limit.max(timeout * CONNECT_TIMEOUT_FACTOR);
        // An attempt whose sender is gone has ended with its runtime.
        if let Some(attempt) = own.attempt.as_ref().filter(|attempt| attempt.has_changed().is_ok()) {
            return attempt.clone();
        }
        let (outcome_sender, attempt) = watch::channel(None);
        let limit = own.limit;
        own.attempt = Some(attempt.clone());
        // The long attempt allows for many round trips, and a command takes one.
        let for_command = |lane: &LaneState| {
            if lane.limit == CONNECT_TIMEOUT { 2 * CONNECT_STEP_TIMEOUT } else { lane.limit }
        };
        let command_timeout = state.lanes.iter().map(for_command).fold(MIN_COMMAND_TIMEOUT, Duration::max);
        let shared = Arc::clone(self);
        let mut opened = state.opened.subscribe();
        task::spawn(async move {
            let outcome = tokio::select! {
                outcome = tokio::time::timeout(limit, shared.connect(limit / CONNECT_TIMEOUT_FACTOR, command_timeout)) => outcome.ok(),
                _ = opened.changed() => None,
                () = shared.until_unwanted() => None,
            };
            let outcome = outcome.map(|outcome| outcome.inspect(|_| shared.route.mark_known()));
            let outcome = outcome.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Timeout)));
            shared
                .end_attempt(lane, outcome.map_err(|error| shared.route.refine_error(error)), outcome_sender)
                .await;
        });
        attempt
    }

    async fn until_unwanted(&self) {
        loop {
            let left = lock(&self.state).wanted_until.observer_elapsed(clock::now().at);
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left).await;
        }
    }

    /// Passes on the outcome of an attempt, unless another attempt has won, and subscribes on a new connection.
    async fn end_attempt(
        self: &Arc<Self>,
        lane: Lane,
        outcome: Opened,
        outcome_sender: watch::Sender<Option<Opened>>,
    ) {
        let (new, _replaced) = {
            let mut state = lock(&self.state);
            let now = clock::now().at;
            let own = state.lanes.get_mut(lane);
            let is_own = |attempt: &mut Attempt| attempt.same_channel(&outcome_sender.subscribe());
            if own.attempt.take_if(is_own).is_none() {
                let winner =
                    state.connection.clone().ok_or_else(|| VoterError::new(VoterErrorKind::Unreachable));
                outcome_sender.send_replace(Some(winner));
                return;
            }
            own.attempted = now;
            outcome_sender.send_replace(Some(outcome.clone()));
            let may_need_longer = own.limit < CONNECT_TIMEOUT && outcome.as_ref().is_err_and(is_timeout);
            if may_need_longer && state.connected().is_none_or(|open| open.liveness.suspect_for().is_some()) {
                self.attempt(&mut state, CONNECT_TIMEOUT / CONNECT_TIMEOUT_FACTOR);
            }
            let Ok(new) = outcome else { return };
            state.lanes.iter_mut().for_each(|other| other.attempt = None);
            state.opened.send_replace(now);
            // It stays open, and receives notifications, until the new connection has subscribed.
            (Arc::clone(&new), state.connection.replace(new).filter(|old| !old.is_broken()))
        };
        drop(outcome_sender);
        // Only after the state was set: a listener that is added from now on subscribes by itself.
        let channels: Vec<_> =
            lock(&self.listeners).keys().filter(|channel| self.serves(channel)).cloned().collect();
        self.subscribe(&new, &channels).await;
        new.has_subscribed.store(true, Ordering::Relaxed);
    }

    /// The open connection, if there is one.
    pub(super) fn connected(&self) -> Option<Arc<VoterConnection>> {
        lock(&self.state).connected()
    }

    /// The open connection, unless it may be dead.
    pub(super) fn healthy_connection(&self) -> Option<Arc<VoterConnection>> {
        self.connected().filter(|connection| connection.liveness.suspect_for().is_none())
    }

    /// Whether this is the present connection, even if it is broken.
    pub(super) fn is_present(&self, connection: &Arc<VoterConnection>) -> bool {
        lock(&self.state).is_present(connection)
    }
}

/// The outcome of an attempt, or the suspect connection if that responds first, or one that is `opened` for another request.
async fn next_connection(
    suspect: Option<Arc<VoterConnection>>,
    mut attempt: Attempt,
    opened: impl Future<Output = Option<Arc<VoterConnection>>>,
    timeout: Duration,
) -> Opened {
    let attempted = async {
        let outcome = attempt.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Unreachable)))
    };
    let Some(suspect) = suspect else { return attempted.await };
    let attempted = async {
        let outcome = attempted.await;
        if outcome.is_err()
            && let Some(silence) = suspect.liveness.suspect_for()
        {
            // Only a silence as long as its own timeout makes this request give up the connection.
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
    fn an_address_that_led_to_another_voter_is_looked_up_again_before_that_can_be_renamed() {
        let error = VoterError::new(VoterErrorKind::Mismatch).for_other_name();
        assert!(pause_after(&error) < 2 * quorate_proto::MIN_TTL);
    }
}
