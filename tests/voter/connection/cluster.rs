//! A Redis Cluster as one voter: its keys, and the way to the node that has them.

use std::time::Duration;

use quorate_proto::{Operation, PollOptions, ServerUse, VoterRequest, VoterResponse};
use quorate_redis::{Note, NotesAbout, Removal, Scope, Voter, VoterErrorKind};
use quorate_testkit::{Cluster, NAMES, PATIENT, RIGHTS, WHO, on_every_server, scope, settings};

use super::{answered, kind, look, repeat_until};

on_every_server! {
    async fn any_node_leads_to_the_keys_of_each_prefix_also_after_they_have_moved(version) {
        let mut cluster = Cluster::new(version);
        let rights = format!("{RIGHTS} ~{{quorate}}:* +cluster|nodes");
        for node in &cluster.nodes {
            let user = ["ACL", "SETUSER", "quorate", "on", ">secret"];
            node.command(&user.into_iter().chain(rights.split_whitespace()).collect::<Vec<_>>()).unwrap();
        }
        let voter = Voter::new(settings(&cluster.nodes[0].url().replace("://", "://quorate:secret@")));
        let witnessed = Voter::new(settings(&cluster.url()));
        for voter in [&voter, &witnessed] {
            repeat_until("an answer", async || answered(&look(voter, PATIENT).await)).await;
        }
        let has = |node: usize, key: &str| cluster.nodes[node].command(&["EXISTS", key]).is_ok_and(|count| count == "1");
        assert!(has(0, "{quorate}:memory"));

        // Other prefixes are on other nodes, and a replica's address does as well.
        let of_replica = Voter::new(settings(&cluster.nodes[3].url()));
        for prefix in ["a", "b", "c", "quorate:a/b"] {
            let (scope, request) = (Scope::new(prefix, "orders", NAMES, "a"), VoterRequest::from(Operation::observe(Some(1))));
            let reply = of_replica.for_prefix(prefix).ask(&scope, &request, WHO, PATIENT).await;
            assert!(answered(&reply), "{prefix}: {:?}", reply.error);
            assert!((0..3).any(|node| has(node, &format!("{{{prefix}}}:memory"))));
        }

        let note = Note { name: "n".to_owned(), text: "t".to_owned(), left: Duration::from_secs(600) };
        let kinds = [scope().notes(NotesAbout::Prefix, "wishes"), scope().notes(NotesAbout::Election, "history")];
        assert_eq!(voter.notes(&kinds, &[note], None, PATIENT).await.unwrap()[0].len(), 1);
        let survey = witnessed.survey_all(&scope(), PATIENT).await.unwrap();
        assert_eq!(witnessed.remove(&scope(), survey.stamp(), PATIENT).await, Ok(Removal::Removed));
        assert!(!has(0, "{quorate}:memory") && !has(0, "{quorate}:memory:notes:wishes"));

        // The only node that the URL names goes away.
        cluster.lose_primary();
        for voter in [&voter, &witnessed] {
            repeat_until("an answer of the replica", async || answered(&look(voter, PATIENT).await)).await;
        }
        cluster.nodes[1].kill();
        assert_eq!(kind(&witnessed).await, VoterErrorKind::Witnesses);
    }
}

#[tokio::test]
async fn a_node_to_which_the_slot_has_moved_never_counts_as_unused() {
    let cluster = Cluster::new(quorate_testkit::Version::Valkey81);
    cluster.migrate(0, 1, || {});
    let options = PollOptions { asks_if_unused: true, ..PollOptions::default() };
    let request = VoterRequest::from(Operation::Observe { proposal: Some(1), options });
    let voter = Voter::new(settings(&cluster.nodes[1].url()));
    let response = voter.ask(&scope(), &request, WHO, PATIENT).await.response;
    let VoterResponse::Observed(shown) = response else { panic!("{response:?}") };
    assert_eq!(shown.server_use, Some(ServerUse::Used));
}
