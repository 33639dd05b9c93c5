//! Finds and signals the descendants of this process, through `/proc`.
//!
//! Promise: a search skips a descendant only if it is gone, or else says that it is incomplete. No process is
//! signalled unless both its descent and its PID are known. If `/proc` belongs to another PID namespace, its
//! PIDs are translated (`NSpid`).

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_host::kernel_files;
use rustix::process::{getpriority_process, setpriority_process};

use super::status::{ProcStatus, SHELLS};

/// The processes to which a signal was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SignalOutcome {
    /// The number of all descendants that were found.
    pub(crate) found: usize,
    /// The number of descendants that run as another user and may not be signalled.
    pub(crate) refused: usize,
    /// The descendants that may not be signalled, and would not die with the command's PID namespace either.
    pub(crate) unkillable: Vec<Pid>,
    /// Whether there may be further descendants, which `/proc` does not show.
    pub(crate) may_have_missed_some: bool,
}

/// Sends a signal to every descendant that can be found. `None` only tests the permission.
pub(crate) fn signal_descendants(signal: impl Into<Option<Signal>>) -> SignalOutcome {
    let Descendants { found, is_complete } = Descendants::find();
    SignalOutcome { may_have_missed_some: !is_complete, ..signal_each(&found, signal.into()) }
}

pub(crate) fn signal_each(found: &[Descendant], signal: Option<Signal>) -> SignalOutcome {
    let mut signalled = SignalOutcome { found: found.len(), ..SignalOutcome::default() };
    for descendant in found {
        // `ESRCH` means that the process has exited, which `reap` reports.
        if kill(descendant.pid, signal).is_err_and(|error| error != Errno::ESRCH) && !descendant.has_exited {
            signalled.refused += 1;
            signalled.unkillable.extend((!descendant.dies_with_namespace).then_some(descendant.pid));
        }
    }
    signalled
}

/// Whether every descendant can be found, and may be killed.
#[must_use]
pub fn can_kill_descendants() -> bool {
    let tested = signal_descendants(None);
    tested.unkillable.is_empty() && !tested.may_have_missed_some
}

