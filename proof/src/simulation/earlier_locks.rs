//! What a process has done before it takes a lock: it has had a lock on another name.

use super::Simulation;
use crate::core::{
    Ballot, Caller, GrantTerm, KnownVoter, Operation, Randomness, RecordVersion, VoterRequest, VoterResponse,
};

const NAME: &str = "earlier lock";

impl Simulation {
    /// Polls most voters, takes the name there and releases it. These messages take no time.
    pub(super) fn lock_another_name(&mut self, host: usize) {
        let now = self.hosts[host].now(self.now_ns);
        let (ballot, term) = (Ballot(self.rng.bits_128()), GrantTerm::Free(now.wall_us / 1000));
        for voter in 0..self.scenario.voters {
            let server = &mut self.servers[self.addresses[host][voter]];
            if self.now_ns < server.down_until_ns || self.rng.happens(100) {
                continue;
            }
            let process = &mut self.hosts[host];
            let (electorate, at) = (&self.electorates[process.electorate], server.at(self.now_ns));
            let mut ask = |election, operation| {
                let caller = Caller { electorate, voter: &server.name, election };
                server.memory.apply(&at, &caller, &VoterRequest::from(operation)).response
            };
            let own = &self.elections[process.election].name;
            let VoterResponse::Observed(shown) = ask(own, Operation::observe(None)) else {
                continue;
            };
            let before = process.known[voter];
            let round_trip = before.map(|known| known.round_trip).unwrap_or_default();
            let mut known = KnownVoter::after(before, &shown, now.at, round_trip);
            let (instance, version) = (shown.memory.instance, shown.memory.removals);
            let seen = RecordVersion { instance, version, holder: None, released: true };
            let grant = Operation::Grant { ballot, ttl: process.ttl, seen, key_did_not_expire: false, term };
            known.note_response(&grant, &ask(NAME, grant), now.at);
            ask(NAME, Operation::Release { ballot });
            process.known[voter] = Some(known);
        }
    }
}
