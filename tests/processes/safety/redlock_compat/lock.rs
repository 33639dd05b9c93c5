//! A lock of another library, in a Python process of its own.

use std::io::Write;
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use quorate_testkit::candidate::Voters;
use quorate_testkit::process::Process;

/// Where scripts/tools.sh installs the Python packages.
const PACKAGES: &str = ".tools/python";
/// The key that other libraries must lock to exclude Quorate, and to be excluded by it.
const KEY: &str = "quorate:{orders}:lease";
/// Longer than three retries and the start of a Python on a busy machine.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub enum Kind {
    RedlockPy { voters: usize },
    RedisPy,
    Tutorial,
}

impl Kind {
    pub fn voters(self) -> usize {
        match self {
            Self::RedlockPy { voters } => voters,
            Self::RedisPy | Self::Tutorial => 1,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::RedlockPy { .. } => "redlock-py",
            Self::RedisPy => "redis-py",
            Self::Tutorial => "tutorial",
        }
    }
}

/// A process that takes and releases the lock. It is stopped when dropped.
pub struct Lock {
    _process: Process,
    orders: ChildStdin,
    responses: Receiver<String>,
}

impl Lock {
    pub fn of(kind: Kind, voters: &Voters) -> Self {
        let package = Path::new(env!("CARGO_MANIFEST_DIR"));
        let packages = package.join(PACKAGES);
        assert!(packages.join("redlock").exists(), "redlock-py is missing: run `make tools`");
        let child = Command::new("python3")
            .arg(package.join("tests/processes/safety/redlock_compat/locks.py"))
            .args([kind.name(), KEY])
            .args(voters.urls().into_iter().map(|(_, url)| url))
            .env("PYTHONPATH", packages)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut process = Process(child);
        let orders = process.stdin.take().unwrap();
        let responses = process.lines();
        let lock = Self { _process: process, orders, responses };
        assert_eq!(lock.responses.recv_timeout(WAIT_TIMEOUT).unwrap(), "ready");
        lock
    }

    pub fn take(&mut self, ttl: Option<Duration>) -> bool {
        let ttl = ttl.map_or_else(|| "none".to_owned(), |ttl| ttl.as_millis().to_string());
        self.order(&format!("lock {ttl}"))
    }

    pub fn release(&mut self) -> bool {
        self.order("unlock")
    }

    fn order(&mut self, order: &str) -> bool {
        writeln!(self.orders, "{order}").unwrap();
        match self.responses.recv_timeout(WAIT_TIMEOUT).unwrap().as_str() {
            "yes" => true,
            "no" => false,
            other => panic!("neither yes nor no: {other}"),
        }
    }
}
