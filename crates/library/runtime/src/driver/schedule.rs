//! What happens between two turns: when to wake, whether an event needs a permit, and whether the task is over.
//!
//! A standby needs a permit (`crate::admission`) for everything but its end. A leader needs one only to poll between two
//! renewals. Its alarms are paced instead.

use std::time::Duration;

use quorate_host::alarm::{self, Cutoff, Unfinished};
use quorate_host::clock;
use quorate_proto::{Event, Moment, Now, Timing};

use super::inputs::WakeReason;
use super::lock_queue::Interest;
use super::reporter::Obstacles;
use super::wait_report::cannot_succeed;
use super::{Driver, shedding};
use crate::REQUESTS_OF_ONE_TRY;
use crate::control::DesiredState;
use crate::metrics_sink::OperationKind;
use crate::port::Work;

/// The loop turns at least this often within a ttl.
const TURNS_PER_TTL: u32 = 4;

/// How long an attempt to be elected waits for responses without sleeping: a sleeping processor may take as long to
/// wake up as the response took to arrive (ADR 0013). On a local network an election is over by then.
const MAX_SPIN_TIME: Duration = Duration::from_millis(2);

/// The longest time between two comparisons of a sleeper's clock with the voters'. In a longer one, clocks whose rates differ
/// as much as they may would look as if one had stood.
const MAX_SLEEP: Duration = Duration::from_secs(10);

/// How the task waits for its next event.
#[derive(Clone, Copy)]
pub(super) struct NextWait {
    pub(super) from: Moment,
    pub(super) until: Moment,
    /// Set if it may wake later than `until`, behind other leaders.
    pub(super) cutoff: Option<Cutoff>,
    /// When it has to wake meanwhile, without losing its place.
    pub(super) deadline: Option<Moment>,
    /// A response is expected so soon that sleeping would delay it.
    pub(super) is_urgent: bool,
}

impl<W: Work> Driver<W> {
    /// The first turn.
    pub(super) fn begin(&mut self, desired: DesiredState) {
        if !self.take_permit(clock::now().at) {
            return self.admitted.keep(WakeReason::Desired(desired));
        }
        self.apply_desired(desired);
        self.handle_wake(clock::now(), WakeReason::Timer);
        self.verify();
    }

    /// Handles an event, or keeps it until there is a permit.
    pub(super) fn handle_or_keep(&mut self, mut now: Now, woken: WakeReason) {
        if let WakeReason::Responded(completed) = &woken {
            self.admitted.record_sample(completed, self.core.settings().timing.voter_timeout);
        }
        if self.can_wait(&woken, now.at) && !self.take_permit(now.at) {
            self.admitted.keep(woken);
            return self.reporter.handle.stepped(now.at);
        }
        if let Some(cooldown) = self.admitted.shedding.cooldown(self.timing().renew_interval)
            && self.reporter.handle.claim().is_none_or(|claim| claim.is_past_hard(now.at))
            && !self.core.is_electing()
        {
            self.leadership.record_ran_out();
            self.turn(Event::Resign { cooldown });
            now = clock::now();
        }
        let Some(held_back) = self.admitted.stop_waiting() else { return self.handle_wake(now, woken) };
        if matches!(woken, WakeReason::Permitted) {
            let waited = now.at.leader_elapsed(held_back.since);
            self.debug_log.admitted(waited, self.leadership.is_leading(), &self.reporter);
        }
        for woken in held_back.into_events(woken) {
            self.handle_wake(clock::now(), woken);
        }
    }

    /// Returns `false` if the candidate has to wait for its permit.
    fn take_permit(&mut self, now: Moment) -> bool {
        if let Some(admission) = self.admitted.ask_for_permit(now) {
            self.debug_log.held_back(admission, self.leadership.is_leading(), &self.reporter);
        }
        !self.admitted.is_held_back()
    }

    fn can_wait(&self, woken: &WakeReason, now: Moment) -> bool {
        match woken {
            // The lookout checks the clocks for all.
            WakeReason::Timer => !self.poll_duty.is_lookout() && self.polls_can_wait_until(now).is_some(),
            WakeReason::Responded(_) | WakeReason::Notified(_) | WakeReason::Turn(_) => {
                self.is_plain_standby(now)
            }
            WakeReason::Desired(desired) => desired.campaign && self.is_plain_standby(now),
            WakeReason::Permitted
            | WakeReason::WorkStopped(_)
            | WakeReason::Resign(_)
            | WakeReason::Shutdown => false,
        }
    }

    /// Whether it has no ballot and is not ending.
    fn is_plain_standby(&self, now: Moment) -> bool {
        !self.leadership.has_lease()
            && !self.core.is_electing()
            && !self.leadership.holds_release_back(&self.core)
            && self.shutdown.is_none()
            && !self.is_lingering(now)
    }

    fn is_lingering(&self, now: Moment) -> bool {
        self.linger.is_waiting(now, &self.core, &self.in_flight)
    }

