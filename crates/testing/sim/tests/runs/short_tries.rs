//! Time passes while nobody watches: each try is a process of its own, as under cron.

use std::assert_matches;
use std::ops::Range;

use futures_util::future::join_all;
use quorate_api::{Error, NotAcquired};
use quorate_sim::process::SILENT_FIRST;
use quorate_sim::workloads::cron::{Job, exec_once};

use super::*;

const ACCOUNTS: [&str; 5] = ["account-1", "account-2", "account-3", "account-4", "account-5"];
/// The host of the tries. Holders run on others.
const TRY_HOST: usize = 0;

async fn try_once(world: &Arc<World>, name: &'static str, ttl: Duration) -> Result<(), NotAcquired> {
    result_of(world, TRY_HOST, async move |process| {
        connect(&process).lock(name).ttl(ttl).try_take_explained().await?.release().await;
        Ok(())
    })
    .await
}

/// Holds some of the accounts until its shutdown.
async fn holder_of(world: &Arc<World>, host: usize, accounts: Range<usize>) -> Arc<Process> {
    let holder = world.start(host, async |process| {
        let names = ACCOUNTS[accounts].iter().copied();
        let locks = connect(&process).lock_all(names).identity(process.identity()).take().await.unwrap();
        process.shutdown.cancelled().await;
        locks.release().await;
    });
    sleep(SECOND).await;
    holder
}

async fn crash_while_holding(world: &Arc<World>, accounts: Range<usize>) {
    let_voters_join(world).await;
    holder_of(world, 1, accounts).await;
    Fault::Kill(1).inject(world, MS);
}

#[test]
fn lock_attempt_after_holder_crash_on_other_host_reports_retry_time() {
    run(async |world| {
        crash_while_holding(world, 0..1).await;
        sleep(TTL + SECOND).await;
        let refused = try_once(world, ACCOUNTS[0], TTL).await.unwrap_err();
        let retry_in = refused.retry_in.unwrap();
        let Error::Undecided { holder: Some(holder), .. } = &refused.error else { unreachable!("{refused}") };
        assert_eq!((holder.identity.as_deref(), holder.retry_in), (Some("host-1"), Some(retry_in)));
        assert!(holder.renewed_ago.unwrap() >= TTL && retry_in < TTL + TTL / 50, "{refused}");
        sleep(retry_in.saturating_sub(SECOND)).await;
        try_once(world, ACCOUNTS[0], TTL).await.unwrap_err();
        sleep(SECOND + 100 * MS).await;
        try_once(world, ACCOUNTS[0], TTL).await.unwrap();
    });
}

/// The first try gives up before voter 0 has responded, so only the other two voters store its waiting time.
/// The retry needs both of them, although voters 0 and 2 respond first.
#[test]
fn retry_succeeds_although_needed_voter_responds_late() {
    for lateness in [10 * MS, 600 * MS, 1200 * MS] {
        run(async |world| {
            crash_while_holding(world, 0..1).await;
            sleep(TTL + SECOND).await;
            break_links(world, links(TRY_HOST, 0), LinkFault::RequestsHeld, 50 * MS);
            let retry_in = try_once(world, ACCOUNTS[0], TTL).await.unwrap_err().retry_in.unwrap();
            sleep(retry_in + 100 * MS).await;
            break_links(world, links(TRY_HOST, 1), LinkFault::RequestsHeld, lateness);
            let tried = try_once(world, ACCOUNTS[0], TTL).await;
            assert!(tried.is_ok(), "{lateness:?}: {tried:?}");
        });
    }
}

#[test]
fn retry_reports_new_retry_time_if_needed_voter_stays_silent() {
    run(async |world| {
        crash_while_holding(world, 0..1).await;
        sleep(TTL + SECOND).await;
        break_links(world, links(TRY_HOST, 0), LinkFault::RequestsHeld, 50 * MS);
        sleep(try_once(world, ACCOUNTS[0], TTL).await.unwrap_err().retry_in.unwrap() + 100 * MS).await;
        break_links(world, links(TRY_HOST, 1), LinkFault::Partition, NEVER);
        let refused = try_once(world, ACCOUNTS[0], TTL).await.unwrap_err();
        assert_matches!(refused.error, Error::Undecided { holder: Some(_), .. }, "{refused}");
        sleep(refused.retry_in.unwrap() + 100 * MS).await;
        try_once(world, ACCOUNTS[0], TTL).await.unwrap();
    });
}

