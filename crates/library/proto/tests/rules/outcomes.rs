//! What has happened in the simulator: who leads, and what candidates have reported and requested.

use std::time::Duration;

use quorate_proto::{Action, Candidate, EndReason, Operation, ResetKind, Term};

use super::simulator::Simulator;

impl Simulator {
    pub fn leads(&self, participant: usize) -> bool {
        let until = self.participants[participant].candidate.as_ref().and_then(Candidate::until);
        until.is_some_and(|until| self.moment(participant).is_before(until))
    }

    /// The remaining validity.
    pub fn remaining(&self, participant: usize) -> Duration {
        let until = self.participants[participant].candidate.as_ref().and_then(Candidate::until);
        until.map_or(Duration::ZERO, |until| until.observer_elapsed(self.moment(participant)))
    }

    pub fn leaders(&self) -> Vec<usize> {
        (0..self.participants.len()).filter(|&participant| self.leads(participant)).collect()
    }

    pub fn voters_held_by(&self, participant: usize) -> usize {
        let candidate = self.participants[participant].candidate.as_ref().unwrap();
        let now = self.moment(participant);
        let held =
            |&voter: &usize| candidate.voter(voter).held_until.is_some_and(|until| now.is_before(until));
        (0..self.voters.len()).filter(held).count()
    }

    pub fn terms(&self, participant: usize) -> Vec<Term> {
        let reported = self.participants[participant].reported.iter();
        reported
            .filter_map(|action| match action {
                Action::Elected { term, .. } => Some(*term),
                _ => None,
            })
            .collect()
    }

    pub fn end_reasons(&self, participant: usize) -> Vec<EndReason> {
        let reported = self.participants[participant].reported.iter();
        reported
            .filter_map(|action| match action {
                Action::Ended { reason, .. } => Some(*reason),
                _ => None,
            })
            .collect()
    }

    pub fn resets(&self, participant: usize) -> Vec<ResetKind> {
        let reported = self.participants[participant].reported.iter();
        reported
            .filter_map(|action| match action {
                Action::EpochReset { kind, .. } => Some(*kind),
                _ => None,
            })
            .collect()
    }

    /// Every floor that the participant set: when, and to which voter.
    pub fn floors(&self, participant: usize) -> Vec<(Duration, usize, Term)> {
        let requests = self.requests.iter().filter(|(_, sender_index, _, _)| *sender_index == participant);
        requests
            .filter_map(|(at, _, voter, operation)| match operation {
                Operation::Join { floor: Some(floor), .. } => Some((*at, *voter, *floor)),
                _ => None,
            })
            .collect()
    }

    /// How many matching requests were sent since `since`.
    pub fn count_requests(&self, since: Duration, what: impl Fn(usize, usize, &Operation) -> bool) -> usize {
        let requests = self.requests.iter().filter(|(at, participant, voter, operation)| {
            *at >= since && what(*participant, *voter, operation)
        });
        requests.count()
    }
}
