//! The clock readings that a request carries, so that a voter can store marks: records of how long a host has
//! waited (protocol.md §3).
//!
//! All processes of one kernel read the same two clocks. So a later process can continue an earlier process's
//! wait without a wall clock.

use std::fmt;
use std::time::Duration;

use super::digits::{padding_to_14, write_hex};
use super::memory::Sighting;
use super::time::Now;

/// Identifies the two monotonic clocks of a host: processes with the same id read the same values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClockId(pub u64);

/// A host's clocks before a request was sent, in whole milliseconds, rounded down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HostClockReading {
    /// Identifies the host's clocks on which the values were read.
    pub clock: ClockId,
    /// The value of `CLOCK_BOOTTIME`, in milliseconds.
    pub boot_ms: u64,
    /// The value of `CLOCK_MONOTONIC_RAW`, in milliseconds.
    pub raw_ms: u64,
}

impl From<Now> for HostClockReading {
    fn from(now: Now) -> Self {
        Self { clock: now.clock, boot_ms: now.at.boot_ns() / 1_000_000, raw_ms: now.at.raw_ns() / 1_000_000 }
    }
}

/// Formats the reading with a fixed width, so that a voter can compare two readings of one host as texts.
impl fmt::Display for HostClockReading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { clock, boot_ms, raw_ms } = *self;
        write_hex(f, clock.0.to_be_bytes())?;
        write!(f, ",{}{boot_ms},{}{raw_ms}", padding_to_14(boot_ms), padding_to_14(raw_ms))
    }
}

/// What a poll asks for in addition to the election's record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PollOptions {
    /// Asks the voter to use this host's stored waiting times: to raise the age of its data by them, and to
    /// report how long a held lease has gone without renewal.
    pub reads_wait_time: bool,
    /// Asks whether the server has granted no lease since it started. If no voter has, a lock counts their
    /// uptime towards its wait for new voters.
    pub checks_server_unused: bool,
    /// Asks the voter to store for this host's later processes that the record version in the request's
    /// `high_water` has stayed unchanged for this long.
    pub unchanged: Option<Duration>,
    /// Asks a voter that stores another voter's name to take the name in the caller's configuration.
    pub rename: Option<VoterRenameRequest>,
    /// Asks a voter with a floor to store this sighting, unless it has one of newer data.
    pub sighting: Option<Sighting>,
    /// The caller's TTL, if another voter knows of newer data than the caller sees at this voter. The process
    /// then checks whether the address has moved. The voter is not told.
    pub address_check_ttl: Option<Duration>,
}

/// A request that a voter discard its data and take the voter name in the caller's configuration, once no
/// client uses the stored name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterRenameRequest {
    /// The caller's TTL.
    pub ttl: Duration,
}
