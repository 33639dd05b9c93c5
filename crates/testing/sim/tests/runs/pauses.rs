//! After `pause` has succeeded, no work runs.

use std::assert_matches;

use quorate_admin::pause::{self, PauseError, PauseOptions};
use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::{config, work};

use super::*;

const HOUR: Duration = Duration::from_hours(1);
const REQUESTS_KEY: &str = "quorate:memory:notes:wishes";

/// Returns how long it took to succeed.
async fn pause(world: &Arc<World>) -> Duration {
    let took = time_operator_command(world, |process| operator::pause(process, HOUR)).await;
    assert!(world.history().pauses.last().unwrap().guaranteed.is_some());
    took
}

#[test]
fn pause_applies_to_hosts_partitioned_during_command() {
    run(async |world| {
        leader_and_standbys(world, 5).await;
        for host in 1..=5_u8 {
            break_links(
                world,
                links(usize::from(host), None),
                LinkFault::Reset,
                15 * SECOND + 1130 * MS * u32::from(host),
            );
        }
        pause(world).await;
        sleep(VOTER_JOIN_TIME).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn pause_aborts_attempt_in_progress() {
    run(async |world| {
        leader_and_standbys(world, 1).await.shutdown.cancel();
        world.network.next_request(links(1, None), "grant").await;
        break_links(world, links(1, None), LinkFault::RequestsHeld, 450 * MS);
        assert!(pause(world).await < 450 * MS);
        sleep(2 * SECOND).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn voter_errors_do_not_bypass_pause() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        pause(world).await;
        for voter in 0..3 {
            Fault::VoterError(voter, "BUSY with a script").inject(world, 3 * SECOND);
        }
        candidate(world, 1);
        sleep(TTL).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn lock_client_preserves_pause_across_voter_restarts() {
    run(async |world| {
        leader_and_standbys(world, 0).await.shutdown.cancel();
        pause(world).await;

        world.network.set_one_way_ms(15);
        world.start(1, async |process| {
            let voters = connect(&process);
            loop {
                let lock = voters.lock("invoice").identity(process.identity()).take().await.unwrap();
                lock.release().await;
                sleep(SECOND).await;
            }
        });

        for voter in 0..3 {
            restart_empty(world, voter);
            sleep(VOTER_JOIN_TIME + SECOND).await;
            assert_ne!(world.redis(voter, &["HMGET", "quorate:memory", ":floor"]), "*1\r\n_\r\n");
        }

        candidate(world, 2);
        sleep(3 * SECOND).await;
        assert_eq!(holders(world), [0]);

        time_operator_command(world, operator::resume).await;
        sleep(SECOND).await;
        assert_eq!(holders(world), [0, 2]);
    });
}

#[test]
fn pause_waits_for_work_despite_voter_data_loss() {
    for all in [false, true] {
        run(async |world| {
            leader_and_standbys(world, 0).await;
            break_links(world, links(0, None), LinkFault::Partition, NEVER);
            (0..3).for_each(|voter| restart_empty(world, voter));
            sleep(100 * MS).await;
            let options = PauseOptions { all, is_dry_run: false };
            time_operator_command(world, async move |process| {
                pause::pause(&config(&process), options, HOUR, None, |_| Ok(())).await.unwrap();
            })
            .await;
            assert_ne!(world.history().tenures[0].span.end, NEVER);
        });
    }
}

#[test]
fn pause_waits_for_work_despite_missing_lease_key() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        break_links(world, links(0, None), LinkFault::Partition, NEVER);
        for voter in 0..3 {
            assert_eq!(world.redis(voter, &["DEL", "quorate:{orders}:lease"]), ":1\r\n");
        }
        pause(world).await;
        assert_ne!(world.history().tenures[0].span.end, NEVER);
    });
}

#[test]
fn pause_command_rewrites_lost_pause() {
    run(async |world| {
        let losing = async {
            sleep(SECOND).await;
            (0..3).for_each(|voter| restart_empty(world, voter));
            sleep(SECOND).await;
        };
        tokio::join!(pause(world), losing);
        assert!(world.redis(0, &["GET", REQUESTS_KEY]).contains("pause orders"));
    });
}

#[test]
fn resume_succeeds_with_one_unreachable_voter() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        pause(world).await;
        break_links(world, links(OPERATOR_HOST, 0), LinkFault::Reset, NEVER);
        assert!(time_operator_command(world, operator::resume).await < SECOND / 5);
        sleep(10 * MS).await;
        assert_eq!(holders(world), [0, 0]);
    });
}

