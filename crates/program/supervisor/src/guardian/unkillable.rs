//! Exits `exec` if it has no permission to kill its work, because the work has switched to another user, or if
//! `/proc` does not show the work.
//!
//! Waiting would never end such work, and exiting usually does. The kernel kills a PID namespace together
//! with its process 1. A container runtime or systemd kills the remaining processes of a container or a
//! service when its main process has exited.
//!
//! Promise: the lease is not released, because nothing here proves that the work has ended.

use std::io;
use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getppid};

/// The advice that is logged when `exec` has no permission to signal its work.
pub(crate) const KILL_PERMISSION_REMEDY: &str = "run exec as root with the capability KILL (in a pod: securityContext.capabilities.add), and \
    change the user inside the command; write `sudo quorate exec`, not `quorate exec -- sudo`";

/// The advice that is logged when `exec` cannot find all processes of its work.
pub(crate) const HIDDEN_PROCESS_REMEDY: &str = "let exec read all of its descendants in /proc: mount the /proc of its own PID namespace, without hidepid";

/// How a guardian (a supervising parent process) terminates `exec` when it has no permission to kill the
/// work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnkillableProcessAction {
    /// Exit with this code. Used by the outermost process of `exec`.
    Exit(u8),
    /// Kill the parent, which runs a set of elections, so that the outermost process of `exec` inherits the
    /// work. Used by the supervisor of one election's command: if it exited instead, the parent would assume
    /// that the work has ended.
    KillParent(Pid),
}

impl UnkillableProcessAction {
    /// Terminates `exec`. `processes` lists the processes that the guardian has no permission to kill, and is
    /// empty if it cannot find them.
    pub(super) fn apply(self, processes: &[Pid]) {
        match self {
            Self::Exit(code) => {
                let can_log = can_log_without_waiting();
                if can_log && processes.is_empty() {
                    tracing::error!(
                        remedy = HIDDEN_PROCESS_REMEDY,
                        "processes of the command cannot be found: exiting, which ends them in a container or a system \
                        service with KillMode=mixed. Anywhere else, kill them now"
                    );
                } else if can_log {
                    tracing::error!(
                        processes = processes.len(),
                        first_pid = processes.first().map(|pid| pid.as_raw()),
                        remedy = KILL_PERMISSION_REMEDY,
                        "no permission to kill processes of the command that run as another user: exiting, which \
                        ends them in a container or a system service with KillMode=mixed. Anywhere else, kill them now"
                    );
                }
                exit(code)
            }
            // Ignore errors, because the parent may be exiting.
            Self::KillParent(parent) if getppid() == parent => drop(kill(parent, Signal::SIGKILL)),
            Self::KillParent(_) => {}
        }
    }
}

/// Ends this process at once. Its supervising parent, if there is one, then finds the work, and applies its
/// [`UnkillableProcessAction`].
pub(crate) fn exit(code: u8) -> ! {
    std::process::exit(code.into())
}

/// Whether stderr is writable without blocking. A full log pipe must not delay the exit that stops the work.
fn can_log_without_waiting() -> bool {
    let stderr = io::stderr();
    poll(&mut [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)], PollTimeout::ZERO) == Ok(1)
}
