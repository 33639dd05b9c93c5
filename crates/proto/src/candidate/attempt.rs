//! Rules 3 to 5: grant, raise, verify.

mod granting;

use std::time::Duration;

use super::leading::OwnLease;
use super::notifications::OngoingRelease;
use super::requests::PendingRequest;
use super::voter_memory::VoterTracker;
use super::{Candidate, State, Wake};
use crate::decision::{AttemptFailure, Decision};
use crate::event::{Action, VoterIndex};
use crate::planted::Bug;
use crate::record::{Ballot, Refusal, Term, VoterResponse};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// A wall clock that shows more milliseconds since 1970 (the year 2248) is wrong, and would use terms up.
const MOST_WALL_MS: Term = 1 << 43;

/// How far a term may be ahead of the clock, in ms, before attempts pause: half of what voters accept.
const MOST_AHEAD_MS: Term = 250;
/// Each grant adds at least one to a term that counts milliseconds. With this pause the clock catches up.
const PAUSE_AHEAD: Duration = Duration::from_millis(2);

/// A voter that granted.
#[derive(Clone, Copy, Debug)]
struct Grant {
    voter: VoterIndex,
    term: Term,
    received: Moment,
}

/// What the attempt waits for.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// q grants.
    Granting,
    /// Every voter of W to confirm the term M.
    Raising(Round),
    /// Every voter of W to confirm again, which proves that the ballot held all of W at one instant.
    Verifying(Round),
}

/// One round of confirms to exactly W.
#[derive(Clone, Copy, Debug)]
struct Round {
    term: Term,
    sent: Moment,
    acknowledged: VoterSet,
}

/// One try to be elected.
#[derive(Debug)]
pub(super) struct Attempt {
    ballot: Ballot,
    /// The term that all grants of the attempt propose.
    proposed_term: Term,
    /// Set once a granted term is too far ahead of the clock: until then the attempt neither verifies nor gives up.
    paused_until: Option<Moment>,
    /// The release that the attempt relies on, if a notification caused it.
    ongoing_release: Option<OngoingRelease>,
    /// That release is the first since the candidate's turn has come, so other waiters do not ask (ADR 0016).
    is_in_turn: bool,
    /// t₀: read before the first grant was sent.
    begun: Moment,
    /// When the present step began.
    step_begun: Moment,
    step: Step,
    /// Voters that were asked for a grant.
    asked: VoterSet,
    /// Voters that stayed silent in the last attempt.
    spared: VoterSet,
    /// Voters that refused or did not respond.
    not_granted: VoterSet,
    /// Voters that refused and have not been asked again: they do not hold the ballot, and need no release.
    denied: VoterSet,
    /// A voter has refused: another candidate may hold it.
    has_rivals: bool,
    /// In the order of their arrival; the first that make a quorum are W.
    granted: Vec<Grant>,
    /// W, once it is complete.
    electors: VoterSet,
}

impl Attempt {
    fn is_paused(&self, now: Moment) -> bool {
        self.paused_until.is_some_and(|end| !end.is_at_or_before(now))
    }

    pub(super) fn deadline(&self, step_limit: Duration) -> Moment {
        self.step_begun.plus(step_limit)
    }

    /// Whether the step has timed out. Checked before each response: after a suspend these are handled first.
    fn is_over(&self, now: Moment, step_limit: Duration) -> bool {
        self.deadline(step_limit).is_at_or_before(now)
    }

    pub(super) fn wakes(&self, round_trip: Duration, step_limit: Duration, wake: &mut Wake) {
        if matches!(self.step, Step::Granting) {
            wake.at(self.hedge_at(round_trip, step_limit));
            self.waits_until(round_trip).into_iter().chain(self.paused_until).for_each(|end| wake.at(end));
        }
        wake.at(self.deadline(step_limit));
    }

    fn granted_voters(&self) -> VoterSet {
        self.granted.iter().map(|grant| grant.voter).collect()
    }

    /// Voters that have not responded in the present step.
    fn silent(&self) -> VoterSet {
        match self.step {
            Step::Granting => self.asked.without(self.granted_voters()).without(self.not_granted),
            Step::Raising(round) | Step::Verifying(round) => self.electors.without(round.acknowledged),
        }
    }
}

