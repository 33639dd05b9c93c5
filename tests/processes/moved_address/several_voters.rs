//! The address of one of three voters moves, and the other two remember the new server.

use std::time::Duration;

use quorate_testkit::Version;
use quorate_testkit::candidate::{Launch, Voters, eventually, memory_field};
use quorate_testkit::failover::replicate_and_wait;
use quorate_testkit::forwarder::Forwarder;

use super::fixture::Target;
use super::{MOVED, TIME_TO_WIN, TTL, side_by_side};

/// Long enough for a candidate to ask a nearer voter first.
const DISTANCE: Duration = Duration::from_millis(100);

/// Each standby has a majority nearby, and these share no server.
#[test]
#[ignore = "tier 2"]
fn standbys_on_different_servers_of_one_voter_elect_one_successor() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let voters = Voters::new(3);
        voters.warm_up(TTL);
        let [old, b, c] = &voters.servers[..] else { panic!("three servers") };
        let new = Version::Redis70.start();
        let [distant_b, distant_c] = [b, c].map(|server| Forwarder::slow(server.port(), DISTANCE));
        let launch = |identity, urls: [String; 3]| {
            Launch::new(identity, ["a", "b", "c"].into_iter().zip(urls), TTL).start()
        };
        let leader = launch("leader", [old.url(), b.url(), c.url()]);
        eventually("the first candidate leads", || leader.leads());
        let address = Forwarder::to(old.port());
        let earlier = launch("earlier", [address.url(), b.url(), distant_c.url()]);
        eventually("the first standby has connected", || {
            earlier.sees_leader("leader") && address.accepted() > 0
        });

        if target == Target::Replica {
            replicate_and_wait(&new, old);
            new.replicate(None).unwrap();
        }
        address.redirect_new_connections(new.port());
        let later = launch("later", [address.url(), distant_b.url(), c.url()]);
        eventually("both standbys see the leader", || {
            earlier.sees_leader("leader") && later.sees_leader("leader")
        });
        std::thread::sleep(TIME_TO_WIN);
        assert_ne!(memory_field(&new, ":floor"), "");
        eventually("the first standby has found the move", || earlier.log().contains(MOVED));

        assert_eq!(leader.terminate().0, Some(0));
        eventually("a standby leads, and the other sees that", || {
            assert!(!(earlier.leads() && later.leads()), "two lead");
            earlier.leads() && later.sees_leader("earlier") || later.leads() && earlier.sees_leader("later")
        });
    });
}
