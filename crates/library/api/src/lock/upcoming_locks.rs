//! Watches the later names of `lock_all` while it waits for an earlier name, so that a crashed holder costs
//! one TTL in all, and not one for each name.
//!
//! Watching only stores this host's waiting time at the voters, from which each name's candidate continues
//! the wait. Watching takes no lease and joins no queue, so the order in which names are taken does not
//! change.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::{join, join_all};
use futures_util::stream::FuturesUnordered;
use quorate_host::sync::Mutex;
use quorate_proto::{Timing, VoterIndex};
use quorate_runtime::{ScopedVoter, TRY_LOCK_ROUND_TRIPS, until_quorum};

use super::LockBuilder;

/// The lock names for which some `lock_all` call already stores waiting times at the voters, each with its
/// key prefix. Other tasks skip these names.
#[derive(Default)]
pub(crate) struct WatchedLockNames(Mutex<HashSet<(String, String)>>);

/// Watches the names that one `lock_all` call has yet to take.
pub(super) struct UpcomingLockWatcher<'a> {
    lock: &'a LockBuilder,
    timing: Timing,
    names: &'a [String],
    /// The index of the first name after the name that is being taken.
    next: AtomicUsize,
}

/// A guard that removes one task's names from [`WatchedLockNames`] when it is dropped.
struct WatchGuard<'a> {
    all: &'a WatchedLockNames,
    prefix: &'a str,
    names: Vec<String>,
}

impl WatchedLockNames {
    /// Registers each of `names` that no other task watches, until the returned guard is dropped.
    fn enter<'a>(&'a self, prefix: &'a str, names: &[String]) -> WatchGuard<'a> {
        let mut entries = self.0.lock();
        let is_new = |name: &&String| entries.insert((prefix.to_owned(), (*name).clone()));
        WatchGuard { all: self, prefix, names: names.iter().filter(is_new).cloned().collect() }
    }
}

impl<'a> UpcomingLockWatcher<'a> {
    pub(super) fn new(lock: &'a LockBuilder, timing: Timing, names: &'a [String]) -> Self {
        Self { lock, timing, names, next: AtomicUsize::new(1) }
    }

    /// Records that `lock_all` begins to take the name with this index.
    pub(super) fn advance_to(&self, index: usize) {
        self.next.store(index + 1, Ordering::Relaxed);
    }

    /// Stores at the voters that this host waits for the names that are not taken yet. Repeats that every
    /// renewal interval, because each renewal by a holder restarts the wait. A call that gets its names
    /// within a voter timeout sends nothing.
    pub(super) async fn keep_storing_wait_time(&self) -> Infallible {
        tokio::time::sleep(self.timing.voter_timeout).await;
        loop {
            let watched = self.lock.voters.watched.enter(self.lock.candidate.prefix(), self.later_names());
            let marking = join_all(self.voters().map(|voter| self.store_wait_time_at(voter, &watched.names)));
            join(marking, tokio::time::sleep(self.timing.renew_interval)).await;
        }
    }

    /// Stores at the voters that this host waits for the remaining names, so that its next try continues the
    /// wait. Returns when a quorum has responded, so that a silent voter does not delay the error.
    pub(super) async fn store_wait_time_once(&self) {
        let names = self.later_names();
        let list = self.lock.voters.node(self.lock.candidate.prefix()).lists().list();
        let marking: FuturesUnordered<_> =
            self.voters().map(|voter| self.store_wait_time_at(voter, names)).collect();
        let at_quorum = until_quorum(marking, |marked| list.is_quorum(marked));
        let _ = tokio::time::timeout(self.timing.voter_timeout * TRY_LOCK_ROUND_TRIPS, at_quorum).await;
    }

    fn later_names(&self) -> &[String] {
        self.names.get(self.next.load(Ordering::Relaxed)..).unwrap_or_default()
    }

    fn voters(&self) -> impl Iterator<Item = (VoterIndex, ScopedVoter)> {
        let node = self.lock.voters.node(self.lock.candidate.prefix());
        let voters: Vec<_> = node.scoped("").enumerate().filter(|(_, voter)| !voter.is_retired()).collect();
        voters.into_iter()
    }

    /// Stores at one voter that this host waits for each of `names` that is held. Returns the voter's index
    /// on success.
    async fn store_wait_time_at(
        &self,
        (index, voter): (VoterIndex, ScopedVoter),
        names: &[String],
    ) -> Option<VoterIndex> {
        voter.store_wait_time_for_held(names, self.timing.voter_timeout).await.then_some(index)
    }
}

impl Drop for WatchGuard<'_> {
    fn drop(&mut self) {
        let mut entries = self.all.0.lock();
        for name in self.names.drain(..) {
            entries.remove(&(self.prefix.to_owned(), name));
        }
    }
}
