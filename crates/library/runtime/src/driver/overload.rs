//! How a driver obeys admission control (`crate::admission`). With few elections, every event passes straight
//! through.
//!
//! A standby needs a permit for everything except shutting down. A leader needs one only to poll between two
//! renewals, and its renewals wait for their batch. A leader whose renewal would come too late is *shed*: it
//! postpones most events until a batch has room for it. Its work stops by the deadlines of its leadership, as
//! if the task hung.

use std::time::Duration;

use quorate_host::{clock, random};
use quorate_proto::{Cooldown, EndReason, Event, Moment, Now};

use super::Driver;
use super::admission_state::ShedState;
use super::inputs::WakeReason;
use super::schedule::NextWait;
use super::settings::TRY_LOCK_ROUND_TRIPS;
use crate::admission::RenewalSchedule;
use crate::control::DesiredState;
use crate::control::inbox::InboxReader;
use crate::report::metrics_sink::MetricEvent;
use crate::work::Work;

/// The longest time, in TTLs, for which overload may postpone a leader's events, such as a request to release
/// the lease.
const MAX_SHED_TTLS: u32 = 6;

impl<W: Work> Driver<W> {
    /// Starts the protocol core, or postpones the start until the candidate has an admission permit.
    pub(super) fn begin(&mut self, desired: DesiredState) {
        if !self.take_permit(clock::now().at) {
            return self.admission_state.postpone(WakeReason::DesiredStateChanged(desired));
        }
        self.apply_desired(desired);
        self.handle_wake(clock::now(), WakeReason::Timer);
        self.verify();
    }

    /// Handles an event, or keeps it until the candidate has an admission permit.
    pub(super) fn handle_or_postpone(&mut self, mut now: Now, woken: WakeReason) {
        if let WakeReason::Responded(completed) = &woken {
            self.admission_state.record_sample(completed, self.core.settings().timing.voter_timeout);
        }
        if self.can_wait(&woken, now.at) && !self.take_permit(now.at) {
            self.admission_state.postpone(woken);
            return self.reporter.handle.record_heartbeat(now.at);
        }
        if self.admission_state.was_shed {
            self.cool_down_after_shedding(now.at);
            now = clock::now();
        }
        let Some(permit_wait) = self.admission_state.stop_waiting() else {
            return self.handle_wake(now, woken);
        };
        if matches!(woken, WakeReason::PermitGranted) {
            let waited = now.at.leader_elapsed(permit_wait.since);
            self.debug_log.admitted(waited, self.leadership.is_leading(), &self.reporter);
        }
        for woken in permit_wait.into_events(woken) {
            self.handle_wake(clock::now(), woken);
        }
    }

    /// Asks for an admission permit. Returns `false` if the candidate has to wait for it.
    fn take_permit(&mut self, now: Moment) -> bool {
        if let Some(admission) = self.admission_state.request_permit(now) {
            self.debug_log.permit_wait(admission, self.leadership.is_leading(), &self.reporter);
        }
        !self.admission_state.is_waiting_for_permit()
    }

    fn can_wait(&self, woken: &WakeReason, now: Moment) -> bool {
        match woken {
            // The leader that polls for all leaders also checks the clocks for them, so its polls
            // must not wait.
            WakeReason::Timer => {
                !self.poll_duty.is_shared_poller() && self.polls_can_wait_until(now).is_some()
            }
            WakeReason::Responded(_) | WakeReason::Notified(_) | WakeReason::LockQueueChanged(_) => {
                self.is_idle_standby(now)
            }
            WakeReason::DesiredStateChanged(desired) => {
                let must_release = desired.dead_predecessor != self.desired.dead_predecessor;
                desired.campaign && !must_release && self.is_idle_standby(now)
            }
            WakeReason::PermitGranted
            | WakeReason::Recheck
            | WakeReason::WorkStopped(_)
            | WakeReason::Resign(_)
            | WakeReason::Shutdown => false,
        }
    }

    /// Whether the candidate only watches: it is not leading, in an attempt, finishing its last requests, or
    /// shutting down.
    fn is_idle_standby(&self, now: Moment) -> bool {
        !self.leadership.has_lease()
            && !self.core.is_electing()
            && !self.leadership.delays_release(&self.core)
            && self.shutdown.is_none()
            && !self.is_lingering(now)
    }

