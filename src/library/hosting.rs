//! The library as `quorate agent` uses it: locks and elections with the settings of a configuration, and leaderships
//! whose work runs in another process. Nothing here is a part of the public API.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::lease::Deadlines;
use quorate_proto::{EndReason, Term};
use quorate_redis::Voter;
use quorate_runtime::{ElectionEntry, ElectionSettings, MetricsSink, Node, Preference};
use tokio::sync::watch;

use super::builder::{Configured, ElectionBuilder};
use super::election::{Election, SharedElection};
use super::error::Error;
use super::holding::SlotState;
use super::leadership::Leadership;
use super::lock::LockBuilder;
use super::voters::Voters;

/// Makes the locks and elections of an agent.
pub(crate) struct Host {
    voters: Voters,
    template: ElectionBuilder,
}

/// Reads and ends a leadership, and does not keep it from being released.
#[derive(Clone)]
pub(crate) struct LeadershipView {
    inner: Arc<SharedElection>,
    term: Term,
}

impl Host {
    /// `node` is that of `voters` and `key_prefix`. Another ttl than that of `settings` has the default timing.
    pub(crate) fn new(
        node: Node,
        voters: &[Voter],
        key_prefix: &str,
        settings: ElectionSettings,
        preference: Preference,
        lock_sink: Arc<dyn MetricsSink>,
    ) -> Self {
        let template = ElectionBuilder::configured(Configured { settings, lock_sink }, preference);
        Self { voters: Voters::of_node(voters, key_prefix, node), template: template.key_prefix(key_prefix) }
    }

    pub(crate) fn lock(&self, name: &str, ttl: Duration) -> LockBuilder {
        self.voters.lock(name).of_candidate(self.template.for_lock(Some(name), 0).ttl(ttl))
    }

    /// Starts a candidate that does not campaign yet, and returns it with its entry for a directory.
    pub(crate) fn election(
        &self,
        name: &str,
        ttl: Duration,
        sink: Arc<dyn MetricsSink>,
    ) -> Result<(Election, Arc<ElectionEntry>), Error> {
        self.template.for_lock(Some(name), 0).ttl(ttl).start_listed(&self.voters, sink)
    }
}

impl Leadership {
    pub(crate) fn view(&self) -> LeadershipView {
        LeadershipView { inner: self.inner(), term: self.term() }
    }
}

impl LeadershipView {
    /// `None` once the leadership is over.
    pub(crate) fn deadlines(&self) -> Option<Deadlines> {
        let claim = self.inner.handle.claim().filter(|claim| claim.term == self.term)?;
        Some(Deadlines { soft: claim.soft, hard: claim.hard, until: claim.until })
    }

    /// Notifies when the deadlines may have moved.
    pub(crate) fn deadline_changes(&self) -> watch::Receiver<()> {
        self.inner.handle.deadline_changes()
    }

    /// Why the election wants the work to stop, if it does.
    pub(crate) fn ending(&self) -> Option<EndReason> {
        match self.inner.slot.state() {
            SlotState::Held { term, ending } if term == self.term => ending,
            _ => None,
        }
    }

    /// Gives the leadership up. It is renewed until it is handed over.
    pub(crate) fn give_up(&self, is_process_ending: bool) {
        if is_process_ending {
            self.inner.handle.drain();
        }
        self.inner.give_up(self.term);
    }

    /// Returns when every voter has acknowledged the release, or its timeout has passed.
    pub(crate) async fn settled(&self) {
        // An error means that the election's task is gone.
        let _ = self.inner.control.progress().wait_for(|progress| progress.settled >= self.term).await;
    }
}
