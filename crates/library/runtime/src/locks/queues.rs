//! The queue of a lock's waiters. One voter stores the queue, and only the first waiter has the *turn* to
//! request the lease.
//!
//! The queue never decides who holds the lease, so safety does not depend on this module. If no queue works,
//! every waiter gets the turn, and the waiters race. A turn lasts until the waiter loses an attempt to a rival.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use quorate_host::sync::Mutex;
use quorate_host::{clock, random, task};
use quorate_proto::{Event, Moment, Term};
use quorate_redis::{QueueOperation, QueuePosition, Ticket, VoterError};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::report::candidate_span;
use crate::voters::release_listener::ReleaseListener;
use crate::voters::scoped_voter::ScopedVoter;

/// How often a waiter checks whether the first waiter has stalled. A stalled waiter delays the queue by this
/// interval plus the grace period in `queue.lua`.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// In a long queue, a waiter's time between two checks is this value times the number of waiters ahead of it.
/// All waiters together then send only a few hundred requests per second.
const CHECK_INTERVAL_PER_WAITER: Duration = Duration::from_millis(4);
/// The longest time between a waiter's requests to the queue, well below the queue's expiry time.
const MAX_VISIT_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout for a request to the queue, in addition to four round trips. If the queue's voter hangs, a
/// free lock is delayed by this timeout.
const QUEUE_TIMEOUT: Duration = Duration::from_millis(250);
/// How long a voter's queues are avoided after a failed request, in favour of the next voter.
const FAILURE_COOLDOWN: Duration = Duration::from_secs(10);

/// The queueing state shared by all locks of one key prefix in this process.
pub(crate) struct LockQueues {
    process: u64,
    ticket_counter: AtomicU32,
    /// When a queue request last failed at each voter.
    last_failure_by_voter: Mutex<Vec<Option<Moment>>>,
}

impl LockQueues {
    pub(crate) fn new(voters: usize) -> Self {
        let process = random::expect_u64();
        let last_failure_by_voter = Mutex::new(vec![None; voters]);
        Self { process, ticket_counter: AtomicU32::new(0), last_failure_by_voter }
    }

    /// The voters whose queues to try, sorted by name so that all processes choose the same queue. A voter
    /// that has failed recently is used only if no other voter is left.
    fn voters_in_order(&self, voters: &[ScopedVoter]) -> Vec<usize> {
        let now = clock::now().at;
        let last_failure_by_voter = self.last_failure_by_voter.lock();
        let has_failed = |index: &usize| {
            last_failure_by_voter[*index].is_some_and(|at| now.observer_elapsed(at) < FAILURE_COOLDOWN)
        };
        // Use only the voters that currently count for a quorum: before a change of voters begins, some
        // waiters may not know the new voters.
        let deciding =
            voters.first().map_or_default(|one| one.scope.lists().list().voters_counted_for_quorum());
        let mut all: Vec<_> = deciding.iter().filter(|&index| !voters[index].voter.is_silent()).collect();
        all.sort_by_key(|&index| voters[index].voter.name());
        let (avoided, healthy): (Vec<_>, Vec<_>) = all.into_iter().partition(has_failed);
        if healthy.is_empty() { avoided.into_iter().take(1).collect() } else { healthy }
    }

    fn record_failure(&self, voter: usize) {
        self.last_failure_by_voter.lock()[voter] = Some(clock::now().at);
    }
}

/// The queue position that a [`Waiter`] reports to its candidate.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReportedQueuePosition {
    Nothing,
    /// The lease is free, and nobody waits. The waiter has not entered the queue.
    NoQueue,
    Behind,
    Turn,
}

/// One candidate's state in the queue of a lock's waiters.
pub(crate) struct LockQueueClient {
    queues: Arc<LockQueues>,
    releases: ReleaseListener,
    /// Dropping the handle leaves the queue.
    waiter: Option<WaiterHandle>,
    /// Updates from the [`Waiter`] task. `Some` only while the candidate waits for its turn.
    update: Option<watch::Receiver<ReportedQueuePosition>>,
    /// Cancelling this token gives the candidate its turn, regardless of its position in the queue.
    stop_waiting: CancellationToken,
    /// Since when all polls have shown the lease free, and with which term.
    free_since: Option<(Moment, Term)>,
    /// Whether another candidate is known to hold the lease. Shared with the [`Waiter`] task.
    is_held: Arc<AtomicBool>,
    pub(crate) has_queued_behind_others: bool,
}

