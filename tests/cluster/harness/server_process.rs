//! Programs that serve HTTP on a port of the kernel's choice, such as `kubectl proxy`.

use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::Receiver;

use quorate_testkit::process::Process;

use super::kubernetes::TEST_TIMEOUT;

/// A program, and the loopback address that it has printed.
pub struct ServerProcess {
    pub address: String,
    _process: Process,
    /// Keeps its output open. The mutex lets threads share this value.
    _lines: Mutex<Receiver<String>>,
}

impl ServerProcess {
    pub fn start(command: &mut Command) -> Self {
        let mut process = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        let lines = process.lines();
        let address = loop {
            let line = lines.recv_timeout(TEST_TIMEOUT).unwrap();
            let found =
                line.split([' ', '=']).find(|word| word.starts_with("127.0.0.1:") && !word.ends_with(":0"));
            if let Some(address) = found {
                break address.to_owned();
            }
        };
        Self { address, _process: process, _lines: Mutex::new(lines) }
    }

    pub fn get(&self, path: &str) -> Option<String> {
        self.get_as("text/html", path)
    }

    pub fn get_as(&self, media_type: &str, path: &str) -> Option<String> {
        let request = ureq::get(format!("http://{}{path}", self.address)).header("Accept", media_type);
        request.call().ok()?.body_mut().read_to_string().ok()
    }
}
