//! Tracks whether the previous leader's lease was released or expired. The protocol does not depend on that.
//!
//! A lease counts as released if a quorum of voters shows the release while the lease may still be valid. A
//! later release, or a release at fewer voters, does not speed up the next election. A lease also counts as
//! released if the next election comes too soon for an expiry, even if another attempt has overwritten the
//! records. The exceptions are a crashed leader whose record a voter has cleaned up, and one whose lease the
//! next process of its container has released.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{
    Ballot, Instance, LeaseKey, Moment, Observation, RecordLocation, Term, VoterIndex, VoterSet,
};
use quorate_redis::{CrashedLeader, VoterLists};

use crate::report::history::Succession;
use crate::report::metrics_sink::ElectionReason;

/// How many of this candidate's ballots are remembered. Older ballots are not needed: if a quorum still
/// showed such a ballot as a live leader, this candidate would not have made the later attempts.
const MAX_OWN_BALLOTS: usize = 16;

/// The TTL divided by this number separates a handover from a crash. An election within that time after the
/// last renewal implies a release: a leader that hands over has renewed within a fifth of the TTL, whereas
/// after a crash standbys wait for more than a TTL. A leader with no renewal for that time may have crashed,
/// because leaders renew at least twice per TTL.
const HANDOVER_TTL_DIVISOR: u32 = 2;

/// The TTL divided by this number is the longest interval of polls. So a regular poll sees a renewal within
/// that time.
const FRESH_RENEWAL_TTL_DIVISOR: u32 = 4;

/// The leader that this candidate saw last.
#[derive(Clone, Debug)]
struct PreviousLeader {
    ballot: Ballot,
    /// The leader's term; `None` if the leader was this candidate.
    term: Option<Term>,
    /// How this leader followed the one before, until that is reported.
    succession: Option<Succession>,
    /// The term that had expired before this leader, and when this leader was first seen.
    after_expiry: Option<(Term, Moment)>,
    ttl: Duration,
    /// When a quorum of voters had last shown a renewal.
    last_quorum_renewal: Moment,
    /// The latest renewal that each voter has shown.
    renewals: BTreeMap<VoterIndex, Moment>,
    last_seen_alive: Moment,
    /// Whether the leader was known to be running at `last_seen_alive`. If false, only its record was seen,
    /// which a crashed leader may have left behind.
    was_seen_alive: bool,
    /// The id of each voter's data when the voter last showed the leader's record, and when that was. The id
    /// changes if data is lost.
    records: BTreeMap<VoterIndex, (Instance, Moment)>,
    /// Whether a voter has cleaned up the leader's record, because the record was not renewed within its TTL.
    is_record_cleaned_up: bool,
    is_silence_logged: bool,
    end: LeadershipEnd,
}

impl PreviousLeader {
    fn new(ballot: Ballot, ttl: Duration, last_seen_alive: Moment, end: LeadershipEnd) -> Self {
        Self {
            ballot,
            term: None,
            succession: None,
            after_expiry: None,
            ttl,
            last_quorum_renewal: last_seen_alive,
            renewals: BTreeMap::new(),
            last_seen_alive,
            was_seen_alive: false,
            records: BTreeMap::new(),
            is_record_cleaned_up: false,
            is_silence_logged: false,
            end,
        }
    }

    /// A live leader looks lapsed while this candidate reaches none of the voters at which it renews. The
    /// first renewal that a voter shows afterwards may be from before a crash, so only the second counts.
    fn revive_if_renewed_twice(&mut self, voter: VoterIndex) {
        let LeadershipEnd::Lapsed { renewed_since } = &mut self.end else { return };
        if renewed_since.contains(voter) {
            self.end = LeadershipEnd::open();
        } else {
            renewed_since.insert(voter);
        }
    }
}

/// Whether and how the previous leadership has ended.
#[derive(Clone, Copy, Debug)]
enum LeadershipEnd {
    /// The leadership is not known to have ended. The voters in `by` show a release, first seen at
    /// `released`.
    Open { released: Option<Moment>, by: VoterSet },
    /// The leader released the lease at the given time.
    Released(Moment),
    /// The leader's validity ended without a release. The voters in `renewed_since` have shown a renewal
    /// afterwards.
    Lapsed { renewed_since: VoterSet },
}

