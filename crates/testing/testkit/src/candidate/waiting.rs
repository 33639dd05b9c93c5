//! Time in tests, and waiting for a condition.

use std::time::Duration;

use quorate_host::clock;

use crate::{TEST_TIMEOUT, poll_interval};

/// `CLOCK_BOOTTIME`, which all processes of this host share.
pub fn boot_time() -> Duration {
    Duration::from_nanos(clock::now().at.boot_ns())
}

/// The time since `begun`.
pub fn since(begun: Duration) -> Duration {
    boot_time().saturating_sub(begun)
}

/// Waits for a condition, within twice [`TEST_TIMEOUT`].
#[track_caller]
pub fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = boot_time();
    while !condition() {
        assert!(since(begun) < TEST_TIMEOUT * 2, "never: {what}");
        std::thread::sleep(poll_interval(since(begun)));
    }
}

/// Repeats `check` for `duration`, with pauses to save CPU time.
pub fn throughout(duration: Duration, mut check: impl FnMut()) {
    let begun = boot_time();
    while since(begun) < duration {
        check();
        std::thread::sleep(Duration::from_millis(10));
    }
}
