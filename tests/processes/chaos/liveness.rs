//! A candidate is elected in time while a majority of the voters is healthy.

use std::time::Duration;

use quorate_proto::observer_wait;
use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::{TEST_TIMEOUT, poll_interval};

use crate::chaos::fixture::{CANDIDATES, ChaosFixture, TTL};
use crate::chaos::stalls::Stalls;

pub const VIOLATION: &str = "no leader while a majority is healthy";

/// Extra time for new connections, and for attempts that collide and wait for the timeout of a silent voter.
const ELECTION_ALLOWANCE: Duration = TTL.saturating_mul(2);

/// A leader, and how long the test has waited for it.
pub struct Elected {
    pub candidate: usize,
    pub took: Duration,
}

/// Waits for a leader after any faults. A voter that lost its data may cost two waits, and the ballot of a
/// dead leader one more.
pub fn leader(fixture: &ChaosFixture, stalls: &Stalls) -> Elected {
    wait(fixture, stalls, None, 3 * observer_wait(TTL))
}

/// Waits for a successor while the former leader is still down. Only its lease has to expire.
pub fn successor(fixture: &ChaosFixture, stalls: &Stalls, former: usize) -> Elected {
    wait(fixture, stalls, Some(former), observer_wait(TTL))
}

fn wait(fixture: &ChaosFixture, stalls: &Stalls, except: Option<usize>, expiry: Duration) -> Elected {
    let begun = boot_time();
    loop {
        let requested_at = boot_time();
        let leader =
            (0..CANDIDATES).find(|candidate| Some(*candidate) != except && fixture.leads(*candidate));
        let took = since(begun);
        if let Some(candidate) = leader {
            return Elected { candidate, took };
        }
        let time_without_stalls = stalls.time_without_stalls(&(begun..requested_at));
        assert!(
            time_without_stalls < expiry + ELECTION_ALLOWANCE
                && requested_at < begun + expiry + 2 * TEST_TIMEOUT,
            "{VIOLATION}: for {took:?}, and for {time_without_stalls:?} without stalls of the machine"
        );
        std::thread::sleep(poll_interval(took));
    }
}
