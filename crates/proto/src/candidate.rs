//! A candidate: section 4 of the protocol.
//!
//! After each call of [`Candidate::handle`], take actions from [`Candidate::poll_action`] until it returns `None`. Then
//! wait for the next event or the instant of [`Candidate::poll_timeout`], whichever comes first, read the clocks
//! *afresh*, and call `handle` again. Spurious calls are harmless.
//!
//! This file decides which rule applies; the submodules hold the rules. What is known of the voters: `voter_memory`,
//! `observe`, `notifications` (of releases) and `optimistic_grant` (from other elections of the process). Requests:
//! `requests`. The two states that hold voters: `attempt`, `leading`; the way back to standby: `resigning`. When not to
//! ask: `backoff` after a failed attempt, `deferring` to others. Voters that lost their data: `rejoin`; their age:
//! `aging`. When it is inert: `inert`. A change of voters: `following`.
//! Marks: `marking`. Verifications and their promises: `verifying`. What others can read: `queries` and `outlook`.
//! A voter with another's name: `renaming`.

mod aging;
mod attempt;
mod backoff;
mod clock_check;
mod deferring;
mod following;
mod inert;
mod leading;
mod marking;
mod notifications;
mod observe;
mod optimistic_grant;
mod outlook;
mod queries;
mod rejoin;
mod renaming;
mod requests;
mod resigning;
mod sharing;
mod verifying;
mod voter_memory;
mod wake;

use std::collections::VecDeque;
use std::time::Duration;

use self::attempt::Attempt;
use self::deferring::Deferral;
use self::leading::OwnLease;
pub use self::optimistic_grant::KnownVoter;
pub use self::outlook::Outlook;
use self::requests::{PendingRequests, RequestKind};
pub use self::sharing::SharedPolls;
use self::voter_memory::VoterTracker;
use self::wake::Wake;
use super::decision::Decision;
use super::event::{Action, CandidateSettings, Event, Mismatch, Randomness, RequestId};
use super::lease::Deadlines;
use super::mark::ClockId;
use super::planted::Bug;
use super::record::{Ballot, Term, VoterResponse};
use super::time::{Moment, Now};
use super::timing::{leader_validity, observer_wait};
use super::voter_list::VoterList;
use super::voter_set::VoterSet;

/// What this candidate is doing now.
enum State {
    Standby,
    Electing(Attempt),
    Leading(OwnLease),
    /// No longer leading, but the work has not stopped or a promise lasts, so the ballot is not yet released.
    Stopping(Ballot),
}

/// A candidate in one election.
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct Candidate {
    settings: CandidateSettings,
    randomness: Box<dyn Randomness + Send>,
    state: State,
    /// The voters, at the version that its requests carry.
    list: VoterList,
    voters: Vec<VoterTracker>,
    pending_requests: PendingRequests,
    actions: VecDeque<Action>,
    dead_ballots: VecDeque<Ballot>,
    /// The largest term read anywhere since this process started.
    largest_term: Term,
    /// The largest of those that concern this election's name.
    largest_term_of_name: Term,
    /// The clocks that measure, when last read.
    clock: ClockId,
    /// The wall clock's milliseconds since 1970, when last read.
    wall_ms: Term,
    /// The longest ttl seen since this process started, this candidate's own included.
    longest_ttl: Duration,
    next_poll: Moment,
    /// The random instant at which to poll all voters that may have become free together, because of release
    /// notifications or because a wait has ended.
    look_at: Moment,
    /// Not campaigning before this.
    no_campaign_before: Moment,
    deferral: Deferral,
    withdrawn: bool,
    /// How long not to campaign once the present attempt or leadership has ended.
    cooldown: Duration,
    /// Failed attempts in a row, each less than a ttl after the one before.
    failures_in_a_row: u32,
    failed_at: Option<Moment>,
    /// Voters that stayed silent in the last attempt.
    recently_silent: VoterSet,
    /// Voters that the present ballot may hold, because a grant or an adopt was sent to them.
    may_hold: VoterSet,
    /// The latest instants that anybody was promised after a verification.
    promised: Deadlines,
    /// The work has stopped, and only a promise keeps the ballot from being released.
    awaits_release: bool,
    /// The voters have not been polled yet: the election is only expected to be free.
    expects_free: bool,
    /// It goes on with the waiting of earlier candidates of its process, as later ones will.
    shares_waiting: bool,
    mismatch: Option<Mismatch>,
    /// The last ttl of another holder that was reported as too far from this candidate's.
    reported_ttl: Option<Duration>,
    is_halt_reported: bool,
    /// A majority of voters lost its data, and an operator has to act before anybody leads.
    is_halted: bool,
    /// A term was read with which somebody may have led.
    knows_a_term: bool,
    /// When the last epoch reset was reported.
    is_reset_reported: Option<Moment>,
    wake: Wake,
    /// The decisions of the present step, if it is traced.
    decisions: Option<Vec<Decision>>,
}

