//! Polls of the voters, and what follows from them: which voters are eligible (rules 1 and 2), and when to attempt.

use std::time::Duration;

use super::inert::OddVoter;
use super::requests::{PendingRequest, RequestKind};
use super::voter_memory::{Incarnation, VoterTracker, WatchedRecord};
use super::{Candidate, State, Wake};
use crate::decision::{Decision, VoterCensus, WaitReason};
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{
    HighWater, LeaseKey, Memory, Observation, RecordLocation, RecordVersion, Standing, VoterResponse,
};
use crate::time::{Moment, Now};
use crate::trust::TrustServers;
use crate::voter_set::VoterSet;

/// The most polls of one voter under way: the regular one, and one for a notification that came in the meantime.
const MOST_POLLS_IN_FLIGHT: usize = 2;
/// The round trip that is assumed until one has been measured.
const ASSUMED_ROUND_TRIP: Duration = Duration::from_millis(1);
/// A key lasts up to this much longer than a server says, because it counts whole milliseconds.
const KEY_ROUNDING: Duration = Duration::from_millis(2);

impl Candidate {
    /// Rule 1: observe every voter about every L/20.
    pub(super) fn poll_round(&mut self, now: Moment) {
        let timing = self.settings.timing;
        self.pending_requests.forget_before(now.minus(2 * timing.ttl));
        let overdue = now.minus(timing.voter_timeout);
        for voter in 0..self.voters.len() {
            let tracked = &mut self.voters[voter];
            tracked.notified_polls = 0;
            while let Some(sent) =
                tracked.in_flight.first().copied().filter(|sent| sent.is_at_or_before(overdue))
            {
                tracked.in_flight.remove(0);
                if !tracked.answered.is_some_and(|answered| sent.is_before(answered)) {
                    tracked.note_failure();
                }
            }
            if tracked.in_flight.is_empty() {
                self.poll(now, voter);
            }
        }
        self.forget_silent_twins(now);
        let leads = matches!(self.state, State::Leading(_));
        let interval = if leads { timing.observe_interval } else { timing.standby_interval };
        self.next_poll = timing.tick(now, interval);
    }

    pub(super) fn poll_where_due(&mut self, now: Moment) {
        for voter in 0..self.voters.len() {
            if self.voters[voter].poll_at.is_some_and(|due| due.is_at_or_before(now)) {
                self.poll(now, voter);
            }
        }
    }

    /// Observes one voter now, or as soon as one of the polls under way has ended.
    pub(super) fn poll(&mut self, now: Moment, voter: VoterIndex) {
        let longest_gap = self.longest_gap_of_polls();
        let tracked = &mut self.voters[voter];
        tracked.poll_at = None;
        if !self.list.asked().contains(voter) {
            return;
        }
        if tracked.in_flight.len() >= MOST_POLLS_IN_FLIGHT {
            tracked.poll_again = true;
            return;
        }
        tracked.note_poll(now, longest_gap);
        self.observe(now, voter);
    }

    /// The q-th quickest voter's round trip.
    pub(super) fn round_trip(&self) -> Duration {
        let of_voter = |voter: VoterIndex| Some((voter, self.voters[voter].usual_round_trip()?));
        let mut known: Vec<_> = (0..self.voters.len()).filter_map(of_voter).collect();
        known.sort_unstable_by_key(|&(_, round_trip)| round_trip);
        self.list.for_leases().at_quorum(known).unwrap_or(ASSUMED_ROUND_TRIP)
    }

