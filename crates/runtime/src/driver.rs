//! The election's task: passes responses, notifications, commands and time to the core, and carries out its actions.
//!
//! The clocks are read anew for every event.

mod actions;
mod admitting;
mod event_loop;
mod queueing;
mod quorum_log;
mod releasing;
mod requests;
mod shutdown;
mod waiting;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{
    Action, Ballot, Candidate, Cooldown, EndReason, Event, Mismatch, Moment, Now, Term, Timing,
    VoterResponse, VoterSet, whole_ms,
};
use quorate_redis::{Notification, Reply};
use tokio::sync::watch;

pub(super) use self::admitting::Admitted;
pub(super) use self::event_loop::{Running, TaskInputs, run};
use self::quorum_log::QuorumLog;
use self::releasing::Releasing;
use self::shutdown::ShutdownState;
use self::waiting::LoggedWaits;
use super::control::ElectionProgress;
use super::handle::ElectionHandle;
use super::in_flight::{CompletedRequest, InFlight};
use super::metrics_sink::{MetricEvent, MetricsSink, OperationKind};
use super::port::{BoxFuture, VoterPort, Work};
use super::predecessor::Predecessor;
use super::renewals::Renewals;
use super::turns::Turns;
use super::verify::Rounds;
use super::voter_health::VoterHealth;
use super::{ElectionSettings, LockLog};

/// How many follow-up events are handled before the loop waits for new ones; the core's contract needs two.
const FOLLOW_UPS_LIMIT: usize = 16;

/// The work that runs while this candidate leads.
enum WorkState {
    /// None, or stopped.
    Idle,
    /// It may be acting.
    Running,
    /// It was told to stop because leadership ends for this reason.
    Stopping(BoxFuture<()>, EndReason),
}

/// The latest attempt to be elected, and what voters store about this candidate (`who`).
struct LatestAttempt {
    ballot: Ballot,
    begun: Moment,
    who: Arc<str>,
    /// The voters that have granted its ballot.
    granted: VoterSet,
}

/// Why this candidate is inert.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InertSetting {
    Electorate,
    Ttl { theirs: Duration, ours: Duration },
}

impl From<Mismatch> for InertSetting {
    fn from(mismatch: Mismatch) -> Self {
        match mismatch {
            Mismatch::Electorate { voter: _ } => Self::Electorate,
            Mismatch::Ttl { voter: _, theirs, ours } => Self::Ttl { theirs, ours },
        }
    }
}

#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
struct Driver<V: ?Sized, W> {
    timing: Timing,
    drain_timeout: Duration,
    is_lock: bool,
    lock_log: Option<LockLog>,
    /// `None` unless this is a lock that waits.
    turns: Option<Box<Turns>>,
    /// Until when a lock that has stopped campaigning waits for its last requests.
    parting_ends: Option<Moment>,
    /// Others can read that this candidate waits.
    waits: bool,
    logged_waits: LoggedWaits,
    /// The number of this candidate in its group.
    member: Option<u64>,
    core: Candidate,
    admitted: Admitted,
    in_flight: InFlight<V>,
    handle: ElectionHandle,
    metrics_sink: Arc<dyn MetricsSink>,
    work: W,
    work_state: WorkState,
    /// The term from `Action::Elected` to `Action::Ended`.
    leading_term: Option<Term>,
    attempt: Option<LatestAttempt>,
    /// A release whose result has not been logged yet.
    releasing: Option<Releasing>,
    voter_health: VoterHealth,
    predecessor: Predecessor,
    renewals: Renewals,
    rounds: Rounds,
    /// The reason for being inert that was last logged, without the voter: any voter may be the first to show it.
    inert: Option<InertSetting>,
    /// Events that the core handles before any others.
    follow_ups: VecDeque<Event>,
    /// A resignation was requested, and the leadership has not ended yet.
    resigning: Option<Cooldown>,
    /// This leadership is given up because `soft` has passed, not on request.
    ran_out: bool,
    shutdown: Option<ShutdownState>,
    /// Its owner does not want to lead.
    only_watches: bool,
    /// How long this candidate leaves a free election to others.
    deferring: Duration,
    /// A leadership that has ended, and whose owner has not been notified of the release yet.
    unsettled: Option<Term>,
    progress: watch::Sender<ElectionProgress>,
    quorum_log: QuorumLog,
    /// A majority of voters lost its data, and the policy forbids a new epoch.
    is_halted: bool,
    last_turn: Moment,
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    fn new(
        core: Candidate,
        settings: &ElectionSettings,
        handle: ElectionHandle,
        voters: Vec<Arc<V>>,
        work: W,
        report: Arc<dyn MetricsSink>,
        progress: watch::Sender<ElectionProgress>,
    ) -> Result<Self, getrandom::Error> {
        Ok(Self {
            core,
            admitted: Admitted::default(),
            member: None,
            voter_health: VoterHealth::new(&settings.candidate_info, voters.iter().map(|voter| voter.log())),
            in_flight: InFlight::new(voters, settings.timing.voter_timeout)?,
            handle,
            metrics_sink: report,
            work,
            work_state: WorkState::Idle,
            leading_term: None,
            attempt: None,
            releasing: None,
            predecessor: Predecessor::new(Arc::clone(&settings.candidate_info.voters), settings.timing.ttl),
            renewals: Renewals::new(settings.timing.ttl),
            rounds: Rounds::default(),
            inert: None,
            follow_ups: VecDeque::new(),
            resigning: None,
            ran_out: false,
            shutdown: None,
            only_watches: false,
            deferring: Duration::ZERO,
            unsettled: None,
            progress,
            quorum_log: QuorumLog::default(),
            is_halted: false,
            last_turn: clock::now().at,
            timing: settings.timing,
            drain_timeout: settings.drain_timeout,
            is_lock: settings.is_lock,
            lock_log: None,
            turns: None,
            parting_ends: None,
            waits: false,
            logged_waits: LoggedWaits::default(),
        })
    }

