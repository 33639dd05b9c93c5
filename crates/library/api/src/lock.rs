//! Locks: short exclusive work on any name.
//!
//! A lock is a leadership of its name, by the same records, terms and rules. So locks, elections and
//! `quorate exec` of one name exclude each other. In addition a lock has a limit for the wait, errors that
//! name the holder, and a guard that releases it when it goes out of scope.

mod admit;
mod held_locks;
mod holder;
mod local_queues;
mod several;
mod slots;
mod upcoming_locks;

use std::fmt;
use std::pin::pin;
use std::sync::LazyLock;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::EndReason;
use quorate_runtime::CandidateInfo;
use quorate_runtime::admission::Caller;

pub(super) use self::admit::LockRequest;
use self::held_locks::HeldLock;
pub(super) use self::held_locks::HeldLocks;
pub(super) use self::local_queues::LocalQueues;
pub use self::several::{Locks, LocksBuilder};
use self::slots::remaining_wait;
pub(super) use self::upcoming_locks::WatchedLockNames;
use super::builder::{DISCARD_LOGS, ElectionBuilder};
use super::error::{Error, NotAcquired};
use super::leadership::Leadership;
use super::overload::{attribute_to_overload, may_be_due_to_load};
use super::voters::Voters;

/// How often a lock request that does not wait is repeated, if it timed out because this process is
/// overloaded.
const MAX_REQUEUES: u32 = 2;

impl Voters {
    /// Describes a lock on `name`: an invoice, a tenant, tonight's job. Nothing has to be set up for a name,
    /// and nothing is left of it at the voters once it is released.
    ///
    /// The name is any printable text of 1 to 200 bytes. All programs that lock the same resource must use
    /// the same name.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate_api::Voters::new(urls)?;
    /// let lock = voters.lock("invoice-42").wait(Duration::from_secs(15)).take().await?;
    /// // Nobody else has the lock now. The token lets the database refuse writes that arrive too late.
    /// write_payment(lock.term()).await;
    /// lock.release().await;
    /// # Ok(()) });
    /// # async fn write_payment(_: u64) {}
    /// ```
    pub fn lock(&self, name: impl Into<String>) -> LockBuilder {
        // Initialise the locks' log subscriber here and not in a task: if the process forks during the
        // initialization, the child gets a mutex that nobody unlocks.
        LazyLock::force(&DISCARD_LOGS);
        LockBuilder {
            candidate: ElectionBuilder::new(name.into()).or(&self.defaults),
            voters: self.clone(),
            wait: None,
            hold_at_most: None,
            limit: 1,
            caller: Caller::Prompt,
        }
    }
}

/// Describes a lock before it is taken.
///
/// ```
/// # use quorate_api as quorate;
/// # use std::time::Duration;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let lock = voters
///     .lock("nightly-export")
///     .identity("exporter-1")
///     .wait(Duration::from_secs(30))
///     .hold_at_most(Duration::from_hours(1))
///     .take()
///     .await?;
/// # Ok(()) });
/// ```
#[derive(Clone, Debug)]
#[must_use = "nothing is locked before `take` or `try_take`"]
pub struct LockBuilder {
    candidate: ElectionBuilder,
    voters: Voters,
    wait: Option<Duration>,
    hold_at_most: Option<Duration>,
    limit: usize,
    caller: Caller,
}

/// How a request for a lock reacts if the lock has another holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IfHeld {
    Wait,
    GiveUp,
    /// Gives up if the lock is held, and also if the lock is free but has other waiters.
    Yield,
}

impl LockBuilder {
    /// Sets how long to wait for the lock at most, even if no voter responds. After the limit,
    /// [`take`](Self::take) needs one more round trip to store the waiting time for this host's next try, and
    /// then returns an error. Without a limit, `take` waits until it has the lock. Zero means one try, as in
    /// [`try_take`](Self::try_take).
    pub fn wait(mut self, limit: Duration) -> Self {
        self.wait = Some(limit);
        self
    }

