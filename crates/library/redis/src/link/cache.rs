//! Caches what the elections of a process have read from a voter, so that later elections need not read it
//! again.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{ClockReading, Instance, KnownVoter, Moment, Operation, SharedPolls, VoterResponse};

use crate::error::{VoterError, VoterErrorKind};
use crate::scope::Scope;

#[derive(Default)]
pub(crate) struct VoterCache {
    /// The part of the last poll's result that applies to all elections, with the election that sent the
    /// poll.
    voter: Option<(Scope, KnownVoter)>,
    /// The error of the last request to the voter, if that request failed.
    pub(crate) failure: Option<VoterError>,
    responded: Option<Moment>,
    polls: SharedPolls,
    /// Whether this process has ever seen a floor (a lower bound for terms) at the voter. If so, a server
    /// without a floor is a replacement, and not a new installation.
    pub(crate) has_seen_floor: bool,
}

impl VoterCache {
    /// Updates the cache from a response, and clears the recorded failure.
    pub(crate) fn responded(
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

    /// Records the failure of a request that started at `began`. A timeout is ignored if the voter has
    /// answered other requests since.
    pub(crate) fn failed(&mut self, failure: &VoterError, began: Moment) {
        let has_responded = self.responded.is_some_and(|responded| began.is_before(responded));
        if failure.kind != VoterErrorKind::Timeout || !has_responded {
            self.failure = Some(failure.clone());
        }
    }

    /// Returns the voter's clock from another election's poll, if a leader can use that reading in place of
    /// its own poll. `instance` identifies the voter's data as the caller knows it; returns `None` if that
    /// data has been lost since.
    pub(crate) fn share_poll(
        &mut self,
        scope: &Scope,
        instance: Instance,
        interval: Duration,
    ) -> Option<ClockReading> {
        let known = self.known(scope).filter(|known| known.memory.instance == instance);
        self.polls.share(clock::now().at, interval, known.map(|known| known.reading), self.responded)
    }

    /// The cached state of the voter, if it applies to `scope` and the last request succeeded.
    pub(crate) fn known(&self, scope: &Scope) -> Option<KnownVoter> {
        let voter = self.voter.as_ref().filter(|(of, _)| self.failure.is_none() && of.can_batch_with(scope));
        voter.map(|&(_, known)| known)
    }
}
