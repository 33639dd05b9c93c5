//! Warns a task that waits for a lock that it has taken itself.
//!
//! Such a wait is usually a deadlock, but not always: the guard may have moved to another task, or another
//! future of the same task may release it. So the wait goes on, and is logged only if it does not end soon.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::thread::{self, ThreadId};
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_proto::Term;
use tokio::task;
use tracing::warn;

use super::{IfHeld, Lock, LockBuilder, is_try_lock};
use crate::error::NotAcquired;
use crate::leadership::Leadership;

/// The delay before the deadlock warning. Short work in another task can release the lock within this time,
/// and a developer still sees the warning promptly.
const WARN_AFTER: Duration = Duration::from_secs(1);

/// Records which task or thread took each lock that the program holds.
#[derive(Default)]
pub(crate) struct HeldLocks(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_name: HashMap<Key, (LockOwner, Term)>,
    /// How many locks each task or thread holds.
    counts: HashMap<LockOwner, usize>,
}

/// A guard that removes a lock's entry from [`HeldLocks`] when it is dropped.
pub(super) struct HeldLock {
    all: Arc<HeldLocks>,
    key: Key,
    owner: LockOwner,
    term: Term,
}

/// Identifies a lock by its key prefix and its name.
type Key = (String, String);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum LockOwner {
    Task(task::Id),
    /// A thread that runs a future outside any task, by `block_on`, as `main` does.
    Thread(ThreadId),
}

impl HeldLocks {
    pub(super) fn is_any_held_by_caller(&self) -> bool {
        self.0.lock().counts.contains_key(&LockOwner::current())
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        let mut entries = self.all.0.lock();
        // Compare the terms: after losing the lock, the program may have taken the name again.
        if entries.by_name.get(&self.key).is_some_and(|(_, term)| *term == self.term) {
            entries.by_name.remove(&self.key);
        }
        if let Some(count @ 2..) = entries.counts.remove(&self.owner) {
            entries.counts.insert(self.owner, count - 1);
        }
    }
}

impl LockOwner {
    fn current() -> Self {
        task::try_id().map_or_else(|| Self::Thread(thread::current().id()), Self::Task)
    }
}

impl LockBuilder {
    pub(super) fn record_held(&self, leadership: &Leadership) -> HeldLock {
        let key = (self.candidate.prefix().to_owned(), leadership.election().to_owned());
        let all = Arc::clone(&self.voters.held);
        let owner = LockOwner::current();
        let term = leadership.term();
        let mut entries = self.voters.held.0.lock();
        entries.by_name.insert(key.clone(), (owner, term));
        *entries.counts.entry(owner).or_default() += 1;
        HeldLock { all, key, owner, term }
    }

    /// Runs `taking`, and logs once if it waits for locks that this task has taken.
    pub(super) async fn warn_on_self_deadlock(
        &self,
        if_held: IfHeld,
        mut taking: Pin<&mut impl Future<Output = Result<Lock, NotAcquired>>>,
    ) -> Result<Lock, NotAcquired> {
        if if_held == IfHeld::GiveUp || is_try_lock(if_held, self.wait) {
            return taking.await;
        }
        let Some(before) = self.own_terms() else { return taking.await };
        let early = tokio::time::timeout(WARN_AFTER, &mut taking).await;
        if !matches!(early, Ok(Ok(_)))
            && self.own_terms() == Some(before)
            && let Ok(election) = self.candidate.lock_name()
        {
            warn!(%election,
                "possible deadlock: this task waits for a lock that it has taken itself and not released; locks are \
                 not re-entrant, so pass the `Lock` on instead of taking it again");
        }
        match early {
            Ok(result) => result,
            Err(_) => taking.await,
        }
    }

    /// The term of each slot of the lock, if this task has taken them all.
    fn own_terms(&self) -> Option<Vec<Term>> {
        let name = self.candidate.lock_name().ok()?;
        let owner = LockOwner::current();
        let entries = self.voters.held.0.lock();
        let own_term = |slot| {
            let key = (self.candidate.prefix().to_owned(), quorate_redis::slot_name(&name, slot));
            entries.by_name.get(&key).filter(|(by, _)| *by == owner).map(|(_, term)| *term)
        };
        (0..self.limit).map(own_term).collect()
    }
}
