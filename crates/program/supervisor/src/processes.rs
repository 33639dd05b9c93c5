//! Finds, signals and reaps the processes that descend from this one.
//!
//! The proof that no descendant is left comes from the kernel (`ECHILD`), not from `/proc`. This is reliable
//! because this process is a *subreaper*: descendants that lose their parent become its children. `/proc`
//! only shows which processes to signal.
//!
//! This module cannot reach processes that a container engine, `at` or systemd starts on behalf of a
//! descendant.

mod status;
mod tree;

use std::io;

use nix::errno::Errno;
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::Pid;
use quorate_host::kernel_files;
use rustix::process::{Resource, Rlimit, getpriority_process, getrlimit, setpriority_process, setrlimit};

pub(crate) use self::status::{are_all_in_own_tree, own_pid_in_proc, parent_pid_in_proc};
pub use self::tree::can_kill_descendants;
pub(crate) use self::tree::{
    Descendant, Descendants, SignalOutcome, renice_descendants, signal_descendants, signal_each,
};

/// The name that `ps` shows for the supervising parent process (the guardian).
pub(crate) const GUARDIAN_NAME: &std::ffi::CStr = c"quorate-guard";
/// A shell's exit code for a process that signal n ended is 128 + n.
const SIGNAL_EXIT_CODE_BASE: i32 = 128;
/// The nice value of threads with deadlines: a higher priority than ordinary processes, and lower than
/// critical system processes.
const HIGH_PRIORITY_NICE: i32 = -15;
/// The exit status of a process that was killed by a real-time signal, which has no name.
const REALTIME_SIGNAL_EXIT: ProcessExit = ProcessExit { code: 255, signal: None };
/// The flags with which `waitid` neither waits nor reaps.
const PEEK: WaitPidFlag = WaitPidFlag::WEXITED.union(WaitPidFlag::WNOHANG).union(WaitPidFlag::WNOWAIT);

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessExit {
    /// The exit code as a shell shows it: the process's own, or 128 + the number of the signal.
    pub code: u8,
    /// The signal that killed the process, if any.
    pub signal: Option<Signal>,
}

impl ProcessExit {
    fn from_code(code: i32) -> Self {
        Self { code: u8::try_from(code).unwrap_or(u8::MAX), signal: None }
    }

    fn from_signal(signal: Signal) -> Self {
        Self { signal: Some(signal), ..Self::from_code(SIGNAL_EXIT_CODE_BASE + signal as i32) }
    }

    /// A placeholder for an exit status that was collected elsewhere.
    pub(crate) fn unknown() -> Self {
        REALTIME_SIGNAL_EXIT
    }

    /// Whether the exit code shows death by `signal`. A wrapper may have passed the code on from a
    /// descendant.
    pub(crate) fn is_caused_by(self, signal: Signal) -> bool {
        self.code == Self::from_signal(signal).code
    }
}

/// A result of [`reap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaped {
    /// This child ended and is reaped.
    Exited(Pid, ProcessExit),
    /// A child was killed by a real-time signal, which has no name. The child's PID is unknown.
    UnknownPid(ProcessExit),
    /// There are children, but none has ended.
    StillRunning,
    /// There is no child, and so no descendant.
    NoChildren,
}

/// From now on, orphans among the descendants become children of this process.
///
/// # Errors
///
/// Never fails on Linux 3.4 or later.
pub fn become_subreaper() -> io::Result<()> {
    Ok(prctl::set_child_subreaper(true)?)
}

/// If this process was started with this signal ignored, installs a handler that does nothing. Safe Rust has
/// no other way to stop ignoring a signal. Programs that are executed from here on have the default action
/// again.
///
/// # Errors
///
/// If the system has no descriptor left.
pub fn stop_ignoring_signal(kind: Signal) -> io::Result<()> {
    if !is_ignored(kind) {
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _runtime_guard = runtime.enter();
    tokio::signal::unix::signal(tokio::signal::unix::SignalKind::from_raw(kind as i32)).map(drop)
}

/// Reaps one child that has ended, whichever process started it. Does not wait.
#[must_use]
pub fn reap() -> Reaped {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) => return Reaped::Exited(pid, ProcessExit::from_code(code)),
            Ok(WaitStatus::Signaled(pid, signal, _)) => {
                return Reaped::Exited(pid, ProcessExit::from_signal(signal));
            }
            Ok(WaitStatus::StillAlive) => return Reaped::StillRunning,
            Err(Errno::EINVAL) => return Reaped::UnknownPid(REALTIME_SIGNAL_EXIT),
            Err(Errno::ECHILD) => return Reaped::NoChildren,
            // Retry after an interruption. Stopped and continued children are not requested, and are skipped,
            // too.
            Ok(_) | Err(_) => {}
        }
    }
}

