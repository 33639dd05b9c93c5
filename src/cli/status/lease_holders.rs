//! Which ballots hold the members, and the remaining time of their lease keys.

use std::time::Duration;

use quorate_proto::{Ballot, LeaseKey, RecordLocation, Term, VoterResponse};
use quorate_runtime::HolderInfo;

use super::report::{Condition, LeaderReport, PollResult};

/// A ballot, and what it holds.
pub(super) struct LeaseHolder {
    pub(super) ballot: Ballot,
    pub(super) term: Term,
    pub(super) ttl: Option<Duration>,
    /// How many voters have it in their record.
    pub(super) voters: usize,
    /// The remaining time of its lease keys.
    pub(super) left: Vec<Duration>,
    /// How many of its voters have another client's key in place of the lease key, which hides whether it holds them.
    pub(super) hidden: usize,
    pub(super) is_released: bool,
    who: HolderInfo,
}

impl LeaseHolder {
    /// The q-th largest remaining time.
    pub(super) fn validity(&self, quorum: usize) -> Option<Duration> {
        let mut left = self.left.clone();
        left.sort_unstable();
        left.into_iter().rev().nth(quorum.checked_sub(1)?)
    }

    pub(super) fn leader(&self) -> LeaderReport {
        let since = self.who.since.clone();
        LeaderReport { leader: self.who.clone().leading(self.term), since }
    }
}

/// The ballots in the members' records.
pub(super) fn holdings(polls: &[PollResult], conditions: &[Condition]) -> Vec<LeaseHolder> {
    let mut holdings: Vec<LeaseHolder> = Vec::new();
    for (poll, condition) in polls.iter().zip(conditions) {
        let (VoterResponse::Observed(observation), Condition::Member) = (&poll.response, condition) else {
            continue;
        };
        // Without a record, the voter reports the last holder of any name whose record was removed.
        let Some(ballot) =
            observation.seen.holder.filter(|_| observation.location != RecordLocation::Nowhere)
        else {
            continue;
        };
        let index = holdings.iter().position(|holding| holding.ballot == ballot).unwrap_or_else(|| {
            let who = HolderInfo::default();
            holdings.push(LeaseHolder {
                ballot,
                term: Term::MAX,
                ttl: None,
                voters: 0,
                left: vec![],
                hidden: 0,
                is_released: false,
                who,
            });
            holdings.len() - 1
        });
        let Some(holding) = holdings.get_mut(index) else { continue };
        // An adopted voter may store a later term, of a failed attempt. Voters that elected the leader store its term.
        holding.term = holding.term.min(observation.term);
        holding.ttl = holding.ttl.max(observation.ttl);
        holding.voters += 1;
        holding.is_released |= observation.seen.released;
        match observation.key {
            _ if observation.seen.released => {}
            LeaseKey::Holders { left } => holding.left.push(left),
            LeaseKey::Foreign { .. } => holding.hidden += 1,
            LeaseKey::Free => {}
        }
        if let (Some(details), None) = (&poll.details, &holding.who.identity) {
            holding.who = HolderInfo::parse(&details.who);
        }
    }
    holdings
}
