//! The events that an election reports for metrics. Label values come from closed enums.
//!
//! The election depends on no metrics library: the `metrics` module implements [`MetricsSink`]. The
//! election's task calls the sink, so the sink must not block.

use quorate_proto::{EndReason, Operation, ResetKind, VoterIndex, words};
use quorate_redis::VoterErrorKind;
use quorate_work_contract::WorkEnd;

use std::time::Duration;

use super::publisher_labels::{PublisherErrorKind, PublisherName};

/// How an attempt to be elected ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptResult {
    /// The candidate was elected.
    Won,
    /// The candidate was not elected.
    Failed,
}

words! {
    /// Why a new leader could be elected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ElectionReason {
        /// The previous leader released its lease at a quorum of voters before the lease expired.
        Released = "released",
        /// The previous leader's lease expired.
        Expired = "expired",
        /// The candidate had seen no previous leader.
        Vacant = "vacant",
    }
}

pub use quorate_proto::end_reason_str;

words! {
    /// The kind of a request to a voter, without its parameters.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OperationKind {
        /// Read the election's record.
        Observe = "observe",
        /// Acquire the lease at a voter, during an attempt or as a leader that does not hold the voter yet.
        Grant = "grant",
        /// Confirm the holder's term, to complete an election, verify the leadership or renew the lease.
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
    /// This candidate succeeded another leader, and knows when the previous leadership ended.
    FailedOver {
        /// Whether the previous lease was released or expired. Never [`ElectionReason::Vacant`].
        kind: ElectionReason,
        /// The time from the previous leader's release, or else its last renewal, to the election.
        took: Duration,
    },
    /// A quorum acknowledged a renewal.
    Renewed {
        /// The time from sending the renewal to the acknowledgement that completed the quorum.
        took: Duration,
        /// The validity that was left when the renewal completed, as a fraction of the TTL.
        headroom: f64,
    },
    /// A renewal did not reach a quorum before the next renewal began, or before the leadership ended.
    RenewalFailed,
    /// The leader's task was suspended or starved of CPU from before the hard deadline until its validity had
    /// ended.
    Overrun,
    /// A voter responded.
    VoterResponse {
        /// The voter that responded.
        voter: VoterIndex,
        /// The kind of request that the voter responded to.
        operation: OperationKind,
        /// The time from sending the request to receiving the response.
        took: Duration,
    },
    /// A request to a voter failed.
    VoterError {
        /// The voter to which the failed request was sent.
        voter: VoterIndex,
        /// Why the request failed.
        kind: VoterErrorKind,
    },
    /// A voter lost its data.
    Amnesia {
        /// The voter that lost its data.
        voter: VoterIndex,
    },
    /// A voter has begun or ceased to rely on a single Sentinel, because its other Sentinels cannot be
    /// queried.
    HiddenSentinels {
        /// The voter that the Sentinels monitor.
        voter: VoterIndex,
        /// Whether a single Sentinel now decides which server is the primary.
        are_hidden: bool,
    },
    /// The present state of the checks for a moved address.
    AddressChecks {
        /// The voter whose address is checked.
        voter: VoterIndex,
        /// Whether the checks keep failing.
        are_failing: bool,
    },
    /// The work of a term has ended completely.
    WorkEnded(WorkEnd),
    /// The work of a term ended by itself with an error.
    WorkFailed {
        /// The exit code, as a shell shows it.
        code: u8,
    },
    /// The trial status of this candidate's workload revision has changed.
    Revision {
        /// Whether the revision has failed its trial.
        has_failed: bool,
    },
    /// This candidate started a new epoch of terms: at the first start, or after a data loss at the voters.
    EpochReset(ResetKind),
    /// A holder kept its lease although its only voter had lost its data.
    Recovered,
    /// The election's task woke up this much later than planned.
    LoopDelay(Duration),
    /// A quorum of voters has started (`true`) or stopped (`false`) responding.
    Quorum(bool),
    /// A publisher, which shows the leader in a Kubernetes object, sent a write to the API server.
    PublisherWrote(PublisherName),
    /// A request to publish the leader in a Kubernetes object failed.
    PublisherFailed {
        /// The publisher whose request failed.
        publisher: PublisherName,
        /// Why the request failed.
        kind: PublisherErrorKind,
    },
    /// A Kubernetes object that shows the leader has become out of date, or is up to date again.
    PublisherFailing {
        /// The publisher that maintains the object.
        publisher: PublisherName,
        /// Whether the object has been out of date for longer than one request takes.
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
