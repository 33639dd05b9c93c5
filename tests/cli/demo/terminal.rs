//! A program in a pseudo terminal, and what a person would see there.

use std::io::{Read, Write};
use std::num::NonZeroU16;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use portable_pty::{Child, CommandBuilder, ExitStatus, MasterPty, PtySize, native_pty_system};

/// An election takes three seconds, a start less than one; on a busy machine all of it takes longer.
pub const WAIT_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub struct Terminal {
    master: Box<dyn MasterPty + Send>,
    keys: Box<dyn Write + Send>,
    pub child: Box<dyn Child + Send + Sync>,
    screen: Arc<Mutex<vt100::Parser>>,
    /// The terminal's initial modes.
    modes: String,
}

impl Terminal {
    /// Runs the demo in a terminal of this size, with its files below a directory.
    pub fn run(columns: u16, rows: u16, directory: &Path) -> Self {
        let pair = native_pty_system().openpty(size(columns, rows)).unwrap();
        let modes = modes(pair.master.as_ref());
        let child = pair.slave.spawn_command(demo(directory)).unwrap();
        let screen = Arc::new(Mutex::new(vt100::Parser::new(cells(rows), cells(columns), 0)));
        let mut output = pair.master.try_clone_reader().unwrap();
        let seen = Arc::clone(&screen);
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            // The end of a pseudo terminal is an error on Linux.
            while let Ok(count @ 1..) = output.read(&mut bytes) {
                seen.lock().unwrap().process(&bytes[..count]);
            }
        });
        let keys = pair.master.take_writer().unwrap();
        Self { master: pair.master, keys, child, screen, modes }
    }

    pub fn press(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    pub fn resize(&mut self, columns: u16, rows: u16) {
        self.screen.lock().unwrap().screen_mut().set_size(cells(rows), cells(columns));
        self.master.resize(size(columns, rows)).unwrap();
    }

    pub fn screen_text(&self) -> String {
        self.screen.lock().unwrap().screen().contents()
    }

    /// Waits until `found` returns a value for the screen's text.
    pub fn wait_until<T>(&mut self, what: &str, found: impl Fn(&str) -> Option<T>) -> T {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let seen = self.screen_text();
            if let Some(found) = found(&seen) {
                return found;
            }
            let ended = self.child.try_wait().unwrap();
            assert!(ended.is_none(), "it ended ({ended:?}) before {what}:\n{seen}");
            assert!(Instant::now() < deadline, "no {what} within {WAIT_TIMEOUT:?}:\n{seen}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    pub fn wait_for_text(&mut self, what: &str) {
        self.wait_until(what, |seen| seen.contains(what).then_some(()));
    }

    /// Waits for text that the program wrote before it exited.
    pub fn wait_for_final_text(&self, what: &str) {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while !self.screen_text().contains(what) {
            assert!(Instant::now() < deadline, "no {what:?} in:\n{}", self.screen_text());
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Waits until the program has exited and restored the screen.
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            assert!(Instant::now() < deadline, "it does not end:\n{}", self.screen_text());
            std::thread::sleep(POLL_INTERVAL);
        };
        while self.screen.lock().unwrap().screen().alternate_screen() {
            assert!(Instant::now() < deadline, "the alternate screen is left behind");
            std::thread::sleep(POLL_INTERVAL);
        }
        status
    }

    /// Whether lines, echo and cursor are as they were, once its last output has been read.
    pub fn is_restored(&self) -> bool {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let is_hidden = || self.screen.lock().unwrap().screen().hide_cursor();
        while is_hidden() && Instant::now() < deadline {
            std::thread::sleep(POLL_INTERVAL);
        }
        !is_hidden() && modes(self.master.as_ref()) == self.modes
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs the demo until it waits for a key, then closes its terminal as one closes a window.
pub fn run_and_close(directory: &Path) -> Box<dyn Child + Send + Sync> {
    let pair = native_pty_system().openpty(size(80, 24)).unwrap();
    let child = pair.slave.spawn_command(demo(directory)).unwrap();
    drop(pair.slave);
    let mut output = pair.master.try_clone_reader().unwrap();
    let mut screen = vt100::Parser::new(cells(24), cells(80), 0);
    let mut bytes = [0; 4096];
    while !screen.screen().contents().contains("Any key begins") {
        let Ok(count @ 1..) = output.read(&mut bytes) else {
            panic!("it ended too early:\n{}", screen.screen().contents());
        };
        screen.process(&bytes[..count]);
    }
    child
}

fn demo(directory: &Path) -> CommandBuilder {
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_quorate"));
    command.arg("demo");
    command.env("TMPDIR", directory);
    command.env("TERM", "xterm-256color");
    command
}

fn size(cols: u16, rows: u16) -> PtySize {
    PtySize { rows, cols, pixel_width: 0, pixel_height: 0 }
}

fn cells(count: u16) -> NonZeroU16 {
    NonZeroU16::new(count).unwrap()
}

fn modes(master: &dyn MasterPty) -> String {
    format!("{:?}", master.get_termios().unwrap())
}
