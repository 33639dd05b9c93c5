//! A leadership that a program holds.

mod hold_limit;

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use futures_util::future::OptionFuture;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::{Cause, Claim, ElectionProgress, EndCause};
use tokio_util::task::AbortOnDropHandle;

pub(super) use self::hold_limit::{HoldLimit, MIN_HEARTBEAT_TIMEOUT};
use super::deadline::wait_until;
use super::election::SharedElection;
use super::leadership_slot::SlotState;

/// Proof that this program was elected. Keep it as long as the work runs, and check it before every
/// operation.
///
/// Leadership is a function of time: [`holds`](Self::holds) and [`remaining`](Self::remaining) read the
/// clocks at each call, also while the voters are out of reach and the election's task is not running.
///
/// **Give a clone to every part of the work.** The lease is released only when the last clone is gone, and
/// while a clone is left this program does not campaign again. The time of the release depends on what is
/// known about the work:
///
/// - [`resign`](Self::resign) says that the work has stopped as soon as the clones are gone. The next leader
///   may start at once.
/// - Dropping the last clone without `resign`, as a panic or an aborted task does, proves nothing about
///   requests that are still on their way. The lease is kept until the last reported validity has passed, at
///   most about one TTL, and released then.
/// - With a [`heartbeat_timeout`](crate::ElectionBuilder::heartbeat_timeout), the lease of work that hangs is
///   released although clones are left.
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// # let mut election = quorate::Election::builder("orders").start(&voters)?;
/// let leadership = election.campaign().await?;
/// for queue in ["mail", "invoices"] {
///     let leadership = leadership.clone();
///     tokio::spawn(async move {
///         while leadership.may_work() {
///             handle_next(queue, leadership.term()).await;
///         }
///     });
/// }
/// tokio::select! {
///     _ = leadership.wait() => {}
///     () = shutdown_signal() => {}
/// }
/// leadership.resign().await; // Returns after both tasks have ended.
/// # Ok(()) });
/// # static BEGUN: tokio::sync::Notify = tokio::sync::Notify::const_new();
/// # async fn handle_next(_: &str, _: u64) { BEGUN.notify_one(); tokio::task::yield_now().await }
/// # async fn shutdown_signal() { BEGUN.notified().await }
/// ```
#[derive(Clone)]
#[must_use = "leadership is given up when this is dropped"]
pub struct Leadership {
    guard: Arc<LeadershipGuard>,
}

/// The state that all clones of a `Leadership` share. Dropping it gives up the lease.
struct LeadershipGuard {
    term: Term,
    inner: Arc<SharedElection>,
    is_resigned: AtomicBool,
    /// The latest end of the validity that [`Leadership::remaining`] has reported.
    promised: Mutex<Option<Moment>>,
    /// The task that enforces `hold_at_most` or `heartbeat_timeout`.
    limit_timer: OnceLock<AbortOnDropHandle<()>>,
}

impl Leadership {
    pub(super) fn new(term: Term, inner: Arc<SharedElection>) -> Self {
        let hold = LeadershipGuard {
            term,
            inner,
            is_resigned: AtomicBool::new(false),
            promised: Mutex::default(),
            limit_timer: OnceLock::new(),
        };
        Self { guard: Arc::new(hold) }
    }

    /// The fencing token: larger than that of every leadership completed before. Send it with every write,
    /// and let the resource refuse smaller ones. Stays below 2⁵³.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// let first = election.campaign().await?;
    /// let old_term = first.term();
    /// first.resign().await;
    ///
    /// let second = election.campaign().await?;
    /// assert!(second.term() > old_term);
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn term(&self) -> u64 {
        self.guard.term
    }

    /// The name of the election.
    #[must_use]
    pub fn election(&self) -> &str {
        &self.guard.inner.handle.candidate_info().election
    }

