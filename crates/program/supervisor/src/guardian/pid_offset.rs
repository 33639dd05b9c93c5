//! Randomizes PIDs, so that they differ from run to run even in a new PID namespace.
//!
//! A new PID namespace gives every run the same small PIDs. A killed server leaves its PID file behind, and
//! refuses to start while any process has that PID. In the next run, the server itself or a thread of Quorate
//! would have that PID.

use std::fs;
use std::ops::Range;
use std::thread;

/// The file with the most recently assigned PID in the reader's PID namespace.
const LAST_PID_PATH: &str = "/proc/sys/kernel/ns_last_pid";
/// The range for the random first PID. It lies below the kernel's default `pid_max` of 32,768.
const FIRST_PID_RANGE: Range<u32> = 1_000..30_000;
/// How many threads are started at most to use up PIDs, which takes a few milliseconds. Threads and processes
/// share one ID sequence.
const MAX_THREADS: u32 = 500;

/// Whether this process has a low PID, as the first processes of a container do.
pub(super) fn is_new_pid_namespace() -> bool {
    std::process::id() < FIRST_PID_RANGE.start
}

/// Advances the next PID to a random value. Must be called while this process has one thread.
pub(super) fn randomize_next_pid() {
    // If the random source fails, every run gets the same PIDs.
    let random = getrandom::u32().unwrap_or_default();
    let last = FIRST_PID_RANGE.start + random % (FIRST_PID_RANGE.end - FIRST_PID_RANGE.start);
    if fs::write(LAST_PID_PATH, last.to_string()).is_ok() {
        return;
    }
    // Most containers may not write `ns_last_pid`, so use up PIDs by starting threads.
    for _ in 0..random % MAX_THREADS {
        let Ok(thread) = thread::Builder::new().spawn(|| {}) else { return };
        // The thread does nothing that could fail.
        let _ = thread.join();
    }
}
