//! Describes a standby's wait for error messages and logs. The protocol does not depend on this module.

use std::time::Duration;

use quorate_proto::Moment;

use super::events::Leader;

/// Why a standby cannot be elected yet, and until when.
#[derive(Clone, Debug)]
pub struct Wait {
    /// The earliest time at which an attempt can succeed, unless the lease is renewed or released first.
    pub(crate) ends: Moment,
    /// When the holder last renewed, by a voter's clock.
    pub(crate) renewed: Option<Moment>,
    /// The candidate that holds a voter needed for a quorum. Set only if no leader is known.
    pub holder: Option<Box<Leader>>,
}

impl Wait {
    /// How long until an attempt can succeed.
    #[must_use]
    pub fn left(&self, now: Moment) -> Duration {
        self.ends.leader_elapsed(now)
    }

    /// How long ago the holder last renewed, if a voter knows.
    #[must_use]
    pub fn renewed_ago(&self, now: Moment) -> Option<Duration> {
        self.renewed.map(|renewed| now.leader_elapsed(renewed))
    }
}

/// Formats a duration like `1.5 s`, rounded up to a tenth of a second.
#[must_use]
pub fn seconds(duration: Duration) -> String {
    let tenths = duration.as_millis().div_ceil(100);
    format!("{}.{} s", tenths / 10, tenths % 10)
}
