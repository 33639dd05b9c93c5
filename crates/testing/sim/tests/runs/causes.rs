//! The history says what ended a leadership.

use std::assert_matches;

use quorate_runtime::Cause;
use quorate_sim::oracles::{Oracle, Verdict};

use super::planted::assert_fails_only_with_bug;
use super::*;

/// Runs faults against a leader with a standby, and waits until the voters have its entry.
fn disturb(faults: impl AsyncFnOnce(&Arc<World>)) -> History {
    run(async |world| {
        leader_and_standbys(world, 1).await;
        sleep(TTL).await;
        faults(world).await;
        sleep(3 * TTL).await;
    })
}

fn explanation(history: &History) -> String {
    assert!(!Verdict::of(history).violations.contains_key(&Oracle::Cause));
    history.stored_entries[0].explanation().unwrap()
}

/// A stalled leader reads no responses, and its requests time out.
#[test]
fn stall_is_the_cause_and_a_loop_delay_wherever_in_a_round_it_begins() {
    for (request, delay) in [("confirm", Duration::ZERO), ("observe", Duration::ZERO), ("confirm", 100 * MS)]
    {
        let history = disturb(async |world| {
            world.network.next_request(links(0, 0), request).await;
            sleep(delay).await;
            Fault::Stall(0).inject(world, 8 * SECOND);
        });
        let cause = history.stored_entries[0].cause();
        assert_matches!(cause, Some(Cause::Stall { ms: 7000..=8100, .. }), "{request}: {cause:?}");

        let bucket = |limit: &str| {
            let prefix = format!("quorate_loop_delay_seconds_bucket{{election=\"orders\",le=\"{limit}\"}} ");
            history.last_metrics[&0]
                .lines()
                .find_map(|line| line.strip_prefix(&prefix)?.parse::<u64>().ok())
                .unwrap()
        };
        assert_eq!(bucket("+Inf") - bucket("1"), 1, "{request}");
    }
}

#[test]
fn voters_are_the_cause_although_they_are_back_before_the_work_has_stopped() {
    let history = disturb(async |world| {
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(10 * MS).await;
        stall_majority(world, 6600 * MS);
    });
    assert_eq!(explanation(&history), "voters b and c did not answer in time");
}

/// The renewal arrives between the hard deadline and the end of the lease.
#[test]
fn voters_are_the_cause_if_their_renewal_comes_too_late_to_go_on() {
    for outage_ms in (9000..10_000).step_by(200) {
        let history = run(async |world| {
            world.start(0, |process| quorate_sim::workloads::programs::sidecar(process, 0, false));
            sleep(VOTER_JOIN_TIME + TTL).await;
            world.network.next_request(links(0, 0), "confirm").await;
            sleep(10 * MS).await;
            stall_majority(world, outage_ms * MS);
            sleep(3 * TTL).await;
        });
        let cause = history.stored_entries[0].cause();
        assert_matches!(cause, None | Some(Cause::Voters { .. }), "after {outage_ms} ms");
    }
}

#[test]
fn survived_stall_does_not_hide_a_later_outage() {
    let history = disturb(async |world| {
        Fault::Stall(0).inject(world, 3 * SECOND);
        sleep(6 * SECOND).await;
        Fault::VoterError(0, "MISCONF the disk is full").inject(world, 8 * SECOND);
        break_links(world, links(None, 2), LinkFault::Partition, 8 * SECOND);
    });
    assert_eq!(explanation(&history), "voter c did not answer in time; voter a answered with errors");
}

#[test]
fn survived_outage_is_not_the_cause_of_a_shutdown() {
    let history = run(async |world| {
        let leader = world.start(0, |process| quorate_sim::workloads::programs::sidecar(process, 0, false));
        sleep(VOTER_JOIN_TIME + TTL).await;
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(10 * MS).await;
        stall_majority(world, 7 * SECOND);
        sleep(2 * TTL).await;
        leader.shutdown.cancel();
        sleep(TTL).await;
    });
    assert_eq!(explanation(&history), "the leader was shut down, or left the election");
}

#[test]
fn oracle_detects_blame_of_healthy_voter() {
    let bug =
        r#"given.text = string.gsub(given.text, '"silent":%["b"', '"silent":["a"') if given.text ~= '' then"#;
    assert_fails_only_with_bug(Oracle::Cause, |has_bug| {
        run(async |world| {
            if has_bug {
                world.plant_bug("if given.text ~= '' then", bug);
            }
            leader_and_standbys(world, 1).await;
            stall_majority(world, 8 * SECOND);
            sleep(3 * TTL).await;
        })
    });
}