    /// How long the name stays locked after this process crashes: 1 s to 10 min, 10 s by default. While the
    /// process runs, the lock is extended automatically, so the TTL does not limit how long the work may
    /// take.
    ///
    /// All programs that lock one name must use TTLs within a factor of two. After a voter has lost its data,
    /// no program waits for longer than twice its own TTL.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.candidate = self.candidate.ttl(ttl);
        self
    }

    /// Limits how long the lock is held, in case the work hangs. Once the lock has been held for `longest`,
    /// [`Lock::lost`] returns [`EndReason::HeldTooLong`]. The work then has 0.35 of the TTL to stop. After
    /// that [`Lock::holds`] is false and the lock is released, even if it was not dropped.
    /// [`Lock::remaining`] never reaches beyond that instant.
    pub fn hold_at_most(mut self, longest: Duration) -> Self {
        self.hold_at_most = Some(longest);
        self
    }

    /// The holder's name, shown to others who want the lock. The host name by default.
    pub fn identity(mut self, identity: impl Into<String>) -> Self {
        self.candidate = self.candidate.identity(identity);
        self
    }

    /// Sets the prefix of every key on the voters: `quorate` by default. All programs that share locks must
    /// use the same prefix.
    pub fn key_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.candidate = self.candidate.key_prefix(prefix);
        self
    }

    /// Sets how the caller is treated when this process has to queue its lock requests. Only for the Python
    /// package.
    #[doc(hidden)]
    pub fn caller(mut self, caller: Caller) -> Self {
        self.caller = caller;
        self
    }

    /// Takes the lock, and waits while somebody else has it. Waiters get their turn in the order of their
    /// arrival; tasks of one program share one place in that queue. The call logs a warning if it waits for
    /// voters that have just been started or for a holder that may have crashed, or without a limit for
    /// voters that do not respond.
    ///
    /// Dropping the future cancels the request, and releases any grants that it had obtained.
    ///
    /// # Errors
    ///
    /// Once the limit of [`wait`](Self::wait) has passed: [`Error::Locked`], [`Error::AllLocked`], [`Error::Reserved`],
    /// [`Error::VotersMissing`], [`Error::VotersStarted`], [`Error::Undecided`] or [`Error::Overloaded`]. At
    /// once: [`Error::Overloaded`] with 250,000 open requests, or 100,000 for this name; [`Error::Setting`],
    /// [`Error::NoRuntime`], [`Error::OtherVoters`], [`Error::OtherFormat`], [`Error::OtherTrustServers`].
    pub async fn take(self) -> Result<Lock, Error> {
        self.take_explained().await.map_err(|refused| refused.error)
    }

    /// As [`take`](Self::take), with an error that also says when to try again.
    ///
    /// # Errors
    ///
    /// The errors of [`take`](Self::take), wrapped in a [`NotAcquired`].
    pub async fn take_explained(self) -> Result<Lock, NotAcquired> {
        self.acquire(IfHeld::Wait).await
    }

    /// Takes the lock if it is free, and gives up as soon as another holder is seen.
    ///
    /// A try takes a few round trips, or a fifth of the TTL if voters do not respond. It takes longer if this
    /// program is still releasing the name, is short of CPU time or asks for thousands of locks at once. The time between tries counts as
    /// waiting: the lock of a crashed process is free one TTL after the crash on the same host, and one TTL
    /// after the first try on another host. A try that finds an expired lease before then returns
    /// [`Error::Undecided`], and not [`Error::Locked`].
    ///
    /// With a limit of [`wait`](Self::wait) the try waits up to that limit for voters, and for a crashed
    /// holder whose lease has expired.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// let lock = voters.lock("invoice-42").take().await?;
    ///
    /// let second = voters.lock("invoice-42").try_take().await;
    /// assert!(matches!(second, Err(quorate::Error::Locked { .. })));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// As [`take`](Self::take).
    pub async fn try_take(self) -> Result<Lock, Error> {
        self.try_take_explained().await.map_err(|refused| refused.error)
    }

    /// As [`try_take`](Self::try_take), with an error that also says when to try again.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let _other = voters.lock("invoice-42").take().await?;
    /// match voters.lock("invoice-42").try_take_explained().await {
    ///     Ok(lock) => pay(lock).await,
    ///     Err(refused) => requeue_after(refused.retry_in.unwrap_or(Duration::from_secs(1))),
    /// }
    /// # Ok(()) });
    /// # async fn pay(_: quorate::Lock) {}
    /// # fn requeue_after(_: Duration) {}
    /// ```
    ///
    /// # Errors
    ///
    /// The errors of [`try_take`](Self::try_take), wrapped in a [`NotAcquired`].
    pub async fn try_take_explained(self) -> Result<Lock, NotAcquired> {
        self.acquire(IfHeld::GiveUp).await
    }

    pub(super) fn with_candidate(self, candidate: ElectionBuilder) -> Self {
        Self { candidate, ..self }
    }

    async fn acquire(&self, if_held: IfHeld) -> Result<Lock, NotAcquired> {
        self.check_limit()?;
        self.check_hold_limit()?;
        let taken = self.warn_on_self_deadlock(if_held, pin!(self.take_any_slot(if_held))).await;
        if matches!(taken, Err(NotAcquired { error: Error::Overloaded { .. }, .. })) {
            self.voters.admission.record_refusal();
        }
        let lock = taken?;
        lock.leadership.hold_at_most(self.hold_at_most);
        Ok(lock)
    }

    /// Acquires the lease of one slot at the voters. Every locking method calls this function.
    async fn take_slot(
        &self,
        slot: usize,
        if_held: IfHeld,
        wait: Option<Duration>,
    ) -> Result<Lock, NotAcquired> {
        let node = || self.voters.node(self.candidate.prefix());
        let mut requeues_left = if is_try_lock(if_held, wait) { MAX_REQUEUES } else { 0 };
        // Detect whether this process queued requests at any time during the try. Checking only at the end
        // would miss an overload, because the queue is already empty when the last tries of a burst fail.
        let load_before = self.voters.admission.load();
        let has_queued = || self.voters.admission.load().has_queued_since(&load_before);

        let taken = loop {
            match self.campaign_for_slot(slot, if_held, wait).await {
                Err(refused)
                    if requeues_left > 0 && has_queued() && may_be_due_to_load(&node(), &refused) =>
                {
                    requeues_left -= 1;
                }
                taken => break taken,
            }
        };

        let leadership = taken.map_err(|refused| match wait.filter(|limit| !limit.is_zero()) {
            Some(limit) => attribute_to_overload(&node(), refused, limit),
            None => refused,
        })?;
        Ok(Lock { _held: self.record_held(&leadership), leadership, slot })
    }

    async fn campaign_for_slot(
        &self,
        slot: usize,
        if_held: IfHeld,
        wait: Option<Duration>,
    ) -> Result<Leadership, NotAcquired> {
        let started_at = clock::now().at;
        let is_try_lock = is_try_lock(if_held, wait);
        let wait = if is_try_lock { None } else { wait };
        let waits_in_local_queue = if_held == IfHeld::Wait && !is_try_lock;
        let uses_lock_queue = waits_in_local_queue || if_held == IfHeld::Yield;

        let request = Box::new(self.candidate.for_lock(None, slot).lock_request(
            &self.voters,
            is_try_lock,
            uses_lock_queue,
        )?);
        let CandidateInfo { election, ttl, .. } = &request.settings.candidate_info;
        let _reservation = self.reserve_request(election)?;

        let queue_key = (self.candidate.prefix().to_owned(), election.clone(), *ttl);
        if waits_in_local_queue {
            let start = || self.start_admitted(request, remaining_wait(wait, started_at));
            return self.voters.local_queues.take(queue_key, wait, start).await;
        }

        if if_held == IfHeld::Yield && self.voters.local_queues.has_waiters(&queue_key) {
            return Err(Error::Locked { lock: queue_key.1, holder: None }.into());
        }

        // Only the end of the process's own release tells whether others wait for the name.
        if let Some(release) = request.node.pending_release(election) {
            let limit =
                request.settings.timing.voter_timeout.min(wait.map_or(Duration::MAX, |limit| limit / 2));
            let _ = Box::pin(tokio::time::timeout(limit, release)).await;
        }

        let mut election = self.start_admitted(request, remaining_wait(wait, started_at)).await?;
        // Boxed, so that the future of a request that is still queued in this process stays small.
        Box::pin(election.try_once(remaining_wait(wait, started_at))).await
    }

    fn check_hold_limit(&self) -> Result<(), Error> {
        if self.hold_at_most == Some(Duration::ZERO) {
            let remedy = "give the longest time that the work may take, or leave it out";
            return Err(Error::setting("hold_at_most", "must be more than zero", remedy));
        }
        Ok(())
    }
}

