//! Rule 3 with few requests: which voters an attempt asks for a grant, in which order, and how long it waits for them.

use std::time::Duration;

use super::Attempt;
use crate::candidate::{Candidate, State};
use crate::decision::AttemptFailure;
use crate::event::VoterIndex;
use crate::record::{Ballot, GrantTerm, Term};
use crate::time::Moment;
use crate::voter_list::VoterList;
use crate::voter_set::VoterSet;

/// For this many round trips an attempt asks only as many voters as make a quorum: fewer voters have to refuse other
/// candidates, and servers that share a machine work only on what is needed. After that it asks the rest, too, so that
/// it does not wait for the slowest voter.
const HEDGE_ROUND_TRIPS: u32 = 2;
/// The same after a release notification, when all standbys ask the first voter alone, and it responds to all of them.
const CONTEST_ROUND_TRIPS: u32 = 8;
/// After a refusal an attempt waits no longer than this many round trips for silent voters: otherwise two candidates
/// with one voter each would wait together for a third voter that may be dead.
const RIVALRY_ROUND_TRIPS: u32 = 16;
/// If candidates split the vote, one of them waits this many round trips: long enough to get the voters that the others
/// release, although each measures round trips of its own.
const OUTLASTING_ROUND_TRIPS: u32 = 32;
/// A voter whose round trip is this many times that of the q-th quickest is asked last.
const SLOW_TIMES: u32 = 4;

impl Attempt {
    /// When to ask all voters: early enough for responses within the step, even if the measured round trip is too long.
    pub(super) fn hedge_at(&self, round_trip: Duration, step_limit: Duration) -> Moment {
        let round_trips = if self.is_contested() { CONTEST_ROUND_TRIPS } else { HEDGE_ROUND_TRIPS };
        self.step_begun.plus((round_trip * round_trips).min(step_limit / 2))
    }

    /// Until when to wait for silent voters after a refusal; `None`: until the step ends.
    pub(super) fn waits_until(&self, round_trip: Duration) -> Option<Moment> {
        let goes_on = self.is_contested() && !self.is_beaten();
        let round_trips = if goes_on { OUTLASTING_ROUND_TRIPS } else { RIVALRY_ROUND_TRIPS };
        self.has_rivals.then(|| self.step_begun.plus(round_trip * round_trips))
    }

    fn is_contested(&self) -> bool {
        self.ongoing_release.is_some()
    }

    pub(super) fn asks_first_voter_alone(&self) -> bool {
        self.is_contested() && !self.is_in_turn
    }

    /// A voter that comes before all that granted has refused. If the vote is split, this is true for all candidates
    /// but one, which waits for the voters that the others release.
    fn is_beaten(&self) -> bool {
        let first_granted = self.granted_voters().iter().next();
        let first_denied = self.denied.iter().next();
        first_denied.is_some_and(|denied| first_granted.is_none_or(|granted| denied < granted))
    }

    fn has_lost_the_contest(&self) -> bool {
        self.is_contested() && self.is_beaten() && self.open() == VoterSet::EMPTY
    }

    /// Voters that are being released, also by other candidates that are beaten.
    fn awaited(&self) -> VoterSet {
        let silent = self.not_granted.without(self.denied);
        let given_back = self.ongoing_release.filter(|_| !self.is_beaten());
        given_back.map_or(VoterSet::EMPTY, |given_back| given_back.voters.without(silent))
    }

    /// Voters that have granted or may still respond.
    fn open(&self) -> VoterSet {
        self.asked.without(self.not_granted)
    }

    /// Which of the `fresh` voters to ask while responses are quick.
    fn wanted(&self, list: VoterList, fresh: impl Iterator<Item = VoterIndex>) -> VoterSet {
        let open = self.open();
        if self.asks_first_voter_alone() && self.granted.is_empty() {
            fresh.take(usize::from(open.is_empty())).collect()
        } else if !self.is_contested() && open.len() > self.granted.len() {
            // Wait for responses under way: the candidate that was first at one voter mostly was at the others, too.
            VoterSet::EMPTY
        } else {
            list.needed(open, fresh)
        }
    }
}

impl Candidate {
    /// Asks as many voters as make a quorum; once they have responded, as many as are missing; all of them if the step
    /// takes long. After a release notification it asks the first voter alone, and the others once that has granted and
    /// they are known to be released; a waiter in its turn does not wait for that grant. Fails the attempt if too few
    /// voters are left.
    pub(super) fn ask_for_grants(&mut self, now: Moment) {
        let State::Electing(attempt) = &self.state else { return };
        let (ballot, proposed) = (attempt.ballot, attempt.proposed_term);
        // A voter that refused is asked again once it is known to be free.
        let tried = attempt.asked.without(attempt.denied).with(attempt.spared);
        let fresh = self.grantable_voters(now).among(self.list.for_leases().deciding()).without(tried);
        let has_waited = attempt.waits_until(self.round_trip()).is_some_and(|end| end.is_at_or_before(now));
        let hoped_for =
            if has_waited { attempt.granted_voters() } else { attempt.open().with(attempt.awaited()) };
        if !self.list.for_leases().is_quorum(hoped_for.with(fresh)) || attempt.has_lost_the_contest() {
            if !attempt.is_paused(now) {
                let reason =
                    AttemptFailure::NoQuorum { granted: attempt.granted_voters(), refused: attempt.denied };
                self.fail_attempt(now, reason);
            }
            return;
        }
        let limit = self.settings.timing.voter_timeout;
        let is_late = attempt.hedge_at(self.round_trip(), limit).is_at_or_before(now);
        let is_back = |&voter: &VoterIndex| {
            attempt
                .ongoing_release
                .as_ref()
                .is_none_or(|given_back| self.is_known_released(given_back, voter, now))
        };
        let fresh = fresh.iter().filter(is_back).collect();
        let wanted = if is_late {
            fresh
        } else {
            attempt.wanted(self.list.for_leases(), self.quick_ones_first(fresh))
        };
        for voter in self.quick_ones_first(wanted) {
            self.ask_for_grant(now, voter, ballot, proposed);
        }
    }

    pub(super) fn ask_for_grant(&mut self, now: Moment, voter: VoterIndex, ballot: Ballot, proposed: Term) {
        let Some(basis) = self.grantable(voter, now) else { return };
        if let State::Electing(attempt) = &mut self.state {
            attempt.asked.insert(voter);
            attempt.not_granted.remove(voter);
            attempt.denied.remove(voter);
        }
        self.voters[voter].forget_notified_release();
        // A poll may have shown a record since, such as a pin.
        let is_free = self.expects_free && !self.voters[voter].shows_a_record();
        let term = if is_free { GrantTerm::Free(proposed) } else { GrantTerm::Proposed(proposed) };
        self.grant(now, voter, ballot, basis, term);
    }

    /// The voters in the order of the configuration, slow ones last. Among candidates with the same order, the one that
    /// is first at the first voter is mostly first at the next ones, too, so that votes are seldom split.
    pub(in super::super) fn quick_ones_first(
        &self,
        voters: VoterSet,
    ) -> impl Iterator<Item = VoterIndex> + use<> {
        let limit = self.round_trip() * SLOW_TIMES;
        let slow =
            |&voter: &VoterIndex| self.voters[voter].usual_round_trip().is_some_and(|took| took > limit);
        let slow: VoterSet = voters.iter().filter(slow).collect();
        voters.without(slow).iter().chain(slow.iter())
    }
}