impl Candidate {
    /// Asks the `eligible` voters even if they were silent in the last attempt. `given_back` is the release that the
    /// attempt relies on, if there are too few of them.
    pub(super) fn begin_attempt(
        &mut self,
        now: Moment,
        eligible: VoterSet,
        given_back: Option<OngoingRelease>,
    ) {
        let fresh = Ballot(self.randomness.bits_128());
        let reused =
            self.dead_ballots.back().copied().filter(|_| self.settings.planted.has(Bug::BallotReused));
        let ballot = reused.unwrap_or(fresh);
        let spared = std::mem::take(&mut self.recently_silent).without(eligible);
        let attempt = Attempt {
            ballot,
            proposed_term: self.next_term(),
            paused_until: None,
            ongoing_release: given_back,
            is_in_turn: std::mem::take(&mut self.deferral.has_turn) && given_back.is_some(),
            begun: now,
            step_begun: now,
            step: Step::Granting,
            asked: VoterSet::EMPTY,
            spared,
            not_granted: VoterSet::EMPTY,
            denied: VoterSet::EMPTY,
            has_rivals: false,
            granted: Vec::with_capacity(self.voters.len()),
            electors: VoterSet::EMPTY,
        };
        self.trace(|_| Decision::AttemptBegan {
            ballot,
            proposed_term: attempt.proposed_term,
            is_after_release: given_back.is_some(),
        });
        // In this attempt release notifications replace polls, except where one may have been lost.
        self.voters.iter_mut().for_each(VoterTracker::cancel_poll);
        let hedge_at = attempt.hedge_at(self.round_trip(), self.settings.timing.voter_timeout);
        let is_to_come = |back: OngoingRelease| {
            let voters = back.voters.iter();
            voters.filter(|&voter| !self.is_known_released(&back, voter, now)).collect::<VoterSet>()
        };
        for voter in given_back.map_or(VoterSet::EMPTY, is_to_come).iter() {
            self.voters[voter].poll_by(hedge_at);
        }
        self.state = State::Electing(attempt);
        self.may_hold = VoterSet::EMPTY;
        self.ask_for_grants(now);
    }

    /// The name's largest term plus 1, or the Unix time in ms if that is larger: terms then grow even if the voters that
    /// know the largest one cannot be read.
    fn next_term(&self) -> Term {
        let is_sane = self.wall_ms < MOST_WALL_MS && !self.settings.planted.has(Bug::TermWithoutClock);
        (self.largest_term_of_name + 1).max(if is_sane { self.wall_ms } else { 0 })
    }

    /// Called after each event of an attempt: more voters may have become eligible, or the step may have timed out.
    pub(super) fn continue_attempt(&mut self, now: Moment) {
        let limit = self.settings.timing.voter_timeout;
        let State::Electing(attempt) = &self.state else { return };
        let over = attempt.is_over(now, limit);
        if over || !now.is_before(attempt.begun.plus(self.validity())) || self.mismatch.is_some() {
            let reason = if over {
                AttemptFailure::TimedOut { silent: attempt.silent() }
            } else if self.mismatch.is_some() {
                AttemptFailure::Inert
            } else {
                AttemptFailure::TooSlow
            };
            self.fail_attempt(now, reason);
            return;
        }
        if !matches!(attempt.step, Step::Granting) {
            return;
        }
        if !self.list.for_leases().is_quorum(attempt.granted_voters()) {
            self.ask_for_grants(now);
        } else if !attempt.is_paused(now) {
            self.on_quorum_granted(now);
        }
    }