    /// For a leader that only works, its next renewal. `None` if the candidate has to act in time.
    fn polls_can_wait_until(&self, now: Moment) -> Option<Moment> {
        if self.is_plain_standby(now) {
            return Some(now.plus(self.timing().ttl));
        }
        if !self.leadership.is_steady() || !self.rounds.is_idle() {
            return None;
        }
        let soft = self.reporter.handle.claim()?.soft;
        Some(self.core.next_renewal()?.earliest(soft)).filter(|&due| now.is_before(due))
    }

    /// Finishes what the last turn has begun, and reports its result. Returns `None` when the task is over.
    fn prepare_wait(&mut self) -> Option<NextWait> {
        if !self.admitted.is_held_back() {
            self.settle_release();
            self.keep_place_in_queue();
            self.return_permit();
        }
        let now = clock::now().at;
        self.report_obstacles(now);
        if self.is_over(now) {
            return None;
        }
        self.finish_paced_turn();
        let until = self.next_wake(now);
        Some(self.wait_until(until, now))
    }

    fn wait_until(&self, until: Moment, now: Moment) -> NextWait {
        let paced_until = self.paced_until(now).filter(|&deadline| until.is_before(deadline));
        let cutoff = paced_until.map(|deadline| shedding::cutoff(until, deadline, self.timing()));
        let deadline = cutoff.and_then(|_| shedding::watched_deadline(now, &self.reporter));
        NextWait { from: now, until, cutoff, deadline, is_urgent: self.is_racing(now) }
    }

    /// As [`Self::prepare_wait`]. But until its last confirm has come, a sleeper only goes on waiting for its next renewal.
    pub(super) fn next_wait(&mut self, before_confirm: Option<NextWait>) -> Option<NextWait> {
        let Some(before) = before_confirm else { return self.prepare_wait() };
        let is_unchanged = self.poll_duty.is_asleep()
            && self.leadership.is_steady()
            && !self.admitted.has_permit()
            && self.in_flight.open(OperationKind::Confirm) > 0
            && self.core.next_renewal() == Some(before.until);
        if !is_unchanged {
            return self.prepare_wait();
        }
        self.finish_paced_turn();
        Some(self.wait_until(before.until, self.last_turn))
    }

    fn finish_paced_turn(&mut self) {
        self.admitted.unfinished.take_if(|_| !self.core.list().for_leases().blocks(self.in_flight.asked()));
    }

    fn paced_until(&self, now: Moment) -> Option<Moment> {
        if !self.leadership.is_steady() || !self.rounds.is_idle() || self.poll_duty.is_lookout() {
            return None;
        }
        // Most locks end before that.
        if self.reporter.is_library_lock()
            && self.attempts.has_begun_within(self.timing().observe_interval, now)
        {
            return None;
        }
        let claim = self.reporter.handle.claim()?;
        [claim.soft, claim.hard].into_iter().find(|&deadline| now.is_before(deadline))
    }

    /// While leaders are late, they need the time that standbys and new locks would take.
    pub(super) fn begin_paced_turn(&mut self, unfinished: Unfinished, wait: &NextWait) {
        self.admitted.unfinished = Some(unfinished);
        let now = clock::now().at;
        if let Some(cutoff) = wait.cutoff {
            self.admitted.shedding.record_turn(now, cutoff, &self.reporter);
        }
        if now.observer_elapsed(wait.until) > self.timing().renew_interval / 2 {
            self.admitted.make_way_for_renewals();
        }
    }

    /// Whether it can leave all events for later: others wait neither for its requests nor for its permit.
    pub(super) fn can_stand_aside(&self, wait: &NextWait) -> bool {
        wait.cutoff.is_some_and(|cutoff| cutoff.boot_ns <= clock::now().at.boot_ns())
            && self.in_flight.asked().is_empty()
            && !self.admitted.has_permit()
            && !self.admitted.is_held_back()
    }

    /// Reports the release of the last leadership to the owner once it has ended at every voter.
    fn settle_release(&mut self) {
        if self.in_flight.open(OperationKind::Release) == 0
            && let Some(term) = self.leadership.take_unsettled(&self.core)
        {
            self.log_release();
            self.reporter.publish_settled(term);
        }
    }

    fn log_release(&mut self) {
        if let Some(releasing) = &mut self.releasing {
            releasing.log_result(&self.reporter);
        }
        self.releasing.take_if(|releasing| !releasing.is_repeated());
    }

    fn keep_place_in_queue(&mut self) {
        let interest = if self.leadership.is_leading() {
            Interest::Holds
        } else if self.is_campaigning() && self.leadership.is_work_idle() {
            Interest::Wants
        } else {
            Interest::None
        };
        if let Some(event) = self.queueing.keep_place(interest, &self.core, &self.reporter) {
            self.turn(event);
        }
    }

    fn is_campaigning(&self) -> bool {
        self.desired.campaign && self.shutdown.is_none()
    }

