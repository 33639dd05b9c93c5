//! Tracks the state of one voter from its responses.

use std::time::Duration;

use super::polls::Polls;
use super::watched::{Incarnation, WatchedRecord};
use crate::candidate::clock_check::VoterClock;
use crate::candidate::inert::MismatchedVoter;
use crate::candidate::marks::FinalWaitReport;
use crate::candidate::notifications::NotifiedRelease;
use crate::event::{CandidateSettings, VoterIndex};
use crate::record::{
    ClockReading, LeaseKey, Observation, RecordLocation, RecordVersion, Standing, VersionHighWaterMark,
    VoterResponse,
};
use crate::released::ReleasedRecord;
use crate::time::Moment;
use crate::trust::TrustServers;

/// A candidate's view of one voter: its polls, its clock, its record of the election, and the age of its
/// data.
#[derive(Debug, Default)]
pub(in crate::candidate) struct VoterTracker {
    pub polls: Polls,
    pub clock: VoterClock,
    pub final_wait_report: FinalWaitReport,
    /// Since when each poll of this voter has been able to store the sighting that is due now.
    pub reporting_since: Option<Moment>,
    record: Option<WatchedRecord>,
    incarnation: Option<Incarnation>,
    high_water: Option<VersionHighWaterMark>,
    notified_release: Option<Box<NotifiedRelease>>,
    /// Set while the voter shows another list of voters or another storage format.
    list_mismatch: Option<MismatchedVoter>,
    /// Whether the voter stores the name of another voter of the list.
    is_misnamed: bool,
    /// Another voter that shows the same server process. Neither voter counts for a quorum.
    same_server: Option<VoterIndex>,
    /// When the last join request was answered; older observations do not show its effect.
    join_responded_at: Option<Moment>,
    /// When this candidate last added to the age of the voter's data; older observations do not show that.
    age_update_sent: Option<Moment>,
    /// When the leader last asked this voter to store its lease, to re-admit the voter.
    adopt_sent: Option<Moment>,
}

impl VoterTracker {
    pub fn record(&self) -> Option<&WatchedRecord> {
        self.record.as_ref()
    }

    /// The last observation, however old.
    pub fn observation(&self) -> Option<&Observation> {
        self.record().map(|watch| &watch.observation)
    }

    pub fn incarnation(&self) -> Option<Incarnation> {
        self.incarnation
    }

    pub fn high_water(&self) -> Option<VersionHighWaterMark> {
        self.high_water
    }

    pub fn notified_release(&self) -> Option<NotifiedRelease> {
        self.notified_release.as_deref().copied()
    }

    pub fn list_mismatch(&self) -> Option<MismatchedVoter> {
        self.list_mismatch
    }

    pub fn is_misnamed(&self) -> bool {
        self.is_misnamed
    }

    pub fn same_server(&self) -> Option<VoterIndex> {
        self.same_server
    }

    pub fn age_update_sent(&self) -> Option<Moment> {
        self.age_update_sent
    }

    pub fn adopt_sent(&self) -> Option<Moment> {
        self.adopt_sent
    }

    /// Whether the voter responds, and shares its server with no other voter.
    pub fn is_usable(&self) -> bool {
        self.polls.is_reachable() && self.same_server.is_none()
    }

    /// Whether the last poll showed that the voter is new or lost its data, and has no bound on earlier terms
    /// (floor) yet.
    pub fn lacks_floor(&self) -> bool {
        self.observation().is_some_and(|observed| !observed.memory.has_floor)
    }

    /// Whether the last poll showed that the voter has a term floor: a bound on the terms in any data that it
    /// has lost.
    pub fn has_floor(&self) -> bool {
        self.observation().is_some_and(|observed| observed.memory.has_floor)
    }

    pub fn has_election_record(&self) -> bool {
        self.observation().is_some_and(|observed| observed.location != RecordLocation::Nowhere)
    }

    /// Whether the last observation is recent enough to show the effect of the last join request.
    pub fn reflects_last_join(&self) -> bool {
        self.join_responded_at.is_none_or(|join| self.polls.has_response_after(join))
    }

    /// Whether the voter could grant as soon as its holder releases it.
    pub fn may_grant_after_release(&self) -> bool {
        let may_grant = |observed: &Observation| {
            observed.standing == Standing::Member && !matches!(observed.key, LeaseKey::Foreign { .. })
        };
        self.is_usable() && self.observation().is_some_and(may_grant)
    }

    /// When the newest information arrived that a grant would rely on: the record's version, or a release
    /// notification.
    pub fn last_update_received_at(&self) -> Option<Moment> {
        let notified = self.notified_release().map(|release| release.received);
        notified.into_iter().chain(self.record().map(|watch| watch.since)).reduce(Moment::latest)
    }

    /// Whether an observation changes nothing for a candidate that does not lead: a voter that may vote shows
    /// the same record as before, or a new version that is still held.
    pub fn is_redundant_observation(&self, observed: &Observation) -> bool {
        let has_settled = self.polls.is_reachable()
            && !self.lacks_floor()
            && !self.polls.is_queued()
            && self.notified_release.is_none();
        let shows_nothing_new = |known: &Observation| {
            let is_member = known.standing == Standing::Member && observed.standing == Standing::Member;
            let is_unchanged = known.seen == observed.seen
                && std::mem::discriminant(&known.key) == std::mem::discriminant(&observed.key);
            let is_still_held =
                !known.seen.released && !observed.seen.released && known.seen != observed.seen;
            is_member && known.run == observed.run && (is_unchanged || is_still_held)
        };
        has_settled && self.polls.is_up_to_date() && self.observation().is_some_and(shows_nothing_new)
    }

