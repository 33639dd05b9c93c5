//! What others can read of a candidate: whether it leads, and what it knows about the voters.

use std::time::Duration;

use super::{Candidate, State};
use crate::event::{CandidateSettings, VoterIndex, VoterView};
use crate::record::{Ballot, Standing, Term};
use crate::time::Moment;
use crate::trust::TrustServers;
use crate::voter_set::VoterSet;

impl Candidate {
    /// The settings with which it was made.
    #[must_use]
    pub fn settings(&self) -> &CandidateSettings {
        &self.settings
    }

    /// The end of the validity, while leading: this candidate leads if and only if `now` is certainly before it. Only
    /// `handle` changes this.
    #[must_use]
    pub fn until(&self) -> Option<Moment> {
        match &self.state {
            State::Leading(leadership) => Some(leadership.until()),
            State::Standby | State::Electing(_) | State::Stopping(_) => None,
        }
    }

    /// When the next renewal is due, while leading. Only `handle` changes this.
    #[must_use]
    pub fn next_renewal(&self) -> Option<Moment> {
        match &self.state {
            State::Leading(leadership) => Some(leadership.next_renewal()),
            State::Standby | State::Electing(_) | State::Stopping(_) => None,
        }
    }

    /// What is known about one voter. Only `handle` changes this.
    #[must_use]
    pub fn voter(&self, voter: VoterIndex) -> VoterView {
        let held_until = match &self.state {
            State::Leading(leadership) => {
                leadership.acknowledged_at(voter).map(|sent| sent.plus(self.validity()))
            }
            State::Standby | State::Electing(_) | State::Stopping(_) => None,
        };
        let tracked = &self.voters[voter];
        VoterView {
            reachable: tracked.reachable,
            observation: tracked.record.as_ref().map(|watch| watch.observation),
            held_until,
            same_server: tracked.same_server,
            round_trip: tracked.round_trip(),
        }
    }

    /// The voters whose usual round trip is not known to be longer than `limit`.
    #[must_use]
    pub fn voters_within(&self, limit: Duration) -> VoterSet {
        self.voters_that(|tracked| tracked.usual_round_trip().is_none_or(|took| took <= limit))
    }

    /// What it assumes of the voters' servers.
    #[must_use]
    pub fn trust_servers(&self) -> TrustServers {
        self.settings.trust_servers
    }

    /// Whether an operator has to act before this candidate takes part again. Only `handle` changes this.
    #[must_use]
    pub fn is_halted(&self) -> bool {
        self.is_halted
    }

    /// Whether an attempt to be elected is under way. Only `handle` changes this.
    #[must_use]
    pub fn is_electing(&self) -> bool {
        matches!(self.state, State::Electing(_))
    }

    /// The ballot that a quorum of voters shows as their live holder, with its term and one voter that stores the
    /// holder's identity. Depends on the time, too.
    ///
    /// The term is the largest one that a quorum has reached: a leader raises these voters first, and the others may
    /// have a smaller or a larger one for a while.
    #[must_use]
    pub fn observed_leader(&self, now: Moment) -> Option<(Ballot, Term, VoterIndex)> {
        let live = |voter: VoterIndex| self.live_holder(voter, now);
        (0..self.voters.len()).find_map(|voter| {
            let (ballot, _) = live(voter)?;
            let held = || {
                (0..self.voters.len())
                    .filter_map(|other| Some((other, live(other).filter(|(holder, _)| *holder == ballot)?.1)))
            };
            let is_reached = |term: &Term| {
                self.list
                    .is_quorum(held().filter(|(_, theirs)| theirs >= term).map(|(other, _)| other).collect())
            };
            Some((ballot, held().map(|(_, term)| term).filter(is_reached).max()?, voter))
        })
    }

    /// The latest instant at which this holder may have renewed a voter, by polls and by marks of this host.
    #[must_use]
    pub fn last_renewal(&self, holder: Ballot) -> Option<Moment> {
        let records = self.voters.iter().filter_map(|tracked| tracked.record.as_ref());
        let held = records.filter(|watch| watch.is_held() && watch.observation.seen.holder == Some(holder));
        held.map(|watch| watch.unchanged_since).reduce(Moment::latest)
    }

    /// A voter's holder and term, unless the record is released or has stayed unchanged for O.
    pub(super) fn live_holder(&self, voter: VoterIndex, now: Moment) -> Option<(Ballot, Term)> {
        let watch = self.voters[voter].record.as_ref()?;
        let observation = &watch.observation;
        let held = observation.standing == Standing::Member && !observation.seen.released;
        let holder = observation.seen.holder.filter(|_| held)?;
        (!watch.has_stayed_unchanged(now)).then_some((holder, observation.term))
    }
}
