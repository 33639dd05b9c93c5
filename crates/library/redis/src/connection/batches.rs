//! Batches concurrent requests into one Redis command.
//!
//! The polls of all elections of a process are due at the same instants, so a poll waits until every ready
//! task has queued its request. Any other request is sent at once if no command is in flight, and is batched
//! like a poll otherwise. At the limit of commands in flight (`queue`), requests wait until a response
//! arrives or they fill a batch. A request whose caller has given up is not sent.
//!
//! Requests keep their order, because a release should not arrive before the grant that it undoes. If the
//! server refuses a command for a lost script, the key layout or one forbidden key, its requests are repeated
//! one by one, ahead of the queue. A grant is not repeated if its release was requested meanwhile. A release
//! may still overtake its grant if the connection or the lane changes between them. This voter then keeps an
//! unused lease until that lease expires.
//!
//! Each *lane* (a class of requests with similar timeouts) has a queue and limits of its own. If more
//! requests wait than fit into a command, confirms and releases go first, and polls last: a late poll costs
//! time, and a late renewal costs a leadership.

mod queue;

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::slice;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_host::sync::Mutex;
use quorate_host::{clock, task};
use quorate_proto::{Moment, Operation};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::unconstrained;

use self::queue::{Caller, Queue, QueuedRequest};
use super::lanes::{Lane, PerLane};
use super::{MAX_REPEATS, VoterConnection, timeout};
use crate::error::{VoterError, VoterErrorKind};
use crate::wire::ScopedRequest;

/// A command counts as slow if it takes longer than a round trip plus its timeout divided by this number.
const SLOW_RESPONSE_TIMEOUT_DIVISOR: u32 = 4;
/// The round-trip time below which a server counts as near. The value is about the time in which the server
/// executes a batch of some tens of requests.
const LOW_LATENCY_ROUND_TRIP: Duration = Duration::from_millis(1);
/// The round-trip time from which a server counts as distant. It then has time for all commands in flight.
const HIGH_LATENCY_ROUND_TRIP: Duration = Duration::from_millis(5);

/// The script's response to a grant that arrives after its release.
const RELEASED_GRANT_RESPONSE: &str = "refused\treleased";

/// The script's response, and when it was read.
type ScriptReply = Result<(String, Moment), VoterError>;

#[derive(Default)]
pub(crate) struct Batches(PerLane<Mutex<Queue>>);

/// A handle to one of a connection's request queues. Each queue serves requests with similar timeouts.
#[derive(Clone)]
struct QueueHandle {
    connection: Arc<VoterConnection>,
    lane: Lane,
}

impl QueueHandle {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.connection.batches.0.get(self.lane).lock()
    }

    /// Queues a refused request again. A released grant gets the response that the server would give.
    fn repeat(&self, scoped: Box<ScopedRequest>, caller: Caller) {
        let Some(released) = self.lock().requeue(scoped, caller) else { return };
        let _ = released.reply_to.send(Ok((RELEASED_GRANT_RESPONSE.to_owned(), clock::now().at)));
    }
}

/// A future for the response to a request. Kept small, because thousands are pending at a time.
pub(crate) enum PendingReply {
    /// The request is queued, and will be sent in a batch.
    Waiting(oneshot::Receiver<ScriptReply>),
    /// The request is sent alone, once this future is polled.
    Unbatched(Pin<Box<dyn Future<Output = ScriptReply> + Send>>),
}

/// An error does not prove that the request had no effect: the server may have executed it.
impl Future for PendingReply {
    type Output = ScriptReply;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<ScriptReply> {
        let unreachable = |_| Err(VoterError::new(VoterErrorKind::Unreachable));
        match self.get_mut() {
            Self::Waiting(reply) => {
                Pin::new(reply).poll(context).map(|reply| reply.unwrap_or_else(unreachable))
            }
            Self::Unbatched(reply) => reply.as_mut().poll(context),
        }
    }
}

