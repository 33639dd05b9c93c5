//! A connection on which errors last is replaced: its address may lead to another server by now. The
//! forwarder leaves open connections as they are, as a name service or a load balancer does.

use std::time::{Duration, Instant};

use quorate_local_redis::LocalServer;
use quorate_proto::{GrantTerm, Operation, VoterRequest, VoterResponse};
use quorate_redis::{Scope, Voter, VoterErrorKind};
use quorate_testkit::candidate;
use quorate_testkit::failover::{FailoverFixture, replicate_and_wait};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::on_every_server;
use quorate_testkit::{
    ACL_RULES, HOLDER_JSON, TEST_TIMEOUT, Version, VoterFixture, eventually, grant, scope, settings, start,
};
use tokio::sync::mpsc;

use super::{is_observation, poll_voter, repeat_until};

fn subscribers(server: &LocalServer) -> usize {
    let counted = server.command(&["PUBSUB", "NUMSUB", scope().notification_channel()]).unwrap();
    counted.lines().last().unwrap().parse().unwrap()
}

fn with_user(version: Version, rights: &str) -> LocalServer {
    start(version.options().line(format!("user quorate on >secret {rights}")))
}

fn as_user(address: &Forwarder) -> Voter {
    Voter::new(settings(&address.url().replace("://", "://quorate:secret@")))
}

/// `break_server` makes the old server give one of these errors. Then the address moves.
async fn assert_reconnects_to_new_server(
    version: Version,
    kinds: &[VoterErrorKind],
    break_server: impl FnOnce(&LocalServer, &LocalServer),
) {
    let old = with_user(version, ACL_RULES);
    let new = with_user(version, ACL_RULES);
    let address = Forwarder::to(old.port());
    let voter = as_user(&address);
    let (sender, mut notifications) = mpsc::channel(1);
    voter.listen(&scope(), sender);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    eventually("it is subscribed", || subscribers(&old) == 1).await;

    break_server(&old, &new);
    let error = poll_voter(&voter, TEST_TIMEOUT).await.error.unwrap();
    assert!(kinds.contains(&error.kind), "{error}");
    address.redirect_new_connections(new.port());
    repeat_until("the new server answers", async || is_observation(&poll_voter(&voter, TEST_TIMEOUT).await))
        .await;

    eventually("it is subscribed at the new server", || subscribers(&new) == 1).await;
    new.command(&["PUBLISH", scope().notification_channel(), "released"]).unwrap();
    tokio::time::timeout(TEST_TIMEOUT, notifications.recv()).await.unwrap().unwrap();
    eventually("the old connection is closed", || subscribers(&old) == 0).await;
}

const NO_PRIMARY: [VoterErrorKind; 2] = [VoterErrorKind::Replica, VoterErrorKind::ReadOnly];

on_every_server! {
    async fn client_reconnects_after_primary_is_demoted(version) {
        assert_reconnects_to_new_server(version, &NO_PRIMARY, replicate_and_wait).await;
    }
}

on_every_server! {
    async fn client_reconnects_from_replica_without_primary(version) {
        let primary = version.start();
        primary.suspend().unwrap();
        assert_reconnects_to_new_server(version, &NO_PRIMARY, |old, _| {
            old.command(&["CONFIG", "SET", "replica-serve-stale-data", "no"]).unwrap();
            old.replicate(Some(&primary)).unwrap();
        })
        .await;
    }
}

#[tokio::test]
async fn client_reconnects_after_permission_is_revoked() {
    assert_reconnects_to_new_server(Version::Redis70, &[VoterErrorKind::NoPerm], |old, _| {
        old.command(&["ACL", "SETUSER", "quorate", "-evalsha"]).unwrap();
    })
    .await;
}

/// Redis 6.2 fails only writes when its memory is full.
#[tokio::test]
#[ignore = "tier 3: needs other versions of the server"]
async fn client_reconnects_when_only_writes_fail() {
    let mut old = VoterFixture::joined(Version::Redis62).await;
    let new = VoterFixture::joined(Version::Redis62).await;
    let address = Forwarder::to(old.server.port());
    old.voter = Voter::new(settings(&address.url()));
    old.observe().await;
    old.redis(&["CONFIG", "SET", "maxmemory", "1"]);
    address.redirect_new_connections(new.server.port());
    repeat_until("the new server grants", async || {
        let seen = old.observe().await.seen;
        let reply = old.send_with_high_water(grant(1, GrantTerm::Proposed(0), seen), None).await;
        matches!(reply.response, VoterResponse::Granted { .. })
    })
    .await;
    assert!(!new.lease().is_empty());
}

