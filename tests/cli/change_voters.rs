//! `quorate change-voters`, through the real binary, over real servers and candidates.

mod assumed_ttl;
mod before;
mod faults;
mod harness;
mod refused;
mod waiting;

use std::time::Duration;

use quorate_testkit::candidate::{Launch, boot, count, eventually, field, leader_and_standby, since};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::lockers::{Holds, Locker};
use quorate_testkit::onlookers::Onlookers;

use self::harness::{MEMORY, Servers, TTL, says};

/// A term of the year 2100: no clock leads to a larger one.
const FAR_AHEAD: u64 = 4_102_444_800_000;

/// Changes the voters under a leader and a standby, and then goes on with only the new list. Returns what the command
/// printed.
fn the_leader_keeps_its_term(former: &str, present: &str, gone: Option<&str>) -> String {
    const TTL: Duration = Duration::from_secs(3);
    let mut servers = Servers::new(former, present, TTL);
    servers.turn_off(gone.unwrap_or_default());
    let lists = servers.lists(former, present);
    let leader = lists.candidate("leader").start();
    eventually("it leads", || leader.leads());
    let term = leader.term();
    let standby = lists.candidate("standby").start();
    let onlookers = Onlookers::watch(&[&leader, &standby]);
    let said = lists.changed(&gone.iter().flat_map(|name| ["--gone", name]).collect::<Vec<_>>());
    says(&said, &["the one holder has both lists", "both lists decide now", "remove formerVoters"]);
    former.matches(|name| !present.contains(name)).for_each(|retired| servers.turn_off(retired));

    let newcomer = servers.lists("", present).candidate("newcomer").start();
    eventually("it holds all new voters", || leader.holds(present.len()));
    for observer in [&standby, &newcomer] {
        eventually("it shows the leader", || {
            observer.sees("leader") && observer.status()["leader"]["term"].as_u64() == term
        });
    }
    assert_eq!(leader.term(), term);
    assert!(onlookers.finish().iter().all(|yes| yes.identity == "leader"));
    for ended in [standby, leader] {
        assert_eq!(count(&ended.end().1, "epoch reset"), 0);
    }
    eventually("the next one leads", || newcomer.term() > term);
    said
}

#[test]
#[ignore = "needs other versions of the server"]
fn from_one_voter_to_three() {
    let said = the_leader_keeps_its_term("a", "abc", None);
    says(
        &said,
        &["b and c have joined", "done: a,b,c decide", "1. make sure that no old configuration can reach a,"],
    );
}

#[test]
#[ignore = "needs other versions of the server"]
fn from_three_voters_to_five() {
    let said = the_leader_keeps_its_term("abc", "abcde", None);
    says(&said, &["1. make sure that no old configuration can reach a, b and c", "2. remove formerVoters"]);
}

#[test]
fn from_five_voters_to_three() {
    let said = the_leader_keeps_its_term("abcde", "cde", None);
    says(
        &said,
        &[
            "1. take away Quorate's access to a and b",
            "2. make sure that no old configuration can reach c, d and e",
        ],
    );
}

#[test]
#[ignore = "needs other versions of the server"]
fn to_three_other_voters() {
    says(
        &the_leader_keeps_its_term("abc", "def", None),
        &["1. take away Quorate's access to a, b and c", "2. remove formerVoters"],
    );
}

#[test]
#[ignore = "needs other versions of the server"]
fn without_a_dead_voter() {
    says(&the_leader_keeps_its_term("abc", "bcd", Some("a")), &["from a,b,c to b,c,d, without a,"]);
}

#[test]
#[ignore = "needs other versions of the server"]
fn locks_are_taken_all_the_while_by_one_at_a_time_with_growing_terms() {
    let mut servers = Servers::new("abc", "def", 2 * TTL);
    let holds = Holds::default();
    let locker = |lists: &harness::Lists| Locker::start(lists.agent("locker"), &holds);
    let both = servers.lists("abc", "def");
    let lockers = [locker(&both), locker(&both)];
    holds.go_on();
    let before = holds.count();
    both.changed(&[]);
    assert!(holds.count() > before);
    servers.turn_off("abc");
    holds.go_on();
    let next = locker(&servers.lists("", "def"));
    drop(lockers);
    holds.go_on();
    drop(next);
    holds.check();
}

