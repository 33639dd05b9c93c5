//! What is known of one voter.

use std::time::Duration;

use super::clock_check::CLOCK_TRIP;
use super::inert::OddVoter;
use super::marking::LastMark;
use super::notifications::NotifiedRelease;
use crate::event::VoterIndex;
use crate::record::{HighWater, Instance, Memory, Observation, RecordLocation, ServerUse, Standing};
use crate::time::Moment;

/// How many round trips are kept. The quickest counts as the usual one, because others may have met a busy moment.
const ROUND_TRIPS_KEPT: usize = 4;

/// One version of a voter's record, being watched.
#[derive(Clone, Copy, Debug)]
pub(super) struct WatchedRecord {
    pub(super) observation: Observation,
    /// When the first reply that showed this version was received.
    pub(super) since: Moment,
    /// Since when this version has stayed unchanged; earlier than `since` if a mark of this host proves that.
    pub(super) unchanged_since: Moment,
    /// The voter has a mark of this host for this version.
    pub(super) is_marked: bool,
    /// When it will have stayed unchanged for O of the ttl in the record, and for 2·O. If the servers' clocks are trusted,
    /// the first is when the lease key expires.
    pub(super) waited: [Moment; 2],
}

impl WatchedRecord {
    pub(super) fn has_stayed_unchanged(&self, now: Moment) -> bool {
        self.waited[0].is_at_or_before(now)
    }

    pub(super) fn has_stayed_unchanged_twice_as_long(&self, now: Moment) -> bool {
        self.waited[1].is_at_or_before(now)
    }

    pub(super) fn is_held(&self) -> bool {
        self.observation.standing == Standing::Member && !self.observation.seen.released
    }
}

/// One incarnation of a voter's memory: it lasts until the voter loses its data.
#[derive(Clone, Copy, Debug)]
pub(super) struct Incarnation {
    pub(super) instance: Instance,
    /// When the first reply of it was received.
    pub(super) since: Moment,
    /// The time that candidates have counted for the memory, as the voter shows it.
    pub(super) waited: Duration,
    /// When `waited` was first received with this value.
    pub(super) waited_since: Moment,
    /// Whether the server had granted nothing before this memory began; `None`: not asked yet.
    pub(super) server_use: Option<ServerUse>,
}

impl Incarnation {
    /// The incarnation as it is known after an observation.
    pub(super) fn seen(before: Option<Self>, observation: &Observation, received: Moment) -> Self {
        let Memory { instance, waited, .. } = observation.memory;
        let new = Self { instance, since: received, waited, waited_since: received, server_use: None };
        let incarnation = match before.filter(|incarnation| incarnation.instance == instance) {
            Some(incarnation) if incarnation.waited < waited => {
                Self { waited, waited_since: received, ..incarnation }
            }
            Some(incarnation) => incarnation,
            None => new,
        };
        Self { server_use: incarnation.server_use.or(observation.server_use), ..incarnation }
    }
}

/// Consecutive polls without a response from the voter that shows a floor.
#[derive(Clone, Copy, Debug)]
pub(super) struct MemberSilence {
    /// When the first of them was sent.
    pub(super) first: Moment,
    /// When the last of them was sent.
    pub(super) last: Moment,
}

/// Everything known of one voter.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(super) struct VoterTracker {
    pub(super) record: Option<WatchedRecord>,
    pub(super) incarnation: Option<Incarnation>,
    /// Set while it shows another list of voters or another format.
    pub(super) odd: Option<OddVoter>,
    /// It shows the name of another voter of the list.
    pub(super) is_misnamed: bool,
    pub(super) last_mark: LastMark,
    /// When the last *answered* poll was sent.
    pub(super) answered: Option<Moment>,
    /// When the last poll was sent, answered or not.
    pub(super) polled: Option<Moment>,
    /// The last poll that ended was answered.
    pub(super) reachable: bool,
    /// Some poll has ended without an observation.
    has_failed: bool,
    pub(super) member_silence: Option<MemberSilence>,
    pub(super) high_water: Option<HighWater>,
    /// Of the last polls that were answered, the newest first.
    round_trips: Option<[Duration; ROUND_TRIPS_KEPT]>,
    /// The server's `TIME` in the last answered poll, and when that was sent.
    time_read: Option<(u64, Moment)>,
    /// By how much `TIME` ran ahead of this host's clocks between the last two answered polls.
    pub(super) time_excess: Option<Duration>,
    pub(super) poll_at: Option<Moment>,
    /// The poll at `poll_at` is for the round trip alone.
    pub(super) polls_to_measure: bool,
    /// When the last join was answered; older observations do not show its effect.
    pub(super) join_answered: Option<Moment>,
    /// When this candidate last added to the memory's age; older observations do not show that.
    pub(super) counted: Option<Moment>,
    /// A poll was wanted while too many were under way.
    pub(super) poll_again: bool,
    /// When an adopt was last sent.
    pub(super) adopt_sent: Option<Moment>,
    /// When an attempt failed, or this voter refused a grant; older observations are outdated.
    pub(super) outdated: Option<Moment>,
    pub(super) in_flight: Vec<Moment>,
    pub(super) notified_polls: u8,
    pub(super) notified_release: Option<Box<NotifiedRelease>>,
    /// Another voter that shows the same server process: together they count as none.
    pub(super) same_server: Option<VoterIndex>,
}