impl LeadershipEnd {
    fn open() -> Self {
        Self::Open { released: None, by: VoterSet::EMPTY }
    }

    fn lapsed() -> Self {
        Self::Lapsed { renewed_since: VoterSet::EMPTY }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ObservedRecord<'a> {
    pub(crate) voter: VoterIndex,
    pub(crate) observation: &'a Observation,
    pub(crate) received: Moment,
    /// Whether the holder has changed the record since the voter's previous response.
    pub(crate) renewed: bool,
}

impl ObservedRecord<'_> {
    /// The time of the renewal that the record shows. That is the time of the response, unless the lease key
    /// shows that the renewal is old, as at a voter that was out of reach. An evicted key looks old, too, so
    /// the result is no earlier than the voter's `previous` response.
    fn renewed_at(&self, ttl: Duration, previous: Option<Moment>) -> Moment {
        let age = match self.observation.key {
            LeaseKey::Free => ttl,
            LeaseKey::Holders { left } => ttl.saturating_sub(left),
            LeaseKey::Foreign { .. } => Duration::ZERO,
        };
        if age < ttl / FRESH_RENEWAL_TTL_DIVISOR {
            return self.received;
        }
        self.received.minus(age).latest(previous.unwrap_or_default())
    }
}

/// Tracks the previous leader, to report how and when its leadership ended.
#[derive(Debug)]
pub(crate) struct Predecessor {
    voters: Arc<VoterLists>,
    /// The TTL to assume if a leader's record contains no TTL.
    ttl: Duration,
    /// The last leader seen. Boxed to save memory in leaders, where the field is `None`.
    seen: Option<Box<PreviousLeader>>,
    notified: Option<Moment>,
    /// The latest leader that is known to have crashed, and when it last renewed. Its lease counts as expired
    /// even if it is released.
    crashed: Option<(Ballot, Moment)>,
    /// The latest ballots of this candidate.
    own: VecDeque<Ballot>,
}

impl Predecessor {
    pub(crate) fn new(voters: Arc<VoterLists>, ttl: Duration) -> Self {
        Self { voters, ttl, seen: None, notified: None, crashed: None, own: VecDeque::new() }
    }

    /// Records the time of a release notification, which counts as the time of the release if voters confirm
    /// it.
    pub(crate) fn notified(&mut self, now: Moment) {
        self.notified.get_or_insert(now);
    }

    /// Records a crash. Of several announcements, the least delayed one gives the earliest time.
    pub(crate) fn record_crash(&mut self, crashed: CrashedLeader, now: Moment) {
        let announced = now.minus(crashed.renewed_ago);
        let last_renewal = match self.crashed {
            Some((ballot, known)) if ballot == crashed.ballot => known.earliest(announced),
            Some(_) | None => announced,
        };
        self.crashed = Some((crashed.ballot, last_renewal));
    }

    pub(crate) fn record_attempt(&mut self, own: Ballot) {
        if self.own.len() == MAX_OWN_BALLOTS {
            self.own.pop_front();
        }
        self.own.push_back(own);
    }

    /// Whether this ballot is one of this candidate's, even if its attempt or leadership is over.
    pub(crate) fn is_own(&self, ballot: Ballot) -> bool {
        self.own.contains(&ballot)
    }

    /// Records that a voter granted the lease after a release by `holder`, which proves that release.
    pub(crate) fn record_grant_after_release(&mut self, holder: Ballot, voter: VoterIndex, received: Moment) {
        if self.seen.as_ref().is_some_and(|seen| seen.ballot == holder) {
            self.released(voter, received);
        }
    }

    /// Records that the leader that was seen last has released a voter.
    fn released(&mut self, voter: VoterIndex, received: Moment) {
        let Some(PreviousLeader { end, .. }) = self.seen.as_deref_mut() else { return };
        let LeadershipEnd::Open { released, by } = end else { return };
        let since = *released.get_or_insert(self.notified.unwrap_or(received));
        by.insert(voter);
        if self.voters.list().is_quorum(*by) {
            *end = LeadershipEnd::Released(since);
        }
    }

    pub(crate) fn record_own_end(&mut self, ballot: Ballot, now: Moment, is_released: bool) {
        let end = if is_released { LeadershipEnd::Released(now) } else { LeadershipEnd::lapsed() };
        let ourselves = PreviousLeader::new(ballot, self.ttl, now, end);
        self.seen = Some(Box::new(PreviousLeader { was_seen_alive: true, ..ourselves }));
        self.notified = None;
    }