#[test]
#[ignore = "needs other versions of the server"]
fn without_any_candidate_terms_and_a_pause_move_to_the_new_voters_and_back() {
    let servers = Servers::new("abc", "def", TTL);
    // The new voters get a floor before the term grows, so only the command can raise it.
    let there = servers.lists("abc", "def");
    let back = servers.lists("def", "abc");
    let [leader, standby] = leader_and_standby(|identity| servers.lists("", "abc").candidate(identity));
    says(&there.run(&["--yes", "--timeout=1s"]).1, &["nothing was changed: gave up after 1s"]);
    drop((standby.end(), leader.end()));
    servers.get("b").command(&["HSET", MEMORY, ":highest", &FAR_AHEAD.to_string()]).unwrap();
    let pause = ["pause", "--election=paused", "--for=1h", "--reason=moving"];
    servers.lists("", "abc").with_long_timeouts().succeeds(&pause);

    let begun = boot();
    says(&there.changed(&[]), &["no holder was found", "for leases of the old list to end"]);
    assert!(since(begun) > TTL);
    let new = servers.lists("", "def");
    says(&new.clone().with_long_timeouts().output(&["status", "--election=paused"]).1, &["moving"]);
    let lead = |launch: Launch| {
        let leader = launch.start();
        let mut term = None;
        eventually("it leads", || {
            term = leader.term();
            term.is_some()
        });
        assert_eq!(leader.end().0, Some(0));
        term.unwrap()
    };
    let term = lead(new.candidate("there"));
    assert!(term > FAR_AHEAD);

    back.changed(&[]);
    assert_eq!(servers.values("abcdef"), ["5 a,b,c"; 6]);
    assert!(lead(servers.lists("", "abc").candidate("back")) > term);
}

#[test]
#[ignore = "needs other versions of the server"]
fn it_can_be_killed_at_each_stage_and_run_again() {
    const BOTH: &str = "2 a,b,c>d,e,f";
    let mut servers = Servers::new("abc", "def", 3 * TTL);
    let lists = servers.lists("abc", "def");
    let old = servers.lists("", "abc").candidate("old").start();
    eventually("it leads", || old.leads());
    lists.start(&[]).kill_at("to get both lists");
    assert_eq!(old.end().0, Some(0));
    assert_eq!(servers.values("abc"), ["1 a,b,c"; 3]);

    // As a command leaves it that dies after its first mark.
    servers.get("a").command(&["HSET", MEMORY, ":voters", BOTH]).unwrap();
    let leader = lists.candidate("leader").start();
    eventually("it leads by both lists", || leader.holds(6));
    let term = leader.term().unwrap();
    assert_eq!(leader.end().0, Some(0));

    lists.start(&[]).kill_at("for leases of the old list to end");
    assert_eq!(servers.values("abcdef"), [BOTH; 6]);

    let wire = Forwarder::to(servers.get("f").port());
    let mut command = lists.clone().with_url("f", &wire.url()).start(&[]);
    command.says("for leases of the old list to end");
    wire.cut();
    command.kill_at("waiting for the voter f");
    assert_eq!(servers.values("def"), ["3 d,e,f", "3 d,e,f", BOTH]);

    servers.turn_off("abc");
    says(&lists.changed(&[]), &["done: d,e,f decide"]);
    assert_eq!(field(servers.get("f"), ":voters"), "3 d,e,f");
    says(&lists.changed(&[]), &["done before: d,e,f decide", "remove formerVoters"]);
    let next = servers.lists("", "def").candidate("next").start();
    eventually("the next one leads", || next.term() > Some(term));
}
