//! Rules 6, 8 and 9 and the trip-wires: renew, notice the loss, end on time.

mod own_lease;
mod readmit;

pub(super) use self::own_lease::OwnLease;
use super::clock_check::diverged;
use super::requests::{PendingRequest, RequestKind};
use super::{Candidate, State};
use crate::event::{Action, EndReason, VoterIndex};
use crate::planted::Bug;
use crate::record::{Ballot, Observation, Standing, VoterResponse};
use crate::time::{Moment, Now};

/// If a fresh quorum of confirms is impossible for this part of the ttl, a voter that lost its data is adopted with the
/// outside floor.
const FLOOR_ADOPTION_OF_TTL: u32 = 3;

impl Candidate {
    /// Called before each event is handled: ends a leadership whose validity is over or whose clocks have diverged.
    pub(super) fn end_if_over(&mut self, now: Now) {
        let State::Leading(leadership) = &self.state else { return };
        if !now.at.is_before(leadership.until()) {
            self.end_leadership(EndReason::Lapsed);
        } else if leadership.clocks.is_some_and(|before| diverged(before, now)) {
            self.end_leadership(EndReason::ClockDiverged);
        }
    }

    /// Ends the leadership. Its ballot is not renewed any more, and is released when the work has stopped.
    pub(super) fn end_leadership(&mut self, reason: EndReason) {
        self.end_verifications();
        let State::Leading(leadership) = &self.state else { return };
        self.actions.push_back(Action::Ended { term: leadership.term, reason });
        self.state = State::Stopping(leadership.ballot);
    }

    pub(super) fn lead(&mut self, now: Now) {
        if self.voters_clocks_ran_ahead() {
            self.end_leadership(EndReason::ClockStood);
            return;
        }
        let State::Leading(leadership) = &mut self.state else { return };
        leadership.clocks.get_or_insert(now);
        if self.list.for_leases().blocks(leadership.losses()) {
            self.end_leadership(EndReason::Lost);
            return;
        }
        self.answer_verifications(now.at);
        self.send_postponed_grants(now.at);
        self.heal(now);
        self.renew_if_due(now.at);
    }

    /// Rule 6: renews every L/5; about every L/20 while a voter waits to be adopted, and at once when it begins to.
    fn renew_if_due(&mut self, now: Moment) {
        let State::Leading(leadership) = &mut self.state else { return };
        if !leadership.next_renewal.is_at_or_before(now) {
            return;
        }
        let timing = &self.settings.timing;
        leadership.next_renewal = if std::mem::take(&mut leadership.is_hurried) {
            // All elections of the process may have been brought forward to this instant: spread the next renewals.
            timing.first_renewal(now, leadership.ballot)
        } else {
            timing.tick(now, timing.renew_interval)
        };
        leadership.last_renewal = now;
        self.renew(now);
    }

    fn renew(&mut self, now: Moment) {
        for voter in 0..self.voters.len() {
            let State::Leading(leadership) = &self.state else { return };
            let (ballot, term) = (leadership.ballot, leadership.term);
            let may_hold = leadership.counts(voter) || self.shows_holder(voter, ballot);
            if may_hold && !self.is_asking(voter, now, |asked| matches!(asked, RequestKind::Confirm(_))) {
                self.confirm(now, voter, ballot, term);
            }
        }
    }

    /// Brings the next renewal forward, to one polling interval after the last one at the earliest.
    fn renew_soon(&mut self, now: Moment) {
        let interval = self.settings.timing.observe_interval;
        let State::Leading(leadership) = &mut self.state else { return };
        let soon = leadership.last_renewal.plus(interval).latest(now);
        if soon.is_before(leadership.next_renewal) {
            leadership.next_renewal = soon;
            leadership.is_hurried = true;
        }
    }

    fn shows_holder(&self, voter: VoterIndex, ballot: Ballot) -> bool {
        self.voters[voter].record.as_ref().is_some_and(|watch| shows_holder(&watch.observation, ballot))
    }

    pub(super) fn on_confirm_response(
        &mut self,
        now: Now,
        pending: &PendingRequest,
        ballot: Ballot,
        received: Moment,
        response: &VoterResponse,
    ) {
        let State::Leading(leadership) = &mut self.state else {
            if matches!(&self.state, State::Electing(_)) {
                self.on_round_response(now.at, pending, ballot, response);
            }
            return;
        };
        if leadership.ballot != ballot && !self.settings.planted.has(Bug::StaleReplyAccepted) {
            return;
        }
        match response {
            VoterResponse::Confirmed { .. } => {
                let counted =
                    if self.settings.planted.has(Bug::ValidityFromReply) { received } else { pending.sent };
                leadership.confirmed(pending.voter, counted, received);
                self.extend(now);
            }
            VoterResponse::Lost | VoterResponse::Amnesia => {
                leadership.lost(pending.voter, pending.sent);
                self.poll(now.at, pending.voter);
            }
            _ if leadership.asked_again.contains(pending.voter) => {
                leadership.asked_again.remove(pending.voter);
            }
            _ => leadership.unconfirmed.insert(pending.voter),
        }
    }

    pub(super) fn on_adopt_response(
        &mut self,
        now: Now,
        pending: &PendingRequest,
        ballot: Ballot,
        received: Moment,
        response: &VoterResponse,
    ) {
        let State::Leading(leadership) = &mut self.state else { return };
        if leadership.ballot != ballot {
            return;
        }
        if matches!(response, VoterResponse::Granted { .. }) {
            leadership.taken(pending.voter, pending.sent, received);
            self.extend(now);
        } else if *response != VoterResponse::Silent {
            self.poll(now.at, pending.voter);
        }
    }

    fn extend(&mut self, now: Now) {
        let validity = self.validity();
        let State::Leading(leadership) = &mut self.state else { return };
        if leadership.extend(validity) {
            leadership.clocks = Some(now);
            let until = leadership.until();
            self.actions.push_back(Action::Extended { until });
        }
    }

    /// Returns `false` if the observation only shows that the leader still holds the voter and that their clocks agree.
    pub(super) fn on_observed_while_leading(
        &mut self,
        now: Now,
        voter: VoterIndex,
        sent: Moment,
        observation: &Observation,
    ) -> bool {
        let State::Leading(leadership) = &mut self.state else { return false };
        // An observation that was requested before the voter was taken is outdated.
        if leadership.ledger.entry(voter).is_some_and(|entry| !entry.taken.is_at_or_before(sent)) {
            return true;
        }
        if shows_holder(observation, leadership.ballot) {
            if leadership.verdicts[voter].is_some() {
                leadership.judge(voter, sent, false);
            }
            if leadership.unconfirmed.contains(voter) {
                leadership.unconfirmed.remove(voter);
                leadership.asked_again.insert(voter);
                let (ballot, term) = (leadership.ballot, leadership.term);
                self.confirm(now.at, voter, ballot, term);
            } else if leadership.counts(voter) {
                return !self.voters[voter].agrees_on_time();
            } else {
                self.renew_soon(now.at);
            }
        } else {
            leadership.lost(voter, sent);
        }
        true
    }

    /// The voter lost its data, or belongs to another electorate.
    pub(super) fn on_forgotten_while_leading(&mut self, voter: VoterIndex, sent: Moment) {
        if let State::Leading(leadership) = &mut self.state {
            leadership.lost(voter, sent);
        }
    }
}

fn shows_holder(observation: &Observation, ballot: Ballot) -> bool {
    let seen = &observation.seen;
    observation.standing == Standing::Member && seen.holder == Some(ballot) && !seen.released
}
