//! Counts how often in a row a pod's `exec` has failed soon after its start. After several crashes, the next
//! `exec` stays up for a while before it campaigns.
//!
//! Containers in a crash loop run for seconds, and are down for minutes. Without that delay, Prometheus would
//! scrape none of them, and no alert on failed work could fire.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_host::{clock, files};
use quorate_proto::{Moment, whole_ms};

/// The file in `--state-dir` that stores the number of consecutive crashes.
const CRASH_COUNT_FILE: &str = "crashes";
/// How many consecutive crashes happen without a delay, so that Kubernetes shows the crash loop at once.
const MAX_CRASHES_WITHOUT_DELAY: u32 = 3;
/// How long a process in a crash loop stays up without campaigning: longer than the usual 30 s between two
/// Prometheus scrapes.
const CRASH_LOOP_DELAY: Duration = Duration::from_secs(45);

/// The number of consecutive crashes before this process started, as stored in `--state-dir`.
pub struct CrashLoop {
    file: PathBuf,
    crashes: u32,
    started_at: Moment,
}

impl CrashLoop {
    /// Reads the crash count, and removes its file. A missing or damaged file counts as no crash.
    #[must_use]
    pub fn load(state_dir: &Path) -> Self {
        let file = state_dir.join(CRASH_COUNT_FILE);
        let text = files::read(&file).ok().and_then(|bytes| files::text(&bytes));
        let crashes = text.and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        // Remove the count now, or it would survive if this process is killed after weeks of success. `save`
        // reports errors.
        let _ = std::fs::remove_file(&file);
        Self { file, crashes, started_at: clock::now().at }
    }

    /// How long this process waits before its first campaign.
    #[must_use]
    pub fn first_pause(&self) -> Duration {
        if self.crashes < MAX_CRASHES_WITHOUT_DELAY { Duration::ZERO } else { CRASH_LOOP_DELAY }
    }

    /// Logs a warning if [`Self::first_pause`] delays the first campaign.
    pub fn log_initial_delay(&self, election: &str) {
        if !self.first_pause().is_zero() {
            tracing::warn!(
                election,
                crashes = self.crashes,
                pause_ms = whole_ms(self.first_pause()),
                "the work has failed at each of its last starts: staying up without campaigning, so that metrics can show it"
            );
        }
    }

    /// Stores the increased crash count if the work has failed soon after this process started.
    pub fn save(&self, has_failed: bool) {
        let is_early_exit =
            clock::now().at.is_before(self.started_at.plus(self.first_pause() + CRASH_LOOP_DELAY));
        let crashes = self.crashes.saturating_add(1);
        if has_failed
            && is_early_exit
            && let Err(error) = files::replace(&self.file, |file| writeln!(file, "{crashes}"))
        {
            tracing::warn!(file = %self.file.display(), %error,
                "cannot store that the work has failed: give --state-dir a writable directory");
        }
    }
}
