//! The two protocols that a simulation can run: Quorate's, by the product's own core, and plain Redlock.

use std::time::Duration;

use quorate_model::{Caller, ModelReply, Server, VoterModel};
use quorate_proto::{
    Action, Candidate, CandidateSettings, Event, Instance, KnownVoter, Moment, Now, VoterRequest,
};

use crate::redlock::{RedlockClient, RedlockStore};
use crate::rng::Rng;

/// Which protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The product's.
    Quorate,
    /// The pattern that it hardens.
    Redlock,
}

/// A process that wants to lead.
pub enum Client {
    /// The product's core.
    Quorate(Box<Candidate>),
    /// A client of plain Redlock.
    Redlock(Box<RedlockClient<Rng>>),
}

impl Client {
    /// A client that knows nothing yet.
    #[must_use]
    pub fn new(protocol: Protocol, settings: CandidateSettings, rng: Rng) -> Self {
        match protocol {
            Protocol::Quorate => Self::Quorate(Box::new(Candidate::new(settings, Box::new(rng)))),
            Protocol::Redlock => {
                Self::Redlock(Box::new(RedlockClient::new(settings.timing.ttl, settings.voters, rng)))
            }
        }
    }

    /// Expects that nobody leads, in a process that knows the voters.
    pub fn expect_free(&mut self, now: Moment, known: &[Option<KnownVoter>]) {
        if let Self::Quorate(candidate) = self {
            candidate.expect_free(now, known);
        }
    }

    /// The memory that a voter must still have, if another election's poll can replace one of this leader's.
    #[must_use]
    pub fn shares_poll(&self, voter: usize) -> Option<Instance> {
        match self {
            Self::Quorate(candidate) => candidate.shares_poll(voter),
            Self::Redlock(_) => None,
        }
    }

    /// Whether it knows that it cannot attempt yet.
    #[must_use]
    pub fn must_wait(&self, now: Moment) -> bool {
        matches!(self, Self::Quorate(candidate) if candidate.outlook(now).is_some())
    }

    /// Handles an event.
    pub fn handle(&mut self, now: Now, event: Event) {
        match self {
            Self::Quorate(candidate) => candidate.handle(now, event),
            Self::Redlock(client) => client.handle(now, event),
        }
    }

    /// The next action.
    pub fn poll_action(&mut self) -> Option<Action> {
        match self {
            Self::Quorate(candidate) => candidate.poll_action(),
            Self::Redlock(client) => client.poll_action(),
        }
    }

    /// When to wake it.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Moment> {
        match self {
            Self::Quorate(candidate) => candidate.poll_timeout(),
            Self::Redlock(client) => client.poll_timeout(),
        }
    }

    /// Until when it believes that it leads.
    #[must_use]
    pub fn until(&self) -> Option<Moment> {
        match self {
            Self::Quorate(candidate) => candidate.until(),
            Self::Redlock(client) => client.until(),
        }
    }
}

/// What a voter's server stores.
#[expect(
    clippy::large_enum_variant,
    reason = "all simulations but the few of the comparison have the large one"
)]
#[derive(Clone, Debug)]
pub enum VoterStore {
    /// The product's model of a voter, which a differential test compares with the scripts.
    Quorate(VoterModel),
    /// One key.
    Redlock(RedlockStore),
}

impl VoterStore {
    /// Handles a request as the script does.
    pub fn apply(&mut self, server: &Server, caller: &Caller<'_>, request: &VoterRequest) -> ModelReply {
        match self {
            Self::Quorate(voter) => voter.apply(server, caller, request),
            Self::Redlock(store) => {
                ModelReply { response: store.apply(server, &request.operation), notification: None }
            }
        }
    }

    /// Whether there is a record of this election; never for Redlock.
    #[must_use]
    pub fn has_record(&self, election: &str) -> bool {
        matches!(self, Self::Quorate(voter) if voter.has_record(election))
    }

    /// How many names are held; none for Redlock.
    #[must_use]
    pub fn held(&self) -> usize {
        match self {
            Self::Quorate(voter) => voter.held(),
            Self::Redlock(_) => 0,
        }
    }

    /// Deletes everything.
    pub fn flush(&mut self) {
        match self {
            Self::Quorate(voter) => voter.flush(),
            Self::Redlock(store) => store.drop_key(),
        }
    }

    /// Deletes the keys with a ttl.
    pub fn drop_key(&mut self) {
        match self {
            Self::Quorate(voter) => voter.drop_keys(),
            Self::Redlock(store) => store.drop_key(),
        }
    }

    /// Deletes the memory, but no lease keys. Redlock has none.
    pub fn drop_record(&mut self) {
        if let Self::Quorate(voter) = self {
            voter.drop_memory();
        }
    }

    /// Deletes the lease keys that a client that is not Quorate has taken, and perhaps all others.
    pub fn drop_foreign(&mut self, with_others: bool) {
        match self {
            Self::Quorate(voter) if with_others => voter.drop_keys(),
            Self::Quorate(voter) => voter.drop_foreign_keys(),
            Self::Redlock(_) => {}
        }
    }

    /// A client that is not Quorate takes the key if it is free. Not for Redlock: there it would be one of the clients.
    pub fn take_foreign(&mut self, election: &str, server: &Server, ttl: Option<Duration>) {
        if let Self::Quorate(voter) = self {
            voter.take_foreign(election, server, ttl);
        }
    }
}
