//! Lets the kernel kill a process group when this process ends, even by SIGKILL. A parent-death signal
//! reaches only the direct child.
//!
//! When one end of a pipe is closed, the kernel signals the owner of the other end, if that end has `O_ASYNC`
//! (`fcntl(2)`, `pipe(7)`). This process keeps both ends, and the group owns both, so it does not matter which
//! is closed first. The group inherits no descriptor that it could close or count.
//!
//! This crate has Quorate's only unsafe code, because neither nix nor rustix wraps `F_SETOWN` and `F_SETSIG`.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::libc::{self, c_int};
use nix::unistd::Pid;

/// From `asm-generic/fcntl.h`. The crate libc lacks it for glibc.
const F_SETSIG: c_int = 10;

/// Kills the attached process group when it is dropped, or when this process ends.
#[derive(Debug)]
pub struct Lifeline([OwnedFd; 2]);

impl Lifeline {
    /// Creates a lifeline that has no group yet.
    ///
    /// # Errors
    ///
    /// The system has no descriptor left.
    pub fn new() -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        Ok(Self([reader.into(), writer.into()]))
    }

    /// Attaches a process group. A later group that reuses its ID is not affected.
    ///
    /// # Errors
    ///
    /// There is no such group.
    #[expect(unsafe_code, reason = "no safe wrapper exists")]
    pub fn attach(&self, group: Pid) -> io::Result<()> {
        let settings =
            [(libc::F_SETOWN, -group.as_raw()), (F_SETSIG, libc::SIGKILL), (libc::F_SETFL, libc::O_ASYNC)];
        for end in &self.0 {
            for (command, value) in settings {
                // SAFETY: `self` owns the descriptor, and each command takes an integer and touches no memory.
                Errno::result(unsafe { libc::fcntl(end.as_raw_fd(), command, value) })?;
            }
        }
        Ok(())
    }
}
