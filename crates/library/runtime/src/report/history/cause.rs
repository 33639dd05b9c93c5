//! What caused the end of a leadership. A cause has only kinds, numbers and the names of voters, never the text of
//! an error, an address or the output of a program.

use quorate_proto::words;
use quorate_work_contract::FailureCause;
use serde::{Deserialize, Deserializer, Serialize};

use crate::report::events::printable;

/// What caused the end of a leadership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
#[non_exhaustive]
pub enum Cause {
    /// Too few voters renewed the lease. All lists are empty if the names are not known.
    #[non_exhaustive]
    Voters {
        /// The voters that did not answer in time, or could not be reached.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        silent: Vec<String>,
        /// The voters that answered with errors, as when their memory is full.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        failing: Vec<String>,
        /// The voters that did not have the lease, as after a loss of their data.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        denying: Vec<String>,
    },
    /// The leader's process or host did not run in time: it was suspended, swapping or short of CPU time.
    #[non_exhaustive]
    Stall {
        /// How long the stall lasted at least, in milliseconds.
        ms: u64,
    },
    /// The leader could not trust its clocks.
    Clock,
    /// The lease was not renewed in time, and the leader has found no fault of the voters or of its host.
    Lapsed,
    /// The program that held the lease through an agent sent no `keep` in time, but then released the lease.
    ClientLate,
    /// The program that held the lease through an agent stopped sending `keep`.
    ClientSilent,
    /// The leader's container was killed, or Quorate in it.
    ContainerKilled,
    /// The process of `quorate exec` or `quorate run` was killed, and its child process has handed over.
    Killed,
    /// The work did not stop, so the leader let its lease expire.
    Stuck,
    /// The work failed.
    #[non_exhaustive]
    Work {
        /// How the work failed.
        failure: FailureCause,
    },
    /// The work was not ready for too long.
    Unready,
    /// The work of a program with a library ended with an error.
    Error,
    /// The leader was told to stop.
    Shutdown,
    /// A job was stopped before it had finished.
    Interrupted,
    /// A job ran for longer than `--hold-at-most` allows.
    HeldTooLong,
    /// An operator asked the leader to resign.
    Operator,
    /// The leader could not write its status file.
    StatusFile,
    /// The command of `quorate exec` exited with 0, and the leader handed over.
    Exited,
    /// The leader's program gave up the leadership, and gave no reason.
    Resigned,
    /// An operator chose another leader.
    Switchover,
    /// An operator paused the election.
    Pause,
    /// A candidate with a higher priority came back.
    Failback,
    /// The election moved to a process that led fewer than its share.
    Balance,
    /// A new revision took over, to show that it works.
    Trial,
    /// A job exited with 0.
    Completed,
    /// Nobody has recorded a cause that this version of Quorate knows.
    Unknown,
}

words! {
    /// The label `cause` of the metrics. Each value is one step of the runbook for churn.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum CauseLabel {
        /// Voters did not answer, or denied the lease.
        Voters = "voters",
        /// The leader's host or process stalled.
        Stall = "stall",
        /// The work failed, exited, hung or was unready.
        Work = "work",
        /// Quorate, its container, or the client of an agent was killed.
        Killed = "killed",
        /// A pod was shut down outside a rollout.
        Eviction = "eviction",
        /// An operator moved the leadership.
        Operator = "operator",
        /// Processes on hosts stopped cleanly too often, or a program resigned without a reason.
        Restarts = "restarts",
        /// Nobody knows.
        Unknown = "unknown",
    }
}

impl Cause {
    /// The voters were at fault, but their names are not known.
    pub(crate) const UNNAMED_VOTERS: Self =
        Self::Voters { silent: Vec::new(), failing: Vec::new(), denying: Vec::new() };
}

impl From<FailureCause> for Cause {
    fn from(failure: FailureCause) -> Self {
        Self::Work { failure }
    }
}

/// Reads a stored cause, which is untrusted. A cause of a later version reads as `None`, so that the rest of its
/// entry stays readable.
pub(crate) fn deserialize_if_known<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Cause>, D::Error> {
    let mut cause = Cause::deserialize(serde_json::Value::deserialize(from)?).ok();
    if let Some(Cause::Voters { silent, failing, denying }) = &mut cause {
        for name in [silent, failing, denying].into_iter().flatten() {
            *name = printable(name);
        }
    }
    Ok(cause)
}
