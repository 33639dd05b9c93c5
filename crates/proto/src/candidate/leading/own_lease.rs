//! What a leader knows of its own leadership: its ledger, its end, and when to renew.

use std::time::Duration;

use super::FLOOR_ADOPTION_OF_TTL;
use crate::candidate::Wake;
use crate::candidate::optimistic_grant::PostponedGrants;
use crate::candidate::voter_memory::VoterTracker;
use crate::event::{CandidateSettings, VoterIndex};
use crate::ledger::Ledger;
use crate::planted::{Bug, Mutation};
use crate::record::{Ballot, Standing, Term};
use crate::time::{Moment, Now};
use crate::timing::Timing;
use crate::voter_list::VoterList;
use crate::voter_set::VoterSet;

/// Whether a voter's latest response denied this ballot, and when the request was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Verdict {
    lost: bool,
    sent: Moment,
}

/// A leadership from its election to its end.
#[derive(Debug)]
pub(in crate::candidate) struct OwnLease {
    pub(super) ballot: Ballot,
    pub(super) term: Term,
    pub(super) ledger: Ledger,
    /// Only ever moves later.
    until: Moment,
    /// `Some` for voters that this ballot has held.
    pub(super) verdicts: Vec<Option<Verdict>>,
    /// When the latest acknowledged confirm was sent, per voter; kept when the ledger removes the voter.
    acknowledged: Vec<Option<Moment>>,
    pub(super) next_renewal: Moment,
    pub(super) last_renewal: Moment,
    /// The next renewal was brought forward.
    pub(super) is_hurried: bool,
    /// Voters whose latest renewal failed. They are asked again, alone, as soon as an observation of them succeeds, …
    pub(super) unconfirmed: VoterSet,
    /// … once: a server may take reads and refuse writes.
    pub(super) asked_again: VoterSet,
    /// Voters for whose adoption confirms were sent at once. This happens once per voter, so that a client that keeps
    /// writing to voters cannot cause endless confirms.
    pub(super) hurried_for: VoterSet,
    pub(in crate::candidate) postponed: Option<Box<PostponedGrants>>,
    stopping: bool,
    /// Requests for verification that wait, and since when.
    pub(in crate::candidate) verifications: Vec<(u64, Moment)>,
    /// The clocks at the last renewal.
    pub(super) clocks: Option<Now>,
    planted: Mutation,
}

impl OwnLease {
    pub(in crate::candidate) fn new(
        ballot: Ballot,
        term: Term,
        settings: &CandidateSettings,
        list: VoterList,
        now: Moment,
    ) -> Self {
        let voters = list.all().len();
        Self {
            ballot,
            term,
            ledger: Ledger::new(list, settings.planted),
            until: Moment::default(),
            verdicts: vec![None; voters],
            acknowledged: vec![None; voters],
            next_renewal: settings.timing.first_renewal(now, ballot),
            last_renewal: now,
            is_hurried: false,
            unconfirmed: VoterSet::EMPTY,
            asked_again: VoterSet::EMPTY,
            hurried_for: VoterSet::EMPTY,
            postponed: None,
            stopping: false,
            verifications: Vec::new(),
            clocks: None,
            planted: settings.planted,
        }
    }

    pub(in crate::candidate) fn ballot(&self) -> Ballot {
        self.ballot
    }

    pub(in crate::candidate) fn term(&self) -> Term {
        self.term
    }

    pub(in crate::candidate) fn until(&self) -> Moment {
        if self.planted.has(Bug::LeadershipIsAFlag) {
            Moment::from_nanos(u64::MAX, u64::MAX)
        } else {
            self.until
        }
    }

    pub(in crate::candidate) fn counts(&self, voter: VoterIndex) -> bool {
        self.ledger.holds(voter)
    }

    pub(in crate::candidate) fn is_unconfirmed(&self, voter: VoterIndex) -> bool {
        self.unconfirmed.contains(voter)
    }

    /// When the latest grant or confirm that a counting voter acknowledged was sent.
    pub(in crate::candidate) fn acknowledged_at(&self, voter: VoterIndex) -> Option<Moment> {
        self.ledger.entry(voter).map(|entry| entry.sent)
    }

