//! The polls of one voter: which are under way, when the next is due, and how the last ones ended.

use std::time::Duration;

use crate::time::Moment;

/// The most concurrent polls of one voter: the regular poll, and one poll for a notification that arrived
/// meanwhile.
const MAX_IN_FLIGHT: usize = 2;
/// The most polls of one voter that notifications may cause between two regular polls, so that a client that
/// publishes notifications cannot cause endless polls. A race for a released lease takes a handful.
const MAX_NOTIFIED_POLLS: u8 = 16;
/// How many round-trip times are kept. The shortest counts as the usual time, because load may have inflated
/// the others.
const MAX_ROUND_TRIPS: usize = 4;

/// A series of consecutive polls in which the voter was silent, or had no term floor after losing its data.
#[derive(Clone, Copy, Debug)]
struct UnavailablePeriod {
    /// When the first poll of the series was sent.
    first: Moment,
    /// When the latest poll of the series was sent.
    last: Moment,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum LastPollOutcome {
    #[default]
    NotYetPolled,
    Reachable,
    /// The last poll ended without an observation.
    Failed,
}

#[derive(Debug, Default)]
pub(in crate::candidate) struct Polls {
    /// When the polls under way were sent.
    in_flight: Vec<Moment>,
    /// When the last poll was sent, answered or not.
    last_sent: Option<Moment>,
    /// When the last *answered* poll was sent.
    responded: Option<Moment>,
    last_outcome: LastPollOutcome,
    unavailable_period: Option<UnavailablePeriod>,
    /// When an attempt failed, or this voter refused a grant; older observations are outdated.
    invalidated_at: Option<Moment>,
    /// When to poll outside the regular rounds.
    due: Option<Moment>,
    /// Whether the poll at `due` serves only to measure the round trip.
    is_round_trip_probe: bool,
    /// Whether a poll waits to be sent, because too many polls were in flight when it was due.
    is_queued: bool,
    /// How many polls notifications have caused since the last round.
    notified_poll_count: u8,
    /// The round-trip times of the last answered polls, the newest first.
    round_trips: Option<[Duration; MAX_ROUND_TRIPS]>,
}

impl Polls {
    /// Whether the last poll that ended was answered.
    pub fn is_reachable(&self) -> bool {
        self.last_outcome == LastPollOutcome::Reachable
    }

    /// Whether no poll has ended yet.
    pub fn awaits_first_poll(&self) -> bool {
        self.last_outcome == LastPollOutcome::NotYetPolled
    }

    pub fn last_sent(&self) -> Option<Moment> {
        self.last_sent
    }

    /// When the last answered poll was sent.
    pub fn responded(&self) -> Option<Moment> {
        self.responded
    }

    /// Whether the last answered poll was certainly sent after `instant`.
    pub fn has_response_after(&self, instant: Moment) -> bool {
        self.responded.is_some_and(|sent| instant.is_before(sent))
    }

    /// Whether the last answered poll may have been sent at or after `instant`.
    pub fn has_response_since(&self, instant: Moment) -> bool {
        self.responded.is_some_and(|sent| !sent.is_before(instant))
    }

    /// Whether the last observation was requested after this candidate's last failed attempt, or this voter's
    /// last refusal. An older observation shows the record from before another candidate took the voter.
    pub fn is_up_to_date(&self) -> bool {
        self.invalidated_at.is_none_or(|invalidated_at| self.has_response_since(invalidated_at))
    }

    /// Since when the voter has been silent, or without a term floor after losing its data.
    pub fn silent_since(&self) -> Option<Moment> {
        self.unavailable_period.map(|silence| silence.first)
    }

    pub fn due(&self) -> Option<Moment> {
        self.due
    }

    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    pub fn is_in_flight(&self, sent: Moment) -> bool {
        self.in_flight.contains(&sent)
    }

    pub fn is_within_in_flight_limit(&self) -> bool {
        self.in_flight.len() <= MAX_IN_FLIGHT
    }

    pub(super) fn is_queued(&self) -> bool {
        self.is_queued
    }

    pub fn last_round_trip(&self) -> Option<Duration> {
        self.round_trips.map(|round_trips| round_trips[0])
    }

    /// The quickest of the last round trips.
    pub fn usual_round_trip(&self) -> Option<Duration> {
        self.round_trips.and_then(|round_trips| round_trips.into_iter().min())
    }

    /// Whether the last poll has failed, or one of the last round trips took at least `timeout`.
    pub(super) fn has_failed_or_exceeded(&self, timeout: Duration) -> bool {
        self.last_outcome == LastPollOutcome::Failed
            || self.round_trips.iter().flatten().any(|&took| took >= timeout)
    }

