//! After `pause` has succeeded, no work runs.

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
fn hosts_that_were_cut_off_during_the_command_start_no_work() {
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
fn an_attempt_that_has_begun_is_not_won() {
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
fn errors_of_the_voters_do_not_pass_for_no_pause() {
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
fn a_service_that_only_takes_locks_keeps_a_pause_while_the_voters_restart_in_turn() {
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
fn emptied_voters_do_not_show_that_the_work_has_stopped() {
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
fn a_missing_lease_key_does_not_show_that_the_work_has_stopped() {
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
fn the_command_writes_its_pause_again_if_voters_lose_it_while_it_waits() {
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
fn a_voter_that_has_missed_the_resume_does_not_keep_the_work_from_starting() {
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
fn resume_does_not_wait_for_an_election_without_candidates() {
    run(async |world| {
        pause(world).await;
        assert!(time_operator_command(world, operator::resume).await < SECOND);
    });
}

#[test]
fn a_silent_voter_costs_a_command_its_timeout_only_once() {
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
fn a_silent_voter_costs_a_pause_of_all_its_timeout_only_once() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        break_links(world, links(None, 2), LinkFault::RequestsHeld, NEVER);
        let took = pause_all(world).await;
        assert!(took < 2500 * MS, "{took:?}");
    });
}

#[test]
#[ignore = "takes long"]
fn an_emptied_voter_proves_nothing_within_the_longer_ttl_of_another_election() {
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
fn an_epoch_reset_keeps_a_pause_that_only_a_slow_voter_has() {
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
fn a_silent_voter_does_not_delay_the_first_attempt_of_a_candidate() {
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

/// By then the voters have nothing of the first one any more, and the candidates remember it.
#[test]
fn candidates_that_have_seen_a_pause_end_obey_the_next_one() {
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
fn a_voter_that_was_away_when_a_pause_ended_is_told_and_does_not_bring_it_back() {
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
fn a_pause_that_ends_before_new_voters_can_show_anything_is_not_a_success() {
    run(async |world| {
        let outcome = pause_for(world, 3 * SECOND, "migration").await;
        assert!(matches!(outcome, Err(PauseError::VacancyUnproven)), "{outcome:?}");
    });
}

/// Locks do not obey a pause.
#[test]
fn a_pause_of_all_ends_next_to_a_lock_that_is_taken_again_and_again() {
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
fn only_its_author_can_shorten_a_pause_and_only_while_nobody_shares_it() {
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
fn of_two_pauses_at_the_same_moment_the_longer_one_lasts() {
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
fn a_correction_does_not_shorten_a_pause_that_joins_at_the_same_moment() {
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
fn a_pause_that_fails_leaves_the_earlier_one_in_force() {
    run(async |world| {
        leader_and_standbys(world, 0).await;
        pause(world).await;
        let cutting = async {
            world.network.next_request(links(OPERATOR_HOST, None), "pause orders").await;
            (1..3).for_each(|voter| break_links(world, links(OPERATOR_HOST, voter), LinkFault::Reset, NEVER));
        };
        let (outcome, ()) = tokio::join!(pause_for(world, 2 * HOUR, "backup"), cutting);
        assert!(matches!(outcome, Err(PauseError::NoQuorum(_))), "{outcome:?}");
        sleep(VOTER_JOIN_TIME).await;
        assert_eq!(holders(world), [0]);
    });
}

#[test]
fn the_clock_step_of_one_voter_does_not_shorten_a_pause() {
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
fn crashed_standby_does_not_delay_a_pause() {
    let history = run(async |world| {
        leader_and_standbys(world, 1).await;
        Fault::Kill(1).inject(world, MS);
        assert!(time_operator_command(world, |process| operator::pause(process, 10 * SECOND)).await < SECOND);
    });
    assert!(history.tenures[0].span.end != NEVER && history.pauses[0].guaranteed.is_some());
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty() && verdict.applied.contains_key(&Oracle::Command), "{verdict:?}");
}
