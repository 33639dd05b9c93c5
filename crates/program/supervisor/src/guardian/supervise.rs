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

use super::deadline::DeadlineReceiver;
use super::stop_signals::ReceivedSignal;
use super::unkillable::UnkillableProcessAction;
use crate::processes::{self, ProcessExit, Reaped};

/// The signals in these two lists are not forwarded. A fault concerns only the process that caused it. A
/// job-control signal would suspend a process that has to kill the work in time. The remaining signals mean
/// nothing to the work.
const UNHANDLED_SIGNALS: [Signal; 9] = [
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
const UNFORWARDED_SIGNALS: [Signal; 6] =
    [Signal::SIGCHLD, Signal::SIGPIPE, Signal::SIGURG, Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU];
/// The time between two sweeps that kill descendants. A process that is forked during one sweep is found by
/// the next.
const KILL_RETRY_INTERVAL_MS: u16 = 5;

/// How many rounds of killing descendants run at the short interval. Processes that are left after this many
/// rounds are frozen, or in an uninterruptible wait.
const FAST_KILL_ROUNDS: u32 = 200;
/// The time between two rounds of killing descendants after the first [`FAST_KILL_ROUNDS`].
const SLOW_KILL_RETRY_INTERVAL_MS: u16 = 100;
/// How many rounds in a row may miss a descendant that `/proc` does not show. They take 0.1 s, in which killed
/// processes exit, and leave most of the default fence margin to whatever ends the container or the service.
const MAX_BLIND_KILL_ROUNDS: u32 = 20;

pub(super) struct Supervisor {
    signals: SignalFd,
    parent: Pid,
    kill_rounds: Cell<u32>,
    /// How many rounds in a row may have missed a descendant.
    blind_rounds: Cell<u32>,
    last_resort: UnkillableProcessAction,
}

impl Supervisor {
    /// Blocks signals, so that they wait to be forwarded. Signals that were ignored before (`nohup`) stay
    /// ignored.
    ///
    /// # Errors
    ///
    /// The system has no descriptor left.
    pub(super) fn new() -> io::Result<Self> {
        let mut handled = SigSet::all();
        let unhandled = processes::ignored_signals().chain(UNHANDLED_SIGNALS);
        unhandled.for_each(|signal| handled.remove(signal));
        handled.add(Signal::SIGCHLD);
        handled.thread_set_mask()?;
        // The work must not inherit the descriptor.
        let signals = SignalFd::with_flags(&handled, SfdFlags::SFD_CLOEXEC)?;
        Ok(Self {
            signals,
            parent: getppid(),
            kill_rounds: Cell::default(),
            blind_rounds: Cell::default(),
            last_resort: UnkillableProcessAction::Exit(super::code::WRAPPER_FAILED),
        })
    }

    /// Sets the exit code for the case that this process cannot kill the work.
    pub(super) fn with_breakdown_code(self, code: u8) -> Self {
        Self { last_resort: UnkillableProcessAction::Exit(code), ..self }
    }

    /// Configures this process to supervise one command of an election set. If it may not kill the work, it
    /// then kills its parent instead of exiting.
    pub(super) fn for_set_command(self) -> Self {
        Self { last_resort: UnkillableProcessAction::KillParent(self.parent), ..self }
    }

    /// Forwards signals to the child until it has ended.
    pub(super) fn wait_for_exit(&self, child: Pid) -> ProcessExit {
        self.wait_for_exit_with_deadline(child, None, |received| {
            // Ignore errors, because the child may be exiting.
            let _ = kill(child, received.signal);
        })
    }

    /// Passes signals to `forward` until the child has ended. Once the deadline has passed, kills every
    /// descendant.
    pub(super) fn wait_for_exit_with_deadline(
        &self,
        child: Pid,
        mut deadline: Option<&mut DeadlineReceiver>,
        mut forward: impl FnMut(ReceivedSignal),
    ) -> ProcessExit {
        loop {
            let has_expired = deadline.as_mut().is_some_and(|deadline| deadline.has_expired());
            match processes::reap() {
                Reaped::Exited(pid, ended) if pid == child => return ended,
                Reaped::UnknownPid(ended) if processes::is_gone(child) => return ended,
                Reaped::Exited(..) | Reaped::UnknownPid(_) => {}
                // Impossible: the child is reaped only here.
                Reaped::NoChildren => return ProcessExit::unknown(),
                Reaped::StillRunning if has_expired => self.kill_descendants_once(),
                Reaped::StillRunning => {
                    let others = deadline.as_deref().into_iter().flat_map(DeadlineReceiver::descriptors);
                    if let Some(received) = self.next_to_forward(others) {
                        forward(received);
                    }
                }
            }
        }
    }

    /// Waits until no child is left. Kills nothing, and forwards nothing.
    pub(super) fn wait_for_all_children(&self) {
        while processes::reap_all() {
            self.next_signal(PollTimeout::NONE, None);
        }
    }

    /// Kills every descendant and waits until none is left. `elector` is the exit status of the supervised
    /// child.
    pub(super) fn kill_all_descendants(mut self, elector: ProcessExit) {
        if let (UnkillableProcessAction::Exit(code), None) = (&mut self.last_resort, elector.signal) {
            *code = elector.code;
        }
        while processes::reap_all() {
            self.kill_descendants_once();
        }
    }

    /// Kills every descendant that can be found, and waits for a moment. Terminates `exec` if permission to
    /// kill a descendant is denied, or if descendants remain that cannot be found.
    fn kill_descendants_once(&self) {
        kill_own_namespace();
        let killed = processes::signal_descendants(Signal::SIGKILL);
        let blind_rounds =
            if killed.may_have_missed_some { self.blind_rounds.get().saturating_add(1) } else { 0 };
        self.blind_rounds.set(blind_rounds);
        if !killed.unkillable.is_empty() || blind_rounds > MAX_BLIND_KILL_ROUNDS {
            self.last_resort.apply(&killed.unkillable);
        }
        let rounds = self.kill_rounds.replace(self.kill_rounds.get().saturating_add(1));
        let pause_ms =
            if rounds < FAST_KILL_ROUNDS { KILL_RETRY_INTERVAL_MS } else { SLOW_KILL_RETRY_INTERVAL_MS };
        self.next_signal(PollTimeout::from(pause_ms), None);
    }

    fn next_to_forward<'a>(
        &'a self,
        others: impl IntoIterator<Item = BorrowedFd<'a>>,
    ) -> Option<ReceivedSignal> {
        self.next_signal(PollTimeout::NONE, others)
            .filter(|received| !UNFORWARDED_SIGNALS.contains(&received.signal))
    }

    /// Waits up to `timeout` for the next signal. Returns `None` earlier if one of the other descriptors is
    /// readable.
    fn next_signal<'a>(
        &'a self,
        timeout: PollTimeout,
        others: impl IntoIterator<Item = BorrowedFd<'a>>,
    ) -> Option<ReceivedSignal> {
        let all = std::iter::once(self.signals.as_fd()).chain(others);
        let mut ready: Vec<_> = all.map(|descriptor| PollFd::new(descriptor, PollFlags::POLLIN)).collect();
        // An interruption counts as a timeout: the caller checks everything again.
        poll(&mut ready, timeout).ok()?;
        if !ready.first()?.any()? {
            return None;
        }
        ReceivedSignal::new(&self.signals.read_signal().ok().flatten()?, self.parent)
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
