//! Two servers behind one address, and the candidates that use it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, eventually, memory_field, since};
use quorate_testkit::failover::replicate_and_wait;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::LeaderEndpoint;
use quorate_testkit::{ACL_RULES, TEST_TIMEOUT, Version, start};

use super::{TTL, assert_logged};

pub const PASSWORD: &str = "sesame";
/// Two leaders that the rule does not prevent lead for seconds, so sampling need not be faster.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// What the new server is before the move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Replica,
    Empty,
}

pub struct Fixture {
    pub candidates: Vec<Agent>,
    pub address: Forwarder,
    /// The address as seen by a host whose cache keeps the former answer.
    pub cached: Forwarder,
    pub old: LocalServer,
    pub new: LocalServer,
    pub ttl: Duration,
    /// The elections that are sampled.
    pub elections: Vec<String>,
    /// Variables for all candidates.
    pub environment: Vec<(&'static str, &'static str)>,
    /// The latest term of each election that a sample has shown, and its leader.
    latest: BTreeMap<String, (u64, String)>,
}

impl Fixture {
    /// The old server can vote at once.
    pub fn new(target: Target) -> Self {
        Self::unused(target, Version::Redis70).warmed_up(TTL)
    }

    pub fn unused(target: Target, version: Version) -> Self {
        let user = format!("user quorate on >{PASSWORD} {ACL_RULES}");
        let [old, new] = [(); 2].map(|()| start(version.options().line(&user)));
        if target == Target::Replica {
            replicate_and_wait(&new, &old);
        }
        let [address, cached] = [(); 2].map(|()| Forwarder::to(old.port()));
        let fixture = Self {
            candidates: Vec::new(),
            address,
            cached,
            old,
            new,
            ttl: TTL,
            elections: vec!["orders".to_owned()],
            environment: Vec::new(),
            latest: BTreeMap::new(),
        };
        fixture.write_password(PASSWORD);
        fixture
    }

    pub fn warmed_up(self, ttl: Duration) -> Self {
        Self { old: warm_up(self.old, ttl), ttl, ..self }
    }

    pub fn password_file(&self) -> PathBuf {
        self.new.directory().join("password")
    }

    pub fn write_password(&self, password: &str) {
        let draft = self.password_file().with_extension("new");
        std::fs::write(&draft, password).unwrap();
        std::fs::rename(draft, self.password_file()).unwrap();
    }

    /// Adds the login and the common variables.
    pub fn configure(&self, launch: Launch) -> Launch {
        let launch = launch
            .environment("QUORATE_AUTH_USERNAME", "quorate")
            .environment("QUORATE_AUTH_PASSWORD_FILE", self.password_file().to_str().unwrap())
            .environment("QUORATE_TIMING_VOTER_TIMEOUT", &format!("{}ms", (self.ttl / 5).as_millis()));
        self.environment.iter().fold(launch, |launch, (name, value)| launch.environment(name, value))
    }

    pub fn launch_at(&self, identity: &str, url: &str) -> Launch {
        self.configure(Launch::new(identity, [("a", url)], self.ttl))
    }

    pub fn launch(&self, identity: &str) -> Launch {
        self.launch_at(identity, &self.address.url())
    }

    pub fn start(&mut self, identity: &str) {
        self.add(self.launch(identity));
    }

    /// Starts a candidate that is sampled from now on.
    pub fn add(&mut self, launch: Launch) {
        self.candidates.push(launch.start());
    }

    /// Starts the candidates "leader" and "standby".
    pub fn elect(&mut self) {
        self.elect_with(Self::launch);
    }

    pub fn elect_with(&mut self, launch: impl Fn(&Self, &str) -> Launch) {
        self.add(launch(self, "leader"));
        self.await_leader();
        self.add(launch(self, "standby"));
        eventually("the standby sees it", || self.candidate("standby").sees_leader("leader"));
    }

    pub fn candidate(&self, identity: &str) -> &Agent {
        self.candidates.iter().find(|one| one.identity == identity).unwrap()
    }