impl VoterTracker {
    /// Its memory has no floor yet.
    pub(super) fn lacks_floor(&self) -> bool {
        self.record.as_ref().is_some_and(|watch| !watch.observation.memory.has_floor)
    }

    /// The voter has a record of the election.
    pub(super) fn shows_a_record(&self) -> bool {
        self.record.as_ref().is_some_and(|watch| watch.observation.location != RecordLocation::Nowhere)
    }

    /// The last observation is recent enough to show the effect of the last join.
    pub(super) fn shows_last_join(&self) -> bool {
        self.join_answered.is_none_or(|join| self.answered.is_some_and(|sent| join.is_before(sent)))
    }

    pub(super) fn round_trip(&self) -> Option<Duration> {
        self.round_trips.map(|round_trips| round_trips[0])
    }

    /// The quickest of the last round trips.
    pub(super) fn usual_round_trip(&self) -> Option<Duration> {
        self.round_trips.and_then(|round_trips| round_trips.into_iter().min())
    }

    pub(super) fn note_round_trip(&mut self, took: Duration) {
        let round_trips = self.round_trips.get_or_insert([took; ROUND_TRIPS_KEPT]);
        round_trips.rotate_right(1);
        round_trips[0] = took;
    }

    /// A grant or a confirm was answered, which shows the round trip as well as a poll that would do nothing else.
    pub(super) fn spare_measuring(&mut self, took: Duration) {
        if std::mem::take(&mut self.polls_to_measure) && self.poll_at.take().is_some() {
            self.note_round_trip(took);
        }
    }

    /// A clock comparison begins anew with each leadership.
    pub(super) fn forget_time(&mut self) {
        self.time_read = None;
        self.time_excess = None;
    }

    /// Whether its clock gives a leader no reason to distrust its own.
    pub(super) fn agrees_on_time(&self) -> bool {
        self.time_excess.is_some_and(|excess| excess <= CLOCK_TRIP)
    }

    pub(super) fn note_time(&mut self, time_us: u64, sent: Moment, received: Moment) {
        if self.time_read.is_some_and(|(_, last)| sent.is_at_or_before(last)) {
            return;
        }
        if let Some((before_us, since)) = self.time_read {
            let own = received.leader_elapsed(since);
            let theirs = Duration::from_micros(time_us.saturating_sub(before_us));
            self.time_excess = Some(theirs.saturating_sub(own));
        }
        self.time_read = Some((time_us, sent));
    }

    /// Notes a poll; a response with a floor ends the silence. Polls further apart than `longest_gap` do not belong to one
    /// silence: this process was suspended, not the voter.
    pub(super) fn note_poll(&mut self, sent: Moment, longest_gap: Duration) {
        let goes_on = |silence: &MemberSilence| sent.observer_elapsed(silence.last) <= longest_gap;
        let first = self.member_silence.filter(goes_on).map_or(sent, |silence| silence.first);
        self.member_silence = Some(MemberSilence { first, last: sent });
        self.polled = Some(sent);
        self.in_flight.push(sent);
    }

    /// Called for every poll that ended without an observation.
    pub(super) fn note_failure(&mut self) {
        (self.reachable, self.has_failed) = (false, true);
        self.time_excess = None;
    }

    /// Discards the time for which the record was watched. Since the last response, the server may have lost renewals
    /// and gone back to the same version.
    pub(super) fn watch_anew(&mut self, received: Moment) {
        if let Some(watch) = &mut self.record {
            (watch.unchanged_since, watch.is_marked) = (received, false);
        }
    }

    /// Whether no poll has ended yet.
    pub(super) fn is_unheard(&self) -> bool {
        !self.reachable && !self.has_failed
    }

    /// Whether the last observation was requested after this candidate's last failed attempt, or this voter's last
    /// refusal. An older one shows the record from before another candidate took the voter.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.outdated.is_none_or(|back| self.answered.is_some_and(|sent| !sent.is_before(back)))
    }

    /// Whether an observation changes nothing for a candidate that does not lead: a voter that may vote shows the same
    /// as before, or a new version that is still held.
    pub(super) fn knows(&self, shown: &Observation) -> bool {
        let has_settled =
            self.reachable && !self.lacks_floor() && !self.poll_again && self.notified_release.is_none();
        let shows_nothing_new = |watch: &WatchedRecord| {
            let known = &watch.observation;
            let is_member = known.standing == Standing::Member && shown.standing == Standing::Member;
            let is_unchanged = known.seen == shown.seen
                && std::mem::discriminant(&known.key) == std::mem::discriminant(&shown.key);
            let is_still_held = !known.seen.released && !shown.seen.released && known.seen != shown.seen;
            is_member && known.run == shown.run && (is_unchanged || is_still_held)
        };
        has_settled && self.is_up_to_date() && self.record.as_ref().is_some_and(shows_nothing_new)
    }

    pub(super) fn landed(&mut self, now: Moment, sent: Moment) {
        self.in_flight.retain(|&other| other != sent);
        if self.in_flight.is_empty() {
            self.in_flight = Vec::new();
        }
        if std::mem::take(&mut self.poll_again) {
            self.poll_at = Some(now);
            self.polls_to_measure = false;
        }
    }
}