impl Candidate {
    /// A standby that knows nothing about the voters yet.
    #[must_use]
    pub fn new(settings: CandidateSettings, randomness: Box<dyn Randomness + Send>) -> Self {
        let mut candidate = Self {
            settings,
            list: settings.voters.planted(settings.planted),
            randomness,
            state: State::Standby,
            voters: (0..settings.voters.all().len()).map(|_| VoterTracker::default()).collect(),
            pending_requests: PendingRequests::default(),
            actions: VecDeque::new(),
            dead_ballots: VecDeque::new(),
            largest_term: 0,
            largest_term_of_name: 0,
            clock: ClockId::default(),
            wall_ms: 0,
            longest_ttl: settings.timing.ttl,
            next_poll: Moment::default(),
            look_at: Moment::default(),
            no_campaign_before: Moment::default(),
            deferral: Deferral::default(),
            withdrawn: false,
            cooldown: Duration::ZERO,
            failures_in_a_row: 0,
            failed_at: None,
            recently_silent: VoterSet::EMPTY,
            may_hold: VoterSet::EMPTY,
            promised: Deadlines::default(),
            awaits_release: false,
            expects_free: false,
            shares_waiting: false,
            mismatch: None,
            reported_ttl: None,
            is_halt_reported: false,
            is_halted: false,
            knows_a_term: false,
            is_reset_reported: None,
            wake: Wake::at_once(),
            decisions: None,
        };
        candidate.forget_retired();
        candidate
    }

    /// Handles an event. `now` is read after the event happened.
    pub fn handle(&mut self, now: Now, event: Event) {
        (self.wall_ms, self.clock) = (now.wall_us / 1000, now.clock);
        self.end_if_over(now);
        let is_news = match event {
            Event::Wake => false,
            Event::Response { id: request, received, response } => {
                self.on_response(now, request, received, &response)
            }
            event => {
                self.on_command(now.at, event);
                true
            }
        };
        if is_news || self.wake.may_be_due(now.at) {
            self.advance(now);
            self.wake = self.next_wake(now.at);
        }
    }

    /// The same as [`Candidate::handle`], and calls `trace` with each [`Decision`] of this step, in order.
    ///
    /// Tracing changes no action. It takes time to find out why a standby waits, so call `handle` unless the decisions
    /// are logged. [`Decision::Wait`] is repeated while its cause lasts.
    pub fn handle_traced(&mut self, now: Now, event: Event, trace: &mut dyn FnMut(Decision)) {
        self.decisions = Some(Vec::new());
        self.handle(now, event);
        self.decisions.take().into_iter().flatten().for_each(trace);
    }

    fn trace(&mut self, decision: impl FnOnce(&Self) -> Decision) {
        if let Some(mut decisions) = self.decisions.take() {
            decisions.push(decision(self));
            self.decisions = Some(decisions);
        }
    }

    fn on_command(&mut self, now: Moment, event: Event) {
        match event {
            Event::Wake | Event::Response { .. } => {}
            Event::ReleaseNotification { voter, released } => {
                self.on_release_notification(now, voter, released);
            }
            Event::Resign { cooldown: stand_back } => self.on_resign(now, stand_back),
            Event::Campaign => self.withdrawn = false,
            Event::Defer { by } => self.deferral.set(by),
            Event::Queued => self.on_queued(now),
            Event::Turn { has_waited } => self.on_turn(now, has_waited),
            Event::WorkStopped => self.on_work_stopped(now),
            Event::Verify { request } => self.on_verify(now, request),
        }
    }

    /// The next action, until there is none. Only `handle` adds actions.
    pub fn poll_action(&mut self) -> Option<Action> {
        let next = self.actions.pop_front();
        if next.is_none() {
            // Free the memory: of thousands of candidates, few have actions at a time.
            self.actions = VecDeque::new();
        }
        next
    }