    /// Until when polls may wait for an admission permit. For a leader with running work, that is its next
    /// renewal. `None` if the candidate has to act on time.
    pub(super) fn polls_can_wait_until(&self, now: Moment) -> Option<Moment> {
        if self.is_idle_standby(now) {
            return Some(now.plus(self.timing().ttl));
        }
        if !self.leadership.is_steady() || !self.verify_rounds.is_idle() {
            return None;
        }
        let soft = self.reporter.handle.claim()?.soft;
        Some(self.core.next_renewal()?.earliest(soft)).filter(|&due| now.is_before(due))
    }

    /// Releases the admission permit once a quorum has responded, so that a voter that hangs does not keep
    /// it.
    ///
    /// While no quorum responds, the permit is kept until the requests time out. The silence may be due to
    /// this process's own load, and polls without a limit would keep that load up.
    pub(super) fn return_permit(&mut self) {
        if !self.admission_state.has_permit() || self.core.is_electing() || self.is_newly_started_try_lock() {
            return;
        }
        if !self.core.list().for_leases().can_block_quorum(self.in_flight.pending_voters()) {
            self.admission_state.return_permit();
        }
    }

    /// Whether the candidate is a try-lock that has just started. It keeps its admission permit between
    /// attempts, or it would spend its short time limit waiting for the next permit.
    fn is_newly_started_try_lock(&self) -> bool {
        let is_recent = |started| {
            clock::now().at.leader_elapsed(started) < self.timing().voter_timeout * TRY_LOCK_ROUND_TRIPS
        };
        self.reporter.is_try_lock()
            && !self.leadership.is_leading()
            && self.is_campaigning()
            && self.admission_state.started().is_some_and(is_recent)
    }

    /// Lets a leader with running work wait for `until` in the renewal queue. Any other candidate waits on
    /// its own timer.
    pub(super) fn schedule_renewal(&mut self, until: Moment, now: Moment) {
        self.admission_state
            .pacing
            .finish_if(|| !self.core.list().for_leases().can_block_quorum(self.in_flight.pending_voters()));
        match self.renewal_deadline(now) {
            Some(deadline) if until.is_before(deadline) => {
                let due =
                    RenewalSchedule { at: until, deadline, renew_interval: self.timing().renew_interval };
                self.admission_state.queue_renewal(due, now);
                self.admission_state.recheck_at = self.next_subscriber_event_at(now);
            }
            _ => self.admission_state.pacing.cancel(),
        }
    }

    /// The next soft or hard deadline, if this candidate is a leader that may wait in the renewal queue
    /// behind other leaders.
    fn renewal_deadline(&self, now: Moment) -> Option<Moment> {
        if !self.leadership.is_steady() || !self.verify_rounds.is_idle() || self.poll_duty.is_shared_poller()
        {
            return None;
        }
        // Most locks end before their first poll, so putting that poll in the renewal queue would be wasted.
        if self.reporter.is_library_lock()
            && self.attempts.has_begun_within(self.timing().observe_interval, now)
        {
            return None;
        }
        let claim = self.reporter.handle.claim()?;
        [claim.soft, claim.hard].into_iter().find(|&deadline| now.is_before(deadline))
    }

    /// When subscribers are due their next event: at the soft deadline, or else at the end of the validity.
    /// `None` without subscribers, because all other readers compare the deadlines with the clock.
    fn next_subscriber_event_at(&self, now: Moment) -> Option<Moment> {
        if !self.reporter.handle.is_watched() {
            return None;
        }
        let claim = self.reporter.handle.claim()?;
        Some(if claim.is_before_soft_deadline(now) { claim.soft } else { claim.until })
    }

    /// Returns the event to handle now, or `None` if the candidate only goes on waiting.
    ///
    /// A leader that is postponed because of overload loses no event: the inbox keeps the application's
    /// requests, and [`ShedState`] keeps any other event.
    pub(super) fn admit(
        &mut self,
        woken: WakeReason,
        wait: &NextWait,
        inbox: &InboxReader,
    ) -> Option<WakeReason> {
        let is_shed = self.admission_state.pacing.is_shed();
        let is_only_signal = matches!(woken, WakeReason::DesiredStateChanged(_) | WakeReason::Recheck);
        if is_shed && self.postpones_while_shed(&woken, wait) {
            if !is_only_signal && let Some(shed) = &mut self.admission_state.shed {
                shed.postponed.push(woken);
            }
            return None;
        }

        if let Some(shed) = self.admission_state.shed.take() {
            // Apply the desired state and resignations first, so that the candidate does not lead a paused
            // election.
            self.handle_owner_request(
                WakeReason::DesiredStateChanged(inbox.take_desired()),
                inbox.take_resignations(),
            );
            for postponed in shed.postponed {
                self.handle_or_postpone(clock::now(), postponed);
            }
            return Some(if is_only_signal { WakeReason::Timer } else { woken });
        }

        match woken {
            WakeReason::Recheck if is_shed => Some(WakeReason::Timer),
            WakeReason::Recheck => {
                self.report_passed_deadline();
                None
            }
            woken => Some(woken),
        }
    }