    /// Passes the event to the core, carries out the actions, and handles the events that these cause.
    fn turn(&mut self, event: Event) {
        // Most events have no follow-ups, and need no queue.
        let mut first = Some(event);
        if !self.follow_ups.is_empty() {
            self.follow_ups.extend(first.take());
        }
        for _ in 0..FOLLOW_UPS_LIMIT {
            let Some(event) = first.take().or_else(|| self.follow_ups.pop_front()) else {
                // Frees memory: of thousands of elections hardly one has follow-ups at a time.
                self.follow_ups = VecDeque::new();
                break;
            };
            let now = clock::now();
            self.begin_turn(now);
            let verifies = matches!(event, Event::Verify { .. });
            self.core.handle(now, event);
            let mut confirmed = VoterSet::EMPTY;
            while let Some(action) = self.core.poll_action() {
                if let (Some(OperationKind::Confirm), Action::Ask { voter, .. }) =
                    (self.act(now, &action), action)
                {
                    confirmed.insert(voter);
                }
            }
            let is_renewal = !verifies
                && self.leading_term.is_some()
                && self.core.list().for_leases().is_quorum(confirmed);
            if is_renewal && self.renewals.sent(now.at) {
                self.metrics_sink.note(MetricEvent::RenewalFailed);
            }
            self.handle.report_jeopardy(now);
        }
    }

    fn begin_turn(&mut self, now: Now) {
        self.handle.stepped(now.at);
        if let Some(claim) = self.handle.claim()
            && !claim.holds(now.at)
            && self.last_turn.is_before(claim.hard)
        {
            let late_ms = whole_ms(now.at.leader_elapsed(claim.until));
            tracing::error!(election = %self.handle.candidate_info().election, term = claim.term, late_ms,
                "overrun: the leader was suspended or starved of CPU past the end of its lease");
            self.metrics_sink.note(MetricEvent::Overrun);
        }
        self.last_turn = now.at;
    }

    fn answered(&mut self, answered: &CompletedRequest) {
        let (id, Reply { response, received, .. }) = (answered.sent.id, &answered.reply);
        let event = Event::Response { id, received: *received, response: *response };
        // After a later list the voter has done and shown nothing, and the core asks again.
        if matches!(response, VoterResponse::LaterList(_))
            || self.voter_health.may_be_retired(answered, self.handle.candidate_info().voters.list())
        {
            return self.turn(event);
        }
        let now = clock::now();
        let renewed = self.voter_health.note(now, answered, &*self.metrics_sink);
        let voter = answered.sent.voter;
        self.voter_health.note_warnings(now, voter, self.in_flight.warnings(voter), &*self.metrics_sink);
        self.log_odd_voter(answered);
        self.log_hidden_sentinels(voter, now.at);
        self.note_release(answered);
        if let (Some(holder), VoterResponse::Granted { .. }) = (answered.sent.over, answered.reply.response) {
            self.predecessor.taken_over(holder, voter, answered.reply.received);
        }
        self.turn(event);
        // Before the holder shows: a job on another thread gives up at that, and says when to try again.
        self.report_wait(now.at);
        self.watch_voter(now, answered);
        self.watch_leader(now, answered, renewed);
    }

    fn work_stopped(&mut self, reason: EndReason) {
        self.note_work_stopped(clock::now(), reason);
        self.turn(Event::WorkStopped);
    }

    /// Whether work or a promise keeps the last leadership from being released.
    fn holds_release_back(&self) -> bool {
        !matches!(self.work_state, WorkState::Idle) || self.core.awaits_release()
    }

    fn on_notification(&mut self, notification: &Notification) {
        // A process that ends gets the notification of its own release. Polls would only delay the next election.
        if self.shutdown.is_some() && self.leading_term.is_none() {
            return;
        }
        let Some(voter) = self.handle.candidate_info().voters.index_of(&notification.voter) else { return };
        self.predecessor.notified(clock::now().at);
        self.turn(Event::ReleaseNotification { voter, released: notification.released });
    }

    /// Begins a quorum round if somebody waits for one.
    fn verify(&mut self) {
        if let Some(request) = self.rounds.begin(clock::now().at, self.timing.voter_timeout * 2) {
            self.turn(Event::Verify { request });
        }
    }
}
