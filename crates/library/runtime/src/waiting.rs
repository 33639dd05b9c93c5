//! What a standby waits for, for errors and logs. No decision of the protocol uses it.

use std::time::Duration;

use quorate_proto::Moment;

use super::events::Leader;

/// Why a standby cannot be elected yet, and until when.
#[derive(Clone, Debug)]
pub struct Wait {
    /// From when an attempt can succeed, unless the name is renewed or released before.
    pub(crate) ends: Moment,
    /// When the holder last renewed, by a voter's clock.
    pub(crate) renewed: Option<Moment>,
    /// The holder of a voter that is needed, if no quorum shows a leader.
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

/// For people, rounded up to a tenth of a second.
#[must_use]
pub fn seconds(duration: Duration) -> String {
    let tenths = duration.as_millis().div_ceil(100);
    format!("{}.{} s", tenths / 10, tenths % 10)
}
