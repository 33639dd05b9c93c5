//! A voter in cluster mode that is known by one endpoint, and so has no witnesses.

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{Cluster, Version};

use super::fixture::is_reserved;
use super::{FOLLOWS, MOVED, TIME_TO_WIN, TTL, assert_logged, side_by_side};

#[derive(Clone, Copy, Debug)]
enum Endpoint {
    Standalone,
    /// The node that has the key prefix's slot.
    Owner,
    OtherNode,
}

/// Starts servers. Returns them with the one that has the keys first, and the port of the endpoint.
fn start(endpoint: Endpoint) -> (Vec<LocalServer>, u16) {
    let servers = match endpoint {
        Endpoint::Standalone => vec![Version::Redis70.start()],
        Endpoint::Owner | Endpoint::OtherNode => Cluster::new(Version::Redis70).nodes,
    };
    let port = servers[usize::from(matches!(endpoint, Endpoint::OtherNode))].port();
    (servers, port)
}

fn launch(identity: &str, scheme: &str, address: &Forwarder) -> Launch {
    let url = format!("{scheme}://127.0.0.1:{}", address.port());
    Launch::new(identity, [("a", url)], TTL).environment("QUORATE_TIMING_VOTER_TIMEOUT", "1600ms")
}

#[test]
#[ignore = "tier 2"]
fn newcomer_waits_after_endpoint_has_moved() {
    let rows = [
        ("redis", Endpoint::Owner, Endpoint::OtherNode),
        ("redis+cluster", Endpoint::OtherNode, Endpoint::Owner),
        ("redis", Endpoint::Standalone, Endpoint::Owner),
    ];
    side_by_side(rows, |(scheme, from, to)| {
        let [(_old, old_port), (new, new_port)] = [from, to].map(start);
        let address = Forwarder::to(old_port);
        let leader = launch("leader", scheme, &address).start();
        eventually("it leads", || leader.leads());
        std::thread::sleep(TTL / 2);
        assert_logged(&leader, [(MOVED, 0)]);

        address.redirect_new_connections(new_port);
        let newcomer = launch("newcomer", scheme, &address).start();
        std::thread::sleep(TIME_TO_WIN);
        assert_logged(&newcomer, [("elected", 0)]);
        assert_logged(&leader, [("elected", 1), ("lost", 0), (MOVED, 1), (FOLLOWS, 0)]);
        assert!(is_reserved(&new[0], "orders"));
        assert_eq!(new[0].command(&["HVALS", "{quorate}:reserved"]).unwrap(), "orders");
    });
}

#[test]
#[ignore = "tier 2"]
fn holder_follows_rival_and_does_not_return_when_it_reconnects() {
    let rows = [
        (Endpoint::OtherNode, Endpoint::OtherNode),
        (Endpoint::Standalone, Endpoint::Owner),
        (Endpoint::Owner, Endpoint::Standalone),
    ];
    side_by_side(rows, |(from, to)| {
        let [(_old, old_port), (new, new_port)] = [from, to].map(start);
        let [address, moved] = [old_port, new_port].map(Forwarder::to);
        let late = launch("late", "redis", &address).start();
        let rival = launch("rival", "redis", &moved).start();
        eventually("both lead", || late.leads() && rival.leads());

        address.redirect_new_connections(new_port);
        eventually("it has followed", || late.sees_leader("rival"));
        new[0].command(&["CLIENT", "KILL", "TYPE", "pubsub"]).unwrap();
        std::thread::sleep(TIME_TO_WIN);
        assert_logged(&late, [("elected", 1), (MOVED, 1), (FOLLOWS, 1)]);

        assert_eq!(rival.terminate().0, Some(0));
        eventually("it leads on the new server", || late.leads());
        assert_logged(&late, [(MOVED, 1)]);
    });
}
