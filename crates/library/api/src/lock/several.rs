//! Takes several locks together.
//!
//! Promise: a call takes all locks or no lock, and callers that hold no other lock cannot deadlock. Every
//! caller takes its names one after the other in the order of their bytes, so nobody waits for a name that
//! sorts before one that it holds.

use std::collections::BTreeSet;
use std::future::pending;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::clock;
use quorate_proto::{EndReason, Moment};
use quorate_redis::check_election;
use quorate_runtime::admission::Caller;

use super::slots::remaining_wait;
use super::upcoming_locks::UpcomingLockWatcher;
use super::{IfHeld, Lock, LockBuilder, is_try_lock};
use crate::error::{Error, NotAcquired};
use crate::voters::Voters;

/// The most names in one `lock_all`. Each name takes its own round trips, while the earlier names are held.
const MAX_NAMES: usize = 1000;

impl Voters {
    /// Describes locks on 1 to 1000 names that are taken together: both accounts of a transfer. The order of
    /// the names does not matter, and a name that is given twice counts once.
    ///
    /// ```
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate_api::Voters::new(urls)?;
    /// let locks = voters.lock_all(["account-7", "account-3"]).take().await?;
    /// for lock in locks.iter() {
    ///     book(lock.name(), lock.term()).await;
    /// }
    /// locks.release().await;
    /// # Ok(()) });
    /// # async fn book(_: &str, _: u64) {}
    /// ```
    pub fn lock_all<N: Into<String>>(&self, names: impl IntoIterator<Item = N>) -> LocksBuilder {
        LocksBuilder { names: names.into_iter().map(Into::into).collect(), each: self.lock("") }
    }
}

/// Describes several locks before they are taken.
#[derive(Clone, Debug)]
#[must_use = "nothing is locked before `take` or `try_take`"]
pub struct LocksBuilder {
    names: Vec<String>,
    /// The settings that all the locks share, which is everything but the name.
    each: LockBuilder,
}

/// Several locks that this program has, until they are released or go out of scope. Each has a term of its
/// own.
///
/// ```
/// # use quorate_api as quorate;
/// # use std::time::Duration;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let accounts = voters.lock_all(["account-7", "account-3"]).wait(Duration::from_secs(15)).take().await?;
/// let term_of = |name| accounts.get(name).map(quorate::Lock::term);
/// tokio::select! {
///     () = transfer(term_of("account-7"), term_of("account-3")) => {}
///     reason = accounts.lost() => eprintln!("transfer stopped: {reason:?}"),
/// }
/// accounts.release().await;
/// # Ok(()) });
/// # async fn transfer(from: Option<u64>, to: Option<u64>) { assert!(from.and(to).is_some()) }
/// ```
#[derive(Debug)]
#[must_use = "locks are released when they are dropped"]
pub struct Locks {
    /// The locks, sorted by name.
    all: Vec<Lock>,
}

impl LocksBuilder {
    /// Sets how the caller is treated when this process has to queue its lock requests. Only for the Python
    /// package.
    #[doc(hidden)]
    pub fn caller(mut self, caller: Caller) -> Self {
        self.each = self.each.caller(caller);
        self
    }

    /// Sets one limit on the wait for all names together. See [`LockBuilder::wait`].
    pub fn wait(self, limit: Duration) -> Self {
        Self { each: self.each.wait(limit), ..self }
    }

    /// Sets the TTL of each lock. See [`LockBuilder::ttl`].
    pub fn ttl(self, ttl: Duration) -> Self {
        Self { each: self.each.ttl(ttl), ..self }
    }

    /// Limits how long the locks are held, counted from when all names are taken. See
    /// [`LockBuilder::hold_at_most`].
    pub fn hold_at_most(self, longest: Duration) -> Self {
        Self { each: self.each.hold_at_most(longest), ..self }
    }

    /// Sets the holder's name. See [`LockBuilder::identity`].
    pub fn identity(self, identity: impl Into<String>) -> Self {
        Self { each: self.each.identity(identity), ..self }
    }

    /// Sets the prefix of every key on the voters. See [`LockBuilder::key_prefix`].
    pub fn key_prefix(self, prefix: impl Into<String>) -> Self {
        Self { each: self.each.key_prefix(prefix), ..self }
    }

    /// Takes all locks, each like [`LockBuilder::take`]. The call keeps the earlier locks while it waits for
    /// a later lock. If a lock is lost meanwhile, the call releases the rest and begins again. All names are
    /// watched at once, so a crashed holder costs about one TTL, however many of the locks it held.
    ///
    /// # Errors
    ///
    /// As [`LockBuilder::take`], for the first name that was not taken. The other locks have been released.
    pub async fn take(self) -> Result<Locks, Error> {
        self.take_explained().await.map_err(|refused| refused.error)
    }

    /// As [`take`](Self::take), with an error that also says when to try again.
    ///
    /// # Errors
    ///
    /// The errors of [`take`](Self::take), wrapped in a [`NotAcquired`].
    pub async fn take_explained(self) -> Result<Locks, NotAcquired> {
        self.acquire(IfHeld::Wait).await
    }

    /// Takes all locks if they are free, as [`LockBuilder::try_take`] takes one.
    ///
    /// # Errors
    ///
    /// As [`take`](Self::take).
    pub async fn try_take(self) -> Result<Locks, Error> {
        self.try_take_explained().await.map_err(|refused| refused.error)
    }

