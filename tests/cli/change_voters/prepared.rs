//! Candidates with both lists that have read no mark of a change.

use quorate_testkit::candidate::{eventually, throughout};
use quorate_testkit::forwarder::Forwarder;

use super::harness::{Servers, TTL, VoterListsFixture, assert_contains_all};

/// Returns `lists` with the links to these voters cut.
fn with_cut_links<const N: usize>(
    servers: &Servers,
    lists: VoterListsFixture,
    names: [&str; N],
) -> (VoterListsFixture, [Forwarder; N]) {
    let links = names.map(|name| Forwarder::to(servers.get(name).port()));
    links.iter().for_each(Forwarder::cut);
    let lists = names.iter().zip(&links).fold(lists, |lists, (name, link)| lists.with_url(name, &link.url()));
    (lists, links)
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn candidate_without_majority_of_new_voters_is_unready() {
    let servers = Servers::new("abc", "def", 2 * TTL);
    let (lists, [d, _e]) = with_cut_links(&servers, servers.lists("abc", "def"), ["d", "e"]);
    let candidate = lists.candidate("candidate").start();
    let agent = lists.agent("agent").start();
    let cause = "needs 2 of the new list d,e,f: no answer from d,e;";
    for process in [&candidate, &agent] {
        eventually("it says why", || process.send_request("/readyz?role=any").1.contains(cause));
    }
    throughout(2 * TTL, || assert_eq!((candidate.code("/readyz?role=any"), candidate.leads()), (503, false)));
    assert_contains_all(&candidate.log(), &["needs 2 of the new list d,e,f"]);
    let (code, printed) = lists.output(&["check", "--election=orders"]);
    assert_contains_all(&printed, &["voters of the new list answer, and 2 are needed"]);
    assert_ne!(code, Some(0));

    d.heal();
    eventually("it leads", || candidate.leads());
    eventually("both are ready", || {
        [&candidate, &agent].iter().all(|process| process.code("/readyz?role=any") == 200)
    });
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn empty_new_voters_block_readiness_unless_all_respond() {
    // No test waits for this ttl.
    let mut servers = Servers::new("abc", "def", 300 * TTL);
    let first = servers.lists("abc", "def").candidate("first").start();
    eventually("it leads", || first.leads());
    assert_eq!(first.terminate().0, Some(0));

    servers.restart_empty("de");
    servers.kill_servers("f");
    let second = servers.lists("abc", "def").candidate("second").start();
    eventually("it waits", || second.send_request("/readyz?role=any").1.contains("waiting for d,e to join"));
    assert_eq!((second.code("/readyz?role=any"), second.leads()), (503, false));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn reused_retired_voters_cannot_elect_candidate_with_both_lists() {
    let mut servers = Servers::new("abc", "def", TTL);
    servers.lists("abc", "def").change_voters(&[]);
    let leader = servers.lists("", "def").candidate("leader").start();
    servers.restart_empty("abc");
    let forgotten = servers.lists("", "abc").candidate("forgotten").election("reports").start();
    eventually("both lead their elections", || leader.leads() && forgotten.leads());

    let (lists, links) = with_cut_links(&servers, servers.lists("abc", "def"), ["d", "e", "f"]);
    let late = lists.candidate("late").start();
    throughout(2 * TTL, || assert!(!late.leads()));
    links.iter().for_each(Forwarder::heal);
    eventually("it follows the change", || late.status()["voterChange"]["stage"] == "finished");
}
