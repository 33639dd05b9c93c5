//! The example programs, as processes.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Voters as Servers, eventually, has_lease};
use quorate_testkit::manual::{DocumentedOutput, blocks};
use quorate_testkit::process::Process;

use crate::{TTL, WAIT_TIMEOUT};

/// Built with the tests by `cargo test`; a test that is run alone does not build it.
pub fn program(name: &str) -> PathBuf {
    let program = quorate_testkit::program().with_file_name("examples").join(name);
    assert!(program.exists(), "build {} with `cargo test --no-run`", program.display());
    program
}

/// The value of `QUORATE_VOTERS`.
pub fn voters_variable(voters: impl IntoIterator<Item = (impl Display, impl Display)>) -> String {
    voters.into_iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",")
}

pub struct Program {
    pub process: Process,
    pub lines: Receiver<String>,
}

impl Program {
    fn start(name: &str, servers: &Servers) -> Self {
        Self::start_with(name, &["orders"], servers)
    }

    pub fn start_with(name: &str, arguments: &[&str], servers: &Servers) -> Self {
        let voters = servers.urls().into_iter().map(|(name, url)| format!("{name}={url}"));
        Self::spawn(Command::new(program(name)).args(arguments).args(voters))
    }

    fn lead(servers: &Servers) -> Self {
        let mut command = Command::new(program("lead"));
        command.env_clear().env("QUORATE_VOTERS", voters_variable(servers.urls()));
        Self::spawn(command.env("QUORATE_TIMING_TTL", "2s"))
    }

    fn spawn(command: &mut Command) -> Self {
        let mut process = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        let lines = process.lines();
        Self { process, lines }
    }

    /// Skips to the next line that starts with `beginning`.
    pub fn line(&self, beginning: &str) -> String {
        loop {
            let line = self.lines.recv_timeout(WAIT_TIMEOUT).unwrap();
            if let Some(rest) = line.strip_prefix(beginning) {
                return rest.to_owned();
            }
        }
    }

    fn term(&self) -> u64 {
        self.line("elected: term ").parse().unwrap()
    }
}

#[test]
fn lead_example_survives_handover_and_failover() {
    let servers = Servers::warmed_up(3, TTL);
    let mut first = Program::lead(&servers);
    let term = first.term();
    assert_eq!(first.line("acting in term "), term.to_string());
    let second = Program::lead(&servers);
    first.process.signal(Signal::SIGTERM);
    first.line("released");
    assert!(first.process.wait().unwrap().success());
    let next = second.term();
    assert!(next > term);
    let third = Program::lead(&servers);
    second.process.signal(Signal::SIGKILL);
    assert!(third.term() > next);
    third.line("acting in term ");
}

#[test]
fn lead_example_finishes_running_action_before_handover() {
    let servers = Servers::warmed_up(3, TTL);
    for signal in [Signal::SIGTERM, Signal::SIGINT] {
        let mut leader = Program::lead(&servers);
        leader.line("acting in term ");
        leader.process.signal(signal);
        let lines: Vec<_> = leader.lines.iter().collect();
        assert!(lines.ends_with(&["done".to_owned(), "released".to_owned()]), "{lines:?}");
        assert!(leader.process.wait().unwrap().success());
        assert!(!servers.servers.iter().any(has_lease));
    }
}

/// The tests above run the file, and so these copies of it.
#[test]
fn manual_and_api_show_whole_lead_example() {
    let (_, program) = include_str!("../../examples/lead.rs").split_once("\n\n").unwrap();
    assert!(blocks("libraries/rust.md", "rust").iter().any(|block| block == program));
    let api = include_str!("../../src/lib.rs").replace("//! ", "").replace("//!", "");
    assert_eq!(api.split("```").nth(1).unwrap().strip_prefix("no_run\n"), Some(program));
}

#[test]
fn rust_blocks_of_guide_are_parts_of_examples() {
    let unindented = |code: &str| code.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let examples = [
        include_str!("../../examples/controller.rs"),
        include_str!("../../examples/lead.rs"),
        include_str!("../../examples/lock.rs"),
    ]
    .map(unindented);
    for block in blocks("libraries/rust.md", "rust") {
        let code = unindented(&block);
        assert!(examples.iter().any(|example| example.contains(&code)), "in no example:\n{block}");
    }
}

#[test]
fn example_output_matches_manual() {
    let servers = Servers::warmed_up(3, Duration::from_secs(10));
    let lock = Program::start("lock", &servers);
    DocumentedOutput::on("libraries/rust.md", "lock")
        .assert_matches(&lock.lines.iter().collect::<Vec<_>>().join("\n"));

    let leader = Program::lead(&servers);
    let mut lines = [(); 2].map(|()| leader.lines.recv_timeout(WAIT_TIMEOUT).unwrap()).to_vec();
    leader.process.signal(Signal::SIGTERM);
    lines.extend(&leader.lines);
    DocumentedOutput::on("libraries/rust.md", "lead").assert_matches(&lines.join("\n"));
}

/// The process ends as soon as others can take the lock. By then every voter was told.
#[test]
fn lock_example_waits_for_holder_and_releases_everywhere() {
    let servers = Servers::warmed_up(5, Duration::from_secs(10));
    let mut first = Program::start("lock", &servers);
    let term = first.line("locked: term ").parse::<u64>().unwrap();
    let mut second = Program::start("lock", &servers);
    first.line("released");
    assert!(first.process.wait().unwrap().success());
    assert!(second.line("locked: term ").parse::<u64>().unwrap() > term);
    second.line("paid");
    assert!(second.process.wait().unwrap().success());
    eventually("no voter has a lease any more", || !servers.servers.iter().any(has_lease));
}

#[test]
#[ignore = "tier 2"]
fn shards_example_rebalances_on_join_and_exit() {
    let servers = Servers::warmed_up(3, TTL);
    let mut first = Program::start("shards", &servers);
    // On a busy machine a shard may lapse and be served again.
    let mut served = BTreeSet::new();
    while served.len() < 6 {
        served.insert(first.line("serving orders-").split(' ').next().unwrap().to_owned());
    }
    assert!(served.iter().eq(["0", "1", "2", "3", "4", "5"]), "{served:?}");
    let second = Program::start("shards", &servers);
    for _ in 0..3 {
        first.line("stopping orders-");
        second.line("serving orders-");
    }
    first.process.signal(Signal::SIGTERM);
    first.line("released");
    assert!(first.process.wait().unwrap().success());
    for _ in 0..3 {
        second.line("serving orders-");
    }
}
