//! Decides which voters an attempt asks for a grant, in which order, and how long it waits. The aim is to
//! send few requests (protocol.md §4.3).

use super::AttemptPlan;
use crate::candidate::eligibility::grantable_voters;
use crate::candidate::voters::Voters;
use crate::decision::AttemptFailure;
use crate::event::VoterIndex;
use crate::memory::Sighting;
use crate::record::Term;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// For how many round trips an attempt asks only a bare quorum, which causes fewer conflicts with other
/// candidates and less load. After that the attempt asks all voters, so that one slow voter does not delay
/// it.
const HEDGE_ROUND_TRIPS: u32 = 2;
/// After a release notification, an attempt waits this many round trips before it asks all voters. The wait
/// is longer than usual, because the first voter has to respond to all standbys.
const CONTENDED_HEDGE_ROUND_TRIPS: u32 = 8;
/// After a refusal an attempt waits no longer than this many round trips for silent voters: otherwise two
/// candidates with one voter each would wait together for a third voter that may be dead.
const WAIT_AFTER_REFUSAL_ROUND_TRIPS: u32 = 16;
/// For how many round trips the winner of a split vote waits for the losers to release their voters. The
/// value exceeds `WAIT_AFTER_REFUSAL_ROUND_TRIPS`, the losers' wait, by a margin, because each candidate
/// measures its own round trips.
const SPLIT_VOTE_WINNER_ROUND_TRIPS: u32 = 32;

/// A voter that granted.
#[derive(Clone, Copy, Debug)]
pub(in crate::candidate) struct Grant {
    pub voter: VoterIndex,
    pub term: Term,
    pub sighting: Option<Sighting>,
    pub received: Moment,
}

/// The grants that one attempt has asked for, and their responses.
#[derive(Debug)]
pub(super) struct Grants {
    plan: AttemptPlan,
    requested_voters: VoterSet,
    /// Voters that refused or did not respond.
    not_granted: VoterSet,
    /// Voters that refused and have not been asked again: they do not hold the ballot, and need no release.
    denied: VoterSet,
    /// A voter has refused: another candidate may hold it.
    has_rivals: bool,
    /// The grants in the order of their arrival. The first grants that form a quorum elect the candidate.
    granted: Vec<Grant>,
}

impl Grants {
    pub(super) fn new(plan: AttemptPlan, voters: usize) -> Self {
        Self {
            plan,
            requested_voters: VoterSet::EMPTY,
            not_granted: VoterSet::EMPTY,
            denied: VoterSet::EMPTY,
            has_rivals: false,
            granted: Vec::with_capacity(voters),
        }
    }

    pub(super) fn plan(&self) -> &AttemptPlan {
        &self.plan
    }

    pub(super) fn requested_voters(&self) -> VoterSet {
        self.requested_voters
    }

    pub(super) fn granted(&self) -> &[Grant] {
        &self.granted
    }

    pub(super) fn granted_voters(&self) -> VoterSet {
        self.granted.iter().map(|grant| grant.voter).collect()
    }

    /// Voters that may hold the ballot.
    pub(super) fn voters_that_may_hold_ballot(&self) -> VoterSet {
        self.requested_voters.without(self.denied)
    }

    pub(super) fn pending_voters(&self) -> VoterSet {
        self.granted_or_pending().without(self.granted_voters())
    }

    /// Whether only voters that were asked have responded.
    pub(super) fn is_consistent(&self) -> bool {
        self.granted_voters().with(self.not_granted).without(self.requested_voters).is_empty()
            && self.denied.without(self.not_granted).is_empty()
    }

    pub(super) fn record_requested(&mut self, voter: VoterIndex) {
        self.requested_voters.insert(voter);
        self.not_granted.remove(voter);
        self.denied.remove(voter);
    }

    /// Records a grant. Returns `true` if the attempt was waiting for this first grant before asking the
    /// other voters.
    pub(super) fn record_granted(&mut self, grant: Grant) -> bool {
        self.granted.push(grant);
        self.requests_first_voter_alone() && self.granted.len() == 1
    }

    /// Records that the voter has not granted. A late duplicate of the request may still succeed.
    pub(super) fn record_failed(&mut self, voter: VoterIndex) {
        self.not_granted.insert(voter);
    }

    /// Records a definite refusal, after which the voter cannot hold the ballot.
    pub(super) fn record_denied(&mut self, voter: VoterIndex) {
        self.record_failed(voter);
        self.denied.insert(voter);
        self.has_rivals = true;
    }

    /// When the attempt asks all voters instead of a bare quorum. The delay is at most half the timeout, so
    /// that responses can arrive in time even if the round trip was overestimated.
    pub(super) fn hedge_at(&self, voters: &Voters, started_at: Moment) -> Moment {
        let round_trips =
            if self.was_triggered_by_release() { CONTENDED_HEDGE_ROUND_TRIPS } else { HEDGE_ROUND_TRIPS };
        let delay = voters.round_trip() * round_trips;
        started_at.plus(delay.min(voters.timeout() / 2))
    }

