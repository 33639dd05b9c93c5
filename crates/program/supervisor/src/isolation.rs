//! Chooses whether the command runs in a PID namespace of its own.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_host::kernel_files;

use crate::guardian::{self, CommandSpec, Isolation, namespace_command};
use crate::processes;

/// The bit of `CAP_SYS_ADMIN`, which is needed to create a PID namespace. A user namespace would avoid that
/// need, but would change the command's user.
const CAP_SYS_ADMIN: u64 = 1 << 21;

/// Whether the user wants a PID namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PidNamespace {
    /// Use a PID namespace if it can be created, unless probes run commands or `/proc` is partly hidden.
    Auto,
    /// Fail if no PID namespace can be created.
    Always,
    /// Run the command in a process group, without a PID namespace.
    Never,
}

/// A PID namespace is required, and cannot be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "--pid-namespace always: no PID namespace can be created here; that needs CAP_SYS_ADMIN and a /proc of this namespace"
)]
pub struct PidNamespaceUnavailable;

/// Chooses the command's isolation. Must be called on the thread that will start the command, or before there
/// is a second thread. `has_command_probe` says that a probe or hook runs a command, which would run outside
/// the work's namespace and so see different PIDs.
///
/// # Errors
///
/// [`PidNamespace::Always`] cannot be met.
pub fn choose(mode: PidNamespace, has_command_probe: bool) -> Result<Isolation, PidNamespaceUnavailable> {
    // `Auto` avoids a namespace if parts of `/proc` are hidden, because the namespace's fresh `/proc` would
    // reveal them to the command.
    let is_wanted = match mode {
        PidNamespace::Auto => !has_command_probe && !is_proc_masked(),
        PidNamespace::Always => true,
        PidNamespace::Never => false,
    };
    let is_possible = is_wanted && can_make_namespace();
    if mode == PidNamespace::Always && !is_possible {
        return Err(PidNamespaceUnavailable);
    }
    Ok(if is_possible { Isolation::Namespace } else { Isolation::Group })
}

/// Whether a PID namespace can be created here. Tries in a thread first, and then in a child process, which
/// takes forty times as long.
fn can_make_namespace() -> bool {
    if processes::read_own_status_mask("CapEff") & CAP_SYS_ADMIN == 0 {
        return false;
    }

    // A system call filter, such as systemd's SystemCallFilter, may kill a process that calls `unshare`.
    // Under a filter, only a child tries.
    let is_filtered = processes::read_own_status_mask("Seccomp") != 0;
    if !is_filtered && guardian::can_thread_make_namespaces() {
        return true;
    }

    let task = CommandSpec {
        stop_signal: Signal::SIGTERM,
        drain_timeout: Duration::ZERO,
        stop_grace: Duration::ZERO,
        nice: 0,
        command: vec!["/proc/self/exe".into(), "version".into()],
    };
    let probe = || {
        let (_, pipe) = io::pipe()?;
        namespace_command(&task, &pipe)?
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
    };
    probe().is_ok_and(|status| status.success())
}

/// Whether parts of `/proc` are covered by other mounts, as container engines do. A new `/proc` would show
/// them. True if the mounts cannot be read.
fn is_proc_masked() -> bool {
    kernel_files::read_text("/proc/self/mountinfo")
        .ok()
        .is_none_or(|mounts| mounts.lines().any(mount_masks_proc))
}

/// File systems that are normally mounted below `/proc`, and hide nothing.
const STANDARD_PROC_FILESYSTEMS: [&str; 3] = ["autofs", "binfmt_misc", "nfsd"];

fn mount_masks_proc(mount: &str) -> bool {
    let Some((place, source)) = mount.split_once(" - ") else { return false };
    let is_below = place.split(' ').nth(4).is_some_and(|point| point.starts_with("/proc/"));
    is_below && source.split(' ').next().is_none_or(|kind| !STANDARD_PROC_FILESYSTEMS.contains(&kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_masking_check_ignores_standard_mounts() {
        for (mount, covers) in [
            ("24 30 0:22 / /proc rw,nosuid shared:12 - proc proc rw", false),
            ("35 24 0:33 / /proc/sys/fs/binfmt_misc rw shared:16 - autofs systemd-1 rw,fd=29", false),
            ("36 35 0:40 / /proc/sys/fs/binfmt_misc rw shared:17 - binfmt_misc binfmt_misc rw", false),
            ("601 590 0:58 /sys /proc/sys ro,nosuid - proc proc rw", true),
            ("606 590 0:63 / /proc/acpi ro,relatime - tmpfs tmpfs ro", true),
            ("30 1 0:5 / /processes rw - ext4 /dev/vda rw", false),
        ] {
            assert_eq!(mount_masks_proc(mount), covers, "{mount}");
        }
    }
}
