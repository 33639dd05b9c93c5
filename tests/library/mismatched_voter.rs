//! Voters with the data of another list of voters: one of them stops nobody, and inertness ends with its
//! cause.

use std::assert_matches;

use quorate::{Assignment, Elections, Error};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, Voters as Servers, count, eventually, log_lines};

use crate::{LONG_TTL, TTL, VOTER_TIMEOUT, WAIT_TIMEOUT, block_on, candidate, connect, with_timeout};

fn store_list(server: &LocalServer, list: &str) {
    server.command(&["HSET", "quorate:memory", ":voters", list]).unwrap();
}

#[test]
fn one_mismatched_voter_is_reported_and_tolerated() {
    let servers = Servers::warmed_up(3, TTL);
    store_list(&servers.servers[0], "1 a");
    // With a long voter timeout: after a timeout in the log, the next error of that voter is logged much
    // later.
    let agent = Launch::new("agent", servers.urls(), LONG_TTL).start();
    eventually("it leads", || agent.leads());
    let error = || agent.status()["voter"][0]["error"].as_str().unwrap_or_default().to_owned();
    eventually("its status shows the voter", || error().contains("another configuration"));
    let errors = r#"quorate_voter_errors_total{voter="a",kind="mismatch"}"#;
    eventually("it is counted", || agent.metric(errors) > 0.0);
    assert_eq!(agent.code("/readyz?role=any"), 200);
    let is_about_a = |line: &serde_json::Value| line["voter"] == "a" && line["kind"] == "mismatch";
    eventually("it is logged", || log_lines(&agent.log(), "voter error").iter().any(is_about_a));
    assert_eq!(count(&agent.log(), "inert"), 0);

    let options = ["--acquire-timeout", "0", "--on-exit", "exit"];
    let job = Launch::exec("job", servers.urls(), LONG_TTL, &options, &["true"]).election("job").start();
    assert_eq!(job.wait_for_exit().0, Some(0));
    let lock = connect(&servers).lock("lock").ttl(LONG_TTL);
    block_on(async { with_timeout(lock.try_take()).await.unwrap().release().await });
}

#[test]
fn inert_candidates_recover_after_voters_are_repaired() {
    let servers = Servers::warmed_up(3, TTL);
    let store = |list| servers.servers.iter().for_each(|server| store_list(server, list));
    store("1 x,y,z");
    let agent = Launch::new("agent", servers.urls(), TTL).election("agent").start();
    eventually("it is inert", || agent.metric("quorate_inert{reason=\"electorate\"}") > 0.0);
    assert_eq!(agent.code("/readyz?role=any"), 503);

    block_on(async {
        let voters = connect(&servers);
        let mut election = candidate("one").start(&voters).unwrap();
        assert_matches!(with_timeout(election.campaign()).await, Err(Error::OtherVoters { .. }));
        let set = Elections::builder(["shard"]).each(|each| each.ttl(TTL).voter_timeout(VOTER_TIMEOUT));
        let mut set = set.start(&voters).unwrap();
        assert_matches!(with_timeout(set.next()).await, Err(Error::OtherVoters { .. }));

        store("1 a,b,c");
        with_timeout(async {
            while election.campaign_within(WAIT_TIMEOUT).await.is_err() {
                tokio::time::sleep(TTL / 20).await;
            }
            while !matches!(set.next().await, Ok(Assignment::Lead(_))) {}
        })
        .await;
    });

    eventually("the agent leads", || agent.leads());
    assert_eq!(agent.code("/readyz?role=any"), 200);
    assert!(agent.metric("quorate_inert{reason=\"electorate\"}") < 1.0);
    agent.wait_for_log("no longer inert");
}