#[test]
fn second_lock_all_attempt_succeeds_after_holder_crash_on_other_host() {
    for has_expired in [false, true] {
        run(async |world| {
            let try_all =
                async |process: Arc<Process>| connect(&process).lock_all(ACCOUNTS).try_take().await.map(drop);
            crash_while_holding(world, 0..5).await;
            sleep(if has_expired { TTL + SECOND } else { Duration::ZERO }).await;
            match result_of(world, TRY_HOST, try_all).await {
                Err(Error::Locked { .. }) if !has_expired => {}
                Err(Error::Undecided { holder: Some(_), .. }) if has_expired => {}
                other => unreachable!("{other:?}"),
            }
            sleep(TTL + TTL / 20).await;
            result_of(world, TRY_HOST, try_all).await.unwrap();
        });
    }
}

/// The waiters give up behind the head of their local queue, at its head, and just after they have moved up.
#[test]
fn local_waiters_learn_expired_holder_and_retry_time() {
    run(async |world| {
        crash_while_holding(world, 0..1).await;
        sleep(TTL + SECOND).await;
        result_of(world, TRY_HOST, async |process| {
            let voters = connect(&process);
            let limits = [2 * SECOND, SECOND, 2 * SECOND + MS, 3 * SECOND];
            let waits = limits.map(|limit| voters.lock(ACCOUNTS[0]).wait(limit).take_explained());
            for (limit, result) in limits.into_iter().zip(join_all(waits).await) {
                let refused = result.unwrap_err();
                let Error::Undecided { holder: Some(holder), waited, .. } = &refused.error else {
                    unreachable!("{limit:?}: {refused}")
                };
                assert_eq!((holder.identity.as_deref(), *waited), (Some("host-1"), limit));
                assert!((refused.retry_in.unwrap() + limit).abs_diff(TTL) < TTL / 20, "{limit:?}: {refused}");
            }
        })
        .await;
    });
}

/// The new holder's last polls still show the expired lease.
#[test]
fn local_waiter_finds_lock_taken_once_its_neighbour_has_replaced_crashed_holder() {
    run(async |world| {
        crash_while_holding(world, 0..1).await;
        sleep(TTL + SECOND).await;
        result_of(world, TRY_HOST, async |process| {
            let voters = connect(&process);
            let waits =
                [2 * TTL; 2].map(|limit| voters.lock(ACCOUNTS[0]).identity("next").wait(limit).take());
            let results = join_all(waits).await;
            let [Ok(_), Err(Error::Locked { holder: Some(holder), .. })] = &results[..] else {
                unreachable!("{results:?}")
            };
            assert_eq!(holder.identity.as_deref(), Some("next"));
        })
        .await;
    });
}

#[test]
fn short_try_succeeds_although_first_address_is_silent() {
    for ttl in [SECOND, 2 * SECOND, TTL] {
        run_program_on_joined_voters(async move |process| {
            let with_silent =
                |(name, url): (_, String)| (name, url.replace("//", &format!("//{SILENT_FIRST}")));
            let voters = quorate_api::Voters::new(process.world.urls().map(with_silent)).unwrap();
            let tried = voters.lock(NAME).ttl(ttl).try_take().await;
            assert!(tried.is_ok(), "{ttl:?}: {tried:?}");
        });
    }
}

#[test]
fn lock_all_watches_later_locks_while_awaiting_first() {
    // The last renewal is at most a fifth of the ttl before the crash.
    for (first_is_kept, expected) in [(2 * TTL, 2 * TTL..2 * TTL + SECOND), (MS, TTL * 4 / 5..2 * TTL)] {
        run(async |world| {
            let_voters_join(world).await;
            let first = holder_of(world, 1, 0..1).await;
            holder_of(world, 2, 1..5).await;
            let waiter = world.start(TRY_HOST, async |process| {
                assert!(connect(&process).lock_all(ACCOUNTS).take().await.is_ok());
            });
            sleep(TTL + SECOND).await;
            let crashed = time::now();
            Fault::Kill(2).inject(world, MS);
            sleep(first_is_kept).await;
            first.shutdown.cancel();
            waiter.ended.cancelled().await;
            assert!(expected.contains(&since(crashed)), "{:?}", since(crashed));
        });
    }
}

