//! Notices that the deadline in the status file has passed although the lease is renewed.
//!
//! A worker that reads the file has stopped then, so the leader hands over. Writing may hang or keep failing:
//! the check therefore runs outside of the file's thread, and never touches the file system.
//!
//! Promise: a leader that hands over because the deadline in the file has passed counts as stuck (`closing`)
//! until the file can be written again. So it does not campaign for a leadership that it could not show.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::{Absence, BoxFuture};
use quorate_steering::{Directory, ElectionEntry};
use quorate_supervisor::activity::{Activity, ActivityKind};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{RETRY_INTERVAL, WRITE_DELAY_TTL_DIVISOR};

/// The state of the status file, as reported by the writer thread.
#[derive(Default)]
pub(super) struct FileState {
    /// The deadlines in the file, by election.
    pub(super) deadlines: BTreeMap<String, Moment>,
    pub(super) has_write_error: bool,
}

/// Shows one election's leadership in the status file, and meanwhile checks that the file's deadline does not
/// pass.
pub(super) struct StatusFileActivity {
    writer: Box<dyn Activity>,
    election: String,
    directory: Directory,
    file_state: watch::Receiver<FileState>,
    has_lapsed: Arc<AtomicBool>,
    /// The task that watches the file, if any. Dropping the set aborts the task.
    watch_task: JoinSet<()>,
}

impl StatusFileActivity {
    pub(super) fn new(
        writer: Box<dyn Activity>,
        election: String,
        directory: Directory,
        file_state: watch::Receiver<FileState>,
    ) -> Self {
        Self {
            writer,
            election,
            directory,
            file_state,
            has_lapsed: Arc::default(),
            watch_task: JoinSet::new(),
        }
    }
}

impl Activity for StatusFileActivity {
    fn kind(&self) -> ActivityKind {
        if self.has_lapsed.load(Ordering::Relaxed) {
            ActivityKind::LapsedStatusFile
        } else {
            self.writer.kind()
        }
    }

    fn open(&mut self, term: Term) {
        self.writer.open(term);
        self.has_lapsed = Arc::default();
        let Some(entry) = self.directory.find(&self.election) else { return };
        let directory = self.directory.clone();
        let file_state = self.file_state.clone();
        let has_lapsed = Arc::clone(&self.has_lapsed);
        self.watch_task.spawn(async move {
            wait_for_stale_deadline(&entry, &file_state).await;
            tracing::error!(election = %entry.handle.candidate_info().election, term,
                "handing over: the deadline in the status file has passed, because writing statusFile hangs or fails");
            has_lapsed.store(true, Ordering::Relaxed);
            // Do not campaign for a TTL, so that another candidate can take over even if the next write
            // happens to succeed.
            let ttl = directory.candidate_info().ttl;
            let _ = directory.resign(Some(&[entry.name()]), Absence::StatusFileLapsed, ttl);
        });
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<()> {
        self.watch_task = JoinSet::new();
        let closed = self.writer.close(reason);
        if !self.has_lapsed.load(Ordering::Relaxed) {
            return closed;
        }
        let mut file_state = self.file_state.clone();
        Box::pin(async move {
            closed.await;
            // An error means that the file's thread has ended, with the process.
            let _ = file_state.wait_for(|file_state| !file_state.has_write_error).await;
        })
    }
}

/// Completes when this candidate still leads, but the deadline in the status file has passed.
async fn wait_for_stale_deadline(entry: &ElectionEntry, file_state: &watch::Receiver<FileState>) {
    let handle = &entry.handle;
    let info = entry.handle.candidate_info();
    // Allow time to write the file, in case the lease was renewed just before the file's deadline.
    let grace = RETRY_INTERVAL.max(info.ttl / WRITE_DELAY_TTL_DIVISOR);
    // Start with the lease's current deadline, so that a file that is never written is detected too.
    let Some(mut deadline) = handle.until() else { return std::future::pending().await };
    loop {
        let written = file_state.borrow().deadlines.get(&info.election).copied();
        deadline = written.map_or(deadline, |written| written.latest(deadline));
        let now = clock::now().at;
        let limit = deadline.plus(grace);
        if now.is_before(limit) {
            tokio::time::sleep(limit.observer_elapsed(now)).await;
        } else if handle.is_before_soft_deadline(now) {
            return;
        } else {
            // The lease is not being renewed either. The election task handles that case.
            tokio::time::sleep(grace).await;
        }
    }
}
