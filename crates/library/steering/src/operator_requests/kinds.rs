//! What can be requested: a pause, or a switchover.

use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::{Moment, Term};
use quorate_runtime::{Pause, printable};
use serde::{Deserialize, Serialize};

/// A pause as voters store it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseRequest {
    /// The author, reason and times. Of several merged pauses, this is the pause that ends last.
    #[serde(flatten)]
    pub pause: Pause,
    /// The request was merged with a pause of another author or reason, so a later pause cannot shorten it.
    #[serde(rename = "shared", default, skip_serializing_if = "std::ops::Not::not")]
    is_shared: bool,
    /// When the pause ends, by this process's clock. Voters store the remaining time instead.
    #[serde(skip)]
    pub ends: Moment,
}

impl PauseRequest {
    /// A request that has not been merged with another pause.
    #[must_use]
    pub fn new(pause: Pause, ends: Moment) -> Self {
        Self { pause, is_shared: false, ends }
    }

    /// Merges with the stored request `found`. The later end wins, unless an author corrects their own pause.
    #[must_use]
    pub fn merge(self, found: Self) -> Self {
        let is_correction = self.pause.by == found.pause.by && self.pause.reason == found.pause.reason;
        if is_correction && !self.is_shared && !found.is_shared {
            return self;
        }
        let longer = if self.ends.is_before(found.ends) { found } else { self };
        Self { is_shared: true, ..longer }
    }

    /// Whether both requests are equal apart from `ends`, which depends on the time of the read.
    #[must_use]
    pub fn is_same_as(&self, other: &Self) -> bool {
        self.pause == other.pause && self.is_shared == other.is_shared
    }

    /// The total length of the pause, by its author's clock.
    pub(super) fn duration(&self) -> Option<Duration> {
        let until: Timestamp = self.pause.until.parse().ok()?;
        until.duration_since(self.pause.since.parse().ok()?).try_into().ok()
    }
}

/// Makes the texts of a pause printable, because they are untrusted.
pub(super) fn printable_pause(mut pause: Pause) -> Pause {
    for text in [&mut pause.by, &mut pause.since, &mut pause.until].into_iter().chain(&mut pause.reason) {
        *text = printable(text);
    }
    pause
}

/// A request to hand a leadership over to a certain candidate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Switchover {
    /// The ID of the target candidate.
    pub to: String,
    /// The name of the target candidate.
    pub identity: String,
    /// The leadership that is to end. Later ones are not affected.
    pub term: Term,
    /// Who requested the switchover.
    pub by: String,
    /// Why a candidate requested the switchover; `None` for an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::notes::unknown::none_if_invalid")]
    pub cause: Option<SwitchoverCause>,
}

/// Why a candidate requests a switchover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SwitchoverCause {
    /// The candidate's new revision has to prove that its work gets ready.
    Trial,
    /// The leader's work has been unready for too long.
    Unready,
}
