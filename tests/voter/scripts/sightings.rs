//! What a voter remembers of another voter's new data.

use quorate_proto::{Operation, PollOptions, Sighting, VoterResponse};
use quorate_testkit::{VoterFixture, observation, on_every_server, on_real_and_simulated};

const SIGHTING: Sighting = Sighting { voter: 1, began_us: 1_700_000_000_000_000 };

/// Polls with a sighting, and returns the one that the voter shows.
async fn report(fixture: &VoterFixture, sighting: Sighting) -> Option<Sighting> {
    let options = PollOptions { sighting: Some(sighting), ..PollOptions::default() };
    observation(fixture.send_request(Operation::Observe { proposal: Some(1), options }).await).memory.sighting
}

on_real_and_simulated! {
    async fn polls_and_grants_show_latest_sighting(version) {
        let fixture = VoterFixture::new(version);
        assert_eq!(report(&fixture, SIGHTING).await, None, "a voter without a floor gives none to others");
        let seen = fixture.join(100).await.seen;
        assert_eq!(report(&fixture, SIGHTING).await, Some(SIGHTING));
        assert_eq!(report(&fixture, Sighting { voter: 2, began_us: 5 }).await, Some(SIGHTING));
        assert_eq!(fixture.grant(1, 0, seen).await, VoterResponse::Granted { term: 101, version: 1, sighting: Some(SIGHTING) });

        let of_another_voter = Sighting { voter: 2, began_us: SIGHTING.began_us + 1 };
        assert_eq!(report(&fixture, of_another_voter).await, Some(of_another_voter));
    }
}

on_real_and_simulated! {
    async fn sighting_ends_after_ten_minutes_and_when_dated_in_future(version) {
        let fixture = VoterFixture::joined(version).await;
        let name = &fixture.scope.lists().names()[SIGHTING.voter];
        let now_us = fixture.observe().await.time_us;
        for (stored_us, is_shown) in [(now_us - 500_000_000, true), (now_us - 600_000_000, false), (now_us + 100_000_000, false)] {
            fixture.redis(&["HSET", fixture.scope.memory_key(), ":sighting", &format!("{name} {} {stored_us}", SIGHTING.began_us)]);
            assert_eq!(fixture.observe().await.memory.sighting, is_shown.then_some(SIGHTING));
        }
    }
}

on_every_server! {
    async fn server_that_refuses_writes_responds_to_poll_with_sighting(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.redis(&["ACL", "SETUSER", "default", "-hset"]);
        assert_eq!(report(&fixture, SIGHTING).await, None);
    }
}
