//! Rule 10: a ballot is released once the work has stopped and all promises have passed.
//!
//! A promise (rule 12) follows rule 2 of [`crate::lease`]: it is never taken back, and never reaches beyond the
//! validity. So it holds after a crash, too, and only a release could break it.

use std::collections::VecDeque;
use std::time::Duration;

use super::context::Context;
use super::leading::Leader;
use super::memory_age;
use super::state::Role;
use super::wake::Wake;
use crate::event::VoterIndex;
use crate::lease::Deadlines;
use crate::planted::{Bug, Mutation};
use crate::record::{Ballot, RecordVersion};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How many of its own dead ballots a candidate remembers, to release them again if a voter still shows them. An
/// older one is treated like the ballot of any crashed candidate: it has to stay unchanged for O.
const MAX_DEAD_BALLOTS: usize = 256;

/// What delays the next release, and which ballots were released.
#[derive(Debug, Default)]
pub(super) struct Releaser {
    /// The latest instants that anybody was promised after a verification.
    promised: Deadlines,
    /// The work has stopped, and only a promise keeps the ballot from being released.
    is_waiting: bool,
    dead_ballots: VecDeque<Ballot>,
    /// The candidate goes on with the waiting of earlier candidates of its process, as later ones will.
    shares_waiting: bool,
}

impl Releaser {
    pub(super) fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    pub(super) fn promised_until(&self) -> Moment {
        self.promised.until
    }

    pub(super) fn is_dead(&self, ballot: Ballot) -> bool {
        self.dead_ballots.contains(&ballot)
    }

    pub(super) fn last_dead(&self) -> Option<Ballot> {
        self.dead_ballots.back().copied()
    }

    /// See [`super::Candidate::promise`].
    pub(super) fn promise(
        &mut self,
        leader: &Leader,
        planted: Mutation,
        now: Moment,
        at_most: Duration,
        fence_margin: Duration,
    ) -> Option<Duration> {
        let until = leader.lease().until();
        let hard = until.minus(fence_margin);
        let promise = Deadlines { soft: hard, hard, until }.ending_by(now.plus(at_most));
        if leader.is_stopping() && !planted.has(Bug::PromiseWhileStopping) || !now.is_before(promise.hard) {
            return None;
        }
        self.promised = self.promised.latest(promise);
        Some(promise.hard.observer_elapsed(now))
    }

    /// For how long promises delay a release, if they do.
    pub(super) fn promise_left(&self, role: Role, planted: Mutation, now: Moment) -> Option<Duration> {
        let bug = match role {
            Role::Stopping => Bug::PromiseEndsWithLeadership,
            Role::Standby | Role::Electing | Role::Leading => Bug::ReleaseWithinPromise,
        };
        let lasts = !self.promised.allows_release(now) && !planted.has(bug);
        lasts.then(|| self.promised.until.leader_elapsed(now))
    }

    /// From now on only promises delay the release.
    pub(super) fn on_work_stopped(&mut self) {
        self.is_waiting = true;
    }

    pub(super) fn is_due(&self, cx: &Context<'_>, role: Role) -> bool {
        self.is_waiting && self.promise_left(role, cx.planted(), cx.now()).is_none()
    }

    pub(super) fn share_waiting(&mut self) {
        self.shares_waiting = true;
    }

    /// Releases the ballot at the voters in `may_hold` only: more requests would load the voters while another
    /// candidate is being elected. `is_last`: the candidate has withdrawn.
    pub(super) fn release(
        &mut self,
        cx: &mut Context<'_>,
        ballot: Ballot,
        may_hold: VoterSet,
        is_last: bool,
    ) {
        self.is_waiting = false;
        if self.dead_ballots.len() == MAX_DEAD_BALLOTS {
            self.dead_ballots.pop_front();
        }
        self.dead_ballots.push_back(ballot);
        // Before the releases: a voter whose memory is old enough removes the released record. One of many locks of a
        // process does not count: each such count would void the longer one that another process has begun.
        if is_last && !self.shares_waiting && !cx.is_inert() {
            memory_age::count_before_the_end(cx);
        }
        may_hold.iter().for_each(|voter| cx.release(voter, ballot));
    }

    /// Repeats the release if a voter still shows a dead ballot as its holder.
    pub(super) fn on_observed(&self, cx: &mut Context<'_>, voter: VoterIndex, seen: &RecordVersion) {
        if let Some(holder) = seen.holder.filter(|&holder| !seen.released && self.is_dead(holder)) {
            cx.release(voter, holder);
        }
    }

    pub(super) fn wakes(&self, wake: &mut Wake) {
        if self.is_waiting {
            wake.at(self.promised.until);
        }
    }
}
