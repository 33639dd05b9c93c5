//! Events of an election for metrics, with closed sets of values.
//!
//! The election depends on no metrics library: `metrics` implements [`MetricsSink`]. It is called by the election's
//! task, so it must not block.

use quorate_proto::{EndReason, Operation, ResetKind, VoterIndex};
use quorate_redis::VoterErrorKind;
use quorate_work_contract::WorkEnd;

use quorate_proto::words;
use std::time::Duration;

use super::gate_metrics::{GateErrorKind, GateName};

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptResult {
    /// It became a leadership.
    Won,
    /// It did not.
    Failed,
}

words! {
    /// Why a new leader could be elected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ElectionReason {
        /// The leader before released a quorum of voters in time.
        Released = "released",
        /// The lease of the leader before expired.
        Expired = "expired",
        /// No leader had been seen before.
        Vacant = "vacant",
    }
}

pub use quorate_proto::end_word;
pub use quorate_work_contract::ENDS;

/// The word for a kind of epoch reset in JSON, logs and labels.
#[must_use]
pub fn reset_word(kind: ResetKind) -> &'static str {
    match kind {
        ResetKind::First => "first",
        ResetKind::Forgotten => "forgotten",
        ResetKind::Unreadable => "unreadable",
    }
}

words! {
    /// The five operations, without their parameters.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OperationKind {
        /// Read the record.
        Observe = "observe",
        /// Take, or adopt.
        Grant = "grant",
        /// Raise, verify, renew.
        Confirm = "confirm",
        /// Release the lease.
        Release = "release",
        /// Let a voter rejoin.
        Join = "join",
    }
}

impl From<&Operation> for OperationKind {
    fn from(operation: &Operation) -> Self {
        match operation {
            Operation::Observe { .. } => Self::Observe,
            Operation::Grant { .. } => Self::Grant,
            Operation::Confirm { .. } => Self::Confirm,
            Operation::Release { .. } => Self::Release,
            Operation::Join { .. } | Operation::Raise { .. } => Self::Join,
        }
    }
}

/// An event for metrics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MetricEvent {
    /// An attempt to be elected ended.
    Attempt(AttemptResult),
    /// This candidate became leader.
    Elected(ElectionReason),
    /// This candidate ceased to be leader.
    Ended(EndReason),
    /// This candidate was elected after another leader, and knows when that one ended.
    FailedOver {
        /// Whether that leader released the lease or it expired; never [`ElectionReason::Vacant`].
        kind: ElectionReason,
        /// Time from the release, or else from the last sign of life, to the election.
        took: Duration,
    },
    /// A quorum acknowledged a renewal.
    Renewed {
        /// From sending to the acknowledgement that completed the quorum.
        took: Duration,
        /// Validity left at that time, as a share of the ttl.
        headroom: f64,
    },
    /// A renewal did not reach a quorum before the next one began, or before the leadership ended.
    RenewalFailed,
    /// The election's task did not run during the whole fence margin: it woke up after its validity had ended.
    Overrun,
    /// A voter responded.
    VoterResponse {
        /// The voter.
        voter: VoterIndex,
        /// The operation.
        operation: OperationKind,
        /// From sending to receiving.
        took: Duration,
    },
    /// A request to a voter failed.
    VoterError {
        /// The voter.
        voter: VoterIndex,
        /// The kind of error.
        kind: VoterErrorKind,
    },
    /// A voter lost its data.
    Amnesia {
        /// The voter.
        voter: VoterIndex,
    },
    /// One Sentinel of a voter decides from now on, because the others cannot be asked; or no longer.
    HiddenSentinels {
        /// The voter.
        voter: VoterIndex,
        /// Whether one decides.
        are_hidden: bool,
    },
    /// The work of a term ended, and nothing of it is left.
    WorkEnded(WorkEnd),
    /// The work of a term ended by itself with an error.
    WorkFailed {
        /// The exit code, as a shell shows it.
        code: u8,
    },
    /// The standing of this candidate's revision has changed.
    Revision {
        /// It has been tried in vain.
        has_failed: bool,
    },
    /// A new epoch was begun by this candidate.
    EpochReset(ResetKind),
    /// The election's task woke up this much later than planned.
    LoopDelay(Duration),
    /// Whether a quorum of voters responds from now on.
    Quorum(bool),
    /// A gate requested a change from the API server.
    GateWrote(GateName),
    /// A request of a gate failed.
    GateFailed {
        /// Which gate.
        gate: GateName,
        /// Why.
        kind: GateErrorKind,
    },
    /// Whether the API server does not show what a gate wants it to show, for longer than one request takes.
    GateFailing {
        /// Which gate.
        gate: GateName,
        /// Whether that is so.
        is_failing: bool,
    },
}

/// Receives events for metrics.
pub trait MetricsSink: Send + Sync {
    /// Counts an event. Must not block.
    fn record(&self, event: MetricEvent);
}

/// Ignores all events.
impl MetricsSink for () {
    fn record(&self, _: MetricEvent) {}
}
