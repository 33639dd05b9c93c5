//! What elections of a process have read from a voter, so that later ones need not read it again.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{ClockReading, Instance, KnownVoter, Moment, Operation, SharedPolls, VoterResponse};

use super::{Scope, VoterError, VoterErrorKind};

#[derive(Default)]
pub(super) struct VoterCache {
    /// What the last observation showed that is true for all elections, and of which memory.
    voter: Option<(Scope, KnownVoter)>,
    /// Why its last request has failed.
    pub(super) failure: Option<VoterError>,
    responded: Option<Moment>,
    polls: SharedPolls,
    /// This process has seen a floor here, so a server without one is not a newcomer's: it replaces another.
    pub(super) has_seen_floor: bool,
}

impl VoterCache {
    /// Records what a response shows.
    pub(super) fn responded(
        &mut self,
        scope: &Scope,
        operation: &Operation,
        response: &VoterResponse,
        received: Moment,
        took: Duration,
    ) {
        (self.failure, self.responded) = (None, Some(received));
        if let VoterResponse::Observed(observation) = response {
            let before = self.voter.take().filter(|(of, _)| of.can_batch_with(scope)).map(|(_, known)| known);
            self.voter = Some((scope.clone(), KnownVoter::after(before, observation, received, took)));
            self.has_seen_floor |= observation.memory.has_floor;
        } else if let Some((_, known)) = &mut self.voter {
            known.round_trip = (known.round_trip * 7 + took) / 8;
            known.record_response(operation, response, received);
        }
    }

    /// Records the failure of a request that `began` then. A timeout says nothing if others were answered meanwhile.
    pub(super) fn failed(&mut self, failure: &VoterError, began: Moment) {
        let has_responded = self.responded.is_some_and(|responded| began.is_before(responded));
        if failure.kind != VoterErrorKind::Timeout || !has_responded {
            self.failure = Some(failure.clone());
        }
    }

    /// The voter's clock as another election's poll has read it, if a leader whose voter has this memory can use it.
    pub(super) fn share_poll(
        &mut self,
        scope: &Scope,
        instance: Instance,
        interval: Duration,
    ) -> Option<ClockReading> {
        let known = self.info(scope).filter(|known| known.memory.instance == instance);
        self.polls.share(clock::now().at, interval, known.map(|known| known.reading), self.responded)
    }

    /// What a new election may rely on.
    pub(super) fn info(&self, scope: &Scope) -> Option<KnownVoter> {
        let voter = self.voter.as_ref().filter(|(of, _)| self.failure.is_none() && of.can_batch_with(scope));
        voter.map(|&(_, known)| known)
    }
}
