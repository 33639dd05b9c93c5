//! The processes that make sure that the work is killed in time, even if Quorate itself cannot run.
//!
//! ```text
//! guardian   never has threads; the entry point; forwards signals, reaps, and kills what is left when the elector ends
//! │          or has not disarmed the kill timer in time
//! └ elector  campaigns, starts and stops the work; is killed if its own kill timer fires
//!   └ work   a group of its own, killed by the kernel when the elector dies; or, if a PID namespace can be made:
//!   └ keeper └ init (PID 1 of it) └ work     all of which the kernel kills when the elector dies
//! ```
//!
//! The kernel drops a timer's SIGKILL for PID 1 of a PID namespace, such as the entry point of a container.
//! Therefore guardian and elector are separate processes. Each child executes this program again under a
//! hidden name ([`ProcessRole`]), because safe Rust cannot fork without executing; ADR 0008 has the
//! alternatives.

mod deadline;
mod launcher;
mod pid_offset;
mod role;
mod stop_signals;
mod supervise;
pub(crate) mod unkillable;

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::sync::OnceLock;

use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, close, dup2_stdin, getppid};
use rustix::io::{FdFlags, fcntl_setfd};

use self::deadline::DeadlineReceiver;
use self::stop_signals::StopSignalForwarder;
use self::supervise::Supervisor;
use crate::processes::{self, ProcessExit};

pub use deadline::DeadlineSender;
pub(crate) use launcher::CANNOT_RUN_PREFIX;
pub(crate) use launcher::can_thread_make_namespaces;
pub(crate) use role::namespace_command;
pub use role::{CommandSpec, Guarded, Isolation, ProcessRole, current_exe_command, work_command};
pub(crate) use stop_signals::container_stop_signal;
pub use stop_signals::{StopListener, StopSignalSource, StopSignals};

/// The variable in which Quorate's own processes pass on arguments with passwords. No command inherits it.
pub const HIDDEN_ARGUMENTS_VARIABLE: &str = "__QUORATE_HIDDEN_ARGUMENTS";

/// The guardian of this process, if this process is an elector.
static GUARDIAN: OnceLock<Pid> = OnceLock::new();

/// The exit codes that `exec` gives in place of its command's. Those from 124 on are as in timeout(1), env(1)
/// and container engines.
pub mod code {
    /// The configuration is invalid (`EX_CONFIG` would be 78; linkerd uses 64).
    pub const CONFIGURATION: u8 = 64;
    /// No quorum of voters responds (`EX_UNAVAILABLE`).
    pub const NO_QUORUM: u8 = 69;
    /// The candidate was not elected, or a service has lost its lease (`EX_TEMPFAIL`).
    pub const NOT_ELECTED: u8 = 75;
    /// Quorate has stopped a job, or `--hold-at-most` has stopped any command.
    pub const JOB_STOPPED: u8 = 124;
    /// The wrapper itself failed.
    pub const WRAPPER_FAILED: u8 = 125;
    /// The command exists and cannot be run.
    pub const NOT_EXECUTABLE: u8 = 126;
    /// There is no such command.
    pub const NOT_FOUND: u8 = 127;
}

/// What a guardian supervises. A guardian is the parent process that kills the work if its child, the
/// elector, cannot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The whole program. The guardian is the program's first process.
    Program,
    /// The command of one election in a set. The guardian closes its standard input, a socket to the set's
    /// process, once its child (the elector) has inherited it. The set's process then sees end-of-file when
    /// the elector exits, even if killed processes remain.
    CommandOfSet,
}

/// How an elector has ended.
#[derive(Clone, Copy, Debug)]
pub struct ElectorExit {
    /// The elector's exit status.
    pub status: ProcessExit,
    /// Whether the kill timer was due, because the elector had not run in time.
    pub was_timer_due: bool,
}

