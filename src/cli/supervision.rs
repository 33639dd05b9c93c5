//! The split into guardian and elector, and which protections hold on this host.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::Signal;
use quorate_agent::telemetry;
use quorate_config::{Config, Log, Watchdog};
use quorate_host::files;
use quorate_supervisor::guardian::{
    self, DeadlineSender, Guarded, Input, Isolation, StopSignals, Stops, Task, work_command,
};
use quorate_supervisor::processes;
use serde_json::Value;

use super::Exit;

/// The role in which this process runs its command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Supervision {
    /// Started by a user or a service manager, without a guardian.
    Alone,
    /// Started by a guardian, as its child.
    Guarded(Guarded),
}

/// `CAP_SYS_ADMIN`, which a PID namespace needs. A user namespace does not, but would change the command's user.
const MAKES_NAMESPACES: u64 = 1 << 21;

impl Supervision {
    pub(super) fn is_alone(self) -> bool {
        self == Self::Alone
    }

    /// Returns the way to report deadlines to the guardian, and the stop signals. Under a guardian, the signals `held`
    /// stay blocked until a thread unblocks them. Must be called before there is a second thread.
    pub(super) fn begin(self, stops: &[Signal], held: &[Signal]) -> anyhow::Result<(DeadlineSender, Stops)> {
        match self {
            Self::Alone => {
                Ok((DeadlineSender::default(), Stops::begin(stops).context("cannot listen for signals")?))
            }
            Self::Guarded(guarded) => guardian::begin_elector(guarded, stops, held)
                .context("cannot prepare the process that the guardian watches"),
        }
    }
}

/// Runs the same command line in a child, which these signals end cleanly. Returns its exit code, when nothing of it is
/// left.
pub(super) fn guard(config: &Config, stops: StopSignals<'_>) -> anyhow::Result<Exit> {
    let ended = guard_elector(config.log, &config.election, stops, Input::Kept)?;
    if let (None, Some(path)) = (ended, &config.status_file) {
        take_back(path, config);
    }
    Ok(ended.unwrap_or(Exit::NotElected))
}

/// Like [`guard`], without a configuration. `None`: the elector was killed.
pub(super) fn guard_elector(
    log: Log,
    election: &str,
    stops: StopSignals<'_>,
    input: Input,
) -> anyhow::Result<Option<Exit>> {
    telemetry::begin_without_threads(log)?;
    let ended = guardian::guard(stops, input).context("cannot start the elector process")?;
    if ended.signal != Some(Signal::SIGKILL) {
        return Ok(Some(Exit::Command(ended.code)));
    }
    tracing::error!(
        election,
        "the elector was killed, by its timer at the end of the lease or by somebody else: everything that it \
        had started was killed, and its lease has to expire"
    );
    Ok(None)
}

/// Removes the file of a killed elector, which would say "leader" for ever. The file of another process stays.
fn take_back(path: &Path, config: &Config) {
    let document: Value =
        files::read(path).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default();
    // A file about several elections has a list of them.
    let is_ours = document["election"] == config.election.as_str() || document["elections"].is_array();
    if !is_ours || document["identity"] != config.identity.as_str() {
        return;
    }
    if let Err(error) = fs::remove_file(path) {
        tracing::warn!(file = %path.display(), %error, "the status file cannot be removed");
    }
}

/// Whether a PID namespace can be made here. Tries it in a thread, and if that fails as for a command, which takes
/// forty times as long. Call it on the thread that will start the command, or before there is a second thread.
pub(super) fn can_make_namespace() -> bool {
    if processes::own_mask("CapEff") & MAKES_NAMESPACES == 0 {
        return false;
    }
    // A system call filter, such as systemd's SystemCallFilter, may kill the process that tries it: then use a child.
    let is_filtered = processes::own_mask("Seccomp") != 0;
    if !is_filtered && guardian::can_thread_make_namespaces() {
        return true;
    }
    let task = Task {
        stop_signal: Signal::SIGTERM,
        drain_timeout: Duration::ZERO,
        stop_grace: Duration::ZERO,
        nice: 0,
        command: vec!["/proc/self/exe".into(), "version".into()],
    };
    let mut probe = work_command(Isolation::Namespace, &task);
    probe.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    probe.status().is_ok_and(|status| status.success())
}

