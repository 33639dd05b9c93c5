//! Rules C2 and C4: what a candidate does when the list of voters changes (protocol.md §11).

use super::requests::{PendingRequest, RequestKind};
use super::voter_memory::VoterTracker;
use super::{Candidate, State};
use crate::event::EndReason;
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
                self.fail_attempt(now);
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
        let has_answered = |tracked: &VoterTracker| {
            tracked.record.is_some() && tracked.answered.is_some_and(|sent| since.is_before(sent))
        };
        self.list.version().stage != ListStage::Former
            || self.list.present().without(self.voters_that(has_answered)) == VoterSet::EMPTY
            || self.settings.planted.has(Bug::ResetWithoutPresentVoters)
    }
}