/// Keeps the [`Waiter`] task running.
struct WaiterHandle {
    /// Asks for another turn. Closed if no queue works.
    turn_requests: mpsc::UnboundedSender<TurnRequest>,
    _left_queue: DropGuard,
}

/// One wait of the candidate for its turn.
struct TurnRequest {
    update: watch::Sender<ReportedQueuePosition>,
    stop_waiting: CancellationToken,
}

impl LockQueueClient {
    pub(crate) fn new(queues: Arc<LockQueues>, releases: ReleaseListener) -> Self {
        Self {
            queues,
            releases,
            waiter: None,
            update: None,
            stop_waiting: CancellationToken::new(),
            free_since: None,
            is_held: Arc::default(),
            has_queued_behind_others: false,
        }
    }

    /// Enters the queue only if the lease is held or has waiters. Returns the event for the core.
    pub(crate) fn peek(&mut self) -> Event {
        self.enter(QueueOperation::Peek)
    }

    /// Enters the queue to wait for the holder, unless already queued. Returns the event for the core.
    pub(crate) fn wait(&mut self) -> Option<Event> {
        self.waiter.is_none().then(|| self.enter(QueueOperation::WaitForHolder))
    }

    /// Waits for a turn after a rival has made an attempt fail. The candidate keeps its place if it has one, and
    /// enters the queue again if it was skipped. Returns the event for the core, or `None` if no queue works, so
    /// that the candidate has to back off.
    pub(crate) fn wait_after_refusal(&mut self) -> Option<Event> {
        let Some(waiter) = &self.waiter else { return Some(self.enter(QueueOperation::Wait)) };
        let turn_requests = Some(waiter.turn_requests.clone()).filter(|sender| !sender.is_closed())?;
        // If the task has just ended, it drops the request, which gives the candidate its turn.
        let _ = turn_requests.send(self.request_turn());
        Some(Event::Queued)
    }

    /// Records the latest `term` while polls show a free lease, or `None` while the lease is held. The
    /// candidate stops waiting once the lease has stayed free with the same term for `limit`. The queue's
    /// voter cannot detect that state if it alone still has a lease key.
    pub(crate) fn record_free(&mut self, term: Option<Term>, limit: Duration) {
        let now = clock::now().at;
        let unchanged = self.free_since.filter(|&(_, before)| Some(before) == term);
        self.free_since = unchanged.or(term.map(|term| (now, term)));
        if unchanged.is_some_and(|(since, _)| now.observer_elapsed(since) > limit + CHECK_INTERVAL) {
            self.stop_waiting.cancel();
        }
    }

    /// Records whether another candidate holds the lease. While the lease is held, the first waiter is not
    /// skipped as stalled.
    pub(crate) fn record_other_holder(&self, is_held: bool) {
        self.is_held.store(is_held, Ordering::Relaxed);
    }

    pub(crate) fn is_waiting_for_turn(&self) -> bool {
        self.update.is_some()
    }

    /// Leaves the queue. Returns an event for the core if the candidate was still waiting for its turn.
    pub(crate) fn leave(&mut self) -> Option<Event> {
        self.waiter = None;
        self.update.take().map(|_| Event::Turn { has_waited: false })
    }