    /// Returns `false` if the observation changes nothing for any rule.
    pub(super) fn on_observed(
        &mut self,
        now: Now,
        pending: &PendingRequest,
        received: Moment,
        observation: &Observation,
    ) -> bool {
        let (voter, sent, interval) = (pending.voter, pending.sent, self.settings.timing.observe_interval);
        let observation = &self.judged(observation);
        let tracked = &mut self.voters[voter];
        let is_known = tracked.knows(observation);
        tracked.landed(now.at, sent);
        let is_late = tracked.answered.is_some_and(|answered| sent.is_before(answered));
        if is_late && !self.settings.planted.has(Bug::OldPollAccepted) {
            return !is_known;
        }
        tracked.answered = Some(sent);
        if !tracked.reachable && self.settings.trust_servers == TrustServers::Data {
            tracked.watch_anew(received);
        }
        (tracked.reachable, tracked.odd, tracked.is_misnamed) = (true, None, false);
        if tracked.round_trip().is_none() {
            // The first poll included connecting. Another one measures the round trip, once an election would be over:
            // a leader needs it only where a voter lacks a floor, which it gets when others have been polled again.
            let is_wanted = tracked.poll_at.is_some();
            tracked.poll_by(now.at.plus(interval / 10));
            tracked.polls_to_measure = !is_wanted;
        }
        tracked.note_round_trip(received.leader_elapsed(sent));
        let is_new_memory =
            tracked.incarnation.is_none_or(|incarnation| incarnation.instance != observation.memory.instance);
        tracked.incarnation = Some(Incarnation::seen(tracked.incarnation, observation, received));
        if observation.memory.has_floor {
            tracked.member_silence = None;
        }
        tracked.note_time(observation.time_us, sent, received);
        let RecordVersion { instance, version, .. } = observation.seen;
        let before = tracked.high_water.filter(|water| water.instance == instance);
        let version = before.map_or(version, |water| water.version.max(version));
        tracked.high_water = Some(HighWater { instance, version });
        tracked.drop_outdated_notification(sent, &observation.seen);
        self.note_terms_and_ttl(observation);
        self.watch(voter, received, observation);
        if !observation.memory.has_floor {
            self.poll_for_floor(now.at, voter, is_new_memory);
        }
        self.poll_when_old_enough(voter, received, observation);
        match observation.seen.holder {
            Some(holder) if !observation.seen.released && self.dead_ballots.contains(&holder) => {
                self.release(now.at, voter, holder);
            }
            _ => {}
        }
        let matters_to_leader = matches!(self.state, State::Leading(_))
            && self.on_observed_while_leading(now, voter, sent, observation);
        !is_known || matters_to_leader || self.voters.iter().any(VoterTracker::lacks_floor)
    }

    /// The observation, with a `standing` that says whether the voter may vote for this candidate.
    fn judged(&self, shown: &Observation) -> Observation {
        let may_vote = shown.location != RecordLocation::Nowhere || self.is_free(&shown.memory);
        let standing = if may_vote { Standing::Member } else { Standing::Joining };
        Observation { standing, ..*shown }
    }

    /// Stores the observation, and since when the version has stayed unchanged.
    pub(super) fn watch(&mut self, voter: VoterIndex, received: Moment, observation: &Observation) {
        let same_version = |watch: &&WatchedRecord| {
            watch.observation.seen == observation.seen && watch.observation.standing == observation.standing
        };
        let before = self.voters[voter].record.as_ref();
        let unchanged = before.filter(same_version);
        let since = unchanged.map_or(received, |watch| watch.since);
        let by_mark = received.minus(observation.unchanged.unwrap_or_default());
        let unchanged_since = unchanged.map_or(by_mark, |watch| watch.unchanged_since.earliest(by_mark));
        let is_marked = observation.unchanged.is_some() || unchanged.is_some_and(|watch| watch.is_marked);
        let wait = self.wait_for(self.ttl_of(observation));
        let expires = self.trusted_expiry(received, observation);
        let waited = [expires.unwrap_or(unchanged_since.plus(wait)), unchanged_since.plus(2 * wait)];
        let renewed_us = observation.renewed_us.or(unchanged.and_then(|watch| watch.observation.renewed_us));
        let is_same_server = before.is_some_and(|watch| watch.observation.run == observation.run);
        let observation = Observation { renewed_us, ..*observation };
        self.voters[voter].record =
            Some(WatchedRecord { observation, since, unchanged_since, is_marked, waited });
        if !is_same_server {
            self.note_same_servers();
        }
    }

    /// When the holder's lease key expires, if the voter then releases the record (protocol.md §10).
    fn trusted_expiry(&self, received: Moment, observation: &Observation) -> Option<Moment> {
        let LeaseKey::Holders { left } = observation.key else { return None };
        // No sooner than a tenth of the interval: the key does not expire if the server's clock is stopped.
        let soonest = self.settings.timing.observe_interval / 10;
        let left = left.min(self.ttl_of(observation)).max(soonest) + KEY_ROUNDING;
        (self.settings.trust_servers == TrustServers::All).then(|| received.plus(left))
    }

    /// Finds voters that show the same server process: together they count as none.
    pub(super) fn note_same_servers(&mut self) {
        let process =
            |tracked: &VoterTracker| tracked.record.as_ref().map(|watch| watch.observation.run.process);
        for voter in 0..self.voters.len() {
            let own = process(&self.voters[voter]);
            let is_twin = |&other: &VoterIndex| other != voter && process(&self.voters[other]) == own;
            self.voters[voter].same_server = own.and_then(|_| (0..self.voters.len()).find(is_twin));
        }
    }

