//! Writes to standard output and standard error. A closed pipe is not an error.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// journald removes this prefix, and stores the line as a warning: see sd-daemon(3).
pub const JOURNAL_WARNING: &str = "<4>";

/// Whether systemd has connected standard error to the journal. The presence of `JOURNAL_STREAM` is not
/// enough, because a process with a redirected standard error also inherits the variable: see
/// systemd.exec(5).
#[must_use]
pub fn is_stderr_journald() -> bool {
    std::env::var("JOURNAL_STREAM").is_ok_and(|stream| {
        let stderr = io::stderr().as_fd().try_clone_to_owned().and_then(|own| File::from(own).metadata());
        stderr.is_ok_and(|stderr| stream == format!("{}:{}", stderr.dev(), stderr.ino()))
    })
}

/// Writes a text to standard output. Readers may close the pipe early, as in `quorate … | head`.
///
/// # Errors
///
/// Errors of the system, except for a closed pipe.
pub fn print(text: &str) -> io::Result<()> {
    print_to_reader(text).map(|_| ())
}

/// Whether standard output has a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StdoutReader {
    /// Standard output still has a reader, as far as this process can tell.
    Connected,
    /// The pipe is closed.
    Gone,
}

/// Like [`print()`], but also reports a closed pipe, so that a streaming command can stop.
///
/// # Errors
///
/// As [`print()`].
pub fn print_to_reader(text: &str) -> io::Result<StdoutReader> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(StdoutReader::Connected),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(StdoutReader::Gone),
        Err(error) => {
            Err(io::Error::new(error.kind(), format!("standard output cannot be written: {error}")))
        }
    }
}

/// Checks whether standard output still has a reader, without writing anything.
#[must_use]
pub fn reader() -> StdoutReader {
    let out = io::stdout();
    let mut poll_fds = [PollFd::new(out.as_fd(), PollFlags::empty())];
    match (poll(&mut poll_fds, PollTimeout::ZERO), poll_fds[0].revents()) {
        (Ok(1..), Some(reported)) if reported.contains(PollFlags::POLLERR) => StdoutReader::Gone,
        _ => StdoutReader::Connected,
    }
}

/// Writes an error to standard error, and prefixes each line with the program's name.
pub fn print_error(text: &str) {
    let priority = if is_stderr_journald() { JOURNAL_WARNING } else { "" };
    let lines = text.lines().flat_map(|line| [priority, "quorate: ", line, "\n"]).collect::<String>();
    // A single write keeps other processes' output from interleaving. A failure cannot be reported anywhere.
    let _ = io::stderr().write_all(lines.as_bytes());
}
