//! What a request says about its host's clocks, so that a voter can keep marks (protocol.md §3).
//!
//! All processes of one kernel read the same two clocks. So a later process can count on from what an earlier one saw,
//! and needs no wall clock for that.

use std::fmt;
use std::time::Duration;

use super::time::Now;

/// Names the two measuring clocks of a host: processes with the same id read the same values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClockId(pub u64);

/// A host's clocks before a request was sent, in whole milliseconds, rounded down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HostReading {
    /// Which clocks.
    pub clock: ClockId,
    /// `CLOCK_BOOTTIME`.
    pub boot_ms: u64,
    /// `CLOCK_MONOTONIC_RAW`.
    pub raw_ms: u64,
}

impl From<Now> for HostReading {
    fn from(now: Now) -> Self {
        Self { clock: now.clock, boot_ms: now.at.boot_ns() / 1_000_000, raw_ms: now.at.raw_ns() / 1_000_000 }
    }
}

/// Of fixed width, so that a voter can compare two readings of one host as texts.
impl fmt::Display for HostReading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x},{:014},{:014}", self.clock.0, self.boot_ms, self.raw_ms)
    }
}

/// What a poll asks for in addition to the record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PollOptions {
    /// Raise the memory's age to what this host's mark proves, and show the marks of a held record.
    pub asks_marks: bool,
    /// Check whether the server has never granted anything since it started.
    pub asks_if_unused: bool,
    /// Leave a mark: the version of the request's high-water mark has stayed unchanged for so long.
    pub unchanged: Option<Duration>,
    /// The voter has shown the name of another voter: let it take the caller's.
    pub claim: Option<NameClaim>,
}

/// A request to a voter to begin a new memory under the caller's name, once nobody uses it under its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameClaim {
    /// The caller's ttl.
    pub ttl: Duration,
}
