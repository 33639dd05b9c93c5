//! Many separate elections in one program: the last one is steered like the first.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::{Election, ElectionBuilder};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Voters, eventually, voter_timeout};
use quorate_testkit::process;
use serde_json::Value;
use tokio::runtime::Runtime;

const TTL: Duration = Duration::from_mins(1);
/// More elections than fit into one request for their notes.
const ELECTIONS: usize = 110;
const LAST: usize = ELECTIONS - 1;

/// A program that uses the library, with connections of its own.
struct Program {
    identity: &'static str,
    voters: quorate::Voters,
    /// The elections that it leads, by their numbers.
    led: Arc<Mutex<BTreeSet<usize>>>,
    /// How many leaderships it has begun.
    won: Arc<AtomicUsize>,
    runtime: Runtime,
}

impl Program {
    fn new(identity: &'static str, servers: &Voters) -> Self {
        let voters = quorate::Voters::new(servers.urls()).unwrap();
        Self { identity, voters, led: Arc::default(), won: Arc::default(), runtime: runtime() }
    }

    fn builder(&self, number: usize) -> ElectionBuilder {
        Election::builder(name(number)).ttl(TTL).voter_timeout(voter_timeout(TTL)).identity(self.identity)
    }

    fn campaign_for_all(&self) {
        (0..ELECTIONS).for_each(|number| self.campaign(number, self.builder(number)));
    }

    /// Campaigns again and again.
    fn campaign(&self, number: usize, builder: ElectionBuilder) {
        let _inside = self.runtime.enter();
        let mut election = builder.start(&self.voters).unwrap();
        let led = Arc::clone(&self.led);
        let won = Arc::clone(&self.won);
        tokio::spawn(async move {
            while let Ok(leadership) = election.campaign().await {
                won.fetch_add(1, Ordering::Relaxed);
                led.lock().unwrap().insert(number);
                leadership.wait().await;
                led.lock().unwrap().remove(&number);
                leadership.resign().await;
            }
        });
    }

    fn leads(&self, number: usize) -> bool {
        self.led.lock().unwrap().contains(&number)
    }

