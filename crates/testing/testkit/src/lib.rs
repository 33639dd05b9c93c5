//! What the test programs share: real servers (Redis 6.2, Redis 7.0, Valkey 8.1), candidates, and faults.
//! Never shipped.
#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::new_without_default,
    clippy::return_self_not_must_use,
    reason = "rules for a published API, which this is not"
)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

pub mod addresses;
pub mod candidate;
mod cluster;
pub mod doctest;
pub mod failover;
pub mod forwarder;
pub mod leader_sampler;
pub mod lease_client;
pub mod lockers;
pub mod logs;
pub mod manual;
pub mod mock;
pub mod node_lock;
pub mod process;
pub mod registry;
mod releases;
mod sentinels;
pub mod sharded;
mod threads;
pub mod tunnel;
pub mod wall_clock;

use std::assert_matches;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_local_redis::{LocalServer, ServerOptions};
use quorate_proto::{
    Ballot, GrantTerm, Instance, MAX_TTL, Observation, Operation, RecordVersion, VersionHighWaterMark,
    VoterRequest, VoterResponse,
};
use quorate_redis::{Endpoint, Reply, Scope, Voter, VoterSettings};

pub use self::cluster::Cluster;
pub use self::releases::{charts_with_overrides, last_release, released_charts, released_program};
pub use self::sentinels::Sentinels;

/// A timeout that is longer than any loopback operation takes on a busy machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(15);
pub const TTL: Duration = Duration::from_secs(10);
pub const HOLDER_JSON: &str = r#"{"identity":"tester"}"#;
/// The ACL rules of docs/operate/redis.md. Redis 6.2 refuses them without `resetchannels`, because its users
/// begin with all channels.
pub const ACL_RULES: &str = "~quorate:* resetchannels &quorate:* +evalsha +script|load +hget +hmget +hset +hdel +hscan +persist \
                          +set +get +del +pttl +pexpire +time +info +publish +subscribe +unsubscribe +ping +hello +select";
/// The rights without which a voter does not vote.
pub const MINIMAL_ACL_RULES: &str = "~quorate:* resetchannels &quorate:* +eval +evalsha +script|load +hget +hmget +hset \
                                 +hincrby +persist +set +get +del +pttl +pexpire +time +info +publish +subscribe \
                                 +unsubscribe +ping +hello";
pub const NAMES: [&str; 3] = ["c", "a", "b"];

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// Where cargo has built this test program's profile, such as `target/debug`.
fn build_directory() -> PathBuf {
    // The program is in `build/PACKAGE/HASH/out` there.
    std::env::current_exe().unwrap().ancestors().nth(5).unwrap().to_owned()
}

/// The `quorate` that cargo has built with this test program.
pub fn program() -> PathBuf {
    build_directory().join("quorate")
}

/// `target/tmp`, which cargo makes for test programs.
fn scratch_directory() -> PathBuf {
    build_directory().with_file_name("tmp")
}

/// Reports a case that a test cannot try on this machine. Test runners hide what a passing test prints, so it
/// also goes to `target/not-tested`, which `make test` shows and CI checks.
pub fn not_tested(what: &str) {
    let line = format!("{}\n", what.trim_end());
    std::io::stderr().write_all(format!("NOT TESTED HERE: {line}").as_bytes()).unwrap();
    let path = build_directory().with_file_name("not-tested");
    let mut file = std::fs::File::options().create(true).append(true).open(path).unwrap();
    file.write_all(line.as_bytes()).unwrap();
}

/// A server version that Quorate supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    Redis62,
    /// The machine's own `redis-server`, which is 7.0 on Debian 12. `make test` has no other.
    Redis70,
    Valkey81,
    /// The voter of crates/testing/sim. It has no users, no replication and no limit of memory.
    Simulated,
}

impl Version {
    pub fn binary(self) -> PathBuf {
        let (variable, default) = match self {
            Self::Redis62 => ("QUORATE_TEST_REDIS_62", ".tools/redis-6.2/redis-server"),
            Self::Redis70 => ("QUORATE_TEST_REDIS_70", "redis-server"),
            Self::Valkey81 => ("QUORATE_TEST_VALKEY_81", ".tools/valkey-8.1/valkey-server"),
            Self::Simulated => return build_directory().join("simulated-server"),
        };
        let path = std::env::var_os(variable).map_or_else(|| PathBuf::from(default), PathBuf::from);
        let is_name = path.components().count() == 1;
        if is_name || path.is_absolute() { path } else { Path::new(REPOSITORY).join(path) }
    }

