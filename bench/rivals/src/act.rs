//! The command that wrappers run here: it records when it acted, and ends at once on SIGTERM.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::monotonic_ns;

/// Time between two actions, and between two checks of them.
const BEAT: Duration = Duration::from_millis(10);
/// No command runs longer, even if nothing ends it.
const LIFE: Duration = Duration::from_mins(10);
/// How long a wrapper without competitors may take to begin its command. Quorate waits for a ttl at empty servers.
const BEGIN_LIMIT: Duration = Duration::from_mins(1);

/// Read from the clock that the processes of one machine share.
pub fn seconds() -> Result<f64> {
    Ok(Duration::from_nanos(monotonic_ns()?).as_secs_f64())
}

/// Replaces the times of the first and the last action in a file, until that is removed.
pub fn act(path: &Path) -> Result<()> {
    let began = Instant::now();
    let first = seconds()?;
    let file = File::create(path)?;
    while path.exists() && began.elapsed() < LIFE {
        file.write_all_at(format!("{first:020.6} {:020.6}", seconds()?).as_bytes(), 0)?;
        thread::sleep(BEAT);
    }
    Ok(())
}

/// A command's first and last action, once it has begun.
pub fn acts(file: &Path) -> Result<(f64, f64)> {
    let began = Instant::now();
    loop {
        if let Some((first, last)) = fs::read_to_string(file).unwrap_or_default().split_once(' ') {
            return Ok((first.parse()?, last.parse()?));
        }
        if began.elapsed() > BEGIN_LIMIT {
            bail!("no command begins");
        }
        thread::sleep(BEAT);
    }
}