    fn count(&self) -> usize {
        self.led.lock().unwrap().len()
    }
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

fn name(number: usize) -> String {
    format!("tenant-{number}")
}

/// What a command about this election prints.
fn command(servers: &Voters, number: usize, words: &[&str]) -> Result<String, String> {
    let mut line = process::quorate(words, servers.urls());
    line.arg(format!("--election={}", name(number))).arg(format!("--ttl={}s", TTL.as_secs()));
    process::outcome(line.output().unwrap())
}

/// How many elections have a list of candidates.
fn candidate_list_count(server: &LocalServer) -> usize {
    let keys = server.command(&["KEYS", "*:notes:candidates"]).unwrap();
    keys.lines().filter(|key| !key.is_empty()).count()
}

/// The slow log then has every command, including those of scripts.
fn log_all_commands(server: &LocalServer) {
    server.command(&["CONFIG", "SET", "slowlog-log-slower-than", "0"]).unwrap();
    server.command(&["CONFIG", "SET", "slowlog-max-len", "100000"]).unwrap();
}

/// How many lists of candidates were deleted since [`log_all_commands`].
fn deleted_lists(server: &LocalServer) -> usize {
    let log = server.command(&["SLOWLOG", "GET", "100000"]).unwrap();
    let keys = log.split("\nDEL\n").skip(1).filter_map(|rest| rest.lines().next());
    keys.filter(|key| key.ends_with(":notes:candidates")).collect::<BTreeSet<_>>().len()
}

#[test]
#[ignore = "tier 3"]
fn last_of_many_elections_obeys_switchover_priority_and_pause() {
    let servers = Voters::warmed_up(3, TTL);
    let [first, second, preferred] =
        ["first", "second", "preferred"].map(|name| Program::new(name, &servers));
    first.campaign_for_all();
    eventually("it leads all", || first.count() == ELECTIONS);
    second.campaign_for_all();
    eventually("both are in the status", || {
        let status = command(&servers, LAST, &["status", "-o", "json"]).unwrap_or_default();
        let status: Value = serde_json::from_str(&status).unwrap_or_default();
        status["candidates"].as_array().is_some_and(|all| all.len() == 2)
    });

    eventually("it could lead", || {
        command(&servers, LAST, &["switchover", "--dry-run", "--to=second"]).is_ok()
    });
    command(&servers, LAST, &["switchover", "--to=second"]).unwrap();
    eventually("the chosen program leads", || second.leads(LAST));

    let other = LAST - 1;
    preferred.campaign(other, preferred.builder(other).priority(1).failback_after(Duration::from_secs(1)));
    eventually("the higher priority takes over", || {
        // Notifies the candidates, so that the test need not wait for their next read.
        let _ = command(&servers, other, &["switchover", "--dry-run", "--to=second"]);
        preferred.leads(other)
    });

    let led = || first.count() + second.count() + preferred.count();
    command(&servers, LAST, &["pause", "--all", "--for=1h"]).unwrap();
    eventually("nobody leads", || led() == 0);
    eventually("the history has the reason", || {
        command(&servers, LAST, &["history"]).unwrap().contains("pause by")
    });
    command(&servers, LAST, &["resume", "--all"]).unwrap();
    eventually("all are led again", || led() == ELECTIONS);
    assert!(preferred.leads(other), "a lower priority has taken a free election");
}

#[test]
#[ignore = "tier 3"]
fn campaigns_started_while_paused_batch_reads_and_wait() {
    let servers = Voters::warmed_up(3, TTL);
    command(&servers, 0, &["pause", "--all", "--for=1h", "--allow-unused"]).unwrap();
    let server = &servers.servers[0];
    log_all_commands(server);
    servers.stop(2..3);
    let program = Program::new("first", &servers);
    // All start before the only thread of the runtime runs any of them.
    let (release, held) = std::sync::mpsc::channel::<()>();
    program.runtime.spawn(async move { held.recv() });
    program.campaign_for_all();
    drop(release);
    eventually("all are announced", || candidate_list_count(server) == ELECTIONS);
    let log = server.command(&["SLOWLOG", "GET", "100000"]).unwrap();
    let reads = log.lines().filter(|line| line.ends_with(":notes:wishes")).count();
    assert!((1..ELECTIONS / 2).contains(&reads), "{reads} reads of the operator requests");

    servers.resume(2..3);
    assert_eq!(program.won.load(Ordering::Relaxed), 0, "it has led in the pause");
    command(&servers, 0, &["resume", "--all"]).unwrap();
    eventually("it leads all", || program.count() == ELECTIONS);
}

#[test]
#[ignore = "tier 3"]
fn campaigns_survive_shutdown_of_other_runtime_and_deregister_on_exit() {
    let servers = Voters::warmed_up(3, TTL);
    let program = Program::new("first", &servers);
    let start = |runtime: &Runtime, number| {
        let _inside = runtime.enter();
        program.builder(number).start(&program.voters).unwrap()
    };

    // A voter refuses the notes of one election, which must not affect those that share a request with it.
    let refused = "quorate:{tenant-50}:notes:candidates";
    servers.servers[0].command(&["HSET", refused, "of another", "type"]).unwrap();
    let other_runtime = runtime();
    let _orphan = start(&other_runtime, ELECTIONS);
    let elections: Vec<_> = (0..ELECTIONS).map(|number| start(&program.runtime, number)).collect();
    eventually("all are announced", || candidate_list_count(&servers.servers[0]) == ELECTIONS + 1);
    servers.servers[0].command(&["DEL", refused]).unwrap();
    drop(other_runtime);

    eventually("the last one shows the pause", || {
        command(&servers, LAST, &["pause", "--for=1h"]).unwrap();
        elections[LAST].status().pause.is_some()
    });

    servers.servers.iter().for_each(log_all_commands);
    program.runtime.block_on(futures_util::future::join_all(elections.into_iter().map(Election::end)));
    // The notes would also expire within such a wait, so their absence alone shows nothing.
    eventually("a voter has deleted the notes of all", || {
        servers.servers.iter().any(|server| deleted_lists(server) == ELECTIONS)
    });
    eventually("only the note of the ended runtime is left", || {
        candidate_list_count(&servers.servers[0]) <= 1
    });
}
