//! Rule 11: how a voter that lost its data may vote again.

use std::time::Duration;

use super::requests::RequestKind;
use super::voter_memory::{Life, VoterTracker, WatchedRecord};
use super::{Candidate, Wake};
use crate::core::LONGEST_TTL;
use crate::core::event::{Action, ResetKind, ResetPolicy, VoterIndex};
use crate::core::planted::Bug;
use crate::core::record::{LeaseKey, Memory, TERM_LIMIT, Term};
use crate::core::time::{Moment, Now, whole_ms};
use crate::core::voter_set::VoterSet;

/// How often per ttl a candidate adds to the age of a voter's memory. Often enough for short-lived processes: a
/// candidate that only tries to take a lock lives for a fifth of a ttl at most.
const COUNTS_PER_TTL: u32 = 10;
/// The shortest time that a process adds when it ends, as a part of the ttl.
const LAST_COUNTS_PER_TTL: u32 = 1000;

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
            self.halt_told = false;
            // Another election's candidates may have given them a floor. This one goes on once somebody has led it.
            self.is_halted &= !self.voters.iter().any(VoterTracker::shows_a_record);
        }
        for voter in joining.iter() {
            self.reseed(now.at, voter);
        }
        if let Some(forgotten) = self.double_collect(now.at, joining) {
            let kind = if self.knows_a_term { ResetKind::Forgotten } else { ResetKind::First };
            self.reset(now, forgotten, kind);
            return;
        }
        if !self.knows_a_term && joining.len() >= self.quorum() {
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
        for watched in &self.voters {
            if let Some((life, step)) = self.waiting_to_count(watched) {
                wake.at(life.waited_since.plus(step));
            }
        }
        if !self.voters.iter().any(VoterTracker::lacks_floor) {
            return;
        }
        let wait = self.quarantine();
        for life in (0..self.voters.len()).filter_map(|voter| self.seen_joining(voter)) {
            wake.at(life.since.plus(wait));
            wake.at(life.since.plus(2 * wait));
        }
    }

    /// The memory of a voter that responds, has no floor after the last join, and is the only one with its process.
    fn seen_joining(&self, voter: VoterIndex) -> Option<Life> {
        let watched = &self.voters[voter];
        let responds = watched.reachable || self.settings.planted.has(Bug::UnansweredPollCollected);
        let counts =
            responds && watched.lacks_floor() && watched.shows_last_join() && watched.same_server.is_none();
        watched.life.filter(|_| counts)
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
        let present = self.voters.iter().filter_map(|watched| watched.record.as_ref()?.observation.ttl);
        present.fold(self.settings.timing.ttl, Duration::max)
    }

    fn has_waited(&self, now: Moment, since: Moment, times: u32) -> bool {
        now.observer_elapsed(since) >= times * self.quarantine()
            || self.settings.planted.has(Bug::NoQuarantine)
    }

    /// Whether this must wait for O(T) first, as a candidate of format 1 has to.
    fn has_to_wait(&self, now: Moment, since: Moment) -> bool {
        self.settings.planted.is_format_1() && !self.has_waited(now, since, 1)
    }

    /// *Reseed*: q other voters with a floor show a term that is large enough.
    fn reseed(&mut self, now: Moment, voter: VoterIndex) {
        let Some(life) = self.seen_joining(voter) else { return };
        if self.has_to_wait(now, life.since) {
            return;
        }
        let early_reads = self.settings.planted.has(Bug::EarlyReseedReads);
        let terms = (0..self.voters.len()).filter(|&other| other != voter).filter_map(|other| {
            let member = &self.voters[other];
            let observation = &member.record.as_ref()?.observation;
            let read_after = member.answered.is_some_and(|sent| life.since.is_before(sent)) || early_reads;
            let counts = observation.memory.has_floor && member.same_server.is_none();
            let of_one_election = self.settings.planted.has(Bug::FloorOfOneElection);
            let highest = if of_one_election { observation.term } else { observation.memory.highest };
            (read_after && counts).then_some(highest)
        });
        let (count, largest) = terms.fold((0, 0), |(count, largest), term| (count + 1, term.max(largest)));
        if count >= self.quorum() {
            self.join_once(now, voter, largest, self.longest_ttl_told());
        }
    }

    /// The longest ttl that this candidate or any voter knows. A leader tells its ttl to all voters that it holds, and
    /// any q others include one of them.
    fn longest_ttl_told(&self) -> Duration {
        if self.settings.planted.has(Bug::LongestTtlNotPassedOn) {
            return self.longest_ttl_known();
        }
        let told = self.voters.iter().filter_map(|watched| watched.record.as_ref());
        told.fold(self.longest_ttl_known(), |longest, watch| {
            longest.max(watch.observation.memory.longest_ttl)
        })
    }

    /// The double collect: at least q voters that all had no floor at one instant.
    ///
    /// Each was first seen without a floor before any of them was last seen so, with the same instance all the time.
    fn double_collect(&self, now: Moment, joining: VoterSet) -> Option<VoterSet> {
        let last_seen = |voter: VoterIndex| {
            let watched = &self.voters[voter];
            if self.settings.planted.has(Bug::UnansweredPollCollected) {
                watched.polled
            } else {
                watched.answered
            }
        };
        joining.iter().filter_map(|latest| self.seen_joining(latest)).find_map(|latest| {
            let at_once: VoterSet = joining
                .iter()
                .filter(|&voter| {
                    let first =
                        self.seen_joining(voter).is_some_and(|life| life.since.is_at_or_before(latest.since));
                    first && last_seen(voter).is_some_and(|sent| latest.since.is_before(sent))
                })
                .collect();
            (at_once.len() >= self.quorum() && !self.has_to_wait(now, latest.since)).then_some(at_once)
        })
    }

    /// Whether the other voters' floors have been unreadable for so long that waiting is no use: q voters respond, but
    /// for O(T) fewer than q others have responded with a floor.
    fn is_unreadable(&self, now: Moment, voter: VoterIndex) -> bool {
        let planted = self.settings.planted;
        if planted.has(Bug::NoUnreadableReset) {
            return false;
        }
        let Some(life) = self.seen_joining(voter) else { return false };
        if !self.has_waited(now, life.since, 2) && !planted.has(Bug::UnreadableResetAtOnce) {
            return false;
        }
        let responds =
            |voter: VoterIndex| self.voters[voter].reachable && self.voters[voter].same_server.is_none();
        let answering = (0..self.voters.len()).filter(|&voter| responds(voter)).count();
        // A voter counts as readable until polls over O(T) have shown no floor.
        let readable = (0..self.voters.len()).filter(|&other| other != voter).filter(|&other| {
            let silence = self.voters[other].member_silence;
            let long_silent = silence.is_some_and(|silence| {
                silence.last.observer_elapsed(silence.first) >= self.quarantine()
                    || planted.has(Bug::UnreadableResetAtOnce)
            });
            !long_silent
        });
        answering >= self.quorum() && readable.count() < self.quorum()
    }

    fn reset(&mut self, now: Now, voters: VoterSet, kind: ResetKind) {
        // A late voter, or a repeated join, belongs to the reset that has begun.
        let has_begun = self.reset_told.is_some_and(|told| now.at.observer_elapsed(told) < self.quarantine());
        if kind != ResetKind::First && self.settings.on_epoch_reset == ResetPolicy::Halt {
            // If two candidates begin the first epoch at once, the other one's term is no sign of lost data.
            if !has_begun && !std::mem::replace(&mut self.halt_told, true) {
                self.is_halted |= kind == ResetKind::Forgotten;
                self.actions.push_back(Action::Halted { kind });
            }
            return;
        }
        let floor = self.outside_floor(now);
        let ttl = match kind {
            // Only the unreadable voters may know the leader's ttl, unless nobody has led yet as far as is known.
            ResetKind::Unreadable
                if self.knows_a_term && !self.settings.planted.has(Bug::UnreadableTtlIgnored) =>
            {
                LONGEST_TTL
            }
            _ => self.longest_ttl_told(),
        };
        let joined: Vec<_> =
            voters.iter().filter(|&voter| self.join_once(now.at, voter, floor, ttl)).collect();
        if !joined.is_empty() && !has_begun {
            self.reset_told = Some(now.at);
            self.actions.push_back(Action::EpochReset { kind, floor });
        }
    }

    /// Sends a join to a voter without a floor, unless one is under way; `true` if it was sent.
    fn join_once(&mut self, now: Moment, voter: VoterIndex, floor: Term, ttl: Duration) -> bool {
        let Some(Life { instance, .. }) = self.seen_joining(voter) else { return false };
        if self.is_asking(voter, now, |asked| asked == RequestKind::Join) {
            return false;
        }
        self.join(now, voter, instance, (floor, ttl));
        true
    }

    /// How old a memory must be before a name without a record is free: O of the longest ttl that this candidate or the
    /// voter knows, but at most of twice this candidate's ttl.
    pub(super) fn wait_for_free(&self, memory: &Memory) -> Duration {
        let theirs = if self.settings.planted.has(Bug::LongestTtlWithoutHints) {
            Duration::ZERO
        } else {
            memory.longest_ttl
        };
        self.wait_for(self.longest_ttl_known().max(theirs).min(2 * self.settings.timing.ttl))
    }

    /// The voter's memory, and how much time has to pass before this candidate adds it to the memory's age.
    fn waiting_to_count(&self, watched: &VoterTracker) -> Option<(Life, Duration)> {
        let memory = &watched.record.as_ref()?.observation.memory;
        let life = watched.life?;
        let shows_last_count =
            watched.counted.is_none_or(|count| watched.answered.is_some_and(|sent| count.is_before(sent)));
        let is_known = watched.reachable && watched.same_server.is_none() && shows_last_count;
        let often =
            self.settings.timing.ttl / if self.withdrawn { LAST_COUNTS_PER_TTL } else { COUNTS_PER_TTL };
        let is_left = |watch: &WatchedRecord| watch.is_held() && watch.observation.key == LeaseKey::Free;
        let step = match self.wait_for_free(memory).saturating_sub(life.waited) {
            // The holder seems to have crashed. The count helps later processes, if this one ends before it can lead.
            Duration::ZERO if watched.record.as_ref().is_some_and(is_left) => often,
            // Old enough here, but others may have a longer ttl, and each count clears up: goes on ever less often.
            Duration::ZERO => often.max(life.waited / 4).min(self.wait_for(LONGEST_TTL)),
            missing => missing.min(often),
        };
        // The voter keeps whole milliseconds.
        let step = Duration::from_millis(whole_ms(step)) + Duration::from_millis(1);
        (is_known && !self.settings.planted.is_format_1()).then_some((life, step))
    }

    /// A process that ends adds the time since its last count or its first poll, so that short-lived ones add up.
    /// Not so one of many locks of a process: each such count would void the longer one that another process has begun.
    pub(super) fn count_before_the_end(&mut self, now: Moment) {
        if self.withdrawn && !self.shares_waiting && self.mismatch.is_none() {
            (0..self.voters.len()).for_each(|voter| self.count_waiting(now, voter));
        }
    }

    /// Adds to the age of the voter's memory. If several candidates add the same time, the voter accepts only one.
    fn count_waiting(&mut self, now: Moment, voter: VoterIndex) {
        let Some((life, step)) = self.waiting_to_count(&self.voters[voter]) else { return };
        let add = now.observer_elapsed(life.waited_since);
        if add >= step && !self.is_asking(voter, now, |asked| asked == RequestKind::CountWaiting) {
            self.voters[voter].counted = Some(now);
            self.add_waiting(now, voter, life.instance, (life.waited, Duration::from_millis(whole_ms(add))));
        }
    }

    /// The outside floor: the largest of every term read anywhere, this host's Unix time in ms, and the median of the
    /// voters' times in ms. Terms of a new epoch are larger than earlier ones unless clocks are wrong.
    pub(super) fn outside_floor(&self, now: Now) -> Term {
        let mut times: Vec<_> = self
            .voters
            .iter()
            .filter_map(|watched| Some(watched.record.as_ref()?.observation.time_us / 1000))
            .collect();
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or_default();
        self.largest_term.max(now.wall_us / 1000).max(median).min(TERM_LIMIT - 2)
    }
}