    /// Whether a leader whose renewal was postponed because of overload also postpones this event. A handover
    /// would take CPU time from renewals that can still succeed.
    fn postpones_while_shed(&mut self, woken: &WakeReason, wait: &NextWait) -> bool {
        // Only locks postpone a shutdown, which they get whenever their work has had to stop. An election is
        // shut down only when it is removed or the process exits.
        let defers_shutdown = self.reporter.is_library_lock();
        let can_wait = match woken {
            WakeReason::Shutdown => defers_shutdown,
            // Handle the response to a renewal at once, because it may still extend the lease.
            _ => !woken.is_confirm(),
        };

        let blocks_others = !self.in_flight.pending_voters().is_empty()
            || self.admission_state.has_permit()
            || self.admission_state.is_waiting_for_permit();
        if !can_wait || blocks_others {
            return false;
        }

        let now = self.report_passed_deadline();
        let ttl = self.timing().ttl;
        let begin = || {
            Box::new(ShedState {
                wait: *wait,
                limit: random_shedding_deadline(now.at, ttl),
                defers_shutdown,
                postponed: Vec::new(),
            })
        };
        let limit = self.admission_state.shed.get_or_insert_with(begin).limit;
        self.admission_state.was_shed = true;
        self.log_shedding(now.at);

        let handle = &self.reporter.handle;
        if !handle.holds(now.at) {
            self.poll_duty.record_resignation();
            // Report the expiry to subscribers now. The core will also end the leadership as lapsed before
            // its next event.
            if handle.is_watched() && self.leadership.withdraw(now, EndReason::Lapsed, &self.reporter) {
                self.reporter.count(MetricEvent::Overrun);
            }
        } else if self.poll_duty.has_to_poll() {
            return false;
        }

        self.admission_state.recheck_at = self.next_subscriber_event_at(now.at).or(Some(limit));
        now.at.is_before(limit)
    }

    /// Reports a passed soft deadline without running the core, which would renew ahead of other leaders.
    /// Returns the current time.
    fn report_passed_deadline(&mut self) -> Now {
        let now = clock::now();
        self.record_run(now.at, false);
        self.reporter.handle.record_heartbeat(now.at);
        self.reporter.handle.report_jeopardy(now);
        now
    }

    /// Keeps a candidate that lost its lease to overload from campaigning while renewals are still late.
    /// Winning the lease back would make another lease expire.
    fn cool_down_after_shedding(&mut self, now: Moment) {
        let renew_interval = self.timing().renew_interval;
        let load = self.admission_state.load();
        if load.has_shed_since(now.minus(renew_interval)) {
            self.log_shedding(now);
        }
        self.admission_state.was_shed = load.renewal_delay.is_some();
        if load.renewal_delay > Some(renew_interval / 2)
            && self.reporter.handle.claim().is_none_or(|claim| claim.is_past_hard_deadline(now))
            && !self.core.is_electing()
        {
            self.leadership.record_soft_deadline_missed();
            self.handle_event(Event::Resign { cooldown: Cooldown::For(renew_interval) });
        }
    }

    fn log_shedding(&self, now: Moment) {
        if self.reporter.voters.is_new(("load", "shedding"), now) {
            self.reporter.log_to_caller(|| {
                tracing::warn!(
                    "short of processor time: letting some leases lapse to keep the others; give this process more CPU, or use \
                     a longer TTL"
                );
            });
        }
    }
}

/// Until when overload may postpone a leader's events. The time is random, because hundreds of leaders are
/// postponed together.
fn random_shedding_deadline(now: Moment, ttl: Duration) -> Moment {
    let spread = ttl * (MAX_SHED_TTLS - 1);
    now.plus(ttl + Duration::from_nanos_u128(u128::from(random::expect_u64()) % spread.as_nanos()))
}