/// Whether the request is a single try, which waits only for the voters' responses.
fn is_try_lock(if_held: IfHeld, wait: Option<Duration>) -> bool {
    wait.map_or(if_held != IfHeld::Wait, |limit| limit.is_zero())
}

/// A lock that this program has, until it is released or goes out of scope.
///
/// The lock is extended automatically for as long as it exists. [`holds`](Self::holds) reads the clocks at
/// each call, so it is right also after this process was suspended, and while no voter can be reached.
///
/// **Dropping the guard releases the lock**, in the background: so does an early return by `?`, a panic, or a
/// future that is cancelled. Requests sent by then may still arrive; [`term`](Self::term) lets a resource
/// refuse them.
///
/// ```
/// # use quorate_api as quorate;
/// # use std::time::Duration;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// async fn pay(voters: &quorate::Voters, invoice: &str) -> Result<(), Box<dyn std::error::Error>> {
///     let lock = voters.lock(invoice).wait(Duration::from_secs(15)).take().await?;
///     // An error here releases the lock, too.
///     tokio::time::timeout(lock.remaining(), write_payment(lock.term())).await?;
///     lock.release().await;
///     Ok(())
/// }
/// # pay(&voters, "invoice-42").await?;
/// # Ok(()) });
/// # async fn write_payment(_: u64) {}
/// ```
#[must_use = "a lock is released when it is dropped"]
pub struct Lock {
    leadership: Leadership,
    slot: usize,
    _held: HeldLock,
}

