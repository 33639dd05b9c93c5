//! One of several commands that a process runs, each for an election of its own.
//!
//! The process that takes part in the elections runs its own command line again for each election that it leads. This
//! child has a guardian, an elector and a command, with all their protections, but its elector does not campaign: it
//! learns about the lease through an inherited pipe. When the guardian has ended, no process of the command is left.
//! If the pipe is closed before that, the command has ended, and processes that it left behind do not exit.

use std::env;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, PipeReader};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;

use nix::fcntl::OFlag;
use nix::unistd::close;
use rustix::io::{FdFlags, fcntl_setfd};

use super::role::{ELECTOR, this_program};

const LED: &str = "__led";

/// The lease of an election that the parent process leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParentLease {
    /// The name of the election.
    pub election: String,
    pipe: RawFd,
}

impl ParentLease {
    /// Takes it off a command line whose first word is the program's name.
    pub fn take(line: &mut Vec<OsString>) -> Option<Self> {
        let [_, name, pipe, election, ..] = &line[..] else { return None };
        let led = Self { election: election.to_str()?.to_owned(), pipe: pipe.to_str()?.parse().ok()? };
        if name != LED {
            return None;
        }
        line.drain(1..4);
        Some(led)
    }

    /// Takes over the inherited pipe, so that no child inherits it. Must be called before there is a second thread.
    ///
    /// # Errors
    ///
    /// There is no `/proc`.
    pub fn open(&self) -> io::Result<File> {
        let path = format!("/proc/self/fd/{}", self.pipe);
        // Otherwise this would block if the parent is gone.
        let pipe = File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path);
        self.close();
        pipe
    }

    /// Closes the inherited descriptor. Must be called at most once.
    pub(super) fn close(&self) {
        // Fails only if the descriptor does not exist.
        let _ = close(self.pipe);
    }
}

/// The command line of this process, to be run for one of the elections that it leads. Only this child inherits the
/// pipe if the caller starts one at a time, and then drops its own end.
///
/// # Errors
///
/// The system refuses to make the pipe inheritable.
pub fn led_command(election: &str, pipe: &PipeReader) -> io::Result<Command> {
    fcntl_setfd(pipe, FdFlags::empty())?;
    let own: Vec<_> = env::args_os().skip(1).collect();
    // An elector's command line begins with four words from its guardian.
    let skipped = if own.first().is_some_and(|word| word == ELECTOR) { 4 } else { 0 };
    let mut command = this_program();
    command.arg(LED).arg(pipe.as_raw_fd().to_string()).arg(election).args(&own[skipped..]);
    Ok(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_election_that_the_parent_leads_is_taken_off_the_command_line() {
        let line = |words: &[&str]| words.iter().map(OsString::from).collect::<Vec<_>>();
        let mut led = line(&["quorate", "__led", "7", "shard-3", "exec", "--", "true"]);
        assert_eq!(
            ParentLease::take(&mut led),
            Some(ParentLease { election: "shard-3".to_owned(), pipe: 7 })
        );
        assert_eq!(led, line(&["quorate", "exec", "--", "true"]));
        for words in [&["quorate", "exec", "7", "shard-3"][..], &["quorate"], &["quorate", "__led", "x", "y"]]
        {
            let mut alone = line(words);
            assert_eq!((ParentLease::take(&mut alone), alone), (None, line(words)));
        }
    }
}
