//! The data that a voter stores for all elections of a key prefix, and how old that data must be before the
//! voter may vote.

use std::time::Duration;

use super::event::VoterIndex;
use super::record::{Instance, RecordLocation, Standing, Term};
use super::timing::observer_wait;

/// A voter's memory: what it stores for all elections of a key prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Identifies this lifetime of the voter's data. The value changes whenever the voter loses its data.
    pub instance: Instance,
    /// Whether the voter has a term floor: an upper bound on the terms in any data that it has lost.
    pub has_floor: bool,
    /// The largest term that the voter stores, including its term floor. Without a floor, the value is the
    /// largest term from before the loss of data, if that term survived.
    pub highest: Term,
    /// The waiting time that candidates have reported since the voter's data was initialised.
    pub waited: Duration,
    /// A lower bound on the age of the voter's data, proven by `waited` or by the clock readings that hosts
    /// have stored.
    pub age: Duration,
    /// How long the server had been running without any grant when its data was initialised. Only locks add
    /// this to `age`.
    pub unused_for: Duration,
    /// An upper bound on the TTL of any holder that may rely on this voter.
    pub longest_ttl: Duration,
    /// The longest TTL of a leader whose record may have been lost here.
    pub lost_ttl: Duration,
    /// A counter that grows with each removal of a released record. The counter is at least the version of
    /// every removed record.
    pub removals: u64,
    /// The sighting of the newest data that this voter was told of, for ten minutes.
    pub sighting: Option<Sighting>,
}

/// A report that a candidate has seen new data at another voter. Anybody who sees older data there has not
/// polled since, or reaches a former server of that voter (protocol.md §14).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Sighting {
    /// The voter with the new data.
    pub voter: VoterIndex,
    /// When the data was initialised: the time in its [`Instance`].
    pub began_us: u64,
}

impl Memory {
    /// Creates the state of a voter that is new or has just lost its data: no term floor, and an age of zero.
    #[must_use]
    pub const fn new(instance: Instance) -> Self {
        Self {
            instance,
            has_floor: false,
            highest: 0,
            waited: Duration::ZERO,
            age: Duration::ZERO,
            unused_for: Duration::ZERO,
            longest_ttl: Duration::ZERO,
            lost_ttl: Duration::ZERO,
            removals: 0,
            sighting: None,
        }
    }

    /// How much older the voter's data must be before a name without a record is free for a candidate with
    /// this TTL. `lost_ttl` is capped at twice `ttl`, because a longer TTL cannot occur in the same election.
    #[must_use]
    pub fn missing_age(&self, ttl: Duration) -> Duration {
        observer_wait(self.lost_ttl.max(ttl).min(2 * ttl)).saturating_sub(self.age)
    }

    /// Whether the voter may vote in an election whose record is at `location`.
    #[must_use]
    pub fn standing(&self, location: RecordLocation) -> Standing {
        let is_old_enough = self.has_floor && self.age >= observer_wait(self.lost_ttl);
        if location != RecordLocation::Nowhere || is_old_enough {
            Standing::Member
        } else {
            Standing::Joining
        }
    }
}