    /// Whether the observation is the first one, or shows that the voter has lost its data since the last
    /// one.
    pub fn is_new_data_instance(&self, observed: &Observation) -> bool {
        self.incarnation.is_none_or(|incarnation| incarnation.instance != observed.memory.instance)
    }

    /// Whether this candidate has no earlier observation of this data. It may have inherited the data's age.
    pub fn is_first_observation(&self, observed: &Observation) -> bool {
        self.observation().is_none_or(|known| known.memory.instance != observed.memory.instance)
    }

    /// Begins a round of polls. Unanswered polls that were sent at or before `overdue` count as failed.
    pub fn begin_round(&mut self, overdue: Moment) {
        if self.polls.begin_round(overdue) {
            self.record_failure();
        }
    }

    /// Updates the tracker from an observation, except for the record, which [`super::Voters`] stores.
    pub(super) fn record_observation(
        &mut self,
        now: Moment,
        sent: Moment,
        received: Moment,
        observed: &Observation,
        settings: &CandidateSettings,
    ) {
        self.polls.record_response(sent);

        if !self.polls.is_reachable()
            && settings.trust_servers == TrustServers::Data
            && let Some(watch) = &mut self.record
        {
            // Restart the wait for the lease to expire. While the server was unreachable, it may have
            // accepted renewals and lost them again, so an unchanged record version proves nothing.
            watch.unchanged_since = received;
            watch.has_stored_wait = false;
        }

        self.list_mismatch = None;
        self.is_misnamed = false;
        if self.polls.last_round_trip().is_none() {
            // The first poll included connecting, so measure the round trip with a second poll, after an
            // election would have finished. A leader needs that poll only if a voter lost its data, because
            // that voter's term floor requires new polls of the other voters.
            self.polls.schedule_round_trip_probe(now.plus(settings.timing.observe_interval / 10));
        }

        self.polls.record_reachable(received.leader_elapsed(sent));
        self.incarnation = Some(Incarnation::seen(self.incarnation, observed, received));
        if observed.memory.has_floor {
            self.polls.record_available();
        }
        self.clock.record(&ClockReading { time_us: observed.time_us, sent, received });

        let RecordVersion { instance, version, .. } = observed.seen;
        let before = self.high_water.filter(|water| water.instance == instance);
        let version = before.map_or(version, |water| water.version.max(version));
        self.high_water = Some(VersionHighWaterMark { instance, version });
        self.notified_release.take_if(|release| release.is_outdated_by(sent, &observed.seen));
    }

    /// Called for every poll that ended without an observation.
    pub(super) fn record_failure(&mut self) {
        self.polls.record_failure();
        self.clock.clear_comparison();
    }

    /// Records a poll which showed that the voter lost its data, or stores data of another list of voters or
    /// another voter name.
    pub(super) fn record_unusable_data(&mut self, now: Moment, sent: Moment, response: &VoterResponse) {
        self.record = None;
        self.list_mismatch = MismatchedVoter::of(response, now);
        self.polls.record_response(sent);
        let is_misnamed = matches!(response, VoterResponse::Mismatch { electorate_differs: false, .. });
        if is_misnamed && !self.is_misnamed {
            // Request the renaming at once, because a lock may exit before the next regular poll.
            self.polls.schedule(now);
        }
        self.is_misnamed = is_misnamed;
    }

    pub(super) fn set_record(&mut self, record: &WatchedRecord) {
        self.record = Some(*record);
    }

    pub(super) fn clear_record(&mut self) {
        self.record = None;
    }

    pub(super) fn set_same_server(&mut self, other: Option<VoterIndex>) {
        self.same_server = other;
    }

    /// Initialises the tracker with the instance and age of the voter's data that other elections of the
    /// process have seen.
    pub fn inherit_incarnation(&mut self, incarnation: Incarnation) {
        self.incarnation = Some(incarnation);
        self.high_water = Some(VersionHighWaterMark { instance: incarnation.instance, version: 0 });
    }

    /// Forgets that the voter showed another list of voters or another storage format, if that response is at
    /// least `age` old.
    pub fn expire_list_mismatch(&mut self, now: Moment, age: Duration) {
        self.list_mismatch.take_if(|list_mismatch| list_mismatch.age(now) >= age);
    }

    pub fn record_join_response(&mut self, received: Moment) {
        self.join_responded_at = Some(received);
    }

    pub fn record_age_update_sent(&mut self, now: Moment) {
        self.age_update_sent = Some(now);
    }

    pub fn record_adopt_sent(&mut self, now: Moment) {
        self.adopt_sent = Some(now);
    }

    /// Records a release notification, if it reports a newer version of the record and the voter could then
    /// grant.
    pub fn record_release(&mut self, now: Moment, ReleasedRecord { holder, version }: ReleasedRecord) {
        let Some(known) = self.observation().map(|observed| observed.seen) else { return };
        if self.may_grant_after_release() && version > known.version {
            let seen = RecordVersion { holder: Some(holder), version, released: true, ..known };
            self.notified_release = Some(Box::new(NotifiedRelease { seen, received: now }));
        }
    }

    /// Cancels the scheduled poll if the voter has published a release, because a grant can rely on the
    /// notification.
    pub fn skip_poll_if_notified(&mut self) {
        if self.notified_release.is_some() {
            self.polls.unschedule();
        }
    }

    pub fn clear_release_notified_before(&mut self, limit: Moment) {
        self.notified_release.take_if(|release| release.received.is_before(limit));
    }

    /// Drops the notified release, and the poll that would have checked it.
    pub fn clear_notified_release(&mut self) {
        self.skip_poll_if_notified();
        self.notified_release = None;
    }
}
