//! Three candidates, in the first minute after a move.

use quorate_testkit::Version;
use quorate_testkit::candidate::{Launch, eventually};
use quorate_testkit::process::quorate;

use super::fixture::{Fixture, Target};
use super::{FOLLOWS, MOVED, TIME_TO_WIN, TTL, assert_logged, side_by_side};

/// Starts a candidate on the new server, and asserts that the leader goes on alone.
pub fn assert_newcomer_waits(fixture: &mut Fixture, newcomer: Launch) {
    fixture.add(newcomer);
    fixture.watch(TIME_TO_WIN);
    fixture.await_reservation();
    fixture.assert_never_stopped("leader");
    assert_logged(fixture.candidate("leader"), [(MOVED, 1)]);
    for other in ["standby", "newcomer"] {
        assert_logged(fixture.candidate(other), [("elected", 0), (MOVED, 0), (FOLLOWS, 0)]);
    }
}

#[test]
fn newcomer_on_promoted_replica_waits_until_old_server_stops() {
    let mut fixture = Fixture::new(Target::Replica);
    fixture.elect();
    fixture.move_address();
    let newcomer = fixture.launch("newcomer");
    assert_newcomer_waits(&mut fixture, newcomer);
    fixture.assert_acl_sufficed();

    fixture.old.kill();
    fixture.await_leader_on_new_server();
}

#[test]
#[ignore = "tier 2"]
fn one_leads_when_old_server_is_demoted_later() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let mut fixture = Fixture::new(target);
        fixture.elect();
        fixture.move_address();
        let newcomer = fixture.launch("newcomer");
        assert_newcomer_waits(&mut fixture, newcomer);

        fixture.old.replicate(Some(&fixture.new)).unwrap();
        fixture.await_leader_on_new_server();
        fixture.watch(TTL);
    });
}

/// The new server can then grant at once.
#[test]
#[ignore = "tier 2"]
fn newcomer_waits_on_server_that_others_have_begun_to_use() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let mut fixture = Fixture::new(target);
        fixture.elect();
        fixture.move_address();
        let other = fixture.launch("other").election("reports").start();
        eventually("the other election has a leader", || other.leads());
        let newcomer = fixture.launch("newcomer");
        assert_newcomer_waits(&mut fixture, newcomer);
    });
}

#[test]
#[ignore = "tier 2"]
fn exec_starts_no_second_worker() {
    let mut fixture = Fixture::new(Target::Replica);
    let starts = fixture.old.directory().join("starts");
    let work = format!("echo $QUORATE_IDENTITY >>{}; exec sleep 600", starts.display());
    let launch = |fixture: &Fixture, identity: &str| {
        let voters = [("a", fixture.address.url())];
        fixture.configure(Launch::exec(identity, voters, TTL, &[], &["sh", "-c", &work]))
    };
    fixture.elect_with(launch);
    fixture.move_address();
    let newcomer = launch(&fixture, "newcomer");
    assert_newcomer_waits(&mut fixture, newcomer);
    assert_eq!(std::fs::read_to_string(starts).unwrap(), "leader\n");
}

#[test]
#[ignore = "tier 2"]
fn each_election_of_set_keeps_one_leader() {
    let mut fixture = Fixture::new(Target::Replica);
    fixture.elections = (0..4).map(|number| format!("shard-{number}")).collect();
    let start =
        |fixture: &mut Fixture, identity| fixture.add(fixture.launch(identity).election("shard-{0..3}"));
    start(&mut fixture, "one");
    start(&mut fixture, "two");
    let is_shared = |all: &mut Fixture| {
        let mut leaders = all.sample();
        leaders.sort();
        leaders == ["one", "one", "two", "two"]
    };
    fixture.watch_until("each leads two", is_shared, TTL);

    fixture.move_address();
    start(&mut fixture, "newcomer");
    fixture.watch(TIME_TO_WIN);
    fixture.await_reservation();
    fixture.watch_until("each still leads two", is_shared, TTL);
    assert_logged(fixture.candidate("newcomer"), [("elected", 0)]);
    for holder in ["one", "two"] {
        assert_logged(fixture.candidate(holder), [(MOVED, 1), (FOLLOWS, 0), ("lost", 0)]);
    }
}

/// As in a rollout. The leader's successor is on the old server, and must take over the reservation.
#[test]
#[ignore = "tier 2"]
fn one_leads_while_all_candidates_are_replaced() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let mut fixture = Fixture::new(target);
        fixture.elect();
        fixture.start("spare");
        eventually("the spare sees it", || fixture.candidate("spare").sees_leader("leader"));
        fixture.move_address();
        for successor in ["first", "second", "third"] {
            fixture.start(successor);
            fixture.watch(TIME_TO_WIN);
            fixture.await_leader();
            let leader = fixture.sample().pop().unwrap();
            assert!(["leader", "standby", "spare"].contains(&&*leader), "{leader} leads too early");
            fixture.terminate(&leader);
        }
        fixture.await_leader_on_new_server();
        fixture.watch(TTL);
    });
}

/// The copy has the lease of the predecessor. A successor that took it for a live holder would follow, and free the
/// old server for the late standby.
#[test]
#[ignore = "tier 2"]
fn successor_stays_after_handover_next_to_trusted_copy() {
    let mut fixture = Fixture::unused(Target::Replica, Version::Redis70);
    fixture.environment.push(("QUORATE_TRUST_SERVERS", "data"));
    fixture.elect();
    // Opening a connection counts as a check, and the successor's first request must trigger one.
    fixture.watch(TTL / 2);
    fixture.move_address();
    fixture.terminate("leader");
    fixture.await_leader();
    fixture.add(fixture.launch_at("late", &fixture.cached.url()));
    fixture.start("newcomer");

    fixture.watch(TIME_TO_WIN);
    fixture.await_reservation();
    fixture.assert_never_stopped("standby");
    assert_logged(fixture.candidate("standby"), [(MOVED, 1)]);
}

#[test]
#[ignore = "tier 2"]
fn resume_after_move_says_that_candidates_wait_on_old_server() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let mut fixture = Fixture::new(target);
        fixture.elect();
        let url = fixture.address.url();
        let run = |arguments: &[&str]| {
            let mut command = quorate(arguments, [("a", &url)]);
            command.args(["--election=orders", "--ttl=8s"]).env("QUORATE_TIMING_VOTER_TIMEOUT", "1600ms");
            let output = command.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stderr).unwrap()
        };
        let cause = "candidates may still lead or wait on its former server";
        run(&["pause", "--for=1h"]);
        assert!(!run(&["resume"]).contains(cause));

        run(&["pause", "--for=1h"]);
        fixture.move_address();
        let printed = run(&["resume"]);
        assert!(printed.contains(cause), "{printed}");

        // The candidates copy the pause to an empty server.
        fixture.old.kill();
        eventually("the new server has the pause, or its end", || {
            fixture.new.command(&["EXISTS", "quorate:memory:notes:wishes"]).unwrap() == "1"
        });
        run(&["resume"]);
        fixture.await_leader_on_new_server();
    });
}
