//! Notices that the deadline in the status file has passed although the lease is renewed.
//!
//! A worker that reads the file has stopped then, so the leader hands over. Writing may hang or keep failing:
//! the check therefore runs outside of the file's thread, and never touches the file system.
//!
//! Promise: a leader that hands over because the deadline in the file has passed counts as stuck (`closing`) until
//! the file can be written again. So it does not campaign for a leadership that it could not show.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_host::clock;
use quorate_proto::{Cooldown, EndReason, Moment, Term};
use quorate_runtime::BoxFuture;
use quorate_steering::{Directory, ElectionEntry};
use quorate_supervisor::gate::{Gate, GateKind};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{MAX_PAUSE_OF_TTL, RETRY_PAUSE};

/// The state of the status file, as reported by the writer thread.
#[derive(Default)]
pub(super) struct Shown {
    /// The deadlines in the file, by election.
    pub(super) deadlines: BTreeMap<String, Moment>,
    /// The last write has failed.
    pub(super) is_broken: bool,
}

/// Shows one election's leadership in the status file, and meanwhile checks that the file's deadline does not pass.
pub(super) struct WatchedGate {
    writer: Box<dyn Gate>,
    election: String,
    directory: Directory,
    shown: watch::Receiver<Shown>,
    has_lapsed: Arc<AtomicBool>,
    /// The task that watches the file, if any. Dropping the set aborts the task.
    watching: JoinSet<()>,
}

impl WatchedGate {
    pub(super) fn new(
        writer: Box<dyn Gate>,
        election: String,
        directory: Directory,
        shown: watch::Receiver<Shown>,
    ) -> Self {
        Self { writer, election, directory, shown, has_lapsed: Arc::default(), watching: JoinSet::new() }
    }
}

impl Gate for WatchedGate {
    fn kind(&self) -> GateKind {
        if self.has_lapsed.load(Ordering::Relaxed) { GateKind::LapsedStatusFile } else { self.writer.kind() }
    }

    fn open(&mut self, term: Term) {
        self.writer.open(term);
        self.has_lapsed = Arc::default();
        let Some(entry) = self.directory.find(&self.election) else { return };
        let directory = self.directory.clone();
        let shown = self.shown.clone();
        let has_lapsed = Arc::clone(&self.has_lapsed);
        self.watching.spawn(async move {
            lapsed(&entry, &shown).await;
            tracing::error!(election = %entry.handle.candidate_info().election, term,
                "handing over: the deadline in the status file has passed, because writing statusFile hangs or fails");
            has_lapsed.store(true, Ordering::Relaxed);
            // Do not campaign for a TTL, so that another candidate can take over even if the next write
            // happens to succeed. The second request keeps `resign --for 0` from ending that wait.
            let cooldown = directory.resign(&[Arc::clone(&entry)], true, directory.candidate_info().ttl);
            entry.resigner.resign(Cooldown::For(cooldown));
        });
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<()> {
        self.watching = JoinSet::new();
        let closed = self.writer.close(reason);
        if !self.has_lapsed.load(Ordering::Relaxed) {
            return closed;
        }
        let mut shown = self.shown.clone();
        Box::pin(async move {
            closed.await;
            // An error means that the file's thread has ended, with the process.
            let _ = shown.wait_for(|shown| !shown.is_broken).await;
        })
    }
}

/// Completes when this candidate still leads, but the deadline in the status file has passed.
async fn lapsed(entry: &ElectionEntry, shown: &watch::Receiver<Shown>) {
    let handle = &entry.handle;
    let info = entry.handle.candidate_info();
    // Allow time to write the file, in case the lease was renewed just before the file's deadline.
    let grace = RETRY_PAUSE.max(info.ttl / MAX_PAUSE_OF_TTL);
    // Start with the lease's current deadline, so that a file that is never written is detected too.
    let Some(mut deadline) = handle.until() else { return std::future::pending().await };
    loop {
        let written = shown.borrow().deadlines.get(&info.election).copied();
        deadline = written.map_or(deadline, |written| written.latest(deadline));
        let now = clock::now().at;
        let limit = deadline.plus(grace);
        if now.is_before(limit) {
            tokio::time::sleep(limit.observer_elapsed(now)).await;
        } else if handle.leads_before_soft(now) {
            return;
        } else {
            // The lease is not being renewed either. The election task handles that case.
            tokio::time::sleep(grace).await;
        }
    }
}
