//! Finds, signals and reaps the processes that descend from this one.
//!
//! That none is left is known from the kernel (`ECHILD`), not from `/proc`. This is reliable because this process is a
//! *subreaper*: descendants that lose their parent become its children. `/proc` only shows which processes to signal.
//! If it belongs to another PID namespace, its numbers are translated (`NSpid`).
//!
//! Out of reach: processes that others start for a descendant (a container engine, `at`, systemd).

use std::io;

use nix::errno::Errno;
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use rustix::process::{getpriority_process, setpriority_process};

/// A shell's exit code for a process that signal n ended is 128 + n.
const SIGNALLED: i32 = 128;
/// The nice value of a process that must be in time: before ordinary processes, behind those that keep the host alive.
const HIGH_PRIORITY_NICE: i32 = -15;
/// For a process that was ended by a signal without a name, one of real time.
const UNNAMED_SIGNAL: ProcessExit = ProcessExit { code: 255, signal: None };

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessExit {
    /// The exit code as a shell shows it: the process's own, or 128 + the number of the signal.
    pub code: u8,
    /// The signal that ended it.
    pub signal: Option<Signal>,
}

impl ProcessExit {
    fn by_itself(code: i32) -> Self {
        Self { code: u8::try_from(code).unwrap_or(u8::MAX), signal: None }
    }

    fn by_signal(signal: Signal) -> Self {
        Self { signal: Some(signal), ..Self::by_itself(SIGNALLED + signal as i32) }
    }

    /// For a process whose end was reported elsewhere.
    pub(crate) fn unknown() -> Self {
        UNNAMED_SIGNAL
    }

    /// Whether this signal ended the process, or a descendant of it whose exit code a wrapper passes on.
    #[must_use]
    pub fn is_from(self, signal: Signal) -> bool {
        self.code == Self::by_signal(signal).code
    }
}

/// A result of [`reap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaped {
    /// This child ended and is reaped.
    One(Pid, ProcessExit),
    /// A child was ended by a signal without a name. It is not known which child.
    Unnamed(ProcessExit),
    /// There are children, but none has ended.
    StillRunning,
    /// There is no child, and so no descendant.
    NoneLeft,
}

/// From now on, orphans among the descendants become children of this process.
///
/// # Errors
///
/// None on Linux since 3.4.
pub fn become_subreaper() -> io::Result<()> {
    Ok(prctl::set_child_subreaper(true)?)
}

/// If this process was started with this signal ignored, installs a handler that does nothing; safe code can change it
/// in no other way. Programs that are executed from here on have the default action again.
///
/// # Errors
///
/// If the system has no descriptor left.
pub fn unignore(kind: Signal) -> io::Result<()> {
    if !is_ignored(kind) {
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _inside = runtime.enter();
    tokio::signal::unix::signal(tokio::signal::unix::SignalKind::from_raw(kind as i32)).map(drop)
}

/// Reaps one child that has ended, whichever process started it. Does not wait.
#[must_use]
pub fn reap() -> Reaped {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) => return Reaped::One(pid, ProcessExit::by_itself(code)),
            Ok(WaitStatus::Signaled(pid, signal, _)) => {
                return Reaped::One(pid, ProcessExit::by_signal(signal));
            }
            Ok(WaitStatus::StillAlive) => return Reaped::StillRunning,
            Err(Errno::EINVAL) => return Reaped::Unnamed(UNNAMED_SIGNAL),
            Err(Errno::ECHILD) => return Reaped::NoneLeft,
            // Stopped or continued children, which are not requested, and interruptions.
            Ok(_) | Err(_) => {}
        }
    }
}

/// Reaps all children that have ended, and returns whether any is left.
#[must_use]
pub fn reap_all() -> bool {
    loop {
        match reap() {
            Reaped::One(..) | Reaped::Unnamed(_) => {}
            Reaped::StillRunning => return true,
            Reaped::NoneLeft => return false,
        }
    }
}

/// The processes to which a signal was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signalled {
    /// The number of all descendants.
    pub found: usize,
    /// The number of those that run as another user and may not be signalled.
    pub refused: usize,
    /// Those of them that cannot be killed together with a PID namespace of the command, either.
    pub unkillable: Vec<Pid>,
}

/// Sends a signal to every descendant that `/proc` shows. `None` only tests the permission.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn signal_descendants(signal: impl Into<Option<Signal>>) -> io::Result<Signalled> {
    let signal = signal.into();
    let found = find_descendants()?;
    let mut signalled = Signalled { found: found.len(), ..Signalled::default() };
    for descendant in found {
        // Other errors mean that it has ended, which `reap` reports.
        if kill(descendant.pid, signal) == Err(Errno::EPERM) && !descendant.has_exited {
            signalled.refused += 1;
            signalled.unkillable.extend((!descendant.dies_with_namespace).then_some(descendant.pid));
        }
    }
    Ok(signalled)
}