/// Queues an election's request on this connection, or sends it alone.
pub(crate) fn send_request(
    connection: &Arc<VoterConnection>,
    scoped: Box<ScopedRequest>,
    timeout: Duration,
) -> PendingReply {
    let queue = QueueHandle { connection: Arc::clone(connection), lane: Lane::of(timeout) };
    let is_distant = connection.liveness.round_trip() >= HIGH_LATENCY_ROUND_TRIP;
    let (reply, starts_batch) = {
        let mut state = queue.lock();
        state.is_distant = is_distant;
        if let Operation::Release { ballot } = scoped.request.operation
            && state.in_flight > 0
        {
            state.record_release(ballot);
        }

        let may_send = state.may_send_command();
        let is_only_one = state.in_flight == 0;
        if may_send {
            state.begin_sending();
        }

        if may_send && is_only_one && !matches!(scoped.request.operation, Operation::Observe { .. }) {
            drop(state);
            let unsent = SendOrderGuard(queue.clone());
            return PendingReply::Unbatched(Box::pin(
                InFlightPermit(queue).send_single(scoped, timeout, unsent),
            ));
        }

        let (reply_to, reply) = oneshot::channel();
        state.push(scoped, Caller { timeout, reply_to, refusals: 0 });
        (reply, may_send)
    };

    if starts_batch {
        // Spawn after unlocking: a runtime that is shutting down drops the task at once, and the drop
        // takes the same lock.
        task::spawn(InFlightPermit(queue.clone()).collect_and_send(SendOrderGuard(queue)));
    }
    PendingReply::Waiting(reply)
}

impl Batches {
    /// Returns a function that computes by how much the request's timeout must be extended for time spent in
    /// the queue. Call this method when the request begins.
    ///
    /// During a backlog the request may not have been sent yet. Then only a command that times out shows that
    /// the server is silent.
    pub(crate) fn timeout_extension(
        &self,
        began: Moment,
        timeout: Duration,
    ) -> impl Fn() -> Option<Duration> {
        let queue = self.0.get(Lane::of(timeout));
        let delay_before = queue.lock().local_send_delay(began);
        move || {
            let queue = queue.lock();
            let now = clock::now().at;
            let delay = queue.local_send_delay(now).saturating_sub(delay_before);
            let owed = (timeout + delay).saturating_sub(now.leader_elapsed(began)).min(delay);
            let is_since = |moment: Option<Moment>| moment.is_some_and(|moment| began.is_before(moment));
            let is_undecided = is_since(queue.last_backlog) && !is_since(queue.last_timeout_at);
            let rest = queue.timeout_left_since_response(timeout).or(is_undecided.then_some(timeout / 2));
            rest.or((!owed.is_zero()).then_some(owed))
        }
    }
}

/// Polls `request` once, which hands its command to the connection. Then allows the next command to be sent,
/// and awaits the response.
async fn submit<T>(request: impl Future<Output = T>, unsent: SendOrderGuard) -> T {
    let mut request = pin!(request);
    let first = poll_fn(|context| Poll::Ready(request.as_mut().poll(context))).await;
    drop(unsent);
    match first {
        Poll::Ready(done) => done,
        Poll::Pending => request.await,
    }
}

/// Sends requests that wait, if another command may be sent now.
fn flush(queue: &QueueHandle, mut state: MutexGuard<'_, Queue>) {
    // Send nothing outside a tokio runtime, where no caller can be waiting for a response.
    let Ok(runtime) = Handle::try_current() else { return };
    if !state.may_send_command() {
        return;
    }
    let batch = state.next();
    if !batch.is_empty() {
        state.begin_sending();
        drop(state);
        runtime.spawn(task::bind_to_process(
            InFlightPermit(queue.clone()).send_batch(batch, SendOrderGuard(queue.clone())),
        ));
    }
}

/// A permit for one command in flight. Dropping the permit sends queued requests.
struct InFlightPermit(QueueHandle);

/// A guard that holds back later commands until this command has been handed to the connection.
struct SendOrderGuard(QueueHandle);

impl Drop for SendOrderGuard {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.end_sending();
        flush(&self.0, state);
    }
}

