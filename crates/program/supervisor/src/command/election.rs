//! What the supervisor needs from an election. The process that runs the election implements these traits.
//!
//! Assumption: no method waits for the election's task, or for anything else that can hang. The thread that
//! kills the work calls these methods, and must meet its deadlines even when the election's task does not
//! run.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use quorate_proto::Now;
use quorate_work_contract::{Claim, StopDecision};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::runner::{Acquire, NotElectedReason, Report};

/// The deadlines of one election's leaderships. The request to stop comes through an
/// [`Activity`](crate::activity::Activity).
pub trait Leadership: Send + Sync {
    /// The name of the election, for logs.
    fn election(&self) -> &str;

    /// The name of the lease, for the environment of the command.
    fn lease_name(&self) -> LeaseName;

    /// Returns the term and deadlines as of the last renewal, even if the lease has expired. Implementations
    /// must not take a lock.
    fn claim(&self) -> Option<Claim>;

    /// Whether the work has to stop at `now`. Once the soft deadline has passed, this call makes the stop
    /// final, so that no later renewal undoes it.
    fn seal_past_soft_deadline(&self, now: Now) -> StopDecision;

    /// Returns a receiver that is notified when the lease's deadlines may have changed.
    fn deadline_changes(&self) -> watch::Receiver<()>;
}

/// The election that a command runs for. With `--limit` it stands for the elections of all slots.
pub trait Election: Send + Sync {
    /// The leadership for which the work was last told to start. It stays the same until that work has
    /// stopped.
    fn leadership(&self) -> Arc<dyn Leadership>;

    /// Reports an event of the command to the election.
    fn report(&self, report: Report);

    /// Whether work that starts now has to prove this candidate's revision.
    fn is_on_trial(&self) -> bool;

    /// Completes when a standby should stop waiting to be elected, but never while it leads.
    fn acquire_failure(
        &self,
        acquire: Acquire,
        hold_at_least: Duration,
    ) -> LocalBoxFuture<'static, NotElectedReason>;

    /// Completes when an early health check may start. Only the commands of a set have to take turns.
    fn wait_for_check_turn(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// The names by which a command's environment identifies its lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseName {
    /// The election as the user has named it, without the slot.
    pub election: String,
    /// The slot; 0 without `--limit`.
    pub slot: usize,
    /// Election and slot together, as a DNS label.
    pub label: String,
}