    pub fn terminate(&mut self, identity: &str) {
        let index = self.candidates.iter().position(|one| one.identity == identity).unwrap();
        assert_eq!(self.candidates.remove(index).terminate().0, Some(0));
    }

    /// Promotes the new server if it is a replica, and points the address to it.
    pub fn move_address(&self) {
        self.new.replicate(None).unwrap();
        self.address.redirect_new_connections(self.new.port());
    }

    /// Returns the leader of each election that has one. Panics if two have led at once, or a term has fallen.
    pub fn sample(&mut self) -> Vec<String> {
        let mut leaders = Vec::new();
        for election in &self.elections {
            for candidate in &self.candidates {
                let (200, response) =
                    candidate.send_request(&format!("/leaderz?forMs=0&election={election}"))
                else {
                    continue;
                };
                let now = (LeaderEndpoint::Leaderz.term(&response).unwrap(), candidate.identity.clone());
                if let Some(before) = self.latest.insert(election.clone(), now.clone()) {
                    assert!(before == now || before.0 < now.0, "two lead {election}: {before:?} and {now:?}");
                }
                leaders.push(now.1);
            }
        }
        leaders
    }

    pub fn watch(&mut self, duration: Duration) {
        let begun = boot_time();
        self.watch_until("the time has passed", |_| since(begun) >= duration, duration);
    }

    /// Samples until the condition holds, which is `expected` to take so long.
    #[track_caller]
    pub fn watch_until(&mut self, what: &str, condition: impl Fn(&mut Self) -> bool, expected: Duration) {
        let begun = boot_time();
        while !condition(self) {
            assert!(since(begun) < expected + 2 * TEST_TIMEOUT, "never: {what}");
            self.sample();
            std::thread::sleep(SAMPLE_INTERVAL);
        }
    }

    #[track_caller]
    pub fn await_leader(&mut self) {
        self.watch_until("somebody leads", |all| all.sample().len() == all.elections.len(), self.ttl);
    }

    #[track_caller]
    pub fn await_reservation(&mut self) {
        let is_done = |all: &mut Self| all.elections.iter().all(|name| is_reserved(&all.new, name));
        self.watch_until("the names are reserved", is_done, self.ttl);
    }

    /// Waits until the leader of "orders" has its lease on the new server.
    #[track_caller]
    pub fn await_leader_on_new_server(&mut self) {
        let is_done = |all: &mut Self| {
            let Some(leader) = all.sample().pop() else { return false };
            let term = all.candidate(&leader).term().map(|term| term.to_string());
            memory_field(&all.new, "=orders").split(' ').nth(2) == term.as_deref()
                && lease(&all.new, "orders").starts_with("quorate")
        };
        self.watch_until("somebody leads on the new server", is_done, self.ttl);
    }

    /// Asserts that this candidate leads, in its first term.
    #[track_caller]
    pub fn assert_never_stopped(&self, identity: &str) {
        let leader = self.candidate(identity);
        eventually(&format!("{identity} still leads"), || leader.leads());
        assert_logged(leader, [("elected", 1), ("lost", 0), (super::FOLLOWS, 0)]);
    }

    #[track_caller]
    pub fn assert_acl_sufficed(&self) {
        for server in [&self.old, &self.new] {
            assert_eq!(server.command(&["ACL", "LOG"]).unwrap(), "");
        }
    }
}

/// Lets the server vote at once.
pub fn warm_up(server: LocalServer, ttl: Duration) -> LocalServer {
    let mut voters = Voters { servers: vec![server] };
    voters.warm_up(ttl);
    voters.servers.remove(0)
}

/// The value of a name's lease key, whatever the prefix and the layout of the keys.
fn lease(server: &LocalServer, name: &str) -> String {
    let keys = server.command(&["KEYS", &format!("*{name}*lease*")]).unwrap();
    keys.lines().next().map_or_default(|key| server.command(&["GET", key]).unwrap())
}

pub fn is_reserved(server: &LocalServer, name: &str) -> bool {
    lease(server, name).starts_with("held at ")
}
