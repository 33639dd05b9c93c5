//! The rules of protocol.md §4 for candidates, written for a search without time: what may happen next in a state.

use super::state::{Bits, Grant, Phase, State, Terms, VOTERS, members, set};
use super::variant::Format;
use super::voters::{RecordState, View, Voters};
use super::{Bounds, Variant};
use crate::invariants::Invariant;

/// Which attempt, in the order of their beginning.
pub(super) type AttemptIndex = usize;
/// A term; those of a search are small.
pub(super) type Term = u8;

/// A majority of three.
pub(super) const QUORUM: u32 = 2;

/// One thing that happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The attempt asks these voters, and proposes this term.
    Begins(AttemptIndex, Bits, Term),
    /// It asks one more.
    AsksMore(AttemptIndex, usize),
    GrantArrives(AttemptIndex, usize),
    /// The grants of these voters were received first.
    HasQuorum(AttemptIndex, Bits),
    ConfirmArrives(AttemptIndex, usize),
    /// All of W have confirmed the term.
    RoundEnds(AttemptIndex),
    /// Something went wrong, or took too long.
    Fails(AttemptIndex),
    Ends(AttemptIndex),
    ReleaseArrives(AttemptIndex, usize),
    /// Another election stores this term at the voter.
    StoresOtherTerm(usize, Term),
    Forgets(usize),
    /// The voter loses the record of format 1, and nothing else.
    ForgetsOldRecord(usize),
    /// A candidate of format 1 sees that the voter has lost its data.
    SeenJoining(usize),
    /// The voter gets this floor.
    Joins(usize, Term),
    LeaderConfirms(AttemptIndex, usize),
    /// The leader sees the first voter, which it does not hold, and then the second confirms.
    LeaderSeesAndConfirms(AttemptIndex, usize, usize),
    Renews(AttemptIndex),
    SendsAdopt(AttemptIndex),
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
        Self { voters: Voters::default(), variant, bounds }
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
        }
        for voter in 0..VOTERS {
            if state.amnesias < self.bounds.amnesias {
                steps.push(Step::Forgets(voter));
                if self.bounds.is_upgrade() {
                    steps.push(Step::ForgetsOldRecord(voter));
                }
            }
            // Once both attempts have begun, such a term could only make floors larger.
            let may_be_proposed = state.attempts.iter().any(|attempt| attempt.phase == Phase::Idle);
            if let Some(highest) = self.seen_by_joiner(state, voter).tells.filter(|_| may_be_proposed) {
                let larger = highest + 1..=self.bounds.other_terms;
                steps.extend(larger.map(|term| Step::StoresOtherTerm(voter, term)));
            }
            if self.seen_by_joiner(state, voter).record == RecordState::Unseen {
                steps.push(Step::SeenJoining(voter));
            } else if self.seen_by_joiner(state, voter).tells.is_none() {
                steps.extend(floors(state, voter).map(|floor| Step::Joins(voter, floor)));
            }
        }
        steps
    }

    fn possible_of_attempt(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        let now = &state.attempts[attempt];
        match now.phase {
            Phase::Idle => self.possible_beginnings(state, attempt, steps),
            Phase::Granting => {
                let granted = set(|voter| matches!(now.grants[voter], Grant::Granted(_)));
                let quorums = (1..1 << VOTERS).filter(|quorum: &Bits| quorum.count_ones() == self.quorum());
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
                // A release matters only if a request compares the voter: the next candidate has waited anyway.
                let matters = |voter: usize| self.bounds.is_upgrade() || state.is_being_compared(voter);
                let held = (0..VOTERS).filter(|&voter| self.holds(state, attempt, voter) && matters(voter));
                steps.extend(held.map(|voter| Step::ReleaseArrives(attempt, voter)));
            }
        }
        if self.bounds.heals && matches!(now.phase, Phase::Granting | Phase::Leading) {
            // No attempt lasts as long as the wait after a loss of data.
            let is_old_enough = |voter: usize| {
                self.view(state, voter, attempt).record != RecordState::Young
                    && !self.may_have_lost_old_record(state, voter, attempt)
            };
            let others = (0..VOTERS).filter(|&voter| now.grants[voter] == Grant::NotAsked);
            let eligible =
                others.filter(|&voter| self.is_eligible(state, voter, attempt) && is_old_enough(voter));
            steps.extend(eligible.map(|voter| Step::AsksMore(attempt, voter)));
        }
        let grants = (0..VOTERS).filter(|&voter| now.grants[voter] == Grant::UnderWay);
        steps.extend(grants.map(|voter| Step::GrantArrives(attempt, voter)));
        let adopts = (0..VOTERS).filter(|&voter| now.adopts[voter] > 0);
        steps.extend(adopts.map(|voter| Step::AdoptArrives(attempt, voter)));
    }

    /// Attempts begin in the order of their numbers. A candidate may know larger terms than the voters that it asks.
    fn possible_beginnings(&self, state: &State, attempt: AttemptIndex, steps: &mut Vec<Step>) {
        if attempt > 0 && state.attempts[attempt - 1].phase == Phase::Idle {
            return;
        }
        let eligible = set(|voter| self.is_eligible(state, voter, attempt));
        let term = |voters: Bits| {
            members(voters).map(|voter| self.view(state, voter, attempt).term).max().unwrap_or_default()
        };
        let largest = term((1 << VOTERS) - 1);
        for asked in (1..1 << VOTERS).filter(|asked: &Bits| asked & !eligible == 0) {
            if asked.count_ones() < self.quorum() {
            } else if self.has_clock(attempt) {
                steps.push(Step::Begins(attempt, asked, self.largest_term(state) + 1));
            } else {
                steps.push(Step::Begins(attempt, asked, term(asked) + 1));
                if self.bounds.heals && term(asked) < largest {
                    steps.push(Step::Begins(attempt, asked, largest + 1));
                }
                let of_others = term(asked) + 2..=self.bounds.other_terms;
                steps.extend(of_others.map(|term| Step::Begins(attempt, asked, term)));
            }
        }
    }

    /// Whether the attempt takes its term from the clock, which shows more than every term. Next to programs of format
    /// 1 this program needs that. By itself it does not, and has no clock here.
    fn has_clock(&self, attempt: AttemptIndex) -> bool {
        let is_new = self.bounds.programs[attempt] == Format::Two;
        self.bounds.is_upgrade() && is_new && self.variant != Variant::TermWithoutClock
    }

    /// The largest term that was ever stored.
    pub(super) fn largest_term(&self, state: &State) -> Term {
        let views =
            (0..VOTERS).flat_map(|voter| self.voters.views(state.voters[voter]).map(|view| view.term));
        views.chain(state.attempts.iter().map(|attempt| attempt.term)).max().unwrap_or_default()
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
            let name = self.view(state, other, attempt).record;
            let is_joining = matches!(name, RecordState::Unseen | RecordState::Closed | RecordState::Young);
            if usize::from(now.target) != other + 1 {
                let confirming = (0..VOTERS).filter(holds);
                steps.extend(confirming.map(|voter| Step::LeaderSeesAndConfirms(attempt, other, voter)));
            } else if now.fresh.count_ones() >= QUORUM
                && (is_joining || self.is_eligible(state, other, attempt))
            {
                steps.push(Step::SendsAdopt(attempt));
            }
            // Not by a leader whose clock has stopped: that is a stated limit.
            if is_joining && now.believes {
                steps.push(Step::SendsAdoptWithFloor(attempt, other));
            }
        }
    }

    /// Rule 2, after all waiting: released, watched for O, or without a record for long enough.
    pub(super) fn is_eligible(&self, state: &State, voter: usize, attempt: AttemptIndex) -> bool {
        let name = self.view(state, voter, attempt).record;
        !matches!(name, RecordState::Unseen | RecordState::Closed)
            && name != RecordState::HeldRecord(Some(attempt))
    }

    /// Whether a voter without a record may have lost one of format 1, because another voter has one. Not if all others
    /// are known to have no held one, and smaller terms than the attempt proposes. Only asked voters may be in reach.
    pub(super) fn may_have_lost_old_record(
        &self,
        state: &State,
        voter: usize,
        attempt: AttemptIndex,
    ) -> bool {
        let is_old = |voter: usize| self.view(state, voter, attempt).is_old;
        let now = &state.attempts[attempt];
        let largest = if now.phase == Phase::Leading { now.term } else { now.proposed_term - 1 };
        let is_asked = |voter: usize| now.grants[voter] != Grant::NotAsked;
        let is_held =
            |voter: usize| matches!(self.view(state, voter, attempt).record, RecordState::HeldRecord(_));
        let has_old = (0..VOTERS).any(|other| is_asked(other) && is_old(other));
        let knows_none = |other: usize| {
            let is_behind = self.view(state, other, attempt).term > largest;
            is_asked(other) && !is_behind && !(is_old(other) && is_held(other))
        };
        let others_know_none = (0..VOTERS).all(|other| other == voter || knows_none(other));
        let is_new = self.bounds.programs[attempt] == Format::Two;
        is_new
            && !is_old(voter)
            && has_old
            && !others_know_none
            && self.variant != Variant::LostOldRecordIsFree
    }

    /// Rule 5: whether nobody holds the name at this voter, and any floor that is read from it covers the proposed term.
    pub(super) fn has_stored_term(&self, state: &State, voter: usize, attempt: AttemptIndex) -> bool {
        let View { record, tells, is_old, .. } = self.view(state, voter, attempt);
        matches!(record, RecordState::Free | RecordState::Young)
            && !is_old
            && tells.is_some_and(|highest| highest >= state.attempts[attempt].proposed_term)
    }

    pub(super) fn holds(&self, state: &State, attempt: AttemptIndex, voter: usize) -> bool {
        self.view(state, voter, attempt).record == RecordState::HeldRecord(Some(attempt))
    }

    /// What the program that makes this attempt sees.
    pub(super) fn view(&self, state: &State, voter: usize, attempt: AttemptIndex) -> View {
        self.voters.view(state.voters[voter], self.bounds.programs[attempt])
    }

    /// What the program that sends joins sees.
    pub(super) fn seen_by_joiner(&self, state: &State, voter: usize) -> View {
        self.voters.view(state.voters[voter], self.joiner())
    }

    /// Which program sends joins: next to programs of format 1 only those. This program may take a name at once where
    /// it has waited, and its terms are larger by the clock, whatever the floor is.
    pub(super) fn joiner(&self) -> Format {
        if self.bounds.is_upgrade() { Format::One } else { Format::Two }
    }

    fn quorum(&self) -> u32 {
        if self.variant == Variant::QuorumOfHalf { 1 } else { QUORUM }
    }
}

/// Rule 11, *reseed*: the largest terms that q others may have shown since the voter lost its data.
fn floors(state: &State, voter: usize) -> impl Iterator<Item = Term> + use<> {
    let told = state.told[voter];
    let others: Vec<_> = (0..VOTERS).filter(|&other| other != voter).map(|other| told[other]).collect();
    let is_in = |terms: Terms, term: Term| terms & (1 << term) != 0;
    let has_up_to = |terms: Terms, term: Term| u16::from(terms) & ((2 << term) - 1) != 0;
    (0..8).filter(move |&term| {
        others.iter().all(|&terms| has_up_to(terms, term)) && others.iter().any(|&terms| is_in(terms, term))
    })
}