    /// The version number that the server's program reports, such as `7.0.15`.
    pub fn number(self) -> String {
        let output = std::process::Command::new(self.binary()).arg("--version").output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        text.split_whitespace().find_map(|word| word.strip_prefix("v=")).unwrap().to_owned()
    }

    pub fn options(self) -> ServerOptions {
        server_options(self.binary())
    }

    pub fn start(self) -> LocalServer {
        start(self.options())
    }

    /// A node of a cluster. It also needs the port 10000 above its own, which another process may have.
    pub fn start_cluster_node(self) -> LocalServer {
        cluster::start_node(&self.options())
    }

    /// Whether the server knows the flags of `#!lua`, by which it may refuse a script before that begins.
    pub fn supports_script_flags(self) -> bool {
        self != Self::Redis62
    }
}

/// The options of a plain server whose log is kept if the test fails.
pub fn server_options(binary: impl Into<PathBuf>) -> ServerOptions {
    let on_log = |port, log: &str| logs::keep(&format!("server-{port}"), log);
    ServerOptions { on_log: Some(on_log), ..ServerOptions::new(binary) }
}

/// Starts a server. If its program is missing, the error says how to install it.
pub fn start(options: ServerOptions) -> LocalServer {
    LocalServer::start(options).unwrap_or_else(|error| panic!("{error}"))
}

