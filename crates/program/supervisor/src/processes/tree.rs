//! Finds and signals the descendants of this process, through `/proc`.
//!
//! If `/proc` belongs to another PID namespace, its PIDs are translated (`NSpid`).

use std::collections::BTreeSet;
use std::io;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::process::{getpriority_process, setpriority_process};

/// The names of shells, which put a trap off until their foreground command has ended.
const SHELLS: [&str; 7] = ["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// The names of init programs and wrappers that only wait for their child, and so use no CPU time.
const IDLE_WRAPPER_PROGRAMS: [&str; 6] = ["tini", "dumb-init", "docker-init", "catatonit", "sudo", "timeout"];

/// The processes to which a signal was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignalOutcome {
    /// The number of all descendants.
    pub found: usize,
    /// The number of descendants that run as another user and may not be signalled.
    pub refused: usize,
    /// The descendants that may not be signalled, and would not die with the command's PID namespace either.
    pub unkillable: Vec<Pid>,
}

/// Sends a signal to every descendant that `/proc` shows. `None` only tests the permission.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn signal_descendants(signal: impl Into<Option<Signal>>) -> io::Result<SignalOutcome> {
    Ok(signal_each(&find_descendants()?, signal.into()))
}

pub(crate) fn signal_each(found: &[Descendant], signal: Option<Signal>) -> SignalOutcome {
    let mut signalled = SignalOutcome { found: found.len(), ..SignalOutcome::default() };
    for descendant in found {
        // Other errors mean that the process has exited, which `reap` reports.
        if kill(descendant.pid, signal) == Err(Errno::EPERM) && !descendant.has_exited {
            signalled.refused += 1;
            signalled.unkillable.extend((!descendant.dies_with_namespace).then_some(descendant.pid));
        }
    }
    signalled
}

/// Whether every descendant can be found, and may be killed.
#[must_use]
pub fn can_kill_descendants() -> bool {
    signal_descendants(None).is_ok_and(|tested| tested.unkillable.is_empty())
}

/// All descendants of this process, with their PIDs in its PID namespace. Includes zombies, because other
/// threads of a zombie may still run.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn descendants() -> io::Result<Vec<Pid>> {
    Ok(find_descendants()?.iter().map(|descendant| descendant.pid).collect())
}

/// Whether a descendant at `min_depth` or below runs, and is no daemon. True if `/proc` cannot be read.
pub(crate) fn has_descendant_in_session(min_depth: usize) -> bool {
    let counts = |one: &Descendant| one.tree_depth >= min_depth && !one.has_exited && !one.is_daemon;
    find_descendants().ok().is_none_or(|found| found.iter().any(counts))
}

/// Raises the nice value of the descendants' threads to at least `nice`, as far as that is permitted. Skips
/// descendants above the depth `min_depth`; children have depth 1.
pub(crate) fn renice_descendants(min_depth: usize, nice: i32) {
    let found = find_descendants().unwrap_or_default();
    for descendant in found.iter().filter(|descendant| descendant.tree_depth >= min_depth) {
        let threads =
            std::fs::read_dir(format!("/proc/{}/task", descendant.pid)).into_iter().flatten().flatten();
        for thread in threads
            .filter_map(|entry| rustix::process::Pid::from_raw(entry.file_name().to_str()?.parse().ok()?))
        {
            // The thread may have ended, or belong to another user.
            let _ = getpriority_process(Some(thread))
                .and_then(|own| setpriority_process(Some(thread), own.max(nice)));
        }
    }
}

/// Whether each of these processes descends from the outermost `quorate` supervisor, or is an ancestor of
/// this process that only waits, such as a shell. False if `/proc` belongs to another PID namespace.
pub(crate) fn are_all_in_own_tree(processes: &[i32]) -> bool {
    let row = |pid: i32| ProcStatus::read(&pid.to_string()).ok().flatten();
    let lineage = |pid: i32| std::iter::successors(row(pid), move |child| row(child.parent));
    let own = Pid::this().as_raw();
    if own_pid_in_proc().ok() != Some(own) {
        return false;
    }

    let ancestors: Vec<ProcStatus> = lineage(own).collect();
    let root = ancestors
        .iter()
        .rfind(|row| row.name.as_bytes() == super::GUARDIAN_NAME.to_bytes())
        .map_or(own, |row| row.pid);

    // Parents usually precede their children, so most processes cost one read.
    let mut family = BTreeSet::from([root]);
    processes.iter().all(|&pid| {
        if ancestors.iter().any(|row| row.pid == pid && row.is_idle_parent()) {
            return true;
        }
        let Some(process) = row(pid) else { return true };
        let is_related = pid == root
            || family.contains(&process.parent)
            || lineage(process.parent).any(|ancestor| family.contains(&ancestor.pid));
        family.extend(is_related.then_some(pid));
        is_related
    })
}

