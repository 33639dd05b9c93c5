//! What the caller gives to an election's task, and why the task may fail.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::random;
use quorate_proto::{LeasePolicy, ResetPolicy, Timing};
use quorate_redis::Notification;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::report::metrics_sink::MetricsSink;
use crate::state::candidate_info::CandidateInfo;
use crate::voters::scoped_voter::ScopedVoter;

/// How many consecutive requests a try-lock needs: connect, poll, grant and confirm.
pub const TRY_LOCK_ROUND_TRIPS: u32 = 4;

/// The settings of an election.
#[derive(Clone, Debug)]
pub struct ElectionSettings {
    /// The candidate's identity, voters and TTL.
    pub candidate_info: CandidateInfo,
    /// Intervals and timeouts of requests to voters.
    pub timing: Timing,
    /// What to do after a majority of voters lost its data.
    pub on_epoch_reset: ResetPolicy,
    /// How long the work may take to stop when the process ends.
    pub drain_timeout: Duration,
    /// Whether the candidate behaves as in an election or as a lock.
    pub policy: LeasePolicy,
}

#[cfg(any(test, feature = "test-support"))]
impl ElectionSettings {
    /// Default settings for tests, with a drain timeout of zero.
    #[must_use]
    pub fn example(candidate_info: CandidateInfo) -> Self {
        Self {
            timing: Timing::from_ttl(candidate_info.ttl),
            candidate_info,
            on_epoch_reset: ResetPolicy::Continue,
            drain_timeout: Duration::ZERO,
            policy: LeasePolicy::Election,
        }
    }
}

/// Why an election cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum ElectionError {
    /// The kernel refuses a timer.
    #[error(
        "the kernel refuses a timer on CLOCK_BOOTTIME: raise the limit of open files, or use a newer kernel"
    )]
    Timer(#[source] io::Error),
    /// The operating system gives no random bits.
    #[error("the operating system gives no random bits for ballots")]
    Randomness(#[from] random::Error),
    /// The task that handles pauses, switchovers and rebalancing has ended unexpectedly.
    #[error("the task that follows pauses and switchovers has failed, which is a bug: please report it")]
    Steering,
}

/// The destination for the warnings of a lock taken through the library. The lock's task runs under a
/// subscriber that discards all other lines.
pub struct LockLog {
    /// The tracing subscriber of the code that requested the lock.
    pub dispatch: tracing::Dispatch,
    /// Whether the request is a try-lock, which neither waits for a holder nor logs a wait.
    pub is_try_lock: bool,
}

/// The resources that the caller supplies to [`ElectionTask::run`](crate::ElectionTask::run).
pub struct Dependencies<W> {
    /// The connections to the voters, in the order of [`CandidateInfo::voters`].
    pub voters: Arc<[ScopedVoter]>,
    /// Release notifications of the voters.
    pub notifications: mpsc::Receiver<Box<Notification>>,
    /// The work that runs while this candidate leads, and must stop before the lease is released.
    pub work: W,
    /// Receives events for metrics.
    pub metrics_sink: Arc<dyn MetricsSink>,
    /// Cancel this token to shut the election down.
    pub shutdown: CancellationToken,
}
