//! The election's task: passes responses, notifications, commands and time to the core, and carries out its
//! actions.
//!
//! [`Driver`] only connects its parts, in three steps that [`event_loop`] repeats:
//!
//! 1. [`schedule`]: when to wake, and whether the task is over.
//! 2. [`inputs`]: turns what woke the task into events for the core.
//! 3. [`actions`]: hands each action of the core to the part that carries it out.
//!
//! [`overload`] delays events in a process with thousands of elections. Skip it to follow a single election:
//! without load, `AdmissionState::wait` is a timer, `admit` returns its event, and `handle_or_postpone` calls
//! [`Driver::handle_wake`].
//!
//! Each other module is one part. A part owns its state, may read the core, and reports through the
//! [`Reporter`]. The parts that only report are in [`diagnostics`].

mod actions;
mod admission_state;
mod attempts;
mod diagnostics;
mod event_loop;
mod follow_ups;
mod inputs;
mod leadership;
mod linger;
mod lock_queue;
mod overload;
mod pacing;
mod release;
mod schedule;
pub(crate) mod settings;
mod shared_pollers;
mod shutdown;
mod wake_filter;

use std::sync::Arc;

use quorate_host::{clock, random};
use quorate_proto::{Candidate, Event, Moment, Now, Timing, VoterSet, VoterView, whole_ms};
use tokio::sync::watch;

pub(super) use self::admission_state::AdmissionState;
use self::attempts::Attempts;
use self::diagnostics::debug_log::DebugLog;
use self::diagnostics::inertness::ReportedInertReasons;
use self::diagnostics::loop_delay::{LoopDelay, MIN_STALL};
use self::diagnostics::predecessor::Predecessor;
use self::diagnostics::quorum_log::QuorumLog;
use self::diagnostics::reporter::Reporter;
use self::diagnostics::wait_report::WaitReport;
pub(super) use self::event_loop::{EventLoop, run};
use self::follow_ups::{FollowUp, FollowUps};
use self::leadership::Leadership;
use self::linger::Linger;
pub(super) use self::lock_queue::LockQueueing;
use self::release::PendingRelease;
use self::settings::{ElectionSettings, LockLog};
use self::shared_pollers::PollDuty;
pub(super) use self::shared_pollers::SharedPollers;
use self::shutdown::Shutdown;
use crate::control::verify::VerifyRounds;
use crate::control::{DesiredState, ElectionProgress};
use crate::report::metrics_sink::{MetricEvent, MetricsSink};
use crate::state::handle::DriverHandle;
use crate::voters::health_log::VoterHealth;
use crate::voters::pauses::Pauses;
use crate::voters::scoped_voter::ScopedVoter;
use crate::voters::send::InFlight;
use crate::work::Work;

/// The most events that one call of `handle_event` passes to the protocol core, including follow-up events.
/// The core needs two.
const MAX_STEPS_PER_EVENT: usize = 16;

/// The parts of a driver that exist before its task runs.
pub(crate) struct TaskInputs {
    pub(crate) handle: DriverHandle,
    pub(crate) progress: watch::Sender<ElectionProgress>,
    /// The id by which other processes that share a set of elections recognize this candidate.
    pub(crate) member: Option<u64>,
    pub(crate) lock_log: Option<LockLog>,
    pub(crate) queueing: LockQueueing,
    pub(crate) pauses: Box<dyn Pauses>,
    pub(crate) admission_state: AdmissionState,
    pub(crate) shared_pollers: SharedPollers,
    pub(crate) verify_rounds: VerifyRounds,
}

/// The state of one election's task. A process may have thousands of drivers, so state that is seldom needed
/// is boxed.
struct Driver<W> {
    // The core, and what goes in and out of it.
    core: Candidate,
    follow_ups: FollowUps,
    in_flight: InFlight,
    admission_state: AdmissionState,
    poll_duty: PollDuty,
    last_event_at: Moment,

    // What the code that started the candidate has asked for.
    /// The desired state that was last applied to the core.
    desired: DesiredState,
    verify_rounds: VerifyRounds,
    shutdown: Option<Box<Shutdown>>,

    // The stages of a campaign.
    queueing: LockQueueing,
    attempts: Attempts,
    leadership: Leadership<W>,
    /// The latest release of a lease. Kept until its result is logged, or longer if it is retried at a voter
    /// that missed it.
    releasing: Option<Box<PendingRelease>>,
    linger: Linger,

    // State for logs, metrics and the status. No decision of the protocol core depends on these fields.
    reporter: Reporter,
    predecessor: Predecessor,
    loop_delay: LoopDelay,
    inertness: ReportedInertReasons,
    waits: WaitReport,
    quorum_log: QuorumLog,
    debug_log: DebugLog,
}