/// Whether parts of `/proc` are covered by other mounts, as container engines do. A new `/proc` would show them.
pub(super) fn is_proc_masked() -> bool {
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    mounts.lines().any(covers_proc)
}

/// File systems that are normally mounted below `/proc`, and hide nothing.
const AT_HOME_IN_PROC: [&str; 3] = ["autofs", "binfmt_misc", "nfsd"];

fn covers_proc(mount: &str) -> bool {
    let Some((place, source)) = mount.split_once(" - ") else { return false };
    let is_below = place.split(' ').nth(4).is_some_and(|point| point.starts_with("/proc/"));
    is_below && source.split(' ').next().is_none_or(|kind| !AT_HOME_IN_PROC.contains(&kind))
}

/// Logs which of the protections of docs/exec.md hold here.
pub(super) fn log_protections(
    election: &str,
    kind: Watchdog,
    isolation: Isolation,
    deadline_sender: &DeadlineSender,
) {
    let has_proc = processes::descendants().is_ok();
    let freezer = freezer();
    let elector_frozen = match (kind, freezer, deadline_sender.is_heard()) {
        (Watchdog::Exit | Watchdog::None, ..) => "not killed: watchdog is not kill",
        (Watchdog::Kill, "v2", _) | (Watchdog::Kill, _, true) => "killed in time",
        (Watchdog::Kill, _, false) => "killed at the thaw: without /proc our guardian cannot be told when",
    };
    let all_frozen = match (kind, freezer) {
        (Watchdog::Kill, "v1" | "unknown") => "killed at the thaw",
        _ => stopped(kind, isolation),
    };
    tracing::info!(
        election,
        hard_fence = kind.word(),
        pid_namespace = isolation == Isolation::Namespace,
        finds_descendants = has_proc,
        freezer,
        if_our_elector_is_frozen = elector_frozen,
        if_all_of_us_is_frozen = all_frozen,
        if_all_of_us_is_stopped = stopped(kind, isolation),
        if_all_of_us_is_killed = killed(isolation),
        "protections"
    );
    if !has_proc {
        tracing::warn!(
            election,
            "without /proc only the command and its process group can be killed: mount it"
        );
    }
}

fn stopped(kind: Watchdog, isolation: Isolation) -> &'static str {
    match (kind, isolation) {
        (Watchdog::Kill, Isolation::Namespace) => "killed in time with everything it has started",
        (Watchdog::Kill, Isolation::Group) => {
            "killed in time; what it has started itself dies when our guardian runs again"
        }
        (Watchdog::Exit | Watchdog::None, _) => "not killed: watchdog is not kill",
    }
}

fn killed(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::Namespace => "killed at once with everything it has started",
        Isolation::Group => "killed at once; what it has started itself lives on",
    }
}

/// The version of the cgroup freezer for this process. With v1, a frozen process that was killed ends only at the thaw.
fn freezer() -> &'static str {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let has_v1 = groups.lines().any(|line| line.split(':').nth(1).is_some_and(|names| names == "freezer"));
    match (groups.is_empty(), has_v1) {
        (true, _) => "unknown",
        (false, true) => "v1",
        (false, false) => "v2",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_covers_a_part_of_proc_is_told_from_what_belongs_there() {
        for (mount, covers) in [
            ("24 30 0:22 / /proc rw,nosuid shared:12 - proc proc rw", false),
            ("35 24 0:33 / /proc/sys/fs/binfmt_misc rw shared:16 - autofs systemd-1 rw,fd=29", false),
            ("36 35 0:40 / /proc/sys/fs/binfmt_misc rw shared:17 - binfmt_misc binfmt_misc rw", false),
            ("601 590 0:58 /sys /proc/sys ro,nosuid - proc proc rw", true),
            ("606 590 0:63 / /proc/acpi ro,relatime - tmpfs tmpfs ro", true),
            ("30 1 0:5 / /processes rw - ext4 /dev/vda rw", false),
        ] {
            assert_eq!(covers_proc(mount), covers, "{mount}");
        }
    }
}
