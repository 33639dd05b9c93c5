//! The rules of protocol.md §4 for candidates, written for a search without time: what may happen next in a
//! state.

use super::state::{Grant, ObservedTerms, Phase, State, VOTERS, VoterBits, members, others, set};
use super::voters::{ABSENT, RecordState, View, Voters};
use super::{Bounds, Ttl, Variant};
use crate::invariants::Invariant;

/// Which attempt, in the order of their beginning.
pub(super) type AttemptIndex = usize;
/// A term; those of a search are small.
pub(super) type Term = u8;

/// The largest term that the first attempt suggests without a poll. It leaves room for a cut term and another
/// leader's below it. The second attempt may suggest one more.
const MAX_SUGGESTION: Term = 3;

/// One thing that happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The attempt asks these voters, and proposes this term.
    Begins(AttemptIndex, VoterBits, Term),
    /// The attempt asks all voters as *free*, and suggests this term.
    BeginsFree(AttemptIndex, Term),
    /// It asks one more.
    AsksMore(AttemptIndex, usize),
    /// It has learnt of a voter's new instance, and asks that as *free*.
    AsksAsFree(AttemptIndex, usize),
    /// Some candidate with this attempt's ttl has waited until a memory is old enough.
    WaitsFor(AttemptIndex, usize),
    GrantArrives(AttemptIndex, usize),
    /// The voter cuts the suggestion, and grants its own next term.
    CutGrantArrives(AttemptIndex, usize),
    FreeGrantArrives(AttemptIndex, usize),
    /// The same while the voter's clock is behind the suggestion.
    EarlyFreeGrantArrives(AttemptIndex, usize),
    /// A false notification names the voter's present version, and the attempt's grant arrives. A true one
    /// says no more than a poll.
    NotifiedGrantArrives(AttemptIndex, usize),
    /// A grant with this attempt's ttl names another version: it is late, a notification was false, or
    /// another name of the group was removed. It may be any candidate's.
    RefusesGrant(AttemptIndex, usize),
    RefusesAdopt(AttemptIndex, usize),
    /// The grants of these voters were received first.
    HasQuorum(AttemptIndex, VoterBits),
    ConfirmArrives(AttemptIndex, usize),
    /// All of W have confirmed the term.
    RoundEnds(AttemptIndex),
    /// Something went wrong, or took too long.
    Fails(AttemptIndex),
    Ends(AttemptIndex),
    ReleaseArrives(AttemptIndex, usize),
    Forgets(usize),
    /// The voter gets this floor, and is told this ttl.
    Joins(usize, Term, Ttl),
    LeaderConfirms(AttemptIndex, usize),
    /// The leader sees the first voter, which it does not hold, and then the second confirms.
    LeaderSeesAndConfirms(AttemptIndex, usize, usize),
    Renews(AttemptIndex),
    SendsAdopt(AttemptIndex),
    /// To a voter that has its data, and no later term.
    SendsAdoptAtOnce(AttemptIndex, usize),
    SendsAdoptWithFloor(AttemptIndex, usize),
    AdoptArrives(AttemptIndex, usize),
}

/// What may happen next, and the voters' memories that have occurred.
pub(super) struct Rules {
    pub(super) voters: Voters,
    pub(super) variant: Variant,
    pub(super) bounds: Bounds,
}

impl Rules {
    pub(super) fn new(variant: Variant, bounds: Bounds) -> Self {
        Self { voters: Voters::new(bounds.ttls, variant.planted()), variant, bounds }
    }

    /// The name is free at all voters.
    pub(super) fn initial_state(&mut self) -> State {
        let free = self.voters.free();
        State::initial(if self.bounds.single_voter { [free, ABSENT, ABSENT] } else { [free; VOTERS] })
    }

    /// Calls `visit` with every step that is possible, the state it leads to, and the promise that it breaks.
    pub(super) fn for_each_step(
        &mut self,
        state: &State,
        mut visit: impl FnMut(Step, State, Option<Invariant>),
    ) {
        for step in self.possible(state) {
            let mut next = *state;
            let breaks = self.take(&mut next, step);
            if next != *state || breaks.is_some() {
                visit(step, next, breaks);
            }
        }
    }

    fn possible(&self, state: &State) -> Vec<Step> {
        let mut steps = Vec::with_capacity(32);
        for attempt in 0..state.attempts.len() {
            self.possible_of_attempt(state, attempt, &mut steps);
            self.possible_without_basis(state, attempt, &mut steps);
            if self.bounds.free {
                self.possible_without_poll(state, attempt, &mut steps);
            }
        }
        for voter in members(present_voters(state)) {
            if state.amnesias < self.bounds.amnesias {
                steps.push(Step::Forgets(voter));
            }
            if self.view(state, voter).floor_and_ttl.is_none() {
                self.possible_joins(state, voter, &mut steps);
            }
        }
        steps
    }

