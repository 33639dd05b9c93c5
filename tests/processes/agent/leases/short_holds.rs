//! An agent next to the voters takes a lock for moments, while a distant agent waits for the same lock.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::released_program;

use super::*;

/// How far the waiter is from the voters, in each direction.
const DISTANCE: Duration = Duration::from_millis(15);
const PAUSE: Duration = Duration::from_millis(10);
/// A turn takes about 12 round trips, in which the near agent gets 36 locks at most. A waiter that only backs
/// off loses as many in each backoff.
const MAX_LOCKS_AHEAD: u64 = 120;
const WAITS: usize = 8;

fn assert_distant_waiter_gets_turns(voter_count: usize, near: impl FnOnce(Launch) -> Launch) {
    let voters = Voters::warmed_up(voter_count, TTL);
    let links: Vec<_> =
        voters.servers.iter().map(|server| Forwarder::slow(server.port(), DISTANCE)).collect();
    let distant_urls = voters.urls().into_iter().zip(&links).map(|((name, _), link)| (name, link.url()));
    let distant = Host::of(Launch::agent("distant", distant_urls, TTL));
    let near = Host::of(near(Launch::agent("near", voters.urls(), TTL)));
    distant.take(&lock()).delete();

    let near_locks = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    let count = || near_locks.load(Ordering::SeqCst);
    let take_often = |client: Client| {
        while !is_over.load(Ordering::SeqCst) {
            client.take(&lock()).delete();
            near_locks.fetch_add(1, Ordering::SeqCst);
            thread::sleep(PAUSE);
        }
    };
    let locks_ahead_of_waiter = |_| {
        // After some releases that nobody hears, the near agent stops checking the queue.
        let before = count();
        eventually("the near agent takes its locks", || count() >= before + 10);
        let before = count();
        let lease = distant.take(&lock());
        let ahead = count() - before;
        lease.delete();
        ahead
    };

    let ahead: Vec<_> = thread::scope(|scope| {
        let client = near.client.clone();
        scope.spawn(|| take_often(client));
        let waiting = std::panic::AssertUnwindSafe(|| (0..WAITS).map(locks_ahead_of_waiter).collect());
        let outcome = std::panic::catch_unwind(waiting);
        is_over.store(true, Ordering::SeqCst);
        outcome.unwrap()
    });
    assert!(ahead.iter().all(|&locks| locks <= MAX_LOCKS_AHEAD), "locks ahead of each wait: {ahead:?}");
}

#[test]
#[ignore = "tier 2"]
fn short_holds_do_not_starve_distant_waiter() {
    for voter_count in [1, 3] {
        assert_distant_waiter_gets_turns(voter_count, |launch| launch);
    }
}

#[test]
#[ignore = "tier 2"]
fn short_holds_of_last_release_do_not_starve_distant_waiter() {
    let Some(last) = released_program() else { return };
    for voter_count in [1, 3] {
        assert_distant_waiter_gets_turns(voter_count, |launch| launch.with_program(&last));
    }
}
