//! What a poll asks of marks, and when it leaves one for later processes of this host (protocol.md §3).
//!
//! The voter marks its memory for any caller that has seen it. A record is marked only on request, because most are
//! renewed a moment later.

use super::voter_memory::{VoterTracker, WatchedRecord};
use super::{Candidate, State};
use crate::event::VoterIndex;
use crate::mark::PollOptions;
use crate::time::Moment;
use crate::trust::TrustServers;

/// The poll with which a lock that gives up leaves its marks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum LastMark {
    #[default]
    None,
    Due,
    Sent(Moment),
}

impl VoterTracker {
    /// The held record, if this host has no mark on it and the high-water mark names its version.
    fn unmarked_record(&self) -> Option<&WatchedRecord> {
        let watch = self.record.as_ref().filter(|watch| watch.is_held() && !watch.is_marked)?;
        self.high_water.is_some_and(|seen| seen.version == watch.observation.seen.version).then_some(watch)
    }
}

impl Candidate {
    /// The options of a poll that is sent now.
    pub(super) fn poll_options(&mut self, now: Moment, voter: VoterIndex) -> PollOptions {
        let tracked = &mut self.voters[voter];
        let is_last = tracked.last_mark == LastMark::Due;
        if is_last {
            tracked.last_mark = LastMark::Sent(now);
        }
        let tracked = &self.voters[voter];
        // With `data` the time that was watched before an error does not count.
        let counts = tracked.reachable || self.settings.trust_servers != TrustServers::Data;
        let unchanged = tracked.unmarked_record().filter(|_| counts).and_then(|watch| {
            let unchanged = now.observer_elapsed(watch.unchanged_since);
            // Leaders renew more than twice in a ttl.
            (is_last || Some(2 * unchanged) >= watch.observation.ttl).then_some(unchanged)
        });
        // What it has watched itself, a candidate need not ask. A lock that expected a free name has watched nothing.
        let is_lock_waiting = self.settings.policy.hands_on_waiting()
            && matches!(self.state, State::Standby | State::Electing(_));
        let may_learn = |watch: &WatchedRecord| {
            !self.is_free(&watch.observation.memory) || is_lock_waiting && !watch.is_held()
        };
        PollOptions {
            asks_marks: tracked.record.as_ref().is_none_or(may_learn),
            asks_if_unused: self.wonders_if_unused(voter),
            unchanged,
            claim: self.name_claim(voter),
        }
    }

    /// A lock gives up: polls the voters once more that would make the next one wait from the beginning.
    pub(super) fn leave_marks(&mut self, now: Moment) {
        if !self.settings.policy.hands_on_waiting() || self.mismatch.is_some() && self.has_odd_voter() {
            return;
        }
        for voter in 0..self.voters.len() {
            let tracked = &self.voters[voter];
            let is_young =
                tracked.record.as_ref().is_some_and(|watch| !self.is_free(&watch.observation.memory));
            if tracked.reachable && (is_young || tracked.unmarked_record().is_some()) {
                self.voters[voter].last_mark = LastMark::Due;
                self.poll(now, voter);
            }
        }
    }

    /// Whether a lock that gave up still waits for a voter to take its marks. Only `handle` changes this.
    #[must_use]
    pub fn is_leaving_marks(&self) -> bool {
        self.voters.iter().any(|tracked| match tracked.last_mark {
            LastMark::None => false,
            LastMark::Due => true,
            LastMark::Sent(sent) => tracked.in_flight.contains(&sent),
        })
    }
}
