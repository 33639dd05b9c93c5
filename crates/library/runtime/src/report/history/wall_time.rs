//! The times in the history.

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A reading of a leader's wall clock, in whole milliseconds since 1970. Stored and shown in RFC 3339.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WallTime(u64);

impl WallTime {
    /// The time `wall_us` microseconds after 1970 began.
    #[must_use]
    pub fn from_micros(wall_us: u64) -> Self {
        Self(wall_us / 1000)
    }

    /// The time `elapsed` after 1970 began.
    #[must_use]
    pub fn after_1970(elapsed: Duration) -> Self {
        Self(quorate_proto::whole_ms(elapsed))
    }

    /// How long after the beginning of 1970 this time is.
    #[must_use]
    pub fn since_1970(self) -> Duration {
        Duration::from_millis(self.0)
    }

    /// The time from `earlier` to this time. `None` if the clocks put `earlier` later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Option<Duration> {
        self.0.checked_sub(earlier.0).map(Duration::from_millis)
    }
}

impl fmt::Display for WallTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::report::events::rfc3339(self.0.saturating_mul(1000)))
    }
}

impl Serialize for WallTime {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for WallTime {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(ProcessStart::deserialize(from)?.time())
    }
}

/// When a process started, by its own wall clock. It has microseconds, because it also tells the processes of one
/// host apart, and a server may fork its workers within a millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProcessStart(Timestamp);

impl ProcessStart {
    /// The start `wall_us` microseconds after 1970 began.
    #[must_use]
    pub fn from_micros(wall_us: u64) -> Self {
        Self(
            wall_us
                .try_into()
                .ok()
                .and_then(|us| Timestamp::from_microsecond(us).ok())
                .unwrap_or(Timestamp::MAX),
        )
    }

    /// The start, as precisely as the other times of the history have it.
    #[must_use]
    pub fn time(self) -> WallTime {
        // A leader whose clock was never set may have worked out a time before 1970.
        WallTime(self.0.as_millisecond().try_into().unwrap_or(0))
    }
}

impl fmt::Display for ProcessStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.6}", self.0)
    }
}

impl Serialize for ProcessStart {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ProcessStart {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map(Self).map_err(de::Error::custom)
    }
}
