//! Sentinels behind one address: the others are discovered, and their majority is needed.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_redis::{Voter, VoterErrorKind};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{Sentinels, TEST_TIMEOUT, Version, on_every_server, scope, settings};

use super::{is_observation, poll_voter, repeat_until};

/// For requests that wait for a Sentinel that hangs.
const HUNG_SENTINEL_TIMEOUT: Duration = Duration::from_secs(1);

fn voter_behind(service: &Forwarder) -> Voter {
    Voter::new(settings(&Sentinels::url_at(service.port())))
}

async fn await_response(voter: &Voter) {
    repeat_until("an answer", async || is_observation(&poll_voter(voter, HUNG_SENTINEL_TIMEOUT).await)).await;
}

async fn is_silent(voter: &Voter) -> bool {
    // The first request may end before the other Sentinels have timed out.
    !is_observation(&poll_voter(voter, HUNG_SENTINEL_TIMEOUT).await)
        && !is_observation(&poll_voter(voter, HUNG_SENTINEL_TIMEOUT).await)
}

/// Waits until all Sentinels have been asked at their own addresses.
async fn await_all_sentinels(voter: &Voter) {
    repeat_until("three Sentinels answer", async || {
        let survey = voter.survey_group(TEST_TIMEOUT).await.unwrap();
        survey.responses.iter().filter(|(_, answer)| answer.is_ok()).count() == 3 && survey.verdict.is_ok()
    })
    .await;
}

fn hidden_sentinels_warning(voter: &Voter) -> String {
    voter.warnings(&scope()).hidden_sentinels.map_or_default(|error| error.to_string())
}

on_every_server! {
    #[ignore = "tier 3"]
    async fn sentinel_minority_is_rejected_even_by_new_client(version) {
        let mut group = Sentinels::new(version);
        group.wait_for_peers();
        let service = Forwarder::to(group.sentinels[0].port());
        let running = voter_behind(&service);
        await_all_sentinels(&running).await;
        group.sentinels[1].suspend().unwrap();
        await_response(&running).await;
        assert_eq!(hidden_sentinels_warning(&running), "");
        group.sentinels[2].suspend().unwrap();
        assert!(is_silent(&running).await);

        let has_noticed = async || group.silence_of_peers(0).iter().all(|age| *age > Duration::from_secs(3));
        repeat_until("the Sentinel misses the others", has_noticed).await;
        let new = voter_behind(&service);
        assert!(is_silent(&new).await);
        // Its counts of silence begin anew.
        group.sentinels[0].restart(RestartData::Saved).unwrap();
        assert!(is_silent(&new).await);

        group.sentinels[1].resume().unwrap();
        await_response(&running).await;
        await_response(&new).await;
    }
}

#[tokio::test]
async fn client_reconnects_after_reaching_disagreeing_sentinel() {
    let group = Sentinels::new(Version::Redis70);
    group.wait_for_peers();
    let service = Forwarder::to(group.sentinels[0].port());
    let voter = voter_behind(&service);
    await_all_sentinels(&voter).await;
    let stranger = Version::Redis70.start();
    group.monitor_instead(0, stranger.port());
    let error = poll_voter(&voter, TEST_TIMEOUT).await.error.unwrap();
    assert_eq!(error.kind, VoterErrorKind::Witnesses, "{error}");
    service.redirect_new_connections(group.sentinels[1].port());
    await_response(&voter).await;
    assert_eq!(stranger.command(&["DBSIZE"]).unwrap(), "0");
}

#[tokio::test]
#[ignore = "tier 3"]
async fn replaced_sentinels_do_not_count_toward_quorum() {
    let mut group = Sentinels::new(Version::Redis70);
    group.wait_for_peers();
    let service = Forwarder::to(group.sentinels[0].port());
    let running = voter_behind(&service);
    for _ in 0..3 {
        group.replace_sentinel(2);
    }
    assert_eq!(group.silence_of_peers(0).len(), 5);
    await_all_sentinels(&running).await;
    group.sentinels[1].kill();
    await_response(&running).await;
    await_response(&voter_behind(&service)).await;
    assert_eq!(hidden_sentinels_warning(&running), "");
}

#[tokio::test]
#[ignore = "tier 3"]
async fn unreachable_discovered_sentinels_cause_only_warning() {
    let group = Sentinels::new(Version::Redis70);
    let other = Sentinels::new(Version::Redis70);
    let own_addresses = group.announce_forwarders();
    let service = Forwarder::to(group.sentinels[0].port());
    other.sentinels[1].suspend().unwrap();

    for (target, cause) in [(1, "no answer in time"), (0, "another Sentinel responds there")] {
        // The Sentinels keep their connections to each other.
        for own in &own_addresses {
            own.redirect_new_connections(other.sentinels[target].port());
        }
        let voter = voter_behind(&service);
        await_response(&voter).await;
        assert!(
            hidden_sentinels_warning(&voter).contains("cannot be reached"),
            "{}",
            hidden_sentinels_warning(&voter)
        );
        repeat_until(cause, async || {
            is_observation(&poll_voter(&voter, HUNG_SENTINEL_TIMEOUT).await)
                && hidden_sentinels_warning(&voter).contains(cause)
        })
        .await;
    }

    let voter = voter_behind(&service);
    await_response(&voter).await;
    for (own, sentinel) in own_addresses.iter().zip(&group.sentinels) {
        own.redirect(sentinel.port());
    }
    repeat_until("the warning ends", async || {
        is_observation(&poll_voter(&voter, HUNG_SENTINEL_TIMEOUT).await)
            && hidden_sentinels_warning(&voter).is_empty()
    })
    .await;
}