    /// Drops what a voter has shown of another's server, once it has been silent for so long that no lease rests on it. Its
    /// address may have led there by mistake, and the other voter must not count as none for as long as this one is dead.
    fn forget_silent_twins(&mut self, now: Moment) {
        let wait = self.wait_for(self.settings.timing.ttl);
        let is_gone = |tracked: &VoterTracker| {
            // Without an answered poll the record is what the process knew.
            let heard = tracked.answered.or(tracked.record.as_ref().map(|watch| watch.since));
            let is_long_ago = heard.is_some_and(|heard| now.observer_elapsed(heard) >= wait);
            tracked.same_server.is_some() && !tracked.reachable && is_long_ago
        };
        let gone = self.voters_that(is_gone);
        if !gone.is_empty() && !self.settings.planted.has(Bug::SilentTwinKept) {
            gone.iter().for_each(|voter| self.voters[voter].record = None);
            self.note_same_servers();
        }
    }

    pub(super) fn note_terms_and_ttl(&mut self, observation: &Observation) {
        let Memory { has_floor, highest, age, unused_for, .. } = observation.memory;
        self.note_term(observation.term);
        self.largest_term = self.largest_term.max(highest);
        // The floor of a young memory may belong to a first epoch that another candidate is just beginning.
        let is_new = has_floor && age + unused_for < self.wait_for(self.settings.timing.ttl);
        self.knows_a_term |= highest > 0 && !is_new;
        let is_hint = observation.location == RecordLocation::Nowhere;
        if let Some(ttl) = observation.ttl
            && !(is_hint && self.settings.planted.has(Bug::LongestTtlWithoutHints))
        {
            // A live holder with a longer ttl than this makes the candidate inert.
            self.longest_ttl = self.longest_ttl.max(ttl.min(2 * self.settings.timing.ttl));
        }
    }

    /// The longest time between two polls of a voter while this process runs: one interval and one timeout, doubled
    /// because a busy machine is late.
    fn longest_gap_of_polls(&self) -> Duration {
        2 * (self.settings.timing.standby_interval + self.settings.timing.voter_timeout)
    }

    /// The poll ended without an observation.
    pub(super) fn on_poll_failed(&mut self, now: Moment, pending: &PendingRequest, response: &VoterResponse) {
        let tracked = &mut self.voters[pending.voter];
        tracked.landed(now, pending.sent);
        if tracked.answered.is_some_and(|answered| pending.sent.is_before(answered)) {
            return;
        }
        tracked.note_failure();
        if matches!(response, VoterResponse::Amnesia | VoterResponse::Mismatch { .. }) {
            tracked.record = None;
            tracked.odd = OddVoter::of(response, now);
            tracked.answered = Some(pending.sent);
            self.note_name(now, pending.voter, response);
            self.note_same_servers();
            self.on_forgotten_while_leading(pending.voter, pending.sent);
        }
    }

    fn ttl_of(&self, observation: &Observation) -> Duration {
        let own = self.settings.timing.ttl;
        if self.settings.planted.has(Bug::OwnTtlObserved) {
            return own;
        }
        observation.ttl.unwrap_or(self.longest_ttl)
    }

    /// Rule 2: `Some` if the voter is eligible. What a grant compares, and whether the lease key failed to expire.
    pub(super) fn eligible(&self, voter: VoterIndex, now: Moment) -> Option<(RecordVersion, bool)> {
        let tracked = &self.voters[voter];
        let watch = tracked.record.as_ref().filter(|_| tracked.reachable && tracked.is_up_to_date())?;
        let Observation { standing, seen, key, .. } = &watch.observation;
        let is_blank = watch.observation.location == RecordLocation::Nowhere;
        if *standing != Standing::Member
            || tracked.same_server.is_some()
            || is_blank && !self.is_free(&watch.observation.memory)
        {
            return None;
        }
        let may_be_taken = match key {
            LeaseKey::Free => seen.released || watch.has_stayed_unchanged(now),
            LeaseKey::Holders { .. } => watch.has_stayed_unchanged_twice_as_long(now),
            LeaseKey::Foreign { .. } => self.settings.planted.has(Bug::ForeignOverwritten) && seen.released,
        };
        may_be_taken.then_some((*seen, matches!(key, LeaseKey::Holders { .. })))
    }