    /// Whether this program leads now. True also while the work is being stopped, because nobody else leads
    /// then.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.guard.valid_until().is_some_and(|until| clock::now().at.is_before(until))
    }

    /// Whether the work may go on, for work that checks this before each operation: true until
    /// [`wait`](Self::wait) returns. Unlike [`holds`](Self::holds) it leaves time to finish an operation, and
    /// once it is false it stays false.
    #[must_use]
    pub fn may_work(&self) -> bool {
        self.work_deadline().is_some()
    }

    /// How long this program certainly leads from now on, renewed or not; zero if it does not lead. Use it to
    /// limit the timeout of every request that must not outlive the leadership. It never reaches beyond the
    /// [`heartbeat_timeout`](crate::ElectionBuilder::heartbeat_timeout).
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// # let leadership = election.campaign().await?;
    /// if leadership.may_work() {
    ///     tokio::time::timeout(leadership.remaining(), write_one_order(leadership.term())).await?;
    /// }
    /// # Ok(()) });
    /// # async fn write_one_order(_: u64) {}
    /// ```
    #[must_use]
    pub fn remaining(&self) -> Duration {
        let Some(until) = self.guard.valid_until() else { return Duration::ZERO };
        let mut promised = self.guard.promised.lock();
        *promised = Some(promised.map_or(until, |before| before.latest(until)));
        drop(promised);
        until.observer_elapsed(clock::now().at)
    }

    /// Asks the voters: true only if a majority of them confirmed this term after the call. Use this check
    /// before operations that no fencing token protects. The check takes a round trip, and at most two voter
    /// timeouts if voters are silent.
    ///
    /// Keep a clone during the operation, and finish within [`remaining`](Self::remaining). No handover ends
    /// that time early, because the lease is not released while a clone exists. The call does not delay a
    /// [`resign`](Self::resign).
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// # let leadership = election.campaign().await?;
    /// // A mail server cannot compare terms.
    /// if leadership.verify().await {
    ///     tokio::time::timeout(leadership.remaining(), send_mail()).await?;
    /// }
    /// # Ok(()) });
    /// # async fn send_mail() {}
    /// ```
    #[must_use]
    pub async fn verify(&self) -> bool {
        self.guard.inner.verifier.confirms(self.guard.term).await && self.holds()
    }

    /// Returns the reason when the work must stop. From then on this leadership will end, whatever the voters
    /// respond. Stop the work, then [`resign`](Self::resign) or drop every clone.
    ///
    /// If renewals fail, the call returns early enough for the work to stop before anybody else may lead: at
    /// least [`stop_grace`](crate::ElectionBuilder::stop_grace) before [`remaining`](Self::remaining) is
    /// zero. If a majority of voters lost its data, or this host's clocks diverged, the call returns at once,
    /// with no validity remaining. The same is true when the heartbeat timeout passes.
    ///
    /// The timer runs in the calling task, so it is on time even if the task that renews is not. May be
    /// called by any number of tasks, and dropping the future changes nothing.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// # let leadership = election.campaign().await?;
    /// # let resigning = tokio::spawn(leadership.clone().resign());
    /// let server = start_server(leadership.term());
    /// let reason = leadership.wait().await;
    /// println!("stopping: {reason:?}");
    /// server.shut_down().await;
    /// leadership.resign().await;
    /// # resigning.await?;
    /// # Ok(()) });
    /// # struct Server;
    /// # impl Server { async fn shut_down(self) {} }
    /// # fn start_server(_: u64) -> Server { Server }
    /// ```
    pub async fn wait(&self) -> EndReason {
        let reason = self.guard.inner.wait_for_stop(self.guard.term).await;
        // This clone holds the leadership, so there is always a reason.
        reason.unwrap_or(EndReason::Resigned)
    }

    /// Resigns: [`wait`](Self::wait) returns everywhere, and when all other clones are gone the lease is
    /// released and the other candidates are notified. Returns when every voter has acknowledged, or its
    /// timeout passed. A single election then waits up to 200 ms until the voters have stored the end in the history.
    ///
    /// Renewals go on until the last clone is gone, so a part of the work that keeps its clone keeps the
    /// lease. Stop the work, and drop what it holds, before this call or on return of `wait`. If the future
    /// is dropped at an await, leadership is given up all the same once the clones are gone.
    ///
    /// If the [`heartbeat_timeout`](crate::ElectionBuilder::heartbeat_timeout) releases the lease, the call
    /// returns although the work that hangs still has its clone.
    pub async fn resign(self) {
        let inner = self.inner();
        self.release_lease(ElectionProgress::is_settled).await;
        if let Some(history) = &inner.history {
            history.write().await;
        }
    }

    /// Reports that the work has failed. Call this just before you [`resign`](Self::resign), drop the leadership, or
    /// return from the work of [`lead`](crate::Election::lead). The history and the churn alert then name an error as
    /// the cause. A panic that drops the last clone, or that leaves `lead`, needs no such call.
    ///
    /// The call stops no work, and delays no campaign. It has no effect once the work has been told to stop, or on a
    /// lock.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// let result = election.lead(|leadership| async move {
    ///     write_orders(leadership.term()).await.inspect_err(|_| leadership.fail())
    /// }).await?;
    /// # assert!(result.is_err());
    /// # Ok(()) });
    /// # async fn write_orders(_: u64) -> Result<(), ()> { Err(()) }
    /// ```
    pub fn fail(&self) {
        self.guard.fail();
    }

    /// Resigns like [`resign`](Self::resign), but returns as soon as the next leader can be elected.
    pub(crate) async fn hand_over(self) {
        self.release_lease(ElectionProgress::is_released).await;
    }

    /// Until when the work may go on without a renewal; `None` once it must stop.
    pub(super) fn work_deadline(&self) -> Option<Moment> {
        self.guard.work_deadline()
    }

    /// Ends this leadership on the program's request. `cause` counts unless the work has failed.
    pub(super) fn give_up(&self, cause: Cause) {
        self.guard.fail_if_panicking();
        self.guard.inner.give_up(self.guard.term, cause);
    }

    /// The state of the election, which outlives all clones of this leadership.
    pub(super) fn inner(&self) -> Arc<SharedElection> {
        Arc::clone(&self.guard.inner)
    }

    /// Records that the work has stopped: the lease can be released as soon as the last clone is dropped.
    pub(super) fn mark_work_stopped(&self) {
        self.set_stopped(true);
    }

    pub(super) fn set_stopped(&self, has_stopped: bool) {
        self.guard.is_resigned.store(has_stopped, Ordering::SeqCst);
    }

    async fn release_lease(self, is_done: fn(&ElectionProgress, Term) -> bool) {
        let term = self.guard.term;
        let inner = Arc::clone(&self.guard.inner);
        self.mark_work_stopped();
        let mut progress = inner.control.progress();
        self.give_up(Cause::Resigned);
        drop(self);
        // An error means that the election's task is gone, so there is nothing to wait for.
        let _ = progress.wait_for(|progress| is_done(progress, term)).await;
    }
}