    /// Waits for an update from the queue, and returns it as an event for the core. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Event {
        let Some(update) = &mut self.update else { return std::future::pending().await };
        let update = if update.changed().await.is_ok() {
            *update.borrow_and_update()
        } else {
            ReportedQueuePosition::Turn
        };
        match update {
            ReportedQueuePosition::Nothing | ReportedQueuePosition::Behind => {
                self.has_queued_behind_others = true;
                return Event::Wake;
            }
            ReportedQueuePosition::NoQueue => self.waiter = None,
            ReportedQueuePosition::Turn => {}
        }
        self.update = None;
        Event::Turn { has_waited: update == ReportedQueuePosition::Turn }
    }

    fn enter(&mut self, visit: QueueOperation) -> Event {
        let left_queue = CancellationToken::new();
        let (turn_requests, later_requests) = mpsc::unbounded_channel();
        let waiter = Waiter {
            queues: Arc::clone(&self.queues),
            releases: self.releases.clone(),
            request: self.request_turn(),
            later_requests,
            is_held: Arc::clone(&self.is_held),
            left_queue: left_queue.clone(),
        };
        task::spawn(waiter.run(visit));
        self.waiter = Some(WaiterHandle { turn_requests, _left_queue: left_queue.drop_guard() });
        Event::Queued
    }

    fn request_turn(&mut self) -> TurnRequest {
        let (update, receiver) = watch::channel(ReportedQueuePosition::Nothing);
        self.update = Some(receiver);
        self.stop_waiting = CancellationToken::new();
        self.free_since = None;
        TurnRequest { update, stop_waiting: self.stop_waiting.clone() }
    }
}

/// The background task that keeps one candidate's position in a lock's queue.
struct Waiter {
    queues: Arc<LockQueues>,
    releases: ReleaseListener,
    /// The candidate's latest request.
    request: TurnRequest,
    later_requests: mpsc::UnboundedReceiver<TurnRequest>,
    is_held: Arc<AtomicBool>,
    left_queue: CancellationToken,
}

/// Why a [`Waiter`] stops using one voter's queue.
enum QueueExit {
    /// The candidate needs no queue any more.
    Done,
    /// The candidate has lost to a rival, which probably uses the queue of another voter. That voter was silent
    /// when the candidate began to wait.
    WrongVoter,
}

impl Waiter {
    async fn run(mut self, mut first_visit: QueueOperation) {
        let timeout = self.timeout();
        let mut untried = self.voters_in_order().into_iter();
        while let Some(index) = untried.next() {
            let ScopedVoter { voter, scope } = &self.releases.scoped()[index];
            let number = self.queues.ticket_counter.fetch_add(1, Ordering::Relaxed);
            let ticket = voter.ticket(scope, self.queues.process, number, self.round_trip());
            match self.queue(index, &ticket, first_visit, timeout).await {
                Ok(QueueExit::Done) => return,
                Ok(QueueExit::WrongVoter) => {
                    untried = self.voters_in_order().into_iter();
                    first_visit = QueueOperation::Wait;
                }
                Err(error) => {
                    let voter = self.releases.scoped()[index].voter.name();
                    tracing::debug!(parent: &self.span(), voter, %error,
                        "cannot use the queue of a voter");
                    self.queues.record_failure(index);
                }
            }
            // Even a voter that was too slow may have queued the ticket, so remove it. If the removal fails, the
            // next waiter skips the ticket.
            task::spawn(async move { ticket.visit(QueueOperation::Leave, timeout).await });
            if self.left_queue.is_cancelled() {
                return;
            }
        }
        self.give_turn().await;
    }

    /// Waits for turns in the queue of `voter`, and stays queued until the candidate leaves. An error means that
    /// the candidate still waits for its turn.
    async fn queue(
        &mut self,
        voter: usize,
        ticket: &Ticket,
        mut visit: QueueOperation,
        timeout: Duration,
    ) -> Result<QueueExit, VoterError> {
        loop {
            if !self.wait_for_turn(ticket, visit, timeout).await? {
                self.report(ReportedQueuePosition::NoQueue);
                return Ok(QueueExit::Done);
            }
            self.give_turn().await;

            let Some(request) = self.stay(ticket, timeout).await else { break };
            self.request = request;
            if self.voters_in_order().first().is_some_and(|&first| first != voter) {
                return Ok(QueueExit::WrongVoter);
            }
            visit = QueueOperation::Wait;
            // Discard a reminder of the turn that has ended: the ticket may have been skipped since.
            let _ = ticket.became_first().now_or_never();
        }

        // Ignore a failure: the next waiter then skips this ticket.
        let _ = ticket.visit(QueueOperation::Leave, timeout).await;
        Ok(QueueExit::Done)
    }