    /// Schedules a poll at `due` at the latest.
    pub fn schedule(&mut self, due: Moment) {
        self.reschedule(self.due.map_or(due, |earlier| earlier.earliest(due)));
    }

    /// Schedules a poll at `due`, replacing any poll that was scheduled before.
    pub fn reschedule(&mut self, due: Moment) {
        self.due = Some(due);
        self.is_round_trip_probe = false;
    }

    pub fn unschedule(&mut self) {
        self.due = None;
    }

    /// Marks the results of all polls sent before `now` as outdated.
    pub fn invalidate(&mut self, now: Moment) {
        self.invalidated_at = Some(now);
    }

    /// Treats all earlier polls as unanswered, and schedules a new poll.
    pub(super) fn start_over(&mut self, now: Moment) {
        self.responded = None;
        self.invalidate(now);
        self.schedule(now);
    }

    /// Counts a poll that a release notification causes. Returns `false` if the limit for this round has been
    /// reached.
    pub fn try_count_notified_poll(&mut self) -> bool {
        let is_admitted = self.notified_poll_count < MAX_NOTIFIED_POLLS;
        self.notified_poll_count += u8::from(is_admitted);
        is_admitted
    }

    /// Begins a poll, or queues it if too many polls are in flight. Returns `true` if the caller is to send
    /// the poll now.
    ///
    /// A gap of more than `max_gap` between polls restarts the voter's period of silence, because this
    /// process was suspended, not the voter.
    pub fn begin(&mut self, now: Moment, max_gap: Duration) -> bool {
        if self.in_flight.len() >= MAX_IN_FLIGHT {
            self.is_queued = true;
            return false;
        }
        let goes_on = |silence: &UnavailablePeriod| now.observer_elapsed(silence.last) <= max_gap;
        let first = self.unavailable_period.filter(goes_on).map_or(now, |silence| silence.first);
        self.unavailable_period = Some(UnavailablePeriod { first, last: now });
        self.last_sent = Some(now);
        self.in_flight.push(now);
        true
    }

    /// Ends the poll that was sent at `sent`, whatever it has shown.
    pub fn end(&mut self, now: Moment, sent: Moment) {
        self.in_flight.retain(|&other| other != sent);
        if self.in_flight.is_empty() {
            self.in_flight = Vec::new();
        }
        if std::mem::take(&mut self.is_queued) {
            self.reschedule(now);
        }
    }

    /// Abandons the polls that were sent at or before `overdue`. Returns `true` if the voter has failed: a
    /// poll was abandoned, and no later poll was answered.
    pub(super) fn begin_round(&mut self, overdue: Moment) -> bool {
        self.notified_poll_count = 0;
        let mut has_failed = false;
        while let Some(sent) = self.in_flight.first().copied().filter(|sent| sent.is_at_or_before(overdue)) {
            self.in_flight.remove(0);
            has_failed |= !self.has_response_after(sent);
        }
        has_failed
    }

    /// Records that the voter responded to the poll sent at `sent`, with or without an observation.
    pub(super) fn record_response(&mut self, sent: Moment) {
        self.responded = Some(sent);
    }

    pub(super) fn record_failure(&mut self) {
        self.last_outcome = LastPollOutcome::Failed;
    }

    pub(super) fn record_reachable(&mut self, round_trip: Duration) {
        self.last_outcome = LastPollOutcome::Reachable;
        self.record_round_trip(round_trip);
    }

    /// Records that the voter has responded with a term floor, which resets `silent_since`.
    pub fn record_available(&mut self) {
        self.unavailable_period = None;
    }

    pub(super) fn schedule_round_trip_probe(&mut self, due: Moment) {
        let is_already_scheduled = self.due.is_some();
        self.schedule(due);
        self.is_round_trip_probe = !is_already_scheduled;
    }

    /// Cancels a poll that would only measure the round trip, and records the round trip of an answered grant
    /// or confirm instead.
    pub(super) fn cancel_round_trip_probe(&mut self, round_trip: Duration) {
        if std::mem::take(&mut self.is_round_trip_probe) && self.due.take().is_some() {
            self.record_round_trip(round_trip);
        }
    }

    fn record_round_trip(&mut self, took: Duration) {
        let round_trips = self.round_trips.get_or_insert([took; MAX_ROUND_TRIPS]);
        round_trips.rotate_right(1);
        round_trips[0] = took;
    }
}
