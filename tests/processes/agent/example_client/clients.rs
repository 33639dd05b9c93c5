//! Runs the example clients of one language, and reads what they have done.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters};
use quorate_testkit::process::{Process, stdout_of};
use tempfile::TempDir;

/// These save CPU time in a short run, and leave no file behind.
const JVM_OPTIONS: [&str; 3] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"];

#[derive(Clone, Copy, PartialEq)]
pub enum Language {
    Python,
    Node,
    Java,
}

#[derive(Clone, Copy)]
pub enum Program {
    /// The program that users are shown.
    Example,
    /// Leads once, and does not stop while there is a file `hang`.
    Hanging,
}

pub struct Clients {
    pub ttl: Duration,
    language: Language,
    folder: TempDir,
}

pub fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

impl Clients {
    pub fn new(language: Language) -> Self {
        let ttl = Duration::from_secs(if language == Language::Python { 5 } else { 10 });
        let clients = Self { ttl, language, folder: tempfile::tempdir().unwrap() };
        match language {
            Language::Python => {
                for name in ["lease.py", "main.py"] {
                    fs::copy(source("examples/leases/python").join(name), clients.path(name)).unwrap();
                }
            }
            Language::Node => {}
            Language::Java => {
                let mut javac = Command::new("javac");
                javac.args(JVM_OPTIONS.map(|option| format!("-J{option}")));
                javac.arg("-d").arg(clients.folder.path());
                javac.args(["examples/leases/java/Lease.java", "examples/leases/java/Main.java"].map(source));
                stdout_of(javac.arg(source("tests/processes/agent/example_client/Hanging.java")));
            }
        }
        clients
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn agent(&self, name: &str, voters: &Voters) -> Launch {
        Launch::agent(name, voters.urls(), self.ttl).flag("--socket", self.path(name).to_str().unwrap())
    }

    pub fn start(&self, program: Program, agent: &Agent) -> Process {
        Process(self.command(program, agent.address).env("QUORATE_SOCKET", &agent.identity).spawn().unwrap())
    }

    /// All clients append to one file, so its lines are in the order of their work.
    pub fn command(&self, program: Program, agent: SocketAddr) -> Command {
        let mut command = Command::new(match self.language {
            Language::Python => "python3",
            Language::Node => "node",
            Language::Java => "java",
        });
        match (self.language, program) {
            (Language::Python, Program::Example) => command.arg("main.py"),
            (Language::Python, Program::Hanging) => command.args(["-c", include_str!("hanging.py")]),
            (Language::Node, Program::Example) => command.arg(source("examples/leases/node/main.mjs")),
            (Language::Node, Program::Hanging) => {
                command.arg(source("tests/processes/agent/example_client/hanging.mjs"))
            }
            (Language::Java, Program::Example) => command.args(JVM_OPTIONS).args(["-cp", ".", "Main"]),
            (Language::Java, Program::Hanging) => command.args(JVM_OPTIONS).args(["-cp", ".", "Hanging"]),
        };
        let append = |name| File::options().create(true).append(true).open(self.path(name)).unwrap();
        command.arg(format!("http://{agent}")).current_dir(&self.folder).env_remove("PYTHONUNBUFFERED");
        command.stdout(append("acts")).stderr(append("errors"));
        command
    }

    pub fn work_log(&self) -> String {
        fs::read_to_string(self.path("acts")).unwrap()
    }

    pub fn errors(&self) -> String {
        fs::read_to_string(self.path("errors")).unwrap_or_default()
    }

    /// The number of terms in which a client has worked. Checks that no two of them overlap.
    pub fn terms(&self) -> usize {
        let work_log = self.work_log();
        let whole_lines = work_log.rsplit_once('\n').unwrap_or_default().0.lines();
        let mut terms: Vec<u64> =
            whole_lines.map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).collect();
        terms.dedup();
        assert!(terms.is_sorted(), "an act came after one of a later term: {terms:?}");
        terms.len()
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("the errors of the clients:\n{}", self.errors());
        }
    }
}
