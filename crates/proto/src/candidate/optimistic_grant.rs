//! A name that nobody holds has no record at any voter. So a candidate that knows the voters from other elections of
//! its process sends grants without a poll. A voter grants only if it has no record of the name and has removed none
//! since the process last polled it: otherwise a late grant could take the voter after others have held the name.
//!
//! Time that a process has waited counts for its later candidates, too: each may live for less than a ttl.

use std::time::Duration;

use super::voter_memory::Incarnation;
use super::{Candidate, State};
use crate::event::VoterIndex;
use crate::record::{
    ClockReading, GrantTerm, HighWater, Memory, Observation, Operation, RecordVersion, ServerLife, Standing,
    VoterResponse,
};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How long a lock holds a bare quorum. Shorter work costs the other voters nothing. The longer the wait, the more likely
/// it is that another name of the group was released there, and that they refuse.
const REST_AFTER: Duration = Duration::from_millis(20);

/// Grants for the voters that an attempt did not need. They compare what was known when it won, so to a voter they are
/// requests that the network has delayed. Unlike an adopt they need no confirms, which a bare quorum cannot give once
/// one of its voters is dead.
#[derive(Debug)]
pub(super) struct PostponedGrants {
    pub(super) due: Moment,
    grants: Vec<(VoterIndex, (RecordVersion, bool))>,
}

/// What earlier candidates of this process have seen of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownVoter {
    /// Its memory.
    pub memory: Memory,
    /// When `memory.waited` was first received with this value.
    pub waited_since: Moment,
    /// Its server's life.
    pub run: ServerLife,
    /// The last round trip.
    pub round_trip: Duration,
    /// The last reading of its clock.
    pub reading: ClockReading,
}

impl KnownVoter {
    /// What is known after an observation.
    #[must_use]
    pub fn after(
        before: Option<Self>,
        observation: &Observation,
        received: Moment,
        round_trip: Duration,
    ) -> Self {
        let Observation { memory, run, .. } = *observation;
        let as_old =
            |known: &Self| (known.memory.instance, known.memory.waited) == (memory.instance, memory.waited);
        let waited_since = before.filter(as_old).map_or(received, |known| known.waited_since);
        let reading =
            ClockReading { time_us: observation.time_us, sent: received.minus(round_trip), received };
        Self { memory, waited_since, run, round_trip, reading }
    }

    /// Notes what the response to another request than a poll says about the memory. A short lock may be over before
    /// a poll would show it.
    pub fn note_response(&mut self, operation: &Operation, response: &VoterResponse, received: Moment) {
        let memory = &mut self.memory;
        match (*operation, *response) {
            (_, VoterResponse::Amnesia | VoterResponse::Mismatch { .. }) => memory.has_floor = false,
            (Operation::Join { instance, floor: None, add, waited, .. }, VoterResponse::Joined)
                if (instance, waited) == (memory.instance, memory.waited) =>
            {
                (memory.waited, self.waited_since) = (waited + add, received);
                memory.age = memory.age.max(memory.waited);
            }
            _ => {}
        }
    }

    /// What an observation would show if nobody holds the name.
    fn without_record(&self) -> Observation {
        let blank = Observation::without_record(self.memory, self.run);
        let seen = RecordVersion { version: self.memory.removals, ..blank.seen };
        Observation { standing: Standing::Member, seen, ..blank }
    }
}

impl Candidate {
    /// Expects that nobody holds the name, and asks for grants without a poll. To be called before the first
    /// [`Candidate::handle`]. If voters refuse, or fewer than a quorum can be free, it polls them.
    pub fn expect_free(&mut self, now: Moment, known: &[Option<KnownVoter>]) {
        let known = self.list.asked().iter().filter_map(|voter| Some((voter, known.get(voter)?.as_ref()?)));
        for (voter, known) in known.clone() {
            let KnownVoter { memory: Memory { instance, waited, .. }, waited_since, .. } = *known;
            self.voters[voter].incarnation =
                Some(Incarnation { instance, since: now, waited, waited_since, server_use: None });
            self.voters[voter].high_water = Some(HighWater { instance, version: 0 });
            self.shares_waiting = true;
        }
        let free: Vec<_> = known.filter(|(_, known)| self.is_free(&known.memory)).collect();
        if !self.list.for_leases().is_quorum(free.iter().map(|(voter, _)| *voter).collect()) {
            return;
        }
        for (voter, known) in free {
            let observation = known.without_record();
            self.voters[voter].reachable = true;
            self.voters[voter].note_round_trip(known.round_trip);
            self.note_terms_and_ttl(&observation);
            self.watch(voter, now, &observation);
        }
        // A lock may be over before the next poll. But a voter rejoins only if candidates see its memory, and one with
        // another list of voters may have a holder.
        self.voters.iter_mut().filter(|tracked| !tracked.reachable).for_each(|tracked| tracked.poll_by(now));
        self.expects_free = true;
        // The next instant at which all elections of the process poll. So a process that takes many short locks still
        // notices and helps voters that lost their data.
        let interval = self.settings.timing.observe_interval;
        self.next_poll = self.settings.timing.tick(now, interval / 2);
    }

    pub(super) fn postpone_grants(&mut self, now: Moment, voters: VoterSet) {
        let grants = voters.iter().filter_map(|voter| Some((voter, self.grantable(voter, now)?))).collect();
        if let State::Leading(lease) = &mut self.state {
            lease.postponed = Some(Box::new(PostponedGrants { due: now.plus(REST_AFTER), grants }));
        }
    }

    pub(super) fn send_postponed_grants(&mut self, now: Moment) {
        let State::Leading(lease) = &mut self.state else { return };
        let Some(postponed) = lease.postponed.take_if(|grants| grants.due.is_at_or_before(now)) else {
            return;
        };
        let (ballot, term) = (lease.ballot(), lease.term());
        for (voter, basis) in postponed.grants {
            // It may have been adopted meanwhile.
            if !self.may_hold.contains(voter) {
                self.grant(now, voter, ballot, basis, GrantTerm::Free(term));
            }
        }
    }
}
