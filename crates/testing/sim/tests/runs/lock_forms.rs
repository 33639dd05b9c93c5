//! Locks with a longest hold, with several slots, and on several names.

use std::assert_matches;

use futures_util::future::join_all;
use quorate_api::{Error, Lock};
use quorate_host::{clock, task};
use quorate_proto::EndReason;

use super::*;

#[test]
fn hung_holder_loses_lock_after_promised_time() {
    run_program(async |process| {
        let hung = connect(&process).lock(NAME).hold_at_most(SECOND).take().await.unwrap();
        let promised = hung.remaining();
        let end = clock::now().at.plus(promised);
        assert!(promised <= SECOND + TTL * 35 / 100, "{promised:?}");
        let part = hung.leadership();

        let next = connect(&process).lock(NAME).take().await.unwrap();
        assert!(end.is_at_or_before(clock::now().at) && clock::now().at.is_before(end.plus(SECOND)));
        assert!(!hung.holds() && !part.holds() && !part.may_work() && hung.remaining().is_zero());
        assert_eq!(hung.lost().await, EndReason::HeldTooLong);
        drop(part);
        hung.release().await;
        assert!(next.verify().await, "a late release is not that of the next holder");

        let endless = connect(&process).lock("other").hold_at_most(Duration::MAX).take().await.unwrap();
        assert!(endless.holds() && endless.leadership().may_work());
    });
}

#[test]
fn concurrent_lock_attempts_fill_all_slots() {
    run_program_on_joined_voters(async |process| {
        let tries = [(); 3].map(|()| connect(&process).lock(NAME).limit(3).try_take());
        let mut slots: Vec<_> = join_all(tries).await.iter().flatten().map(Lock::slot).collect();
        slots.sort_unstable();
        assert_eq!(slots, [0, 1, 2]);
    });
}

#[test]
fn lock_all_in_opposite_orders_does_not_deadlock() {
    run_program_on_joined_voters(async |process| {
        let transfer = async |names| {
            let voters = connect(&process);
            for _ in 0..10 {
                voters.lock_all(names).take().await.unwrap().release().await;
            }
        };
        timeout(TTL / 2, join_all([transfer(["a", "b"]), transfer(["b", "a"])])).await.unwrap();
    });
}

#[test]
fn failed_lock_all_keeps_no_locks() {
    run_program(async |process| {
        let voters = connect(&process);
        let locks = voters.lock_all(["e\u{301}", "b", "é", "b"]).take().await.unwrap();
        assert_eq!(locks.iter().map(Lock::name).collect::<Vec<_>>(), ["b", "é"]);
        assert!(locks.get("e\u{301}").is_some() && locks.get("a").is_none());

        let refused = voters.lock_all(["b", "a"]).try_take().await.unwrap_err();
        assert_matches!(&refused, Error::Locked { lock, .. } if lock == "b");
        assert_eq!(voters.lock("a").holder().await, Ok(None));
        voters.lock_all(["b", "a"]).wait(SECOND).take().await.unwrap_err();
        assert!(voters.lock("a").wait(100 * MS).take().await.is_ok());
    });
}

#[test]
fn lock_all_reacquires_lock_lost_while_waiting() {
    run_program_on_joined_voters(async |process| {
        let world = &process.world;
        let voters = connect(&process);
        let term_of_a = async || voters.lock("a").holder().await.unwrap().unwrap().term;
        (0..3).for_each(|voter| set_foreign_key(world, voter, "b"));
        let waiter = task::spawn(voters.lock_all(["a", "b"]).take());
        sleep(SECOND).await;
        let before = term_of_a().await;

        stall_majority(world, TTL);
        sleep(TTL + 3 * SECOND).await;
        assert!(term_of_a().await > before);
        for voter in 0..3 {
            world.redis(voter, &["DEL", "quorate:{b}:lease"]);
        }
        let locks = waiter.await.unwrap().unwrap();
        assert!(locks.holds() && locks.get("a").unwrap().term() > before);
    });
}
