//! The host's clocks, read together, and the id that tells which processes share them.

use std::fs;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::sys::time::TimeValLike;
use nix::time::{self, clock_gettime};
use quorate_proto::{ClockId, Moment, Now};

/// If the wall clock and the boot clock diverge by more, the process may have been restored from a checkpoint.
const DIVERGENCE_MS: u64 = 250;

static CLOCK_ID: AtomicU64 = AtomicU64::new(0);
/// The wall clock less the boot clock, when the id was read.
static BOOTED_MS: AtomicU64 = AtomicU64::new(u64::MAX);

/// Reads the clocks of the lease protocol.
///
/// Every Linux that Quorate runs on has `CLOCK_BOOTTIME` and `CLOCK_MONOTONIC_RAW`. If the kernel refused one, its
/// reading would be the end of time: no leadership is valid then, and no wait of an observer begins.
#[must_use]
pub fn now() -> Now {
    let boot_ns = nanos(time::ClockId::CLOCK_BOOTTIME);
    let raw_ns = nanos(time::ClockId::CLOCK_MONOTONIC_RAW);
    let wall_us = nanos(time::ClockId::CLOCK_REALTIME) / 1000;
    // Shifted, so that a wall clock of 1970 gives no negative number.
    let booted_ms = (u64::MAX / 2 + wall_us / 1000) - boot_ns / 1_000_000;
    if BOOTED_MS.load(Ordering::Acquire).abs_diff(booted_ms) > DIVERGENCE_MS {
        CLOCK_ID.store(id_of_host().unwrap_or_else(|_| id_of_process(boot_ns)), Ordering::Relaxed);
        BOOTED_MS.store(booted_ms, Ordering::Release);
    }
    Now { at: Moment::from_nanos(boot_ns, raw_ns), wall_us, clock: ClockId(CLOCK_ID.load(Ordering::Relaxed)) }
}

fn nanos(clock: time::ClockId) -> u64 {
    clock_gettime(clock).ok().and_then(|time| u64::try_from(time.num_nanoseconds()).ok()).unwrap_or(u64::MAX)
}

/// A hash of the kernel's boot id and of the offsets of this process's time namespace.
fn id_of_host() -> io::Result<u64> {
    let mut text = fs::read("/proc/sys/kernel/random/boot_id")?;
    if text.len() < 32 {
        return Err(io::Error::other("the boot id is masked"));
    }
    match fs::read_link("/proc/self/ns/time") {
        // The file of offsets describes the namespace of future children.
        Ok(own) if own == fs::read_link("/proc/self/ns/time_for_children")? => {
            text.extend(fs::read("/proc/self/timens_offsets")?);
        }
        Ok(_) => return Err(io::Error::other("the offsets are those of another namespace")),
        // A kernel without time namespaces, unless this process is missing in `/proc`.
        Err(error) if error.kind() == io::ErrorKind::NotFound => drop(fs::read_link("/proc/self/ns/pid")?),
        Err(error) => return Err(error),
    }
    let digest = ring::digest::digest(&ring::digest::SHA256, &text);
    Ok(digest.as_ref().iter().take(8).fold(0, |id, &byte| id << 8 | u64::from(byte)))
}

/// An id that no other process has. Without random bits no election starts, so the fallback is never sent.
fn id_of_process(boot_ns: u64) -> u64 {
    getrandom::u64().unwrap_or(boot_ns)
}