#[tokio::test]
async fn membership_requests_reconnect_after_primary_is_demoted() {
    let old = Version::Redis70.start();
    let new = Version::Redis70.start();
    let address = Forwarder::to(old.port());
    let voter = Voter::new(settings(&address.url()));
    let is_answered = async || voter.members(&scope(), "group", None, TEST_TIMEOUT).await.is_ok();
    assert!(is_answered().await);
    replicate_and_wait(&old, &new);
    assert!(!is_answered().await);
    address.redirect_new_connections(new.port());
    repeat_until("the new server answers", is_answered).await;
}

#[tokio::test]
async fn refused_subscription_is_retried() {
    let server = with_user(Version::Redis70, &ACL_RULES.replace("&quorate:*", ""));
    let address = Forwarder::to(server.port());
    let voter = as_user(&address);
    let (sender, _notifications) = mpsc::channel(1);
    voter.listen(&scope(), sender);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    eventually("it is refused", || voter.warnings(&scope()).subscription.is_some()).await;
    server.command(&["ACL", "SETUSER", "quorate", "&quorate:*"]).unwrap();
    repeat_until("it is subscribed", async || {
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        voter.warnings(&scope()).subscription.is_none()
    })
    .await;
    assert_eq!((subscribers(&server), address.accepted()), (1, 2));
}

#[tokio::test]
async fn persistent_error_reconnects_at_most_once_per_second() {
    let replica = Version::Redis70.start();
    let primary = Version::Redis70.start();
    replicate_and_wait(&replica, &primary);
    let address = Forwarder::to(replica.port());
    let voter = Voter::new(settings(&address.url()));
    let begun = Instant::now();
    repeat_until("it has connected four times", async || {
        assert_eq!(poll_voter(&voter, TEST_TIMEOUT).await.response, VoterResponse::Replica);
        address.accepted() >= 4
    })
    .await;
    assert!(begun.elapsed() >= Duration::from_secs(3), "{:?}", begun.elapsed());
}

/// The server takes no new connection, so only the one that is open can serve the other election.
#[tokio::test]
#[ignore = "tier 2"]
async fn error_in_one_election_keeps_shared_connection() {
    let rights = ACL_RULES.replace("~quorate:*", "~quorate:memory ~quorate:{orders}*");
    let server = with_user(Version::Redis70, &rights);
    let address = Forwarder::to(server.port());
    let voter = as_user(&address);
    let begun = Instant::now();
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    server.command(&["ACL", "SETUSER", "quorate", "<secret"]).unwrap();
    let forbidden = Scope::new("quorate", "forbidden", ["a"], "a");
    let request = VoterRequest::from(Operation::observe(None));
    repeat_until("it has tried another connection", async || {
        let has_tried = address.accepted() > 1;
        let error = voter.send_request(&forbidden, &request, HOLDER_JSON, TEST_TIMEOUT).await.error.unwrap();
        assert_eq!(error.kind, VoterErrorKind::NoPerm, "{error}");
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        has_tried
    })
    .await;
    assert!(begun.elapsed() >= Duration::from_secs(10), "{:?}", begun.elapsed());
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
}

#[test]
fn candidate_leads_again_after_failover_behind_one_address() {
    let world = FailoverFixture::new(1, 1, Duration::from_secs(2));
    let launch = world.launch("running").environment("QUORATE_ALLOW_SINGLE_VOTER", "true");
    let running = launch.start();
    candidate::eventually("it leads", || running.leads());
    let old = &world.voters.servers[0];
    let new = &world.replicas[0];
    old.command(&["FAILOVER"]).unwrap();
    candidate::eventually("the servers have changed roles", || {
        let has =
            |server: &LocalServer, line| server.command(&["INFO", "replication"]).unwrap().contains(line);
        has(new, "role:master") && has(old, "master_failover_state:no-failover")
    });
    candidate::eventually("its lease has ended", || !running.leads());
    world.addresses[0].redirect_new_connections(new.port());
    candidate::eventually("it leads again", || running.leads());
}
