//! How each step changes a state, and which promise it breaks.

use super::Variant;
use super::rules::{AttemptIndex, QUORUM, Rules, Step, Term};
use super::state::{AttemptState, Bits, Grant, Phase, State, VOTERS, members, name, set};
use super::variant::Format;
use super::voters::{Ask, RecordState};
use crate::invariants::Invariant;

impl Rules {
    /// Takes a step; the promise that it breaks, if it does.
    pub(super) fn take(&mut self, state: &mut State, step: Step) -> Option<Invariant> {
        match step {
            Step::Begins(attempt, asked, proposed_term) => self.begin(state, attempt, asked, proposed_term),
            Step::AsksMore(attempt, voter) => self.ask_more(state, attempt, voter),
            Step::GrantArrives(attempt, voter) => self.grant(state, attempt, voter),
            Step::HasQuorum(attempt, quorum) => return self.have_quorum(state, attempt, quorum),
            Step::ConfirmArrives(attempt, voter) => {
                let now = &state.attempts[attempt];
                let told = self.ask_for(attempt, state, voter, Ask::Confirm(attempt, now.term));
                // Silence is not agreement, and neither is another term.
                if told == Some(state.attempts[attempt].term) {
                    state.attempts[attempt].confirmed |= 1 << voter;
                }
            }
            Step::RoundEnds(attempt) => return self.end_round(state, attempt),
            Step::Fails(attempt) | Step::Ends(attempt) => state.attempts[attempt].give_up(),
            Step::ReleaseArrives(attempt, voter) => {
                self.ask_for(attempt, state, voter, Ask::Release(attempt));
            }
            Step::StoresOtherTerm(voter, term) => {
                self.ask(state, voter, Ask::StoreOtherTerm(term), Format::Two);
            }
            Step::Forgets(voter) => {
                state.amnesias += 1;
                self.ask(state, voter, Ask::Forget, Format::Two);
                state.told[voter] = [0; VOTERS];
                // A candidate polls the voter at once: to do it later would make no difference.
                self.ask(state, voter, Ask::Observe, Format::Two);
                if self.bounds.is_upgrade() {
                    self.ask(state, voter, Ask::Join(0), Format::Two);
                }
            }
            Step::ForgetsOldRecord(voter) => {
                state.amnesias += 1;
                self.ask(state, voter, Ask::ForgetOldRecord, Format::Two);
            }
            Step::SeenJoining(voter) => {
                self.ask(state, voter, Ask::Observe, self.joiner());
            }
            Step::Joins(voter, floor) => self.join(state, voter, floor),
            Step::LeaderConfirms(attempt, voter) => self.renew(state, attempt, voter),
            Step::LeaderSeesAndConfirms(attempt, other, voter) => {
                self.ask_for(attempt, state, other, Ask::Observe);
                let now = &mut state.attempts[attempt];
                (now.target, now.fresh) = (name(other), 0);
                self.renew(state, attempt, voter);
            }
            Step::Renews(attempt) => {
                let now = &mut state.attempts[attempt];
                now.renewal = (now.ledger, 0);
            }
            Step::SendsAdopt(attempt) => {
                let AttemptState { target, term, .. } = state.attempts[attempt];
                self.send_adopt(state, attempt, usize::from(target) - 1, term);
            }
            Step::SendsAdoptWithFloor(attempt, voter) => {
                self.ask_for(attempt, state, voter, Ask::Observe);
                let floor = self.largest_term(state) + 1;
                self.send_adopt(state, attempt, voter, floor);
            }
            Step::AdoptArrives(attempt, voter) => self.adopt(state, attempt, voter),
        }
        None
    }

    fn ask_for(&mut self, attempt: AttemptIndex, state: &mut State, voter: usize, ask: Ask) -> Option<Term> {
        self.ask(state, voter, ask, self.bounds.programs[attempt])
    }

    /// Sends a request to a voter. If it changes the voter, requests that compare the earlier version will be refused.
    fn ask(&mut self, state: &mut State, voter: usize, ask: Ask, format: Format) -> Option<Term> {
        let told = self.voters.ask(state.voters[voter], ask, format);
        state.voters[voter] = told.voter;
        for (attempt, program) in state.attempts.iter_mut().zip(self.bounds.programs) {
            if told.changed[program as usize] {
                attempt.outdate(voter);
            }
        }
        self.note_told(state);
        told.yes
    }