    /// Rule 11, *reseed*: the largest term and ttl that q others may have shown since the voter lost its
    /// data. The sender may be a third candidate, which knows no other ttl. A longer ttl than the shortest
    /// would only end more validities.
    fn possible_joins(&self, state: &State, voter: usize, steps: &mut Vec<Step>) {
        if self.bounds.single_voter {
            let granted = state.attempts.iter().map(|attempt| attempt.granted_term(voter));
            let floor = granted.fold(self.largest_term(state), Term::max);
            return steps.push(Step::Joins(voter, floor, Ttl::Short));
        }
        let [one, other] = others(voter).map(|other| state.told[voter][other]);
        let is_passed_on = self.variant != Variant::LongestTtlNotPassedOn;
        let ttl = if is_passed_on { one.shortest_ttl().max(other.shortest_ttl()) } else { Ttl::Short };
        let is_largest =
            |&term: &Term| one.has_up_to(term) && other.has_up_to(term) && (one.has(term) || other.has(term));
        steps
            .extend((0..ObservedTerms::TERMS).filter(is_largest).map(|floor| Step::Joins(voter, floor, ttl)));
    }

    /// Grants and adopts that say something false about the record.
    fn possible_without_basis(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        let now = &state.attempts[attempt];
        for voter in 0..VOTERS {
            if self.bounds.notifications && self.may_request_more_grants(state, attempt, voter) {
                steps.push(Step::NotifiedGrantArrives(attempt, voter));
            }
            // A voter with a holder refuses without a pin.
            if !matches!(self.record(state, voter, attempt), RecordState::Held(..)) {
                steps.push(Step::RefusesGrant(attempt, voter));
                if now.was_complete {
                    steps.push(Step::RefusesAdopt(attempt, voter));
                }
            }
        }
    }

    /// Rule 3, *free*. A leader's late grants rely on what it knew before the verification, so they are among
    /// those that the attempt has sent.
    fn possible_without_poll(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        let now = &state.attempts[attempt];
        if may_begin(state, attempt) {
            let largest = MAX_SUGGESTION + Term::from(attempt > 0);
            steps.extend((1..=largest).map(|term| Step::BeginsFree(attempt, term)));
        }
        for voter in members(present_voters(state)) {
            if matches!(self.record(state, voter, attempt), RecordState::Young(_)) {
                steps.push(Step::WaitsFor(attempt, voter));
            }
            if now.asked_as_free & (1 << voter) != 0 {
                steps.extend([
                    Step::FreeGrantArrives(attempt, voter),
                    Step::EarlyFreeGrantArrives(attempt, voter),
                ]);
            } else if now.is_free && matches!(now.phase, Phase::Granting | Phase::Raising) {
                steps.push(Step::AsksAsFree(attempt, voter));
            }
            if now.is_free && self.may_request_more_grants(state, attempt, voter) {
                steps.push(Step::AsksMore(attempt, voter));
            }
            if now.is_free && now.grants[voter] == Grant::UnderWay {
                steps.push(Step::CutGrantArrives(attempt, voter));
            }
        }
    }

    fn may_request_more_grants(&self, state: &State, attempt: AttemptIndex, voter: usize) -> bool {
        let now = &state.attempts[attempt];
        matches!(now.phase, Phase::Granting | Phase::Leading)
            && (!now.is_free || self.variant == Variant::ReasonsMixed && now.phase == Phase::Granting)
            && now.grants[voter] == Grant::NotAsked
            && self.is_eligible(state, voter, attempt)
    }

    fn possible_of_attempt(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        let now = &state.attempts[attempt];
        match now.phase {
            Phase::Idle => self.possible_attempt_starts(state, attempt, steps),
            Phase::Granting => {
                let granted = set(|voter| matches!(now.grants[voter], Grant::Granted(_)));
                let quorums =
                    (1..1 << VOTERS).filter(|quorum: &VoterBits| quorum.count_ones() == self.quorum());
                steps.extend(
                    quorums
                        .filter(|quorum| quorum & !granted == 0)
                        .map(|quorum| Step::HasQuorum(attempt, quorum)),
                );
                steps.push(Step::Fails(attempt));
            }
            Phase::Raising | Phase::Verifying => {
                let waits = members(now.electors & !now.confirmed);
                steps.extend(waits.map(|voter| Step::ConfirmArrives(attempt, voter)));
                if now.confirmed == now.electors {
                    steps.push(Step::RoundEnds(attempt));
                }
                steps.push(Step::Fails(attempt));
            }
            Phase::Leading => self.possible_of_leader(state, attempt, steps),
            Phase::Over => {
                // With polls, a release matters only if a request compares the voter: the next candidate has
                // waited anyway.
                let matters = |voter| self.bounds.free || state.is_being_compared(voter);
                let held = (0..VOTERS).filter(|&voter| self.holds(state, attempt, voter) && matters(voter));
                steps.extend(held.map(|voter| Step::ReleaseArrives(attempt, voter)));
            }
        }

        if self.bounds.heals {
            let more = (0..VOTERS).filter(|&voter| self.may_request_more_grants(state, attempt, voter));
            steps.extend(more.map(|voter| Step::AsksMore(attempt, voter)));
        }

        let grants = (0..VOTERS).filter(|&voter| now.grants[voter] == Grant::UnderWay);
        steps.extend(grants.map(|voter| Step::GrantArrives(attempt, voter)));
        let adopts = (0..VOTERS).filter(|&voter| now.adopts[voter] > 0);
        steps.extend(adopts.map(|voter| Step::AdoptArrives(attempt, voter)));
    }

