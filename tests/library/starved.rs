//! Work is told to stop by a timer of its own runtime, while the runtime that renews its lease gets no CPU
//! time.

use std::assert_matches;
use std::time::Duration;

use quorate::{Assignment, Elections, EndReason};
use quorate_testkit::candidate::Voters as Servers;
use tokio::runtime::{Builder, Runtime};

use crate::{LONG_TTL, TTL, VOTER_TIMEOUT, block_on, candidate, connect, elected, with_timeout};

/// Its tasks run only during its `block_on`.
fn renewing_runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
fn leadership_lapses_while_renewing_runtime_is_starved() {
    let servers = Servers::warmed_up(3, TTL);
    let renewing = renewing_runtime();
    let mut election = renewing.block_on(async { candidate("alone").start(&connect(&servers)).unwrap() });
    let leadership = renewing.block_on(elected(&mut election));
    assert_eq!(block_on(with_timeout(leadership.wait())), EndReason::Lapsed);
}

#[test]
fn max_hold_fires_while_renewing_runtime_is_starved() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    let renewing = renewing_runtime();
    let lock = renewing.block_on(async {
        let lock = connect(&servers).lock("invoice").ttl(LONG_TTL).hold_at_most(Duration::from_secs(1));
        with_timeout(lock.take()).await.unwrap()
    });
    assert_eq!(block_on(with_timeout(lock.leadership().wait())), EndReason::HeldTooLong);
}

#[test]
fn election_set_on_starved_runtime_reports_lost_leadership_once() {
    let servers = Servers::warmed_up(3, TTL);
    let renewing = renewing_runtime();
    let set = Elections::builder(["orders"]).each(|each| each.ttl(TTL).voter_timeout(VOTER_TIMEOUT));
    let mut set = renewing.block_on(async { set.start(&connect(&servers)).unwrap() });
    let Ok(Assignment::Lead(leadership)) = renewing.block_on(with_timeout(set.next())) else {
        panic!("not elected")
    };
    // The deadline that the set has seen moves.
    renewing.block_on(async { tokio::time::sleep(TTL / 2).await });

    let without_timers = Builder::new_current_thread().build().unwrap();
    let stop = without_timers.block_on(set.next());
    assert_matches!(stop, Ok(Assignment::Stop { reason: EndReason::Lapsed, .. }));
    assert!(!leadership.may_work());
    renewing.block_on(async {
        // Meanwhile the election's task sees the lapse, too.
        assert!(tokio::time::timeout(TTL / 10, set.next()).await.is_err());
        with_timeout(leadership.resign()).await;
        assert_matches!(with_timeout(set.next()).await, Ok(Assignment::Lead(_)));
    });
}
