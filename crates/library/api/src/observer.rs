//! A read-only view of a candidate's election, for other parts of the program.

use std::fmt;

use quorate_host::clock;
use quorate_runtime as driver;
use quorate_runtime::{ElectionProgress, Leader, Snapshot};
use tokio::sync::watch;

use super::events::Events;

/// A read-only view of a candidate's election. An observer keeps neither the candidate nor a leadership
/// alive.
///
/// Get an observer from [`Election::observer`](crate::Election::observer) or
/// [`Elections::observer`](crate::Elections::observer).
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let mut election = quorate::Election::builder("orders").identity("orders-1").start(&voters)?;
/// let observer = election.observer();
/// // For a status page, which cannot borrow the election during a campaign.
/// let leader_name = move || observer.leader()?.identity;
///
/// let leadership = election.campaign().await?;
/// assert_eq!(leader_name().as_deref(), Some("orders-1"));
/// # Ok(()) });
/// ```
#[derive(Clone)]
pub struct Observer {
    handle: driver::ElectionHandle,
    progress: watch::Receiver<ElectionProgress>,
}

impl Observer {
    pub(super) fn new(handle: driver::ElectionHandle, progress: watch::Receiver<ElectionProgress>) -> Self {
        Self { handle, progress }
    }

    /// Who leads, as far as the candidate has seen.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        self.handle.view().leader(clock::now().at)
    }

    /// A snapshot of the candidate's view of the election and the voters, for display or serialisation as
    /// JSON.
    #[must_use]
    pub fn status(&self) -> Snapshot {
        self.handle.view().snapshot(clock::now())
    }

    /// Returns a stream with the present state of the election, then every change, until the candidate has
    /// ended.
    pub fn events(&self) -> Events {
        Events::for_election(&self.handle, &self.progress)
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").field("leader", &self.leader()).finish()
    }
}