#[derive(Clone, Copy)]
pub(crate) struct Descendant {
    pub(crate) pid: Pid,
    /// The depth below this process, whose children have 1.
    pub(crate) tree_depth: usize,
    pid_in_proc: i32,
    parent_pid_in_proc: i32,
    has_exited: bool,
    /// Whether the process is in a nested PID namespace and is not PID 1 there, so that it dies with that PID
    /// 1.
    dies_with_namespace: bool,
    /// Whether the process has left the session of this process.
    is_daemon: bool,
}

impl Descendant {
    pub(crate) fn is_child_of(&self, parent: &Self) -> bool {
        self.parent_pid_in_proc == parent.pid_in_proc
    }

    /// Whether the process is a shell, by the first word of its command line. The process's name may be that
    /// of a script, and its executable may be `busybox`.
    pub(crate) fn is_shell(&self) -> bool {
        let line = std::fs::read(format!("/proc/{}/cmdline", self.pid_in_proc)).unwrap_or_default();
        let line = String::from_utf8_lossy(&line);
        let name = line.split('\0').next().and_then(|program| program.rsplit('/').next());
        // The name of a login shell begins with a dash.
        name.is_some_and(|name| SHELLS.contains(&name.trim_start_matches('-')))
    }
}

/// Lists the descendants of this process, parents before their children.
pub(crate) fn find_descendants() -> io::Result<Vec<Descendant>> {
    let own = ProcStatus::read("self")?.ok_or(io::ErrorKind::NotFound)?;
    let depth = own.namespace_pids.len();
    let found = match walk_children_files(own.pid) {
        // Some kernels are built without `/proc/PID/task/TID/children`.
        Err(error) if error.kind() == io::ErrorKind::NotFound => scan_all_processes(own.pid)?,
        found => found?,
    };
    let describe = |(pid, tree_depth): (i32, usize)| {
        let row = ProcStatus::read(&pid.to_string()).ok()??;
        Some(Descendant {
            tree_depth,
            pid_in_proc: row.pid,
            parent_pid_in_proc: row.parent,
            pid: Pid::from_raw(*row.namespace_pids.get(depth - 1)?),
            has_exited: row.has_exited,
            dies_with_namespace: row.namespace_pids.get(depth).is_some_and(|&number| number != 1),
            is_daemon: row.session != own.session,
        })
    };
    Ok(found.into_iter().filter_map(describe).collect())
}

/// Lists each descendant with its tree depth. Reads the `children` files, so the cost does not depend on the
/// number of unrelated processes.
fn walk_children_files(own: i32) -> io::Result<Vec<(i32, usize)>> {
    let mut found: Vec<_> = children_of(own)?.into_iter().map(|child| (child, 1)).collect();
    let mut next = 0;
    while let Some(&(pid, tree_depth)) = found.get(next) {
        // The descendant may have exited meanwhile. This process then adopts its children, and the next
        // search finds them.
        found.extend(children_of(pid).unwrap_or_default().into_iter().map(|child| (child, tree_depth + 1)));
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

fn scan_all_processes(own: i32) -> io::Result<Vec<(i32, usize)>> {
    let mut rows = Vec::new();
    for entry in std::fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let Some(name) = name.to_str().filter(|name| name.bytes().all(|byte| byte.is_ascii_digit())) else {
            continue;
        };
        // A process that is gone or hidden is not a descendant.
        rows.extend(ProcStatus::read(name).ok().flatten());
    }
    let mut found = vec![(own, 0)];
    let mut next = 0;
    while let Some(&(parent, tree_depth)) = found.get(next) {
        found.extend(rows.iter().filter(|row| row.parent == parent).map(|row| (row.pid, tree_depth + 1)));
        next += 1;
    }
    Ok(found.split_off(1))
}

/// A process as `/proc` shows it. A process that is being reaped shows PID 0, and is skipped, because
/// `kill(0)` would signal the caller's process group.
struct ProcStatus {
    /// The PIDs of the process and its parent, in the PID namespace of `/proc`.
    pid: i32,
    parent: i32,
    session: Option<i32>,
    /// The process's PID in each namespace (`NSpid`), from the namespace of `/proc` to the innermost.
    namespace_pids: Vec<i32>,
    /// Whether the process is a zombie whose threads have all exited.
    has_exited: bool,
    name: String,
}

impl ProcStatus {
    fn read(name: &str) -> io::Result<Option<Self>> {
        Ok(Self::parse(&std::fs::read_to_string(format!("/proc/{name}/status"))?))
    }

    fn is_idle_parent(&self) -> bool {
        SHELLS.iter().chain(&IDLE_WRAPPER_PROGRAMS).any(|name| *name == self.name)
    }

    fn parse(status: &str) -> Option<Self> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let number = |text: &str| text.trim().parse::<i32>().ok();
        let parse_pid = |text: &str| number(text).filter(|&number| number > 0);
        Some(Self {
            pid: parse_pid(field("Pid")?)?,
            name: field("Name").unwrap_or_default().trim().to_owned(),
            parent: number(field("PPid")?)?,
            session: field("NSsid").and_then(|ids| number(ids.split_whitespace().next()?)),
            namespace_pids: field("NSpid")?.split_whitespace().map(parse_pid).collect::<Option<_>>()?,
            has_exited: field("State").is_some_and(|state| state.trim_start().starts_with(['Z', 'X']))
                && field("Threads").and_then(number).is_some_and(|threads| threads <= 1),
        })
    }
}