#[test]
fn resume_without_candidates_returns_promptly() {
    run(async |world| {
        pause(world).await;
        assert!(time_operator_command(world, operator::resume).await < SECOND);
    });
}

#[test]
fn silent_voter_delays_command_by_one_timeout() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        break_links(world, links(None, 2), LinkFault::RequestsHeld, NEVER);
        sleep(2 * SECOND).await;
        let took = [
            time_operator_command(world, |process| operator::switch_over(process, 1)).await,
            pause(world).await,
        ];
        assert_eq!(holders(world), [0, 1]);
        assert!(took.iter().all(|&one| one < 3500 * MS), "{took:?}");
    });
}

/// Returns how long it took to succeed.
async fn pause_all(world: &Arc<World>) -> Duration {
    time_operator_command(world, async move |process| {
        let options = PauseOptions { all: true, is_dry_run: false };
        pause::pause(&config(&process), options, HOUR, None, |_| Ok(())).await.unwrap();
    })
    .await
}

#[test]
fn silent_voter_delays_pause_all_by_one_timeout() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        break_links(world, links(None, 2), LinkFault::RequestsHeld, NEVER);
        let took = pause_all(world).await;
        assert!(took < 2500 * MS, "{took:?}");
    });
}

#[test]
#[ignore = "tier 3"]
fn pause_waits_for_longest_ttl_after_voter_data_loss() {
    for rejoins in [false, true] {
        run(async |world| {
            break_links(world, links(0, 2), LinkFault::Reset, NEVER);
            let other = world.start(1, async |process| {
                let mut election = Election::builder("other").start(&connect(&process)).unwrap();
                while let Some(leadership) = process.shutdown.run_until_cancelled(election.campaign()).await {
                    process.shutdown.run_until_cancelled(leadership.unwrap().wait()).await;
                }
                election.end().await;
            });
            sleep(VOTER_JOIN_TIME).await;
            if !rejoins {
                other.shutdown.cancel();
            }

            world.start(0, async |process| {
                let builder = Election::builder("slow").ttl(5 * TTL);
                let mut election = builder.start(&connect(&process)).unwrap();
                work(&process, &election.campaign().await.unwrap(), NEVER).await;
            });
            while holders(world).is_empty() {
                sleep(100 * MS).await;
            }

            break_links(world, links(0, None), LinkFault::Partition, NEVER);
            restart_empty(world, 1);
            sleep(SECOND).await;
            pause_all(world).await;
            assert_ne!(world.history().tenures[0].span.end, NEVER);
        });
    }
}

#[test]
fn epoch_reset_preserves_pause_from_slow_voter() {
    run(async |world| {
        leader_and_standbys(world, 0).await.shutdown.cancel();
        pause(world).await;
        (0..2).for_each(|voter| restart_empty(world, voter));
        break_links(world, links(1, 2), LinkFault::RequestsHeld, 2 * SECOND);
        sleep(100 * MS).await;
        world.start(1, async |process| {
            let _lock = connect(&process).lock("invoice").take().await.unwrap();
            sleep(NEVER).await;
        });
        sleep(VOTER_JOIN_TIME).await;
        for voter in 0..2 {
            assert!(world.redis(voter, &["GET", REQUESTS_KEY]).contains("pause orders"));
        }
    });
}

#[test]
fn silent_voter_does_not_delay_first_attempt() {
    run(async |world| {
        let_voters_join(world).await;
        break_links(world, links(None, 0), LinkFault::RequestsHeld, NEVER);
        candidate(world, 0);
        sleep(100 * MS).await;
        assert_eq!(holders(world), [0]);
    });
}

async fn pause_for(world: &Arc<World>, duration: Duration, reason: &'static str) -> Result<(), PauseError> {
    result_of(world, OPERATOR_HOST, async move |process| {
        let options = PauseOptions { all: false, is_dry_run: false };
        pause::pause(&config(&process), options, duration, Some(reason.to_owned()), |_| Ok(()))
            .await
            .map(drop)
    })
    .await
}

/// The voters have dropped the first pause by then, but the candidates still remember it.
#[test]
fn candidates_obey_new_pause_after_previous_expired() {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        // Of notes with the same number the one whose text comes later in the alphabet would count.
        for (leaders, reason) in [(1, "z"), (2, "a")] {
            pause_for(world, 5 * SECOND, reason).await.unwrap();
            sleep(4 * SECOND).await;
            assert_eq!(holders(world).len(), leaders);
            while world.redis(0, &["EXISTS", REQUESTS_KEY]) == ":1\r\n" || holders(world).len() == leaders {
                sleep(SECOND).await;
            }
        }
    });
}

