//! A candidate is elected in time while a majority of the voters is healthy.

use std::time::Duration;

use quorate_proto::observer_wait;
use quorate_testkit::candidate::{boot, since};
use quorate_testkit::{TEST_TIMEOUT, poll_interval};

use crate::chaos::stalls::Stalls;
use crate::chaos::world::{CANDIDATES, TTL, World};

pub const VIOLATION: &str = "no leader while a majority is healthy";

/// For new connections, and for attempts that collide and wait for the timeout of a silent voter.
const ELECTION: Duration = TTL.saturating_mul(2);

/// A leader, and how long the test has waited for it.
pub struct Elected {
    pub candidate: usize,
    pub took: Duration,
}

/// After any faults. A voter that lost its data may cost two waits, and the ballot of a dead leader one more.
pub fn leader(world: &World, stalls: &Stalls) -> Elected {
    wait(world, stalls, None, 3 * observer_wait(TTL))
}

/// While the former leader is still down. Only its lease has to expire.
pub fn successor(world: &World, stalls: &Stalls, former: usize) -> Elected {
    wait(world, stalls, Some(former), observer_wait(TTL))
}

fn wait(world: &World, stalls: &Stalls, except: Option<usize>, expiry: Duration) -> Elected {
    let begun = boot();
    loop {
        let asked = boot();
        let leader = (0..CANDIDATES).find(|candidate| Some(*candidate) != except && world.leads(*candidate));
        let took = since(begun);
        if let Some(candidate) = leader {
            return Elected { candidate, took };
        }
        let undisturbed = stalls.undisturbed(&(begun..asked));
        assert!(
            undisturbed < expiry + ELECTION && asked < begun + expiry + 2 * TEST_TIMEOUT,
            "{VIOLATION}: for {took:?}, and for {undisturbed:?} without stalls of the machine"
        );
        std::thread::sleep(poll_interval(took));
    }
}