    /// A candidate may know larger terms than the voters that it asks.
    fn possible_attempt_starts(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        if !may_begin(state, attempt) {
            return;
        }
        let eligible = set(|voter| self.is_eligible(state, voter, attempt));
        let term = |voters: VoterBits| {
            members(voters).map(|voter| self.view(state, voter).term).max().unwrap_or_default()
        };
        let largest = term((1 << VOTERS) - 1);
        // After a notification a candidate begins with one voter.
        let min = if self.bounds.notifications { 1 } else { self.quorum() };
        for asked in
            (1..1 << VOTERS).filter(|asked: &VoterBits| asked & !eligible == 0 && asked.count_ones() >= min)
        {
            steps.push(Step::Begins(attempt, asked, term(asked) + 1));
            if self.bounds.heals && term(asked) < largest {
                steps.push(Step::Begins(attempt, asked, largest + 1));
            }
        }
    }

    /// The largest term that was ever stored.
    pub(super) fn largest_term(&self, state: &State) -> Term {
        let stored = (0..VOTERS).map(|voter| self.view(state, voter).term);
        stored.chain(state.attempts.iter().map(|attempt| attempt.term)).max().unwrap_or_default()
    }

    fn possible_of_leader(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        let now = &state.attempts[attempt];
        steps.push(Step::Ends(attempt));
        if now.renewal != (now.ledger, 0) {
            steps.push(Step::Renews(attempt));
        }

        let holds = |&voter: &usize| self.holds(state, attempt, voter);
        steps.extend((0..VOTERS).filter(holds).map(|voter| Step::LeaderConfirms(attempt, voter)));

        if !self.bounds.heals {
            return;
        }
        for other in (0..VOTERS).filter(|other| !holds(other) && now.adopts[*other] == 0) {
            let is_joining =
                matches!(self.record(state, other, attempt), RecordState::Closed | RecordState::Young(_));
            if usize::from(now.target) != other + 1 {
                let confirming = (0..VOTERS).filter(holds);
                steps.extend(confirming.map(|voter| Step::LeaderSeesAndConfirms(attempt, other, voter)));
            } else if now.fresh.count_ones() >= self.majority()
                && (is_joining || self.is_eligible(state, other, attempt))
            {
                steps.push(Step::SendsAdopt(attempt));
            }

            if !is_joining && self.view(state, other).term <= now.term {
                steps.push(Step::SendsAdoptAtOnce(attempt, other));
            }
            // Not by a leader whose clock has stopped: that is a stated limit.
            if is_joining && now.believes {
                steps.push(Step::SendsAdoptWithFloor(attempt, other));
            }
        }
    }

    /// Rule 2, after all waiting: released, watched for O, or without a record for long enough.
    pub(super) fn is_eligible(&self, state: &State, voter: usize, attempt: AttemptIndex) -> bool {
        self.record(state, voter, attempt) != RecordState::Closed && !self.holds(state, attempt, voter)
    }

    pub(super) fn holds(&self, state: &State, attempt: AttemptIndex, voter: usize) -> bool {
        matches!(self.record(state, voter, attempt), RecordState::Held(holder, _) if holder == attempt)
    }

    pub(super) fn view(&self, state: &State, voter: usize) -> View {
        self.voters.view(state.voters[voter])
    }

    /// The record, for a candidate with the ttl of this attempt.
    pub(super) fn record(&self, state: &State, voter: usize, attempt: AttemptIndex) -> RecordState {
        self.view(state, voter).records[attempt]
    }

    fn quorum(&self) -> u32 {
        if self.variant == Variant::QuorumOfHalf { 1 } else { self.majority() }
    }

    pub(super) fn majority(&self) -> u32 {
        if self.bounds.single_voter { 1 } else { 2 }
    }

    /// Rule 5.
    pub(super) fn verifies(&self) -> bool {
        !self.bounds.single_voter && !matches!(self.variant, Variant::NoVerify | Variant::TtlNotVerified)
    }
}

pub(super) fn present_voters(state: &State) -> VoterBits {
    set(|voter| state.voters[voter] != ABSENT)
}

/// Attempts begin in the order of their numbers.
fn may_begin(state: &State, attempt: AttemptIndex) -> bool {
    state.attempts.iter().position(|one| one.phase == Phase::Idle) == Some(attempt)
}
