//! Reads the host's clocks, with an id that is equal in processes whose readings are comparable.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(any(target_os = "macos", test))]
mod macos;

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::time::{self, clock_gettime};
use quorate_proto::{ClockId, Moment, Now};

#[cfg(target_os = "linux")]
use self::linux as system;
#[cfg(target_os = "macos")]
use self::macos as system;

/// How far the wall clock may shift against the boot clock before the clock id is read again. After a larger
/// shift, the process may have been restored from a checkpoint.
const MAX_CLOCK_DIVERGENCE_MS: u64 = 250;

static CLOCK_ID: AtomicU64 = AtomicU64::new(0);
/// The wall clock minus the boot clock, at the time when `CLOCK_ID` was last updated.
static BOOT_WALL_TIME_MS: AtomicU64 = AtomicU64::new(u64::MAX);

/// Reads the clocks of the lease protocol: the boot clock, which counts the time of a suspend, and the raw clock.
///
/// Every supported system has both clocks. A clock that the kernel refuses to read yields `u64::MAX`. That
/// value is safe: no leadership is valid at that time, and no standby's wait for a lease begins.
#[must_use]
pub fn now() -> Now {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.now();
    }
    let now = read();
    let boot_ns = now.at.boot_ns();
    // The offset prevents an underflow if the wall clock is near 1970.
    let booted_ms = (u64::MAX / 2 + now.wall_us / 1000) - boot_ns / 1_000_000;
    if BOOT_WALL_TIME_MS.load(Ordering::Acquire).abs_diff(booted_ms) <= MAX_CLOCK_DIVERGENCE_MS {
        return Now { clock: ClockId(CLOCK_ID.load(Ordering::Relaxed)), ..now };
    }
    let id = host_clock_id().unwrap_or_else(|_| random_clock_id(boot_ns));
    CLOCK_ID.store(id, Ordering::Relaxed);
    BOOT_WALL_TIME_MS.store(booted_ms, Ordering::Release);
    // Read the clocks again, because reading the id may have taken milliseconds.
    Now { clock: ClockId(id), ..read() }
}

/// Reads the clocks, and leaves the clock id at its default.
fn read() -> Now {
    let at = Moment::from_nanos(nanos(system::BOOT), nanos(system::RAW));
    Now { at, wall_us: nanos(time::ClockId::CLOCK_REALTIME) / 1000, clock: ClockId::default() }
}

fn nanos(clock: time::ClockId) -> u64 {
    let Ok(time) = clock_gettime(clock) else { return u64::MAX };
    u64::try_from(i128::from(time.tv_sec()) * 1_000_000_000 + i128::from(time.tv_nsec())).unwrap_or(u64::MAX)
}

/// The clock id: a hash of the boot id and, on Linux, the offsets of the time namespace.
fn host_clock_id() -> io::Result<u64> {
    let digest = ring::digest::digest(&ring::digest::SHA256, &system::describe_clocks()?);
    Ok(digest.as_ref().iter().take(8).fold(0, |id, &byte| id << 8 | u64::from(byte)))
}

/// A random clock id that no other process shares. The fallback to `boot_ns` never reaches a voter, because
/// no election starts without random bits.
fn random_clock_id(boot_ns: u64) -> u64 {
    crate::random::u64().unwrap_or(boot_ns)
}