impl fmt::Debug for Leadership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Leadership")
            .field("election", &self.guard.inner.handle.candidate_info().election)
            .field("term", &self.guard.term)
            .field("holds", &self.holds())
            .finish()
    }
}

impl LeadershipGuard {
    fn work_deadline(&self) -> Option<Moment> {
        let is_working = matches!(self.inner.slot.state(), SlotState::Held { ending: None, .. });
        if is_working { self.inner.work_deadline(self.term) } else { None }
    }

    fn fail(&self) {
        if self.work_deadline().is_some() {
            self.inner.failed_term.store(self.term, Ordering::SeqCst);
        }
    }

    fn fail_if_panicking(&self) {
        if thread::panicking() {
            self.fail();
        }
    }

    /// The end of the validity that the program is told, capped by the leadership's limit.
    fn valid_until(&self) -> Option<Moment> {
        let until = self.inner.claim_of(self.term)?.until;
        Some(self.inner.check_limit(self.term).map_or(until, |limit| until.earliest(limit.reported_end())))
    }
}

impl SharedElection {
    fn claim_of(&self, term: Term) -> Option<Arc<Claim>> {
        self.handle.claim().filter(|claim| claim.term == term)
    }

    /// Until when the work may go on without a renewal or a heartbeat. Ends a lapsed leadership: a late
    /// renewal does not bring it back.
    pub(super) fn work_deadline(&self, term: Term) -> Option<Moment> {
        let claim = self.claim_of(term)?;
        if claim.is_before_soft_deadline(clock::now().at) {
            let Some(limit) = self.check_limit(term) else { return Some(claim.soft) };
            return (!limit.has_passed).then(|| claim.soft.earliest(limit.soft));
        }
        self.slot.end(term, EndReason::Lapsed);
        // The code that has sealed the claim has passed the cause.
        self.control.end(term, if claim.sealed { Cause::Resigned } else { Cause::Lapsed });
        None
    }