    /// Records a leader whose lease had expired at first sight, as for a candidate that inherits the wait of
    /// an earlier process. Has no effect once any leader is known.
    pub(crate) fn record_expired(&mut self, ballot: Ballot, term: Term, now: Moment) {
        if self.seen.is_none() && !self.is_own(ballot) {
            let leader = PreviousLeader::new(ballot, self.ttl, now, LeadershipEnd::lapsed());
            self.seen = Some(Box::new(PreviousLeader { term: Some(term), ..leader }));
        }
    }

    /// Updates the tracked leader from a voter's response to a poll.
    pub(crate) fn observed(&mut self, leader: Option<Ballot>, poll: ObservedRecord<'_>) {
        let ObservedRecord { voter, observation, received, renewed } = poll;
        if let Some(ballot) =
            leader.filter(|&ballot| self.seen.as_ref().is_none_or(|seen| seen.ballot != ballot))
        {
            let succession = Some(self.succession(received));
            let after_expiry =
                if let Some(Succession::Expired(term)) = succession { Some((term, received)) } else { None };
            let leader = PreviousLeader::new(ballot, self.ttl, received, LeadershipEnd::open());
            self.seen = Some(Box::new(PreviousLeader { succession, after_expiry, ..leader }));
            self.notified = None;
        }

        let Some(seen) = self.seen.as_mut() else { return };
        let record = observation.seen;
        if renewed && !record.released && leader == Some(seen.ballot) && record.holder == leader {
            seen.revive_if_renewed_twice(voter);
        }
        if !matches!(seen.end, LeadershipEnd::Open { .. }) {
            return;
        }

        let instance = observation.memory.instance;
        let (former_instance, previous_response) = seen.records.get(&voter).copied().unzip();
        if record.released && record.holder.is_none() && former_instance == Some(instance) {
            // The record was cleaned up after expiry: a release would have kept the holder's ballot.
            seen.is_record_cleaned_up = true;
            return;
        }

        let is_leaders_record = record.holder == Some(seen.ballot);
        // A record that has vanished without a data loss was removed after its release or expiry. Ignore the
        // holder in that case: without a record, the voter reports a summary that several elections share.
        let is_removed = observation.location == RecordLocation::Nowhere && former_instance == Some(instance);
        if !is_leaders_record && !is_removed {
            return;
        }

        if observation.location != RecordLocation::Nowhere {
            seen.records.insert(voter, (instance, received));
            seen.ttl = observation.ttl.unwrap_or(self.ttl);
        }

        let has_lapsed = received.leader_elapsed(seen.last_seen_alive) >= seen.ttl;
        if record.released && !has_lapsed {
            self.released(voter, received);
        } else if renewed && !record.released {
            let renewed_at = poll.renewed_at(seen.ttl, previous_response);
            (seen.last_seen_alive, seen.was_seen_alive) = (seen.last_seen_alive.latest(renewed_at), true);
            seen.renewals.insert(voter, renewed_at);
            let at_quorum = self.voters.list().value_completing_quorum_by_key(
                seen.renewals.iter().map(|(&voter, &at)| (voter, at)),
                |at| Reverse(at.boot_ns()),
            );
            seen.last_quorum_renewal = seen.last_quorum_renewal.latest(at_quorum.unwrap_or_default());
            // The leader still renews, so the notification was not about its release.
            self.notified = None;
            (seen.is_record_cleaned_up, seen.is_silence_logged) = (false, false);
        } else if has_lapsed {
            seen.end = LeadershipEnd::lapsed();
        }
    }

    /// Records that the leader with `ballot` last renewed no later than `latest`. A clock reading that an
    /// earlier process left at a voter may prove a time before this candidate's first poll.
    pub(crate) fn cap_last_renewal(&mut self, ballot: Ballot, latest: Moment) {
        if let Some(seen) = self.seen.as_mut().filter(|seen| seen.ballot == ballot) {
            seen.last_seen_alive = seen.last_seen_alive.earliest(latest);
        }
    }

    /// Records the term of the leader that was seen last. The term may grow while that leader is being
    /// elected.
    pub(crate) fn set_term(&mut self, term: Term) {
        if let Some(seen) = &mut self.seen {
            seen.term = Some(term);
        }
    }

