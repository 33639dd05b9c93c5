//! What can be requested: a pause, or a switchover.

use quorate_proto::Term;
use quorate_runtime::{Pause, printable};
use serde::{Deserialize, Serialize};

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
