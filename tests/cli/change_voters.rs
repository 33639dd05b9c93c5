//! `quorate change-voters`, through the real binary, over real servers and candidates.

mod assumed_ttl;
mod faults;
mod harness;
mod prepared;
mod refused;
mod waiting;

use std::time::Duration;

use quorate_testkit::candidate::{
    Launch, boot_time, count, eventually, leader_and_standby, memory_field, since,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::lockers::{LockHistory, Locker};

use self::harness::{MEMORY, Servers, TTL, assert_contains_all};

/// A term of the year 2100: no clock leads to a larger one.
const FAR_FUTURE_TERM: u64 = 4_102_444_800_000;

/// Changes the voters under a leader and a standby, and then goes on with only the new list. Returns what the
/// command printed.
fn assert_change_keeps_leader(former: &str, present: &str, gone: Option<&str>) -> String {
    const TTL: Duration = Duration::from_secs(3);
    let mut servers = Servers::new(former, present, TTL);
    servers.kill_servers(gone.unwrap_or_default());
    let lists = servers.lists(former, present);

    let leader = lists.candidate("leader").start();
    eventually("it leads", || leader.leads());
    let term = leader.term();
    let standby = lists.candidate("standby").start();
    let sampler = LeaderSampler::watch(&[&leader, &standby]);

    let printed = lists.change_voters(&gone.iter().flat_map(|name| ["--gone", name]).collect::<Vec<_>>());
    assert_contains_all(
        &printed,
        &["the one holder has both lists", "both lists decide now", "remove formerVoters"],
    );
    former.matches(|name| !present.contains(name)).for_each(|retired| servers.kill_servers(retired));

    let newcomer = servers.lists("", present).candidate("newcomer").start();
    eventually("it holds all new voters", || leader.holds(present.len()));
    for observer in [&standby, &newcomer] {
        eventually("it shows the leader", || {
            observer.sees_leader("leader") && observer.status()["leader"]["term"].as_u64() == term
        });
    }
    assert_eq!(leader.term(), term);
    assert!(sampler.finish().iter().all(|yes| yes.identity == "leader"));

    for ended in [standby, leader] {
        assert_eq!(count(&ended.terminate().1, "epoch reset"), 0);
    }
    eventually("the next one leads", || newcomer.term() > term);
    printed
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn leader_survives_change_from_one_voter_to_three() {
    let printed = assert_change_keeps_leader("a", "abc", None);
    assert_contains_all(
        &printed,
        &["b and c have joined", "done: a,b,c decide", "1. make sure that no old configuration can reach a:"],
    );
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn leader_survives_change_from_three_voters_to_five() {
    let printed = assert_change_keeps_leader("abc", "abcde", None);
    assert_contains_all(
        &printed,
        &["1. make sure that no old configuration can reach a, b and c", "2. remove formerVoters"],
    );
}

#[test]
fn leader_survives_change_from_five_voters_to_three() {
    let printed = assert_change_keeps_leader("abcde", "cde", None);
    assert_contains_all(
        &printed,
        &[
            "1. take away Quorate's access to a and b",
            "2. make sure that no old configuration can reach c, d and e",
        ],
    );
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn leader_survives_replacing_all_voters() {
    assert_contains_all(
        &assert_change_keeps_leader("abc", "def", None),
        &["1. take away Quorate's access to a, b and c", "2. remove formerVoters"],
    );
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn leader_survives_replacing_dead_voter() {
    assert_contains_all(
        &assert_change_keeps_leader("abc", "bcd", Some("a")),
        &["from a,b,c to b,c,d, without a,"],
    );
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn locks_stay_available_and_exclusive_during_change() {
    let mut servers = Servers::new("abc", "def", 2 * TTL);
    let holds = LockHistory::default();
    let locker = |lists: &harness::VoterListsFixture| Locker::start(lists.agent("locker"), &holds);
    let both = servers.lists("abc", "def");
    let lockers = [locker(&both), locker(&both)];
    holds.wait_for_more_locks();
    let before = holds.count();
    both.change_voters(&[]);
    assert!(holds.count() > before);
    servers.kill_servers("abc");
    holds.wait_for_more_locks();
    let next = locker(&servers.lists("", "def"));
    drop(lockers);
    holds.wait_for_more_locks();
    drop(next);
    holds.check();
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn terms_and_pause_migrate_without_running_candidates() {
    let servers = Servers::new("abc", "def", TTL);
    // The new voters get a floor before the term grows, so only the command can raise it.
    let there = servers.lists("abc", "def");
    let back = servers.lists("def", "abc");

    let [leader, standby] = leader_and_standby(|identity| servers.lists("", "abc").candidate(identity));
    assert_contains_all(&there.run(&["--yes", "--timeout=1s"]).1, &["nothing was changed: gave up after 1s"]);
    drop((standby.terminate(), leader.terminate()));

    servers.get("b").command(&["HSET", MEMORY, ":highest", &FAR_FUTURE_TERM.to_string()]).unwrap();
    let pause = ["pause", "--election=paused", "--for=1h", "--reason=moving", "--allow-unused"];
    servers.lists("", "abc").with_long_timeouts().succeeds(&pause);

    let begun = boot_time();
    assert_contains_all(
        &there.change_voters(&[]),
        &["no holder was found", "for leases of the old list to end"],
    );
    assert!(since(begun) > TTL);
    let new = servers.lists("", "def");
    assert_contains_all(
        &new.clone().with_long_timeouts().output(&["status", "--election=paused"]).1,
        &["moving"],
    );

    let lead = |launch: Launch| {
        let leader = launch.start();
        let mut term = None;
        eventually("it leads", || {
            term = leader.term();
            term.is_some()
        });
        assert_eq!(leader.terminate().0, Some(0));
        term.unwrap()
    };
    let term = lead(new.candidate("there"));
    assert!(term > FAR_FUTURE_TERM);

    back.change_voters(&[]);
    assert_eq!(servers.stored_lists("abcdef"), ["5 a,b,c"; 6]);
    assert!(lead(servers.lists("", "abc").candidate("back")) > term);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn change_resumes_after_kill_at_each_stage() {
    const BOTH: &str = "2 a,b,c>d,e,f";
    let mut servers = Servers::new("abc", "def", 3 * TTL);
    let lists = servers.lists("abc", "def");
    let old = servers.lists("", "abc").candidate("old").start();
    eventually("it leads", || old.leads());
    lists.start(&[]).kill_after_line("to get both lists");
    assert_eq!(old.terminate().0, Some(0));
    assert_eq!(servers.stored_lists("abc"), ["1 a,b,c"; 3]);

    // As a command leaves it that dies after its first mark.
    servers.get("a").command(&["HSET", MEMORY, ":voters", BOTH]).unwrap();
    let leader = lists.candidate("leader").start();
    eventually("it leads by both lists", || leader.holds(6));
    let term = leader.term().unwrap();
    assert_eq!(leader.terminate().0, Some(0));

    lists.start(&[]).kill_after_line("for leases of the old list to end");
    assert_eq!(servers.stored_lists("abcdef"), [BOTH; 6]);

    let link = Forwarder::to(servers.get("f").port());
    let mut command = lists.clone().with_url("f", &link.url()).start(&[]);
    command.wait_for_line("for leases of the old list to end");
    link.cut();
    command.kill_after_line("waiting for the voter f");
    assert_eq!(servers.stored_lists("def"), ["3 d,e,f", "3 d,e,f", BOTH]);

    servers.kill_servers("abc");
    assert_contains_all(&lists.change_voters(&[]), &["done: d,e,f decide"]);
    assert_eq!(memory_field(servers.get("f"), ":voters"), "3 d,e,f");
    assert_contains_all(&lists.change_voters(&[]), &["done before: d,e,f decide", "remove formerVoters"]);
    let next = servers.lists("", "def").candidate("next").start();
    eventually("the next one leads", || next.term() > Some(term));
}