    fn voters_in_order(&self) -> Vec<usize> {
        self.queues.voters_in_order(self.releases.scoped())
    }

    /// Returns `false` if a [`QueueOperation::Peek`] finds nothing to wait for.
    async fn wait_for_turn(
        &self,
        ticket: &Ticket,
        first_visit: QueueOperation,
        timeout: Duration,
    ) -> Result<bool, VoterError> {
        let mut visited = ticket.visit(first_visit, timeout).await?;

        let mut logged_ahead = 0;
        while let Some(place) = visited {
            if std::mem::replace(&mut logged_ahead, place.ahead) != place.ahead {
                tracing::debug!(parent: &self.span(), ahead = place.ahead,
                    "waiting in the queue for the lock");
            }
            if !self.wait_for_next_check(ticket, place).await {
                break;
            }
            let is_held = self.is_held.load(Ordering::Relaxed);
            let visit = if is_held { QueueOperation::WaitForHolder } else { QueueOperation::Wait };
            visited = ticket.visit(visit, timeout).await?;
        }

        Ok(visited.is_some())
    }

    /// Keeps the queue from expiring during the candidate's turn. Returns the candidate's request for another
    /// turn, or `None` once the candidate leaves.
    async fn stay(&mut self, ticket: &Ticket, timeout: Duration) -> Option<TurnRequest> {
        loop {
            if let Ok(request) = tokio::time::timeout(MAX_VISIT_INTERVAL, self.later_requests.recv()).await {
                return request;
            }
            // Ignore a failure: at worst the queue expires, and later waiters start a new queue.
            let _ = ticket.visit(QueueOperation::Stay, timeout).await;
        }
    }

    /// Waits until the queue has to be checked again. Returns `false` if the turn has come or is no longer
    /// needed.
    async fn wait_for_next_check(
        &self,
        ticket: &Ticket,
        QueuePosition { ahead, check_in }: QueuePosition,
    ) -> bool {
        if ahead == 0 {
            return false;
        }

        self.report(ReportedQueuePosition::Behind);
        let usual = (CHECK_INTERVAL_PER_WAITER * ahead).clamp(CHECK_INTERVAL, MAX_VISIT_INTERVAL);
        let mut check = pin!(tokio::time::sleep(check_in.unwrap_or(usual)));
        let mut is_second = ahead == 1;

        loop {
            // Subscribe to releases in second place, so that subscribing does not delay the turn. Waiters
            // further back do not subscribe, because every release would wake them.
            if is_second {
                self.subscribe().await;
            }
            tokio::select! {
                biased;
                () = self.left_queue.cancelled() => return false,
                () = self.request.stop_waiting.cancelled() => return false,
                () = ticket.became_first() => return false,
                () = ticket.became_second() => is_second = true,
                () = &mut check => return true,
            }
        }
    }

    fn timeout(&self) -> Duration {
        QUEUE_TIMEOUT + 4 * self.round_trip()
    }

    /// The round trip to the most distant voter.
    fn round_trip(&self) -> Duration {
        let voters = self.releases.scoped();
        let round_trips =
            voters.iter().filter_map(|ScopedVoter { voter, scope }| Some(voter.known(scope)?.round_trip));
        round_trips.max().unwrap_or_default()
    }

    fn span(&self) -> tracing::Span {
        candidate_span(self.releases.scoped().first().map_or("", |voter| voter.scope.election()), None)
    }

    /// Subscribes to release notifications. Needs a timeout, because the request may be stuck behind a
    /// command on a dead connection. Polls then detect any missed release.
    async fn subscribe(&self) {
        let subscribing = tokio::time::timeout(self.timeout(), self.releases.subscribe_at_quorum());
        self.left_queue.run_until_cancelled(subscribing).await;
    }

    /// Gives the candidate its turn. Subscribes first, because the core polls at once and must be notified of
    /// every release after that poll.
    async fn give_turn(&self) {
        self.subscribe().await;
        self.report(ReportedQueuePosition::Turn);
    }

    fn report(&self, update: ReportedQueuePosition) {
        self.request.update.send_if_modified(|known| std::mem::replace(known, update) != update);
    }
}
