//! A leadership, as the history shows it.

use quorate_proto::Term;
use serde::{Deserialize, Serialize};

use crate::JobEnd;

/// One leadership.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Tenure {
    /// The name of the election.
    pub election: String,
    /// Who led.
    pub identity: String,
    /// Its cluster.
    pub cluster: Option<String>,
    /// The number of the leadership.
    pub term: Term,
    /// When it began: RFC 3339, as all times here.
    pub from: String,
    /// When it ended. For a leader that crashed: its last sign of life. `None`: it leads, nobody has followed yet, or
    /// only `ended_before` is known.
    pub to: Option<String>,
    /// If it crashed and no other candidate saw its last sign of life: when the next leadership began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_before: Option<String>,
    /// Why it ended: `shutdown`, `resigned`, `failed` (its work), `pause`, `switchover`, `failback`, `balance`,
    /// `trial` (of a new revision), `unready` (its work); `lapsed`, `lost`, `clock_diverged`, `clock_stood` as in
    /// the metrics; `expired`: no reason was given, as after a crash. For a job of `quorate exec` also
    /// `completed` and `interrupted`.
    pub ended: Option<String>,
    /// Who requested the end, if a person did.
    pub by: Option<String>,
    /// How long nobody had led before, if the leader knew when the one before it had ended.
    pub nobody_led_ms: Option<f64>,
    /// The exit code of the command of `quorate exec`, if that ended by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<u8>,
    /// How `quorate exec` cut work off: `stopped` (a job, before its end), `killed` (it did not stop in time), or
    /// `children` (processes that the command left behind).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_off: Option<String>,
}

impl Tenure {
    /// Whether it ended because its work failed.
    #[doc(hidden)]
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.ended.as_deref() == Some(JobEnd::Failed.word())
    }
}
