//! A job with `--once` runs once, and no host reports a run that nobody has made.

use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::cron::{Job, NotElectedReason, exec_once};

use super::*;

const JOB: Job = Job { number: 0, duration: SECOND, uid: None };
const MINUTE: Duration = Duration::from_mins(1);

fn start(world: &Arc<World>, host: usize, job: Job) -> Arc<Process> {
    world.start(host, async move |process| {
        exec_once(process, job).await;
    })
}

async fn obstacle(world: &Arc<World>, host: usize, job: Job) -> Option<NotElectedReason> {
    result_of(world, host, |process| exec_once(process, job)).await
}

/// Hosts 0 and 1 have only voter 2 in common.
fn cut_link(world: &Arc<World>) {
    for host in 0..2 {
        break_links(world, links(host, 1 - host), LinkFault::Partition, NEVER);
    }
}

fn run_on_joined_voters(script: impl AsyncFnOnce(&Arc<World>)) -> History {
    run(async |world| {
        let_voters_join(world).await;
        script(world).await;
    })
}

#[test]
fn partitioned_host_skips_job_if_history_or_renewals_show_other_run() {
    // At the end of the hold there are too few renewals left.
    for (delay, has_history) in [(29 * SECOND, true), (3 * SECOND, false)] {
        run_on_joined_voters(async |world| {
            cut_link(world);
            start(world, 0, JOB);
            sleep(delay).await;
            if !has_history {
                assert_eq!(world.redis(2, &["DEL", "quorate:memory:notes:history:singles"]), ":1\r\n");
            }
            assert_eq!(obstacle(world, 1, JOB).await, Some(NotElectedReason::Holder));
        });
    }
}

#[test]
fn crashed_pod_is_retried_despite_partial_partition() {
    run_on_joined_voters(async |world| {
        let job = Job { uid: Some("east"), duration: TTL, ..JOB };
        cut_link(world);
        start(world, 0, job);
        sleep(SECOND).await;
        start(world, 1, job);
        sleep(3 * SECOND).await;
        Fault::Kill(0).inject(world, MS);
        sleep(VOTER_JOIN_TIME).await;
        assert_eq!(holders(world), [0, 1]);
    });
}

#[test]
fn failed_rival_attempt_does_not_count_as_run() {
    for is_link_cut in [false, true] {
        run_on_joined_voters(async |world| {
            if is_link_cut {
                cut_link(world);
            }
            let rival = start(world, 0, JOB);
            world.network.next_request(links(0, None), "confirm").await;
            break_links(world, links(0, None), LinkFault::ResponsesHeld, NEVER);
            start(world, 1, JOB);
            sleep(400 * MS).await;
            rival.shutdown.cancel();
            sleep(3 * SECOND).await;
            assert_eq!(holders(world), [1]);
        });
    }
}

#[test]
fn completed_run_is_not_repeated_after_outage() {
    run_on_joined_voters(async |world| {
        start(world, 0, JOB);
        sleep(2 * TTL).await;
        break_links(world, links(1, None), LinkFault::Reset, 15 * SECOND);
        assert_eq!(obstacle(world, 1, JOB).await, Some(NotElectedReason::Holder));
    });
}

#[test]
fn crashed_run_after_outage_fails_without_repeat() {
    // Before and after its entry in the history.
    for crashes_after in [100 * MS, 800 * MS] {
        run_on_joined_voters(async |world| {
            start(world, 0, JOB);
            sleep(crashes_after).await;
            Fault::Kill(0).inject(world, MS);
            break_links(world, Links::ALL, LinkFault::Reset, 15 * SECOND);
            assert_eq!(obstacle(world, 1, JOB).await, Some(NotElectedReason::Other));
        });
    }
}

#[test]
fn crashed_job_can_rerun_after_lease_expiry_on_its_host_or_in_next_minute() {
    for (delay, host, expected) in [
        (TTL / 2, 1, Some(NotElectedReason::Holder)),
        (TTL + SECOND, 1, Some(NotElectedReason::Other)),
        (TTL + SECOND, 0, None),
        (MINUTE, 1, None),
    ] {
        run_on_joined_voters(async |world| {
            start(world, 0, Job { duration: TTL, ..JOB });
            sleep(3 * SECOND).await;
            Fault::Kill(0).inject(world, MS);
            sleep(delay).await;
            assert_eq!(obstacle(world, host, JOB).await, expected, "{delay:?} {host}");
        });
    }
}

#[test]
fn crashed_run_is_not_repeated_under_partial_partition() {
    run_on_joined_voters(async |world| {
        cut_link(world);
        start(world, 0, JOB);
        // The cut link delays its read of the history.
        while holders(world).is_empty() {
            sleep(MS).await;
        }
        sleep(100 * MS).await;
        Fault::Kill(0).inject(world, MS);
        assert_eq!(obstacle(world, 1, JOB).await, Some(NotElectedReason::Other));
    });
}

#[test]
fn minority_grant_of_dead_rival_does_not_prevent_run() {
    run_on_joined_voters(async |world| {
        start(world, 0, JOB);
        let first = world.network.next_request(links(0, None), "grant").await.voter;
        for voter in (0..3).filter(|&voter| voter != first) {
            break_links(world, links(0, voter), LinkFault::Partition, NEVER);
        }
        Fault::Kill(0).inject(world, MS);
        break_links(world, links(1, None), LinkFault::Reset, 2 * SECOND);
        start(world, 1, JOB);
        sleep(4 * SECOND).await;
        assert_eq!(holders(world), [1]);
    });
}

