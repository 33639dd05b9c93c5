//! The note of a leader's ballot, by which the next process of its container releases the lease after a crash
//! (protocol.md §4.10).
//!
//! The model takes the worst case: a note is not erased when its leadership ends.

use quorate_proto::{Ballot, Bug, Mutation};

/// The note of one process.
#[derive(Clone, Copy, Debug, Default)]
pub struct BallotNoteModel {
    ballot: Option<Ballot>,
    is_closed: bool,
}

impl BallotNoteModel {
    /// Notes the ballot of a leadership, unless the process has ever promised time.
    pub fn on_elected(&mut self, ballot: Ballot) {
        if !self.is_closed {
            self.ballot = Some(ballot);
        }
    }

    /// Erases the note for good, before the process promises time.
    pub fn on_promise(&mut self, planted: Mutation) {
        if !planted.has(Bug::StoredBallotSurvivesPromise) {
            *self = Self { ballot: None, is_closed: true };
        }
    }

    /// Starts the note of the next process, and returns the ballot that this process may release.
    pub fn on_restart(&mut self) -> Option<Ballot> {
        std::mem::take(self).ballot
    }
}
