//! The changes that `quorate change-voters` refuses.

use quorate_testkit::candidate::{Voters, eventually};
use quorate_testkit::forwarder::Forwarder;

use super::harness::{MEMORY, Servers, TTL, VoterListsFixture, assert_contains_all};

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn refused_change_gives_cause_and_writes_nothing() {
    let servers = Servers::new("abc", "def", TTL);
    let refuses = |lists: &VoterListsFixture, options: &[&str], cause: &str| {
        let before = servers.writes();
        let (code, printed) = lists.run(&[&["--yes", "--timeout=30s"], options].concat());
        assert_contains_all(&printed, &[cause]);
        assert_eq!(servers.writes(), before, "{printed}");
        assert_eq!(code, Some(if cause.contains("no formerVoters") { 64 } else { 1 }), "{printed}");
    };

    let lists = servers.lists("abc", "cde");
    refuses(&servers.lists("", "abc"), &[], "there is no formerVoters");
    refuses(&lists, &["--gone=x"], "--gone x: there is no such voter");
    refuses(&lists, &["--gone=c"], "--gone c: it is in the new list");
    refuses(&lists, &["--gone=a,b"], "without a and b no majority is left");
    refuses(&lists, &["--gone=a"], "--gone a: its server still answers");
    refuses(&lists, &["--key-prefix=typo"], "the former voters store nothing for this key prefix");
    refuses(&servers.lists("def", "abc"), &[], "are voters and formerVoters swapped?");
    let alias = Forwarder::to(servers.get("a").port());
    refuses(&lists.clone().with_url("d", &alias.url()), &[], "d and a are the same server");
    refuses(&servers.lists("a", "def"), &[], "the data at a belongs to the voters a,b,c");

    let set = |list: &str, value| {
        for name in list.matches(char::is_alphabetic) {
            servers.get(name).command(&["HSET", MEMORY, ":voters", value]).unwrap();
        }
    };
    set("b", "2 a,b,c>a,b,f");
    refuses(&lists, &[], "another change is under way at b, from a,b,c to a,b,f");
    set("b", "1 a,b,c");
    let other = Voters::warmed_up(1, TTL);
    let of_other = lists.clone().with_url("d", &other.servers[0].url());
    refuses(&of_other, &[], "the new voter d holds the data of another installation (voters a)");

    let record = "quorate:{billing}:record";
    servers
        .get("b")
        .command(&["HSET", record, "format", "1", "electorate", "1 a,b,c", "voter", "b"])
        .unwrap();
    refuses(&lists, &[], "b has a record of format 1 of the election billing");
    servers.get("b").command(&["DEL", record]).unwrap();

    // Another installation with the names of the new list, which has had more changes, and then fewer.
    let lists = servers.lists("abc", "def");
    set("def", "3 d,e,f");
    refuses(&lists, &[], "the old list is still stored at a, b and c");
    set("abc", "5 a,b,c");
    refuses(&lists, &[], "the data at d, e and f belongs to another installation");
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn only_one_of_two_concurrent_changes_succeeds() {
    let servers = Servers::new("abc", "de", 2 * TTL);
    // Both have passed their checks, and wait for the same holder.
    let old = servers.lists("", "abc").candidate("old").start();
    eventually("it leads", || old.leads());
    let mut rivals = ["abd", "abe"].map(|present| servers.lists("abc", present).start(&[]));
    for rival in &mut rivals {
        rival.wait_for_line("to get both lists");
    }
    eventually("both new voters have joined", || servers.stored_lists("de") == ["1 a,b,c"; 2]);
    assert_eq!(old.terminate().0, Some(0));
    let codes = rivals.map(super::harness::RunningChange::code);
    let (winner, loser, value) = match codes {
        [Some(0), Some(1)] => ("abcd", "e", "3 a,b,d"),
        [Some(1), Some(0)] => ("abce", "d", "3 a,b,e"),
        _ => panic!("{codes:?}"),
    };
    assert_eq!(servers.stored_lists(winner), [value; 4]);
    assert_eq!(servers.stored_lists(loser), ["1 a,b,c"]);
}
