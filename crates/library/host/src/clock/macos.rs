//! The clocks of macOS. Their names have different meanings than on Linux: see `man 3 clock_gettime`.

use std::io;
use std::process::Command;

#[cfg(target_os = "macos")]
use nix::{libc, time::ClockId};

/// The boot clock, which keeps running while the host sleeps. `CLOCK_MONOTONIC` also keeps running, but is
/// computed from the wall clock.
#[cfg(target_os = "macos")]
pub(super) const BOOT: ClockId = ClockId::from_raw(libc::CLOCK_MONOTONIC_RAW);
/// The raw clock, which stops while the host sleeps, as on Linux.
#[cfg(target_os = "macos")]
pub(super) const RAW: ClockId = ClockId::from_raw(libc::CLOCK_UPTIME_RAW);

/// The UUID that the kernel generates at each boot. Runs `sysctl`, because `sysctlbyname` needs `unsafe`.
#[cfg(target_os = "macos")]
pub(super) fn describe_clocks() -> io::Result<Vec<u8>> {
    uuid_from_command_output(Command::new("/usr/sbin/sysctl").args(["-n", "kern.bootsessionuuid"]))
}

/// Runs `command`, and returns the digits of the UUID that it prints. Any other output is an error, because
/// two hosts could print the same text and get the same clock id.
fn uuid_from_command_output(command: &mut Command) -> io::Result<Vec<u8>> {
    let printed = command.output()?.stdout;
    let digits: Vec<u8> = printed.trim_ascii().iter().copied().filter(|&byte| byte != b'-').collect();
    let is_uuid = digits.len() == 32 && digits.iter().all(u8::is_ascii_hexdigit);
    if is_uuid && digits.iter().any(|&digit| digit != b'0') {
        Ok(digits)
    } else {
        Err(io::Error::other("the kernel shows no id of this boot"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_id_must_be_nonzero_uuid() {
        let read = |text: &str| uuid_from_command_output(Command::new("echo").arg(text)).ok();
        let digits = b"5B3E0A5C7D114F0E9A421C6D8E2F7B90".to_vec();
        assert_eq!(read("5B3E0A5C-7D11-4F0E-9A42-1C6D8E2F7B90"), Some(digits));
        for shared in ["", "sysctl: unknown oid, and 32 long", "00000000-0000-0000-0000-000000000000"] {
            assert_eq!(read(shared), None, "{shared}");
        }
        assert!(uuid_from_command_output(&mut Command::new("/no/such/program")).is_err());
    }
}
