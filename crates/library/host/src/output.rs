//! Standard output and standard error. It is not an error if their reader has gone.

use std::io::{self, Write};
use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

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
pub enum Reader {
    /// There is one, as far as is known.
    There,
    /// The pipe is closed.
    Gone,
}

/// As [`print()`], for commands that write until there is no reader.
///
/// # Errors
///
/// As [`print()`].
pub fn print_to_reader(text: &str) -> io::Result<Reader> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(Reader::There),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(Reader::Gone),
        Err(error) => {
            Err(io::Error::new(error.kind(), format!("standard output cannot be written: {error}")))
        }
    }
}

/// For commands that have nothing to write now: finds out whether the reader has gone.
#[must_use]
pub fn reader() -> Reader {
    let out = io::stdout();
    let mut asked = [PollFd::new(out.as_fd(), PollFlags::empty())];
    match (poll(&mut asked, PollTimeout::ZERO), asked[0].revents()) {
        (Ok(1..), Some(reported)) if reported.contains(PollFlags::POLLERR) => Reader::Gone,
        _ => Reader::There,
    }
}

/// Writes an error to standard error, each of its lines with the program's name.
pub fn print_error(text: &str) {
    let lines = text.lines().flat_map(|line| ["quorate: ", line, "\n"]).collect::<String>();
    // In one piece, so that no other process writes in between. If it fails, there is no other place to report it.
    let _ = io::stderr().write_all(lines.as_bytes());
}
