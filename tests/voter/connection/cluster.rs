//! A Redis Cluster as one voter: its keys, and the way to the node that has them.

use std::time::Duration;

use quorate_proto::{Operation, PollOptions, ServerUse, VoterRequest, VoterResponse};
use quorate_redis::{Note, NotesScope, Removal, Scope, Voter, VoterErrorKind};
use quorate_testkit::{
    ACL_RULES, Cluster, HOLDER_JSON, NAMES, TEST_TIMEOUT, on_every_server, scope, settings,
};

use super::sentinels::{instance, trusting_data};
use super::{is_observation, poll_error_kind, poll_voter, repeat_until};

on_every_server! {
    async fn any_node_routes_to_keys_even_after_failover(version) {
        let mut cluster = Cluster::new(version);
        let rights = format!("{ACL_RULES} ~{{quorate}}:* +cluster|nodes");
        for node in &cluster.nodes {
            let user = ["ACL", "SETUSER", "quorate", "on", ">secret"];
            node.command(&user.into_iter().chain(rights.split_whitespace()).collect::<Vec<_>>()).unwrap();
        }
        let voter = Voter::new(settings(&cluster.nodes[0].url().replace("://", "://quorate:secret@")));
        let other = Scope::new("other", "orders", NAMES, "a");
        let request = VoterRequest::from(Operation::observe(Some(1)));
        let refused = voter.for_prefix("other").send_request(&other, &request, HOLDER_JSON, TEST_TIMEOUT).await.error.unwrap();
        assert!(refused.to_string().contains("~{other}:*"), "{refused}");
        let witnessed = Voter::new(settings(&cluster.url()));
        for voter in [&voter, &witnessed] {
            repeat_until("an answer", async || is_observation(&poll_voter(voter, TEST_TIMEOUT).await)).await;
        }
        let has = |node: usize, key: &str| cluster.nodes[node].command(&["EXISTS", key]).is_ok_and(|count| count == "1");
        assert!(has(0, "{quorate}:memory"));

        // Other prefixes are on other nodes, and a replica's address does as well.
        let of_replica = Voter::new(settings(&cluster.nodes[3].url()));
        for prefix in ["a", "b", "c", "quorate:a/b"] {
            let scope = Scope::new(prefix, "orders", NAMES, "a");
            let request = VoterRequest::from(Operation::observe(Some(1)));
            let reply = of_replica.for_prefix(prefix).send_request(&scope, &request, HOLDER_JSON, TEST_TIMEOUT).await;
            assert!(is_observation(&reply), "{prefix}: {:?}", reply.error);
            assert!((0..3).any(|node| has(node, &format!("{{{prefix}}}:memory"))));
        }

        let note = Note { name: "n".to_owned(), text: "t".to_owned(), left: Duration::from_mins(10) };
        let kinds = [scope().notes(NotesScope::Prefix, "wishes"), scope().notes(NotesScope::Election, "history")];
        assert_eq!(voter.notes(&kinds, &[note], TEST_TIMEOUT).await.unwrap()[0].len(), 1);
        let survey = witnessed.admin(&scope(), TEST_TIMEOUT).survey_all().await.unwrap();
        assert_eq!(witnessed.admin(&scope(), TEST_TIMEOUT).remove(survey.fingerprint()).await, Ok(Removal::Removed));
        assert!(!has(0, "{quorate}:memory") && !has(0, "{quorate}:memory:notes:wishes"));

        // The only node that the URL names goes away.
        cluster.lose_primary();
        for voter in [&voter, &witnessed] {
            repeat_until("an answer of the replica", async || is_observation(&poll_voter(voter, TEST_TIMEOUT).await)).await;
        }
        cluster.nodes[1].kill();
        assert_eq!(poll_error_kind(&witnessed).await, VoterErrorKind::Witnesses);
    }
}

