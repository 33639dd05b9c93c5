//! What elections of a process have read from a voter, so that later ones need not read it again.

use std::collections::HashMap;
use std::time::Duration;

use super::Scope;
use crate::clock;
use crate::core::{
    ClockReading, HeldRecord, Instance, KnownVoter, Moment, Operation, SharedPolls, VoterResponse,
};

/// Limits [`VoterCache::held`]. When full, it is emptied; if such a holder crashes, the wait for it begins again.
const MOST_HELD: usize = 10_000;

#[derive(Default)]
pub(super) struct VoterCache {
    /// What the last observation showed that is true for all elections, and of which memory.
    voter: Option<(Scope, KnownVoter)>,
    pub(super) is_answering: bool,
    polls: SharedPolls,
    /// The last known holder of each election, by lease key.
    held: HashMap<String, HeldRecord>,
}

impl VoterCache {
    /// Notes what a response shows.
    pub(super) fn answered(
        &mut self,
        scope: &Scope,
        operation: &Operation,
        response: &VoterResponse,
        received: Moment,
        took: Duration,
    ) {
        self.is_answering = true;
        if let VoterResponse::Observed(observation) = response {
            let before = self.voter.take().filter(|(of, _)| of.goes_with(scope)).map(|(_, known)| known);
            let known = KnownVoter::after(before, observation, received, took, None);
            self.voter = Some((scope.clone(), known));
            let key = scope.lease_key();
            match (
                HeldRecord::after(self.held.get(key).copied(), observation, received),
                self.held.get_mut(key),
            ) {
                (Some(held), Some(before)) => *before = held,
                (Some(held), None) => {
                    if self.held.len() >= MOST_HELD {
                        self.held.clear();
                    }
                    self.held.insert(key.to_owned(), held);
                }
                (None, _) => drop(self.held.remove(key)),
            }
        } else if let Some((_, known)) = &mut self.voter {
            known.round_trip = (known.round_trip * 7 + took) / 8;
            known.note_response(operation, response, received);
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
        self.polls.share(clock::now().at, interval, known.map(|known| known.reading))
    }

    /// What a new election may rely on.
    pub(super) fn info(&self, scope: &Scope) -> Option<KnownVoter> {
        let voter = self.voter.as_ref().filter(|(of, _)| self.is_answering && of.goes_with(scope));
        voter.map(|(_, known)| KnownVoter { held: self.held.get(scope.lease_key()).copied(), ..*known })
    }
}
