//! Locks on names that the simulation does not follow: one that a process had before, and a busy one. Their
//! messages take no time.

use std::time::Duration;

use quorate_fakes::Caller;
use quorate_proto::{
    Ballot, GrantTerm, KnownVoter, Operation, Randomness, RecordVersion, VoterRequest, VoterResponse,
};

use super::Simulation;

const EARLIER: &str = "earlier lock";

impl Simulation {
    /// A request that arrives at this server at once, from a caller with this list of voters.
    pub(super) fn apply_immediately(
        &mut self,
        server: usize,
        electorate: usize,
        election: &str,
        operation: Operation,
    ) -> VoterResponse {
        let server = &mut self.servers[server];
        let caller = Caller { lists: &self.electorates[electorate].text, voter: &server.name, election };
        let at = server.at(self.now_ns);
        let mut send_request =
            |list| server.memory.apply(&at, &caller, &VoterRequest { list, ..operation.into() }).response;
        match send_request(None) {
            VoterResponse::LaterList(version) => send_request(Some(version)),
            response => response,
        }
    }

    /// Polls most voters, takes a name there and releases it.
    pub(super) fn lock_another_name(&mut self, host: usize) {
        let now = self.hosts[host].now(self.now_ns);
        let ballot = Ballot(self.rng.bits_128());
        let term = GrantTerm::Free(now.wall_us / 1000);
        let electorate = self.hosts[host].electorate;
        let ttl = self.hosts[host].ttl;
        let own = self.elections[self.hosts[host].election].name.clone();

        for voter in self.electorates[electorate].lists.servers() {
            let server = self.addresses[host][voter];
            if self.now_ns < self.servers[server].down_until_ns
                || !self.reaches(host, voter)
                || self.rng.happens(100)
            {
                continue;
            }

            let VoterResponse::Observed(shown) =
                self.apply_immediately(server, electorate, &own, Operation::observe(None))
            else {
                continue;
            };
            let before = self.hosts[host].known[voter];
            let round_trip = before.map_or_default(|known| known.round_trip);
            let mut known = KnownVoter::after(before, &shown, now.at, round_trip);

            let instance = shown.memory.instance;
            let seen = RecordVersion { instance, version: 0, holder: None, released: true };
            let grant = Operation::Grant { ballot, ttl, seen, key_did_not_expire: false, term };
            known.record_response(
                &grant,
                &self.apply_immediately(server, electorate, EARLIER, grant),
                now.at,
            );
            self.apply_immediately(server, electorate, EARLIER, Operation::Release { ballot });
            self.hosts[host].known[voter] = Some(known);
        }
    }

    /// Takes and releases the busy name at one server, if the simulation has one. It is in the group of the
    /// first election, and this happens just before each grant arrives: no name can be busier.
    pub(super) fn lock_busy_name(&mut self, server: usize) {
        let Some(name) = self.busy_name else { return };
        let electorate = self.hosts[0].usual_electorate();
        let VoterResponse::Observed(shown) =
            self.apply_immediately(server, electorate, name, Operation::observe(None))
        else {
            return;
        };
        let ballot = Ballot(self.rng.bits_128());
        let ttl = Duration::from_nanos(self.base_ttl_ns);
        let seen = shown.seen;
        let term = GrantTerm::Proposed(shown.term + 1);
        self.apply_immediately(
            server,
            electorate,
            name,
            Operation::Grant { ballot, ttl, seen, key_did_not_expire: false, term },
        );
        self.apply_immediately(server, electorate, name, Operation::Release { ballot });
    }
}