    /// Releases the permit once a quorum has responded, so that a voter that hangs does not keep it.
    ///
    /// While no quorum responds, the permit is kept until the requests time out. The silence may be due to this process's
    /// own load, and polls without a limit would keep that load up.
    fn return_permit(&mut self) {
        if !self.admitted.has_permit() || self.core.is_electing() || self.is_in_single_try() {
            return;
        }
        if !self.core.list().for_leases().blocks(self.in_flight.asked()) {
            self.admitted.return_permit();
        }
    }

    /// A single try keeps its permit between its attempts, or its time would pass in the queue.
    fn is_in_single_try(&self) -> bool {
        let is_recent = |started| {
            clock::now().at.leader_elapsed(started) < self.timing().voter_timeout * REQUESTS_OF_ONE_TRY
        };
        self.reporter.is_one_try()
            && !self.leadership.is_leading()
            && self.is_campaigning()
            && self.admitted.started().is_some_and(is_recent)
    }

    /// Reports to the owner and the log what keeps this candidate from being elected.
    fn report_obstacles(&mut self, now: Moment) {
        let is_leading = self.leadership.is_leading();
        let wait_estimate = self.waits.publish(now, &self.core, &self.reporter);
        match &wait_estimate {
            Some(wait_estimate) => {
                self.debug_log.wait(wait_estimate, &self.reporter);
                self.waits.log(now, wait_estimate, self.desired.campaign, &self.core, &self.reporter);
            }
            None if is_leading => self.waits.forget_logged(),
            None => {}
        }
        let has_waiting_caller = self.core.settings().policy.has_waiting_caller();
        let obstacles = Obstacles {
            is_taken: !is_leading && self.reporter.handle.is_taken(),
            is_queued: self.queueing.has_met_others(),
            cannot_succeed: wait_estimate
                .is_some_and(|wait_estimate| cannot_succeed(&wait_estimate, self.timing())),
            is_outvoted: self.inertness.has_mismatch() && self.core.is_outvoted(),
            is_trying: has_waiting_caller && self.desired.campaign || self.is_lingering(now),
        };
        self.reporter.publish_obstacles(obstacles);
    }

    /// Whether the process is ending, and nothing is left to do or to wait for.
    fn is_over(&mut self, now: Moment) -> bool {
        let Some(shutdown) = &mut self.shutdown else { return false };
        if shutdown.gives_up(now, &self.reporter) {
            return true;
        }
        if self.leadership.is_leading() || self.leadership.holds_release_back(&self.core) {
            // A stuck gate must not keep the process from ending, once the lease has expired.
            return !self.leadership.is_leading() && self.reporter.handle.work().is_stuck();
        }
        if self.in_flight.open(OperationKind::Release) > 0 {
            // Each ends with its timeout, unless it waits behind thousands that the voter is answering.
            shutdown.record_release_sent();
            return false;
        }
        let Some(deadline) = shutdown.release_deadline(now, &self.core.settings().timing) else {
            // No caller waits for the task of a library's lock, so its marks may take a whole voter timeout.
            let is_marking = self.reporter.is_library_lock() && self.core.is_leaving_marks();
            return !self.is_lingering(now) && !is_marking;
        };
        let is_late = !now.is_before(deadline);
        if is_late {
            self.log_release();
        }
        is_late
    }

    /// When the core needs its next step.
    fn next_step(&mut self) -> Option<Moment> {
        let Timing { observe_interval, renew_interval, .. } = *self.timing();
        let may_sleep = self.leadership.is_steady() && renew_interval <= MAX_SLEEP;
        let settled_until = may_sleep.then(|| self.core.settled_until()).flatten();
        // A throttled process reads responses late, so voters seem silent. To wake all sleepers would cost it its leases.
        if self.poll_duty.is_lookout() && may_sleep && settled_until.is_none() && alarm::backlog().is_some() {
            return self.core.poll_timeout();
        }
        if self.poll_duty.update(settled_until.is_some(), observe_interval) {
            settled_until
        } else {
            self.core.poll_timeout()
        }
    }

    fn next_wake(&mut self, now: Moment) -> Moment {
        let next_step = self.next_step();
        let heartbeat = now.plus(self.timing().ttl / TURNS_PER_TTL);
        if self.admitted.is_held_back() {
            return self.polls_can_wait_until(now).map_or(now, |due| due.earliest(heartbeat));
        }
        let claim = self.reporter.handle.claim();
        let ours = claim.iter().flat_map(|claim| [claim.soft, claim.hard]).filter(|&at| now.is_before(at));
        let ending = self.shutdown.as_ref().map(|shutdown| shutdown.next_deadline());
        let linger = self.linger.deadline().filter(|_| self.is_lingering(now));
        ours.chain(next_step).chain(ending).chain(linger).fold(heartbeat, Moment::earliest)
    }

    /// Whether an attempt to be elected has begun less than [`MAX_SPIN_TIME`] ago, and a quorum may respond in that time.
    fn is_racing(&self, now: Moment) -> bool {
        self.core.is_electing()
            && self.attempts.has_begun_within(MAX_SPIN_TIME, now)
            && self.core.list().for_leases().is_quorum(self.core.voters_within(MAX_SPIN_TIME))
    }
}
