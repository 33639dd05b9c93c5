//! What a voter stores for all elections of a key prefix, and how old that must be.

use std::time::Duration;

use super::record::{Instance, RecordLocation, Standing, Term};
use super::timing::observer_wait;

/// A voter's memory: what it stores for all elections of a key prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Its life.
    pub instance: Instance,
    /// It has a floor: a term that no leadership stored in an earlier memory exceeds.
    pub has_floor: bool,
    /// The largest term stored there, the floor included. Without a floor: that of the memory before, if it survived.
    pub highest: Term,
    /// The time that candidates have counted since it began.
    pub waited: Duration,
    /// Its least age, by `waited` or by marks.
    pub age: Duration,
    /// How long an unused server had been running when the memory began. Only locks add this to the age.
    pub unused_for: Duration,
    /// No less than the ttl of any holder that may rely on this voter.
    pub longest_ttl: Duration,
    /// The longest ttl of a leader whose record may have been lost here.
    pub lost_ttl: Duration,
    /// Grows with each removal of a released record, and is no less than the versions of all that were removed.
    pub removals: u64,
}

impl Memory {
    /// One that has just begun.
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

    /// How much older the memory must be before a name without a record is free for a candidate with this ttl. More
    /// than twice that ttl does not count: it cannot occur in the same election.
    #[must_use]
    pub fn missing_age(&self, ttl: Duration) -> Duration {
        observer_wait(self.lost_ttl.max(ttl).min(2 * ttl)).saturating_sub(self.age)
    }

    /// Whether the voter may vote, if the election's record is in this place.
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
