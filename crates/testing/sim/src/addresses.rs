//! Which of its two servers the address of a voter leads to, for each host and at each time.

use std::time::Duration;

use crate::faults::Fault;
use crate::history::{History, Tenure};
use crate::time::{NEVER, Span};

/// One of the two servers of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Old,
    Spare,
}

impl Side {
    pub(crate) fn other(self) -> Self {
        match self {
            Self::Old => Self::Spare,
            Self::Spare => Self::Old,
        }
    }
}

impl History {
    /// Where a new connection of the host leads.
    pub(crate) fn address_at(&self, host: usize, voter: usize, at: Duration) -> Side {
        let has_moved = self.faults.iter().any(|(span, fault)| {
            matches!(fault, Fault::AddressMove(links) if links.connect(host, voter)) && span.contains(&at)
        });
        if has_moved { Side::Spare } else { Side::Old }
    }

    /// Whether the host's address has led to this server throughout the span.
    pub(crate) fn leads_to(&self, host: usize, voter: usize, side: Side, span: &Span) -> bool {
        let changes = self.address_changes().filter(|at| span.contains(at));
        changes.chain([span.start]).all(|at| self.address_at(host, voter, at) == side)
    }

    /// When any address has changed for any host.
    pub(crate) fn address_changes(&self) -> impl Iterator<Item = Duration> {
        let moves = self.faults.iter().filter(|(_, fault)| matches!(fault, Fault::AddressMove(_)));
        moves.flat_map(|(span, _)| [span.start, span.end]).filter(|&at| at < NEVER)
    }

    pub(crate) fn has_moved_by(&self, at: Duration) -> bool {
        self.address_changes().any(|change| change <= at)
    }

    /// The server of a voter that no process uses in the end, and when it got its last request.
    fn abandoned_server(&self, voter: usize) -> (Side, Duration) {
        let [old, spare] = [Side::Old, Side::Spare]
            .map(|side| self.last_requests.get(&(voter, side)).copied().unwrap_or_default());
        if old < spare { (Side::Old, old) } else { (Side::Spare, spare) }
    }

    /// From when on no address has changed, and all processes have used the same server of a voter.
    pub(crate) fn reunited_at(&self, voter: usize) -> Duration {
        self.address_changes().fold(self.abandoned_server(voter).1, Duration::max)
    }

    /// Nobody releases what a server has granted once all processes have left that server.
    pub(crate) fn end_abandoned_grants(&mut self) {
        for voter in 0..self.present_voters.end {
            let (side, left) = self.abandoned_server(voter);
            for grant in self.grants.iter_mut().filter(|grant| (grant.voter, grant.side) == (voter, side)) {
                grant.span.end = grant.span.end.min(left + self.ttl);
            }
        }
    }

    /// The servers of a voter that have stored this lease.
    fn sides_of(&self, tenure: &Tenure, voter: usize) -> impl Iterator<Item = Side> {
        let own = move || self.grants_at(&tenure.name, voter).filter(|grant| grant.process == tenure.process);
        let first = own().filter(|grant| grant.span.start <= tenure.span.start).last();
        let later = own().filter(|grant| (tenure.span.start..tenure.stopping_at).contains(&grant.span.start));
        first.into_iter().chain(later).map(|grant| grant.side)
    }

    /// The server of a voter that has last stored this lease.
    pub(crate) fn side_of(&self, tenure: &Tenure, voter: usize) -> Option<Side> {
        self.sides_of(tenure, voter).last()
    }

    /// Whether different servers of one voter have stored these leases.
    pub(crate) fn are_apart(&self, one: &Tenure, other: &Tenure) -> bool {
        self.last_requests.keys().filter(|(_, side)| *side == Side::Spare).any(|&(voter, _)| {
            !std::ptr::eq(one, other)
                && self.sides_of(one, voter).any(|side| self.sides_of(other, voter).any(|its| its != side))
        })
    }
}