/// Makes one test of each server version from one body.
#[macro_export]
macro_rules! on_every_server {
    (
        $(#[doc = $doc:literal])* $(#[ignore = $reason:literal])? async fn $name:ident($version:ident) $body:block
        $(, $further_test:item)?
    ) => {
        $(#[doc = $doc])*
        mod $name {
            use super::*;
            async fn body($version: $crate::Version) $body
            #[tokio::test]
            #[ignore = "tier 3: needs other versions of the server"]
            async fn redis_6_2() {
                body($crate::Version::Redis62).await;
            }
            #[tokio::test]
            $(#[ignore = $reason])?
            async fn redis_7_0() {
                body($crate::Version::Redis70).await;
            }
            #[tokio::test]
            #[ignore = "tier 3: needs other versions of the server"]
            async fn valkey_8_1() {
                body($crate::Version::Valkey81).await;
            }
            $($further_test)?
        }
    };
}

/// As [`on_every_server`], with a further test that compares the simulated voter with them.
#[macro_export]
macro_rules! on_real_and_simulated {
    ($($test:tt)*) => {
        $crate::on_every_server! {
            $($test)*,
            #[tokio::test]
            #[ignore = "tier 3: needs the simulated server"]
            async fn simulated() {
                body($crate::Version::Simulated).await;
            }
        }
    };
}

pub fn settings(url: &str) -> VoterSettings {
    let (endpoint, credentials) = Endpoint::parse(url).unwrap();
    VoterSettings {
        name: "a".to_owned(),
        endpoint,
        credentials,
        trust: quorate_proto::TrustServers::None,
        listed: quorate_redis::Listed::Present,
    }
}

pub fn scope() -> Scope {
    Scope::new("quorate", "orders", NAMES, "a")
}

/// A server, a voter connected to it, and one election.
pub struct VoterFixture {
    pub server: LocalServer,
    pub voter: Voter,
    pub scope: Scope,
}

impl VoterFixture {
    pub fn new(version: Version) -> Self {
        Self::with(version.options())
    }

    pub fn with(options: ServerOptions) -> Self {
        let server = start(options);
        let voter = Voter::new(settings(&server.url()));
        Self { server, voter, scope: scope() }
    }

    /// Creates a fixture whose voter has joined and has granted no lease, as after a candidate's first
    /// requests.
    pub async fn joined(version: Version) -> Self {
        let rig = Self::new(version);
        rig.join(100).await;
        rig
    }

    pub async fn join(&self, term: u64) -> Observation {
        let instance = self.propose(1).await.memory.instance;
        assert_eq!(self.send_request(join_as_aged(instance, term, TTL)).await, VoterResponse::Joined);
        self.observe().await
    }

    pub async fn send_with_high_water(
        &self,
        operation: Operation,
        high_water: Option<VersionHighWaterMark>,
    ) -> Reply {
        let request = VoterRequest { high_water, ..operation.into() };
        self.voter.send_request(&self.scope, &request, HOLDER_JSON, TEST_TIMEOUT).await
    }

    pub async fn send_request(&self, operation: Operation) -> VoterResponse {
        let reply = self.send_with_high_water(operation, None).await;
        assert_ne!(reply.response, VoterResponse::Silent, "{operation:?}: {:?}", reply.error);
        reply.response
    }

    pub async fn observe(&self) -> Observation {
        observation(self.send_request(Operation::observe(None)).await)
    }

    pub async fn propose(&self, bits: u128) -> Observation {
        observation(self.send_request(Operation::observe(Some(bits))).await)
    }

    pub async fn grant(&self, ballot: u128, proposed_term: u64, seen: RecordVersion) -> VoterResponse {
        self.send_request(grant(ballot, GrantTerm::Proposed(proposed_term), seen)).await
    }

    pub async fn confirm(&self, ballot: u128, term: u64) -> VoterResponse {
        self.send_request(Operation::Confirm { ballot: Ballot(ballot), term, ttl: TTL }).await
    }

    pub async fn release(&self, ballot: u128) -> VoterResponse {
        self.send_request(Operation::Release { ballot: Ballot(ballot) }).await
    }

    pub async fn grant_and_observe(&self, ballot: u128) -> Observation {
        let response = self.grant(ballot, 0, self.observe().await.seen).await;
        assert_matches!(response, VoterResponse::Granted { .. });
        self.observe().await
    }

    pub fn redis(&self, words: &[&str]) -> String {
        self.server.command(words).unwrap()
    }

    pub fn lease(&self) -> String {
        self.redis(&["GET", self.scope.lease_key()])
    }

    /// Reads a field of the voter's memory hash.
    pub fn field(&self, name: &str) -> String {
        self.redis(&["HGET", self.scope.memory_key(), name])
    }

    /// Dumps the memory hash and the lease key, so that a test can check that they are unchanged.
    pub fn dump_state(&self) -> String {
        let memory = self.redis(&["HGETALL", self.scope.memory_key()]);
        format!("{memory}\n-\n{}", self.lease())
    }
}

/// The operation that lets a new voter vote at once: it sets a term floor, and an age beyond any TTL.
pub fn join_as_aged(instance: Instance, floor: u64, ttl: Duration) -> Operation {
    Operation::Join {
        instance,
        floor: Some(floor),
        add: 2 * MAX_TTL,
        waited: Duration::ZERO,
        ttl,
        unused_for: Duration::ZERO,
    }
}

pub fn grant(ballot: u128, term: GrantTerm, seen: RecordVersion) -> Operation {
    Operation::Grant { ballot: Ballot(ballot), ttl: TTL, seen, key_did_not_expire: false, term }
}

pub fn observation(response: VoterResponse) -> Observation {
    match response {
        VoterResponse::Observed(observation) => observation,
        other => panic!("not observed but {other:?}"),
    }
}

pub fn high_water_at(instance: Instance, version: u64) -> VersionHighWaterMark {
    VersionHighWaterMark { instance, version }
}

/// Takes a backup of the server, as `redis-cli` does.
pub fn back_up(server: &LocalServer) {
    let file = server.directory().join("backup.rdb");
    let port = server.port().to_string();
    process::stdout_of(std::process::Command::new("redis-cli").args(["-p", &port, "--rdb"]).arg(&file));
}

/// A port that sends the same bytes to every connection, until the test ends.
pub fn serve_fixed_response(what: Vec<u8>, is_endless: bool) -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut request = [0; 64];
            // The client may be gone already.
            let _ = stream.read(&mut request);
            while stream.write_all(&what).is_ok() && is_endless {}
        }
    });
    port
}

/// The time until a condition is checked again. It grows with the wait, because a check costs about a
/// millisecond of CPU time and dozens of tests wait at once. The longest is a tenth of the renew interval of
/// a ttl of 2 s.
pub fn poll_interval(waited: Duration) -> Duration {
    (waited / 4).clamp(Duration::from_millis(2), Duration::from_millis(40))
}

/// Waits for a condition, within twice [`TEST_TIMEOUT`].
#[expect(clippy::disallowed_methods, reason = "how long a test waits")]
pub async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = tokio::time::Instant::now();
    while !condition() {
        assert!(begun.elapsed() < TEST_TIMEOUT * 2, "never: {what}");
        tokio::time::sleep(poll_interval(begun.elapsed())).await;
    }
}