/// The PID of this process's parent in `/proc`, which may belong to another PID namespace.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn parent_pid_in_proc() -> io::Result<i32> {
    ProcStatus::read("self")?.map(|row| row.parent).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The PID of this process in `/proc`.
///
/// # Errors
///
/// If `/proc` cannot be read.
pub fn own_pid_in_proc() -> io::Result<i32> {
    ProcStatus::read("self")?.map(|row| row.pid).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::os::unix::process::CommandExt;

    use nix::sys::signal::killpg;

    use super::*;

    #[test]
    fn proc_status_parses_namespace_pids() {
        let row = ProcStatus::parse("Name:\tx\nPid:\t70\nPPid:\t7\nNSpid:\t70\t12\t1\n").unwrap();
        assert_eq!((row.pid, row.parent, row.namespace_pids), (70, 7, vec![70, 12, 1]));
        assert!(ProcStatus::parse("Name:\tx\n").is_none());
    }

    #[test]
    fn zombie_with_running_threads_has_not_exited() {
        let has_exited = |state, threads| {
            let status = format!("State:\t{state}\nPid:\t70\nPPid:\t7\nNSpid:\t70\nThreads:\t{threads}\n");
            ProcStatus::parse(&status).unwrap().has_exited
        };
        assert!(has_exited("Z (zombie)", 1));
        assert!(!has_exited("Z (zombie)", 2) && !has_exited("S (sleeping)", 1));
    }

    /// `kill(0, …)` signals the caller's whole process group.
    #[test]
    fn proc_status_with_pid_zero_is_skipped() {
        assert!(ProcStatus::parse("State:\tX (dead)\nPid:\t70\nPPid:\t0\nNSpid:\t0\n").is_none());
        assert!(ProcStatus::parse("State:\tX (dead)\nPid:\t0\nPPid:\t0\nNSpid:\t70\n").is_none());
        assert!(ProcStatus::parse("Pid:\t70\nPPid:\t7\nNSpid:\t70\t0\n").is_none());
    }

    #[test]
    fn descendants_include_grandchildren_and_exclude_unrelated_processes() {
        let mut shell = std::process::Command::new("sh").args(["-c", "sleep 60 & wait"]).spawn().unwrap();
        let child = Pid::from_raw(i32::try_from(shell.id()).unwrap());
        let children = |pid: Pid| {
            let rows = descendants().unwrap().into_iter();
            rows.filter(|&found| {
                found != pid
                    && ProcStatus::read(&found.to_string())
                        .ok()
                        .flatten()
                        .is_some_and(|row| row.parent == pid.as_raw())
            })
            .collect::<Vec<_>>()
        };

        while children(child).is_empty() {
            std::thread::yield_now();
        }
        let found = descendants().unwrap();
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
            assert!(descendants().unwrap().iter().all(|pid| pid.as_raw() > 0));
        }
    }
}