/// Whether every descendant can be found, and may be killed.
#[must_use]
pub fn can_kill_descendants() -> bool {
    signal_descendants(None).is_ok_and(|tested| tested.unkillable.is_empty())
}

/// All descendants of this process, with their numbers in its PID namespace. Includes zombies, because other threads of
/// a zombie may still run.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn descendants() -> io::Result<Vec<Pid>> {
    Ok(find_descendants()?.iter().map(|descendant| descendant.pid).collect())
}

struct Descendant {
    pid: Pid,
    has_exited: bool,
    /// It is in a PID namespace below that of this process, and is not its process 1.
    dies_with_namespace: bool,
}

fn find_descendants() -> io::Result<Vec<Descendant>> {
    let own = Row::of("self")?.ok_or(io::ErrorKind::NotFound)?;
    let depth = own.numbers.len();
    let found = match below(own.pid) {
        // Some kernels are built without lists of children.
        Err(error) if error.kind() == io::ErrorKind::NotFound => among_all(own.pid)?,
        found => found?,
    };
    let describe = |pid: i32| {
        let row = Row::of(&pid.to_string()).ok()??;
        Some(Descendant {
            pid: Pid::from_raw(*row.numbers.get(depth - 1)?),
            has_exited: row.has_exited,
            dies_with_namespace: row.numbers.get(depth).is_some_and(|&number| number != 1),
        })
    };
    Ok(found.into_iter().filter_map(describe).collect())
}

/// Follows the lists of children, so that the time does not depend on how many other processes there are.
fn below(own: i32) -> io::Result<Vec<i32>> {
    let mut found = children_of(own)?;
    let mut next = 0;
    while let Some(&pid) = found.get(next) {
        // It may have ended meanwhile. Its children are then this process's, and the next search finds them.
        found.extend(children_of(pid).unwrap_or_default());
        next += 1;
    }
    Ok(found)
}

fn children_of(pid: i32) -> io::Result<Vec<i32>> {
    let mut children = Vec::new();
    for task in std::fs::read_dir(format!("/proc/{pid}/task"))? {
        let list = std::fs::read_to_string(task?.path().join("children"))?;
        children.extend(list.split_whitespace().filter_map(|pid| pid.parse::<i32>().ok()));
    }
    Ok(children)
}

fn among_all(own: i32) -> io::Result<Vec<i32>> {
    let mut rows = Vec::new();
    for entry in std::fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let Some(name) = name.to_str().filter(|name| name.bytes().all(|byte| byte.is_ascii_digit())) else {
            continue;
        };
        // A process that is gone or hidden is not a descendant.
        rows.extend(Row::of(name).ok().flatten());
    }
    let mut found = vec![own];
    let mut next = 0;
    while let Some(&parent) = found.get(next) {
        found.extend(rows.iter().filter(|row| row.parent == parent).map(|row| row.pid));
        next += 1;
    }
    Ok(found.split_off(1))
}

/// A process as `/proc` shows it. One that is being reaped has the number 0 there, which for `kill` means the caller's
/// process group. So such a row is not parsed.
struct Row {
    /// Its number and its parent's, in the PID namespace of `/proc`.
    pid: i32,
    parent: i32,
    /// Its numbers in all PID namespaces, from that of `/proc` to its own.
    numbers: Vec<i32>,
    /// All its threads have ended, and it only waits to be reaped.
    has_exited: bool,
}

impl Row {
    fn of(name: &str) -> io::Result<Option<Self>> {
        Ok(Self::parse(&std::fs::read_to_string(format!("/proc/{name}/status"))?))
    }

    fn parse(status: &str) -> Option<Self> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let number = |text: &str| text.trim().parse::<i32>().ok();
        let of_process = |text: &str| number(text).filter(|&number| number > 0);
        Some(Self {
            pid: of_process(field("Pid")?)?,
            parent: number(field("PPid")?)?,
            numbers: field("NSpid")?.split_whitespace().map(of_process).collect::<Option<_>>()?,
            has_exited: field("State").is_some_and(|state| state.trim_start().starts_with(['Z', 'X']))
                && field("Threads").and_then(number).is_some_and(|threads| threads <= 1),
        })
    }
}

/// The number of this process's parent in `/proc`, which may belong to another PID namespace.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn parent_in_proc() -> io::Result<i32> {
    Row::of("self")?.map(|row| row.parent).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The number of this process in `/proc`.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn own_in_proc() -> io::Result<i32> {
    Row::of("self")?.map(|row| row.pid).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// Runs the calling thread before most others, if the system allows it: if it acts late, two leaders may act at once.
/// Returns the former nice value.
#[must_use]
pub fn raise_priority() -> i32 {
    let given = getpriority_process(None).unwrap_or(0);
    // Ordinary users may not do this; then the margins have to suffice.
    let _ = setpriority_process(None, given.min(HIGH_PRIORITY_NICE));
    given
}

/// Undoes [`raise_priority`], for a program that this process is about to execute.
pub fn restore_priority(given: i32) {
    // Every user may lower a priority.
    let _ = setpriority_process(None, given);
}

/// A mask of capabilities or signals of this process, such as `CapEff` or `SigIgn`; 0 if it cannot be read.
#[must_use]
pub fn own_mask(field: &str) -> u64 {
    mask("self", field)
}

fn mask(process: &str, field: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    line.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0)
}

