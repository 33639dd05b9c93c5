//! Shows for how much longer a reset watches the voters.

use std::io::{IsTerminal, Write};
use std::time::Duration;

/// A countdown that updates in place on a terminal, and is printed only once otherwise.
pub(super) struct Countdown {
    is_terminal: bool,
    is_printed: bool,
}

impl Countdown {
    pub(super) fn new() -> Self {
        Self { is_terminal: std::io::stderr().is_terminal(), is_printed: false }
    }

    pub(super) fn show(&mut self, left: Duration) {
        let mut err = std::io::stderr().lock();
        let seconds = left.as_millis().div_ceil(100);
        // A failure to write to standard error cannot be reported anywhere.
        let _ = if self.is_terminal {
            write!(err, "\rwatching that nothing changes: {}.{} s left \x1b[K", seconds / 10, seconds % 10)
        } else if self.is_printed {
            Ok(())
        } else {
            writeln!(err, "watching that nothing changes for {}.{} s", seconds / 10, seconds % 10)
        };
        self.is_printed = true;
    }

    pub(super) fn end(&self) {
        if self.is_terminal {
            // A failure to write to standard error cannot be reported anywhere.
            let _ = write!(std::io::stderr().lock(), "\r\x1b[K");
        }
    }
}
