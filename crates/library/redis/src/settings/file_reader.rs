//! Reads files that are needed at every connection: passwords and certificates.
//!
//! A read that hangs, as on a lost network file system, must not block the connection, nor take a thread at
//! each try.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_host::files::FileError;
use quorate_host::sync::Mutex;

/// The timeout for reading a file. Shorter than the default timeout of voters, so that the last known
/// password can still be used in time.
const READ_TIMEOUT: Duration = Duration::from_millis(100);
/// The most reads of one file at a time; several voters may share a file.
const MAX_CONCURRENT_READS: usize = 16;

/// Counts the unfinished reads of each file: each read holds an `Arc`. The reading threads never lock this
/// mutex, because a child process that is forked meanwhile would find it locked forever.
static IN_FLIGHT: Mutex<BTreeMap<PathBuf, Weak<()>>> = Mutex::new(BTreeMap::new());

/// Reads a file on a thread of its own. An error is a message that begins with the path.
pub(crate) async fn read<T: Send + 'static>(
    file: &Path,
    reader: fn(&Path) -> Result<T, FileError>,
) -> Result<T, String> {
    let hangs = || format!("{} cannot be read in time: check whether its file system hangs", file.display());
    let Some(in_flight) = try_register_read(file) else { return Err(hangs()) };
    let path = file.to_owned();
    let reading = tokio::task::spawn_blocking(move || {
        let read = reader(&path);
        drop(in_flight);
        read
    });
    match tokio::time::timeout(READ_TIMEOUT, reading).await {
        Err(_) => Err(hangs()),
        Ok(Err(error)) => Err(error.to_string()),
        Ok(Ok(read)) => read.map_err(|error| format!("{} {error}", file.display())),
    }
}

/// Registers a read of `file`, and returns its guard. Returns `None` if too many reads of the file are
/// unfinished.
fn try_register_read(file: &Path) -> Option<Arc<()>> {
    let mut in_flight = IN_FLIGHT.lock();
    in_flight.retain(|_, reads| reads.strong_count() > 0);
    let others = in_flight.get(file).and_then(Weak::upgrade);
    let this = others.unwrap_or_else(|| {
        let first = Arc::default();
        in_flight.insert(file.to_owned(), Arc::downgrade(&first));
        first
    });
    (Arc::strong_count(&this) <= MAX_CONCURRENT_READS).then_some(this)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[tokio::test]
    async fn hung_file_read_times_out_with_bounded_threads() {
        fn hang(path: &Path) -> Result<bool, FileError> {
            while path.exists() {
                std::thread::sleep(Duration::from_millis(5));
            }
            path.parent().map(Path::exists).ok_or(FileError::NotText)
        }
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("password");
        std::fs::write(&file, "").unwrap();
        let tries = (0..2 * MAX_CONCURRENT_READS).map(|_| read(&file, hang));
        for refused in futures_util::future::join_all(tries).await {
            assert!(refused.unwrap_err().ends_with("check whether its file system hangs"));
        }
        let in_flight = || IN_FLIGHT.lock().get(&file).map_or(0, Weak::strong_count);
        assert_eq!(in_flight(), MAX_CONCURRENT_READS);
        std::fs::remove_file(&file).unwrap();
        while in_flight() > 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(read(&file, hang).await, Ok(true));
    }
}
