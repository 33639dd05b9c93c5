//! The library as a program uses it: through its public surface, against real servers.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not what it must be")]

mod example;
mod former_voters;
mod from_env;
mod giving_up;
mod heartbeats;
mod lead;
mod lock_forms;
mod lock_queue;
mod locks;
mod many;
mod mismatched_voter;
mod names;
mod observing;
mod overload;
mod public_api;
mod refused_locks;
mod round_trips;
mod sets;
mod settings;
mod short_tries;
mod starved;
mod stream;
mod timers;
mod trust;

use std::future::Future;
use std::time::Duration;

use quorate::{Election, ElectionBuilder, Leadership, Voters};
use quorate_testkit::candidate::Voters as Servers;

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(3);
/// For tests that wait for no lapse. A single try of a lock takes up to a fifth of it.
const LONG_TTL: Duration = Duration::from_mins(2);
/// Longer than a voter takes on a busy machine. These tests are not about voter timeouts.
const VOTER_TIMEOUT: Duration = Duration::from_millis(500);
/// Longer than anything that is waited for here.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A set of connections of its own, as another program would have.
fn connect(servers: &Servers) -> Voters {
    Voters::new(servers.urls()).unwrap()
}

fn candidate(identity: &str) -> ElectionBuilder {
    Election::builder("orders").ttl(TTL).voter_timeout(VOTER_TIMEOUT).identity(identity)
}

/// Keeps its lease and its voters on a machine that stalls for seconds, and still polls each second.
fn with_long_timeouts(election: ElectionBuilder) -> ElectionBuilder {
    election.ttl(Duration::from_secs(20)).voter_timeout(Duration::from_secs(4))
}

async fn elected(election: &mut Election) -> Leadership {
    with_timeout(election.campaign()).await.unwrap()
}

/// Awaits the future, and fails the test if it times out.
async fn with_timeout<T>(outcome: impl Future<Output = T>) -> T {
    tokio::time::timeout(WAIT_TIMEOUT, outcome).await.unwrap()
}

/// As a program's `main` would: several threads, everything enabled.
fn block_on<T>(test: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(test)
}