    fn begin(&mut self, state: &mut State, attempt: AttemptIndex, asked: Bits, proposed_term: Term) {
        let complete = |&other: &AttemptIndex| state.attempts[other].was_complete;
        let after = (0..attempt).filter(complete).fold(0, |after, other| after | 1 << other);
        let now = &mut state.attempts[attempt];
        now.phase = Phase::Granting;
        (now.proposed_term, now.after) = (proposed_term, after);
        members(asked).for_each(|voter| now.grants[voter] = Grant::UnderWay);
        state.attempts[attempt].confirmed = asked & set(|voter| self.has_stored_term(state, voter, attempt));
        members(asked).for_each(|voter| self.wait_for(state, voter, attempt));
    }

    /// After a later grant the attempt has to verify, whatever its voters had stored.
    fn ask_more(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        let has_stored = u8::from(self.has_stored_term(state, voter, attempt)) << voter;
        let now = &mut state.attempts[attempt];
        now.confirmed = match self.variant {
            Variant::StoredTooLate if now.phase == Phase::Granting => now.confirmed | has_stored,
            Variant::LaterGrantUnverified => now.confirmed,
            _ => 0,
        };
        now.grants[voter] = Grant::UnderWay;
        self.wait_for(state, voter, attempt);
    }

    /// A candidate that takes a voter from another one has watched it for O; one that takes a voter that lost its data
    /// has waited for as long since then. By then every validity that relies on the voter's last acknowledgement is
    /// over, and so is the time of an attempt that was granted the voter.
    fn wait_for(&mut self, state: &mut State, voter: usize, attempt: AttemptIndex) {
        let has_waited = match self.view(state, voter, attempt).record {
            RecordState::Unseen | RecordState::Closed => false,
            RecordState::Young => {
                self.ask_for(attempt, state, voter, Ask::CountWaiting);
                self.variant != Variant::NoQuarantine
            }
            RecordState::HeldRecord(_) => self.variant != Variant::NoWatch,
            RecordState::Free => self.may_have_lost_old_record(state, voter, attempt),
        };
        if has_waited {
            state.attempts.iter_mut().for_each(|attempt| attempt.outlast(voter));
        }
    }

    fn grant(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        let proposed_term = state.attempts[attempt].proposed_term;
        let granted = self.ask_for(attempt, state, voter, Ask::Grant(attempt, proposed_term));
        let now = &mut state.attempts[attempt];
        now.grants[voter] = match granted {
            Some(term) if now.phase == Phase::Granting => Grant::Granted(term),
            _ => Grant::Refused,
        };
        if now.phase == Phase::Granting && granted != Some(proposed_term) {
            // Only the proposed term is known to have been stored.
            now.confirmed &= !(1 << voter);
        }
        if granted.is_some() && now.phase == Phase::Leading {
            now.ledger |= 1 << voter;
        }
    }

    /// W and M are known.
    fn have_quorum(&mut self, state: &mut State, attempt: AttemptIndex, quorum: Bits) -> Option<Invariant> {
        let now = &mut state.attempts[attempt];
        let granted = |voter: usize| match now.grants[voter] {
            Grant::Granted(term) => term,
            _ => 0,
        };
        let term = members(quorum).map(granted).max().unwrap_or_default();
        let agreed = members(quorum).all(|voter| granted(voter) == term);
        let stored = std::mem::take(&mut now.confirmed) & quorum;
        let was_stored = stored == quorum || (stored != 0 && self.variant == Variant::StoredAtOneVoter);
        (now.electors, now.term) = (quorum, term);
        if agreed && (was_stored || self.variant == Variant::NoVerify) {
            return self.complete(state, attempt);
        }
        now.phase = if agreed { Phase::Verifying } else { Phase::Raising };
        None
    }

    fn end_round(&mut self, state: &mut State, attempt: AttemptIndex) -> Option<Invariant> {
        let now = &mut state.attempts[attempt];
        if now.phase == Phase::Raising && self.variant != Variant::NoVerify {
            (now.phase, now.confirmed) = (Phase::Verifying, 0);
            return None;
        }
        self.complete(state, attempt)
    }

    /// The leadership is complete. Terms must be in order even if its validity is already over.
    fn complete(&self, state: &mut State, attempt: AttemptIndex) -> Option<Invariant> {
        let now = &mut state.attempts[attempt];
        let elected = set(|voter| matches!(now.grants[voter], Grant::Granted(_)));
        *now = AttemptState {
            phase: Phase::Leading,
            was_complete: true,
            believes: !now.expired,
            support: now.electors,
            ledger: elected,
            renewal: (elected, 0),
            confirmed: 0,
            electors: 0,
            ..*now
        };
        for grant in &mut now.grants {
            if matches!(grant, Grant::Granted(_)) {
                *grant = Grant::Refused;
            }
        }
        let now = *now;
        for (other, earlier) in state.attempts.iter().enumerate() {
            let is_earlier = now.after & (1 << other) != 0;
            let is_other = other != attempt && earlier.was_complete;
            if is_other && (earlier.term == now.term || (is_earlier && earlier.term > now.term)) {
                return Some(Invariant::Order);
            }
        }
        let is_refused = state.attempts.iter().any(|other| other.was_complete && other.term > now.term);
        let kept = set(|voter| self.holds(state, attempt, voter) || now.grants[voter] == Grant::UnderWay);
        if is_refused && kept.count_ones() >= QUORUM {
            return Some(Invariant::NoZombie);
        }
        let believers = state.attempts.iter().filter(|attempt| attempt.believes).count();
        (believers > 1).then_some(Invariant::Exclusion)
    }

