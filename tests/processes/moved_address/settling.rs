//! What happens once a move has lasted for a minute.

use quorate_testkit::Version;
use quorate_testkit::candidate::{boot_time, count, eventually, since};

use super::fixture::{Fixture, Target, is_reserved, warm_up};
use super::{FOLLOWS, MOVED, SETTLING_TIME, TIME_TO_WIN, TTL, assert_logged, side_by_side};

/// By this time after a move, a leader that is going to follow has done so.
const SETTLED: std::time::Duration = SETTLING_TIME.saturating_add(TIME_TO_WIN);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standby {
    OnTime,
    /// The host's cache keeps the former address for half a minute.
    Late,
}

#[test]
#[ignore = "tier 2"]
fn leader_follows_after_a_minute_if_candidate_waits_on_new_server() {
    let rows = [
        (Target::Replica, Standby::OnTime, "continue"),
        (Target::Replica, Standby::Late, "continue"),
        (Target::Empty, Standby::OnTime, "halt"),
    ];
    side_by_side(rows, |(target, standby, on_epoch_reset)| {
        let mut fixture = Fixture::new(target);
        if on_epoch_reset == "halt" {
            fixture.environment.push(("QUORATE_ON_EPOCH_RESET", "halt"));
        }
        fixture.elect_with(|fixture, identity| match (identity, standby) {
            ("standby", Standby::Late) => fixture.launch_at(identity, &fixture.cached.url()),
            _ => fixture.launch(identity),
        });
        let moved_at = boot_time();
        fixture.move_address();
        fixture.start("newcomer");
        fixture.watch(SETTLING_TIME / 2);
        fixture.cached.redirect_new_connections(fixture.new.port());
        fixture.assert_never_stopped("leader");

        let has_followed = |all: &mut Fixture| !is_reserved(&all.new, "orders");
        fixture.watch_until("the reservation ends", has_followed, SETTLING_TIME / 2);
        assert!(since(moved_at) > SETTLING_TIME);
        fixture.await_leader_on_new_server();
        // The standby wins on the old server meanwhile.
        fixture.watch(TIME_TO_WIN);
        fixture.await_leader_on_new_server();
        for former in ["leader", "standby"] {
            assert_logged(fixture.candidate(former), [(MOVED, 1), (FOLLOWS, 1), ("halted", 0)]);
        }
        fixture.assert_acl_sufficed();
    });
}

#[derive(Clone, Copy, Debug)]
enum Reason {
    NobodyStarts,
    /// `billing` reaches the old server by a second address that stays, and `reports` starts on the new server.
    OnlyAnotherElectionStarts,
    /// The address leads to a server that was in use before ours, and a standby is left over there.
    ServerIsOlder,
}

#[test]
#[ignore = "tier 3"]
fn leader_stays_beyond_a_minute_if_following_is_needless_or_unsafe() {
    side_by_side(
        [Reason::NobodyStarts, Reason::OnlyAnotherElectionStarts, Reason::ServerIsOlder],
        |reason| {
            let mut fixture = match reason {
                Reason::ServerIsOlder => {
                    let mut fixture = Fixture::unused(Target::Empty, Version::Redis70);
                    fixture.new = warm_up(fixture.new, TTL);
                    fixture.warmed_up(TTL)
                }
                _ => Fixture::new(Target::Replica),
            };
            fixture.elect();
            let bystander = fixture.launch_at("bystander", &fixture.cached.url()).election("billing").start();
            eventually("the bystander leads", || bystander.leads());
            fixture.move_address();
            fixture.await_reservation();
            let other = match reason {
                Reason::NobodyStarts => None,
                Reason::OnlyAnotherElectionStarts => {
                    Some(fixture.launch("other").election("reports").start())
                }
                Reason::ServerIsOlder => {
                    fixture.start("leftover");
                    None
                }
            };

            fixture.watch(SETTLED);
            fixture.assert_never_stopped("leader");
            assert_logged(fixture.candidate("leader"), [(MOVED, 1)]);
            for unmoved in other.iter().chain([&bystander]) {
                assert_logged(unmoved, [("elected", 1), ("lost", 0), (MOVED, 0)]);
            }
        },
    );
}

/// On a server without a floor, a follower that remembers terms would halt.
#[test]
#[ignore = "tier 3"]
fn grant_does_not_follow_to_unused_server_under_halt() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.environment.push(("QUORATE_ON_EPOCH_RESET", "halt"));
    fixture.elect();
    fixture.move_address();
    fixture.watch(SETTLED);
    fixture.assert_never_stopped("leader");

    // The leader, which has known the move for a minute, gets the second of these grants.
    for resigning in ["leader", "standby"] {
        eventually(&format!("{resigning} leads"), || fixture.candidate(resigning).leads());
        fixture.candidate(resigning).resign(&[]);
    }
    fixture.watch(TIME_TO_WIN);
    fixture.await_reservation();
    fixture.await_leader();
    assert_logged(fixture.candidate("leader"), [("elected", 2), (MOVED, 1), (FOLLOWS, 0), ("halted", 0)]);
}

/// A candidate that has started meanwhile is left on the wrong server, and must come back without leading there.
#[test]
#[ignore = "tier 3"]
fn undone_move_stops_nothing_and_its_reservation_ends() {
    side_by_side([false, true], |has_newcomer| {
        let mut fixture = Fixture::new(Target::Empty);
        fixture.elect();
        fixture.move_address();
        if has_newcomer {
            fixture.start("newcomer");
        }
        fixture.await_reservation();
        fixture.address.redirect_new_connections(fixture.old.port());

        fixture.watch(SETTLING_TIME / 2);
        assert!(is_reserved(&fixture.new, "orders"), "the address may flap");
        fixture.watch_until("the reservation ends", |all| !is_reserved(&all.new, "orders"), SETTLING_TIME);
        fixture.watch(TIME_TO_WIN);
        fixture.assert_never_stopped("leader");
        assert_logged(fixture.candidate("leader"), [(MOVED, 1)]);
        if has_newcomer {
            let newcomer = fixture.candidate("newcomer");
            eventually("the newcomer is back", || newcomer.sees_leader("leader"));
            assert_eq!([FOLLOWS, "elected"].map(|message| count(&newcomer.log(), message)), [1, 0]);
        }
    });
}
