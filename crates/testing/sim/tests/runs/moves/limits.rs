//! The moves after which two holders work, and for how long, or after which a holder stops.

use quorate_sim::oracles::Oracle;

use super::*;
use crate::planted::{RENEWS_NOTHING, assert_fails_only_with_bug};

/// The next check, and the renewal that finds the lease lost.
const CATCH_UP_TIME: Duration = Duration::from_secs(7);
const REFUSES_RENEWALS: (&str, &str) = ("if record.holder ~= ballot or record.released then", "if true then");

fn assert_overlap_within(history: &History, limit: Duration) {
    let overlap = longest_overlap(history);
    assert!(!overlap.is_zero() && overlap <= limit, "{overlap:?}: {:#?}", history.tenures);
}

#[test]
fn late_holder_stops_once_its_address_has_caught_up() {
    let history = run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        move_address(world, 1, NEVER);
        candidate(world, 1);
        sleep(2 * TTL).await;
        assert_eq!(workers(world), 2);
        move_address(world, 0, NEVER);
        sleep(CATCH_UP_TIME).await;
        assert_eq!(workers(world), 1);
        sleep(2 * TTL).await;
    });
    assert_overlap_within(&history, TTL + CATCH_UP_TIME);
}

#[test]
fn lock_on_unused_server_overlaps_only_until_next_check() {
    let history = run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        sleep(TTL).await;
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(600 * MS).await;
        move_address(world, None, NEVER);
        result_of(world, 1, async |process| hold_lock(&process, &connect(&process), 3 * TTL).await).await;
    });
    assert_overlap_within(&history, CATCH_UP_TIME);
}

/// The holder renews once after the move, and only every second renewal checks.
#[test]
fn promise_of_holder_that_crashes_before_its_check_may_outlast_wait_of_new_server() {
    let has_outlasted = |renewals| {
        let history = run_checked(async |world| {
            leader_and_standbys(world, 0).await;
            for _ in 0..renewals {
                world.network.next_request(links(0, 0), "confirm").await;
            }
            sleep(600 * MS).await;
            move_address(world, None, NEVER);
            candidate(world, 1);
            sleep(2 * SECOND).await;
            Fault::Kill(0).inject(world, MS);
            sleep(2 * TTL).await;
        });
        history.tenures[1].span.start < history.tenures[0].promised_until
    };
    assert_ne!(has_outlasted(1), has_outlasted(2));
}

#[test]
fn three_moved_voters_overlap_for_at_most_minute() {
    let history = run_checked_with_voters(3, async |world| {
        leader_and_standbys(world, 0).await;
        for voter in 0..3 {
            Fault::AddressMove(links(None, voter)).inject(world, NEVER);
        }
        candidate(world, 1);
        sleep(MINUTE + 4 * TTL).await;
        assert_eq!(workers(world), 1);
    });
    assert_overlap_within(&history, MINUTE);
}

/// After the restart, the holder's new connection leads to another server.
#[test]
fn holder_on_former_server_does_not_survive_its_restart() {
    let history = run_checked(async |world| {
        move_address(world, None, VOTER_JOIN_TIME + 2 * SECOND);
        leader_and_standbys(world, 0).await;
        sleep(2 * TTL).await;
        Fault::VoterRestart(0, RestartData::Kept).inject(world, SECOND);
        sleep(4 * TTL).await;
    });
    let losses: Vec<_> = history.tenures.iter().map(|tenure| tenure.loss.is_some()).collect();
    assert_eq!(losses, [true, false]);
}

/// The planted bug begins three TTLs after the rival on the former servers has stopped.
#[test]
fn oracles_check_holder_again_after_overlap() {
    let rows = [
        (Oracle::LeaseKept, TrustServers::None, REFUSES_RENEWALS),
        (Oracle::Validity, TrustServers::All, RENEWS_NOTHING),
    ];
    for (oracle, trust, (text, replacement)) in rows {
        assert_fails_only_with_bug(oracle, |has_bug| {
            run_with_voters(3, async |world| {
                world.trust_servers(trust);
                leader_and_standbys(world, 0).await;
                for voter in 0..3 {
                    Fault::AddressMove(links(None, voter)).inject(world, NEVER);
                }
                candidate(world, 1);
                while workers(world) < 2 {
                    sleep(100 * MS).await;
                }
                Fault::Shutdown(0).inject(world, NEVER);
                sleep(3 * TTL).await;
                if has_bug {
                    world.plant_bug(text, replacement);
                    (0..3).for_each(|voter| Fault::ScriptFlush(voter).inject(world, MS));
                }
                sleep(TTL).await;
            })
        });
    }
}

/// The planted bug refuses a renewal three TTLs after the holder has followed.
#[test]
fn oracle_detects_loss_long_after_following_to_trusted_copy() {
    assert_fails_only_with_bug(Oracle::LeaseKept, |has_bug| {
        run_with_voters(1, async |world| {
            world.trust_servers(TrustServers::Data);
            leader_and_standbys(world, 0).await;
            promote_replica(world);
            move_address(world, None, NEVER);
            sleep(TTL).await;
            candidate(world, 1);
            while holders(world).len() < 2 {
                sleep(SECOND).await;
            }
            sleep(3 * TTL).await;
            if has_bug {
                world.plant_bug(REFUSES_RENEWALS.0, REFUSES_RENEWALS.1);
                Fault::ScriptFlush(0).inject(world, MS);
            }
            sleep(TTL).await;
        })
    });
}

#[test]
fn oracles_detect_smaller_term_and_loss_after_move() {
    type Lie = fn(&mut History);
    let sound = run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        move_address(world, 1, NEVER);
        sleep(2 * TTL).await;
        Fault::Shutdown(0).inject(world, MS);
        candidate(world, 1);
        sleep(4 * TTL).await;
    });
    let rows: [(Oracle, Lie); 3] = [
        (Oracle::LargestTerm, |history| history.tenures[1].term = history.tenures[0].term),
        (Oracle::Unmoved, |history| history.tenures[0].loss = Some((TTL, quorate_proto::EndReason::Lapsed))),
        (Oracle::LeaseKept, |history| {
            history.tenures[1].loss = Some((TTL, quorate_proto::EndReason::Lapsed));
        }),
    ];
    for (oracle, lie) in rows {
        let mut history = sound.clone();
        lie(&mut history);
        assert!(Verdict::of(&history).violations.contains_key(&oracle), "{oracle:?}");
    }
}
