//! Why `exec` exits, and with which code.
//!
//! [`RunRules::exit_code`] is the table of docs/reference/exec.md. Promise: a job that has begun never gets a
//! code that says that it has not, because a script would then run it again.

use serde::{Deserialize, Serialize};

use super::{RunKind, RunRules};
use crate::guardian::code;

/// Why `exec` exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExecOutcome {
    /// `exec` was asked to shut down, and has no command's exit code to pass on.
    ShutDown,
    /// The command has exited with this code, by itself or after a signal to `exec`.
    Command(u8),
    /// The work has failed with this code, and `--on-failure exit` applies.
    Failed(u8),
    /// The candidate was not elected in time.
    NotElected(NotElectedReason),
    /// Quorate has stopped the work for a cause of its own.
    Stopped(StopCause),
}

/// Why a candidate was not elected in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotElectedReason {
    /// Another candidate or client holds the lease, or has taken this run of the job.
    Holder,
    /// The lease is held for an earlier run of the job, so no host does this run.
    EarlierRun,
    /// An outer `exec`, whose command has started this process, holds the lease. The wait would never end.
    Itself,
    /// Fewer than a quorum of voters respond.
    NoQuorum,
    /// The name of a job is held on the former server of a voter's address, so the job may run nowhere.
    Reserved,
    /// Any other cause, such as a paused election. No other candidate is known to do the work.
    Other,
}

/// Why Quorate has stopped the work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// The lease could not be renewed, or was lost in another way.
    LostLease,
    /// The leader was asked to hand over, or the election was paused.
    Handover,
    /// A health check, a probe or a hook has failed.
    Unhealthy,
    /// `--hold-at-most` has passed.
    HoldAtMost,
    /// The command has exited with 0, and the processes that it left behind did not finish.
    Leftovers,
    /// The supervision has broken down: the elector was killed, or the work cannot be.
    Breakdown,
}

/// The exit code if another candidate leads when the wait to be elected ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnConflict {
    /// The command has not run, which is a failure.
    Fail,
    /// `--once`: it is a success if the other candidate does this run.
    Skip,
    /// `--once --conflict-exit-code 0`: it is also a success if the other candidate does an earlier run.
    SkipOverlap,
    /// Any other `--conflict-exit-code`, whatever the other candidate does.
    Code(u8),
}

impl RunRules {
    /// The exit code of `exec`.
    #[must_use]
    pub fn exit_code(&self, outcome: ExecOutcome) -> u8 {
        use ExecOutcome::{Command, Failed, NotElected, ShutDown, Stopped};
        use NotElectedReason::{EarlierRun, Holder, Itself, NoQuorum, Other, Reserved};
        use RunKind::{Job, Service};

        match (outcome, self.kind, self.on_conflict) {
            (Stopped(_), Job { .. }, _) => code::JOB_STOPPED,
            (ShutDown, ..) if self.is_shutdown_success => 0,
            (NotElected(Itself), ..) if self.acquire == super::Acquire::Forever => code::CONFIGURATION,
            (NotElected(NoQuorum | Reserved), ..) => code::NO_QUORUM,
            (Command(code) | Failed(code), ..)
            | (NotElected(Holder | EarlierRun | Itself), _, OnConflict::Code(code)) => code,
            (NotElected(Holder), _, OnConflict::Skip)
            | (NotElected(Holder | EarlierRun), _, OnConflict::SkipOverlap)
            | (NotElected(EarlierRun | Itself), Service { .. }, OnConflict::Skip | OnConflict::SkipOverlap) => {
                0
            }
            (NotElected(Holder | EarlierRun | Itself | Other) | ShutDown, ..)
            | (Stopped(_), Service { .. }, _) => code::NOT_ELECTED,
        }
    }
}
