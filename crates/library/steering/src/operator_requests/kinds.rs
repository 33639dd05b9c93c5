//! What can be requested: a pause, or a switchover.

use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::{Moment, Term};
use quorate_runtime::{Pause, printable};
use serde::{Deserialize, Serialize};

/// A pause as voters store it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseRequest {
    /// Of several pauses, the one that ends last.
    #[serde(flatten)]
    pub pause: Pause,
    /// The request also stands for a pause with another author or reason, so nobody may shorten it.
    #[serde(rename = "shared", default, skip_serializing_if = "std::ops::Not::not")]
    is_shared: bool,
    /// By the clock of this process. Voters store the time that is left.
    #[serde(skip)]
    pub ends: Moment,
}

impl PauseRequest {
    /// A request for this pause alone.
    #[must_use]
    pub fn new(pause: Pause, ends: Moment) -> Self {
        Self { pause, is_shared: false, ends }
    }

    /// The request to store in place of the one that was `found`.
    #[must_use]
    pub fn merge(self, found: Self) -> Self {
        let is_correction = self.pause.by == found.pause.by && self.pause.reason == found.pause.reason;
        if is_correction && !self.is_shared && !found.is_shared {
            return self;
        }
        let longer = if self.ends.is_before(found.ends) { found } else { self };
        Self { is_shared: true, ..longer }
    }

    /// Whether both are the same request, whenever each was read.
    #[must_use]
    pub fn is_same_as(&self, other: &Self) -> bool {
        self.pause == other.pause && self.is_shared == other.is_shared
    }

    /// From the beginning of the pause to its end, by its author's clock.
    pub(super) fn duration(&self) -> Option<Duration> {
        let until: Timestamp = self.pause.until.parse().ok()?;
        until.duration_since(self.pause.since.parse().ok()?).try_into().ok()
    }
}

/// Makes the texts printable, because anybody may have written them.
pub(super) fn printable_pause(mut pause: Pause) -> Pause {
    for text in [&mut pause.by, &mut pause.since, &mut pause.until].into_iter().chain(&mut pause.reason) {
        *text = printable(text);
    }
    pause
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
    #[serde(deserialize_with = "crate::notes::unknown::as_missing")]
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