    /// As [`try_take`](Self::try_take), with an error that also says when to try again.
    ///
    /// # Errors
    ///
    /// The errors of [`try_take`](Self::try_take), wrapped in a [`NotAcquired`].
    pub async fn try_take_explained(self) -> Result<Locks, NotAcquired> {
        self.acquire(IfHeld::GiveUp).await
    }

    async fn acquire(&self, if_held: IfHeld) -> Result<Locks, NotAcquired> {
        self.each.check_hold_limit()?;
        let names = self.ordered_names()?;

        let started_at = clock::now().at;
        let first = self.each.candidate.for_lock(names.first().map(String::as_str), 0);
        let look_ahead =
            UpcomingLockWatcher::new(&self.each, first.lock_settings(&self.each.voters)?.timing, &names);

        loop {
            let mut locks = Locks { all: Vec::with_capacity(names.len()) };
            let taken = tokio::select! {
                taken = self.take_in_order(&names, if_held, started_at, &mut locks, &look_ahead) => taken,
                never = look_ahead.keep_storing_wait_time() => match never {},
            };

            let lost = match taken {
                Ok(None) => {
                    locks.iter().for_each(|lock| lock.leadership.hold_at_most(self.each.hold_at_most));
                    return Ok(locks);
                }
                Ok(Some(lost)) => Ok(lost),
                Err(refused) => Err(refused),
            };

            locks.release().await;
            if let Err(NotAcquired { error, .. }) = &lost
                && matches!(error, Error::Locked { .. } | Error::Undecided { holder: Some(_), .. })
            {
                look_ahead.store_wait_time_once().await;
            }

            let lock = lost?;
            let waited = clock::now().at.leader_elapsed(started_at);
            if is_try_lock(if_held, self.each.wait) || self.each.wait.is_some_and(|limit| waited >= limit) {
                return Err(Error::Undecided { lock, waited, holder: None }.into());
            }
        }
    }

    /// Takes the names in order, and adds each lock to `locks`. If an earlier lock is lost meanwhile, returns
    /// that lock's name.
    async fn take_in_order(
        &self,
        names: &[String],
        if_held: IfHeld,
        started_at: Moment,
        locks: &mut Locks,
        look_ahead: &UpcomingLockWatcher<'_>,
    ) -> Result<Option<String>, NotAcquired> {
        // These futures own clones of the leaderships, so that `locks` can grow. The clones are dropped on
        // return, before any lock is released.
        let mut losses = FuturesUnordered::new();
        for (index, name) in names.iter().enumerate() {
            look_ahead.advance_to(index);
            let next = LockBuilder {
                candidate: self.each.candidate.for_lock(Some(name), 0),
                wait: remaining_wait(self.each.wait, started_at),
                hold_at_most: None,
                ..self.each.clone()
            };

            let lock = tokio::select! {
                taken = next.acquire(if_held) => taken?,
                Some(lost) = losses.next() => return Ok(Some(lost)),
            };

            let leadership = lock.leadership();
            losses.push(async move {
                leadership.wait().await;
                leadership.election().to_owned()
            });
            locks.all.push(lock);
        }

        Ok(locks.iter().find(|lock| !lock.leadership.may_work()).map(|lock| lock.name().to_owned()))
    }

    /// The validated names, sorted and without duplicates. Names are normalised to NFC first, because two
    /// Unicode spellings of a name are one lock.
    fn ordered_names(&self) -> Result<Vec<String>, Error> {
        let check =
            |name: &String| check_election(name).map_err(|invalid| Error::invalid("lock", name, invalid));
        let names = self.names.iter().map(check).collect::<Result<BTreeSet<_>, _>>()?;
        let remedy = match names.len() {
            0 => "give a name, or do not lock",
            1..=MAX_NAMES => return Ok(names.into_iter().collect()),
            _ => "lock a single name that represents the whole group",
        };
        Err(Error::setting("names", format!("must be 1 to {MAX_NAMES}, and are {}", names.len()), remedy))
    }
}

impl Locks {
    /// Each lock, in the order of the names' bytes.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Lock> {
        self.all.iter()
    }

    /// The lock on `name`, if that name was locked.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Lock> {
        let name = check_election(name).ok()?;
        self.iter().find(|lock| lock.name() == name)
    }

    /// Whether nobody else can have any of the locks now.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.iter().all(Lock::holds)
    }

    /// The shortest [`Lock::remaining`].
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.iter().map(Lock::remaining).min().unwrap_or_default()
    }

    /// Runs [`Lock::verify`] for all locks concurrently, and returns whether all are confirmed.
    #[must_use]
    pub async fn verify(&self) -> bool {
        join_all(self.iter().map(Lock::verify)).await.into_iter().all(|holds| holds) && self.holds()
    }

    /// Returns the reason as soon as any of the locks is [lost](Lock::lost). The others stay locked until
    /// they are released.
    pub async fn lost(&self) -> EndReason {
        match self.iter().map(Lock::lost).collect::<FuturesUnordered<_>>().next().await {
            Some(reason) => reason,
            None => pending().await,
        }
    }

    /// Releases all locks at once. Returns as soon as others can take them.
    pub async fn release(self) {
        join_all(self.all.into_iter().map(Lock::release)).await;
    }
}

/// The locks one by one, in the order of the names' bytes, for a program that releases some of them early.
impl IntoIterator for Locks {
    type Item = Lock;
    type IntoIter = std::vec::IntoIter<Lock>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.into_iter()
    }
}
