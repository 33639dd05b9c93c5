//! The data that a voter stores for all elections of a key prefix, and how old that data must be before the
//! voter may vote.

use std::time::Duration;

use super::record::{Instance, RecordLocation, Standing, Term};
use super::timing::observer_wait;

/// A voter's memory: what it stores for all elections of a key prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Identifies this memory. The value changes whenever the voter loses its data.
    pub instance: Instance,
    /// Whether the memory has a floor: a term that no leadership stored in an earlier memory exceeds.
    pub has_floor: bool,
    /// The largest term in the memory, including the floor. Without a floor, the value is the previous
    /// memory's largest term, if that term survived.
    pub highest: Term,
    /// The time that candidates have counted since the memory began.
    pub waited: Duration,
    /// A lower bound on the memory's age, proven by `waited` or by the marks of hosts.
    pub age: Duration,
    /// How long an unused server had been running when the memory began. Only locks add this to the age.
    pub unused_for: Duration,
    /// An upper bound on the TTL of any holder that may rely on this voter.
    pub longest_ttl: Duration,
    /// The longest TTL of a leader whose record may have been lost here.
    pub lost_ttl: Duration,
    /// A counter that grows with each removal of a released record. The counter is at least the version of
    /// every removed record.
    pub removals: u64,
}

impl Memory {
    /// Creates an empty memory, with no floor and an age of zero.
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
        }
    }

    /// How much older the memory must be before a name without a record is free for a candidate with this
    /// TTL. A lost TTL is capped at twice `ttl`, because a longer TTL cannot occur in the same election.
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
