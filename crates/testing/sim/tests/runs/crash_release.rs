//! A container that was killed while it led releases that lease when it restarts.

use quorate_runtime::{Cause, HistoryEntry};
use quorate_sim::oracles::Verdict;
use quorate_sim::workloads::{config, programs};

use super::*;

/// How long the kubelet takes to restart a container for the first time.
const RESTART_TIME: Duration = SECOND;
const FENCE_MARGIN: Duration = Duration::from_millis(500);
/// Enough to connect, record the crash, release and be elected.
const SLACK: Duration = Duration::from_millis(200);
const HISTORY_KEY: &str = "quorate:memory:notes:history:singles";

fn container(world: &Arc<World>, host: usize, priority: u16) {
    world.start(host, |process| programs::container(process, priority, programs::Client::None));
}

/// Starts a container with each priority. The one on host 0 leads, and all know each other.
pub async fn start_containers(world: &Arc<World>, priorities: &[u16]) {
    container(world, 0, priorities[0]);
    sleep(VOTER_JOIN_TIME).await;
    for (host, &priority) in priorities.iter().enumerate().skip(1) {
        container(world, host, priority);
    }
    sleep(TTL + 2 * SECOND).await;
    assert_eq!(holders(world), [0]);
}

/// Kills the container on host 0, and returns when its next process starts.
pub async fn kill_and_restart(world: &Arc<World>, priority: u16) {
    Fault::Kill(0).inject(world, MS);
    sleep(RESTART_TIME).await;
    container(world, 0, priority);
}

/// Waits for the second leader. Returns its host, and how long that took.
async fn next_leader(world: &World) -> (usize, Duration) {
    let began = time::now();
    while holders(world).len() < 2 {
        sleep(10 * MS).await;
    }
    (holders(world)[1], since(began))
}

/// What `quorate history` reads.
async fn read_history(world: &Arc<World>) -> Vec<HistoryEntry> {
    result_of(world, OPERATOR_HOST, async |process| {
        quorate_admin::history::History::read(&config(&process), false).await.unwrap().tenures
    })
    .await
}

fn stored_history(world: &World) -> String {
    world.redis(0, &["HGET", HISTORY_KEY, "=orders"])
}

/// Runs a script, and asserts that all oracles pass.
fn run_checked(script: impl AsyncFnOnce(&Arc<World>)) -> History {
    let history = run(script);
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
    history
}

/// Asserts the churn in the last scrape, and that none had more.
#[track_caller]
fn assert_churn(history: &History, expected: usize) {
    let counts: Vec<_> = history.scrapes.iter().map(|scrape| scrape.changes.len()).collect();
    assert_eq!([counts.last(), counts.iter().max()], [Some(&expected); 2], "{:?}", history.scrapes);
}

/// The value of a series with this last label in a host's last scrape.
fn metric(history: &History, host: usize, name: &str, label: &str) -> f64 {
    let series = format!("quorate_{name}{{election=\"{NAME}\",{label}}} ");
    history.last_metrics[&host].lines().find_map(|line| line.strip_prefix(&series)).unwrap().parse().unwrap()
}

#[test]
fn work_resumes_one_fence_margin_after_restart_on_preferred_host() {
    // A lone replica, a standby of equal priority, and one of lower priority.
    for (priorities, expected) in [(&[0][..], 0), (&[0, 0], 1), (&[100, 0], 0), (&[100, 100, 0], 1)] {
        run_checked(async |world| {
            start_containers(world, priorities).await;
            kill_and_restart(world, priorities[0]).await;
            let (host, took) = next_leader(world).await;
            assert_eq!(host, expected, "{priorities:?}");
            assert!((FENCE_MARGIN..FENCE_MARGIN + SLACK).contains(&took), "{priorities:?}: {took:?}");
        });
    }
}

#[test]
fn standby_of_equal_priority_goes_first_although_it_is_slower() {
    run_checked(async |world| {
        start_containers(world, &[0, 0]).await;
        break_links(world, links(1, None), LinkFault::Slow(50 * MS), NEVER);
        kill_and_restart(world, 0).await;
        assert_eq!(next_leader(world).await.0, 1);
    });
}

#[test]
fn restarted_container_leads_before_lower_priority_if_equal_standby_is_dead() {
    run_checked(async |world| {
        start_containers(world, &[100, 100, 0]).await;
        Fault::Kill(1).inject(world, MS);
        kill_and_restart(world, 100).await;
        let (host, took) = next_leader(world).await;
        assert!(host == 0 && took < FENCE_MARGIN + TTL / 10 + SLACK, "{host} after {took:?}");
    });
}

#[test]
fn killed_container_counts_once_as_churn() {
    for priorities in [&[0][..], &[0, 0, 0]] {
        let history = run_checked(async |world| {
            start_containers(world, priorities).await;
            kill_and_restart(world, 0).await;
            sleep(3 * TTL).await;
            let tenures = read_history(world).await;
            assert!(tenures.len() == 2 && tenures[0].cause() == Some(Cause::ContainerKilled), "{tenures:?}");
        });
        assert_churn(&history, 1);
    }
}