    /// Rule 3's first half: when to attempt.
    pub(super) fn campaign(&mut self, now: Moment) {
        self.look_after_the_wait(now);
        let may_not = self.withdrawn || self.is_halted || self.mismatch.is_some() || self.is_reset_due();
        if may_not || !self.no_campaign_before.is_at_or_before(now) {
            return self.trace(|it| Decision::Wait(it.obstacle(now)));
        }
        let eligible: VoterSet =
            (0..self.voters.len()).filter(|&voter| self.eligible(voter, now).is_some()).collect();
        let without_silent = eligible.without(self.recently_silent);
        let (voters, given_back) = if self.list.for_leases().is_quorum(without_silent) {
            (without_silent, None)
        } else if self.list.for_leases().is_quorum(eligible) {
            (eligible, None)
        } else if let Some(given_back) = self.ongoing_release(now) {
            (VoterSet::EMPTY, Some(given_back))
        } else {
            self.trace(|it| Decision::Wait(it.why_not_free(now)));
            return self.note_whether_led(now);
        };
        if self.may_ask(now) {
            self.begin_attempt(now, voters, given_back);
        } else {
            self.trace(|it| Decision::Wait(it.deferral.reason()));
        }
    }

    fn obstacle(&self, now: Moment) -> WaitReason {
        let has_just_failed =
            self.failed_at.is_some_and(|at| now.is_before(at.plus(self.settings.timing.ttl / 8)));
        match self.mismatch {
            _ if self.withdrawn => WaitReason::Withdrawn,
            _ if self.is_halted => WaitReason::Halted,
            Some(mismatch) => WaitReason::Inert(mismatch),
            None if self.is_reset_due() => WaitReason::ResetDue,
            None if has_just_failed => WaitReason::Backoff,
            None => WaitReason::Cooldown,
        }
    }

    fn why_not_free(&self, now: Moment) -> WaitReason {
        if let Some((ballot, term, _)) = self.observed_leader(now) {
            return WaitReason::Held { ballot, term };
        }
        let mut census = VoterCensus::default();
        for voter in self.list.asked().iter() {
            let tracked = &self.voters[voter];
            let set = match tracked.record.as_ref().filter(|_| tracked.reachable) {
                _ if self.eligible(voter, now).is_some() => &mut census.eligible,
                None if tracked.is_unheard() => &mut census.awaited,
                None => &mut census.unreachable,
                Some(_) if !tracked.is_up_to_date() => &mut census.awaited,
                Some(_) if tracked.same_server.is_some() => &mut census.duplicate,
                Some(watch) if matches!(watch.observation.key, LeaseKey::Foreign { .. }) => {
                    &mut census.foreign
                }
                Some(watch) if watch.is_held() => &mut census.held,
                Some(_) => &mut census.joining,
            };
            set.insert(voter);
        }
        WaitReason::TooFewEligible(census)
    }

    /// Polls a voter again if its record stayed unchanged for O, but the last poll still showed its lease key.
    fn look_after_the_wait(&mut self, now: Moment) {
        for voter in 0..self.voters.len() {
            let tracked = &self.voters[voter];
            let Some(watch) = tracked.record.as_ref().filter(|watch| watch.is_held()) else { continue };
            let looked_since = tracked.polled.is_some_and(|polled| !polled.is_before(watch.waited[0]));
            let key_was_there = !matches!(watch.observation.key, LeaseKey::Free);
            let waiting = tracked.poll_at.is_some();
            if watch.has_stayed_unchanged(now) && key_was_there && !looked_since && !waiting {
                self.poll_soon(now, voter);
            }
        }
    }

    pub(super) fn campaign_wakes(&self, wake: &mut Wake) {
        wake.at(self.no_campaign_before);
        self.deferral.ends().into_iter().for_each(|end| wake.at(end));
        let held =
            self.voters.iter().filter_map(|tracked| tracked.record.as_ref()).filter(|watch| watch.is_held());
        held.for_each(|watch| wake.at(watch.waited[0]));
    }

    /// Whether an adopt was sent less than a polling interval ago.
    pub(super) fn has_just_sent_adopt(&self, voter: VoterIndex, now: Moment) -> bool {
        let interval = self.settings.timing.observe_interval;
        self.voters[voter].adopt_sent.is_some_and(|sent| !sent.plus(interval).is_at_or_before(now))
    }

    /// Whether a request of this kind to this voter is under way and has not timed out.
    pub(super) fn is_asking(&self, voter: VoterIndex, now: Moment, kind: fn(RequestKind) -> bool) -> bool {
        self.pending_requests.is_waiting(voter, now.minus(self.settings.timing.voter_timeout), kind)
    }
}