    /// A floor arrives. A program of format 1 has waited for O(T) before it sent one.
    fn join(&mut self, state: &mut State, voter: usize, floor: Term) {
        let joiner = self.joiner();
        if joiner == Format::One {
            state.attempts.iter_mut().for_each(|attempt| attempt.outlast(voter));
        }
        self.ask(state, voter, Ask::Join(floor), joiner);
    }

    /// Notes the terms that voters show now.
    fn note_told(&self, state: &mut State) {
        let views = [0, 1, 2].map(|voter| self.seen_by_joiner(state, voter));
        for (voter, told) in state.told.iter_mut().enumerate() {
            if views[voter].tells.is_some() || views[voter].record == RecordState::Unseen {
                *told = [0; VOTERS];
                continue;
            }
            for other in (0..VOTERS).filter(|&other| other != voter) {
                told[other] |= views[other].tells.map_or(0, |term| 1 << term);
                if self.variant == Variant::EarlyReseedReads {
                    // The term at the beginning.
                    told[other] |= 1;
                }
            }
        }
    }

    fn renew(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        let term = state.attempts[attempt].term;
        let confirmed = self.ask_for(attempt, state, voter, Ask::Confirm(attempt, term));
        let now = &mut state.attempts[attempt];
        if confirmed.is_none() {
            return;
        }
        let place = 1 << voter;
        now.ledger |= place;
        if now.target != 0 {
            now.fresh |= place;
        }
        now.renewal.1 |= place & now.renewal.0;
        if now.believes && now.renewal.1.count_ones() >= QUORUM {
            now.support = now.renewal.1;
        }
    }

    /// Sends an adopt, which removes the voter from the ledger.
    fn send_adopt(&mut self, state: &mut State, attempt: AttemptIndex, target: usize, term: Term) {
        if !matches!(self.view(state, target, attempt).record, RecordState::Young) {
            self.wait_for(state, target, attempt);
        }
        let now = &mut state.attempts[attempt];
        now.ledger &= !(1 << target);
        if now.target == name(target) {
            (now.target, now.fresh) = (0, 0);
        }
        now.adopts[target] = term + 1;
    }

    fn adopt(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        let term = state.attempts[attempt].adopts[voter] - 1;
        state.attempts[attempt].adopts[voter] = 0;
        let adopted = self.ask_for(attempt, state, voter, Ask::Adopt(attempt, term));
        if adopted.is_some() && state.attempts[attempt].phase == Phase::Leading {
            state.attempts[attempt].ledger |= 1 << voter;
        }
    }
}

impl AttemptState {
    /// Ends the attempt or leadership. Messages under way stay under way.
    fn give_up(&mut self) {
        let Self { grants, adopts, term, was_complete, after, proposed_term, .. } = *self;
        let under_way = grants.contains(&Grant::UnderWay);
        *self = Self {
            phase: Phase::Over,
            adopts,
            was_complete,
            after: if was_complete { after } else { 0 },
            term: if was_complete { term } else { 0 },
            proposed_term: if under_way { proposed_term } else { 0 },
            grants: grants.map(|grant| if grant == Grant::UnderWay { grant } else { Grant::Refused }),
            ..Self::default()
        };
    }

    /// Ends what relies on this voter's earlier acknowledgements.
    fn outlast(&mut self, voter: usize) {
        let place = 1 << voter;
        let took = matches!(self.grants[voter], Grant::Granted(_));
        match self.phase {
            Phase::Granting | Phase::Raising | Phase::Verifying if took => self.expired = true,
            Phase::Leading => {
                if self.support & place != 0 {
                    (self.believes, self.support) = (false, 0);
                }
                if self.renewal.1 & place != 0 {
                    self.renewal = (0, 0);
                }
            }
            _ => {}
        }
    }

    /// The voter has changed: requests that compare its earlier version will be refused.
    fn outdate(&mut self, voter: usize) {
        if self.grants[voter] == Grant::UnderWay {
            self.grants[voter] = Grant::Refused;
        }
        self.adopts[voter] = 0;
        if self.target == name(voter) {
            (self.target, self.fresh) = (0, 0);
        }
    }
}
