//! Waiters for a lock take turns: one voter keeps their queue, and only the first of them asks for the lease.
//!
//! A turn decides who asks, never who holds. So nothing here has to be right, and if no queue works, all have the turn:
//! the waiters then race. A turn is never taken back.

use std::hash::BuildHasher;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_host::random::KeyedHasher;
use quorate_host::{clock, random, task};
use quorate_proto::{Event, Moment, Term};
use quorate_redis::{QueuePlace, QueueVisit, Ticket, VoterError};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::ScopedVoter;
use crate::driver::candidate_span;
use crate::releases::ReleaseListener;

/// How often a waiter checks on the first one. With the grace of `queue.lua` this is what a stopped waiter costs.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Far back in a long queue it checks less often: all together send a few hundred requests a second at most.
const CHECK_INTERVAL_PER_PLACE: Duration = Duration::from_millis(4);
/// The longest time between two visits, well within the time that a queue lasts.
const MAX_VISIT_INTERVAL: Duration = Duration::from_secs(2);
/// How long to wait for the queue's voter, besides four round trips. A free lock is delayed by this if that voter hangs.
const QUEUE_TIMEOUT: Duration = Duration::from_millis(250);
/// For how long the queues of the next voter are used after a failure.
const FAILURE_COOLDOWN: Duration = Duration::from_secs(10);
/// How many names that it has held a process remembers at most.
const MAX_RECENT_NAMES: usize = 256;

/// What the locks of a node share.
pub(crate) struct Queues {
    hasher: KeyedHasher,
    process: u64,
    tickets: AtomicU32,
    /// Hashes of names that this process has held.
    held: [AtomicU64; MAX_RECENT_NAMES],
    /// When a visit to each voter has last failed.
    failed: Mutex<Vec<Option<Moment>>>,
}

impl Queues {
    pub(crate) fn new(voters: usize) -> Self {
        let hasher = KeyedHasher::default();
        let process = random::u64_or_weaker();
        let held = std::array::from_fn(|_| AtomicU64::new(0));
        let failed = Mutex::new(vec![None; voters]);
        Self { hasher, process, tickets: AtomicU32::new(0), held, failed }
    }

    fn slot(&self, name: &str) -> (&AtomicU64, u64) {
        let hash = self.hasher.hash_one(name);
        (&self.held[usize::from(hash.to_le_bytes()[0]) % MAX_RECENT_NAMES], hash)
    }

    /// The voters whose queues to try, in the order of their names, so that all processes choose the same. Those that
    /// have failed lately count only if there is no other.
    fn voters_in_order(&self, voters: &[ScopedVoter]) -> Vec<usize> {
        let now = clock::now().at;
        let failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
        let has_failed =
            |index: &usize| failed[*index].is_some_and(|at| now.observer_elapsed(at) < FAILURE_COOLDOWN);
        // Before a change of voters begins, processes that lack the new ones may wait, too.
        let deciding = voters.first().map(|one| one.scope.lists().list().deciding()).unwrap_or_default();
        let mut all: Vec<_> = deciding.iter().filter(|&index| !voters[index].voter.is_silent()).collect();
        all.sort_by_key(|&index| voters[index].voter.name());
        let (avoided, sound): (Vec<_>, Vec<_>) = all.into_iter().partition(has_failed);
        if sound.is_empty() { avoided.into_iter().take(1).collect() } else { sound }
    }

    fn record_failure(&self, voter: usize) {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)[voter] = Some(clock::now().at);
    }
}

/// What a waiter has learnt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum QueueUpdate {
    Nothing,
    /// The lease is free, and nobody waits. The waiter has not entered the queue.
    NoQueue,
    Behind,
    Turn,
}

/// The turns of one candidate.
pub(crate) struct Turns {
    queues: Arc<Queues>,
    releases: ReleaseListener,
    /// Is in the queue for as long as this exists.
    waiter: Option<DropGuard>,
    /// Until the turn has come.
    update: Option<watch::Receiver<QueueUpdate>>,
    /// Ends the wait whatever the queue says.
    stop_waiting: CancellationToken,
    /// Since when all polls have shown the lease free, and with which term.
    idle: Option<(Moment, Term)>,
    /// Shared with the waiter: as far as the candidate knows, another one holds the lease.
    is_held: Arc<AtomicBool>,
    has_begun: bool,
    /// Others are or were ahead in the queue.
    pub(crate) has_met_others: bool,
}