impl InFlightPermit {
    async fn send_single(
        self,
        scoped: Box<ScopedRequest>,
        timeout: Duration,
        unsent: SendOrderGuard,
    ) -> ScriptReply {
        let request = self.0.connection.request(slice::from_ref(&scoped), true);
        let Some(mut responses) = submit(request, unsent).await? else {
            let (reply_to, reply) = oneshot::channel();
            self.0.repeat(scoped, Caller { timeout, reply_to, refusals: 0 });
            drop(self);
            return PendingReply::Waiting(reply).await;
        };
        let received = clock::now().at;
        self.0.lock().last_response_at = Some(received);
        Ok((responses.pop().unwrap_or_default(), received))
    }

    /// Yields so that every ready task can queue its request, and then sends the batch.
    async fn collect_and_send(self, unsent: SendOrderGuard) {
        tokio::task::yield_now().await;
        let batch = self.0.lock().next();
        if !batch.is_empty() {
            self.send_batch(batch, unsent).await;
        }
    }

    async fn send_batch(self, batch: Vec<QueuedRequest>, unsent: SendOrderGuard) {
        // Use the batch's longest timeout. No caller waits longer, and a wait for a silent server must not
        // keep the connection alive.
        let limit = batch.iter().map(|waiting| waiting.caller.timeout).max().unwrap_or_default();
        let (scoped, callers): (Vec<_>, Vec<_>) =
            batch.into_iter().map(|one| (one.scoped, one.caller)).unzip();

        let request = async {
            if callers.first().is_some_and(|caller| caller.refusals == 0) {
                return self.responses(&scoped, limit, true).await;
            }
            let each = scoped.chunks(1).zip(&callers);
            let each = each.map(|(one, caller)| self.responses(one, limit, caller.refusals < MAX_REPEATS));
            // Bypass tokio's cooperative budget, so that the first poll hands all requests to the connection.
            unconstrained(join_all(each)).await.into_iter().flatten().collect()
        };
        let replies = submit(request, unsent).await;

        for ((scoped, caller), reply) in scoped.into_iter().zip(callers).zip(replies) {
            match reply {
                // The caller may have given up by now.
                Some(reply) => drop(caller.reply_to.send(reply)),
                None => self.0.repeat(scoped, caller),
            }
        }
    }

    /// Sends one command. Returns a reply for each request, or `None` if the request is to be repeated.
    async fn responses(
        &self,
        scoped: &[Box<ScopedRequest>],
        limit: Duration,
        may_repeat: bool,
    ) -> Vec<Option<ScriptReply>> {
        let connection = &self.0.connection;
        let sent = clock::now().at;
        // Extend the timeout while the server is answering earlier commands, because it responds in order.
        let timeout_extension = || self.0.lock().timeout_left_since_response(limit);
        let responses = timeout::within(
            sent,
            sent,
            limit,
            pin!(connection.request(scoped, may_repeat)),
            timeout_extension,
        )
        .await;

        let received = clock::now().at;
        if responses.is_err() {
            self.0.lock().last_timeout_at = Some(received);
        }

        match responses.unwrap_or_else(|_| Err(VoterError::new(VoterErrorKind::Timeout))) {
            Ok(Some(responses)) => {
                let round_trip = connection.liveness.round_trip();
                let mut state = self.0.lock();
                state.last_response_at = Some(received);
                state.is_slow =
                    received.leader_elapsed(sent) > round_trip + limit / SLOW_RESPONSE_TIMEOUT_DIVISOR;
                state.prefers_larger_batches =
                    scoped.len() > 1 && round_trip < LOW_LATENCY_ROUND_TRIP && !state.is_slow;
                drop(state);
                responses.into_iter().map(|response| Some(Ok((response, received)))).collect()
            }
            Ok(None) => vec![None; scoped.len()],
            Err(error) => vec![Some(Err(error)); scoped.len()],
        }
    }
}

impl Drop for InFlightPermit {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.end_command();
        flush(&self.0, state);
    }
}
