//! More requests than a voter answers within their timeout.

use std::assert_matches;

use futures_util::FutureExt;
use futures_util::future::join_all;
use quorate_proto::{Ballot, GrantTerm};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{TTL, Version, VoterFixture, grant, settings};

use super::*;

const ONE_WAY: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(3);
/// Four round trips of full commands, which is more than the timeout.
const BACKLOG: u128 = 5000;

#[tokio::test]
#[ignore = "tier 2"]
async fn backlog_prioritizes_renewals_without_timeouts_or_reordered_releases() {
    let fixture = VoterFixture::joined(Version::Redis70).await;
    let term = fixture.grant_and_observe(1).await.term;
    let seen = fixture.observe().await.seen;
    let forwarder = Forwarder::slow(fixture.server.port(), ONE_WAY);
    let voter = Voter::new(settings(&forwarder.url()));
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));

    let free = quorate_proto::RecordVersion { version: 0, holder: None, released: true, ..seen };
    let send_request = async |election: String, operation: Operation| {
        voter
            .send_request(&fixture.scope.for_election(&election), &operation.into(), HOLDER_JSON, TIMEOUT)
            .await
    };
    let last = BACKLOG + 1;
    let grants =
        (2..=last).map(|ballot| (format!("n{ballot}"), grant(ballot, GrantTerm::Free(term + 1), free)));
    let release = (format!("n{last}"), Operation::Release { ballot: Ballot(last) });
    let renewal = ("orders".to_owned(), Operation::Confirm { ballot: Ballot(1), term, ttl: TTL });
    let all = grants.chain([release, renewal]).map(|(election, operation)| send_request(election, operation));

    let replies = join_all(all).await;
    let failed = replies.iter().find(|reply| reply.response == VoterResponse::Silent);
    assert!(failed.is_none() && !voter.is_silent(), "{failed:?}");
    let [.., granted, released, renewed] = &replies[..] else { unreachable!() };
    assert_eq!(renewed.response, VoterResponse::Confirmed { term });
    assert!(renewed.received.is_before(granted.received));
    assert_matches!(granted.response, VoterResponse::Granted { .. }, "{granted:?}");
    assert_eq!(released.response, VoterResponse::Released);
    assert_eq!(fixture.redis(&["EXISTS", fixture.scope.for_election(&format!("n{last}")).lease_key()]), "0");
}

#[tokio::test]
async fn local_send_delay_does_not_count_toward_timeout() {
    let fixture = VoterFixture::joined(Version::Redis70).await;
    let forwarder = Forwarder::slow(fixture.server.port(), ONE_WAY);
    let voter = Voter::new(settings(&forwarder.url()));
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    for count in [3, 300] {
        let mut polls: Vec<_> = (0..count).map(|_| Box::pin(poll_voter(&voter, TIMEOUT))).collect();
        assert!(polls.iter_mut().all(|poll| poll.now_or_never().is_none()));

        // The process is busy until less than a round trip is left of the timeout.
        std::thread::sleep(TIMEOUT.saturating_sub(ONE_WAY));
        assert!(join_all(polls).await.iter().all(is_observation), "{count}");
    }
}
