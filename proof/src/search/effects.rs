//! How each step changes a state, and which promise it breaks.

use super::rules::{AttemptIndex, Rules, Step, Term, present_voters};
use super::state::{
    AttemptState, Grant, ObservedTerms, Phase, State, VOTERS, VoterBits, members, name, others, set,
};
use super::voters::{ModelRequest, RecordState};
use super::{Ttl, Variant};
use crate::invariants::Invariant;

impl Rules {
    /// Takes a step; the promise that it breaks, if it does.
    pub(super) fn take(&mut self, state: &mut State, step: Step) -> Option<Invariant> {
        match step {
            Step::Begins(attempt, asked, proposed_term) => self.begin(state, attempt, asked, proposed_term),
            Step::AsksMore(attempt, voter) => self.request_grant(state, attempt, voter),
            Step::BeginsFree(attempt, proposed_term) => {
                self.begin(state, attempt, 0, proposed_term);
                state.attempts[attempt].asked_as_free = present_voters(state);
                state.attempts[attempt].is_free = true;
            }
            Step::AsksAsFree(attempt, voter) => state.attempts[attempt].asked_as_free |= 1 << voter,
            Step::WaitsFor(attempt, voter) => self.wait_for(state, voter, attempt),
            Step::GrantArrives(attempt, voter) => {
                self.grant(state, attempt, voter, state.attempts[attempt].proposed_term);
            }
            Step::CutGrantArrives(attempt, voter) => self.grant(state, attempt, voter, 0),
            Step::FreeGrantArrives(attempt, voter) => {
                return self.grant_as_free(state, attempt, voter, ModelRequest::FreeGrant);
            }
            Step::EarlyFreeGrantArrives(attempt, voter) => {
                return self.grant_as_free(state, attempt, voter, ModelRequest::EarlyFreeGrant);
            }
            Step::NotifiedGrantArrives(attempt, voter) => {
                let ask = ModelRequest::NotifiedGrant(attempt, state.attempts[attempt].proposed_term);
                // A voter that refuses may be asked again.
                if let Some(term) = self.send_request(state, voter, ask) {
                    state.attempts[attempt].record_grant(voter, Some(term));
                }
            }
            Step::RefusesGrant(attempt, voter) => {
                self.wait_for(state, voter, attempt);
                self.send_request(state, voter, ModelRequest::OutdatedGrant(attempt));
            }
            Step::RefusesAdopt(attempt, voter) => {
                self.send_request(state, voter, ModelRequest::OutdatedAdopt(attempt));
            }
            Step::HasQuorum(attempt, quorum) => return self.have_quorum(state, attempt, quorum),
            Step::ConfirmArrives(attempt, voter) => {
                let now = &state.attempts[attempt];
                let told = self.send_request(state, voter, ModelRequest::Confirm(attempt, now.term));
                // Silence is not agreement, and neither is another term.
                if told == Some(state.attempts[attempt].term) {
                    state.attempts[attempt].confirmed |= 1 << voter;
                }
            }
            Step::RoundEnds(attempt) => return self.end_round(state, attempt),
            Step::Fails(attempt) | Step::Ends(attempt) => state.attempts[attempt].give_up(),
            Step::ReleaseArrives(attempt, voter) => {
                self.send_request(state, voter, ModelRequest::Release(attempt));
            }
            Step::Forgets(voter) => {
                state.amnesias += 1;
                state.told[voter] = [ObservedTerms::default(); VOTERS];
                state.attempts.iter_mut().for_each(|attempt| attempt.asked_as_free &= !(1 << voter));
                self.send_request(state, voter, ModelRequest::Forget);
            }
            Step::Joins(voter, floor, ttl) => {
                self.send_request(state, voter, ModelRequest::Join(ttl, floor));
            }
            Step::LeaderConfirms(attempt, voter) => self.renew(state, attempt, voter),
            Step::LeaderSeesAndConfirms(attempt, other, voter) => {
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
            Step::SendsAdoptAtOnce(attempt, voter) => {
                self.send_adopt(state, attempt, voter, state.attempts[attempt].term);
            }
            Step::SendsAdoptWithFloor(attempt, voter) => {
                let floor = self.largest_term(state) + 1;
                self.send_adopt(state, attempt, voter, floor);
                state.attempts[attempt].has_forced_adoption = state.attempts[attempt].is_free;
            }
            Step::AdoptArrives(attempt, voter) => self.adopt(state, attempt, voter),
        }
        None
    }

    /// Sends a request to a voter. If it changes the voter, requests that compare the earlier version will be
    /// refused.
    fn send_request(&mut self, state: &mut State, voter: usize, ask: ModelRequest) -> Option<Term> {
        let outcome = self.voters.send_request(state.voters[voter], ask);
        if outcome.changed {
            state.attempts.iter_mut().for_each(|attempt| attempt.outdate(voter));
        }
        if std::mem::replace(&mut state.voters[voter], outcome.voter) != outcome.voter || outcome.changed {
            self.record_observed_terms(state);
        }
        outcome.acknowledged_term
    }

    fn begin(&mut self, state: &mut State, attempt: AttemptIndex, asked: VoterBits, proposed_term: Term) {
        let complete = |&other: &AttemptIndex| state.attempts[other].was_complete;
        let after = (0..attempt).filter(complete).fold(0, |after, other| after | 1 << other);
        let now = &mut state.attempts[attempt];
        now.phase = Phase::Granting;
        (now.proposed_term, now.after) = (proposed_term, after);
        members(asked).for_each(|voter| self.request_grant(state, attempt, voter));
    }

    fn request_grant(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        self.wait_for(state, voter, attempt);
        state.attempts[attempt].grants[voter] = Grant::UnderWay;
    }

    fn grant(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize, suggestion: Term) {
        let granted = self.send_request(state, voter, ModelRequest::Grant(attempt, suggestion));
        state.attempts[attempt].record_grant(voter, granted);
    }

    /// The request stays under way, as a duplicate. The attempt counts the first grant.
    fn grant_as_free(
        &mut self,
        state: &mut State,
        attempt: AttemptIndex,
        voter: usize,
        request: fn(AttemptIndex, Term) -> ModelRequest,
    ) -> Option<Invariant> {
        let term =
            self.send_request(state, voter, request(attempt, state.attempts[attempt].proposed_term))?;
        if !matches!(state.attempts[attempt].grants[voter], Grant::Granted(_)) {
            state.attempts[attempt].record_grant(voter, Some(term));
        }
        let held = set(|voter| self.holds(state, attempt, voter));
        let is_zombie = state.is_superseded(attempt) && held.count_ones() >= self.majority();
        (is_zombie && self.variant.checks(Invariant::NoZombie)).then_some(Invariant::NoZombie)
    }

    /// A candidate that takes a voter from another one has watched it for O of a ttl; one that takes a voter
    /// that lost its data has waited for O of a ttl since then. By then every validity of at most that ttl is
    /// over that relies on the voter's last acknowledgement, and so is the time of such an attempt that was
    /// granted the voter.
    fn wait_for(&mut self, state: &mut State, voter: usize, attempt: AttemptIndex) {
        let waited = match (self.record(state, voter, attempt), self.variant) {
            (RecordState::Closed | RecordState::Free, _) | (RecordState::Held(..), Variant::NoWatch) => {
                return;
            }
            (RecordState::Young(ttl), _) => {
                self.send_request(state, voter, ModelRequest::CountWaiting(ttl));
                ttl
            }
            (RecordState::Held(..), Variant::OwnTtlObserved) => self.bounds.ttls[attempt],
            (RecordState::Held(_, ttl), _) => ttl,
        };
        for (attempt, ttl) in state.attempts.iter_mut().zip(self.bounds.ttls) {
            if ttl <= waited {
                attempt.expire_acknowledgements(voter);
            }
        }
    }

    /// W and M are known.
    fn have_quorum(
        &mut self,
        state: &mut State,
        attempt: AttemptIndex,
        quorum: VoterBits,
    ) -> Option<Invariant> {
        let now = &mut state.attempts[attempt];
        let granted = |voter| now.granted_term(voter);
        let term = members(quorum).map(granted).max().unwrap_or_default();
        let agreed = members(quorum).all(|voter| granted(voter) == term);
        (now.electors, now.term) = (quorum, term);
        if agreed && !self.verifies() {
            return self.complete(state, attempt);
        }
        now.phase = if agreed { Phase::Verifying } else { Phase::Raising };
        None
    }

    fn end_round(&mut self, state: &mut State, attempt: AttemptIndex) -> Option<Invariant> {
        let now = &mut state.attempts[attempt];
        if now.phase == Phase::Raising && self.verifies() {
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
        self.violated_invariant(state, attempt)
    }

    /// What is wrong now that this leadership is complete.
    fn violated_invariant(&self, state: &State, attempt: AttemptIndex) -> Option<Invariant> {
        let now = &state.attempts[attempt];
        let other = &state.attempts[1 - attempt];
        let is_refused = other.was_complete && other.term > now.term;
        let is_repeated = other.was_complete && other.term == now.term;
        let kept = set(|voter| self.holds(state, attempt, voter) || now.grants[voter] == Grant::UnderWay);
        let broken = [
            (Invariant::Order, is_repeated || (is_refused && now.after != 0)),
            (Invariant::NoZombie, is_refused && kept.count_ones() >= self.majority()),
            (Invariant::Exclusion, now.believes && other.believes),
        ];
        broken
            .into_iter()
            .find(|&(promise, is)| is && self.variant.checks(promise))
            .map(|(promise, _)| promise)
    }

    /// Records the terms and ttls that voters show now.
    fn record_observed_terms(&self, state: &mut State) {
        let floor_and_ttl = [0, 1, 2].map(|voter| self.view(state, voter).floor_and_ttl);
        for (voter, told) in state.told.iter_mut().enumerate() {
            if floor_and_ttl[voter].is_some() {
                *told = [ObservedTerms::default(); VOTERS];
                continue;
            }
            for other in others(voter) {
                if let Some(shown) = floor_and_ttl[other] {
                    told[other].add(shown);
                }
                if self.variant == Variant::EarlyReseedReads {
                    // What it showed at the beginning.
                    told[other].add((0, Ttl::Short));
                }
            }
        }
    }

    fn renew(&mut self, state: &mut State, attempt: AttemptIndex, voter: usize) {
        let term = state.attempts[attempt].term;
        let confirmed = self.send_request(state, voter, ModelRequest::Confirm(attempt, term));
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
        if now.believes && now.renewal.1.count_ones() >= self.majority() {
            now.support = now.renewal.1;
        }
    }

    /// Sends an adopt, which removes the voter from the ledger.
    fn send_adopt(&mut self, state: &mut State, attempt: AttemptIndex, target: usize, term: Term) {
        if !matches!(self.record(state, target, attempt), RecordState::Young(_)) {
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
        let adopted = self.send_request(state, voter, ModelRequest::Adopt(attempt, term));
        if adopted.is_some() && state.attempts[attempt].phase == Phase::Leading {
            state.attempts[attempt].ledger |= 1 << voter;
        }
    }
}

impl AttemptState {
    /// 0 if the voter has not granted.
    pub(super) fn granted_term(&self, voter: usize) -> Term {
        match self.grants[voter] {
            Grant::Granted(term) => term,
            _ => 0,
        }
    }

    /// A voter has granted with this term, or refused.
    fn record_grant(&mut self, voter: usize, granted: Option<Term>) {
        self.grants[voter] = match granted {
            Some(term) if self.phase == Phase::Granting => Grant::Granted(term),
            _ => Grant::Refused,
        };
        if granted.is_some() && self.phase == Phase::Leading {
            self.ledger |= 1 << voter;
        }
    }

    /// Ends the attempt or leadership. Messages under way stay under way.
    fn give_up(&mut self) {
        let Self { grants, adopts, term, was_complete, after, proposed_term, asked_as_free, .. } = *self;
        let in_flight = self.has_grants_under_way();
        *self = Self {
            phase: Phase::Over,
            asked_as_free,
            adopts,
            was_complete,
            after: if was_complete { after } else { 0 },
            term: if was_complete { term } else { 0 },
            proposed_term: if in_flight { proposed_term } else { 0 },
            grants: grants.map(|grant| if grant == Grant::UnderWay { grant } else { Grant::Refused }),
            ..Self::default()
        };
    }

    /// Ends what relies on this voter's earlier acknowledgements.
    fn expire_acknowledgements(&mut self, voter: usize) {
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
