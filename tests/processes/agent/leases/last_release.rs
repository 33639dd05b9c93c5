//! Locks of this version and of the last release compete for one name.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::memory_field;
use quorate_testkit::released_program;

use super::*;

/// How many locks each version has to get between two faults.
const LOCKS_PER_PHASE: u64 = 30;

struct Hold {
    term: u64,
    host: usize,
    from: Moment,
    until: Moment,
}

fn lock_until_stopped(host: usize, client: &Client, taken: &AtomicU64, is_over: &AtomicBool) -> Vec<Hold> {
    let mut holds = Vec::new();
    while !is_over.load(Ordering::SeqCst) {
        let lease = client.take(&lock());
        let (term, from) = (lease.term, lease.granted.arrived);
        thread::sleep(Duration::from_millis(5));
        holds.push(Hold { term, host, from, until: lease.delete() });
        taken.fetch_add(1, Ordering::SeqCst);
    }
    holds
}

fn assert_versions_share_lock(voter_count: usize, faults: &[fn(&mut Voters)]) {
    let Some(last) = released_program() else { return };
    let mut voters = Voters::warmed_up(voter_count, TTL);
    let hosts = [
        Host::of(Launch::agent("last", voters.urls(), TTL).with_program(&last)),
        Host::new("current", &voters, TTL),
    ];
    let is_over = AtomicBool::new(false);
    let taken = [0, 0].map(AtomicU64::new);
    let await_locks = || {
        for count in &taken {
            count.store(0, Ordering::SeqCst);
        }
        eventually("both get locks", || {
            taken.iter().all(|count| count.load(Ordering::SeqCst) >= LOCKS_PER_PHASE)
        });
    };

    let mut holds: Vec<Hold> = thread::scope(|scope| {
        let (taken, is_over) = (&taken, &is_over);
        let clients = [0, 1].map(|host| (host, hosts[host].client.clone()));
        let threads = clients.map(|(host, client)| {
            scope.spawn(move || lock_until_stopped(host, &client, &taken[host], is_over))
        });
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            for fault in faults {
                await_locks();
                fault(&mut voters);
            }
            await_locks();
        }));
        is_over.store(true, Ordering::SeqCst);
        outcome.unwrap();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });

    holds.sort_by_key(|hold| hold.term);
    for [earlier, later] in holds.array_windows() {
        assert!(
            earlier.term < later.term && earlier.until.is_before(later.from),
            "terms {} and {}",
            earlier.term,
            later.term
        );
    }
    let of_last = holds.iter().filter(|hold| hold.host == 0).count();
    assert!(
        (holds.len() / 4..holds.len() * 3 / 4).contains(&of_last),
        "the last release got {of_last} of {}",
        holds.len()
    );
}

fn flush_scripts(voters: &mut Voters) {
    voters.servers[0].command(&["SCRIPT", "FLUSH"]).unwrap();
}

fn stall_first(voters: &mut Voters) {
    voters.stop(0..1);
    thread::sleep(Duration::from_millis(500));
    voters.resume(0..1);
}

fn restart_second_empty(voters: &mut Voters) {
    voters.servers[1].restart(RestartData::Empty).unwrap();
    eventually("it has a floor", || !memory_field(&voters.servers[1], ":floor").is_empty());
}

#[test]
#[ignore = "tier 2"]
fn versions_share_lock_at_single_voter() {
    assert_versions_share_lock(1, &[flush_scripts, stall_first]);
}

#[test]
#[ignore = "tier 2"]
fn versions_share_lock_at_three_voters() {
    assert_versions_share_lock(3, &[flush_scripts, stall_first, restart_second_empty]);
}
