//! Starts and ends the status file of a process, if it has one.

use std::time::Duration;

use quorate_config::Config;
use quorate_host::output;
use quorate_steering::Directory;
use quorate_supervisor::activity::Activity;
use tokio::sync::oneshot;

use crate::status_file::StatusFile;

const REMOVAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The status file, if one is configured.
pub(crate) struct StatusFileHandle(Option<(StatusFile, oneshot::Receiver<()>)>);

/// The error has already been printed.
pub(crate) struct AlreadyReported;

impl StatusFileHandle {
    pub(crate) fn start(config: &Config, directory: &Directory) -> Result<Self, AlreadyReported> {
        let Some(path) = &config.status_file else { return Ok(Self(None)) };
        StatusFile::start(path.clone(), directory.clone()).map(|started| Self(Some(started))).map_err(|error| {
            let path = path.display();
            output::print_error(&format!(
                "statusFile: {path} cannot be written, {error}: give a path in a directory that this process may write to"
            ));
            AlreadyReported
        })
    }

    pub(crate) fn activity(&self, election: &str) -> Option<Box<dyn Activity>> {
        self.0.as_ref().map(|(file, _)| file.activity(election))
    }

    /// Returns if the file's thread has ended, which must not happen before [`close`](Self::close).
    /// Cancel-safe.
    pub(crate) async fn wait_for_failure(&mut self) {
        let Some((_, ended)) = &mut self.0 else { return std::future::pending().await };
        // Ignore the result: an error only means that the thread ended by a panic.
        let _ = ended.await;
        self.0 = None;
    }

    /// Waits until the status file is removed, which happens when no election uses it any more. No election
    /// can be added afterwards.
    pub(crate) fn close(self) -> impl Future<Output = ()> {
        let removed = self.0.map(|(_, removed)| removed);
        async move {
            if let Some(removed) = removed {
                // A file system that hangs must not delay the exit.
                let _ = tokio::time::timeout(REMOVAL_TIMEOUT, removed).await;
            }
        }
    }
}