/// Whether this process was started with this signal ignored, as by `nohup` with SIGHUP.
#[must_use]
pub fn is_ignored(signal: Signal) -> bool {
    has(own_mask("SigIgn"), signal)
}

/// Whether another process ignores this signal now; `false` if that cannot be read.
#[must_use]
pub fn ignores(process: Pid, signal: Signal) -> bool {
    has(mask(&process.to_string(), "SigIgn"), signal)
}

fn has(mask: u64, signal: Signal) -> bool {
    mask & (1 << (signal as u32 - 1)) != 0
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::os::unix::process::CommandExt;

    use nix::sys::signal::killpg;

    use super::*;

    #[test]
    fn a_status_is_read_across_namespaces() {
        let row = Row::parse("Name:\tx\nPid:\t70\nPPid:\t7\nNSpid:\t70\t12\t1\n").unwrap();
        assert_eq!((row.pid, row.parent, row.numbers), (70, 7, vec![70, 12, 1]));
        assert!(Row::parse("Name:\tx\n").is_none());
    }

    #[test]
    fn a_zombie_has_exited_only_if_none_of_its_threads_runs() {
        let has_exited = |state, threads| {
            let status = format!("State:\t{state}\nPid:\t70\nPPid:\t7\nNSpid:\t70\nThreads:\t{threads}\n");
            Row::parse(&status).unwrap().has_exited
        };
        assert!(has_exited("Z (zombie)", 1));
        assert!(!has_exited("Z (zombie)", 2) && !has_exited("S (sleeping)", 1));
    }

    /// `kill(0, …)` signals the caller's whole process group.
    #[test]
    fn a_process_that_is_being_reaped_is_nobody_to_signal() {
        assert!(Row::parse("State:\tX (dead)\nPid:\t70\nPPid:\t0\nNSpid:\t0\n").is_none());
        assert!(Row::parse("State:\tX (dead)\nPid:\t0\nPPid:\t0\nNSpid:\t70\n").is_none());
        assert!(Row::parse("Pid:\t70\nPPid:\t7\nNSpid:\t70\t0\n").is_none());
    }

    #[test]
    fn children_are_found_down_to_the_grandchildren_and_strangers_are_not() {
        let mut shell = std::process::Command::new("sh").args(["-c", "sleep 60 & wait"]).spawn().unwrap();
        let child = Pid::from_raw(i32::try_from(shell.id()).unwrap());
        let under = |pid: Pid| {
            let rows = descendants().unwrap().into_iter();
            rows.filter(|&found| {
                found != pid
                    && Row::of(&found.to_string())
                        .ok()
                        .flatten()
                        .is_some_and(|row| row.parent == pid.as_raw())
            })
            .collect::<Vec<_>>()
        };
        while under(child).is_empty() {
            std::thread::yield_now();
        }
        let found = descendants().unwrap();
        assert!(
            found.contains(&child) && !found.contains(&Pid::from_raw(1)) && !found.contains(&Pid::this())
        );
        for pid in under(child) {
            kill(pid, Signal::SIGKILL).unwrap();
        }
        shell.wait().unwrap();
    }

    /// A group of processes that starts and reaps others without end.
    struct Busy(std::process::Child);

    impl Busy {
        fn start() -> Self {
            let line = "while :; do (exec true) & (exec true) & wait; done";
            Self(std::process::Command::new("sh").args(["-c", line]).process_group(0).spawn().unwrap())
        }
    }

    impl Drop for Busy {
        fn drop(&mut self) {
            let _ = killpg(Pid::from_raw(self.0.id().cast_signed()), Signal::SIGKILL);
            let _ = self.0.wait();
        }
    }

    /// About one search in 700 meets a process while it is being reaped.
    #[test]
    fn however_many_are_being_reaped_only_processes_are_found() {
        let _busy = [Busy::start(), Busy::start()];
        for _ in 0..4_000 {
            assert!(descendants().unwrap().iter().all(|pid| pid.as_raw() > 0));
        }
    }

    #[test]
    fn an_end_by_a_signal_is_reported_as_shells_do() {
        let ended = ProcessExit::by_signal(Signal::SIGTERM);
        assert_eq!((ended.code, ended.signal), (143, Some(Signal::SIGTERM)));
        assert!(ended.is_from(Signal::SIGTERM) && !ended.is_from(Signal::SIGINT));
        assert!(ProcessExit::by_itself(143).is_from(Signal::SIGTERM));
    }
}
