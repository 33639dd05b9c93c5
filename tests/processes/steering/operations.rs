//! What operators do with a running election, on real servers: `pause`, `resume`, `switchover`, priorities,
//! `history`.

mod causes;
mod churn;
mod crowding;
mod history;
mod other_voters;
mod pause;
mod priorities;
mod refused;
mod roles;
mod slow_stop;
mod switchover;
mod table;

use std::process::Command;
use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process;
use serde_json::Value;
use tempfile::TempDir;

/// Long enough for a busy machine to renew in, short enough to wait for.
const TTL: Duration = Duration::from_secs(3);

/// So long that waiting for a lease to expire would be noticed, even on a busy machine.
const LONG_TTL: Duration = Duration::from_secs(10);

/// Where voters keep pauses and switchovers.
const REQUESTS_KEY: &str = "quorate:memory:notes:wishes";
/// The start of the operator name that the commands record.
const OPERATOR_PREFIX: &str = "ann@";

#[derive(Debug)]
struct CliOutput {
    code: Option<i32>,
    out: String,
    err: String,
}

impl CliOutput {
    fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap()
    }

    /// Whether it has succeeded without a complaint. After 2 s a command says what it waits for.
    fn is_clean(&self) -> bool {
        let waits =
            ["quorate: waiting for all candidates to see", "quorate: the leader is stopping its work"];
        self.code == Some(0) && self.err.lines().all(|line| waits.iter().any(|wait| line.starts_with(wait)))
    }
}

/// The line of a command about the election of these voters.
fn cli_command(command: &str, voters: &Voters, more: &[&str]) -> Command {
    cli_command_at(command, voters.urls(), more)
}

fn cli_command_at(command: &str, urls: Vec<(&str, String)>, more: &[&str]) -> Command {
    let mut line = process::quorate(&[command, "--election=orders"], urls);
    line.env("USER", "ann").args(more);
    // A command asks only once. The default ttl has room for this much.
    if !more.iter().any(|word| word.starts_with("--ttl")) {
        line.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    }
    line
}

fn quorate(command: &str, voters: &Voters, more: &[&str]) -> CliOutput {
    run_cli(cli_command(command, voters, more))
}

/// Runs a command as a user who lacks one Redis command. `right` has the number of affected voters, and that
/// command.
fn quorate_without_right(right: (usize, &str), command: &str, voters: &Voters, more: &[&str]) -> CliOutput {
    quorate_with_rights(&["+@all", &format!("-{}", right.1)], right.0, command, voters, more)
}

/// Runs a command as a user with these rights at the first voters.
fn quorate_with_rights(
    rights: &[&str],
    first: usize,
    command: &str,
    voters: &Voters,
    more: &[&str],
) -> CliOutput {
    let mut urls = voters.urls();
    for (server, (_, url)) in voters.servers.iter().zip(&mut urls).take(first) {
        let user = ["ACL", "SETUSER", "limited", "reset", "on", ">x", "~*", "&*"];
        assert_eq!(server.command(&[&user, rights].concat()).unwrap(), "OK");
        *url = url.replace("redis://", "redis://limited:x@");
    }
    run_cli(cli_command_at(command, urls, more))
}

fn run_cli(mut line: Command) -> CliOutput {
    let output = line.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    CliOutput { code: output.status.code(), out: text(output.stdout), err: text(output.stderr) }
}

fn wait_until_eligible(voters: &Voters, identity: &str) {
    eventually("the voters know that it is able", || {
        quorate("switchover", voters, &["--dry-run", "--to", identity]).code == Some(0)
    });
}

/// Whether the server stores a pause or a switchover.
fn has_operator_requests(server: &LocalServer) -> bool {
    server.command(&["EXISTS", REQUESTS_KEY]).unwrap() == "1"
}

fn candidate(identity: &str, voters: &Voters, ttl: Duration) -> Agent {
    Launch::new(identity, voters.urls(), ttl).start()
}

/// A leader whose work does not stop before there is a file `stop` in the directory.
fn start_slow_stopping_leader(identity: &str, voters: &Voters, ttl: Duration) -> (Agent, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let work = format!(
        "cd {} || exit 99; trap 'until [ -e stop ]; do sleep 0.02; done; exit 0' TERM; touch ready; \
         while :; do sleep 0.02; done",
        directory.path().display()
    );
    let worker = Launch::exec(identity, voters.urls(), ttl, &[], &["sh", "-c", &work]).start();
    eventually("it works", || directory.path().join("ready").exists());
    (worker, directory)
}

/// Returns once the standbys see the leader and are ready.
fn start_leader_and_standbys<const N: usize>(
    voters: &Voters,
    ttl: Duration,
    identities: [&str; N],
) -> [Agent; N] {
    let mut leader = None;
    identities.map(|identity| {
        let agent = candidate(identity, voters, ttl);
        match leader {
            None => eventually("a leader", || agent.leads()),
            Some(leader) => {
                eventually("the standby sees the leader", || agent.sees_leader(leader));
                eventually("the standby is ready", || agent.code("/readyz?role=standby") == 200);
            }
        }
        leader.get_or_insert(identity);
        agent
    })
}