    /// When to call `handle` with [`Event::Wake`] at the latest. Only `handle` changes this.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Moment> {
        self.wake.next()
    }

    /// Returns `false` if the response changes nothing for any rule.
    fn on_response(&mut self, now: Now, id: RequestId, received: Moment, response: &VoterResponse) -> bool {
        let Some(pending) = self.pending_requests.take(id) else { return false };
        let said = if response.is_plausible() { response } else { &VoterResponse::Silent };
        if let VoterResponse::Granted { term, .. } | VoterResponse::Confirmed { term } = said {
            self.note_term(*term);
            if !self.voters.iter().any(VoterTracker::lacks_floor) {
                self.voters[pending.voter].spare_measuring(received.leader_elapsed(pending.sent));
            }
        }
        match (pending.kind, said) {
            (_, VoterResponse::LaterList(version)) => self.on_later_list(now.at, &pending, *version),
            (RequestKind::Observe, _) if pending.list != self.list.version() => {
                self.voters[pending.voter].landed(now.at, pending.sent);
            }
            (RequestKind::Observe, VoterResponse::Observed(observation)) => {
                return self.on_observed(now, &pending, received, observation);
            }
            (RequestKind::Observe, VoterResponse::Unchanged(reading)) => {
                return self.on_shared_reading(now.at, &pending, reading);
            }
            (RequestKind::Release(_), VoterResponse::Released) => return false,
            (RequestKind::Observe, _) => self.on_poll_failed(now.at, &pending, said),
            (RequestKind::Grant(ballot), _) => {
                self.on_grant_response(now.at, &pending, ballot, received, said);
            }
            (RequestKind::Confirm(ballot), _) => {
                self.on_confirm_response(now, &pending, ballot, received, said);
            }
            (RequestKind::Adopt(ballot), _) => self.on_adopt_response(now, &pending, ballot, received, said),
            (RequestKind::Join, VoterResponse::Joined | VoterResponse::Refused(_)) => {
                self.voters[pending.voter].join_answered = Some(received);
                self.poll(now.at, pending.voter);
            }
            (RequestKind::CountWaiting, VoterResponse::Joined | VoterResponse::Refused(_))
            | (RequestKind::Join | RequestKind::CountWaiting, VoterResponse::Amnesia) => {
                self.poll(now.at, pending.voter);
            }
            (RequestKind::Join | RequestKind::CountWaiting | RequestKind::Release(_), _) => {}
        }
        true
    }

    /// Notes a term that a voter has for this election.
    fn note_term(&mut self, term: Term) {
        self.largest_term_of_name = self.largest_term_of_name.max(term);
        self.largest_term = self.largest_term.max(term);
    }

    /// Applies every rule that is due after an event.
    fn advance(&mut self, now: Now) {
        if self.next_poll.is_at_or_before(now.at) {
            self.poll_round(now.at);
        }
        self.update_mismatch(now.at);
        self.release_if_due(now.at);
        match &self.state {
            State::Standby => self.campaign(now.at),
            State::Electing(_) => self.continue_attempt(now.at),
            State::Leading(_) => self.lead(now),
            State::Stopping(_) => {}
        }
        self.rejoin(now);
        // Last: the rules above may request a poll, or make one unnecessary.
        self.poll_where_due(now.at);
    }

    fn next_wake(&self, now: Moment) -> Wake {
        let mut wake = Wake::after(now);
        wake.at(self.next_poll);
        self.voters.iter().filter_map(|tracked| tracked.poll_at).for_each(|due| wake.at(due));
        match &self.state {
            State::Standby => self.campaign_wakes(&mut wake),
            State::Electing(attempt) => {
                attempt.wakes(self.round_trip(), self.settings.timing.voter_timeout, &mut wake);
            }
            State::Leading(leadership) => leadership.wakes(&self.voters, self.settings.timing, &mut wake),
            State::Stopping(_) => {}
        }
        if self.awaits_release {
            wake.at(self.promised.until);
        }
        self.rejoin_wakes(&mut wake);
        wake
    }

    fn voters_that(&self, is_wanted: impl Fn(&VoterTracker) -> bool) -> VoterSet {
        (0..self.voters.len()).filter(|&voter| is_wanted(&self.voters[voter])).collect()
    }

    /// D of this candidate's ttl.
    fn validity(&self) -> Duration {
        let ttl = self.settings.timing.ttl;
        if self.settings.planted.has(Bug::NoRateMargin) { ttl } else { leader_validity(ttl) }
    }

    /// O of `ttl`.
    fn wait_for(&self, ttl: Duration) -> Duration {
        if self.settings.planted.has(Bug::NoRateMargin) { ttl } else { observer_wait(ttl) }
    }

    /// A random duration below `most`.
    fn random_below(&mut self, most: Duration) -> Duration {
        let ns = super::time::nanos(most).max(1);
        Duration::from_nanos(self.randomness.bits() % ns)
    }
}