/// Raises the nice value of the descendants' threads to at least `nice`, as far as that is permitted. Skips
/// descendants above the depth `min_depth`; children have depth 1. `/proc` must belong to this PID namespace.
pub(crate) fn renice_descendants(min_depth: usize, nice: i32) {
    for descendant in Descendants::find().running_from(min_depth) {
        let threads = fs::read_dir(format!("/proc/{}/task", descendant.pid)).into_iter().flatten().flatten();
        for thread in threads
            .filter_map(|entry| rustix::process::Pid::from_raw(entry.file_name().to_str()?.parse().ok()?))
        {
            // The thread may have ended, or belong to another user.
            let _ = getpriority_process(Some(thread))
                .and_then(|own| setpriority_process(Some(thread), own.max(nice)));
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Descendant {
    /// The PID in the namespace of this process.
    pub(crate) pid: Pid,
    /// The depth below this process, whose children have 1.
    pub(crate) tree_depth: usize,
    pid_in_proc: i32,
    parent_pid_in_proc: i32,
    has_exited: bool,
    /// Whether the process is in a nested PID namespace and is not PID 1 there, so that it dies with that PID
    /// 1.
    dies_with_namespace: bool,
    /// Whether the process is known to have left the session of this process.
    pub(crate) is_daemon: bool,
}

impl Descendant {
    pub(crate) fn is_child_of(&self, parent: &Self) -> bool {
        self.parent_pid_in_proc == parent.pid_in_proc
    }

    /// The process's name and PID, for the log. Its command line could contain a secret.
    pub(crate) fn label(&self) -> String {
        let name = ProcStatus::read(self.pid_in_proc).map_or_else(|_| "unknown".to_owned(), |row| row.name);
        format!("{name} (PID {})", self.pid)
    }

    /// Whether the process is a shell, by the first word of its command line. The process's name may be that
    /// of a script, and its executable may be `busybox`.
    pub(crate) fn is_shell(&self) -> bool {
        let line = kernel_files::read_text(format!("/proc/{}/cmdline", self.pid_in_proc)).unwrap_or_default();
        let name = line.split('\0').next().and_then(|program| program.rsplit('/').next());
        // The name of a login shell begins with a dash.
        name.is_some_and(|name| SHELLS.contains(&name.trim_start_matches('-')))
    }
}

/// The result of one search. A process that is forked or orphaned meanwhile is found by the next search.
pub(crate) struct Descendants {
    /// Parents precede their children. Includes zombies, because other threads of a zombie may still run.
    pub(crate) found: Vec<Descendant>,
    /// False if `/proc` hides a descendant, or cannot be read.
    pub(crate) is_complete: bool,
}

impl Descendants {
    pub(crate) fn find() -> Self {
        let Ok(own) = ProcStatus::read("self") else { return Self { found: Vec::new(), is_complete: false } };
        // Some kernels are built without the files that list a thread's children.
        if Path::new("/proc/thread-self/children").exists() {
            return Self::walk(&own, children_of);
        }
        let Ok(all) = scan_all_processes() else { return Self { found: Vec::new(), is_complete: false } };
        let mut descendants = Self::walk(&own, |pid| {
            Ok(all.iter().filter(|row| row.parent == pid).map(|row| row.pid).collect())
        });
        // The scan cannot see a hidden child, but the kernel knows of it.
        descendants.is_complete &= !descendants.found.is_empty() || !super::has_child();
        descendants
    }

    /// The descendants at `min_depth` or below that have not exited.
    pub(crate) fn running_from(&self, min_depth: usize) -> impl Iterator<Item = &Descendant> {
        self.found.iter().filter(move |one| one.tree_depth >= min_depth && !one.has_exited)
    }

    fn walk(own: &ProcStatus, children_of: impl Fn(i32) -> io::Result<Vec<i32>>) -> Self {
        let level = own.namespace_pids.len() - 1;
        let mut found: Vec<Descendant> = Vec::new();
        let mut is_complete = true;
        let mut family = BTreeSet::from([own.pid]);

        let mut next = 0;
        let mut current = Some((own.pid, 1, false));
        while let Some((parent, tree_depth, dies_with_namespace)) = current {
            let children = children_of(parent);
            is_complete &= children.is_ok();
            for pid in children.unwrap_or_default() {
                let listed = Descendant {
                    pid: Pid::from_raw(pid),
                    tree_depth,
                    pid_in_proc: pid,
                    parent_pid_in_proc: parent,
                    has_exited: false,
                    dies_with_namespace,
                    is_daemon: false,
                };
                let status = ProcStatus::read(pid).ok();
                let descendant = match status.and_then(|row| Some((*row.namespace_pids.get(level)?, row))) {
                    // If its parent is a stranger, the descendant is gone, and its PID has been reused.
                    Some((own_level_pid, row)) => family.contains(&row.parent).then(|| Descendant {
                        pid: Pid::from_raw(own_level_pid),
                        parent_pid_in_proc: row.parent,
                        has_exited: row.has_exited,
                        dies_with_namespace: row.namespace_pids.get(level + 1).is_some_and(|&pid| pid != 1),
                        is_daemon: row.session != own.session,
                        ..listed
                    }),
                    None if level == 0 && super::is_gone(listed.pid) => None,
                    None => {
                        // The process is hidden, and not gone, if its parent still lists it. Its own children
                        // are then unknown, and so is its PID if `/proc` belongs to another namespace.
                        let is_listed = children_of(parent).map(|children| children.contains(&pid)).ok();
                        is_complete &= is_listed == Some(false);
                        (is_listed == Some(true) && level == 0).then_some(listed)
                    }
                };
                found.extend(descendant.filter(|_| family.insert(pid)));
            }
            current =
                found.get(next).map(|one| (one.pid_in_proc, one.tree_depth + 1, one.dies_with_namespace));
            next += 1;
        }
        Self { found, is_complete }
    }
}

/// The children of all threads of a process. The cost does not depend on the number of unrelated processes.
fn children_of(pid: i32) -> io::Result<Vec<i32>> {
    let mut children = Vec::new();
    for task in unless_gone(fs::read_dir(format!("/proc/{pid}/task")))?.into_iter().flatten() {
        // A thread may end at any time, which must not hide the children of the other threads.
        let list = unless_gone(task.and_then(|task| kernel_files::read_text(task.path().join("children"))))?;
        children
            .extend(list.unwrap_or_default().split_whitespace().filter_map(|pid| pid.parse::<i32>().ok()));
    }
    Ok(children)
}

/// `None` if the process or thread whose file was read no longer exists.
fn unless_gone<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    match read {
        Err(error)
            if matches!(Errno::from_raw(error.raw_os_error().unwrap_or(0)), Errno::ENOENT | Errno::ESRCH) =>
        {
            Ok(None)
        }
        read => read.map(Some),
    }
}

/// All processes whose status can be read. The descent of any other process is unknown.
fn scan_all_processes() -> io::Result<Vec<ProcStatus>> {
    let mut rows = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let pid = entry?.file_name().to_str().and_then(|name| name.parse::<i32>().ok());
        rows.extend(pid.and_then(|pid| ProcStatus::read(pid).ok()));
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::os::unix::process::CommandExt;

    use nix::sys::signal::killpg;

    use super::*;

    fn descendants() -> Vec<Pid> {
        Descendants::find().found.iter().map(|descendant| descendant.pid).collect()
    }

    #[test]
    fn descendants_include_grandchildren_and_exclude_unrelated_processes() {
        let mut shell = std::process::Command::new("sh").args(["-c", "sleep 60 & wait"]).spawn().unwrap();
        let child = Pid::from_raw(i32::try_from(shell.id()).unwrap());
        let children = |pid: Pid| {
            let rows = descendants().into_iter();
            rows.filter(|&found| {
                found != pid && ProcStatus::read(found).is_ok_and(|row| row.parent == pid.as_raw())
            })
            .collect::<Vec<_>>()
        };

        while children(child).is_empty() {
            std::thread::yield_now();
        }
        let found = descendants();
        assert!(
            found.contains(&child) && !found.contains(&Pid::from_raw(1)) && !found.contains(&Pid::this())
        );

        for pid in children(child) {
            kill(pid, Signal::SIGKILL).unwrap();
        }
        shell.wait().unwrap();
    }

    /// A group of processes that starts and reaps others without end.
    struct ForkLoop(std::process::Child);

    impl ForkLoop {
        fn start() -> Self {
            let line = "while :; do (exec true) & (exec true) & wait; done";
            Self(std::process::Command::new("sh").args(["-c", line]).process_group(0).spawn().unwrap())
        }
    }

    impl Drop for ForkLoop {
        fn drop(&mut self) {
            let _ = killpg(Pid::from_raw(self.0.id().cast_signed()), Signal::SIGKILL);
            let _ = self.0.wait();
        }
    }

    /// About one search in 700 meets a process while it is being reaped.
    #[test]
    #[ignore = "tier 2"]
    fn concurrent_reaping_never_yields_pid_zero() {
        let _busy = [ForkLoop::start(), ForkLoop::start()];
        for _ in 0..4_000 {
            assert!(descendants().iter().all(|pid| pid.as_raw() > 0));
        }
    }
}