/// Starts the elector (the child process that campaigns and runs the work) with the same command line, and
/// supervises it. Returns the elector's exit status once all its descendants have exited. Exits the program
/// if killing them is not permitted, with `breakdown_code` unless the elector has provided one. `stops` are the
/// signals that shut the elector down gracefully. Must be called before there is a second thread.
///
/// # Errors
///
/// The system refuses a process or a descriptor.
pub fn guard(stops: StopSignals<'_>, scope: Scope, breakdown_code: u8) -> io::Result<ElectorExit> {
    set_process_name(processes::GUARDIAN_NAME);
    if pid_offset::is_new_pid_namespace() {
        pid_offset::randomize_next_pid();
    }

    processes::become_subreaper()?;
    // An ignored SIGCHLD would discard the children's exit status. An ignored SIGTERM would stop neither this
    // process nor the command.
    processes::stop_ignoring_signal(Signal::SIGCHLD)?;
    processes::stop_ignoring_signal(Signal::SIGTERM)?;

    let mut supervisor = Supervisor::new()?.with_breakdown_code(breakdown_code);
    let (mut deadline, pipe) = DeadlineReceiver::new()?;
    let (mut stops, stops_pipe) = StopSignalForwarder::new(stops)?;
    let mut elector = role::elector_command(pipe.as_raw_fd(), stops_pipe.as_raw_fd());
    fcntl_setfd(&pipe, FdFlags::empty())?;
    fcntl_setfd(&stops_pipe, FdFlags::empty())?;
    // The child gets its own process group, so that Ctrl-C reaches only this process, which forwards it once.
    let elector = elector.process_group(0).spawn()?;
    drop((pipe, stops_pipe));

    if scope == Scope::CommandOfSet {
        supervisor = supervisor.for_set_command();
        // If closing fails, the parent sees end-of-file only when the guardian exits.
        let _ = take_stdin();
    }
    // Raise the priority after the spawn, so that the child does not inherit it. The child raises only its
    // critical threads.
    let _ = processes::raise_priority();

    let elector = pid_of(&elector);
    let forward = |received| stops.forward(received, elector);
    let ended = supervisor.wait_for_exit_with_deadline(elector, Some(&mut deadline), forward);
    let was_timer_due = deadline.has_expired();
    supervisor.kill_all_descendants(ended);

    tracing::debug!(
        code = ended.code,
        signal = ended.signal.map(Signal::as_str),
        "the elector has ended, and none of its descendants is left"
    );
    Ok(ElectorExit { status: ended, was_timer_due })
}

/// Sets up this process as the elector, which campaigns and runs the work. It gets SIGTERM if its parent, the
/// guardian, dies. `stops` are the signals for a graceful shutdown. The signals in `blocked` would terminate
/// the process, so they stay blocked until a thread handles them. Returns the sender for the kill deadline,
/// and the receiver of stop signals. Must be called before there is a second thread.
///
/// # Errors
///
/// The supervising parent process has already exited.
pub fn init_elector(
    guarded: Guarded,
    stops: &[Signal],
    blocked: &[Signal],
) -> io::Result<(DeadlineSender, StopSignalSource)> {
    set_process_name(c"quorate");
    prctl::set_pdeathsig(Signal::SIGTERM)?;
    if getppid() != guarded.guardian_pid {
        return Err(io::Error::other("the guardian is gone"));
    }
    GUARDIAN.get_or_init(|| guarded.guardian_pid);
    processes::become_subreaper()?;
    // The guardian had blocked all signals. Stop signals stay blocked, because their default action would end
    // the elector at once. SIGTTOU stays blocked, too: no terminal (`stty tostop`) may stop an elector that
    // logs to it from the background.
    stops.iter().chain(blocked).copied().chain([Signal::SIGTTOU]).collect::<SigSet>().thread_set_mask()?;
    let mut stops = StopSignalSource::new(stops)?;
    stops.inherit(guarded.stops);
    Ok((DeadlineSender::inherit(guarded.pipe), stops))
}

/// Whether this process is an elector whose guardian has died. The kernel gives it a new parent before it sends
/// SIGTERM.
#[must_use]
pub fn is_orphaned() -> bool {
    GUARDIAN.get().is_some_and(|guardian| *guardian != getppid())
}

/// Whether the supervising parent of this process is PID 1, as in most containers.
#[must_use]
pub fn is_process_one() -> bool {
    getppid() == Pid::from_raw(1)
}

/// Takes over standard input, so that no child inherits it, and leaves `/dev/null` in its place.
///
/// # Errors
///
/// The system has no descriptor left, or there is no `/dev/null`.
pub fn take_stdin() -> io::Result<OwnedFd> {
    let input = io::stdin().as_fd().try_clone_to_owned()?;
    dup2_stdin(File::open("/dev/null")?)?;
    Ok(input)
}

/// Takes over the writing end of an inherited pipe, so that no child inherits it. Opens it again through
/// `/proc`, because owning a raw descriptor needs unsafe code.
fn inherit_writer(descriptor: RawFd) -> io::Result<File> {
    let own = File::options().write(true).open(format!("/proc/self/fd/{descriptor}"));
    // Closing fails only if the descriptor does not exist.
    let _ = close(descriptor);
    own
}

/// Sets the name that `ps` shows.
pub fn set_process_name(name: &std::ffi::CStr) {
    // The name is only for display, so a failure does not matter.
    let _ = prctl::set_name(name);
}

fn pid_of(child: &std::process::Child) -> Pid {
    // PIDs are positive and below 2^22, so the conversion cannot fail.
    Pid::from_raw(i32::try_from(child.id()).unwrap_or(i32::MAX))
}
