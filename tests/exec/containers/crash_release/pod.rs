//! Pods whose containers are PID namespaces.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{Agent, CONTAINER, Launch, children, eventually, log_lines};
use tempfile::TempDir;

use crate::harness::{ExecFixture, PROCESS_GROUP, isolation_modes, send_signal};

pub const RELEASING: &str = "the previous container was killed while it led: releasing its lease";
pub const COSTS_TTL: &str = "if this container is killed while it leads";

/// Appends the term to the file `acts`, from a child that only the guardian or the container's end kills.
const WORK: &str = "(while :; do echo $QUORATE_TERM >> acts; sleep 0.05; done) & wait";

/// `None` if this machine allows no PID namespaces.
pub fn fixture(ttl: Duration) -> Option<ExecFixture> {
    (isolation_modes().len() == 2).then(|| ExecFixture::new(ttl))
}

/// A name, and a state directory that outlives its containers.
pub struct Pod<'a> {
    fixture: &'a ExecFixture,
    name: String,
    directory: TempDir,
}

impl<'a> Pod<'a> {
    pub fn new(fixture: &'a ExecFixture, name: &str) -> Self {
        Self::below(Path::new("/dev/shm"), fixture, name)
    }

    pub fn below(parent: &Path, fixture: &'a ExecFixture, name: &str) -> Self {
        Self { fixture, name: name.to_owned(), directory: tempfile::tempdir_in(parent).unwrap() }
    }

    /// Another pod with a copy of this one's directory.
    pub fn copy(&self, name: &str) -> Self {
        let copy = Self::new(self.fixture, name);
        fs::write(copy.note_path(), self.note()).unwrap();
        copy
    }

    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub fn note_path(&self) -> PathBuf {
        self.directory().join("ballot-orders")
    }

    pub fn note(&self) -> String {
        fs::read_to_string(self.note_path()).unwrap_or_default()
    }

    pub fn wait_for_renewal(&self) {
        let before = self.note();
        eventually("the leader notes its ballot", || self.note() != before);
    }

    /// `exec` with this pod's directory, outside of any container.
    pub fn launch_on_host(&self, options: &[&str]) -> Launch {
        let state_dir = format!("--state-dir={}", self.directory().display());
        let options = [&[state_dir.as_str()], &PROCESS_GROUP[..], options].concat();
        let status_file = self.fixture.file(&format!("status.{}", self.name));
        self.fixture
            .launch(&self.name, &options, WORK)
            .without("--status-file")
            .without(&status_file)
            .environment("QUORATE_TIMING_RENEW_INTERVAL", "500ms")
            .environment("QUORATE_TIMING_OBSERVE_INTERVAL", "250ms")
    }

    pub fn launch(&self, options: &[&str]) -> Launch {
        self.launch_on_host(options).wrapped_in("unshare", &CONTAINER)
    }

    /// A container whose process 1 runs a line of shell before it becomes `exec`.
    pub fn launch_after(&self, preparation: &str, options: &[&str]) -> Launch {
        let line = format!("{preparation} && exec \"$@\"");
        self.launch_on_host(options).wrapped_in("sh", &["-c", &line, "sh"]).wrapped_in("unshare", &CONTAINER)
    }

    pub fn start(&self, options: &[&str]) -> Agent {
        self.launch(options).start()
    }

    /// Starts a container, and waits until it works and holds all voters.
    pub fn start_leader(&self, options: &[&str]) -> Agent {
        let leader = self.start(options);
        wait_for_work(self.fixture);
        leader
    }
}

pub fn wait_for_work(fixture: &ExecFixture) {
    fixture.wait_for_file("acts");
    eventually("all voters are held", || fixture.voters_held() == 3);
}

pub fn process_one(container: &Agent) -> Pid {
    children(container.pid())[0]
}

/// Stops a container as the kubelet does.
pub fn stop(container: Agent) {
    send_signal(process_one(&container), Signal::SIGTERM);
    container.wait_for_exit();
}

/// Asserts that the log says once why a crash will cost the TTL.
pub fn assert_says_once(log: &str, cause: &str) {
    let lines = log_lines(log, COSTS_TTL);
    assert!(lines.len() == 1 && lines[0]["cause"].as_str().unwrap().contains(cause), "{cause}: {lines:?}");
}
