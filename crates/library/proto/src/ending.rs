//! Why a leadership ended: each reason with its stored word, its kind and its explanation.
//!
//! The table is in this crate because only here can a match on [`EndReason`] be exhaustive. So a new reason does not
//! compile until it has an ending, whose kind decides whether it counts as churn.

use crate::EndReason;

/// What an [`Ending`] means for the alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndingKind {
    /// Quorate has arranged the change, or a job is done.
    Planned,
    /// An operator chose another leader.
    Switchover,
    /// The leader stopped cleanly, and cannot know whether a rollout stopped it.
    CleanStop,
    /// The lease was lost, or the work failed.
    Fault,
    /// The leader recorded no end. Only the next entry of the history shows whether it crashed.
    Unrecorded,
}

macro_rules! endings {
    ($($name:ident = $word:literal, $kind:ident, $explanation:literal;)*) => {
        /// Why a leadership ended.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Ending {
            $(#[doc = $explanation] $name,)*
            /// A word that a later version of Quorate has stored. It is shown, and stored again.
            Unknown(String),
        }

        impl Ending {
            /// All endings that this version knows.
            pub const KNOWN: &[Self] = &[$(Self::$name,)*];

            /// The ending that `word` stands for.
            #[must_use]
            pub fn from_word(word: &str) -> Self {
                match word {
                    $($word => Self::$name,)*
                    _ => Self::Unknown(word.to_owned()),
                }
            }

            /// The word at the voters, in JSON and in `quorate history`.
            #[must_use]
            pub fn word(&self) -> &str {
                match self {
                    $(Self::$name => $word,)*
                    Self::Unknown(word) => word,
                }
            }

            /// What the ending means for the alerts.
            #[must_use]
            pub fn kind(&self) -> EndingKind {
                match self {
                    $(Self::$name => EndingKind::$kind,)*
                    // An upgrade must not raise alerts. If the word is a fault, the candidates of the later
                    // version export it as one.
                    Self::Unknown(_) => EndingKind::Planned,
                }
            }

            /// What operators are told if nothing more is known about the cause.
            #[must_use]
            pub fn explanation(&self) -> Option<&'static str> {
                match self {
                    $(Self::$name => Some($explanation),)*
                    Self::Unknown(_) => None,
                }
            }
        }
    };
}

endings! {
    Shutdown = "shutdown", CleanStop, "the leader was shut down, or left the election";
    Resigned = "resigned", CleanStop, "the leader resigned";
    Pause = "pause", Planned, "`quorate pause` stopped the work";
    Switchover = "switchover", Switchover, "`quorate switchover` chose another leader";
    Failback = "failback", Planned, "a candidate with a higher priority came back, and took over";
    Balance = "balance", Planned, "the election moved to a process that led fewer than its share";
    Trial = "trial", Planned, "a new revision took over, to show that it works";
    Completed = "completed", Planned, "the job exited with 0";
    Interrupted = "interrupted", CleanStop, "the job was stopped before it had finished";
    Failed = "failed", Fault,
        "the command, or its health check, probe, hook or promotion, failed, or the work sent no heartbeat";
    Unready = "unready", Fault, "the work was not ready for too long";
    Expired = "expired", Unrecorded,
        "unknown: the leader recorded no end, as after a crash or the loss of its host or network";
    Lapsed = "lapsed", Fault, "unknown: the lease was not renewed in time, and the leader did not record why";
    Lost = "lost", Fault, "the voters refused a renewal: a majority had lost its data, or had another leader";
    ClockDiverged = "clock_diverged", Fault,
        "the leader stopped, because its clocks disagreed, as after a suspend or a clock step";
    ClockStood = "clock_stood", Fault,
        "the leader stopped, because its clocks had stood still, as in a paused virtual machine";
}

impl From<EndReason> for Ending {
    fn from(reason: EndReason) -> Self {
        match reason {
            EndReason::Resigned => Self::Resigned,
            EndReason::Lapsed => Self::Lapsed,
            EndReason::Lost => Self::Lost,
            EndReason::ClockDiverged => Self::ClockDiverged,
            EndReason::ClockStood => Self::ClockStood,
            // As for a job that `--hold-at-most` stops.
            EndReason::HeldTooLong => Self::Interrupted,
            EndReason::NoHeartbeat => Self::Failed,
        }
    }
}
