//! Rule 11, the time: how old a voter's memory must be, and how candidates add to its age.

use std::time::Duration;

use super::requests::RequestKind;
use super::voter_memory::{Incarnation, VoterTracker};
use super::{Candidate, Wake};
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{Memory, Observation, ServerUse, Standing};
use crate::time::{Moment, whole_ms};
use crate::trust::TrustServers;

/// How often per ttl a candidate adds to the age of a young memory, for hosts that have no mark there.
const COUNTS_PER_TTL: u32 = 10;
/// The shortest time that a process adds when it ends, as a part of the ttl.
const LAST_COUNTS_PER_TTL: u32 = 1000;
/// The longest time between two counts, each of which clears up a page of the memory.
const LONGEST_COUNT: Duration = Duration::from_mins(1);
/// A mark proves up to this much less than has passed, because its readings are whole milliseconds.
const MARK_ROUNDING: Duration = Duration::from_millis(2);

impl Candidate {
    /// Whether the election is free at a voter without a record of it: no leader can rely on data that the voter lost.
    pub(super) fn is_free(&self, memory: &Memory) -> bool {
        memory.has_floor
            && (self.missing_age(memory).is_zero() || self.settings.planted.has(Bug::NoQuarantine))
    }

    /// How much older the memory must be for that.
    pub(super) fn missing_age(&self, memory: &Memory) -> Duration {
        let uptime =
            if self.settings.policy.counts_unused_uptime() { memory.unused_for } else { Duration::ZERO };
        self.wait_for_free(memory).saturating_sub(memory.age.saturating_add(uptime))
    }

    /// Polls a voter when this host's mark will make its memory old enough, if that is before the next regular poll.
    pub(super) fn poll_when_old_enough(&mut self, voter: VoterIndex, received: Moment, shown: &Observation) {
        if shown.standing == Standing::Member || self.withdrawn {
            return;
        }
        let missing = self.missing_age(&shown.memory);
        // No sooner than a tenth of the interval: the age may not grow, if the server's clock is stopped.
        let interval = self.settings.timing.observe_interval;
        if !missing.is_zero() && missing < interval {
            self.voters[voter].poll_by(received.plus((missing + MARK_ROUNDING).max(interval / 10)));
        }
    }

    /// Whether this is a lock that has yet to ask if the voter's server is unused. Only `INFO` can tell.
    pub(super) fn wonders_if_unused(&self, voter: VoterIndex) -> bool {
        let tracked = &self.voters[voter];
        self.settings.policy.counts_unused_uptime()
            && self.settings.trust_servers == TrustServers::None
            && tracked.lacks_floor()
            && tracked.incarnation.is_some_and(|incarnation| incarnation.server_use.is_none())
    }

    /// For how long no voter's server had granted anything before its memory began. The shortest uptime counts: a voter
    /// that has just restarted may have had a holder, whose other voters were replaced.
    pub(super) fn unused_for(&self) -> Duration {
        let uses = self
            .list
            .asked()
            .iter()
            .map(|voter| self.voters[voter].incarnation.and_then(|incarnation| incarnation.server_use));
        let counted = if self.settings.planted.has(Bug::SomeUnusedTrusted) { uses.max() } else { uses.min() };
        match counted.flatten() {
            Some(ServerUse::Unused(uptime)) => uptime,
            Some(ServerUse::Used) | None => Duration::ZERO,
        }
    }

    pub(super) fn count_wakes(&self, wake: &mut Wake) {
        for (incarnation, step) in self.voters.iter().filter_map(|tracked| self.waiting_to_count(tracked)) {
            wake.at(incarnation.waited_since.plus(step));
        }
    }

    /// How old a memory must be before a name without a record is free: O of the longest ttl that this candidate or the
    /// voter knows, but at most of twice this candidate's ttl.
    pub(super) fn wait_for_free(&self, memory: &Memory) -> Duration {
        let theirs = if self.settings.planted.has(Bug::LongestTtlWithoutHints) {
            Duration::ZERO
        } else {
            memory.lost_ttl
        };
        self.wait_for(self.longest_ttl_known().max(theirs).min(2 * self.settings.timing.ttl))
    }

    /// The voter's memory, and how much time has to pass before this candidate adds it to the memory's age.
    fn waiting_to_count(&self, tracked: &VoterTracker) -> Option<(Incarnation, Duration)> {
        let memory = &tracked.record.as_ref()?.observation.memory;
        let incarnation = tracked.incarnation?;
        let shows_last_count =
            tracked.counted.is_none_or(|count| tracked.answered.is_some_and(|sent| count.is_before(sent)));
        let is_known = tracked.reachable && tracked.same_server.is_none() && shows_last_count;
        let often =
            self.settings.timing.ttl / if self.withdrawn { LAST_COUNTS_PER_TTL } else { COUNTS_PER_TTL };
        let step = match self.wait_for_free(memory).saturating_sub(incarnation.waited) {
            // Old enough here, but others may have a longer ttl, and each count clears up: goes on ever less often.
            Duration::ZERO => often.max(incarnation.waited / 4).min(LONGEST_COUNT),
            missing => missing.min(often),
        };
        // The voter keeps whole milliseconds.
        let step = Duration::from_millis(whole_ms(step)) + Duration::from_millis(1);
        is_known.then_some((incarnation, step))
    }

    /// A process that ends adds the time since its last count or its first poll, so that short-lived ones add up.
    /// Not so one of many locks of a process: each such count would void the longer one that another process has begun.
    pub(super) fn count_before_the_end(&mut self, now: Moment) {
        if self.withdrawn && !self.shares_waiting && self.mismatch.is_none() {
            (0..self.voters.len()).for_each(|voter| self.count_waiting(now, voter));
        }
    }

    /// Adds to the age of the voter's memory. If several candidates add the same time, the voter accepts only one.
    pub(super) fn count_waiting(&mut self, now: Moment, voter: VoterIndex) {
        let Some((incarnation, step)) = self.waiting_to_count(&self.voters[voter]) else { return };
        // A count would write the former list there, which may have been retired before all new voters lost their data.
        if !self.list.deciding().contains(voter) && self.voters[voter].lacks_floor() {
            return;
        }
        let add = now.observer_elapsed(incarnation.waited_since);
        let has_just_failed = self.voters[voter].counted.is_some_and(|counted| {
            incarnation.waited_since.is_at_or_before(counted)
                && now.observer_elapsed(counted) < self.settings.timing.observe_interval
        });
        if add >= step
            && !has_just_failed
            && !self.is_asking(voter, now, |asked| asked == RequestKind::CountWaiting)
        {
            self.voters[voter].counted = Some(now);
            self.add_waiting(
                now,
                voter,
                incarnation.instance,
                (incarnation.waited, Duration::from_millis(whole_ms(add))),
            );
        }
    }
}
