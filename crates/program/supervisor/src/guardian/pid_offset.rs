//! Process numbers that differ from run to run, even in a new PID namespace.
//!
//! A new PID namespace gives every run the same small numbers. A server that was killed leaves its pid file behind, and
//! refuses to start while a process has the number in it. In the next run that is itself, or a thread of Quorate.

use std::fs;
use std::ops::Range;
use std::thread;

/// The number that was given last in the PID namespace of the process that reads this.
const LAST: &str = "/proc/sys/kernel/ns_last_pid";
/// Every kernel has these numbers by default; its limit is 32,768.
const NUMBERS: Range<u32> = 1_000..30_000;
/// Threads get numbers from the same sequence. To start this many takes a few milliseconds.
const MAX_THREADS: u32 = 500;

/// Whether this process is the entry point of a container, or one of its first.
pub(super) fn is_new_pid_namespace() -> bool {
    std::process::id() < NUMBERS.start
}

/// Makes the next process numbers begin at a random one. Must be called while this process has one thread.
pub(super) fn randomize_next_pid() {
    // Without randomness the numbers are larger, but the same in each run.
    let random = getrandom::u32().unwrap_or_default();
    let last = NUMBERS.start + random % (NUMBERS.end - NUMBERS.start);
    if fs::write(LAST, last.to_string()).is_ok() {
        return;
    }
    // Most containers may not write to this file.
    for _ in 0..random % MAX_THREADS {
        let Ok(thread) = thread::Builder::new().spawn(|| {}) else { return };
        // The thread does nothing that could fail.
        let _ = thread.join();
    }
}
