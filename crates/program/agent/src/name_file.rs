//! The file with the election names of a set, which is read again while the process runs.

use std::collections::BTreeSet;
use std::future::pending;
use std::path::PathBuf;
use std::time::Duration;

use quorate_config::read_elections;
use tokio::task::JoinHandle;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// Time between two checks whether the file has changed.
const READ_INTERVAL: Duration = Duration::from_secs(2);

/// The names and the warnings about them, or why the file cannot be read.
type ReadResult = Result<(BTreeSet<String>, Vec<String>), String>;

pub(crate) struct ElectionNamesFile {
    /// The file's path; `None` if the names are fixed.
    path: Option<PathBuf>,
    names: BTreeSet<String>,
    /// The error of the last read, if that read failed.
    error: Option<String>,
    interval: Interval,
    /// The read in progress. Runs on a blocking thread, so that a hung file system cannot stall the thread
    /// that the work depends on.
    read_task: Option<JoinHandle<ReadResult>>,
}

impl ElectionNamesFile {
    pub(crate) fn new(path: Option<PathBuf>, names: BTreeSet<String>) -> Self {
        let mut interval = interval(READ_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { path, names, error: None, interval, read_task: None }
    }

    /// Returns the names when they have changed. Cancel-safe.
    pub(crate) async fn changed(&mut self) -> BTreeSet<String> {
        let Some(path) = self.path.clone() else { return pending().await };
        loop {
            let Some(read_task) = &mut self.read_task else {
                self.interval.tick().await;
                let path = path.clone();
                let read = move || {
                    read_elections(&path)
                        .map(|read| (read.names, read.warnings))
                        .map_err(|error| error.to_string())
                };
                self.read_task = Some(tokio::task::spawn_blocking(read));
                continue;
            };
            let read = read_task.await.unwrap_or_else(|error| Err(error.to_string()));
            self.read_task = None;
            if self.apply_read_result(&path.display().to_string(), read) {
                return self.names.clone();
            }
        }
    }

    /// Applies the result of a read, and returns whether the names have changed. On an error the previous
    /// names stay in force, and a repeated error is logged only once.
    fn apply_read_result(&mut self, file: &str, read: ReadResult) -> bool {
        let before = std::mem::replace(&mut self.error, read.as_ref().err().cloned());
        let (names, warnings) = match read {
            Ok(read) => read,
            Err(error) => {
                if before.as_ref() != Some(&error) {
                    tracing::warn!(%file, error, "cannot read electionFile; keeping the former list: it {error}");
                }
                return false;
            }
        };
        let added = names.difference(&self.names).count();
        let removed = self.names.difference(&names).count();
        if before.is_some() || added + removed > 0 {
            tracing::info!(%file, elections = names.len(), added, removed, "electionFile was read again");
        }
        if added > 0 {
            for warning in warnings {
                tracing::warn!("{warning}");
            }
        }
        self.names = names;
        added + removed > 0
    }
}
