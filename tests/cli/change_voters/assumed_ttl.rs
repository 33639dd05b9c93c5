//! A dead voter is replaced after another one has restarted, and assumes the longest ttl there is.

use quorate_testkit::candidate::{eventually, memory_field};

use super::harness::{Servers, TTL, assert_contains_all};

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn assumed_ttl_is_explained_and_max_ttl_shortens_wait() {
    let mut servers = Servers::new("abc", "d", 2 * TTL);
    let old = servers.lists("", "abc");
    let lists = servers.lists("abc", "abd");
    let leader = lists.candidate("leader").start();
    eventually("it leads", || leader.leads());
    servers.kill_servers("c");
    servers.restart_empty("a");
    eventually("a has rejoined", || memory_field(servers.get("a"), ":told") == "600000" && leader.leads());

    let printed = lists.succeeds(&["change-voters", "--dry-run", "--gone=c"]);
    assert_contains_all(
        &printed,
        &["this change will take about", "10m, is assumed at a", "--max-ttl", "longest seen here is 2s"],
    );
    lists.start(&["--gone=c"]).kill_after_line("is assumed at a");

    let refused = |max_ttl: &str, cause: &str| {
        let (code, printed) = lists.run(&["--yes", "--gone=c", max_ttl]);
        assert_contains_all(&printed, &["nothing was changed", cause]);
        assert_eq!((code, servers.stored_lists("ab")), (Some(1), vec!["1 a,b,c".to_owned(); 2]));
    };
    refused("--max-ttl=1s", "--max-ttl 1s is too short: this configuration has a TTL of 2s");
    let slower = old.with_ttl(3 * TTL).candidate("slower").election("billing").start();
    eventually("it leads", || slower.leads());
    refused("--max-ttl=2s", "shows that billing has a TTL of 3s");
    assert_eq!(slower.terminate().0, Some(0));
    refused("--max-ttl=2s", "at least 3s");

    let printed = lists.change_voters(&["--gone=c", "--max-ttl=3s"]);
    assert_contains_all(&printed, &["done: a,b,d decide"]);
    assert!(!printed.contains("is assumed"), "{printed}");
    eventually("it holds the new voters", || leader.holds(3));
}
