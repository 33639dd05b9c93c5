//! Reads what `/proc` shows of one process, and of its ancestors.

use std::collections::BTreeSet;
use std::io;

use nix::unistd::Pid;
use quorate_host::kernel_files;

/// The names of shells, which put a trap off until their foreground command has ended.
pub(super) const SHELLS: [&str; 7] = ["sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"];
/// The names of init programs and wrappers that only wait for their child, and so use no CPU time.
const IDLE_WRAPPER_PROGRAMS: [&str; 6] = ["tini", "dumb-init", "docker-init", "catatonit", "sudo", "timeout"];

/// A process as `/proc` shows it.
pub(super) struct ProcStatus {
    /// The PIDs of the process and its parent, in the PID namespace of `/proc`.
    pub(super) pid: i32,
    pub(super) parent: i32,
    pub(super) session: Option<i32>,
    /// The process's PID in each namespace (`NSpid`), from the namespace of `/proc` to the innermost.
    pub(super) namespace_pids: Vec<i32>,
    /// Whether the process is a zombie whose threads have all exited.
    pub(super) has_exited: bool,
    pub(super) name: String,
}

impl ProcStatus {
    /// Reads the status of `self`, or of a PID. An error does not prove that the process is gone, because
    /// `hidepid` hides living processes.
    pub(super) fn read(process: impl std::fmt::Display) -> io::Result<Self> {
        let status = kernel_files::read_text(format!("/proc/{process}/status"))?;
        Self::parse(&status).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    fn is_idle_parent(&self) -> bool {
        SHELLS.iter().chain(&IDLE_WRAPPER_PROGRAMS).any(|name| *name == self.name)
    }

    /// A process that is being reaped shows PID 0, and is refused, because `kill(0)` would signal the caller's
    /// process group.
    fn parse(status: &str) -> Option<Self> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let number = |text: &str| text.trim().parse::<i32>().ok();
        let parse_pid = |text: &str| number(text).filter(|&number| number > 0);
        let namespace_pids: Vec<_> =
            field("NSpid")?.split_whitespace().map(parse_pid).collect::<Option<_>>()?;
        Some(Self {
            pid: parse_pid(field("Pid")?)?,
            name: field("Name").unwrap_or_default().trim().to_owned(),
            parent: number(field("PPid")?)?,
            session: field("NSsid").and_then(|ids| number(ids.split_whitespace().next()?)),
            namespace_pids: (!namespace_pids.is_empty()).then_some(namespace_pids)?,
            has_exited: field("State").is_some_and(|state| state.trim_start().starts_with(['Z', 'X']))
                && field("Threads").and_then(number).is_some_and(|threads| threads <= 1),
        })
    }
}

/// The PID of this process's parent in `/proc`, which may belong to another PID namespace.
pub(crate) fn parent_pid_in_proc() -> io::Result<i32> {
    Ok(ProcStatus::read("self")?.parent)
}

/// The PID of this process in `/proc`.
pub(crate) fn own_pid_in_proc() -> io::Result<i32> {
    Ok(ProcStatus::read("self")?.pid)
}

/// Whether each of these processes descends from the outermost `quorate` supervisor, or is an ancestor of
/// this process that only waits, such as a shell. False if `/proc` belongs to another PID namespace.
pub(crate) fn are_all_in_own_tree(processes: &[i32]) -> bool {
    let row = |pid: i32| ProcStatus::read(pid).ok();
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
        let Some(process) = row(pid) else { return super::is_gone(Pid::from_raw(pid)) };
        let is_related = pid == root
            || family.contains(&process.parent)
            || lineage(process.parent).any(|ancestor| family.contains(&ancestor.pid));
        family.extend(is_related.then_some(pid));
        is_related
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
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
}