    pub(super) fn on_grant_response(
        &mut self,
        now: Moment,
        pending: &PendingRequest,
        ballot: Ballot,
        received: Moment,
        response: &VoterResponse,
    ) {
        let accept_stale = self.settings.planted.has(Bug::StaleReplyAccepted);
        let limit = self.settings.timing.voter_timeout;
        let round_trip = self.round_trip();
        match &mut self.state {
            State::Electing(attempt) if attempt.ballot == ballot && attempt.is_over(now, limit) => {
                let silent = attempt.silent();
                self.fail_attempt(now, AttemptFailure::TimedOut { silent });
            }
            State::Electing(attempt) if attempt.ballot == ballot || accept_stale => {
                if let &VoterResponse::Granted { term, .. } = response {
                    attempt.granted.push(Grant { voter: pending.voter, term, received });
                    if attempt.asks_first_voter_alone() && attempt.granted.len() == 1 {
                        // The other voters are asked only now.
                        attempt.step_begun = now;
                    }
                    // A voter cuts a proposal only if that is ahead of its own clock.
                    let is_ahead = term > self.wall_ms + MOST_AHEAD_MS || term < attempt.proposed_term;
                    if is_ahead && !self.settings.planted.has(Bug::NoPauseAhead) {
                        attempt.paused_until.get_or_insert(now.plus(PAUSE_AHEAD));
                    }
                } else {
                    attempt.not_granted.insert(pending.voter);
                    // Any other reason may pass, and a late duplicate of the grant would then succeed.
                    if let VoterResponse::Refused(Refusal::Changed | Refusal::Joining | Refusal::Released) =
                        response
                    {
                        attempt.denied.insert(pending.voter);
                        attempt.has_rivals = true;
                        let hedge_at = attempt.hedge_at(round_trip, limit);
                        self.voters[pending.voter].outdated = Some(now);
                        self.voters[pending.voter].poll_by(hedge_at.latest(now));
                    }
                    if *response == VoterResponse::Silent {
                        self.recently_silent.insert(pending.voter);
                    }
                }
            }
            State::Leading(leadership) if leadership.ballot() == ballot => {
                if matches!(response, VoterResponse::Granted { .. }) {
                    leadership.taken(pending.voter, pending.sent, received);
                }
            }
            _ => {}
        }
    }

    /// W is complete; M is its largest term.
    fn on_quorum_granted(&mut self, now: Moment) {
        let State::Electing(attempt) = &mut self.state else { return };
        attempt.electors =
            self.list.for_leases().needed(VoterSet::EMPTY, attempt.granted.iter().map(|grant| grant.voter));
        let first = || attempt.granted.iter().filter(|grant| attempt.electors.contains(grant.voter));
        let term = first().map(|grant| grant.term).max().unwrap_or_default();
        let agreed = first().all(|grant| grant.term == term);
        if agreed && self.settings.planted.has(Bug::NoVerify) {
            let begun = attempt.begun;
            self.become_leader(now, term, begun);
        } else {
            let voters = attempt.electors;
            self.trace(|_| Decision::Granted { voters, term, needs_raise: !agreed });
            self.begin_round(now, term, if agreed { Step::Verifying } else { Step::Raising });
        }
    }

    fn begin_round(&mut self, now: Moment, term: Term, step: fn(Round) -> Step) {
        let State::Electing(attempt) = &mut self.state else { return };
        attempt.step = step(Round { term, sent: now, acknowledged: VoterSet::EMPTY });
        attempt.step_begun = now;
        let (ballot, electors) = (attempt.ballot, attempt.electors);
        electors.iter().for_each(|voter| self.confirm(now, voter, ballot, term));
    }

    /// Handles a response to a confirm of the attempt. All of W must confirm exactly M; silence is not agreement.
    pub(super) fn on_round_response(
        &mut self,
        now: Moment,
        pending: &PendingRequest,
        ballot: Ballot,
        response: &VoterResponse,
    ) {
        let limit = self.settings.timing.voter_timeout;
        let State::Electing(attempt) = &mut self.state else { return };
        let is_over = attempt.is_over(now, limit);
        let (Step::Raising(round) | Step::Verifying(round)) = &mut attempt.step else { return };
        if attempt.ballot != ballot || pending.sent != round.sent {
            return;
        }
        if is_over {
            let silent = attempt.silent();
            self.fail_attempt(now, AttemptFailure::TimedOut { silent });
            return;
        }
        if *response != (VoterResponse::Confirmed { term: round.term }) {
            if *response == VoterResponse::Silent {
                self.recently_silent.insert(pending.voter);
            }
            self.fail_attempt(now, AttemptFailure::NotConfirmed { voter: pending.voter });
            return;
        }
        round.acknowledged.insert(pending.voter);
        if round.acknowledged != attempt.electors {
            return;
        }
        match attempt.step {
            Step::Granting => {}
            Step::Raising(round) if self.settings.planted.has(Bug::NoVerify) => {
                let begun = attempt.begun;
                self.become_leader(now, round.term, begun);
            }
            Step::Raising(round) => {
                self.trace(|_| Decision::Raised { term: round.term });
                self.begin_round(now, round.term, Step::Verifying);
            }
            Step::Verifying(round) => self.become_leader(now, round.term, round.sent),
        }
    }

