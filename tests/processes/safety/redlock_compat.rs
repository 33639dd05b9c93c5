//! Compatibility with classic Redlock: real locks of other libraries, taken on the lease key, next to real
//! candidates.
//!
//! `redlock-py` with three servers and with one; with one also redis-py's `Lock` and the `WATCH`/`MULTI` lock
//! of tutorials, which support no more. Pinned in scripts/test-neighbours.txt, installed by
//! `scripts/tools.sh neighbours`.

mod lock;

use std::time::Duration;

use lock::{Kind, Lock};
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, boot_time, count, eventually, has_lease, memory_field, since, throughout,
};
use quorate_testkit::process::quorate;

/// Long enough for a busy machine to renew in.
const TTL: Duration = Duration::from_secs(4);
/// The TTL of another library's lock that is left to expire.
const FOREIGN_TTL: Duration = Duration::from_secs(2);

/// Generates one test for each of the other libraries' locks.
macro_rules! for_each_foreign_lock {
    ($(#[$meta:meta])* fn $name:ident($kind:ident) $body:block) => {
        $(#[$meta])*
        mod $name {
            use super::*;
            fn body($kind: Kind) $body
            #[test]
            #[ignore = "tier 3: needs Python packages"]
            fn redlock_py_over_three() {
                body(Kind::RedlockPy { voters: 3 });
            }
            #[test]
            #[ignore = "tier 3: needs Python packages"]
            fn redlock_py_over_one() {
                body(Kind::RedlockPy { voters: 1 });
            }
            #[test]
            #[ignore = "tier 3: needs Python packages"]
            fn redis_py_over_one() {
                body(Kind::RedisPy);
            }
            #[test]
            #[ignore = "tier 3: needs Python packages"]
            fn tutorial_over_one() {
                body(Kind::Tutorial);
            }
        }
    };
}

fn start(voters: &Voters, identity: &str) -> Agent {
    let launch = Launch::new(identity, voters.urls(), TTL);
    launch.environment("QUORATE_ALLOW_SINGLE_VOTER", "true").start()
}

/// A candidate that would lead, if it were not for the lock.
fn start_blocked_by_lock(voters: &Voters) -> Agent {
    let agent = start(voters, "quorate");
    eventually("the lock is seen", || {
        let status = agent.status();
        status["voter"].as_array().unwrap().iter().all(|voter| voter["foreignKey"].is_object())
    });
    assert!(!agent.leads());
    agent
}

for_each_foreign_lock! {
    fn foreign_lock_blocks_election_until_released(kind) {
        let voters = Voters::warmed_up(kind.voters(), TTL);
        let mut lock = Lock::of(kind, &voters);
        // For longer than this test may wait: it ends because it is released.
        assert!(lock.take(Some(Duration::from_mins(10))));
        let agent = start_blocked_by_lock(&voters);
        let term = memory_field(&voters.servers[0], ":highest");
        assert_eq!(term, quorate_testkit::candidate::SEEDED_TERM.to_string(), "nothing was granted");
        assert!(lock.release());
        eventually("it leads", || agent.leads());
        assert!(agent.term().unwrap() > quorate_testkit::candidate::SEEDED_TERM);
    }
}

for_each_foreign_lock! {
    fn foreign_lock_blocks_election_until_expired(kind) {
        let voters = Voters::warmed_up(kind.voters(), TTL);
        let mut lock = Lock::of(kind, &voters);
        let taken = boot_time();
        assert!(lock.take(Some(FOREIGN_TTL)));
        let agent = start(&voters, "quorate");
        eventually("it leads", || agent.leads());
        assert!(since(taken) >= FOREIGN_TTL, "it led {:?} after their lock was taken", since(taken));
        // A quorum elects; the others are taken right after.
        eventually("it holds all", || agent.holds(kind.voters()));

        // Theirs is over, and releasing it late takes nothing from us.
        lock.release();
        assert!(voters.servers.iter().all(has_lease));
        eventually("all are renewed", || agent.holds(kind.voters()));
        assert_eq!(count(&agent.log(), "lost"), 0);
    }
}

for_each_foreign_lock! {
    fn leader_blocks_foreign_lock_until_release(kind) {
        let voters = Voters::warmed_up(kind.voters(), TTL);
        let agent = start(&voters, "quorate");
        eventually("it leads", || agent.leads() && agent.holds(kind.voters()));
        let term = agent.term();
        let mut lock = Lock::of(kind, &voters);
        // Over several renewals, and longer than a lease lasts without.
        throughout(TTL * 11 / 10, || assert!(!lock.take(Some(TTL)), "a second holder"));
        agent.assert_still_leads(term);
        assert_eq!(count(&agent.log(), "lost"), 0);
        assert_eq!(agent.terminate().0, Some(0));
        assert!(lock.take(Some(TTL)), "released is free");
    }
}

/// The server that lost its memory is free for a moment; theirs takes what it can get, and it is not enough.
#[test]
#[ignore = "tier 3: needs Python packages"]
fn voter_data_loss_gives_redlock_py_no_majority() {
    let mut voters = Voters::warmed_up(3, TTL);
    let agent = start(&voters, "quorate");
    eventually("it leads", || agent.leads() && agent.holds(3));
    let term = agent.term();
    let mut lock = Lock::of(Kind::RedlockPy { voters: 3 }, &voters);
    for server in &mut voters.servers {
        server.restart(RestartData::Empty).unwrap();
        assert!(!lock.take(Some(TTL)), "a second holder");
        eventually("it is readmitted", || has_lease(server) && agent.holds(3));
    }
    assert_eq!((agent.term(), count(&agent.log(), "lost")), (term, 0));
}

/// Of the three locks, only redis-py's has no TTL by default. Redis never expires such a key.
#[test]
#[ignore = "tier 3: needs Python packages"]
fn foreign_lock_without_ttl_blocks_election_and_is_reported() {
    let voters = Voters::warmed_up(1, TTL);
    let mut lock = Lock::of(Kind::RedisPy, &voters);
    assert!(lock.take(None));
    let agent = start_blocked_by_lock(&voters);
    eventually("the log tells", || agent.log().contains("has no ttl"));
    eventually("the metric tells", || agent.metric("quorate_voter_foreign_key{voter=\"a\"}") > 0.0);
    let mut status = quorate(&["status", "--election=orders", "--allow-single-voter"], voters.urls());
    status.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    let reported = String::from_utf8(status.output().unwrap().stdout).unwrap();
    assert!(reported.contains("has no TTL"), "{reported}");

    let begun = boot_time();
    // Longer than any lease of ours lasts.
    while since(begun) < TTL * 11 / 10 {
        assert!(!agent.leads());
        std::thread::sleep(TTL / 100);
    }
    assert!(lock.release());
    eventually("it leads", || agent.leads());
}
