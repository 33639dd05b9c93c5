//! The scripts that a contributor relies on: what CI may skip, and what is said about a missing tool.
#![expect(clippy::unwrap_used, reason = "a test ends where a value is not what it must be")]

mod builds;
mod ci;
mod failures;
mod tiers;
mod tools;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::process::stdout_of;
use tempfile::TempDir;

/// A folder with some files of this repository, and a cache of its own next to it.
struct Checkout(TempDir);

impl Checkout {
    fn with(files: &[&str]) -> Self {
        let checkout = Self(tempfile::tempdir().unwrap());
        fs::create_dir(checkout.path("")).unwrap();
        let mut copy = Command::new("cp");
        stdout_of(
            copy.current_dir(env!("CARGO_MANIFEST_DIR")).arg("--parents").args(files).arg(checkout.path("")),
        );
        checkout
    }

    fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.0.path().join("checkout").join(file)
    }

    fn shell(&self, line: &str) -> Command {
        let mut shell = Command::new("bash");
        shell.args(["-ec", line]).current_dir(self.path(""));
        shell.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", self.0.path());
        shell
    }

    fn run(&self, line: &str) -> String {
        stdout_of(&mut self.shell(line))
    }
}
