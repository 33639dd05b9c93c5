//! The launcher: makes sure that the kernel kills the work together with its parent, then executes the
//! command.

use std::io::{self, Write};
use std::os::fd::RawFd;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::mpsc;
use std::thread;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, getppid};
use quorate_host::output::print_error;

use super::pid_offset;
use super::role::{CommandSpec, init_command, work_command};
use super::supervise::Supervisor;
use super::{HIDDEN_ARGUMENTS_VARIABLE, code, inherit_writer, pid_of, set_process_name};
use crate::masking::mask_after_first_word;
use crate::processes;

/// How the launcher's message begins if the command cannot be run.
pub(crate) const CANNOT_RUN_PREFIX: &str = "quorate: cannot run";

/// An internal role in which this program re-executes itself to start a command.
#[derive(Debug, PartialEq, Eq)]
pub enum LauncherRole {
    /// Replaces this process with the command.
    Work {
        /// The process whose death kills the command.
        parent: Pid,
        /// The command line to execute, with its nice value.
        task: CommandSpec,
    },
    /// Creates a PID namespace for the command, and stays outside as the parent of its PID 1.
    Keeper {
        /// The process whose death kills the namespace.
        parent: Pid,
        /// The inherited pipe for the command's exit code, which this process passes on to PID 1 of the
        /// namespace.
        pipe: RawFd,
        /// The command line to execute, with its nice value.
        task: CommandSpec,
    },
    /// PID 1 of a namespace for the command.
    Init {
        /// The PID, as `/proc` shows it, of the parent process that has created the namespace. That parent's
        /// death kills this process.
        keeper: Pid,
        /// The inherited pipe for the exit code of a command that leaves processes behind.
        pipe: RawFd,
        /// The command line to execute, with its nice value.
        task: CommandSpec,
    },
}

impl LauncherRole {
    /// Runs the role, and returns the exit code. Does not return if this process is replaced by the command.
    #[must_use]
    pub fn run(&self) -> u8 {
        let result = match self {
            Self::Work { parent, task } => exec_command(*parent, task),
            Self::Keeper { parent, pipe, task } => run_namespace_keeper(*parent, *pipe, task),
            Self::Init { keeper, pipe, task } => run_namespace_init(*keeper, *pipe, task),
        };
        result.unwrap_or_else(|error| {
            print_error(&error.to_string());
            code::WRAPPER_FAILED
        })
    }
}

/// Lets the kernel kill this process when the thread that started it ends. Fails if the parent has already
/// exited.
fn set_parent_death_signal(parent: Pid, current_parent: impl FnOnce() -> io::Result<Pid>) -> io::Result<()> {
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    if current_parent()? == parent { Ok(()) } else { Err(io::Error::other("the parent process has ended")) }
}

fn exec_command(parent: Pid, task: &CommandSpec) -> io::Result<u8> {
    set_parent_death_signal(parent, || Ok(getppid()))?;
    SigSet::empty().thread_set_mask()?;
    processes::restore_priority(task.nice);
    let Some((program, arguments)) = task.command.split_first() else { return Ok(code::NOT_FOUND) };
    let error = Command::new(program).args(arguments).env_remove(HIDDEN_ARGUMENTS_VARIABLE).exec();
    write_error(&format!(
        "{CANNOT_RUN_PREFIX} {}: {error}\n",
        mask_after_first_word(&program.to_string_lossy())
    ));
    Ok(if error.kind() == io::ErrorKind::NotFound { code::NOT_FOUND } else { code::NOT_EXECUTABLE })
}

/// Unshares the PID and mount namespaces. Later mounts below `/proc` are visible only to this thread and its
/// children.
fn unshare_namespaces() -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWNS)?;
    // Make only `/proc` private. Every other mount stays shared with the host as it was.
    Ok(mount(None::<&str>, "/proc", None::<&str>, MsFlags::MS_PRIVATE, None::<&str>)?)
}

/// Mounts a `/proc` that shows only the processes of this namespace.
fn mount_proc() -> io::Result<()> {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    Ok(mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>)?)
}

/// Tests whether a thread can create the work's namespaces. The test takes less than a millisecond, and the
/// namespaces end with the thread. `false` is inconclusive, because old kernels may allow a process what they
/// deny a thread.
#[must_use]
pub fn can_thread_make_namespaces() -> bool {
    let (sender, result) = mpsc::channel();
    let attempt = move || {
        let created = unshare_namespaces().and_then(|()| mount_proc());
        // The caller waits for the result, but not for the kernel to remove the namespaces, which takes
        // longer.
        let _ = sender.send(created.is_ok());
    };
    thread::Builder::new().spawn(attempt).is_ok() && result.recv().unwrap_or(false)
}

/// Creates the PID namespace, starts its PID 1, and waits for it. This process (the *keeper*) stays outside
/// the namespace, so that its death can kill PID 1.
fn run_namespace_keeper(parent: Pid, pipe: RawFd, task: &CommandSpec) -> io::Result<u8> {
    set_process_name(c"quorate-keeper");
    set_parent_death_signal(parent, || Ok(getppid()))?;
    let supervisor = Supervisor::new()?;
    let own = processes::own_pid_in_proc()?;
    unshare_namespaces()?;
    let init = init_command(own, pipe, task).spawn()?;
    Ok(supervisor.wait_for_exit(pid_of(&init)).code)
}

/// Runs PID 1 of the namespace. PID 1 stays until the command's leftover processes have exited, because
/// `exec`, outside the namespace, decides when to stop them.
fn run_namespace_init(keeper: Pid, pipe: RawFd, task: &CommandSpec) -> io::Result<u8> {
    set_process_name(c"quorate-init");
    // `getppid` cannot see a parent outside the namespace. Read the parent's PID from the outer `/proc`,
    // which is still mounted.
    set_parent_death_signal(keeper, || processes::parent_pid_in_proc().map(Pid::from_raw))?;
    let exit_code = inherit_writer(pipe);
    mount_proc()?;
    pid_offset::randomize_next_pid();
    let supervisor = Supervisor::new()?;
    // Start the command through another launcher, which clears the signal mask. This process must keep its
    // own mask.
    let command = work_command(task).process_group(0).spawn()?;
    let ended = supervisor.wait_for_exit(pid_of(&command));
    if processes::reap_all() {
        // If the exit code cannot be sent, exit now. The exit tells `exec` that the command has ended, and
        // kills the leftover processes.
        if exit_code.and_then(|mut pipe| pipe.write_all(&[ended.code])).is_ok() {
            supervisor.wait_for_all_children();
        }
    }
    Ok(ended.code)
}

fn write_error(line: &str) {
    // A single write keeps other processes' output out of the line. If the write fails, the exit code still
    // shows the error.
    let _ = io::stderr().write_all(line.as_bytes());
}
