//! The worker of `deploy/examples/python-worker.yaml`, run as in its container, next to real candidates.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};

use super::examples::{ChildGuard, example};
use crate::harness::object;

/// So long that a busy machine begins no term of its own.
const TTL: Duration = Duration::from_secs(10);

/// A worker, and the file that it prints to.
fn start_worker(agent: &Agent, folder: &std::path::Path) -> (ChildGuard, PathBuf) {
    let all = example("python-worker.yaml");
    let script = object(&all, "ConfigMap", "")["data"]["worker.py"].as_str().unwrap();
    let printed = folder.join(&agent.identity);
    let worker = Command::new("python3")
        .args(["-c", script])
        .env("QUORATE_ADDRESS", agent.address.to_string())
        .stdout(fs::File::create(&printed).unwrap())
        .spawn();
    (ChildGuard(worker.unwrap()), printed)
}

#[test]
fn python_worker_follows_leadership() {
    let voters = Voters::warmed_up(3, TTL);
    let folder = tempfile::tempdir().unwrap();
    let leader = Launch::new("leader", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    let standby = Launch::new("standby", voters.urls(), TTL).start();
    eventually("it is seen", || standby.sees_leader("leader"));
    let (_first, told_first) = start_worker(&leader, folder.path());
    let (_second, told_second) = start_worker(&standby, folder.path());
    let printed = |path: &PathBuf| fs::read_to_string(path).unwrap();

    let line = format!("term {}: one report more\n", leader.term().unwrap());
    eventually("three reports", || printed(&told_first).matches(&line).count() >= 3);
    assert_eq!(printed(&told_second), "", "somebody else leads");
    leader.terminate();
    eventually("the other one leads", || standby.leads());
    let line = format!("term {}: one report more\n", standby.term().unwrap());
    eventually("a report of the next term", || printed(&told_second).contains(&line));
}
