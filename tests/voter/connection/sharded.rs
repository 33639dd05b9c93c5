//! What differs at a server that is sharded behind one endpoint.

use std::time::Duration;

use quorate_proto::{Operation, PollOptions, ServerUse};
use quorate_redis::{Note, NotesScope, Voter};
use quorate_testkit::sharded::{Hashing, ShardedEndpoint};
use quorate_testkit::{
    TEST_TIMEOUT, Version, VoterFixture, high_water_at, observation, on_every_server, settings,
};

/// Reconnects the fixture through a sharded endpoint.
fn sharded(fixture: VoterFixture) -> VoterFixture {
    let endpoint = ShardedEndpoint::to(fixture.server.port(), Hashing::LastTag);
    VoterFixture { voter: Voter::new(settings(&endpoint.url())), ..fixture }
}

on_every_server! {
    async fn sharding_keeps_records_and_switches_keys_for_all_clients(version) {
        let fixture = VoterFixture::joined(version).await;
        let direct = fixture.voter.clone();
        let held = fixture.grant_and_observe(1).await;
        fixture.redis(&["DEL", fixture.scope.lease_key()]);
        let fixture = sharded(fixture);
        assert_eq!(fixture.observe().await.seen, held.seen);
        assert_eq!(fixture.field(":format"), "2", "a read-only poll changes nothing");
        assert_eq!(fixture.propose(2).await.seen, held.seen);
        assert_eq!(fixture.field(":format"), "2-sharded");

        let fixture = VoterFixture { voter: direct, ..fixture };
        fixture.confirm(1, held.term).await;
        assert_eq!(fixture.redis(&["KEYS", "*:lease"]), "quorate:{quorate:memory}:(orders):lease");
        let operator = Voter::new(settings(&fixture.server.url()));
        let survey = operator.admin(&fixture.scope, TEST_TIMEOUT).survey_all().await.unwrap();
        operator.admin(&fixture.scope, TEST_TIMEOUT).remove(survey.fingerprint()).await.unwrap();
        assert_eq!(fixture.redis(&["KEYS", "*"]), "");
    }
}

#[tokio::test]
async fn stored_metadata_survives_switch_to_sharded_database() {
    let fixture = VoterFixture::new(Version::Redis70);
    let kinds = [NotesScope::Prefix, NotesScope::Election].map(|about| fixture.scope.notes(about, "wishes"));
    let note = |name: &str| [Note { name: name.into(), text: "text".into(), left: Duration::from_hours(1) }];
    fixture.voter.notes(&kinds[1..], &note("before"), TEST_TIMEOUT).await.unwrap();
    let fixture = sharded(fixture);
    let read = fixture.voter.notes(&kinds, &note("after"), TEST_TIMEOUT).await.unwrap();
    let names: Vec<Vec<_>> = read.iter().map(|notes| notes.iter().map(|note| &note.name).collect()).collect();
    assert_eq!(names, [["after"], ["before"]]);
}

/// The statistics are those of one shard, and the memory's slot may have been at another.
#[tokio::test]
async fn sharded_server_never_counts_as_unused() {
    let fixture = sharded(VoterFixture::new(Version::Redis70));
    let seen = high_water_at(fixture.propose(1).await.memory.instance, 0);
    let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
    let reply =
        fixture.send_with_high_water(Operation::Observe { proposal: Some(1), options }, Some(seen)).await;
    assert_eq!(observation(reply.response).server_use, Some(ServerUse::Used));
}