    /// Leads until `verified` + D, provided that the whole attempt took less than D.
    fn become_leader(&mut self, now: Moment, term: Term, verified: Moment) {
        let State::Electing(attempt) = &self.state else { return };
        let took = now.leader_elapsed(attempt.begun);
        if !now.is_before(attempt.begun.plus(self.validity())) {
            self.fail_attempt(now, AttemptFailure::TooSlow);
            return;
        }
        let (ballot, asked) = (attempt.ballot, attempt.asked.with(attempt.spared));
        let mut leadership = OwnLease::new(ballot, term, &self.settings, self.list, now);
        for grant in &attempt.granted {
            if attempt.electors.contains(grant.voter) {
                leadership.verified(grant.voter, verified);
            } else {
                leadership.taken(grant.voter, attempt.begun, grant.received);
            }
        }
        leadership.begin_validity(verified, self.validity());
        let until = leadership.until();
        self.trace(|_| Decision::Verified { term });
        self.failures_in_a_row = 0;
        self.deferral.note_led();
        self.recently_silent = VoterSet::EMPTY;
        self.is_halt_reported = false;
        self.voters.iter_mut().for_each(VoterTracker::forget_time);
        self.state = State::Leading(leadership);
        // A leader observes more often than a standby of many elections.
        let next_poll = self.settings.timing.tick(now, self.settings.timing.observe_interval);
        self.next_poll = self.next_poll.earliest(next_poll);
        self.actions.push_back(Action::Elected { term, until, took });
        self.ask_the_rest(now, asked, verified, ballot, term);
    }

    /// Sends grants to the voters that the attempt did not need, as if sent earlier and delayed: only where the record
    /// was known at t₁. All of W acknowledged a request of that instant, so no newer leadership was complete when the
    /// record was read (the condition of rule 7 for adopting).
    fn ask_the_rest(&mut self, now: Moment, asked: VoterSet, verified: Moment, ballot: Ballot, term: Term) {
        let was_known = |&voter: &VoterIndex| {
            self.voters[voter].known_since().is_some_and(|since| since.is_at_or_before(verified))
        };
        let rest: VoterSet = self.grantable_voters(now).without(asked).iter().filter(was_known).collect();
        if std::mem::take(&mut self.expects_free) {
            self.postpone_grants(now, rest);
        } else {
            rest.iter().for_each(|voter| self.ask_for_grant(now, voter, ballot, term));
        }
    }

    /// Releases every voter that may have granted, and pauses for a partly random time.
    pub(super) fn fail_attempt(&mut self, now: Moment, reason: AttemptFailure) {
        let State::Electing(attempt) = &self.state else { return };
        let (ballot, may_hold) = (attempt.ballot, attempt.asked.without(attempt.denied));
        let is_in_turn = attempt.is_in_turn;
        if attempt.is_over(now, self.settings.timing.voter_timeout) {
            self.recently_silent = self.recently_silent.with(attempt.silent());
        }
        self.actions.push_back(Action::AttemptFailed);
        self.become_standby(now, ballot, may_hold);
        // A candidate that has not polled the voters yet does so at once. So does one for which a whole queue waits.
        let has_looked = !std::mem::take(&mut self.expects_free) && !is_in_turn;
        let pause = if has_looked { now.plus(self.pause_after_failure(now)) } else { now };
        self.trace(|_| Decision::AttemptFailed { reason, backoff: pause.leader_elapsed(now) });
        self.no_campaign_before = self.no_campaign_before.latest(pause);
        for tracked in &mut self.voters {
            tracked.forget_notified_release();
            tracked.poll_at = Some(pause);
            tracked.polls_to_measure = false;
            tracked.outdated = Some(now);
        }
    }
}
