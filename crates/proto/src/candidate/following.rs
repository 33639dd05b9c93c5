//! Rules C2 and C4: what a candidate does when the list of voters changes (protocol.md §11).

use std::cmp::Reverse;
use std::time::Duration;

use super::requests::{PendingRequest, RequestKind};
use super::voter_memory::VoterTracker;
use super::{Candidate, State};
use crate::decision::AttemptFailure;
use crate::event::{EndReason, VoterIndex};
use crate::list_version::{ListStage, ListVersion};
use crate::planted::Bug;
use crate::time::Moment;
use crate::voter_list::VoterList;
use crate::voter_set::VoterSet;

impl Candidate {
    /// The voters, and which of them decide for this candidate. Only `handle` changes this.
    #[must_use]
    pub fn list(&self) -> VoterList {
        self.list
    }

    /// A voter has done nothing, because it has a later version. That is no loss: a leader keeps its term.
    pub(super) fn on_later_list(&mut self, now: Moment, pending: &PendingRequest, version: ListVersion) {
        if version.number > self.list.version().number {
            self.follow(now, version);
        }
        match (pending.kind, &self.state) {
            (RequestKind::Observe, _) => self.voters[pending.voter].landed(now, pending.sent),
            (RequestKind::Confirm(ballot), State::Leading(lease)) if lease.ballot() == ballot => {
                self.confirm(now, pending.voter, ballot, lease.term());
            }
            (RequestKind::Release(ballot), _) => self.release(now, pending.voter, ballot),
            _ => {}
        }
    }

    fn follow(&mut self, now: Moment, version: ListVersion) {
        let goes_back = version.would_undo(self.list.version())
            && !self.settings.planted.has(Bug::LeaderGoesBackToFormer);
        self.list = self.list.at(version);
        match &mut self.state {
            // Former voters may have confirmed after their mark, and the command does not wait for such a lease.
            State::Leading(_) if goes_back => self.end_leadership(EndReason::Lost),
            State::Leading(lease) => lease.follow(self.list, now),
            // Its grants show the terms of another quorum.
            State::Electing(_) if !self.settings.planted.has(Bug::AttemptOutlivesList) => {
                self.fail_attempt(now, AttemptFailure::ListChanged);
            }
            _ => {}
        }
        self.forget_retired();
        for voter in self.list.asked().iter() {
            // Attempts, floors and adoptions rest on polls of one version.
            let tracked = &mut self.voters[voter];
            (tracked.answered, tracked.outdated) = (None, Some(now));
            tracked.poll_by(now);
        }
    }

    /// Voters that are not asked any more count as silent.
    pub(super) fn forget_retired(&mut self) {
        for voter in self.list.all().without(self.list.asked()).iter() {
            self.voters[voter] = VoterTracker::default();
            self.voters[voter].note_failure();
        }
        self.note_same_servers();
    }

    /// Rule C4: whether a loss that was first seen at `since` allows a floor from outside. Former voters without data
    /// may have been retired, which only the present ones would show.
    pub(super) fn may_begin_epoch(&self, since: Moment) -> bool {
        self.has_asked_present_list(since) || self.settings.planted.has(Bug::ResetWithoutPresentVoters)
    }

    /// Rule C4: whether it allows a floor from the other voters. Retired ones know none of the later terms.
    pub(super) fn may_reseed(&self, since: Moment) -> bool {
        self.has_asked_present_list(since) || self.settings.planted.has(Bug::ReseedWithoutPresentVoters)
    }

    /// Rule C4: the age that a voter gets with a floor from the voters `read`. `None`: wait for more responses.
    ///
    /// If no present voter shows a change, the present list has never decided alone. So a new voter has lost no lease
    /// that the former list does not know, and need not wait longer than that list.
    pub(super) fn inherited_age(
        &self,
        now: Moment,
        voter: VoterIndex,
        since: Moment,
        read: VoterSet,
    ) -> Option<Duration> {
        let planted = self.settings.planted;
        let is_new = self.list.version().stage == ListStage::Former && self.list.added().contains(voter);
        if !is_new || planted.has(Bug::NoAgeForNewVoters) {
            return Some(Duration::ZERO);
        }
        let missing = self.list.present().without(self.answered_since(since));
        if !missing.is_empty() && !planted.has(Bug::AgeWithoutAllPresentVoters) {
            let may_answer = self.voters_that(|tracked| tracked.reachable || tracked.is_unheard());
            let waits = missing.without(may_answer).is_empty() && now.is_before(since.plus(self.patience()));
            return (!waits).then_some(Duration::ZERO);
        }
        let age =
            |other: VoterIndex| Some((other, self.voters[other].record.as_ref()?.observation.memory.age));
        let mut ages: Vec<_> = read.iter().filter_map(age).collect();
        ages.sort_unstable_by_key(|&(_, age)| Reverse(age));
        Some(self.list.at_quorum(ages).unwrap_or_default())
    }

    fn has_asked_present_list(&self, since: Moment) -> bool {
        let answered = self.answered_since(since);
        let lacks_one = self.settings.planted.has(Bug::FloorNeedsAllPresentVoters)
            && !self.list.present().without(answered).is_empty();
        self.list.version().stage != ListStage::Former
            || self.list.is_present_majority(answered) && !lacks_one
    }

    /// The voters that have shown this candidate's version of the lists, or none, to a poll sent after `since`.
    fn answered_since(&self, since: Moment) -> VoterSet {
        self.voters_that(|tracked| {
            let is_recent = tracked.answered.is_some_and(|sent| since.is_before(sent));
            is_recent && tracked.record.is_some() && tracked.same_server.is_none()
        })
    }
}
