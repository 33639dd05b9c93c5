//! Waits for a child, forwards signals to it, and reaps all other children.
//!
//! Signals are blocked and read from a descriptor, so that none is lost. For PID 1 of a namespace, the kernel
//! drops signals that are neither blocked nor handled. Children inherit the mask: each of Quorate's child
//! processes replaces it first.

use std::cell::Cell;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getppid};

use super::deadline::Deadline;
use super::last_resort::{LEASE_LOST, LastResort};
use super::stops::Received;
use crate::processes::{self, ProcessExit, Reaped};

/// The signals in these two lists are not forwarded. A fault concerns only the process that caused it. A
/// job-control signal would suspend a process that has to kill the work in time. The remaining signals mean
/// nothing to the work.
const NOT_HANDLED: [Signal; 9] = [
    Signal::SIGSEGV,
    Signal::SIGBUS,
    Signal::SIGFPE,
    Signal::SIGILL,
    Signal::SIGTRAP,
    Signal::SIGABRT,
    Signal::SIGSYS,
    Signal::SIGKILL,
    Signal::SIGSTOP,
];
const NOT_FORWARDED: [Signal; 6] =
    [Signal::SIGCHLD, Signal::SIGPIPE, Signal::SIGURG, Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU];
/// The time between two sweeps that kill descendants. A process that is forked during one sweep is found by
/// the next.
const SWEEP_PAUSE_MS: u16 = 5;

/// How many rounds of killing descendants run at the short interval. Processes that are left after this many
/// rounds are frozen, or in an uninterruptible wait.
const SWEEPS: u32 = 200;
/// The time between two rounds of killing descendants after the first [`SWEEPS`].
const LATER_PAUSE_MS: u16 = 100;

pub(super) struct Supervisor {
    signals: SignalFd,
    parent: Pid,
    sweeps: Cell<u32>,
    last_resort: LastResort,
}

impl Supervisor {
    /// Blocks signals, so that they wait to be forwarded. Signals that were ignored before (`nohup`) stay ignored.
    ///
    /// # Errors
    ///
    /// The system has no descriptor left.
    pub(super) fn begin() -> io::Result<Self> {
        let mut heard = SigSet::all();
        let deaf = Signal::iterator().filter(|&signal| processes::is_ignored(signal)).chain(NOT_HANDLED);
        deaf.for_each(|signal| heard.remove(signal));
        heard.add(Signal::SIGCHLD);
        heard.thread_set_mask()?;
        // The work must not inherit the descriptor.
        let signals = SignalFd::with_flags(&heard, SfdFlags::SFD_CLOEXEC)?;
        Ok(Self {
            signals,
            parent: getppid(),
            sweeps: Cell::default(),
            last_resort: LastResort::Exit(LEASE_LOST),
        })
    }

    /// Configures this process to supervise one command of an election set. If it may not kill the work, it then
    /// kills its parent instead of exiting.
    pub(super) fn in_set(self) -> Self {
        Self { last_resort: LastResort::KillParent(self.parent), ..self }
    }

    /// Forwards signals to the child until it has ended.
    pub(super) fn until_ended(&self, child: Pid) -> ProcessExit {
        self.until_ended_or(child, None, |received| {
            // Ignore errors, because the child may be exiting.
            let _ = kill(child, received.signal);
        })
    }

    /// Passes signals to `forward` until the child has ended. Once the deadline has passed, kills every descendant.
    pub(super) fn until_ended_or(
        &self,
        child: Pid,
        mut deadline: Option<&mut Deadline>,
        mut forward: impl FnMut(Received),
    ) -> ProcessExit {
        loop {
            let is_over = deadline.as_mut().is_some_and(|deadline| deadline.has_expired());
            match processes::reap() {
                Reaped::One(pid, ended) if pid == child => return ended,
                Reaped::Unnamed(ended) if kill(child, None).is_err() => return ended,
                Reaped::One(..) | Reaped::Unnamed(_) => {}
                // Impossible: the child is reaped only here.
                Reaped::NoneLeft => return ProcessExit::unknown(),
                Reaped::StillRunning if is_over => self.sweep(),
                Reaped::StillRunning => {
                    let others = deadline.as_deref().into_iter().flat_map(Deadline::descriptors);
                    if let Some(received) = self.next_to_forward(others) {
                        forward(received);
                    }
                }
            }
        }
    }

    /// Waits until no child is left. Kills nothing, and forwards nothing.
    pub(super) fn until_none_left(&self) {
        while processes::reap_all() {
            self.next(PollTimeout::NONE, None);
        }
    }

    /// Kills every descendant and waits until none is left. `elector` is the exit status of the supervised child.
    pub(super) fn end_all(mut self, elector: ProcessExit) {
        if let (LastResort::Exit(code), None) = (&mut self.last_resort, elector.signal) {
            *code = elector.code;
        }
        while processes::reap_all() {
            self.sweep();
        }
    }

    /// Kills every descendant that can be found, and waits for a moment. Terminates `exec` if permission to
    /// kill a descendant is denied.
    fn sweep(&self) {
        kill_own_namespace();
        let killed = processes::signal_descendants(Signal::SIGKILL).unwrap_or_default();
        if !killed.unkillable.is_empty() {
            self.last_resort.apply(&killed.unkillable);
        }
        let swept = self.sweeps.replace(self.sweeps.get().saturating_add(1));
        let pause_ms = if swept < SWEEPS { SWEEP_PAUSE_MS } else { LATER_PAUSE_MS };
        self.next(PollTimeout::from(pause_ms), None);
    }

    fn next_to_forward<'a>(&'a self, others: impl IntoIterator<Item = BorrowedFd<'a>>) -> Option<Received> {
        self.next(PollTimeout::NONE, others).filter(|heard| !NOT_FORWARDED.contains(&heard.signal))
    }

    /// Waits up to `limit` for the next signal. Returns `None` earlier if one of the other descriptors is
    /// readable.
    fn next<'a>(
        &'a self,
        limit: PollTimeout,
        others: impl IntoIterator<Item = BorrowedFd<'a>>,
    ) -> Option<Received> {
        let all = std::iter::once(self.signals.as_fd()).chain(others);
        let mut ready: Vec<_> = all.map(|descriptor| PollFd::new(descriptor, PollFlags::POLLIN)).collect();
        // An interruption counts as a timeout: the caller checks everything again.
        poll(&mut ready, limit).ok()?;
        if !ready.first()?.any()? {
            return None;
        }
        Received::new(&self.signals.read_signal().ok().flatten()?, self.parent)
    }
}

/// If this process is PID 1, kills all other processes with one system call, as its exit would. Under CPU
/// throttling, a search of `/proc` takes many time slices.
fn kill_own_namespace() {
    if Pid::this() == Pid::from_raw(1) {
        // The call fails if no other process is left, which is harmless.
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
    }
}