#[test]
fn time_spent_in_cancelled_lock_wait_counts_toward_next_attempt() {
    run(async |world| {
        crash_while_holding(world, 0..1).await;
        result_of(world, TRY_HOST, async |process| {
            timeout(SECOND, connect(&process).lock(ACCOUNTS[0]).take()).await.unwrap_err();
            sleep(100 * MS).await;
        })
        .await;
        sleep(TTL + TTL / 20).await;
        try_once(world, ACCOUNTS[0], TTL).await.unwrap();
    });
}

#[test]
fn short_waits_add_up_to_acquire_abandoned_lock() {
    let wait_briefly =
        async |voters: &quorate_api::Voters| voters.lock(ACCOUNTS[0]).wait(TTL / 5).take().await.is_ok();
    for is_one_process in [true, false] {
        run(async |world| {
            crash_while_holding(world, 0..1).await;
            let crashed = time::now();
            let program = async move |process: Arc<Process>| {
                let voters = connect(&process);
                while !wait_briefly(&voters).await {
                    if !is_one_process {
                        return false;
                    }
                }
                true
            };
            while !result_of(world, TRY_HOST, program).await {}
            assert!((TTL..TTL + 2 * SECOND).contains(&since(crashed)), "{:?}", since(crashed));
        });
    }
}

/// Runs a script with three and with five servers that have been running for a TTL and 3 s. One of them
/// responds later than the others.
fn on_unused_servers(lateness: Duration, script: impl AsyncFn(&Arc<World>) + Copy) {
    for voters in [3, 5] {
        run_with_voters(voters, async |world| {
            sleep(TTL + 3 * SECOND).await;
            break_links(world, links(None, 1), LinkFault::ResponsesHeld, lateness);
            script(world).await;
        });
    }
}

#[test]
fn first_lock_on_unused_servers_does_not_wait() {
    on_unused_servers(80 * MS, async |world| try_once(world, NAME, TTL).await.unwrap());
}

#[test]
fn first_job_on_unused_servers_does_not_wait() {
    on_unused_servers(80 * MS, async |world| {
        let begun = time::now();
        let job = Job { number: 0, duration: SECOND, uid: None };
        assert_eq!(result_of(world, TRY_HOST, |process| exec_once(process, job)).await, None);
        assert!(world.history().tenures[0].span.start < begun + SECOND);
    });
}

/// docs/reference/guarantees.md states this limit of 0.1 s.
#[test]
fn late_server_does_not_count_as_unused() {
    on_unused_servers(200 * MS, async |world| assert_retry_in_is_accurate(world, TTL).await);
}

/// One try is refused for young voters, and the next one, when the first has said, succeeds.
async fn assert_retry_in_is_accurate(world: &Arc<World>, longest: Duration) {
    let refused = try_once(world, "first", TTL).await.unwrap_err();
    assert_eq!(refused.error, Error::VotersStarted { lock: "first".to_owned() });
    let retry_in = refused.retry_in.unwrap();
    assert!(retry_in <= longest + longest / 50, "{refused}");
    sleep(retry_in + 100 * MS).await;
    try_once(world, "second", TTL).await.unwrap();
}

#[test]
fn retry_succeeds_one_ttl_after_flush() {
    run(async |world| {
        let_voters_join(world).await;
        for voter in 0..3 {
            world.redis(voter, &["FLUSHALL"]);
        }
        assert_retry_in_is_accurate(world, TTL).await;
    });
}

#[test]
fn retry_succeeds_after_two_ttls_with_dead_and_restarted_voter() {
    run(async |world| {
        let_voters_join(world).await;
        break_links(world, links(None, 2), LinkFault::Reset, NEVER);
        restart_empty(world, 0);
        sleep(100 * MS).await;
        assert_retry_in_is_accurate(world, 2 * TTL).await;
    });
}

#[test]
fn single_lock_attempt_succeeds_with_one_restarted_voter() {
    run(async |world| {
        let_voters_join(world).await;
        restart_empty(world, 0);
        sleep(100 * MS).await;
        try_once(world, NAME, TTL).await.unwrap();
    });
}

#[test]
fn lock_succeeds_once_voter_data_is_older_than_requested_ttl() {
    run(async |world| {
        try_once(world, "short", TTL).await.unwrap_err();
        sleep(TTL + TTL / 20).await;
        let refused = try_once(world, "longest", 60 * TTL).await.unwrap_err();
        assert_matches!(refused.error, Error::VotersStarted { .. }, "{refused}");
        try_once(world, "short", TTL).await.unwrap();
        sleep(2 * TTL + TTL / 10).await;
        try_once(world, "long", 3 * TTL).await.unwrap();
    });
}