    /// How the leader that was seen last followed the one before. Returns that only once.
    pub(crate) fn take_succession(&mut self) -> Option<Succession> {
        self.seen.as_mut()?.succession.take()
    }

    /// How a leadership that begins `now` follows the leader that was seen last.
    pub(crate) fn succession(&self, now: Moment) -> Succession {
        // Renewals at a minority show that the leader ran until recently, but do not keep its lease.
        let has_lost_quorum = self.notified.is_none()
            && self.seen.as_ref().is_some_and(|seen| {
                matches!(seen.end, LeadershipEnd::Open { released: None, .. })
                    && now.leader_elapsed(seen.last_quorum_renewal) >= seen.ttl / HANDOVER_TTL_DIVISOR
            });
        let reason = if has_lost_quorum { ElectionReason::Expired } else { self.outcome(now).0 };
        match (reason, self.seen.as_ref().and_then(|seen| seen.term)) {
            (ElectionReason::Released, _) => {
                self.recent_expiry().map_or(Succession::Released, Succession::Expired)
            }
            (ElectionReason::Expired, Some(term)) => Succession::Expired(term),
            _ => Succession::Unknown,
        }
    }

    /// The term that expired before a holder which has shown signs of life only briefly. That holder may have
    /// been a failed attempt, whose release must not hide the expiry, however late it comes.
    fn recent_expiry(&self) -> Option<Term> {
        let seen = self.seen.as_ref()?;
        let (term, first_seen) = seen.after_expiry?;
        (seen.last_seen_alive.leader_elapsed(first_seen) < seen.ttl / HANDOVER_TTL_DIVISOR).then_some(term)
    }

    /// When the leader with `ballot` was last seen alive.
    pub(crate) fn last_seen_alive(&self, ballot: Ballot) -> Option<Moment> {
        self.seen.as_ref().filter(|seen| seen.ballot == ballot).map(|seen| seen.last_seen_alive)
    }

    /// Whether the leader with this ballot has not renewed for so long that it may have crashed. True only
    /// once.
    pub(crate) fn should_log_silence(&mut self, ballot: Ballot, now: Moment) -> bool {
        let seen = self.seen.as_mut().filter(|seen| seen.ballot == ballot && !seen.is_silence_logged);
        let Some(seen) = seen else { return false };
        seen.is_silence_logged = now.leader_elapsed(seen.last_seen_alive) >= seen.ttl / HANDOVER_TTL_DIVISOR;
        seen.is_silence_logged
    }

    /// Returns why this candidate could be elected, and how long there was no leader, if known. Forgets the
    /// previous leader.
    pub(crate) fn take_outcome(&mut self, now: Moment) -> (ElectionReason, Option<Duration>) {
        let outcome = self.outcome(now);
        self.seen = None;
        self.notified = None;
        outcome
    }