#[test]
fn job_gives_up_after_20_seconds_without_voters() {
    run(async |world| {
        break_links(world, Links::ALL, LinkFault::Reset, NEVER);
        assert_eq!(obstacle(world, 0, JOB).await, Some(NotElectedReason::NoQuorum));
        assert!((19 * SECOND..21 * SECOND).contains(&time::now()));
    });
}

#[test]
fn job_delayed_by_outage_releases_lock_before_next_cron_minute() {
    run(async |world| {
        break_links(world, Links::ALL, LinkFault::Reset, 19 * SECOND);
        assert_eq!(obstacle(world, 0, JOB).await, None);
        assert!(time::now() < 57 * SECOND, "{:?}", time::now());
    });
}

#[test]
fn running_job_survives_stall_under_six_seconds() {
    assert_no_loss(&run_on_joined_voters(async |world| {
        start(world, 0, JOB);
        sleep(SECOND).await;
        world.network.next_request(Links::ALL, "confirm").await;
        break_links(world, Links::ALL, LinkFault::RequestsHeld, 5800 * MS);
        sleep(TTL).await;
    }));
}

#[test]
fn oracle_detects_duplicate_run() {
    // As pods of one Job, both hosts run it.
    let history = run_on_joined_voters(async |world| {
        let job = Job { uid: Some("east"), ..JOB };
        let first = start(world, 0, job);
        sleep(SECOND).await;
        start(world, 1, job);
        sleep(2 * SECOND).await;
        first.shutdown.cancel();
        sleep(SECOND).await;
    });
    assert!(Verdict::of(&history).violations[&Oracle::Once].contains("repeats"));
}

#[test]
fn late_release_is_not_mistaken_for_failed_attempt() {
    run_on_joined_voters(async |world| {
        start(world, 0, JOB);
        while holders(world).is_empty() {
            sleep(MS).await;
        }
        break_links(world, links(0, None), LinkFault::Reset, 8 * SECOND);
        sleep(2 * SECOND).await;
        let killing = async {
            while has_lease_key(world, 0) {
                sleep(MS).await;
            }
            // Before its entry in the history.
            Fault::Kill(0).inject(world, MS);
        };
        assert_eq!(tokio::join!(obstacle(world, 1, JOB), killing).0, Some(NotElectedReason::Other));
    });
}

#[test]
fn voter_data_loss_while_waiting_does_not_repeat_run() {
    run_on_joined_voters(async |world| {
        start(world, 0, JOB);
        sleep(100 * MS).await;
        Fault::Kill(0).inject(world, MS);
        start(world, 1, JOB);
        sleep(2 * SECOND).await;
        (0..3).for_each(|voter| restart_empty(world, voter));
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0]);
    });
}

/// Waits for this second of the next minute. The hosts' clocks differ from it by less than a second.
async fn sleep_until_next_minute(second: u32) {
    let since_full_minute = Duration::from_secs(time::now().as_secs() % 60);
    sleep(MINUTE.saturating_sub(since_full_minute) + second * SECOND).await;
}

#[test]
fn timers_that_fire_in_same_minute_run_job_once() {
    for delay in [33, 54] {
        let history = run_on_joined_voters(async |world| {
            sleep_until_next_minute(2).await;
            start(world, 0, JOB);
            sleep(delay * SECOND).await;
            assert_eq!(obstacle(world, 1, JOB).await, Some(NotElectedReason::Holder));
        });
        assert!(Verdict::of(&history).violations.is_empty());
    }
}

#[test]
fn job_of_each_minute_is_not_skipped_under_staggered_timers() {
    const RUNS: u32 = 4;
    for seconds in [[0, 3], [57, 0], [5, 40], [59, 20]] {
        World::run(0, 3, async |world| {
            let_voters_join(world).await;
            sleep_until_next_minute(0).await;
            let timer = async |host: usize| {
                sleep(seconds[host] * SECOND).await;
                for number in 0..RUNS {
                    start(world, host, Job { number, ..JOB });
                    sleep(MINUTE).await;
                }
            };
            tokio::join!(timer(0), timer(1));
            let starts: Vec<_> = world.history().tenures.iter().map(|run| run.span.start).collect();
            assert!(starts.len() >= RUNS as usize, "{seconds:?}: {starts:?}");
            assert!(starts.windows(2).all(|pair| pair[1] < pair[0] + MINUTE + 2 * SECOND), "{starts:?}");
        });
    }
}

#[test]
fn oracle_detects_repeat_in_same_minute() {
    let history = run_on_joined_voters(async |world| {
        sleep_until_next_minute(5).await;
        start(world, 0, JOB);
        sleep(40 * SECOND).await;
        for voter in 0..3 {
            assert_eq!(world.redis(voter, &["DEL", "quorate:memory:notes:history:singles"]), ":1\r\n");
        }
        assert_eq!(obstacle(world, 1, JOB).await, None);
    });
    assert!(Verdict::of(&history).violations[&Oracle::Once].contains("repeats"));
}

#[test]
fn run_behind_earlier_run_is_not_reported_as_done() {
    // The oracle does not know that the pod of a plain Job has to report a success.
    for (uid, expected) in [(None, NotElectedReason::EarlierRun), (Some("east"), NotElectedReason::Holder)] {
        let history = run_on_joined_voters(async |world| {
            start(world, 0, Job { duration: 10 * MINUTE, ..JOB });
            sleep(2 * MINUTE).await;
            assert_eq!(obstacle(world, 1, Job { number: 1, uid, ..JOB }).await, Some(expected));
        });
        let violation = Verdict::of(&history).violations.remove(&Oracle::Once);
        assert_eq!(violation.map(|text| text.contains("nobody has made")), uid.map(|_| true));
    }
}
