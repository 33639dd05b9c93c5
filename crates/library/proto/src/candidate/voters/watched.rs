//! The record version and the instance of the data that a candidate has observed at a voter, each with the
//! time when it was first seen.

use std::time::Duration;

use crate::record::{Ballot, Instance, Memory, Observation, ServerUse, Standing};
use crate::time::Moment;

/// One version of an election's record at a voter, and how long the candidate has seen it unchanged.
#[derive(Clone, Copy, Debug)]
pub(in crate::candidate) struct WatchedRecord {
    pub observation: Observation,
    /// When the first reply that showed this version was received.
    pub since: Moment,
    /// Since when this record version has stayed unchanged; earlier than `since` if a waiting time that this
    /// host stored at the voter proves that.
    pub unchanged_since: Moment,
    /// Whether the voter stores how long this host has seen this record version unchanged.
    pub has_stored_wait: bool,
    /// When the record will have stayed unchanged for just over one and just over two of its TTLs (O and 2·O
    /// in protocol.md). If the servers' clocks are trusted, the first instant is the expiry of the lease key.
    pub waited: [Moment; 2],
}

impl WatchedRecord {
    pub fn has_lease_expired(&self, now: Moment) -> bool {
        self.waited[0].is_at_or_before(now)
    }

    pub fn is_unchanged_for_two_ttls(&self, now: Moment) -> bool {
        self.waited[1].is_at_or_before(now)
    }

    pub fn is_held(&self) -> bool {
        self.observation.standing == Standing::Member && !self.observation.seen.released
    }

    pub fn is_held_by(&self, ballot: Ballot) -> bool {
        self.is_held() && self.observation.seen.holder == Some(ballot)
    }
}

/// One lifetime of a voter's data, from its initialisation until the voter loses it.
#[derive(Clone, Copy, Debug)]
pub(in crate::candidate) struct Incarnation {
    pub instance: Instance,
    /// When the first response that showed this instance of the voter's data was received.
    pub since: Moment,
    /// The age of the voter's data: the sum of the waiting times that candidates have reported to the voter.
    pub waited: Duration,
    /// When `waited` was first received with this value.
    pub waited_since: Moment,
    /// Whether the server had granted nothing before its current data was initialised; `None`: not asked yet.
    pub server_use: Option<ServerUse>,
}

impl Incarnation {
    /// Updates `before` from a poll, or starts anew if the voter has lost its data since.
    pub(super) fn seen(before: Option<Self>, observation: &Observation, received: Moment) -> Self {
        let Memory { instance, waited, .. } = observation.memory;
        let new = Self { instance, since: received, waited, waited_since: received, server_use: None };
        let incarnation = match before.filter(|incarnation| incarnation.instance == instance) {
            Some(incarnation) if incarnation.waited < waited => {
                Self { waited, waited_since: received, ..incarnation }
            }
            Some(incarnation) => incarnation,
            None => new,
        };
        Self { server_use: incarnation.server_use.or(observation.server_use), ..incarnation }
    }
}
