//! Groups the voters' records by ballot (the election attempt that holds the lease), with the remaining time
//! of each lease key.

use std::cmp::Reverse;
use std::time::Duration;

use quorate_proto::{Ballot, LeaseKey, RecordLocation, Term, VoterIndex, VoterList, VoterSet};
use quorate_runtime::HolderInfo;

use super::report::{LeaderReport, State};
use super::voter::PollResult;

/// A ballot (one attempt to be elected), and the voters that have granted it the lease.
pub(super) struct LeaseHolder {
    pub(super) ballot: Ballot,
    pub(super) ttl: Option<Duration>,
    /// The voters that have the ballot in their record, and the term that each stores.
    terms: Vec<(VoterIndex, Term)>,
    /// The remaining time of the ballot's lease keys.
    left: Vec<(VoterIndex, Duration)>,
    /// The voters that store this holder, but have another Redis client's value at the lease key. Whether the
    /// lease is still valid there is unknown.
    pub(super) voters_with_foreign_key: VoterSet,
    is_released: bool,
    who: HolderInfo,
}

impl LeaseHolder {
    fn voters(&self) -> VoterSet {
        self.terms.iter().map(|(voter, _)| *voter).collect()
    }

    /// The voters at which this holder's lease key has not expired.
    pub(super) fn holding_voters(&self) -> VoterSet {
        self.left.iter().map(|(voter, _)| *voter).collect()
    }

    /// For how much longer a quorum of voters has this holder's lease key.
    pub(super) fn validity(&self, list: VoterList) -> Option<Duration> {
        let mut left = self.left.clone();
        left.sort_unstable_by_key(|(_, left)| Reverse(*left));
        list.value_completing_quorum(left)
    }

    /// The holder's term, computed as candidates do: the largest term that a quorum has reached, or else the
    /// smallest stored term.
    ///
    /// Voters can disagree: a grant that arrived late may have an earlier term, and a voter that the leader
    /// added afterwards a later term.
    pub(super) fn term(&self, list: VoterList) -> Term {
        let terms = self.terms.iter().copied();
        let reached = list.value_completing_quorum_by_key(terms.clone(), |&term| Reverse(term));
        reached.or_else(|| terms.map(|(_, term)| term).min()).unwrap_or_default()
    }

    pub(super) fn leader(&self, list: VoterList) -> LeaderReport {
        let since = self.who.since.clone();
        LeaderReport { leader: self.who.clone().leading(self.term(list)), since }
    }
}

/// Collects the lease holders stored at the voters that may vote.
pub(super) fn lease_holders(polls: &[PollResult], members: VoterSet) -> Vec<LeaseHolder> {
    let mut lease_holders: Vec<LeaseHolder> = Vec::new();
    for (voter, poll) in polls.iter().enumerate() {
        if !members.contains(voter) {
            continue;
        }
        let Some(observation) = poll.observation() else { continue };
        // Skip a voter without a record of this election: the holder that it reports may belong to any
        // removed election.
        if observation.location == RecordLocation::Nowhere {
            continue;
        }
        let Some(ballot) = observation.seen.holder else { continue };

        let index = lease_holders.iter().position(|holder| holder.ballot == ballot).unwrap_or_else(|| {
            let who = HolderInfo::default();
            lease_holders.push(LeaseHolder {
                ballot,
                ttl: None,
                terms: vec![],
                left: vec![],
                voters_with_foreign_key: VoterSet::EMPTY,
                is_released: false,
                who,
            });
            lease_holders.len() - 1
        });
        let Some(holder) = lease_holders.get_mut(index) else { continue };

        holder.ttl = holder.ttl.max(observation.ttl);
        holder.terms.push((voter, observation.term));
        holder.is_released |= observation.seen.released;
        match observation.key {
            _ if observation.seen.released => {}
            LeaseKey::Holders { left } => holder.left.push((voter, left)),
            LeaseKey::Foreign { .. } => holder.voters_with_foreign_key.insert(voter),
            LeaseKey::Free => {}
        }
        if let (Some(details), None) = (&poll.details, &holder.who.identity) {
            holder.who = HolderInfo::parse(&details.who);
        }
    }

    lease_holders
}

/// Derives the election's state from the holder that has a quorum, or else the highest term. The `unread`
/// voters may also have that holder's lease.
pub(super) fn election_state(
    holder: Option<&LeaseHolder>,
    list: VoterList,
    answering: VoterSet,
    unread: VoterSet,
    is_reserved: bool,
) -> State {
    if !list.is_quorum(answering) {
        return State::NoQuorum;
    }
    if is_reserved && !holder.is_some_and(|holder| list.is_quorum(holder.holding_voters())) {
        return State::Reserved;
    }
    let Some(holder) = holder else { return State::Vacant };

    let held = holder.holding_voters();
    let visible = held.with(holder.voters_with_foreign_key);
    if list.is_quorum(held) {
        State::Leading
    } else if !visible.is_empty() && !holder.is_released && list.is_quorum(visible.with(unread)) {
        State::Unclear
    } else if holder.is_released {
        State::Released
    } else if !held.is_empty() {
        State::Electing
    } else if list.is_quorum(holder.voters().with(unread)) {
        State::Expired
    } else {
        // Only a minority still records the holder: those voters missed the release.
        State::Vacant
    }
}
