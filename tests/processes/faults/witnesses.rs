//! A voter under real Sentinels or in a real cluster fails over, planned and by a partition, while candidates
//! run and locks are taken: never two at once, and terms grow.

mod recovery;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, eventually, throughout};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::{Cluster, Sentinels, TEST_TIMEOUT, Version};
use tracing::instrument::WithSubscriber;

const TTL: Duration = Duration::from_secs(2);

/// Programs that take one lock in turns, each with connections of its own.
struct Lockers {
    should_stop: Arc<AtomicBool>,
    taken: Arc<AtomicU64>,
    /// Each term, with an instant before which and one after which it was certainly held.
    held: Arc<Mutex<Vec<(u64, Duration, Duration)>>>,
    threads: Vec<JoinHandle<()>>,
}

impl Lockers {
    fn new() -> Self {
        Self { should_stop: Arc::default(), taken: Arc::default(), held: Arc::default(), threads: Vec::new() }
    }

    fn add(&mut self, url: &str) {
        let voters = quorate::Voters::builder().voter("a", url).allow_single_voter().build().unwrap();
        let should_stop = self.should_stop.clone();
        let taken = self.taken.clone();
        let held = self.held.clone();
        let locking = async move {
            while !should_stop.load(SeqCst) {
                let Ok(lock) = voters.lock("job").ttl(TTL * 2).wait(TTL).take().await else { continue };
                let from = boot_time();
                tokio::time::sleep(Duration::from_millis(20)).await;
                let to = boot_time();
                if lock.holds() {
                    held.lock().unwrap().push((lock.term(), from, to));
                    taken.fetch_add(1, SeqCst);
                }
                lock.release().await;
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        self.threads.push(std::thread::spawn(move || runtime.block_on(locking)));
    }

    fn wait_for_more_locks(&self) {
        let before = self.taken.load(SeqCst);
        // One by one: the first may have to wait for a new primary, and a busy machine slows them all.
        for more in 1..=10 {
            eventually("locks are taken", || self.taken.load(SeqCst) >= before + more);
        }
    }

    fn finish(mut self) {
        self.should_stop.store(true, SeqCst);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
        let mut held = self.held.lock().unwrap().clone();
        held.sort_unstable();
        for pair in held.windows(2) {
            let [(term, _, to), (next_term, from, _)] = *pair else { continue };
            assert!(term < next_term && to < from, "two holders, or terms out of order: {pair:?}");
        }
    }
}

impl Drop for Lockers {
    fn drop(&mut self) {
        self.should_stop.store(true, SeqCst);
    }
}

/// Candidates and lockers at one voter.
struct Load {
    url: String,
    agents: Vec<Agent>,
    sampler: LeaderSampler,
    lockers: Lockers,
    term: u64,
}

impl Load {
    fn on(url: String) -> Self {
        let agents: Vec<_> = ["one", "two"].map(|identity| Self::candidate(&url, identity)).into();
        let sampler = LeaderSampler::watch(&agents.iter().collect::<Vec<_>>());
        let mut load = Self { url, agents, sampler, lockers: Lockers::new(), term: 0 };
        (0..2).for_each(|_| load.lockers.add(&load.url));
        load.assert_recovers();
        load
    }

    fn candidate(url: &str, identity: &str) -> Agent {
        Launch::new(identity, [("a", url)], TTL).environment("QUORATE_ALLOW_SINGLE_VOTER", "true").start()
    }

    fn assert_recovers(&mut self) {
        let former = self.term;
        eventually("a leader of a later term", || {
            self.term = self.agents.iter().filter_map(Agent::term).max().unwrap_or(0);
            self.term > former
        });
        self.lockers.wait_for_more_locks();
    }

    /// Clients that start now find the new primary at once, while the others still reach the old one.
    fn finish_with_newcomers(mut self) {
        self.agents.push(Self::candidate(&self.url, "newcomer"));
        let all = LeaderSampler::watch(&self.agents.iter().collect::<Vec<_>>());
        self.lockers.add(&self.url);
        self.assert_recovers();
        throughout(TTL / 2, || {});
        all.finish();
        self.sampler.finish();
        self.lockers.finish();
    }
}

fn is_primary(server: &quorate_local_redis::LocalServer) -> bool {
    server.command(&["ROLE"]).unwrap().starts_with("master")
}

fn run_sentinel_failover(version: Version, fail_over: fn(&Sentinels)) {
    let group = Sentinels::new(version);
    let load = Load::on(group.url());
    fail_over(&group);
    load.finish_with_newcomers();
    assert!(is_primary(&group.servers[1]));
}

fn run_cluster_partition(version: Version) {
    let cluster = Cluster::new(version);
    let load = Load::on(cluster.url());
    cluster.partition();
    load.finish_with_newcomers();
    assert!(is_primary(&cluster.nodes[0]) && is_primary(&cluster.nodes[3]), "there are two primaries");
}

fn run_cluster_maintenance(version: Version) {
    let cluster = Cluster::new(version);
    // The address of one node, as a managed service gives it.
    let mut load = Load::on(cluster.nodes[2].url());
    cluster.migrate(0, 1, || throughout(TTL / 2, || {}));
    load.assert_recovers();
    cluster.migrate(1, 0, || {});
    load.assert_recovers();
    cluster.fail_over();
    load.finish_with_newcomers();
}

macro_rules! on_redis_and_valkey {
    ($($name:ident: $body:expr,)*) => {$(
        mod $name {
            use super::*;
            #[test]
            #[ignore = "tier 3"]
            fn redis() {
                $body(Version::Redis70);
            }
            #[test]
            #[ignore = "tier 3: needs other versions of the server"]
            fn valkey() {
                $body(Version::Valkey81);
            }
        }
    )*};
}

on_redis_and_valkey! {
    planned_sentinel_failover_makes_no_second_leader: |version| run_sentinel_failover(version, Sentinels::fail_over),
    sentinel_split_brain_makes_no_second_leader: |version| run_sentinel_failover(version, Sentinels::partition),
    partitioned_cluster_failover_makes_no_second_leader: run_cluster_partition,
    slot_migration_and_failover_make_no_second_leader: run_cluster_maintenance,
}

/// What the library logs while it takes a lock.
fn log_of_a_lock(url: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    let logger = tracing_subscriber::fmt().with_writer(Arc::new(file.reopen().unwrap())).finish();
    let voters = quorate::Voters::builder().voter("a", url).allow_single_voter().build().unwrap();
    let locking = async {
        voters.lock("job").ttl(TTL * 2).wait(2 * TEST_TIMEOUT).take().await.unwrap().release().await;
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(locking.with_subscriber(logger));
    std::fs::read_to_string(file.path()).unwrap()
}

#[test]
fn denied_sentinel_discovery_warns_but_still_elects() {
    let group = Sentinels::new(Version::Redis70);
    group.wait_for_peers();
    let grant = |right| group.sentinels[0].command(&["ACL", "SETUSER", "default", right]).unwrap();
    grant("-sentinel|sentinels");
    let agent = Load::candidate(&Sentinels::url_at(group.sentinels[0].port()), "one");
    let is_hidden = || agent.metric("quorate_voter_sentinels_hidden{voter=\"a\"}") > 0.0;
    eventually("it leads", || agent.leads());
    let log = agent.log();
    assert!(
        is_hidden() && log.contains("one Sentinel decides") && log.contains("+sentinel|sentinels"),
        "{log}"
    );
    let log = log_of_a_lock(&Sentinels::url_at(group.sentinels[0].port()));
    assert!(log.contains("one Sentinel decides"), "{log}");
    grant("+sentinel|sentinels");
    eventually("the warning ends", || !is_hidden() && agent.log().contains("Sentinels is asked now"));
}

#[test]
#[ignore = "tier 3"]
fn password_rotation_result_is_logged() {
    let server = Version::Redis70.start();
    let directory = tempfile::tempdir().unwrap();
    server.command(&["ACL", "SETUSER", "default", ">first", ">second"]).unwrap();
    let file = directory.path().join("password");
    std::fs::write(&file, "first").unwrap();
    let launch =
        Launch::new("one", [("a", server.url())], TTL).flag("--password-file", file.to_str().unwrap());
    let agent = launch.environment("QUORATE_ALLOW_SINGLE_VOTER", "true").start();
    eventually("it leads", || agent.leads());
    for (password, line) in
        [("second", "logged in with the new password"), ("third", "refuses the new password")]
    {
        std::fs::write(&file, password).unwrap();
        eventually(line, || agent.log().contains(line));
    }
}

#[test]
#[ignore = "tier 3"]
fn leader_keeps_term_when_one_voter_fails_over() {
    let group = Sentinels::new(Version::Valkey81);
    let cluster = Cluster::new(Version::Redis70);
    let plain = Voters::new(1);
    let list = format!("a={},b={},c={}", group.url(), cluster.url(), plain.servers[0].url());
    let none: [(&str, &str); 0] = [];
    let leader = Launch::new("leader", none, 3 * TTL).environment("QUORATE_VOTERS", &list).start();
    eventually("it holds all voters", || leader.holds(3));
    let term = leader.term();

    let holds = |server: &quorate_local_redis::LocalServer, key: &str| {
        let field = |name| server.command(&["HGET", key, name]).unwrap_or_default();
        let run = field(":run");
        // A new memory, and then a record in it: the status alone may still count the old primary.
        run.len() > 40
            && server.command(&["INFO", "server"]).unwrap().contains(&run[..40])
            && field("=orders").split(' ').nth(1) == Some("0")
            && !field(":floor").is_empty()
            && leader.holds(3)
    };

    group.fail_over();
    eventually("it holds the Sentinels' new primary", || holds(&group.servers[1], "quorate:memory"));

    cluster.fail_over();
    eventually("it holds the cluster's new primary", || holds(&cluster.nodes[3], "{quorate}:memory"));
    assert_eq!(leader.term(), term);
}