#[test]
fn voter_that_missed_resume_does_not_restore_pause() {
    let history = run(async |world| {
        leader_and_standbys(world, 0).await;
        pause(world).await;
        break_links(world, links(None, 2), LinkFault::Reset, 3 * SECOND);
        time_operator_command(world, operator::resume).await;
        sleep(2 * TTL).await;
        assert!(world.redis(2, &["GET", REQUESTS_KEY]).contains(r#"\"wish\":null"#));
        assert_eq!(holders(world), [0, 0]);
    });
    assert_eq!(history.tenures[1].span.end, NEVER);
}

#[test]
fn pause_fails_if_shorter_than_voter_join_time() {
    run(async |world| {
        let outcome = pause_for(world, 3 * SECOND, "migration").await;
        assert_matches!(outcome, Err(PauseError::VacancyUnproven));
    });
}

/// Locks do not obey a pause.
#[test]
fn pause_all_completes_despite_busy_lock() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        world.start(1, async |process| {
            let voters = connect(&process);
            loop {
                let lock = voters.lock("busy").take().await.unwrap();
                sleep(200 * MS).await;
                lock.release().await;
                sleep(100 * MS).await;
            }
        });
        sleep(SECOND).await;
        let took = pause_all(world).await;
        assert!(took < TTL && world.history().tenures[0].span.end != NEVER, "{took:?}");
    });
}

#[test]
fn pause_can_be_shortened_only_if_nobody_else_also_paused() {
    for (pauses, leases) in [
        (&[(HOUR, "migration"), (SECOND, "backup")][..], 1),
        (&[(HOUR, "migration"), (2 * HOUR, "backup"), (SECOND, "backup")], 1),
        (&[(2 * HOUR, "migration"), (HOUR, "backup"), (SECOND, "migration")], 1),
        (&[(HOUR, "migration"), (SECOND, "migration")], 2),
    ] {
        run(async |world| {
            leader_and_standbys(world, 0).await;
            for &(duration, reason) in pauses {
                pause_for(world, duration, reason).await.unwrap();
            }
            sleep(3 * SECOND).await;
            assert_eq!(holders(world).len(), leases, "{pauses:?}");
            time_operator_command(world, operator::resume).await;
            sleep(SECOND).await;
            assert_eq!(holders(world), [0, 0], "`resume` ends all of {pauses:?}");
        });
    }
}

#[test]
fn longer_of_concurrent_pauses_wins() {
    for [first, second] in [[HOUR, SECOND], [SECOND, HOUR]] {
        run(async |world| {
            leader_and_standbys(world, 0).await;
            tokio::try_join!(pause_for(world, first, "migration"), pause_for(world, second, "backup"))
                .unwrap();
            sleep(3 * SECOND).await;
            assert_eq!(holders(world), [0]);
        });
    }
}

#[test]
fn shortening_own_pause_preserves_concurrent_pause() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        pause_for(world, 2 * HOUR, "migration").await.unwrap();
        tokio::try_join!(pause_for(world, HOUR, "backup"), async {
            sleep(MS).await;
            pause_for(world, SECOND, "migration").await
        })
        .unwrap();
        sleep(3 * SECOND).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn failed_pause_keeps_existing_pause() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        pause(world).await;
        let cutting = async {
            world.network.next_request(links(OPERATOR_HOST, None), "pause orders").await;
            (1..3).for_each(|voter| break_links(world, links(OPERATOR_HOST, voter), LinkFault::Reset, NEVER));
        };
        let (outcome, ()) = tokio::join!(pause_for(world, 2 * HOUR, "backup"), cutting);
        assert_matches!(outcome, Err(PauseError::NoQuorum(_)));
        sleep(VOTER_JOIN_TIME).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn voter_clock_step_does_not_shorten_pause() {
    run(async |world| {
        leader_and_standbys(world, 0).await.shutdown.cancel();
        pause_for(world, 6 * TTL, "migration").await.unwrap();
        Fault::VoterClockStep(0, 55_000_000).inject(world, NEVER);
        (1..3).for_each(|voter| break_links(world, links(1, voter), LinkFault::Slow(5 * MS), NEVER));
        candidate(world, 1);
        sleep(VOTER_JOIN_TIME).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn crashed_standby_does_not_delay_pause() {
    let history = run(async |world| {
        leader_and_standbys(world, 1).await;
        Fault::Kill(1).inject(world, MS);
        assert!(time_operator_command(world, |process| operator::pause(process, 10 * SECOND)).await < SECOND);
    });
    assert!(history.tenures[0].span.end != NEVER && history.pauses[0].guaranteed.is_some());
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty() && verdict.applied.contains_key(&Oracle::Command), "{verdict:?}");
}
