//! A voter that is sharded behind one endpoint, as Redis Enterprise is.

use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{
    Launch, eventually, leader_and_standby, memory_field, throughout, voter_timeout,
};
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::quorate;
use quorate_testkit::sharded::{Hashing, ShardedEndpoint};
use quorate_testkit::{ACL_RULES, Version, start};
use serde_json::json;

const TTL: Duration = Duration::from_secs(3);
const LEASE: &str = "quorate:{quorate:memory}:(orders):lease";

/// A server with the documented user, who may not call `INFO`, behind an endpoint.
struct ShardedVoter {
    server: LocalServer,
    endpoint: ShardedEndpoint,
    trust: &'static str,
}

impl ShardedVoter {
    fn new(hashing: Hashing, trust: &'static str) -> Self {
        let user = format!("user quorate on >secret {}", ACL_RULES.replace("+info", "+eval"));
        let server = start(Version::Redis70.options().line(user));
        Self { endpoint: ShardedEndpoint::to(server.port(), hashing), server, trust }
    }

    fn url(&self) -> String {
        self.endpoint.url().replace("://", "://quorate:secret@")
    }

    fn configured(&self, launch: Launch) -> Launch {
        launch.flag("--allow-single-voter", "true").flag("--trust-servers", self.trust)
    }

    fn candidate(&self, identity: &str) -> Launch {
        self.configured(Launch::new(identity, [("a", self.url())], TTL))
    }

    /// The exit code of a command for this voter, and all that it printed.
    fn output(&self, name: &str, line: &[&str]) -> (Option<i32>, String) {
        // A longer ttl allows a longer timeout: the machine may be busy.
        let ttl = if matches!(line[0], "reset" | "exec") { TTL } else { 2 * TTL };
        let mut command = quorate(&[line[0], "--allow-single-voter"], [(name, self.url())]);
        command.args(["--trust-servers", self.trust, &format!("--ttl={}s", ttl.as_secs())]).args(&line[1..]);
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", voter_timeout(ttl).as_millis()));
        let output = command.env("QUORATE_ELECTION", "orders").output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn succeeds(&self, line: &[&str]) -> String {
        let (code, printed) = self.output("a", line);
        assert!(code == Some(0) && !printed.contains("CROSSSLOT"), "{line:?}: {printed}");
        printed
    }

    fn has_key(&self, key: &str) -> bool {
        self.server.command(&["EXISTS", key]).unwrap() == "1"
    }
}

#[test]
fn elections_and_admin_commands_work_on_sharded_voter() {
    let service = ShardedVoter::new(Hashing::LastTag, "data");
    service.succeeds(&["check"]);
    let [leader, standby] = leader_and_standby(|identity| service.candidate(identity));
    assert_eq!(memory_field(&service.server, ":format"), "2-data-sharded");
    eventually("the lease key is in the memory's slot", || service.has_key(LEASE));
    assert!(service.succeeds(&["status"]).contains("leader"));
    service.succeeds(&["check"]);
    eventually("the history names it", || service.succeeds(&["history"]).contains("leader"));
    service.succeeds(&["pause", "--for=1h"]);
    eventually("nobody leads", || !leader.leads() && !standby.leads());
    assert_eq!(leader.terminate().0, Some(0));
    service.succeeds(&["resume"]);
    eventually("the standby leads", || standby.leads());
    standby.crash();
    service.succeeds(&["reset", "--yes"]);
    for key in
        ["quorate:memory", "quorate:memory:notes:history:singles", "quorate:memory:notes:wishes", LEASE]
    {
        assert!(!service.has_key(key), "{key}");
    }
}

#[test]
fn locks_and_queues_work_on_sharded_voter() {
    let service = ShardedVoter::new(Hashing::FirstTag, "data");
    let job = ["exec", "--acquire-timeout=20s", "--on-exit=exit", "--listen=127.0.0.1:0", "--", "true"];
    service.succeeds(&job);
    let agent = service.configured(Launch::agent("agent", [("a", service.url())], TTL)).start();
    let wanted = json!({ "name": "orders", "waitMs": 20_000, "ttlMs": 6_000 });
    let mut lease = Client::Tcp(agent.address).take(&wanted);
    std::thread::scope(|scope| {
        let waiter = scope.spawn(|| service.succeeds(&job));
        eventually("the job waits in the queue", || {
            lease.keep(Duration::ZERO);
            service.has_key(&LEASE.replace(":lease", ":queue"))
        });
        lease.delete();
        waiter.join().unwrap();
    });
}

#[test]
#[ignore = "tier 3"]
fn voter_change_works_between_sharded_services() {
    let [former, present] =
        [Hashing::LastTag, Hashing::FirstTag].map(|hashing| ShardedVoter::new(hashing, "data"));
    let former_voter = format!("a={}", former.url());
    let launch = present.configured(Launch::new("leader", [("b", present.url())], TTL));
    let leader = launch.flag("--former-voter", &former_voter).start();
    eventually("it leads", || leader.leads());
    let (code, printed) = present.output("b", &["change-voters", "--yes", "--former-voter", &former_voter]);
    assert_eq!(code, Some(0), "{printed}");
    drop(former);
    eventually("it leads by the new voter", || leader.leads() && present.has_key(LEASE));
    assert_eq!(memory_field(&present.server, ":voters"), "3 b");
}

/// With `all` a lease key that is missing frees the name, and the holder's is in another slot now.
#[test]
#[ignore = "tier 2"]
fn lease_survives_database_sharding() {
    for trust in ["data", "all"] {
        let service = ShardedVoter::new(Hashing::Off, trust);
        // It reaches the server directly, so that only the memory tells it of the sharding.
        let direct = [("a", service.server.url())];
        let leader = service.configured(Launch::new("leader", direct, 2 * TTL)).start();
        eventually("it leads", || leader.leads());
        let standby = service.candidate("standby").start();
        eventually("the standby sees it", || standby.sees_leader("leader"));
        let term = leader.term();
        let sampler = LeaderSampler::watch(&[&leader, &standby]);
        service.endpoint.reshard(Hashing::LastTag);
        eventually("the lease is renewed under the new key", || service.has_key(LEASE));
        throughout(TTL / 10, || assert!(!standby.leads(), "{trust}"));
        leader.assert_still_leads(term);
        sampler.finish();
    }
}

#[test]
fn sharded_database_ignoring_hash_tags_is_reported() {
    let service = ShardedVoter::new(Hashing::WholeKey, "data");
    for command in ["check", "status"] {
        let (code, printed) = service.output("a", &[command]);
        let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(code != Some(0) && printed.contains("standard hashing policy"), "{printed}");
        assert!(!printed.contains("this is temporary"), "{printed}");
    }
}
