//! Rule 12: asks the voters whether this candidate still leads, and promises that nobody else will for some time.
//!
//! A promise follows rule 2 of [`crate::lease`]: it is never taken back, and never reaches beyond the validity. So it holds
//! after a crash, too, and only a release could break it. `resigning` delays that.

use std::time::Duration;

use super::{Candidate, State};
use crate::event::Action;
use crate::lease::Deadlines;
use crate::planted::Bug;
use crate::record::Term;
use crate::time::Moment;

/// The most requests for verification that may wait; further ones are answered "unknown" at once.
const MOST_VERIFICATIONS: usize = 16;

impl Candidate {
    /// Promises that nobody else leads from `now` on, and returns for how long: for `at_most`, or until `fence_margin`
    /// before the end of the validity. Call it after [`Action::Verified`], and before anybody gets the answer.
    ///
    /// `None` unless it leads `term`. A leader that is stopping promises nothing, or callers could keep it for ever.
    pub fn promise(
        &mut self,
        now: Moment,
        term: Term,
        at_most: Duration,
        fence_margin: Duration,
    ) -> Option<Duration> {
        let State::Leading(leadership) = &self.state else { return None };
        let is_stopping = leadership.is_stopping() && !self.settings.planted.has(Bug::PromiseWhileStopping);
        let until = leadership.until();
        let hard = until.minus(fence_margin);
        let promise = Deadlines { soft: hard, hard, until }.ending_by(now.plus(at_most));
        if leadership.term() != term || is_stopping || !now.is_before(promise.hard) {
            return None;
        }
        self.promised = self.promised.latest(promise);
        Some(promise.hard.observer_elapsed(now))
    }

    /// For how long promises delay a release, if they do.
    #[must_use]
    pub fn promise_left(&self, now: Moment) -> Option<Duration> {
        let bug = match self.state {
            State::Stopping(_) => Bug::PromiseEndsWithLeadership,
            State::Standby | State::Electing(_) | State::Leading(_) => Bug::ReleaseWithinPromise,
        };
        let lasts = !self.promised.allows_release(now) && !self.settings.planted.has(bug);
        lasts.then(|| self.promised.until.leader_elapsed(now))
    }

    pub(super) fn on_verify(&mut self, now: Moment, request: u64) {
        match &mut self.state {
            State::Leading(leadership) if leadership.verifications.len() < MOST_VERIFICATIONS => {
                leadership.verifications.push((request, now));
                let (ballot, term) = (leadership.ballot(), leadership.term());
                for voter in 0..self.voters.len() {
                    if matches!(&self.state, State::Leading(leadership) if leadership.counts(voter)) {
                        self.confirm(now, voter, ballot, term);
                    }
                }
            }
            _ => self.actions.push_back(Action::Verified { request, term: None }),
        }
    }

    /// Rule 12: needs q confirms that were sent after the request.
    pub(super) fn answer_verifications(&mut self, now: Moment) {
        let limit = self.settings.timing.voter_timeout;
        let State::Leading(leadership) = &mut self.state else { return };
        let term = leadership.term();
        for (request, asked) in std::mem::take(&mut leadership.verifications) {
            if self.list.for_leases().is_quorum(leadership.confirmed_if(|sent| asked.is_at_or_before(sent))) {
                self.actions.push_back(Action::Verified { request, term: Some(term) });
            } else if asked.plus(limit).is_at_or_before(now) {
                self.actions.push_back(Action::Verified { request, term: None });
            } else {
                leadership.verifications.push((request, asked));
            }
        }
    }

    pub(super) fn end_verifications(&mut self) {
        let State::Leading(leadership) = &mut self.state else { return };
        for (request, _) in std::mem::take(&mut leadership.verifications) {
            self.actions.push_back(Action::Verified { request, term: None });
        }
    }
}
