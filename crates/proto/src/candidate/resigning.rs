//! Resignation, and the way back to standby: the work stops and all promises pass, then the ballot is released.

use super::{Candidate, State};
use crate::decision::AttemptFailure;
use crate::event::{Action, Cooldown, EndReason};
use crate::planted::Bug;
use crate::record::Ballot;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How many of its own dead ballots a candidate remembers, to release them again where a voter still shows them. An
/// older one is treated like the ballot of any crashed candidate: it has to stay unchanged for O.
const DEAD_BALLOTS_KEPT: usize = 256;

impl Candidate {
    pub(super) fn on_resign(&mut self, now: Moment, stand_back: Cooldown) {
        let gives_up = stand_back == Cooldown::ForGood
            && !self.withdrawn
            && matches!(self.state, State::Standby | State::Electing(_));
        match stand_back {
            // Of several cooldowns the longest counts.
            Cooldown::For(duration) => self.cooldown = self.cooldown.max(duration),
            Cooldown::ForGood => self.withdrawn = true,
        }
        match &mut self.state {
            State::Standby => self.begin_cooldown(now),
            State::Stopping(_) => {}
            State::Electing(_) => self.fail_attempt(now, AttemptFailure::Resigned),
            State::Leading(leadership) => {
                if leadership.begin_stop() {
                    self.actions.push_back(Action::StopWork { reason: EndReason::Resigned });
                }
                if self.settings.planted.has(Bug::ReleaseBeforeStop) {
                    self.on_work_stopped(now);
                }
            }
        }
        if gives_up {
            self.leave_marks(now);
        }
    }

    pub(super) fn on_work_stopped(&mut self, now: Moment) {
        self.awaits_release = match &self.state {
            State::Standby | State::Electing(_) => false,
            State::Leading(leadership) => leadership.is_stopping(),
            State::Stopping(_) => true,
        };
        self.release_if_due(now);
    }

    /// Rule 10: releases once the work has stopped and no promise lasts. Until then a leader goes on renewing.
    pub(super) fn release_if_due(&mut self, now: Moment) {
        if !self.awaits_release || self.promise_left(now).is_some() {
            return;
        }
        self.awaits_release = false;
        match &self.state {
            State::Standby | State::Electing(_) => {}
            State::Leading(leadership) => {
                let (ballot, term) = (leadership.ballot(), leadership.term());
                self.end_verifications();
                self.actions.push_back(Action::Ended { term, reason: EndReason::Resigned });
                self.become_standby(now, ballot, self.may_hold);
            }
            State::Stopping(ballot) => {
                let ballot = *ballot;
                self.become_standby(now, ballot, self.may_hold);
            }
        }
    }

    /// Whether the work has stopped, and the release waits for a promise. Only `handle` changes this.
    #[must_use]
    pub fn awaits_release(&self) -> bool {
        self.awaits_release
    }

    /// The only way back to standby for a candidate that may hold voters. Releases the ballot at the voters in
    /// `may_hold` only: more requests would load the voters while another candidate is being elected.
    pub(super) fn become_standby(&mut self, now: Moment, ballot: Ballot, may_hold: VoterSet) {
        self.state = State::Standby;
        if self.dead_ballots.len() == DEAD_BALLOTS_KEPT {
            self.dead_ballots.pop_front();
        }
        self.dead_ballots.push_back(ballot);
        // Before the releases: a voter whose memory is old enough removes the released record.
        self.count_before_the_end(now);
        may_hold.iter().for_each(|voter| self.release(now, voter, ballot));
        self.begin_cooldown(now);
    }

    fn begin_cooldown(&mut self, now: Moment) {
        self.no_campaign_before =
            self.no_campaign_before.latest(now.plus(std::mem::take(&mut self.cooldown)));
    }
}