    /// Goes on under a later version of the lists, with a renewal.
    pub(in crate::candidate) fn follow(&mut self, list: VoterList, now: Moment) {
        self.ledger.follow(list);
        (self.next_renewal, self.is_hurried) = (now, true);
    }

    /// `true` the first time.
    pub(in crate::candidate) fn begin_stop(&mut self) -> bool {
        !std::mem::replace(&mut self.stopping, true)
    }

    pub(in crate::candidate) fn is_stopping(&self) -> bool {
        self.stopping
    }

    /// Notes a voter of W: taken before the verifying confirm was sent, which it acknowledged.
    pub(in crate::candidate) fn verified(&mut self, voter: VoterIndex, sent: Moment) {
        self.ledger.taken(voter, sent, sent);
        self.acknowledged[voter] = Some(sent);
        self.judge(voter, sent, false);
    }

    /// A voter acknowledged a grant or an adopt.
    pub(in crate::candidate) fn taken(&mut self, voter: VoterIndex, sent: Moment, received: Moment) {
        self.ledger.taken(voter, sent, received);
        self.judge(voter, sent, false);
    }

    pub(in crate::candidate) fn begin_validity(&mut self, verified: Moment, validity: Duration) {
        self.until = verified.plus(validity);
    }

    pub(super) fn confirmed(&mut self, voter: VoterIndex, sent: Moment, received: Moment) {
        self.unconfirmed.remove(voter);
        self.asked_again.remove(voter);
        self.ledger.confirmed(voter, sent, received);
        self.acknowledged[voter] = Some(self.acknowledged[voter].map_or(sent, |before| before.latest(sent)));
        self.judge(voter, sent, false);
    }

    pub(super) fn lost(&mut self, voter: VoterIndex, sent: Moment) {
        self.ledger.strike(voter, sent);
        if self.verdicts[voter].is_some() {
            self.judge(voter, sent, true);
        }
    }

    pub(super) fn judge(&mut self, voter: VoterIndex, sent: Moment, lost: bool) {
        let is_older = self.verdicts[voter].is_some_and(|verdict| sent.is_before(verdict.sent));
        if !is_older {
            self.verdicts[voter] = Some(Verdict { lost, sent });
        }
    }

    /// Rule 8: the voters that this ballot held and that deny it in their latest response.
    pub(super) fn losses(&self) -> VoterSet {
        (0..self.verdicts.len())
            .filter(|&voter| self.verdicts[voter].is_some_and(|verdict| verdict.lost))
            .collect()
    }

    /// The voters that acknowledged a confirm which was sent at such an instant.
    pub(in crate::candidate) fn confirmed_if(&self, is_recent: impl Fn(Moment) -> bool) -> VoterSet {
        (0..self.acknowledged.len())
            .filter(|&voter| self.acknowledged[voter].is_some_and(&is_recent))
            .collect()
    }

    /// Moves the end of validity later if the ledger allows; `true` if it did.
    pub(super) fn extend(&mut self, validity: Duration) -> bool {
        let Some(until) = self.ledger.renewed_at().map(|b| b.plus(validity)) else { return false };
        let later = self.until.is_before(until);
        if later {
            self.until = until;
        }
        later
    }

    pub(in crate::candidate) fn next_renewal(&self) -> Moment {
        self.next_renewal
    }

    pub(in crate::candidate) fn wakes(&self, tracked: &[VoterTracker], timing: Timing, wake: &mut Wake) {
        wake.at(self.until());
        wake.at(self.next_renewal);
        self.postponed.iter().for_each(|grants| wake.at(grants.due));
        self.verifications.iter().for_each(|(_, asked)| wake.at(asked.plus(timing.voter_timeout)));
        let joining = tracked.iter().filter_map(|tracked| tracked.record.as_ref());
        joining
            .filter(|watch| watch.observation.standing == Standing::Joining)
            .for_each(|watch| wake.at(watch.since.plus(timing.ttl / FLOOR_ADOPTION_OF_TTL)));
    }
}
