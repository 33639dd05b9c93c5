//! Rule 11, the floor: where a voter that lost its data gets a term that no earlier leadership exceeds.

use std::time::Duration;

use super::requests::{RequestKind, Seed};
use super::voter_memory::{Incarnation, VoterTracker};
use super::{Candidate, Wake};
use crate::LONGEST_TTL;
use crate::event::{Action, ResetKind, ResetPolicy, VoterIndex};
use crate::list_version::{ListStage, ListVersion};
use crate::planted::Bug;
use crate::record::{TERM_LIMIT, Term};
use crate::time::{Moment, Now};
use crate::voter_set::VoterSet;

/// How long a lock waits for a silent voter before a reset, besides some round trips. Its process may not live for a
/// voter timeout.
const LOCK_PATIENCE: Duration = Duration::from_millis(100);
/// Enough for another voter to be polled twice, and to be checked for the marker.
const LOCK_PATIENCE_ROUND_TRIPS: u32 = 4;

impl Candidate {
    /// Lets voters that lost their data vote again, once that is safe.
    pub(super) fn rejoin(&mut self, now: Now) {
        if self.mismatch.is_some() || self.withdrawn {
            return;
        }
        for voter in 0..self.voters.len() {
            self.count_waiting(now.at, voter);
        }
        let joining: VoterSet = (0..self.voters.len()).filter(|&v| self.seen_joining(v).is_some()).collect();
        if !self.voters.iter().any(VoterTracker::lacks_floor) {
            self.is_halt_reported = false;
            // Another election's candidates may have given them a floor. This one goes on once somebody has led it.
            self.is_halted &= !self.voters.iter().any(VoterTracker::shows_a_record);
        }
        for voter in joining.iter() {
            self.reseed(now.at, voter);
        }
        if self.has_odd_voter() {
            return;
        }
        if let Some((forgotten, since)) = self.double_collect(joining) {
            if self.awaits_a_voter() && !since.plus(self.patience()).is_at_or_before(now.at) {
                return;
            }
            let kind = if self.knows_a_term { ResetKind::Forgotten } else { ResetKind::First };
            self.reset(now, forgotten, kind);
            return;
        }
        if !self.knows_a_term && self.list.blocks(joining) {
            // The voters seem to start for the first time, one after the other: the double collect will soon find them.
            return;
        }
        let unreadable: VoterSet =
            joining.iter().filter(|&voter| self.is_unreadable(now.at, voter)).collect();
        if unreadable != VoterSet::EMPTY {
            self.reset(now, unreadable, ResetKind::Unreadable);
        }
    }

    pub(super) fn rejoin_wakes(&self, wake: &mut Wake) {
        if self.mismatch.is_some() || self.withdrawn {
            return;
        }
        self.count_wakes(wake);
        if !self.voters.iter().any(VoterTracker::lacks_floor) {
            return;
        }
        let wait = self.quarantine();
        for incarnation in (0..self.voters.len()).filter_map(|voter| self.seen_joining(voter)) {
            wake.at(incarnation.since.plus(self.patience()));
            wake.at(incarnation.since.plus(2 * wait));
        }
    }

    /// Polls for what a floor needs, after a voter has shown none. Every kind of floor rests on polls that are sent after
    /// the new memory was seen. A lock does not wait for the regular ones to find other voters unreadable.
    pub(super) fn poll_for_floor(&mut self, now: Moment, voter: VoterIndex, is_new_memory: bool) {
        if self.mismatch.is_some() || self.withdrawn {
            return;
        }
        if is_new_memory {
            let after = now.plus(Duration::from_nanos(1));
            self.voters.iter_mut().for_each(|tracked| tracked.poll_by(after));
        } else if self.settings.policy.resets_early() && self.time_to_unreadable(now, voter).is_zero() {
            let due = now.plus(self.patience());
            self.voters[voter].poll_by(due);
        }
    }

    /// Whether a majority lacks a floor. Nobody attempts then: the term would look like that of a lost epoch.
    pub(super) fn is_reset_due(&self) -> bool {
        self.list.blocks(self.voters_that(|tracked| tracked.reachable && tracked.lacks_floor()))
    }

    /// Whether a voter may yet show another list of voters, or that it is unused.
    fn awaits_a_voter(&self) -> bool {
        (0..self.voters.len()).any(|voter| {
            self.voters[voter].is_unheard() || self.voters[voter].reachable && self.wonders_if_unused(voter)
        })
    }