impl Lock {
    /// The name that is locked, in composed characters (NFC). Terms are ordered within one such name. With a
    /// [`limit`](LockBuilder::limit) it is the name of the slot: `exports`, `exports #1`, `exports #2`.
    #[must_use]
    pub fn name(&self) -> &str {
        self.leadership.election()
    }

    /// The index of the held slot: from 0 to one less than the [`limit`](LockBuilder::limit). No two holders
    /// have the same slot.
    #[must_use]
    pub fn slot(&self) -> usize {
        self.slot
    }

    /// The fencing token: larger than the token of every earlier holder. Send it with every write, and let
    /// the resource refuse smaller ones. Stays below 2⁵³.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.leadership.term()
    }

    /// Whether nobody else can have the lock now.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.leadership.holds()
    }

    /// The lock as a leadership, of which each part of the work can keep a clone. The lock is released only
    /// after the last clone is dropped.
    pub fn leadership(&self) -> Leadership {
        self.leadership.clone()
    }

    /// Converts the lock into a leadership, for work that does not stop when a guard is dropped, because it
    /// runs in another process.
    pub(crate) fn into_leadership(self) -> Leadership {
        let leadership = self.leadership();
        drop(self);
        leadership.set_stopped(false);
        leadership
    }

    /// How long nobody else can have the lock from now on, extended or not; zero once it is lost. Use it to
    /// limit the timeout of every request that must not outlive the lock.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.leadership.remaining()
    }

    /// Asks the voters: true only if a majority of them confirmed the lock after the call. Use this check
    /// before operations that no fencing token protects. The check takes a round trip, and at most a tenth of
    /// the TTL if voters are silent.
    ///
    /// Keep the lock during the operation, and finish within [`remaining`](Self::remaining). The call does
    /// not delay a [`release`](Self::release).
    #[must_use]
    pub async fn verify(&self) -> bool {
        self.leadership.verify().await
    }

    /// Returns the reason when the lock is lost or about to be: the voters could not be reached for too long,
    /// this process did not run, or [`hold_at_most`](LockBuilder::hold_at_most) has passed. Stop the work
    /// then. At least three tenths of the TTL are left for that, unless the process was suspended or a
    /// majority of voters lost its data.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// let lock = voters.lock("export").hold_at_most(Duration::from_millis(100)).take().await?;
    /// tokio::select! {
    ///     () = export_that_hangs() => {}
    ///     reason = lock.lost() => eprintln!("export stopped: {reason:?}"),
    /// }
    /// lock.release().await;
    /// # Ok(()) });
    /// # async fn export_that_hangs() { std::future::pending().await }
    /// ```
    pub async fn lost(&self) -> EndReason {
        self.leadership.wait().await
    }

    /// Releases the lock. Returns as soon as others can take it, which takes one round trip; it is released
    /// at the remaining voters in the background.
    pub async fn release(self) {
        let leadership = self.leadership.clone();
        drop(self);
        leadership.hand_over().await;
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.leadership.mark_work_stopped();
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lock").field("leadership", &self.leadership).finish_non_exhaustive()
    }
}
