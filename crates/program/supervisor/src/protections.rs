//! Logs what happens to the command on this host if Quorate is frozen, stopped or killed.

use quorate_host::kernel_files::ControlGroup;
use quorate_work_contract::Watchdog;

use crate::guardian::{DeadlineSender, Isolation};
use crate::processes;

/// Logs which of the protections of docs/reference/exec.md hold here. The debug level adds what happens to
/// the command in each kind of failure.
pub fn log(election: &str, kind: Watchdog, isolation: Isolation, deadline_sender: &DeadlineSender) {
    let has_proc = processes::own_pid_in_proc().is_ok();
    let freezer = cgroup_freezer_version();
    let elector_frozen = match (kind, freezer, deadline_sender.is_connected()) {
        (Watchdog::Exit | Watchdog::None, ..) => "not killed: watchdog is not kill",
        (Watchdog::Kill, "v2", _) | (Watchdog::Kill, _, true) => "killed in time",
        (Watchdog::Kill, _, false) => "killed at the thaw: without /proc our guardian cannot be told when",
    };

    let all_frozen = match (kind, freezer) {
        (Watchdog::Kill, "v1" | "unknown") => "killed at the thaw",
        _ => outcome_if_stopped(kind, isolation),
    };

    let is_debug = tracing::enabled!(tracing::Level::DEBUG);
    tracing::info!(
        election,
        watchdog = kind.word(),
        pid_namespace = isolation == Isolation::Namespace,
        finds_descendants = has_proc,
        freezer,
        if_our_elector_is_frozen = is_debug.then_some(elector_frozen),
        if_all_of_us_is_frozen = is_debug.then_some(all_frozen),
        if_all_of_us_is_stopped = is_debug.then_some(outcome_if_stopped(kind, isolation)),
        if_all_of_us_is_killed = is_debug.then_some(outcome_if_killed(isolation)),
        "protections"
    );

    if !has_proc {
        tracing::warn!(
            election,
            "without /proc only the command and its process group can be killed: mount it"
        );
    }
}

fn outcome_if_stopped(kind: Watchdog, isolation: Isolation) -> &'static str {
    match (kind, isolation) {
        (Watchdog::Kill, Isolation::Namespace) => "killed in time with everything it has started",
        (Watchdog::Kill, Isolation::Group) => {
            "killed in time with its process group; other processes die when our guardian runs again"
        }
        (Watchdog::Exit | Watchdog::None, _) => "not killed: watchdog is not kill",
    }
}

fn outcome_if_killed(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::Namespace => "killed at once with everything it has started",
        Isolation::Group => {
            "killed at once with its process group; processes that have left the group live on"
        }
    }
}

/// The version of the cgroup freezer for this process. With v1, a frozen process that was killed ends only at
/// the thaw.
fn cgroup_freezer_version() -> &'static str {
    match ControlGroup::of_this_process() {
        Ok(groups) if groups.iter().any(|group| group.has_controller("freezer")) => "v1",
        Ok(groups) if !groups.is_empty() => "v2",
        _ => "unknown",
    }
}
