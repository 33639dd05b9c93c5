//! The defaults that a configuration provides for a program's candidates. Values set on a builder take
//! precedence.

use std::time::Duration;

use quorate_proto::{DEFAULT_TTL, ResetPolicy};
use quorate_validation::timing::ElectionTiming;

/// Default settings for candidates. All fields are `None` without a configuration.
#[derive(Default)]
pub(crate) struct Defaults {
    pub(crate) identity: Option<String>,
    pub(crate) cluster: Option<String>,
    pub(crate) key_prefix: Option<String>,
    pub(crate) timing: Option<ElectionTiming>,
    pub(crate) on_epoch_reset: Option<ResetPolicy>,
    pub(crate) priority: Option<u16>,
    pub(crate) failback: Option<Duration>,
}

impl Defaults {
    pub(super) fn ttl(&self) -> Duration {
        self.timing.map_or(DEFAULT_TTL, |timing| timing.core.ttl)
    }

    /// Returns the configured durations if `ttl` is the configured TTL, against which they were validated.
    /// For any other TTL, derives the durations from `ttl`.
    pub(super) fn timing_for(&self, ttl: Duration) -> ElectionTiming {
        self.timing.filter(|timing| timing.core.ttl == ttl).unwrap_or_else(|| ElectionTiming::from_ttl(ttl))
    }
}