#[tokio::test]
#[ignore = "tier 3: needs other versions of the server"]
async fn slot_migration_target_never_counts_as_unused() {
    let cluster = Cluster::new(quorate_testkit::Version::Valkey81);
    cluster.migrate(0, 1, || {});
    let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
    let request = VoterRequest::from(Operation::Observe { proposal: Some(1), options });
    let voter = Voter::new(settings(&cluster.nodes[1].url()));
    let response = voter.send_request(&scope(), &request, HOLDER_JSON, TEST_TIMEOUT).await.response;
    let VoterResponse::Observed(shown) = response else { panic!("{response:?}") };
    assert_eq!(shown.server_use, Some(ServerUse::Used));
}

#[tokio::test]
#[ignore = "tier 3: needs other versions of the server"]
async fn client_handles_foreign_node_and_switch_to_standalone() {
    let version = quorate_testkit::Version::Valkey81;
    let cluster = Cluster::new(version);
    let standalone = version.start();
    let address = quorate_testkit::forwarder::Forwarder::to(cluster.nodes[0].port());
    let voter = Voter::new(settings(&address.url()));
    let witnessed = Voter::new(settings(&cluster.url()));
    repeat_until("an answer", async || is_observation(&poll_voter(&voter, TEST_TIMEOUT).await)).await;

    // It keeps its id, and has all slots under a higher epoch.
    let stray = &cluster.nodes[2];
    let slots: Vec<_> = (0..16384).map(|slot| slot.to_string()).collect();
    let id = stray.command(&["CLUSTER", "MYID"]).unwrap();
    cluster.cut();
    for node in [0, 1, 3] {
        cluster.nodes[node].command(&["CONFIG", "SET", "cluster-require-full-coverage", "no"]).unwrap();
        cluster.nodes[node].command(&["CLUSTER", "FORGET", &id]).unwrap();
    }

    stray.command(&["CLUSTER", "BUMPEPOCH"]).unwrap();
    stray.command(&["CLUSTER", "RESET", "SOFT"]).unwrap();
    stray
        .command(
            &["CLUSTER", "ADDSLOTS"].into_iter().chain(slots.iter().map(String::as_str)).collect::<Vec<_>>(),
        )
        .unwrap();
    repeat_until("it is up", async || stray.command(&["CLUSTER", "INFO"]).unwrap().contains("state:ok"))
        .await;

    cluster.nodes[0].command(&["CLIENT", "KILL", "TYPE", "normal"]).unwrap();
    for voter in [&voter, &witnessed, &witnessed] {
        repeat_until("an answer", async || is_observation(&poll_voter(voter, TEST_TIMEOUT).await)).await;
    }
    assert_eq!(stray.command(&["DBSIZE"]).unwrap(), "0");

    address.redirect(standalone.port());
    repeat_until("the standalone server is used", async || {
        cluster.nodes[0].command(&["CLIENT", "KILL", "TYPE", "normal"]).unwrap();
        poll_voter(&voter, TEST_TIMEOUT).await;
        standalone.command(&["EXISTS", "quorate:memory"]).unwrap() == "1"
    })
    .await;
}

#[tokio::test]
#[ignore = "tier 3"]
async fn cluster_failover_invalidates_trusted_data_without_witnesses() {
    let cluster = Cluster::new(quorate_testkit::Version::Redis70);
    let voter = trusting_data(&cluster.nodes[1].url());
    let before = instance(&voter).await;
    cluster.fail_over();
    assert_ne!(instance(&voter).await, before);
}

/// A node can announce a stale address after a restart. Here the other nodes never learn it, and keep the
/// right one.
#[tokio::test]
#[ignore = "tier 3: needs other versions of the server"]
async fn node_announcing_stale_address_is_reached() {
    let cluster = Cluster::new(quorate_testkit::Version::Valkey81);
    let left = quorate_local_redis::ReservedPort::new().unwrap();
    cluster.cut();
    cluster.nodes[0]
        .command(&["CONFIG", "SET", "cluster-announce-port", &left.number().to_string()])
        .unwrap();
    assert!(
        cluster.nodes[0].command(&["CLUSTER", "NODES"]).unwrap().contains(&format!(":{}@", left.number()))
    );
    for url in [cluster.url(), cluster.nodes[0].url()] {
        let reply = poll_voter(&Voter::new(settings(&url)), TEST_TIMEOUT).await;
        assert!(is_observation(&reply), "{url}: {:?}", reply.error);
    }
}
