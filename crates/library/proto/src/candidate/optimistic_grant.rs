//! A name that nobody holds has no record at any voter. So a candidate that knows the voters from other elections of
//! its process sends grants without a poll. A voter grants only if it has no record of the name and has removed none
//! since the process last polled it: otherwise a late grant could take the voter after others have held the name.
//!
//! Time that a process has waited counts for its later candidates, too: each may live for less than a ttl.

use std::time::Duration;

use super::memory_age;
use super::voters::{Incarnation, Voters};
use crate::event::VoterIndex;
use crate::record::{
    ClockReading, Memory, Observation, Operation, RecordVersion, ServerLife, Standing, VoterResponse,
};
use crate::time::Moment;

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

    /// Records what the response to another request than a poll says about the memory. A short lock may be over before
    /// a poll would show it.
    pub fn record_response(&mut self, operation: &Operation, response: &VoterResponse, received: Moment) {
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

/// Goes on with the time that the process has waited for the voters' memories; `true` if it knows any.
pub(super) fn inherit_memories(voters: &mut Voters, now: Moment, known: &[Option<KnownVoter>]) -> bool {
    let mut knows_any = false;
    for (voter, known) in asked(voters, known) {
        let KnownVoter { memory: Memory { instance, waited, .. }, waited_since, .. } = *known;
        voters[voter].inherit(Incarnation { instance, since: now, waited, waited_since, server_use: None });
        knows_any = true;
    }
    knows_any
}

/// Takes the name for free at the known voters that are old enough; `false`, and no change, unless they are a quorum.
pub(super) fn assume_free(voters: &mut Voters, now: Moment, known: &[Option<KnownVoter>]) -> bool {
    let free: Vec<_> =
        asked(voters, known).filter(|(_, known)| memory_age::is_free(voters, &known.memory)).collect();
    if !voters.is_lease_quorum(free.iter().map(|(voter, _)| *voter).collect()) {
        return false;
    }
    for (voter, known) in free {
        voters.assume(now, voter, &known.without_record(), known.round_trip);
    }
    // A lock may be over before the next poll. But a voter rejoins only if candidates see its memory, and one with
    // another list of voters may have a holder.
    let others = voters.iter_mut().filter(|tracked| !tracked.polls.is_reachable());
    others.for_each(|tracked| tracked.polls.schedule(now));
    true
}

/// The known voters that are not retired.
fn asked<'a>(
    voters: &Voters,
    known: &'a [Option<KnownVoter>],
) -> impl Iterator<Item = (VoterIndex, &'a KnownVoter)> + use<'a> {
    voters.list().asked().iter().filter_map(|voter| Some((voter, known.get(voter)?.as_ref()?)))
}