    fn outcome(&self, now: Moment) -> (ElectionReason, Option<Duration>) {
        let notified = self.notified;
        let Some(&PreviousLeader {
            ballot,
            ttl,
            last_seen_alive,
            was_seen_alive,
            is_record_cleaned_up,
            end,
            ..
        }) = self.seen.as_deref()
        else {
            return (ElectionReason::Vacant, None);
        };
        let since = |ended: Moment| Some(now.leader_elapsed(ended));
        if let Some((_, last_renewal)) = self.crashed.filter(|&(crashed, _)| crashed == ballot) {
            return (ElectionReason::Expired, since(last_renewal));
        }

        // A refused grant also leaves a record without a holder, so any sign of a release overrides
        // `is_record_cleaned_up`.
        let has_released = notified.is_some() || matches!(end, LeadershipEnd::Open { released: Some(_), .. });
        let is_soon = now.leader_elapsed(last_seen_alive) < ttl / HANDOVER_TTL_DIVISOR
            && (has_released || !is_record_cleaned_up);
        match end {
            LeadershipEnd::Released(at) => (ElectionReason::Released, since(at)),
            LeadershipEnd::Open { released, .. } if is_soon => {
                (ElectionReason::Released, since(released.or(notified).unwrap_or(last_seen_alive)))
            }
            LeadershipEnd::Open { .. } | LeadershipEnd::Lapsed { .. } => {
                (ElectionReason::Expired, if was_seen_alive { since(last_seen_alive) } else { None })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::{Memory, RecordVersion as Compared, ServerRunId, Standing};

    const TTL: Duration = Duration::from_secs(10);
    const OTHER: Ballot = Ballot(1);

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Duration::from_secs(seconds))
    }

    fn predecessor() -> Predecessor {
        Predecessor::new(VoterLists::for_names(["a", "b", "c"]), TTL)
    }

    fn observation(place: RecordLocation, version: u64, holder: Ballot, released: bool) -> Observation {
        let run = ServerRunId { process: [0; 20], history: [0; 20] };
        let instance = Instance { proposal: 1, time_us: 0, run };
        Observation {
            standing: Standing::Member,
            location: place,
            seen: Compared { instance, version, holder: Some(holder), released },
            term: 1,
            ttl: Some(TTL),
            key: if released { LeaseKey::Free } else { LeaseKey::Holders { left: TTL } },
            ..Observation::without_record(Memory { has_floor: true, ..Memory::new(instance) }, run)
        }
    }

    /// A voter shows the record of the other leader.
    fn observe_other_leader(
        predecessor: &mut Predecessor,
        voter: VoterIndex,
        second: u64,
        released: bool,
        renewed: bool,
    ) {
        let observation = observation(RecordLocation::Memory, second, OTHER, released);
        let leader = if released { None } else { Some(OTHER) };
        predecessor.observed(
            leader,
            ObservedRecord { voter, observation: &observation, received: at(second), renewed },
        );
    }

    /// One that had expired at first sight, and one that has stayed unchanged at the only reachable voter.
    fn lapsed_leaders() -> [Predecessor; 2] {
        let mut expired = predecessor();
        expired.record_expired(OTHER, 7, at(11));

        let mut unchanged = predecessor();
        observe_other_leader(&mut unchanged, 2, 0, false, true);
        unchanged.set_term(7);
        observe_other_leader(&mut unchanged, 2, 11, false, false);
        [expired, unchanged]
    }

    #[test]
    fn late_renewal_at_one_voter_does_not_hide_crash() {
        let mut predecessor = predecessor();
        (0..3).for_each(|voter| observe_other_leader(&mut predecessor, voter, 1, false, true));
        predecessor.set_term(7);
        observe_other_leader(&mut predecessor, 0, 9, false, true);
        assert_eq!(predecessor.succession(at(12)), Succession::Expired(7));
    }

    #[test]
    fn leader_that_looked_lapsed_is_alive_after_two_renewals() {
        for mut predecessor in lapsed_leaders() {
            observe_other_leader(&mut predecessor, 0, 30, false, true);
            observe_other_leader(&mut predecessor, 0, 32, false, true);
            assert_eq!(predecessor.last_seen_alive(OTHER), Some(at(32)));
        }
    }

    #[test]
    fn old_renewals_and_late_release_do_not_hide_expiry() {
        for mut predecessor in lapsed_leaders() {
            for (second, released) in [(15, false), (16, true)] {
                observe_other_leader(&mut predecessor, 0, second, released, true);
                observe_other_leader(&mut predecessor, 1, second, released, true);
            }
            assert_eq!(predecessor.succession(at(16)), Succession::Expired(7));
        }
    }

    #[test]
    fn old_renewal_at_returning_voter_does_not_shorten_outage() {
        let left = |seconds| LeaseKey::Holders { left: Duration::from_secs(seconds) };
        for (second, key) in [(4, left(6)), (8, left(2)), (10, LeaseKey::Free)] {
            let mut predecessor = predecessor();
            observe_other_leader(&mut predecessor, 0, 0, false, true);
            predecessor.set_term(7);
            let observation = &Observation { key, ..observation(RecordLocation::Memory, 1, OTHER, false) };
            let poll = ObservedRecord { voter: 1, observation, received: at(second), renewed: true };
            predecessor.observed(Some(OTHER), poll);

            assert_eq!(predecessor.succession(at(11)), Succession::Expired(7));
            let outcome = predecessor.take_outcome(at(11));
            assert_eq!(outcome, (ElectionReason::Expired, Some(Duration::from_secs(11))));
        }
    }

    #[test]
    fn leader_whose_lease_key_is_always_evicted_stays_alive() {
        let mut predecessor = predecessor();
        let key = LeaseKey::Free;
        let observation = &Observation { key, ..observation(RecordLocation::Memory, 1, OTHER, false) };
        for second in 0..=20 {
            let poll = ObservedRecord { voter: 0, observation, received: at(second), renewed: true };
            predecessor.observed(Some(OTHER), poll);
        }
        assert_eq!(predecessor.last_seen_alive(OTHER), Some(at(19)));
    }

    #[test]
    fn failed_attempt_release_does_not_hide_earlier_expiry() {
        let expired = Succession::Expired(7);
        for (second, renews, succession) in
            [(12, false, expired), (20, false, expired), (20, true, Succession::Released)]
        {
            let mut predecessor = predecessor();
            observe_other_leader(&mut predecessor, 0, 0, false, true);
            predecessor.set_term(7);
            let observation = &observation(RecordLocation::Memory, 11, Ballot(2), false);
            let first = ObservedRecord { voter: 0, observation, received: at(11), renewed: false };
            predecessor.observed(Some(Ballot(2)), first);
            predecessor
                .observed(Some(Ballot(2)), ObservedRecord { received: at(second), renewed: renews, ..first });
            (0..2).for_each(|voter| predecessor.record_grant_after_release(Ballot(2), voter, at(second)));
            assert_eq!(predecessor.succession(at(second)), succession);
        }
    }

    #[test]
    fn reelection_after_own_lease_ran_out_is_reported_as_expiry() {
        let mut predecessor = predecessor();
        predecessor.record_own_end(Ballot(1), at(10), false);
        assert_eq!(predecessor.take_outcome(at(13)), (ElectionReason::Expired, Some(Duration::from_secs(3))));
    }

    /// The record may be that of a leader that had crashed long before this candidate started.
    #[test]
    fn leaderless_time_is_reported_only_if_previous_leader_was_seen_renewing() {
        for (renewed, gap) in [(false, None), (true, Some(Duration::from_secs(11)))] {
            let mut predecessor = predecessor();
            observe_other_leader(&mut predecessor, 0, 10, false, false);
            observe_other_leader(&mut predecessor, 0, 11, false, renewed);
            assert_eq!(predecessor.take_outcome(at(22)), (ElectionReason::Expired, gap));
        }
    }

    #[test]
    fn delayed_announcements_of_crash_do_not_shorten_outage() {
        let mut predecessor = predecessor();
        observe_other_leader(&mut predecessor, 0, 11, false, true);
        // Only the second has arrived without a delay.
        for (renewed_ago, arrival) in [(1, 12), (2, 12), (2, 13)] {
            let crashed = CrashedLeader { ballot: OTHER, renewed_ago: Duration::from_secs(renewed_ago) };
            predecessor.record_crash(crashed, at(arrival));
        }
        assert_eq!(predecessor.take_outcome(at(13)), (ElectionReason::Expired, Some(Duration::from_secs(3))));
    }

    #[test]
    fn release_after_lease_ran_out_is_reported_as_expiry() {
        let mut ourselves = predecessor();
        ourselves.record_own_end(OTHER, at(10), false);
        let mut another = predecessor();
        observe_other_leader(&mut another, 0, 0, false, true);
        observe_other_leader(&mut another, 0, 10, false, false);
        for predecessor in [&mut ourselves, &mut another] {
            predecessor.record_attempt(Ballot(2));
            for voter in 0..3 {
                observe_other_leader(predecessor, voter, 11, true, false);
                predecessor.record_grant_after_release(OTHER, voter, at(11));
            }
        }
        assert_eq!(ourselves.take_outcome(at(12)), (ElectionReason::Expired, Some(Duration::from_secs(2))));
        assert_eq!(another.take_outcome(at(12)), (ElectionReason::Expired, Some(Duration::from_secs(12))));
    }

    #[test]
    fn quick_takeover_is_reported_as_release_despite_overwritten_lease_records() {
        for (second, why, gap) in [(12, ElectionReason::Released, 1), (16, ElectionReason::Expired, 6)] {
            let mut predecessor = predecessor();
            (0..3).for_each(|voter| observe_other_leader(&mut predecessor, voter, 10, false, true));
            predecessor.notified(at(11));
            predecessor.record_attempt(Ballot(3));
            // Another candidate had acquired and released these voters.
            (0..2).for_each(|voter| predecessor.record_grant_after_release(Ballot(2), voter, at(second)));
            assert_eq!(predecessor.take_outcome(at(second)), (why, Some(Duration::from_secs(gap))));
        }
    }

    #[test]
    fn release_at_minority_of_voters_is_reported_as_expiry() {
        for (voters, why) in [(0..1, ElectionReason::Expired), (0..2, ElectionReason::Released)] {
            let mut observed = predecessor();
            observe_other_leader(&mut observed, 2, 1, false, false);
            voters.clone().for_each(|voter| observe_other_leader(&mut observed, voter, 2, true, false));
            let mut asked = predecessor();
            observe_other_leader(&mut asked, 2, 1, false, false);
            asked.record_attempt(Ballot(2));
            voters.for_each(|voter| asked.record_grant_after_release(OTHER, voter, at(2)));
            assert_eq!((observed.take_outcome(at(12)).0, asked.take_outcome(at(12)).0), (why, why));
        }
    }

    /// Voters then show the holder that released last among the elections of the same group.
    #[test]
    fn record_removed_before_ttl_is_reported_as_release() {
        for (second, why) in [(2, ElectionReason::Released), (12, ElectionReason::Expired)] {
            let mut predecessor = predecessor();
            (0..3).for_each(|voter| observe_other_leader(&mut predecessor, voter, 1, false, false));
            let removed = observation(RecordLocation::Nowhere, 70, Ballot(7), true);
            for voter in 0..3 {
                let poll =
                    ObservedRecord { voter, observation: &removed, received: at(second), renewed: true };
                predecessor.observed(None, poll);
            }
            assert_eq!(predecessor.take_outcome(at(20)).0, why);
        }
    }

    #[test]
    fn cleaned_up_record_is_reported_as_expiry() {
        for place in [RecordLocation::Nowhere, RecordLocation::Memory] {
            let mut predecessor = predecessor();
            (0..3).for_each(|voter| observe_other_leader(&mut predecessor, voter, 1, false, true));
            let mut cleared = observation(place, 70, OTHER, true);
            cleared.seen.holder = None;
            for voter in 0..3 {
                let poll = ObservedRecord { voter, observation: &cleared, received: at(2), renewed: true };
                predecessor.observed(None, poll);
            }
            assert_eq!(
                predecessor.take_outcome(at(2)),
                (ElectionReason::Expired, Some(Duration::from_secs(1)))
            );
        }
    }

    #[test]
    fn leader_silent_for_half_ttl_is_logged_once() {
        let mut predecessor = predecessor();
        observe_other_leader(&mut predecessor, 0, 1, false, false);
        let reported = |predecessor: &mut Predecessor| {
            (1..12).filter(|&s| predecessor.should_log_silence(OTHER, at(s))).collect::<Vec<_>>()
        };
        assert_eq!(reported(&mut predecessor), [6]);
        observe_other_leader(&mut predecessor, 0, 7, false, true);
        assert!(
            !predecessor.should_log_silence(OTHER, at(11)) && predecessor.should_log_silence(OTHER, at(12))
        );
        assert!(!predecessor.should_log_silence(Ballot(2), at(30)), "another one");
    }

    #[test]
    fn takeover_is_reported_as_release_only_if_grants_confirm_notification() {
        let mut predecessor = predecessor();
        observe_other_leader(&mut predecessor, 0, 10, false, true);
        // The first attempt failed, because the notification was false. The next one waited.
        predecessor.notified(at(11));
        predecessor.record_attempt(Ballot(2));
        predecessor.record_attempt(Ballot(3));
        assert_eq!(
            predecessor.take_outcome(at(21)),
            (ElectionReason::Expired, Some(Duration::from_secs(11)))
        );

        observe_other_leader(&mut predecessor, 0, 30, false, false);
        predecessor.notified(at(31));
        // Granted by one voter to an attempt that failed, by another to the one that was won.
        predecessor.record_attempt(Ballot(4));
        predecessor.record_grant_after_release(OTHER, 0, at(31));
        predecessor.record_attempt(Ballot(5));
        predecessor.record_grant_after_release(Ballot(4), 0, at(32));
        predecessor.record_grant_after_release(OTHER, 1, at(32));
        assert_eq!(
            predecessor.take_outcome(at(32)),
            (ElectionReason::Released, Some(Duration::from_secs(1)))
        );
        assert!(predecessor.is_own(Ballot(2)) && !predecessor.is_own(OTHER));
    }
}
