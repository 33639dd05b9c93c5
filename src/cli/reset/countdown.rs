//! Shows for how much longer a reset watches the voters.

use std::io::{IsTerminal, Write};
use std::time::Duration;

/// A line that counts down on a terminal, and one line elsewhere.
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
        // If it fails, there is no other place to report it.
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
            // As above.
            let _ = write!(std::io::stderr().lock(), "\r\x1b[K");
        }
    }
}
