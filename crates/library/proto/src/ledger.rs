//! The leader's ledger: the latest instant at which its ballot certainly held a quorum (protocol.md §4, rule 6).
//!
//! Promise: [`Ledger::renewed_at`] returns an instant b such that q voters were taken at or before b and acknowledged
//! something sent at or after b. The leader adds D. Removing an entry is always safe.

use super::event::VoterIndex;
use super::planted::{Bug, Mutation};
use super::time::Moment;
use super::voter_list::VoterList;

/// What is known of one voter that acknowledged this ballot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// s: when the latest acknowledged grant or confirm was sent.
    pub(super) sent: Moment,
    /// a: when the voter was certainly taken: the receive time of the latest acknowledged grant, or of the confirm that
    /// restored a removed entry.
    pub(super) taken: Moment,
}

/// One entry per voter.
#[derive(Clone, Debug)]
pub(super) struct Ledger {
    entries: Vec<Option<Entry>>,
    /// When the request was sent that last removed the voter's entry; acknowledgements of older requests are outdated.
    removed_at: Vec<Option<Moment>>,
    list: VoterList,
    planted: Mutation,
}

impl Ledger {
    pub(super) fn new(list: VoterList, planted: Mutation) -> Self {
        let voters = list.all().len();
        Self { entries: vec![None; voters], removed_at: vec![None; voters], list, planted }
    }

    /// Counts the same entries by a later version of the lists.
    pub(super) fn follow(&mut self, list: VoterList) {
        self.list = list;
    }

    pub(super) fn entry(&self, voter: VoterIndex) -> Option<Entry> {
        self.entries[voter]
    }

    pub(super) fn holds(&self, voter: VoterIndex) -> bool {
        self.entries[voter].is_some()
    }

    /// Removes a voter's entry, because a request sent at `sent` was denied, or is an adopt.
    pub(super) fn remove_entry(&mut self, voter: VoterIndex, sent: Moment) {
        self.entries[voter] = None;
        self.removed_at[voter] = Some(self.removed_at[voter].map_or(sent, |before| before.latest(sent)));
    }

    fn is_outdated(&self, voter: VoterIndex, sent: Moment) -> bool {
        self.removed_at[voter].is_some_and(|removed_at| sent.is_before(removed_at))
    }

    /// The voter acknowledged a grant or an adopt, or was verified.
    pub(super) fn taken(&mut self, voter: VoterIndex, sent: Moment, taken: Moment) {
        if self.is_outdated(voter, sent) {
            return;
        }
        let sent = self.entries[voter].map_or(sent, |entry| entry.sent.latest(sent));
        self.entries[voter] = Some(Entry { sent, taken });
    }

    /// The voter acknowledged a confirm.
    pub(super) fn confirmed(&mut self, voter: VoterIndex, sent: Moment, received: Moment) {
        if self.is_outdated(voter, sent) {
            return;
        }
        let entry = self.entries[voter].get_or_insert(Entry { sent, taken: received });
        entry.sent = entry.sent.latest(sent);
    }

    /// The largest b among the sent times such that q voters have s ≥ b and a ≤ b.
    pub(super) fn renewed_at(&self) -> Option<Moment> {
        let counts = |b: Moment| {
            let counts = |entry: Entry| {
                let taken_before =
                    entry.taken.is_at_or_before(b) || self.planted.has(Bug::LedgerWithoutTaken);
                b.is_at_or_before(entry.sent) && taken_before
            };
            let voters = 0..self.entries.len();
            self.list
                .for_leases()
                .is_quorum(voters.filter(|&voter| self.entries[voter].is_some_and(counts)).collect())
        };
        let candidates = self.entries.iter().flatten().map(|entry| entry.sent).filter(|&b| counts(b));
        candidates.reduce(|best, b| if best.is_at_or_before(b) { b } else { best })
    }
}

#[cfg(test)]
mod tests;
