//! Stores a leader's ballot where the next process of its container finds it. That process can then release
//! the lease after a crash, so that nobody waits for the TTL (protocol.md §4.10).
//!
//! Promise: the ballot is erased for good before anything outside the process may rely on the lease's
//! deadlines. The [`BallotStore`] has to prove that the process that stored the ballot is dead.

use std::io;
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_proto::{Ballot, Term};

/// A leadership, as its leader has stored it. Times are in Unix microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredBallot {
    /// The ballot that holds the lease.
    pub ballot: Ballot,
    /// The leadership's term.
    pub term: Term,
    /// When the leadership began.
    pub elected_us: u64,
    /// When the lease was last renewed.
    pub renewed_us: u64,
    /// How long the work may take to die after the leader.
    pub fence_margin: Duration,
}

/// A place for one [`StoredBallot`] that outlives the process. No method may block.
pub trait BallotStore: Send {
    /// Takes the ballot of an earlier process, if that process is dead, and its work dies within the stored
    /// margin.
    fn take(&mut self) -> Option<StoredBallot>;

    /// Replaces the stored ballot.
    ///
    /// # Errors
    ///
    /// If the ballot cannot be stored.
    fn write(&mut self, stored: &StoredBallot) -> io::Result<()>;

    /// Erases the ballot.
    ///
    /// # Errors
    ///
    /// If a later process may still find the ballot.
    fn erase(&mut self) -> io::Result<()>;

    /// Erases the ballot before the store is dropped.
    ///
    /// # Errors
    ///
    /// If a later process may still find the ballot.
    fn close(&mut self) -> io::Result<()> {
        self.erase()
    }
}

/// Logs why the next process of this container could not release its lease.
pub fn log_crash_costs_ttl(election: &str, cause: &str) {
    tracing::info!(
        election,
        cause,
        "if this container is killed while it leads, the next leader has to wait for the lease to expire"
    );
}

/// Keeps one candidate's store up to date. Has no store if the candidate's lease has to expire after a crash.
#[derive(Default)]
pub(crate) struct BallotKeeper(Mutex<Option<Box<dyn BallotStore>>>);

impl BallotKeeper {
    pub(crate) fn open(&self, store: Box<dyn BallotStore>) {
        *self.0.lock() = Some(store);
    }

    /// Stores the ballot of a leadership that has begun or was renewed.
    pub(crate) fn write(&self, election: &str, stored: impl FnOnce() -> Option<StoredBallot>) {
        let result = self.0.lock().as_mut().and_then(|store| Some(store.write(&stored()?)));
        if let Some(Err(error)) = result {
            // If closing fails, too, the store stays in use, and the next promise closes it first.
            let _ = self.close(election, &format!("--state-dir cannot be written: {error}"));
        }
    }

    /// Erases the ballot of a leadership that has ended.
    pub(crate) fn erase(&self) {
        if let Some(store) = self.0.lock().as_mut() {
            // A stale ballot is harmless, because no ballot is used twice.
            let _ = store.erase();
        }
    }

    /// Erases the ballot, and writes no further one. Logs `cause` the first time.
    pub(crate) fn close(&self, election: &str, cause: &str) -> io::Result<()> {
        let mut guard = self.0.lock();
        let Some(store) = guard.as_mut() else { return Ok(()) };
        store.close()?;
        *guard = None;
        drop(guard);
        log_crash_costs_ttl(election, cause);
        Ok(())
    }
}