impl<W: Work> Driver<W> {
    fn new(
        core: Candidate,
        settings: &ElectionSettings,
        inputs: TaskInputs,
        voters: Arc<[ScopedVoter]>,
        work: W,
        metrics_sink: Arc<dyn MetricsSink>,
    ) -> Result<Self, random::Error> {
        let TaskInputs {
            handle,
            progress,
            member,
            lock_log,
            queueing,
            pauses,
            admission_state,
            shared_pollers,
            verify_rounds,
        } = inputs;

        let ElectionSettings { candidate_info, timing, drain_timeout, .. } = settings;
        let voter_health = VoterHealth::new(candidate_info, voters.iter().map(|one| one.voter.log()));
        let now = clock::now().at;
        Ok(Self {
            core,
            follow_ups: FollowUps::default(),
            in_flight: InFlight::new(voters, timing, pauses)?,
            admission_state,
            poll_duty: PollDuty::new(shared_pollers),
            last_event_at: now,
            desired: DesiredState::INITIAL,
            verify_rounds,
            shutdown: None,
            queueing,
            attempts: Attempts::new(member),
            leadership: Leadership::new(work, timing.ttl, *drain_timeout),
            releasing: None,
            linger: Linger::default(),
            reporter: Reporter::new(handle, voter_health, metrics_sink, progress, lock_log),
            predecessor: Predecessor::new(Arc::clone(&candidate_info.voters), timing.ttl),
            loop_delay: LoopDelay::new(now),
            inertness: ReportedInertReasons::default(),
            waits: WaitReport::default(),
            quorum_log: QuorumLog::default(),
            debug_log: DebugLog::default(),
        })
    }

    fn timing(&self) -> &Timing {
        &self.core.settings().timing
    }

    /// Reads the clocks, passes the event to the core, carries out the actions, and handles the events that
    /// these cause.
    fn handle_event(&mut self, event: Event) {
        self.handle_event_at(clock::now(), event);
    }

    /// Like [`Self::handle_event`], with clocks that were read after the event happened and after the last
    /// turn.
    fn handle_event_at(&mut self, mut now: Now, event: Event) {
        if self.follow_ups.is_empty() {
            self.step_at_new_time(now, event);
        } else {
            self.follow_ups.push(FollowUp::Postponed(Box::new(event)));
            self.begin_step(now);
        }
        for _ in 1..MAX_STEPS_PER_EVENT {
            let Some(follow_up) = self.follow_ups.pop() else { return };
            if follow_up.is_immediate() {
                self.step(now, follow_up.into());
            } else {
                now = clock::now();
                self.step_at_new_time(now, follow_up.into());
            }
        }
    }

    /// Passes one event to the core, and checks the leadership's deadlines against the new reading of the
    /// clocks.
    fn step_at_new_time(&mut self, now: Now, event: Event) {
        self.begin_step(now);
        self.step(now, event);
        self.reporter.handle.report_jeopardy(now);
    }

    /// Records that the task is alive, and reports an overrun if the task has slept past the end of its
    /// lease.
    fn begin_step(&mut self, now: Now) {
        self.record_run(now.at, false);
        self.reporter.handle.record_heartbeat(now.at);
        if let Some(claim) = self.reporter.handle.claim()
            && !claim.holds(now.at)
            && self.last_event_at.is_before(claim.hard)
        {
            let late_ms = whole_ms(now.at.leader_elapsed(claim.until));
            tracing::error!(election = %self.reporter.election(), term = claim.term, late_ms,
                "overrun: the leader was suspended or starved of CPU past the end of its lease");
            self.reporter.count(MetricEvent::Overrun);
        }
        self.last_event_at = now.at;
    }

    /// Reports how late the task runs at `now`, and records the cause of a renewal that is overdue.
    fn record_run(&mut self, now: Moment, is_after_timer: bool) {
        let delay = self.loop_delay.record_run(now);
        if is_after_timer || delay >= MIN_STALL {
            self.reporter.count(MetricEvent::LoopDelay(delay));
        }
        let timing = &self.core.settings().timing;
        self.leadership.evidence.record_delay(delay, timing);

        if self.leadership.is_leading() {
            let names = self.reporter.handle.candidate_info().voters.names();
            self.leadership.evidence.judge_if_overdue(now, timing, names);
        }
    }

    /// Passes one event to the core, and carries out its actions.
    fn step(&mut self, now: Now, event: Event) {
        let verifies = matches!(event, Event::Verify { .. });
        if self.reporter.is_debug_enabled() {
            self.debug_log.event(&event, &self.reporter);
            self.core
                .handle_traced(now, event, &mut |decision| self.debug_log.decision(decision, &self.reporter));
        } else {
            self.core.handle(now, event);
        }
        let mut confirms_sent_to = VoterSet::EMPTY;
        while let Some(action) = self.core.poll_action() {
            self.execute_action(now, &action, &mut confirms_sent_to);
        }
        self.leadership.evidence.record_confirms_sent(confirms_sent_to);
        if !verifies
            && !confirms_sent_to.is_empty()
            && self.core.list().for_leases().is_quorum(confirms_sent_to)
        {
            self.leadership.record_renewal_sent(now.at, &self.reporter);
            self.poll_duty.record_renewal();
        }
    }
}

/// What the core knows about each configured voter.
fn voter_views(core: &Candidate) -> impl Iterator<Item = VoterView> {
    (0..core.settings().voters.all().len()).map(|voter| core.voter(voter))
}
