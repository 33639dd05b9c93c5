//! The host's clocks, read together, and the id that tells which processes share them.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(any(target_os = "macos", test))]
mod macos;

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::sys::time::TimeValLike;
use nix::time::{self, clock_gettime};
use quorate_proto::{ClockId, Moment, Now};

#[cfg(target_os = "linux")]
use self::linux as system;
#[cfg(target_os = "macos")]
use self::macos as system;

/// If the wall clock and the boot clock diverge by more, the process may have been restored from a checkpoint.
const DIVERGENCE_MS: u64 = 250;

static CLOCK_ID: AtomicU64 = AtomicU64::new(0);
/// The wall clock less the boot clock, when the id was read.
static BOOTED_MS: AtomicU64 = AtomicU64::new(u64::MAX);

/// Reads the clocks of the lease protocol: the boot clock, which counts the time of a suspend, and the raw clock.
///
/// Every system that Quorate runs on has both. If the kernel refused one, its reading would be the end of time: no
/// leadership is valid then, and no wait of an observer begins.
#[must_use]
pub fn now() -> Now {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.now();
    }
    let now = read();
    let boot_ns = now.at.boot_ns();
    // Shifted, so that a wall clock of 1970 gives no negative number.
    let booted_ms = (u64::MAX / 2 + now.wall_us / 1000) - boot_ns / 1_000_000;
    if BOOTED_MS.load(Ordering::Acquire).abs_diff(booted_ms) <= DIVERGENCE_MS {
        return Now { clock: ClockId(CLOCK_ID.load(Ordering::Relaxed)), ..now };
    }
    let id = id_of_host().unwrap_or_else(|_| id_of_process(boot_ns));
    CLOCK_ID.store(id, Ordering::Relaxed);
    BOOTED_MS.store(booted_ms, Ordering::Release);
    // Reading the id may have taken milliseconds.
    Now { clock: ClockId(id), ..read() }
}

/// The clocks without their id.
fn read() -> Now {
    let at = Moment::from_nanos(nanos(system::BOOT), nanos(system::RAW));
    Now { at, wall_us: nanos(time::ClockId::CLOCK_REALTIME) / 1000, clock: ClockId::default() }
}

fn nanos(clock: time::ClockId) -> u64 {
    clock_gettime(clock).ok().and_then(|time| u64::try_from(time.num_nanoseconds()).ok()).unwrap_or(u64::MAX)
}

/// A hash of what the processes have in common that read the same clocks.
fn id_of_host() -> io::Result<u64> {
    let digest = ring::digest::digest(&ring::digest::SHA256, &system::describe_clocks()?);
    Ok(digest.as_ref().iter().take(8).fold(0, |id, &byte| id << 8 | u64::from(byte)))
}

/// An id that no other process has. Without random bits no election starts, so the fallback is never sent.
fn id_of_process(boot_ns: u64) -> u64 {
    crate::random::u64().unwrap_or(boot_ns)
}