impl Turns {
    pub(crate) fn new(queues: Arc<Queues>, releases: ReleaseListener) -> Self {
        Self {
            queues,
            releases,
            waiter: None,
            update: None,
            stop_waiting: CancellationToken::new(),
            idle: None,
            is_held: Arc::default(),
            has_begun: false,
            has_met_others: false,
        }
    }

    /// Records that this process holds the name, or has until now.
    pub(crate) fn record_held(&self, name: &str) {
        let (slot, hash) = self.queues.slot(name);
        slot.store(hash, Ordering::Relaxed);
    }

    /// Before the first attempt. A process that has held the name must not pass those who began to wait meanwhile.
    /// Others ask at once, so a free lock costs nothing more.
    pub(crate) fn begin(&mut self, name: &str) -> Option<Event> {
        if std::mem::replace(&mut self.has_begun, true) {
            return None;
        }
        let (slot, hash) = self.queues.slot(name);
        (slot.load(Ordering::Relaxed) == hash).then(|| self.enter(QueueVisit::Peek))
    }

    /// Enters the queue behind another holder, unless it has. Returns the event for the core.
    pub(crate) fn wait(&mut self) -> Option<Event> {
        self.waiter.is_none().then(|| self.enter(QueueVisit::WaitForHolder))
    }

    /// Records the latest term if the polls show the lease free. A waiter takes the turn once that has stayed the same
    /// for `limit`: the queue's voter cannot see that, if it has a lease key that the others have not.
    pub(crate) fn record_free(&mut self, term: Option<Term>, limit: Duration) {
        let now = clock::now().at;
        let unchanged = self.idle.filter(|&(_, before)| Some(before) == term);
        self.idle = unchanged.or(term.map(|term| (now, term)));
        if unchanged.is_some_and(|(since, _)| now.observer_elapsed(since) > limit + CHECK_INTERVAL) {
            self.stop_waiting.cancel();
        }
    }

    /// While another candidate holds the lease, the first waiter is not passed over for leaving it untaken.
    pub(crate) fn record_other_holder(&self, is_held: bool) {
        self.is_held.store(is_held, Ordering::Relaxed);
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.update.is_some()
    }

    /// Leaves the queue. Returns the event for a core that still waited for its turn.
    pub(crate) fn leave(&mut self) -> Option<Event> {
        self.waiter = None;
        self.update.take().map(|_| Event::Turn { has_waited: false })
    }

    /// Returns the event for the core when there is news. Dropping the future loses nothing.
    pub(crate) async fn next(&mut self) -> Event {
        let Some(update) = &mut self.update else { return std::future::pending().await };
        let update =
            if update.changed().await.is_ok() { *update.borrow_and_update() } else { QueueUpdate::Turn };
        match update {
            QueueUpdate::Nothing | QueueUpdate::Behind => {
                self.has_met_others = true;
                return Event::Wake;
            }
            QueueUpdate::NoQueue => self.waiter = None,
            QueueUpdate::Turn => {}
        }
        self.update = None;
        Event::Turn { has_waited: update == QueueUpdate::Turn }
    }

    fn enter(&mut self, visit: QueueVisit) -> Event {
        let left = CancellationToken::new();
        let (update, receiver) = watch::channel(QueueUpdate::Nothing);
        let queues = Arc::clone(&self.queues);
        let releases = self.releases.clone();
        (self.stop_waiting, self.idle) = (left.child_token(), None);
        let stop_waiting = self.stop_waiting.clone();
        let is_held = Arc::clone(&self.is_held);
        task::spawn(
            Waiter { queues, releases, update, is_held, stop_waiting, left: left.clone() }.run(visit),
        );
        (self.waiter, self.update) = (Some(left.drop_guard()), Some(receiver));
        Event::Queued
    }
}

/// The task that keeps one place in a queue.
struct Waiter {
    queues: Arc<Queues>,
    releases: ReleaseListener,
    update: watch::Sender<QueueUpdate>,
    is_held: Arc<AtomicBool>,
    /// Also cancelled with `left`.
    stop_waiting: CancellationToken,
    left: CancellationToken,
}