    /// Until when to wait for silent voters after a refusal; `None`: until the phase ends.
    pub(super) fn deadline_after_refusal(&self, voters: &Voters, started_at: Moment) -> Option<Moment> {
        let wins_tie_break = self.was_triggered_by_release() && !self.loses_tie_break();
        let round_trips =
            if wins_tie_break { SPLIT_VOTE_WINNER_ROUND_TRIPS } else { WAIT_AFTER_REFUSAL_ROUND_TRIPS };
        self.has_rivals.then(|| started_at.plus(voters.round_trip() * round_trips))
    }

    /// Which voters to ask now, in a phase that began at `started_at`. Fails if too few voters are left apart
    /// from the `avoided` ones.
    ///
    /// The attempt first asks a bare quorum, then replaces the voters that did not grant, and asks all voters
    /// if the phase takes long. After a release notification it asks the first voter alone. The other voters
    /// follow once the first has granted and they are known to be released. A waiter whose turn has come does
    /// not wait for the first grant.
    pub(super) fn next_voters_to_request(
        &self,
        voters: &Voters,
        avoided: VoterSet,
        started_at: Moment,
        now: Moment,
    ) -> Result<VoterSet, AttemptFailure> {
        let list = voters.list().for_leases();
        // A voter that refused is asked again once it is known to be free. But it would refuse the same term
        // as *free* again.
        let asked =
            if self.plan.expects_free() { self.requested_voters } else { self.voters_that_may_hold_ballot() };
        let tried = asked.with(self.plan.skipped_voters).with(avoided);
        let available =
            grantable_voters(voters, now).intersection(list.voters_counted_for_quorum()).without(tried);

        let has_waited =
            self.deadline_after_refusal(voters, started_at).is_some_and(|end| end.is_at_or_before(now));
        let possible_grants = if has_waited {
            self.granted_voters()
        } else {
            self.granted_or_pending().with(self.expected_to_be_released())
        };

        if !list.is_quorum(possible_grants.with(available).without(avoided)) || self.has_lost_race() {
            return Err(AttemptFailure::NoQuorum { granted: self.granted_voters(), refused: self.denied });
        }

        let is_released = |&voter: &VoterIndex| {
            self.plan.release.is_none_or(|release| release.has_reached(voters, voter, now))
        };
        let available = available.iter().filter(is_released).collect();
        let is_late = self.hedge_at(voters, started_at).is_at_or_before(now);
        Ok(if is_late { available } else { self.select_voters(voters, available, avoided) })
    }

    /// Which of the `available` voters, which can grant and have no open request, to ask now. Applies until
    /// the attempt falls back to asking all voters.
    fn select_voters(&self, voters: &Voters, available: VoterSet, avoided: VoterSet) -> VoterSet {
        let granted_or_pending = self.granted_or_pending();
        if self.requests_first_voter_alone() && self.granted.is_empty() {
            voters.slow_voters_last(available).take(usize::from(granted_or_pending.is_empty())).collect()
        } else if !self.was_triggered_by_release() && granted_or_pending.len() > self.granted.len() {
            // Wait for the responses in flight: the candidate that reached one voter first usually reached
            // the other voters first, too.
            VoterSet::EMPTY
        } else {
            let counted = granted_or_pending.without(avoided);
            voters.list().for_leases().needed(counted, voters.slow_voters_last(available))
        }
    }

    fn was_triggered_by_release(&self) -> bool {
        self.plan.release.is_some()
    }

    fn requests_first_voter_alone(&self) -> bool {
        self.was_triggered_by_release() && !self.plan.is_queue_turn
    }

    /// Whether this candidate loses the tie-break: a refusing voter precedes all granting voters in the list.
    /// If the vote is split, this is true for all candidates but one, which waits for the voters that the
    /// others release.
    fn loses_tie_break(&self) -> bool {
        let first_granted = self.granted_voters().iter().next();
        let first_denied = self.denied.iter().next();
        first_denied.is_some_and(|denied| first_granted.is_none_or(|granted| denied < granted))
    }

    fn has_lost_race(&self) -> bool {
        self.was_triggered_by_release() && self.loses_tie_break() && self.granted_or_pending().is_empty()
    }

    /// The voters that are expected to become free, because the last holder or a losing rival is releasing
    /// them.
    fn expected_to_be_released(&self) -> VoterSet {
        if self.loses_tie_break() {
            return VoterSet::EMPTY;
        }
        let silent = self.not_granted.without(self.denied);
        self.plan.release.map_or(VoterSet::EMPTY, |release| release.voters().without(silent))
    }

    fn granted_or_pending(&self) -> VoterSet {
        self.requested_voters.without(self.not_granted)
    }
}
