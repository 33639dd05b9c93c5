//! The children of this process: starts them, reaps them, and knows when none is left.

use std::cell::RefCell;
use std::io::{self, PipeReader};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::rc::Rc;

use futures_util::future::OptionFuture;
use nix::errno::Errno;
use nix::sys::signal::killpg;
use nix::unistd::Pid;
use quorate_lifeline::Lifeline;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

use crate::processes::{self, ProcessExit, Reaped};

/// A child process, and a receiver for its exit status.
pub(super) struct Child {
    pub(super) pid: Pid,
    pub(super) ended: oneshot::Receiver<ProcessExit>,
}

/// The only place in this process that reaps children.
pub(super) struct Children {
    sigchld: Signal,
    starter: ChildStarter,
    /// The child that has created the command's PID namespace, and a pipe that may deliver the command's exit
    /// code before that child exits.
    namespace_keeper: Option<(Pid, pipe::Receiver)>,
}

/// Starts child processes. Usable only on the thread that owns the [`Children`] which reaps them.
#[derive(Clone, Default)]
pub(super) struct ChildStarter(Rc<RefCell<Started>>);

#[derive(Default)]
struct Started {
    exit_waiters: Vec<(Pid, oneshot::Sender<ProcessExit>)>,
    /// One for each child's process group, which may outlast the child.
    lifelines: Vec<(Pid, Lifeline)>,
}

impl ChildStarter {
    /// Starts a child in a process group of its own. The kernel kills that group when this process ends.
    ///
    /// # Errors
    ///
    /// The system cannot start the process.
    pub(super) fn start(&self, mut command: Command) -> io::Result<Child> {
        let Started { exit_waiters, lifelines } = &mut *self.0.borrow_mut();
        lifelines.retain(|&(group, _)| killpg(group, None) != Err(Errno::ESRCH));
        let lifeline = Lifeline::new()?;
        // No `wait` is needed here, because `Children::reap` reaps every child of this process.
        let mut started = command.process_group(0).spawn()?;
        let pid = Pid::from_raw(i32::try_from(started.id()).unwrap_or(i32::MAX));
        // The caller takes an error to mean that nothing runs.
        lifeline.attach(pid).inspect_err(|_| drop(started.kill()))?;
        lifelines.push((pid, lifeline));
        let (sender, ended) = oneshot::channel();
        exit_waiters.push((pid, sender));
        Ok(Child { pid, ended })
    }
}

impl Children {
    /// Starts to listen for SIGCHLD. Must be called within a tokio runtime.
    ///
    /// # Errors
    ///
    /// The system refuses a handler for SIGCHLD.
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self {
            sigchld: signal(SignalKind::child())?,
            starter: ChildStarter::default(),
            namespace_keeper: None,
        })
    }

    pub(super) fn starter(&self) -> ChildStarter {
        self.starter.clone()
    }

    /// Starts the child that creates the command's PID namespace. The child counts as ended as soon as an
    /// exit code comes through the pipe.
    ///
    /// # Errors
    ///
    /// The system cannot start the process.
    pub(super) fn start_namespace_keeper(
        &mut self,
        command: Command,
        exit_code: PipeReader,
    ) -> io::Result<Child> {
        let exit_code = pipe::Receiver::from_owned_fd(exit_code.into())?;
        let child = self.starter().start(command)?;
        self.namespace_keeper = Some((child.pid, exit_code));
        Ok(child)
    }

    /// The process groups of the started children that have not ended. Once the command has ended, these are
    /// the groups of its checks, probes and hooks.
    pub(super) fn running_groups(&self) -> Vec<Pid> {
        self.starter.0.borrow().exit_waiters.iter().map(|(pid, _)| *pid).collect()
    }

    /// Reaps all children that have ended. Returns whether any is left.
    pub(super) fn reap(&self) -> bool {
        loop {
            match processes::reap() {
                Reaped::Exited(pid, ended) => self.notify(ended, |awaited| awaited == pid),
                Reaped::UnknownPid(ended) => {
                    self.notify(ended, processes::is_gone);
                }
                Reaped::StillRunning => return true,
                Reaped::NoChildren => return false,
            }
        }
    }

    fn notify(&self, ended: ProcessExit, matches_pid: impl Fn(Pid) -> bool) {
        for (_, waiting) in
            self.starter.0.borrow_mut().exit_waiters.extract_if(.., |(pid, _)| matches_pid(*pid))
        {
            // The caller may have stopped waiting for this child.
            let _ = waiting.send(ended);
        }
    }

    /// Completes when a child may have ended. Cancel-safe.
    pub(super) async fn changed(&mut self) {
        let exit_code = OptionFuture::from(self.namespace_keeper.as_mut().map(|(_, pipe)| pipe.read_u8()));
        tokio::select! {
            _ = self.sigchld.recv() => {}
            Some(read) = exit_code => if let (Some((keeper, _)), Ok(code)) = (self.namespace_keeper.take(), read) {
                self.notify(ProcessExit { code, signal: None }, |awaited| awaited == keeper);
            },
        }
    }
}