impl Waiter {
    async fn run(self, first_visit: QueueVisit) {
        let voters = self.releases.scoped();
        let timeout = self.timeout();
        for index in self.queues.voters_in_order(voters) {
            let ScopedVoter { voter, scope } = &voters[index];
            let ticket =
                voter.ticket(scope, self.queues.process, self.queues.tickets.fetch_add(1, Ordering::Relaxed));
            let Err(error) = self.queue(&ticket, first_visit, timeout).await else { return };
            tracing::debug!(parent: &self.span(), voter = voter.name(), %error, "cannot use the queue of a voter");
            self.queues.record_failure(index);
            // A voter that was merely slow has the ticket. If this fails, too, the next waiter passes over it.
            task::spawn(async move { ticket.visit(QueueVisit::Leave, timeout).await });
            if self.left.is_cancelled() {
                return;
            }
        }
        self.give_turn().await;
    }

    /// Returns when it has left this queue. After an error the turn is still to come.
    async fn queue(
        &self,
        ticket: &Ticket,
        first_visit: QueueVisit,
        timeout: Duration,
    ) -> Result<(), VoterError> {
        let mut visited = ticket.visit(first_visit, timeout).await?;
        let mut logged_ahead = 0;
        while let Some(place) = visited {
            if std::mem::replace(&mut logged_ahead, place.ahead) != place.ahead {
                tracing::debug!(parent: &self.span(), ahead = place.ahead, "waiting in the queue for the lock");
            }
            if !self.has_to_check(ticket, place).await {
                break;
            }
            let is_held = self.is_held.load(Ordering::Relaxed);
            let visit = if is_held { QueueVisit::WaitForHolder } else { QueueVisit::Wait };
            visited = ticket.visit(visit, timeout).await?;
        }
        if visited.is_none() {
            self.report(QueueUpdate::NoQueue);
            return Ok(());
        }
        self.give_turn().await;
        while tokio::time::timeout(MAX_VISIT_INTERVAL, self.left.cancelled()).await.is_err() {
            // If it fails, later waiters may begin a queue of their own.
            let _ = ticket.visit(QueueVisit::Stay, timeout).await;
        }
        // If it fails, the next waiter passes over this one.
        let _ = ticket.visit(QueueVisit::Leave, timeout).await;
        Ok(())
    }

    /// Waits at this place. Returns `false` when the turn has come or is not needed any more.
    async fn has_to_check(&self, ticket: &Ticket, QueuePlace { ahead, check_in }: QueuePlace) -> bool {
        if ahead == 0 {
            return false;
        }
        self.report(QueueUpdate::Behind);
        let usual = (CHECK_INTERVAL_PER_PLACE * ahead).clamp(CHECK_INTERVAL, MAX_VISIT_INTERVAL);
        let mut check = pin!(tokio::time::sleep(check_in.unwrap_or(usual)));
        let mut is_second = ahead == 1;
        loop {
            // Now, so that the turn does not wait for it. Waiters further back would be woken by every release.
            if is_second {
                self.subscribe().await;
            }
            tokio::select! {
                biased;
                () = self.stop_waiting.cancelled() => return false,
                () = ticket.called() => return false,
                () = ticket.became_second() => is_second = true,
                () = &mut check => return true,
            }
        }
    }

    fn timeout(&self) -> Duration {
        let voters = self.releases.scoped();
        let round_trips =
            voters.iter().filter_map(|ScopedVoter { voter, scope }| Some(voter.known(scope)?.round_trip));
        QUEUE_TIMEOUT + 4 * round_trips.max().unwrap_or_default()
    }

    fn span(&self) -> tracing::Span {
        candidate_span(self.releases.scoped().first().map_or("", |voter| voter.scope.election()), None)
    }

    /// It may wait behind a command on a connection that has died. Polls then make up for a missed release.
    async fn subscribe(&self) {
        let subscribing = tokio::time::timeout(self.timeout(), self.releases.subscribe_first());
        self.left.run_until_cancelled(subscribing).await;
    }

    /// The core polls when it gets the turn, so no release may pass unheard after that.
    async fn give_turn(&self) {
        self.subscribe().await;
        self.report(QueueUpdate::Turn);
    }

    fn report(&self, update: QueueUpdate) {
        self.update.send_if_modified(|known| std::mem::replace(known, update) != update);
    }
}
