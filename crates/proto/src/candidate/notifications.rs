//! Release notifications wake a candidate and predict what a poll would show. They decide nothing (ADR 0005).

use super::voter_memory::{VoterTracker, WatchedRecord};
use super::{Candidate, State};
use crate::event::VoterIndex;
use crate::record::{Ballot, LeaseKey, RecordVersion, Standing};
use crate::released::ReleasedRecord;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// The most polls of one voter that notifications may cause between two regular ones, so that a client that publishes
/// them cannot cause endless polls. A race for a released lease takes a handful.
const MOST_HINTED_POLLS: u8 = 16;
/// After a notification or the end of a wait, each standby polls after a random part of this many round trips, so that
/// several of them seldom split the vote.
const SPREAD_ROUND_TRIPS: u32 = 1;
/// A notified release puts the poll off by this many round trips: a grant mostly makes it unnecessary.
const TOLD_ROUND_TRIPS: u32 = 4;

/// A release that a notification reported and no observation has shown yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct NotifiedRelease {
    /// What an observation would show, if the notification is true.
    seen: RecordVersion,
    received: Moment,
}

/// A lease that is being released. All standbys are notified at the same time, so the first voter decides which of them
/// goes on (ADR 0014).
#[derive(Clone, Copy, Debug)]
pub(super) struct OngoingRelease {
    holder: Ballot,
    /// When the latest notification of it was received.
    notified_at: Moment,
    /// Voters that are released, or will be as soon as the release has reached them.
    pub(super) voters: VoterSet,
}

impl VoterTracker {
    /// Whether the voter could grant as soon as its holder releases it.
    fn may_grant_after_release(&self) -> bool {
        let may_grant = |WatchedRecord { observation, .. }: &WatchedRecord| {
            observation.standing == Standing::Member && !matches!(observation.key, LeaseKey::Foreign { .. })
        };
        self.reachable && self.same_server.is_none() && self.record.as_ref().is_some_and(may_grant)
    }

    fn note_release(&mut self, now: Moment, released: ReleasedRecord) {
        let is_hopeful = self.may_grant_after_release();
        let Some(WatchedRecord { observation, .. }) = &self.record else { return };
        if is_hopeful && released.version > observation.seen.version {
            let ReleasedRecord { holder, version } = released;
            let seen = RecordVersion { holder: Some(holder), version, released: true, ..observation.seen };
            self.notified_release = Some(Box::new(NotifiedRelease { seen, received: now }));
        }
    }

    /// Drops the notified release if an observation was sent after it, or shows as late a version or another instance.
    pub(super) fn drop_outdated_notification(&mut self, sent: Moment, seen: &RecordVersion) {
        self.notified_release.take_if(|told| {
            !sent.is_before(told.received)
                || seen.instance != told.seen.instance
                || seen.version >= told.seen.version
        });
    }

    /// Since when everything is known that a grant would rely on.
    pub(super) fn known_since(&self) -> Option<Moment> {
        let told = self.notified_release.as_ref().map(|told| told.received);
        let tracked = self.record.as_ref().map(|watch| watch.since);
        told.into_iter().chain(tracked).reduce(Moment::latest)
    }

    pub(super) fn poll_by(&mut self, due: Moment) {
        self.poll_at = Some(self.poll_at.map_or(due, |earlier| earlier.earliest(due)));
        self.polls_to_measure = false;
    }

    /// A voter with a notified release needs no poll.
    pub(super) fn cancel_poll(&mut self) {
        if self.notified_release.is_some() {
            self.poll_at = None;
        }
    }

    pub(super) fn forget_release_notified_before(&mut self, limit: Moment) {
        self.notified_release.take_if(|told| told.received.is_before(limit));
    }

    /// Drops the notified release, and the poll that would have checked it.
    pub(super) fn forget_notified_release(&mut self) {
        self.cancel_poll();
        self.notified_release = None;
    }
}

impl Candidate {
    /// Polls one voter after a random part of a round trip. Voters that become free together are polled together: it is
    /// the candidates that must not ask at the same time.
    pub(super) fn poll_soon(&mut self, now: Moment, voter: VoterIndex) {
        let spread = self.round_trip() * SPREAD_ROUND_TRIPS;
        if self.look_at.plus(spread).is_at_or_before(now) {
            self.look_at = now.plus(self.random_below(spread));
        }
        let mut due = self.look_at.latest(now);
        if self.voters[voter].notified_release.is_some() {
            // A grant may be sent before that, and makes the poll unnecessary.
            due = due.plus(self.round_trip() * TOLD_ROUND_TRIPS);
        }
        self.voters[voter].poll_by(due);
    }

