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
    /// The work failed.
    #[non_exhaustive]
    Work {
        /// How the work failed.
        failure: FailureCause,
    },
    /// The work was not ready for too long.
    Unready,
    /// The work did not stop, so the leader let its lease expire.
    Stuck,
    /// The command of `quorate exec` exited with 0, and the leader handed over.
    Exited,
    /// The leader could not write its status file.
    StatusFile,
    /// The leader's container was killed, or Quorate in it.
    ContainerKilled,
    /// The program that held the lease through an agent stopped sending `keep`.
    ClientSilent,
    /// The program that held the lease through an agent sent no `keep` in time, but then gave the lease back.
    ClientLate,
    /// An operator asked for a switchover, a pause or a resignation.
    Operator,
    /// The leader's pod stopped leading, and no rollout replaced it.
    Eviction,
    /// A rollout replaced the leader's pod.
    Rollout,
    /// The leader was shut down, or its program resigned.
    Stopped,
    /// Quorate arranged the change, or a job was done.
    Planned,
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
        /// The leader's container, or the client of an agent, was killed.
        Killed = "killed",
        /// A pod stopped leading outside a rollout.
        Eviction = "eviction",
        /// An operator moved the leadership.
        Operator = "operator",
        /// Processes on hosts stopped cleanly too often.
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
