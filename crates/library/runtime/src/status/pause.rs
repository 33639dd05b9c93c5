//! A pause, as the status shows it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::events::rfc3339;

/// A request that nobody leads for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Pause {
    /// Who requested it: a user and a host, as they call themselves.
    pub by: String,
    /// Why, if a reason was given.
    pub reason: Option<String>,
    /// Since when, by the clock of the host that requested it: RFC 3339.
    pub since: String,
    /// Until when, by the same clock.
    pub until: String,
}

impl Pause {
    /// A pause from now on.
    #[doc(hidden)]
    #[must_use]
    pub fn new(by: String, reason: Option<String>, wall_us: u64, lasts: Duration) -> Self {
        let lasts_us = u64::try_from(lasts.as_micros()).unwrap_or(u64::MAX);
        Self { by, reason, since: rfc3339(wall_us), until: rfc3339(wall_us.saturating_add(lasts_us)) }
    }

    /// The pause as a message, for people.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("paused {}", self.details())
    }

    /// By whom, why and until when, for people.
    #[doc(hidden)]
    #[must_use]
    pub fn details(&self) -> String {
        let Self { by, reason, since: _, until } = self;
        let reason = reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
        format!("by {by} until {until}{reason}")
    }

    /// When it ends, in seconds since 1970; 0 if that is not readable.
    #[cfg(feature = "metrics")]
    pub(crate) fn until_seconds(&self) -> f64 {
        self.until.parse::<jiff::Timestamp>().map_or(0.0, |until| until.as_duration().as_secs_f64())
    }
}
