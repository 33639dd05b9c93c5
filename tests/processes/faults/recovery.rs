//! After each passing fault of the servers or their addresses somebody leads again, with a larger term,
//! without an operator.

use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::Version;
use quorate_testkit::candidate::{Agent, Launch, VOTER_NAMES, eventually, memory_field, throughout};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::sharded::{Hashing, ShardedEndpoint};

const TTL: Duration = Duration::from_secs(2);
/// Each mode of `trustServers`, and a sharded service.
const KINDS: [(&str, Hashing); 4] =
    [("none", Hashing::Off), ("data", Hashing::Off), ("all", Hashing::Off), ("data", Hashing::LastTag)];

/// Voters behind addresses that can be moved, and their only candidate.
struct Deployment {
    servers: Vec<LocalServer>,
    addresses: Vec<Forwarder>,
    urls: Vec<(&'static str, String)>,
    trust: &'static str,
    hashing: Hashing,
    candidate: Option<Agent>,
    last_term: Option<u64>,
}

impl Deployment {
    fn new(voters: usize, (trust, hashing): (&'static str, Hashing)) -> Self {
        let servers: Vec<_> = (0..voters).map(|_| Version::Redis70.start()).collect();
        let addresses: Vec<_> = servers.iter().map(|server| Forwarder::to(server.port())).collect();
        let urls =
            VOTER_NAMES.into_iter().zip(addresses.iter().map(|address| url(address, hashing))).collect();
        let mut deployment =
            Self { servers, addresses, urls, trust, hashing, candidate: None, last_term: None };
        deployment.assert_new_candidate_leads("the first start", voters);
        deployment
    }

    fn launch(&self, urls: Vec<(&'static str, String)>) -> Launch {
        let launch = Launch::new("candidate", urls, TTL).flag("--allow-single-voter", "true");
        launch.flag("--trust-servers", self.trust)
    }

    /// Asserts that the running candidate leads again, and holds this number of voters.
    fn assert_recovers(&mut self, fault: &str, voters: usize) {
        let candidate = self.candidate.as_ref().unwrap();
        let mut term = None;
        eventually(&format!("a leader after {fault} ({}, {:?})", self.trust, self.hashing), || {
            term = candidate.term().filter(|_| candidate.holds(voters));
            term.is_some()
        });
        assert!(term >= self.last_term, "{fault}");
        self.last_term = term;
    }

    /// The same for a candidate that has seen nothing of the fault.
    fn assert_new_candidate_leads(&mut self, fault: &str, voters: usize) {
        self.candidate.take().map(Agent::terminate);
        let before = self.last_term;
        self.candidate = Some(self.launch(self.urls.clone()).start());
        self.assert_recovers(fault, voters);
        assert!(self.last_term > before, "{fault}");
    }

    /// The voter's server ends, and an empty one starts elsewhere. No address leads to it yet.
    fn replace(&mut self, voter: usize) {
        self.servers[voter].kill();
        self.servers[voter] = Version::Redis70.start();
    }

    fn redirect_address(&self, address: usize, server: usize) {
        self.addresses[address].redirect(self.servers[server].port());
    }

    fn has_name(&self, server: usize, name: &str) -> bool {
        memory_field(&self.servers[server], ":voter") == name
    }

    /// The first voter restarts empty, comes back under its host name, and comes back under another URL.
    fn assert_survives_server_loss(&mut self) {
        let all = self.servers.len();
        let has_rejoined = |this: &Self| !memory_field(&this.servers[0], "=orders").is_empty();
        self.servers[0].restart(RestartData::Empty).unwrap();
        eventually("it is used again", || has_rejoined(self));
        self.assert_new_candidate_leads("an empty restart", all);
        self.replace(0);
        self.redirect_address(0, 0);
        eventually("the new server is used", || has_rejoined(self));
        self.assert_recovers("a move of a host name", all);
        self.replace(0);
        self.addresses[0] = Forwarder::to(self.servers[0].port());
        self.urls[0].1 = url(&self.addresses[0], self.hashing);
        self.assert_new_candidate_leads("a new URL", all);
    }
}

fn url(address: &Forwarder, hashing: Hashing) -> String {
    if hashing == Hashing::Off { address.url() } else { ShardedEndpoint::to(address.port(), hashing).url() }
}

/// Runs the scenario for all kinds in parallel, because it mostly waits.
fn for_each_kind(voters: usize, scenario: impl Fn(Deployment) + Sync) {
    std::thread::scope(|scope| {
        for kind in KINDS {
            let scenario = &scenario;
            scope.spawn(move || scenario(Deployment::new(voters, kind)));
        }
    });
}

#[test]
#[ignore = "tier 3"]
fn single_voter_recovers_from_outage_data_loss_and_move() {
    for_each_kind(1, |mut deployment| {
        deployment.addresses[0].cut();
        eventually("nobody leads", || !deployment.candidate.as_ref().unwrap().leads());
        deployment.servers[0].restart(RestartData::Saved).unwrap();
        deployment.addresses[0].heal();
        deployment.assert_recovers("an outage", 1);
        deployment.assert_survives_server_loss();
    });
}

#[test]
#[ignore = "tier 3"]
fn three_voters_recover_from_outage_data_loss_and_move() {
    for_each_kind(3, |mut deployment| {
        deployment.assert_survives_server_loss();
        deployment.servers[2].kill();
        deployment.assert_new_candidate_leads("the death of a voter", 2);
        deployment.servers[0].restart(RestartData::Empty).unwrap();
        deployment.assert_new_candidate_leads("an empty restart next to a dead voter", 2);
        deployment.replace(2);
        deployment.redirect_address(2, 2);
        deployment.assert_recovers("the return of the dead voter", 3);
    });
}

#[test]
#[ignore = "tier 3"]
fn voters_recover_from_swapped_addresses() {
    for_each_kind(3, |mut deployment| {
        (0..2).for_each(|voter| deployment.replace(voter));
        deployment.redirect_address(0, 1);
        deployment.redirect_address(1, 0);
        eventually("both have the wrong name", || deployment.has_name(0, "b") && deployment.has_name(1, "a"));
        deployment.assert_new_candidate_leads("a crossing", 3);
        (0..2).for_each(|voter| deployment.redirect_address(voter, voter));
        deployment.assert_new_candidate_leads("the end of a crossing", 3);
        assert!(deployment.has_name(0, "a") && deployment.has_name(1, "b"));
    });
}

#[test]
#[ignore = "tier 3"]
fn voter_recovers_from_misrouted_address() {
    for_each_kind(3, |mut deployment| {
        deployment.replace(1);
        deployment.redirect_address(0, 1);
        eventually("it has the first voter's name", || deployment.has_name(1, "a"));
        (0..2).for_each(|voter| deployment.redirect_address(voter, voter));
        eventually("it has its own", || deployment.has_name(1, "b"));
        deployment.assert_new_candidate_leads("two servers with one name", 3);
    });
}

#[test]
#[ignore = "tier 3"]
fn voter_recovers_after_taking_address_of_dead_voter() {
    for_each_kind(3, |mut deployment| {
        deployment.servers[0].kill();
        deployment.replace(1);
        deployment.redirect_address(0, 1);
        eventually("it has the dead voter's name", || deployment.has_name(1, "a"));
        (0..2).for_each(|voter| deployment.redirect_address(voter, voter));
        eventually("it has its own", || deployment.has_name(1, "b"));
        deployment.assert_recovers("a move to a dead voter's address", 2);
    });
}

#[test]
#[ignore = "tier 2"]
fn candidate_with_swapped_urls_cannot_claim_idle_voters() {
    let mut deployment = Deployment::new(3, KINDS[0]);
    deployment.candidate.take().map(Agent::terminate);
    let instances =
        || deployment.servers.iter().map(|one| memory_field(one, ":instance")).collect::<Vec<_>>();
    let before = instances();
    let mut urls = deployment.urls.clone();
    (urls[0].0, urls[1].0) = ("b", "a");
    let misfit = deployment.launch(urls).start();
    eventually("it names the cause", || misfit.status()["voter"].to_string().contains("Crossed addresses"));
    throughout(4 * TTL, || assert!(!misfit.leads()));
    assert_eq!(instances(), before);
}
