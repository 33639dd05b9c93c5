//! Rules 6, 8 and 9 and the trip-wires: renew, notice the loss, end on time.

mod readmit;

use std::time::Duration;

use super::clock_check::diverged;
use super::optimistic_grant::PostponedGrants;
use super::requests::{PendingRequest, RequestKind};
use super::voter_memory::VoterTracker;
use super::{Candidate, State, Wake};
use crate::event::{Action, CandidateSettings, EndReason, VoterIndex};
use crate::ledger::Ledger;
use crate::planted::{Bug, Mutation};
use crate::record::{Ballot, Observation, Standing, Term, VoterResponse};
use crate::time::{Moment, Now};
use crate::timing::Timing;
use crate::voter_set::VoterSet;

/// If a fresh quorum of confirms is impossible for this part of the ttl, a voter that lost its data is adopted with the
/// outside floor.
const FLOOR_ADOPTION_OF_TTL: u32 = 3;

/// Whether a voter's latest response denied this ballot, and when the request was sent.
#[derive(Clone, Copy, Debug)]
struct Verdict {
    lost: bool,
    sent: Moment,
}

/// A leadership from its election to its end.
#[derive(Debug)]
pub(super) struct OwnLease {
    ballot: Ballot,
    term: Term,
    ledger: Ledger,
    /// Only ever moves later.
    until: Moment,
    /// `Some` for voters that this ballot has held.
    verdicts: Vec<Option<Verdict>>,
    /// When the latest acknowledged confirm was sent, per voter; kept when the ledger removes the voter.
    pub(super) acknowledged: Vec<Option<Moment>>,
    next_renewal: Moment,
    last_renewal: Moment,
    /// The next renewal was brought forward.
    is_hurried: bool,
    /// Voters whose latest renewal failed. They are asked again, alone, as soon as an observation of them succeeds, …
    unconfirmed: VoterSet,
    /// … once: a server may take reads and refuse writes.
    asked_again: VoterSet,
    /// Voters for whose adoption confirms were sent at once. This happens once per voter, so that a client that keeps
    /// writing to voters cannot cause endless confirms.
    hurried_for: VoterSet,
    pub(super) postponed: Option<Box<PostponedGrants>>,
    stopping: bool,
    /// Requests for verification that wait, and since when.
    pub(super) verifications: Vec<(u64, Moment)>,
    /// The clocks at the last renewal.
    clocks: Option<Now>,
    planted: Mutation,
}

impl OwnLease {
    pub(super) fn new(
        ballot: Ballot,
        term: Term,
        settings: &CandidateSettings,
        quorum: usize,
        now: Moment,
    ) -> Self {
        Self {
            ballot,
            term,
            ledger: Ledger::new(settings.voters, quorum, settings.planted),
            until: Moment::default(),
            verdicts: vec![None; settings.voters],
            acknowledged: vec![None; settings.voters],
            next_renewal: settings.timing.first_renewal(now, ballot),
            last_renewal: now,
            is_hurried: false,
            unconfirmed: VoterSet::EMPTY,
            asked_again: VoterSet::EMPTY,
            hurried_for: VoterSet::EMPTY,
            postponed: None,
            stopping: false,
            verifications: Vec::new(),
            clocks: None,
            planted: settings.planted,
        }
    }

    pub(super) fn ballot(&self) -> Ballot {
        self.ballot
    }

    pub(super) fn term(&self) -> Term {
        self.term
    }

    pub(super) fn until(&self) -> Moment {
        if self.planted.has(Bug::LeadershipIsAFlag) {
            Moment::from_nanos(u64::MAX, u64::MAX)
        } else {
            self.until
        }
    }

    pub(super) fn counts(&self, voter: VoterIndex) -> bool {
        self.ledger.holds(voter)
    }

    pub(super) fn is_unconfirmed(&self, voter: VoterIndex) -> bool {
        self.unconfirmed.contains(voter)
    }

    /// When the latest grant or confirm that a counting voter acknowledged was sent.
    pub(super) fn acknowledged_at(&self, voter: VoterIndex) -> Option<Moment> {
        self.ledger.entry(voter).map(|entry| entry.sent)
    }

    /// `true` the first time.
    pub(super) fn begin_stop(&mut self) -> bool {
        !std::mem::replace(&mut self.stopping, true)
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping
    }

    /// Notes a voter of W: taken before the verifying confirm was sent, which it acknowledged.
    pub(super) fn verified(&mut self, voter: VoterIndex, sent: Moment) {
        self.ledger.taken(voter, sent, sent);
        self.acknowledged[voter] = Some(sent);
        self.judge(voter, sent, false);
    }

    /// A voter acknowledged a grant or an adopt.
    pub(super) fn taken(&mut self, voter: VoterIndex, sent: Moment, received: Moment) {
        self.ledger.taken(voter, sent, received);
        self.judge(voter, sent, false);
    }

    pub(super) fn begin_validity(&mut self, verified: Moment, validity: Duration) {
        self.until = verified.plus(validity);
    }

    fn confirmed(&mut self, voter: VoterIndex, sent: Moment, received: Moment) {
        self.unconfirmed.remove(voter);
        self.asked_again.remove(voter);
        self.ledger.confirmed(voter, sent, received);
        self.acknowledged[voter] = Some(self.acknowledged[voter].map_or(sent, |before| before.latest(sent)));
        self.judge(voter, sent, false);
    }

    fn lost(&mut self, voter: VoterIndex, sent: Moment) {
        self.ledger.strike(voter, sent);
        if self.verdicts[voter].is_some() {
            self.judge(voter, sent, true);
        }
    }

    fn judge(&mut self, voter: VoterIndex, sent: Moment, lost: bool) {
        let is_older = self.verdicts[voter].is_some_and(|verdict| sent.is_before(verdict.sent));
        if !is_older {
            self.verdicts[voter] = Some(Verdict { lost, sent });
        }
    }

    /// Rule 8: how many voters that this ballot held deny it in their latest response.
    fn losses(&self) -> usize {
        self.verdicts.iter().flatten().filter(|verdict| verdict.lost).count()
    }

    /// How many voters acknowledged a confirm that was sent after `instant`.
    fn confirmed_after(&self, instant: Moment) -> usize {
        self.acknowledged.iter().flatten().filter(|sent| instant.is_before(**sent)).count()
    }

    /// Moves the end of validity later if the ledger allows; `true` if it did.
    fn extend(&mut self, validity: Duration) -> bool {
        let Some(until) = self.ledger.renewed_at().map(|b| b.plus(validity)) else { return false };
        let later = self.until.is_before(until);
        if later {
            self.until = until;
        }
        later
    }

    pub(super) fn wakes(&self, tracked: &[VoterTracker], timing: Timing, wake: &mut Wake) {
        wake.at(self.until());
        wake.at(self.next_renewal);
        self.postponed.iter().for_each(|grants| wake.at(grants.due));
        self.verifications.iter().for_each(|(_, asked)| wake.at(asked.plus(timing.voter_timeout)));
        let joining = tracked.iter().filter_map(|tracked| tracked.record.as_ref());
        joining
            .filter(|watch| watch.observation.standing == Standing::Joining)
            .for_each(|watch| wake.at(watch.since.plus(timing.ttl / FLOOR_ADOPTION_OF_TTL)));
    }
}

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
    fn end_leadership(&mut self, reason: EndReason) {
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
        if leadership.losses() > self.settings.voters / 2 {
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
