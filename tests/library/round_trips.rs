//! How many round trips it takes to lock and unlock a name that nobody else wants, counted by a relay.

use std::time::Duration;

use quorate::Voters;
use quorate_testkit::candidate::{Voters as Servers, eventually};
use quorate_testkit::forwarder::Forwarder;

use crate::names::is_clean;
use crate::{LONG_TTL, WAIT_TIMEOUT, block_on, with_timeout};

/// The median of so many locks leaves out the polls and checks that a process makes now and then.
const LOCKS: usize = 9;

/// The round trips to the busiest voter, if `processes` take turns, and name their locks by number.
fn round_trips(servers: &Servers, processes: usize, wait: Duration, name: fn(usize) -> String) -> usize {
    let relays: Vec<_> = servers.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let urls: Vec<_> =
        servers.urls().into_iter().zip(&relays).map(|((name, _), relay)| (name, relay.url())).collect();
    block_on(async {
        let processes: Vec<_> = (0..processes).map(|_| Voters::new(urls.clone()).unwrap()).collect();
        for voters in &processes {
            with_timeout(voters.lock("first").ttl(LONG_TTL).take()).await.unwrap().release().await;
        }
        let mut counts = Vec::new();
        for (number, voters) in processes.iter().cycle().take(LOCKS).enumerate() {
            // Another process knows the name's last term only by the clock.
            tokio::time::sleep(Duration::from_millis(5)).await;
            let before: Vec<_> = relays.iter().map(Forwarder::requests).collect();
            let lock = voters.lock(name(number)).ttl(LONG_TTL).wait(wait);
            with_timeout(lock.take()).await.unwrap().release().await;
            counts.extend(relays.iter().zip(before).map(|(relay, before)| relay.requests() - before).max());
        }
        eventually("nothing is left", || servers.servers.iter().all(is_clean));
        counts.sort_unstable();
        counts[LOCKS / 2]
    })
}

fn assert_round_trips(voters: usize, expected: usize) {
    let servers = Servers::warmed_up(voters, LONG_TTL);
    for wait in [WAIT_TIMEOUT, Duration::ZERO] {
        assert_eq!(
            round_trips(&servers, 1, wait, |number| format!("new-{number}")),
            expected,
            "new, {wait:?}"
        );
        assert_eq!(round_trips(&servers, 1, wait, |_| "reused".to_owned()), expected, "reused, {wait:?}");
        assert_eq!(round_trips(&servers, 2, wait, |_| "shared".to_owned()), expected, "in turn, {wait:?}");
    }
}

#[test]
fn lock_takes_two_round_trips_at_single_voter() {
    assert_round_trips(1, 2);
}

#[test]
#[ignore = "tier 2"]
fn lock_takes_three_round_trips_at_three_voters() {
    assert_round_trips(3, 3);
}
