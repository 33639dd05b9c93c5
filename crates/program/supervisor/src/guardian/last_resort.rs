//! Ends `exec` if it may not kill its work, which has changed to another user.
//!
//! Waiting would never end such work, and exiting usually does. The kernel kills a PID namespace together with its process
//! 1. A container runtime or systemd kills what is left of a container or a service when its main process has exited.
//!
//! Promise: the lease is not released, because nothing here proves that the work has ended.

use std::io;
use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getppid};

/// The exit code of `exec` after it has lost its lease.
pub(crate) const LEASE_LOST: u8 = 75;

/// What lets `exec` signal work of another user.
pub(crate) const REMEDY: &str = "run exec as root with the capability KILL (in a pod: securityContext.capabilities.add), and \
    change the user inside the command; write `sudo quorate exec`, not `quorate exec -- sudo`";

/// How a guardian ends `exec`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastResort {
    /// It is the first process of `exec`, and exits with this code.
    Exit(u8),
    /// It guards one command of a set, whose elector would take its exit for the end of the work. So it kills that elector,
    /// which leaves the work to the first guardian.
    KillParent(Pid),
}

impl LastResort {
    /// `processes` are those that may not be killed.
    pub(super) fn apply(self, processes: &[Pid]) {
        match self {
            Self::Exit(code) => {
                if can_log_without_waiting() {
                    tracing::error!(
                        processes = processes.len(),
                        first_pid = processes.first().map(|pid| pid.as_raw()),
                        remedy = REMEDY,
                        "no permission to kill processes of the command that run as another user: exiting, which \
                        ends them in a container or a system service with KillMode=mixed. Anywhere else, kill them now"
                    );
                }
                exit(code)
            }
            // The parent may be ending.
            Self::KillParent(parent) if getppid() == parent => drop(kill(parent, Signal::SIGKILL)),
            Self::KillParent(_) => {}
        }
    }
}

/// Ends this process at once. The guardian of an elector then finds the work, and applies its [`LastResort`].
pub(crate) fn exit(code: u8) -> ! {
    std::process::exit(code.into())
}

/// A log that nobody reads must not keep the work running.
fn can_log_without_waiting() -> bool {
    let stderr = io::stderr();
    poll(&mut [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)], PollTimeout::ZERO) == Ok(1)
}