    /// How long a reset waits for such a voter.
    pub(super) fn patience(&self) -> Duration {
        if self.settings.policy.resets_early() {
            LOCK_PATIENCE + self.round_trip() * LOCK_PATIENCE_ROUND_TRIPS
        } else {
            self.settings.timing.voter_timeout
        }
    }

    /// The memory of a voter that responds, has no floor after the last join, and is the only one with its process.
    fn seen_joining(&self, voter: VoterIndex) -> Option<Incarnation> {
        let tracked = &self.voters[voter];
        let responds = tracked.reachable || self.settings.planted.has(Bug::UnansweredPollCollected);
        let counts =
            responds && tracked.lacks_floor() && tracked.shows_last_join() && tracked.same_server.is_none();
        tracked.incarnation.filter(|_| counts)
    }

    /// O(T): how long a leader may still rely on data that this voter lost.
    fn quarantine(&self) -> Duration {
        self.wait_for(self.longest_ttl_known())
    }

    /// The longest of this candidate's ttl and all ttls read since this process started: T without the voters' `:told`.
    pub(super) fn longest_ttl_known(&self) -> Duration {
        if !self.settings.planted.has(Bug::LongestTtlWithoutMemory) {
            return self.longest_ttl;
        }
        let present = self.voters.iter().filter_map(|tracked| tracked.record.as_ref()?.observation.ttl);
        present.fold(self.settings.timing.ttl, Duration::max)
    }

    /// How long until a memory without a floor is 2·O(T) old.
    pub(super) fn time_to_unreadable(&self, now: Moment, voter: VoterIndex) -> Duration {
        let tracked = &self.voters[voter];
        let shown = tracked.record.as_ref().map(|watch| watch.observation.memory.age);
        let seen = tracked.incarnation.map(|incarnation| now.observer_elapsed(incarnation.since));
        (2 * self.quarantine()).saturating_sub(shown.max(seen).unwrap_or_default())
    }

    /// *Reseed*: q other voters with a floor show a term that is large enough.
    fn reseed(&mut self, now: Moment, voter: VoterIndex) {
        let Some(incarnation) = self.seen_joining(voter) else { return };
        let early_reads = self.settings.planted.has(Bug::EarlyReseedReads);
        let terms = (0..self.voters.len()).filter(|&other| other != voter).filter_map(|other| {
            let member = &self.voters[other];
            let observation = &member.record.as_ref()?.observation;
            let read_after =
                member.answered.is_some_and(|sent| incarnation.since.is_before(sent)) || early_reads;
            let counts = observation.memory.has_floor && member.same_server.is_none();
            let of_one_election = self.settings.planted.has(Bug::FloorOfOneElection);
            let highest = if of_one_election { observation.term } else { observation.memory.highest };
            (read_after && counts).then_some((other, highest))
        });
        let read: VoterSet = terms.clone().map(|(other, _)| other).collect();
        let is_enough = self.list.is_quorum(read)
            || self.settings.planted.has(Bug::ReseedFromFormerOnly)
                && self.list.version().stage == ListStage::Both
                && self.list.at(ListVersion::first(true)).is_quorum(read);
        if let Some(largest) = terms.map(|(_, highest)| highest).max().filter(|_| is_enough)
            && self.may_reseed(incarnation.since)
            && let Some(age) = self.inherited_age(now, voter, incarnation.since, read)
        {
            self.join_once(now, voter, Seed { floor: largest, ttl: self.longest_ttl_told(), age });
        }
    }

    /// The longest ttl that this candidate or any voter knows. A leader tells its ttl to all voters that it holds, and
    /// any q others include one of them.
    fn longest_ttl_told(&self) -> Duration {
        if self.settings.planted.has(Bug::LongestTtlNotPassedOn) {
            return self.longest_ttl_known();
        }
        let told = self.voters.iter().filter_map(|tracked| tracked.record.as_ref());
        told.fold(self.longest_ttl_known(), |longest, watch| {
            longest.max(watch.observation.memory.longest_ttl)
        })
    }

    /// The double collect: at least q voters that all had no floor at one instant, and that instant.
    ///
    /// Each was first seen without a floor before any of them was last seen so, with the same instance all the time.
    fn double_collect(&self, joining: VoterSet) -> Option<(VoterSet, Moment)> {
        let last_seen = |voter: VoterIndex| {
            let tracked = &self.voters[voter];
            if self.settings.planted.has(Bug::UnansweredPollCollected) {
                tracked.polled
            } else {
                tracked.answered
            }
        };
        let collects = joining.iter().filter_map(|latest| self.seen_joining(latest)).filter_map(|latest| {
            let at_once: VoterSet = joining
                .iter()
                .filter(|&voter| {
                    let first = self
                        .seen_joining(voter)
                        .is_some_and(|incarnation| incarnation.since.is_at_or_before(latest.since));
                    first && last_seen(voter).is_some_and(|sent| latest.since.is_before(sent))
                })
                .collect();
            self.list.blocks(at_once).then_some((at_once, latest.since))
        });
        collects.max_by_key(|(at_once, _)| at_once.len())
    }

