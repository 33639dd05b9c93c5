//! A leader's stored ballot, by which the next process of its container releases the lease after a crash
//! (protocol.md §4.10).
//!
//! The model takes the worst case: the ballot is not erased when its leadership ends.

use quorate_proto::{Ballot, Bug, Mutation};

/// The store of one process.
#[derive(Clone, Copy, Debug, Default)]
pub struct BallotStoreModel {
    ballot: Option<Ballot>,
    is_closed: bool,
}

impl BallotStoreModel {
    /// Stores the ballot of a leadership, unless the process has ever promised time.
    pub fn on_elected(&mut self, ballot: Ballot) {
        if !self.is_closed {
            self.ballot = Some(ballot);
        }
    }

    /// Erases the ballot for good, before the process promises time.
    pub fn on_promise(&mut self, planted: Mutation) {
        if !planted.has(Bug::StoredBallotSurvivesPromise) {
            *self = Self { ballot: None, is_closed: true };
        }
    }

    /// Starts the store of the next process, and returns the ballot that this process may release.
    pub fn on_restart(&mut self) -> Option<Ballot> {
        std::mem::take(self).ballot
    }
}
