//! What can be requested: a pause, or a switchover.

use std::time::Duration;

use quorate_proto::Term;
use serde::{Deserialize, Serialize};

use crate::events::{printable, rfc3339};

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

    /// Makes the texts printable, because anybody may have written them.
    pub(super) fn printable(self) -> Self {
        let Self { by, reason, since, until } = self;
        Self {
            by: printable(&by),
            reason: reason.as_deref().map(printable),
            since: printable(&since),
            until: printable(&until),
        }
    }
}

/// A request to hand a leadership over to a certain candidate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Switchover {
    /// The number of that candidate.
    pub to: String,
    /// Its name.
    pub identity: String,
    /// The leadership that is to end. Later ones are not affected.
    pub term: Term,
    /// Who requested it.
    pub by: String,
    /// Why a candidate requested it; `None` for an operator. Earlier versions take every request for an operator's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::steering::unknown::as_missing")]
    pub cause: Option<SwitchoverCause>,
}

/// Why a candidate requests a switchover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SwitchoverCause {
    /// Its revision has to show that it works.
    Trial,
    /// It leads, and its work has not been ready for too long.
    Unready,
}
