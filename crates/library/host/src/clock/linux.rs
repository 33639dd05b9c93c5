//! The clocks of Linux.

use std::fs;
use std::io;

use nix::time::ClockId;

pub(super) const BOOT: ClockId = ClockId::CLOCK_BOOTTIME;
pub(super) const RAW: ClockId = ClockId::CLOCK_MONOTONIC_RAW;

/// The kernel's boot id, and the offsets of this process's time namespace.
pub(super) fn describe_clocks() -> io::Result<Vec<u8>> {
    let mut text = fs::read("/proc/sys/kernel/random/boot_id")?;
    if text.len() < 32 {
        return Err(io::Error::other("the boot id is masked"));
    }
    match fs::read_link("/proc/self/ns/time") {
        // `timens_offsets` describes the namespace of future children, so both namespaces must be equal.
        Ok(own) if own == fs::read_link("/proc/self/ns/time_for_children")? => {
            text.extend(fs::read("/proc/self/timens_offsets")?);
        }
        Ok(_) => return Err(io::Error::other("the offsets are those of another namespace")),
        // Either the kernel has no time namespaces, or `/proc` does not show this process. Reading the PID
        // namespace rules out the second case.
        Err(error) if error.kind() == io::ErrorKind::NotFound => drop(fs::read_link("/proc/self/ns/pid")?),
        Err(error) => return Err(error),
    }
    Ok(text)
}
