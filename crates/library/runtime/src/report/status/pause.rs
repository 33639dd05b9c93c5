//! A pause, as the status shows it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::report::events::rfc3339;

/// A request that nobody leads for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Pause {
    /// The user and host that requested the pause, as reported by the requester.
    pub by: String,
    /// The reason for the pause, if the requester gave any.
    pub reason: Option<String>,
    /// When the pause began by the requester's clock, in RFC 3339.
    pub since: String,
    /// When the pause ends by the requester's clock, in RFC 3339.
    pub until: String,
}

impl Pause {
    /// Creates a pause of length `lasts` that begins at `wall_us`, in Unix microseconds.
    #[doc(hidden)]
    #[must_use]
    pub fn new(by: String, reason: Option<String>, wall_us: u64, lasts: Duration) -> Self {
        let lasts_us = u64::try_from(lasts.as_micros()).unwrap_or(u64::MAX);
        Self { by, reason, since: rfc3339(wall_us), until: rfc3339(wall_us.saturating_add(lasts_us)) }
    }

    /// Describes the pause as "paused by … until …", followed by the reason.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("paused {}", self.details())
    }

    /// Describes who requested the pause, until when, and why.
    #[doc(hidden)]
    #[must_use]
    pub fn details(&self) -> String {
        let Self { by, reason, since: _, until } = self;
        let reason = reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
        format!("by {by} until {until}{reason}")
    }

    /// When the pause ends, in Unix seconds. 0 if `until` cannot be parsed.
    #[cfg(feature = "metrics")]
    pub(crate) fn until_seconds(&self) -> f64 {
        self.until.parse::<jiff::Timestamp>().map_or(0.0, |until| until.as_duration().as_secs_f64())
    }
}
