//! One server of a voter under Sentinel or in a cluster is down, restarts empty, or comes back at another
//! address: somebody leads again, whether the URL lists the witnesses or has one address in front of them.

use std::net::Ipv4Addr;

use quorate_local_redis::{LocalServer, ReservedPort, RestartData};
use quorate_testkit::candidate::{Agent, Launch, eventually};
use quorate_testkit::failover::replicate_and_wait;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{Cluster, Sentinels, Version};

use super::TTL;

/// Candidates with one configuration.
struct Candidates {
    url: String,
    flags: &'static [(&'static str, &'static str)],
    running: Agent,
}

impl Candidates {
    fn new(url: String, election: &str, flags: &'static [(&'static str, &'static str)]) -> Self {
        Self { running: Self::start(&url, election, flags), url, flags }
    }

    fn start(url: &str, election: &str, flags: &[(&str, &str)]) -> Agent {
        let launch = Launch::new("candidate", [("a", url)], TTL).election(election);
        let launch = flags.iter().fold(launch, |launch, (flag, value)| launch.flag(flag, value));
        launch.environment("QUORATE_ALLOW_SINGLE_VOTER", "true").start()
    }
}

/// The candidates that have run all along are confirmed after this call has begun, and so are new ones.
fn assert_all_lead_again(all: &[Candidates], after: &str) {
    for Candidates { url, flags, running } in all {
        let new = Candidates::start(url, "new", flags);
        for (which, agent) in [("running", running), ("new", &new)] {
            eventually(&format!("after {after}, the {which} candidate at {url} leads"), || {
                agent.term().is_some_and(|term| agent.code(&format!("/verify?term={term}")) == 200)
            });
        }
        new.terminate();
    }
}

fn service(ports: impl Iterator<Item = u16>) -> Forwarder {
    Forwarder::balancing((Ipv4Addr::LOCALHOST, 0).into(), &ports.collect::<Vec<_>>())
}

#[test]
#[ignore = "tier 3"]
fn sentinel_voter_recovers_from_any_server_failure() {
    let mut group = Sentinels::new(Version::Redis70);
    group.wait_for_peers();
    let endpoints: Vec<_> = group.sentinels.iter().map(|sentinel| Forwarder::to(sentinel.port())).collect();
    let service = service(endpoints.iter().map(Forwarder::port));
    let trusting = &[("--trust-servers", "data"), ("--key-prefix", "trusting")];
    let all = [
        Candidates::new(group.url(), "listed", &[]),
        Candidates::new(Sentinels::url_at(service.port()), "behind", trusting),
    ];
    assert_all_lead_again(&all, "the start");

    group.servers[1].kill();
    assert_all_lead_again(&all, "the replica is down");
    group.servers[0].restart(RestartData::Empty).unwrap();
    group.servers[1].restart(RestartData::Empty).unwrap();
    replicate_and_wait(&group.servers[1], &group.servers[0]);
    assert_all_lead_again(&all, "primary and replica restart empty");

    group.lose_primary();
    assert_all_lead_again(&all, "the primary is down");
    // Its port stays reserved.
    let _gone = std::mem::replace(&mut group.servers[0], Version::Redis70.start());
    replicate_and_wait(&group.servers[0], &group.servers[1]);
    assert_all_lead_again(&all, "it is back as a replica at another address");

    group.servers[1].kill();
    group.fail_over_by_hand(0);
    assert_all_lead_again(&all, "a failover by hand, which lowers the epoch");

    group.wait_for_peers();
    group.sentinels[0].kill();
    assert_all_lead_again(&all, "a Sentinel is down");
    // Its configuration names the first primary, which is gone.
    group.sentinels[0].restart(RestartData::Empty).unwrap();
    assert_all_lead_again(&all, "it restarts without its file");
    group.replace_sentinel(0);
    endpoints[0].redirect(group.sentinels[0].port());
    assert_all_lead_again(&all, "it is back at another address");
}

/// The node keeps its id, and listens on another port for clients.
fn move_to(node: &LocalServer, port: u16) {
    for name in ["port", "cluster-announce-port"] {
        node.command(&["CONFIG", "SET", name, &port.to_string()]).unwrap();
    }
    node.command(&["CLIENT", "KILL", "TYPE", "normal"]).unwrap();
}

#[test]
#[ignore = "tier 3"]
fn cluster_voter_recovers_from_any_node_failure() {
    let mut cluster = Cluster::of(Version::Redis70.options().line("cluster-require-full-coverage no"));
    let service = service(cluster.nodes.iter().map(LocalServer::port));
    let all = [Candidates::new(cluster.url(), "listed", &[]), Candidates::new(service.url(), "behind", &[])];
    assert_all_lead_again(&all, "the start");
    // Nodes tell each other their addresses when they ping, at half of this.
    cluster.configure("cluster-node-timeout", "4000");

    for (node, role) in [(3, "the replica"), (1, "a witness"), (0, "the primary")] {
        cluster.nodes[node].kill();
        if node != 0 {
            assert_all_lead_again(&all, &format!("{role} is down"));
        }

        cluster.nodes[node].restart(RestartData::Empty).unwrap();
        assert_all_lead_again(&all, &format!("{role} restarts empty"));
        let port = ReservedPort::new().unwrap();
        move_to(&cluster.nodes[node], port.number());
        assert_all_lead_again(&all, &format!("{role} has another address"));
        move_to(&cluster.nodes[node], cluster.nodes[node].port());
    }

    eventually("the replica follows", || {
        cluster.nodes[3].command(&["INFO", "replication"]).unwrap().contains("master_link_status:up")
    });
    cluster.lose_primary();
    assert_all_lead_again(&all, "the primary is down");
    cluster.nodes[0].restart(RestartData::Empty).unwrap();
    cluster.nodes[2].command(&["CLUSTER", "RESET", "HARD"]).unwrap();
    assert_all_lead_again(&all, "it is back, and a witness has lost its id and its peers");
}
