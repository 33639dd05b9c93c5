//! Rule 7: a leader takes over voters that it lacks.

use std::time::Duration;

use super::{FLOOR_ADOPTION_OF_TTL, shows_holder};
use crate::candidate::requests::RequestKind;
use crate::candidate::{Candidate, State};
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{Ballot, GrantTerm, RecordVersion, Standing, Term};
use crate::time::{Moment, Now};

impl Candidate {
    pub(super) fn heal(&mut self, now: Now) {
        if self.mismatch.is_some() {
            return;
        }
        for voter in 0..self.voters.len() {
            let State::Leading(leadership) = &self.state else { return };
            let tracked = &self.voters[voter];
            let is_known = tracked.reachable && tracked.answered.is_some();
            let Some(watch) = tracked.record.as_ref().filter(|_| is_known) else { continue };
            let (ballot, term) = (leadership.ballot, leadership.term);
            let is_ours = leadership.counts(voter) || shows_holder(&watch.observation, ballot);
            if is_ours
                || tracked.same_server.is_some()
                || self.is_asking(voter, now.at, |asked| {
                    matches!(asked, RequestKind::Adopt(_) | RequestKind::Grant(_))
                })
            {
                continue;
            }
            let fresh =
                self.list.for_leases().is_quorum(leadership.confirmed_if(|sent| watch.since.is_before(sent)))
                    || self.settings.planted.has(Bug::AdoptWithoutConfirms);
            let waited = now.at.leader_elapsed(watch.since);
            let impossible = waited >= self.settings.timing.ttl / FLOOR_ADOPTION_OF_TTL
                && !self.has_odd_voter()
                && self.may_begin_epoch(watch.since);
            match (watch.observation.standing, fresh) {
                (_, true) if self.has_just_sent_adopt(voter, now.at) => {}
                (Standing::Member, true) => {
                    if let Some(basis) = self.eligible(voter, now.at) {
                        self.take_over(now.at, voter, ballot, basis, term);
                    }
                }
                (Standing::Joining, true) => self.adopt_joining(now.at, voter, ballot, term),
                (Standing::Joining, false) if impossible && !self.has_just_sent_adopt(voter, now.at) => {
                    let floor = self.outside_floor(now).max(term);
                    self.adopt_joining(now.at, voter, ballot, floor);
                }
                (Standing::Member, false) if self.eligible(voter, now.at).is_none() => {}
                (_, false) => {
                    let changed_at = watch.since;
                    self.prove_soon(now.at, voter, changed_at);
                }
            }
        }
    }

    /// Sends the confirms without which a voter cannot be adopted. At once the first time: a leader that holds a bare
    /// quorum may be about to lose one of these voters, and could then never adopt another.
    fn prove_soon(&mut self, now: Moment, voter: VoterIndex, changed_at: Moment) {
        let is_idle = |&other: &VoterIndex| {
            !self.is_asking(other, now, |asked| matches!(asked, RequestKind::Confirm(_)))
        };
        let State::Leading(leadership) = &self.state else { return };
        let ready = (0..self.voters.len()).filter(|&other| leadership.counts(other)).filter(is_idle);
        if !self.list.for_leases().is_quorum(ready.collect()) {
            // Confirms are under way. Each response leads here again.
            return;
        }
        let State::Leading(leadership) = &mut self.state else { return };
        if leadership.hurried_for.contains(voter) {
            self.renew_soon(now);
        } else {
            leadership.hurried_for.insert(voter);
            // Confirms prove something only if they are sent after the change was seen.
            let after = changed_at.plus(Duration::from_nanos(1)).latest(now);
            leadership.next_renewal = leadership.next_renewal.earliest(after);
        }
    }

    fn adopt_joining(&mut self, now: Moment, voter: VoterIndex, ballot: Ballot, term: Term) {
        let Some(seen) = self.voters[voter].record.as_ref().map(|watch| watch.observation.seen) else {
            return;
        };
        self.take_over(now, voter, ballot, (seen, false), term);
    }

    /// Sends an adopt, and removes the voter from the ledger: it is unknown since when the ballot holds it.
    fn take_over(
        &mut self,
        now: Moment,
        voter: VoterIndex,
        ballot: Ballot,
        basis: (RecordVersion, bool),
        term: Term,
    ) {
        if let State::Leading(leadership) = &mut self.state {
            leadership.ledger.strike(voter, now);
        }
        self.voters[voter].adopt_sent = Some(now);
        self.grant(now, voter, ballot, basis, GrantTerm::Adopt(term));
    }
}