#[test]
fn container_killed_before_its_history_entry_counts_once_as_churn() {
    for has_standby in [false, true] {
        let history = run_checked(async |world| {
            container(world, 0, 0);
            while holders(world).is_empty() {
                sleep(10 * MS).await;
            }
            assert!(!stored_history(world).contains("host-0"));
            if has_standby {
                container(world, 1, 0);
            }
            kill_and_restart(world, 0).await;
            assert!(next_leader(world).await.1 < 2 * SECOND);
            sleep(3 * TTL).await;
            let tenures = read_history(world).await;
            assert!(tenures.len() == 2 && tenures[0].cause() == Some(Cause::ContainerKilled), "{tenures:?}");
            assert_eq!(tenures[0].identity, "host-0");
        });
        assert_churn(&history, 1);
    }
}

/// The note outlasts the leadership while one voter has yet to answer the release.
#[test]
fn ending_written_by_leader_survives_restart() {
    let history = run_checked(async |world| {
        start_containers(world, &[0]).await;
        let release = world.network.next_request(links(0, 2), "release");
        world.start(OPERATOR_HOST, |process| operator::pause(process, 10 * TTL));
        release.await;
        break_links(world, links(0, 2), LinkFault::ResponsesHeld, SECOND);
        while !stored_history(world).contains("pause") {
            sleep(MS).await;
        }
        kill_and_restart(world, 0).await;
        sleep(2 * TTL).await;
        let tenures = read_history(world).await;
        assert!(tenures.len() == 1 && tenures[0].cause() == Some(Cause::Pause), "{tenures:?}");
    });
    assert_eq!(history.crash_restarts.len(), 1, "the note was gone before the kill");
    assert_churn(&history, 0);
}

#[test]
fn lease_expires_without_quorum_for_history() {
    run(async |world| {
        start_containers(world, &[0, 0]).await;
        for voter in 1..3 {
            world.redis(voter, &["SET", HISTORY_KEY, "of another type"]);
        }
        kill_and_restart(world, 0).await;
        assert!(timeout(TTL * 6 / 10, world.network.next_request(Links::ALL, "release")).await.is_err());
        assert_eq!(holders(world), [0]);
        assert!(next_leader(world).await.1 < TTL * 4 / 10);
    });
}

#[test]
fn lease_is_released_once_restarted_container_reaches_voters() {
    run_checked(async |world| {
        start_containers(world, &[0, 0]).await;
        break_links(world, links(0, None), LinkFault::Reset, RESTART_TIME + 2 * SECOND);
        kill_and_restart(world, 0).await;
        let (_, took) = next_leader(world).await;
        assert!((2 * SECOND..4 * SECOND).contains(&took), "{took:?}");
    });
}

/// Kills the leader at several points between two renewals, and checks the metrics of its successor.
fn assert_metrics_show_whole_outage(successor: usize, prepare: impl AsyncFn(&Arc<World>) + Copy) {
    const RENEW_INTERVAL: Duration = Duration::from_secs(2);
    // One of these kills comes after a renewal, and before the poll that shows it.
    for delay in (0..10).map(|step| RENEW_INTERVAL * step / 10) {
        let history = run_checked(async |world| {
            prepare(world).await;
            sleep(delay).await;
            kill_and_restart(world, 0).await;
            sleep(2 * TTL).await;
        });
        let value = |name, label| metric(&history, successor, name, label);
        let count = |name, label| value(name, label).to_string();
        assert_eq!(count("transitions_total", "reason=\"elected_expired\""), "1");
        assert_eq!(count("transitions_total", "reason=\"elected_released\""), "0");
        assert_eq!(count("failover_seconds_count", "kind=\"released\""), "0");

        let outage = RESTART_TIME + FENCE_MARGIN;
        let reported = Duration::from_secs_f64(value("failover_seconds_sum", "kind=\"expired\""));
        assert!((outage..outage + RENEW_INTERVAL + SLACK).contains(&reported), "{delay:?}: {reported:?}");
    }
}

#[test]
fn metrics_of_standby_show_crash_and_whole_outage() {
    assert_metrics_show_whole_outage(1, async |world| start_containers(world, &[0, 0]).await);
}

#[test]
fn metrics_show_whole_outage_if_last_renewal_reaches_one_voter_after_crash() {
    assert_metrics_show_whole_outage(1, async |world| {
        start_containers(world, &[0, 0]).await;
        break_links(world, links(0, Some(2)), LinkFault::Slow(400 * MS), NEVER);
    });
}

#[test]
fn metrics_of_lone_replica_show_crash_and_whole_outage() {
    assert_metrics_show_whole_outage(0, async |world| start_containers(world, &[0]).await);
}

#[test]
fn lease_of_container_that_promised_time_has_to_expire() {
    for client in [programs::Client::Verify, programs::Client::Gate] {
        let history = run_checked(async |world| {
            world.start(0, |process| programs::container(process, 0, client));
            sleep(VOTER_JOIN_TIME).await;
            container(world, 1, 0);
            sleep(TTL).await;
            kill_and_restart(world, 0).await;
            assert!(next_leader(world).await.1 > TTL * 6 / 10, "{client:?}");
        });
        assert!(history.crash_restarts.is_empty());
    }
}

#[test]
fn nobody_leads_after_crash_release_during_pause() {
    run_checked(async |world| {
        start_containers(world, &[0, 0]).await;
        Fault::Kill(0).inject(world, MS);
        world.start(OPERATOR_HOST, |process| operator::pause(process, 10 * TTL));
        kill_and_restart(world, 0).await;
        sleep(FENCE_MARGIN + SLACK).await;
        assert!(!(0..3).any(|voter| has_lease_key(world, voter)));
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0]);

        time_operator_command(world, operator::resume).await;
        assert!(next_leader(world).await.1 < 2 * SECOND);
    });
}