    /// Whether the other voters' floors have been unreadable for so long that waiting is no use: q voters respond, but
    /// for O(T) fewer than q others have responded with a floor. A lock relies on the age of the memory: during that time
    /// no other candidate could read them either.
    fn is_unreadable(&self, now: Moment, voter: VoterIndex) -> bool {
        let planted = self.settings.planted;
        if planted.has(Bug::NoUnreadableReset) {
            return false;
        }
        if !self.time_to_unreadable(now, voter).is_zero() && !planted.has(Bug::UnreadableResetAtOnce) {
            return false;
        }
        // Counted up to a poll that was answered, so that this process was running at its end.
        let end = self.voters[voter].answered.unwrap_or_default();
        // A voter that has just come up may be part of a first epoch that another candidate is beginning.
        let responds = |tracked: &VoterTracker| {
            let is_settled = tracked
                .incarnation
                .is_some_and(|incarnation| end.observer_elapsed(incarnation.since) >= self.patience());
            tracked.reachable && tracked.same_server.is_none() && is_settled
        };
        let answering = self.voters_that(responds);
        let is_hasty = self.settings.policy.resets_early() && !planted.has(Bug::LockWaitsForUnreadable);
        let needed = if is_hasty { self.patience() } else { self.quarantine() };
        let readable = (0..self.voters.len()).filter(|&other| other != voter).filter(|&other| {
            let long_silent = self.voters[other].member_silence.is_some_and(|silence| {
                end.observer_elapsed(silence.first) >= needed || planted.has(Bug::UnreadableResetAtOnce)
            });
            !long_silent
        });
        self.list.is_quorum(answering) && !self.list.is_quorum(readable.collect())
    }

    fn reset(&mut self, now: Now, voters: VoterSet, kind: ResetKind) {
        if !voters
            .iter()
            .filter_map(|voter| self.seen_joining(voter))
            .all(|lost| self.may_begin_epoch(lost.since))
        {
            return;
        }
        // A late voter, or a repeated join, belongs to the reset that has begun.
        let has_begun =
            self.is_reset_reported.is_some_and(|told| now.at.observer_elapsed(told) < self.quarantine());
        if kind != ResetKind::First && self.settings.on_epoch_reset == ResetPolicy::Halt {
            // If two candidates begin the first epoch at once, the other one's term is no sign of lost data.
            if !has_begun && !std::mem::replace(&mut self.is_halt_reported, true) {
                self.is_halted |= kind == ResetKind::Forgotten;
                self.actions.push_back(Action::Halted { kind });
            }
            return;
        }
        let floor = self.outside_floor(now);
        let ttl = match kind {
            // Only the unreadable voters may know the leader's ttl.
            ResetKind::Unreadable if !self.settings.planted.has(Bug::UnreadableTtlIgnored) => LONGEST_TTL,
            _ => self.longest_ttl_told(),
        };
        let seed = Seed { floor, ttl, age: Duration::ZERO };
        let joined: Vec<_> = voters.iter().filter(|&voter| self.join_once(now.at, voter, seed)).collect();
        if !joined.is_empty() && !has_begun {
            self.is_reset_reported = Some(now.at);
            self.actions.push_back(Action::EpochReset { kind, floor });
        }
    }

    /// Sends a join to a voter without a floor, unless one is under way; `true` if it was sent.
    fn join_once(&mut self, now: Moment, voter: VoterIndex, seed: Seed) -> bool {
        let Some(Incarnation { instance, .. }) = self.seen_joining(voter) else { return false };
        if self.is_asking(voter, now, |asked| asked == RequestKind::Join) {
            return false;
        }
        self.join(now, voter, instance, seed);
        true
    }

    /// The outside floor: the largest of every term read anywhere, this host's Unix time in ms, and the median of the
    /// voters' times in ms. Terms of a new epoch are larger than earlier ones unless clocks are wrong.
    pub(super) fn outside_floor(&self, now: Now) -> Term {
        let mut times: Vec<_> = self
            .voters
            .iter()
            .filter_map(|tracked| Some(tracked.record.as_ref()?.observation.time_us / 1000))
            .collect();
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or_default();
        self.largest_term.max(now.wall_us / 1000).max(median).min(TERM_LIMIT - 2)
    }
}