    /// Ends this leadership on request: its work must stop, and the lease is released when the last clone is
    /// gone.
    pub(super) fn give_up(&self, term: Term, cause: impl Into<EndCause>) {
        // In this order, because the work may wake and read or pass a cause at once.
        self.end(term, cause.into());
        self.slot.end(term, EndReason::Resigned);
    }

    /// Asks the election to end `term` because of `cause`, or because of an earlier error of the work.
    fn end(&self, term: Term, cause: EndCause) {
        let has_failed = self.failed_term.load(Ordering::SeqCst) == term;
        self.control.end(term, if has_failed { Cause::Error.into() } else { cause });
    }

    /// Returns the reason when the work of this leadership must stop, or `None` once the last clone is
    /// dropped.
    pub(super) async fn wait_for_stop(&self, term: Term) -> Option<EndReason> {
        let mut changes = self.slot.watch();
        loop {
            match *changes.borrow_and_update() {
                SlotState::Held { term: held, ending: None } if held == term => {}
                SlotState::Held { term: held, ending } if held == term => return ending,
                SlotState::Revoked { term: held, reason } if held == term => return Some(reason),
                SlotState::Held { .. }
                | SlotState::Revoked { .. }
                | SlotState::Vacant
                | SlotState::Elected(_)
                | SlotState::Dropped { .. } => return None,
            }
            // If no time is left, `work_deadline` ends the leadership, which wakes `changes`. Renewals and
            // heartbeats only add time, so waking at the old deadline is early enough. Anything that shortens the time also
            // ends the leadership.
            let deadline = self.work_deadline(term).map(|soft| wait_until(soft, &self.runtime));
            tokio::select! {
                Some(()) = OptionFuture::from(deadline) => {}
                // Cannot fail: `self` has the sender.
                _ = changes.changed() => {}
            }
        }
    }
}

impl Drop for LeadershipGuard {
    fn drop(&mut self) {
        self.fail_if_panicking();
        let is_resigned = self.is_resigned.load(Ordering::SeqCst);
        let promised = *self.promised.lock();
        let release = self.inner.remove_limit(self.term).map(HoldLimit::release);
        let claim = self.inner.claim_of(self.term);
        let claimed = claim.map(|claim| release.map_or(claim.until, |release| claim.until.earliest(release)));
        let until = promised.into_iter().chain(claimed).reduce(Moment::latest);
        // Call `end` first: after `mark_dropped` another campaign may begin, and a later `end` would stop
        // that campaign.
        self.inner.end(self.term, Cause::Resigned.into());
        if is_resigned {
            self.inner.control.expect_release();
        }
        self.inner.slot.mark_dropped(if is_resigned { None } else { until });
    }
}