/// Reaps all children that have ended, and returns whether any is left.
#[must_use]
pub fn reap_all() -> bool {
    loop {
        match reap() {
            Reaped::Exited(..) | Reaped::UnknownPid(_) => {}
            Reaped::StillRunning => return true,
            Reaped::NoChildren => return false,
        }
    }
}

/// Whether the kernel knows no process with this PID. A process that may not be signalled is not gone.
pub(crate) fn is_gone(pid: Pid) -> bool {
    kill(pid, None) == Err(Errno::ESRCH)
}

/// Whether this process has an unreaped child.
fn has_child() -> bool {
    waitid(Id::All, PEEK) != Err(Errno::ECHILD)
}

/// Whether an unreaped child is in this process group. If so, the group's ID cannot have been reused.
pub(crate) fn has_child_in_group(group: Pid) -> bool {
    waitid(Id::PGid(group), PEEK).is_ok()
}

/// Raises the priority of the calling thread if the system allows it, because a late thread could let two
/// leaders act at once. Returns the previous nice value.
#[must_use]
pub fn raise_priority() -> i32 {
    let original_nice = getpriority_process(None).unwrap_or(0);
    // Unprivileged users may not raise a priority. The timing margins then have to suffice.
    let _ = setpriority_process(None, original_nice.min(HIGH_PRIORITY_NICE));
    original_nice
}

/// Undoes [`raise_priority`], for a program that this process is about to execute.
pub fn restore_priority(original_nice: i32) {
    // Ignore the result: lowering a priority needs no privilege.
    let _ = setpriority_process(None, original_nice);
}

/// Sets the soft limit of open files, and returns the previous limit. `None` stands for the hard limit.
///
/// The usual soft limit of 1,024 protects programs that use `select`. Quorate needs more, and its commands
/// get the former limit.
#[must_use]
pub fn replace_open_files_limit(limit: Option<u64>) -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // If a sandbox refuses the call, the former limit has to suffice.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.or(maximum), maximum });
    current
}

/// A mask of capabilities or signals of this process, such as `CapEff` or `SigIgn`; 0 if it cannot be read.
#[must_use]
pub fn read_own_status_mask(field: &str) -> u64 {
    read_status_mask("self", field)
}

fn read_status_mask(process: &str, field: &str) -> u64 {
    let status = kernel_files::read_text(format!("/proc/{process}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    line.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

/// Whether this process was started with this signal ignored, as by `nohup` with SIGHUP.
#[must_use]
pub fn is_ignored(signal: Signal) -> bool {
    ignored_signals().any(|ignored| ignored == signal)
}

/// All signals that this process ignores, from a single read of `/proc`.
pub(crate) fn ignored_signals() -> impl Iterator<Item = Signal> {
    let mask = read_own_status_mask("SigIgn");
    Signal::iterator().filter(move |&signal| contains_signal(mask, signal))
}

/// Whether another process ignores this signal now; `false` if that cannot be read.
#[must_use]
pub fn ignores(process: Pid, signal: Signal) -> bool {
    contains_signal(read_status_mask(&process.to_string(), "SigIgn"), signal)
}

fn contains_signal(mask: u64, signal: Signal) -> bool {
    mask & (1 << (signal as u32 - 1)) != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signal_exit_code_follows_shell_convention() {
        let ended = ProcessExit::from_signal(Signal::SIGTERM);
        assert_eq!((ended.code, ended.signal), (143, Some(Signal::SIGTERM)));
        assert!(ended.is_caused_by(Signal::SIGTERM) && !ended.is_caused_by(Signal::SIGINT));
        assert!(ProcessExit::from_code(143).is_caused_by(Signal::SIGTERM));
    }
}