    pub(super) fn on_release_notification(
        &mut self,
        now: Moment,
        voter: VoterIndex,
        released: Option<ReleasedRecord>,
    ) {
        if self.deferral.awaits_turn && matches!(self.state, State::Standby) {
            // No poll: the turn brings one.
            if let Some((tracked, released)) = self.voters.get_mut(voter).zip(released) {
                tracked.note_release(now, released);
            }
            return;
        }
        let Some(tracked) =
            self.voters.get_mut(voter).filter(|tracked| tracked.notified_polls < MOST_HINTED_POLLS)
        else {
            return;
        };
        tracked.notified_polls += 1;
        // A leader adopts only what it has observed itself. A candidate that pauses polls afterwards, because another
        // one may have taken the lease by then.
        let may_ask =
            !matches!(self.state, State::Leading(_)) && self.no_campaign_before.is_at_or_before(now);
        if let Some(released) = released.filter(|_| may_ask) {
            tracked.note_release(now, released);
        }
        self.poll_soon(now, voter);
    }

    /// What a grant has to compare, if a notification reports the release of the voter or the voter is eligible. The
    /// voter compares it with its record, so a false or late notification costs a failed attempt and nothing else.
    pub(super) fn grantable(&self, voter: VoterIndex, now: Moment) -> Option<(RecordVersion, bool)> {
        let tracked = &self.voters[voter];
        // The notified version is later than the observed one.
        let told = tracked
            .notified_release
            .as_ref()
            .filter(|_| tracked.may_grant_after_release())
            .map(|told| (told.seen, false));
        told.or_else(|| self.eligible(voter, now))
    }

    /// The release that a notification reported, if it leaves a quorum of voters free and the first of them can be
    /// asked now. Voters with another holder do not count: if that is a leader that stays, to take one would only keep
    /// the leader from re-admitting it.
    pub(super) fn ongoing_release(&self, now: Moment) -> Option<OngoingRelease> {
        let told = self
            .voters
            .iter()
            .filter(|tracked| tracked.may_grant_after_release())
            .filter_map(|tracked| tracked.notified_release.as_deref().copied());
        let NotifiedRelease { seen, received } =
            told.reduce(|one, other| if one.received.is_before(other.received) { other } else { one })?;
        let follows = |&voter: &VoterIndex| {
            let tracked = &self.voters[voter];
            let shown = tracked.record.as_ref().map(|watch| watch.observation.seen);
            // A voter that was seen free has been taken by the same holder since, or is still free.
            let is_to_come = |shown: RecordVersion| shown.holder == seen.holder || shown.released;
            tracked.may_grant_after_release()
                && (tracked.notified_release.is_some()
                    || tracked.is_up_to_date() && shown.is_some_and(is_to_come))
        };
        let voters: VoterSet = self.list.for_leases().deciding().iter().filter(follows).collect();
        let voters = voters.without(self.recently_silent);
        let given_back = OngoingRelease { holder: seen.holder?, notified_at: received, voters };
        let first = self.quick_ones_first(voters).next()?;
        let may_begin =
            self.list.for_leases().is_quorum(voters) && self.is_known_released(&given_back, first, now);
        may_begin.then_some(given_back)
    }

    /// Whether this voter is known to be released. If it was last seen free before the notification, the releasing
    /// holder has mostly taken it since, and would make it refuse a grant.
    pub(super) fn is_known_released(
        &self,
        given_back: &OngoingRelease,
        voter: VoterIndex,
        now: Moment,
    ) -> bool {
        let OngoingRelease { holder, notified_at: heard, voters: _ } = *given_back;
        let was_seen_since = self.voters[voter].answered.is_some_and(|sent| !sent.is_before(heard));
        self.grantable(voter, now).is_some_and(|(seen, _)| {
            was_seen_since || self.voters[voter].notified_release.is_some() || seen.holder == Some(holder)
        })
    }

    pub(super) fn grantable_voters(&self, now: Moment) -> VoterSet {
        (0..self.voters.len()).filter(|&voter| self.grantable(voter, now).is_some()).collect()
    }
}
