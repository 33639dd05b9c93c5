//! Rule 12: asks the voters whether this candidate still leads.

use super::{Candidate, State};
use crate::event::Action;
use crate::time::Moment;

/// The most requests for verification that may wait; further ones are answered "unknown" at once.
const MOST_VERIFICATIONS: usize = 16;

impl Candidate {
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
            if self.list.is_quorum(leadership.confirmed_if(|sent| asked.is_at_or_before(sent))) {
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
