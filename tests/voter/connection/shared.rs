//! Users with different timeouts share the connection to a voter. The limits of one do not hit another.

use std::time::Duration;

use futures_util::future::join_all;
use quorate::Voters;
use quorate_local_redis::LocalServer;
use quorate_proto::{Ballot, MAX_TTL, Operation, VoterRequest, VoterResponse};
use quorate_redis::{NotesScope, Scope, Voter, VoterErrorKind};
use quorate_testkit::candidate::{VOTER_NAMES, Voters as Servers};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{HOLDER_JSON, TEST_TIMEOUT, TTL, Version, VoterFixture, eventually, scope, settings};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::{is_observation, poll_voter, repeat_until};

/// The one-way delay to a distant voter.
const DISTANT_DELAY: Duration = Duration::from_millis(100);
/// For tests that count connections: a silence of three round trips rightly leads to a new one, and a stall
/// is shorter.
const VERY_DISTANT_DELAY: Duration = Duration::from_millis(250);
/// The timeout of a ttl of 1 s: too short for a distant voter.
const TOO_SHORT_TIMEOUT: Duration = Duration::from_millis(50);
/// Enough for a voter nearby, also on a busy machine.
const NORMAL_TIMEOUT: Duration = Duration::from_millis(500);
/// No test waits for this long.
const ENDLESS_TIMEOUT: Duration = MAX_TTL;

fn behind_a_forwarder(delay: Duration) -> (LocalServer, Forwarder, Voter) {
    let server = Version::Redis70.start();
    let address = Forwarder::slow(server.port(), delay);
    let voter = Voter::new(settings(&address.url()));
    (server, address, voter)
}

/// Polls with this timeout, until the result is dropped.
fn keep_polling(voter: &Voter, timeout: Duration) -> JoinSet<()> {
    let voter = voter.clone();
    JoinSet::from_iter([async move {
        loop {
            poll_voter(&voter, timeout).await;
        }
    }])
}

/// If this thread stalls, a response may be read before the timeout is noticed.
async fn time_out_often(voter: &Voter) {
    let times_out = async || {
        poll_voter(voter, TOO_SHORT_TIMEOUT)
            .await
            .error
            .is_some_and(|error| error.kind == VoterErrorKind::Timeout)
    };
    for _ in 0..40 {
        repeat_until("a timeout", &times_out).await;
    }
}

#[tokio::test]
async fn short_timeouts_keep_connection_to_distant_voter() {
    let (_server, address, voter) = behind_a_forwarder(VERY_DISTANT_DELAY);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    time_out_often(&voter).await;
    repeat_until("a timeout", async || {
        voter.members(&scope(), "group", None, TOO_SHORT_TIMEOUT).await.is_err()
    })
    .await;
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    // A machine that stalls may cause a few attempts.
    assert!(address.accepted() <= 4, "{} connections", address.accepted());
}

#[tokio::test]
async fn short_timeouts_keep_connection_to_newly_slow_voter() {
    let (_server, address, voter) = behind_a_forwarder(Duration::ZERO);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    address.delay(VERY_DISTANT_DELAY);
    time_out_often(&voter).await;
    let before = address.accepted();
    time_out_often(&voter).await;
    assert!(address.accepted() - before <= 3, "{} connections", address.accepted() - before);
}

/// The server takes no new connection, so only the one that is open can answer.
#[tokio::test]
async fn connection_serves_long_timeout_after_short_timeout_expires() {
    let (server, address, voter) = behind_a_forwarder(Duration::ZERO);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    let mut dead = Version::Redis70.start();
    dead.kill();
    address.redirect_new_connections(dead.port());
    server.suspend().unwrap();
    repeat_until("it tries another connection", async || {
        !is_observation(&poll_voter(&voter, TOO_SHORT_TIMEOUT).await) && address.accepted() > 1
    })
    .await;
    let before = address.accepted();
    let (reply, ()) = tokio::join!(poll_voter(&voter, TEST_TIMEOUT), async {
        eventually("the one with the long timeout has tried, too", || address.accepted() > before).await;
        server.resume().unwrap();
    });
    assert!(is_observation(&reply), "{:?}", reply.error);
}

#[tokio::test]
async fn short_timeout_does_not_limit_shared_connect_or_subscribe() {
    let (server, address, voter) = behind_a_forwarder(DISTANT_DELAY);
    let (sender, _notifications) = mpsc::channel(1);
    voter.listen(&scope(), sender);
    let _hasty = keep_polling(&voter, TOO_SHORT_TIMEOUT);
    eventually("the hasty one connects", || address.accepted() > 0).await;
    let reply = poll_voter(&voter, TEST_TIMEOUT).await;
    assert!(is_observation(&reply), "{:?}", reply.error);
    eventually("it is subscribed", || server.command(&["PUBSUB", "CHANNELS"]).unwrap().contains("orders"))
        .await;
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    assert_eq!(voter.warnings(&scope()).subscription, None);
}

#[tokio::test]
async fn hung_connect_does_not_delay_other_requests() {
    let (_server, address, voter) = behind_a_forwarder(Duration::ZERO);
    address.cut();
    let (long_wait, ()) =
        tokio::join!(tokio::time::timeout(TEST_TIMEOUT * 3, poll_voter(&voter, ENDLESS_TIMEOUT)), async {
            eventually("the one with the long timeout connects", || address.accepted() == 1).await;
            address.blackhole_connections();
            address.heal();
            repeat_until("the other one is answered", async || {
                is_observation(&poll_voter(&voter, NORMAL_TIMEOUT).await)
            })
            .await;
        });
    assert!(is_observation(&long_wait.unwrap()), "the new connection serves both");
}

#[tokio::test]
async fn dead_connection_is_replaced_despite_pending_requests() {
    let (_server, address, voter) = behind_a_forwarder(Duration::ZERO);
    assert!(is_observation(&poll_voter(&voter, ENDLESS_TIMEOUT).await));
    address.blackhole_connections();
    let _hanging: Vec<_> = (0..10).map(|_| keep_polling(&voter, ENDLESS_TIMEOUT)).collect();
    let key = scope().notes(NotesScope::Prefix, "wishes");
    let read = async |timeout| voter.notes(std::slice::from_ref(&key), &[], timeout).await;
    tokio::select! {
        biased;
        _ = read(ENDLESS_TIMEOUT) => unreachable!("its connection is dead"),
        () = repeat_until("polls and notes are answered", async || {
            is_observation(&poll_voter(&voter, NORMAL_TIMEOUT).await) && read(NORMAL_TIMEOUT).await.is_ok()
        }) => {}
    }
}

/// How many of a flood of polls were answered before one later request.
async fn responses_before(operation: Operation, timeout: Duration) -> usize {
    let fixture = VoterFixture::joined(Version::Redis70).await;
    let address = Forwarder::slow(fixture.server.port(), DISTANT_DELAY);
    let voter = Voter::new(settings(&address.url()));
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    let request = VoterRequest { operation, high_water: None, sent: None, list: None };
    let flood = tokio::task::unconstrained(join_all((0..FLOOD).map(|_| poll_voter(&voter, ENDLESS_TIMEOUT))));
    let (polls, one) =
        tokio::join!(biased; flood, voter.send_request(&fixture.scope, &request, HOLDER_JSON, timeout));
    assert_ne!(one.response, VoterResponse::Silent, "{:?}", one.error);
    assert!(polls.iter().all(is_observation));
    polls.iter().filter(|poll| poll.received.is_before(one.received)).count()
}

/// Ten round trips' worth of requests.
const FLOOD: usize = 4000;

#[tokio::test]
async fn request_bypasses_backlog_with_different_timeout() {
    let before = responses_before(Operation::observe(None), TEST_TIMEOUT).await;
    assert!(before < FLOOD / 2, "{before}");
}

#[tokio::test]
async fn renewal_bypasses_poll_backlog() {
    let before =
        responses_before(Operation::Confirm { ballot: Ballot(1), term: 1, ttl: TTL }, ENDLESS_TIMEOUT).await;
    assert!(before < FLOOD / 2, "{before}");
}

#[tokio::test]
#[ignore = "tier 2"]
async fn thousands_of_subscriptions_do_not_break_the_connection() {
    let (server, address, voter) = behind_a_forwarder(Duration::ZERO);
    let (sender, _notifications) = mpsc::channel(1);
    for number in 0..10_000 {
        voter.listen(&Scope::new("quorate", &format!("{number:0200}"), ["a"], "a"), sender.clone());
    }
    repeat_until("all are subscribed, and stay so", async || {
        let is_subscribed = server.command(&["INFO", "stats"]).unwrap().contains("pubsub_channels:10000");
        is_observation(&poll_voter(&voter, TEST_TIMEOUT).await) && is_subscribed
    })
    .await;
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    assert_eq!(address.accepted(), 1);
}

#[tokio::test]
async fn concurrent_subscription_changes_are_batched() {
    let (server, _address, voter) = behind_a_forwarder(Duration::ZERO);
    assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    let shows = |section, text| server.command(&["INFO", section]).unwrap().contains(text);
    let (listener, _notifications) = mpsc::channel(1);
    let scopes: Vec<_> =
        (0..1000).map(|number| Scope::new("quorate", &number.to_string(), ["a"], "a")).collect();
    let confirmations: Vec<_> =
        scopes.iter().map(|scope| voter.listen(scope, listener.clone()).unwrap()).collect();
    for confirmation in confirmations {
        confirmation.await;
    }
    assert!(shows("stats", "pubsub_channels:1000\r"));
    for scope in &scopes[1..] {
        voter.stop_listening(scope, &listener);
    }
    eventually("one is left", || shows("stats", "pubsub_channels:1\r")).await;
    assert!(shows("commandstats", "cmdstat_subscribe:calls=2,"));
    assert!(shows("commandstats", "cmdstat_unsubscribe:calls=2,"));
}

fn three_behind_forwarders(delay: Duration, ttl: Duration) -> (Servers, Vec<Forwarder>, Voters) {
    // It runs a runtime of its own.
    let servers = std::thread::spawn(move || Servers::warmed_up(3, ttl)).join().unwrap();
    let addresses: Vec<_> =
        servers.servers.iter().map(|server| Forwarder::slow(server.port(), delay)).collect();
    let voters = Voters::new(VOTER_NAMES.into_iter().zip(addresses.iter().map(Forwarder::url))).unwrap();
    (servers, addresses, voters)
}

#[tokio::test]
#[ignore = "tier 2"]
async fn short_timeout_candidate_does_not_disturb_other_leader() {
    let (_servers, addresses, voters) = three_behind_forwarders(Duration::from_millis(60), TTL);
    let mut election = quorate::Election::builder("orders").ttl(TTL).start(&voters).unwrap();
    let leadership = election.campaign_within(TEST_TIMEOUT * 2).await.unwrap();
    // The default timeout would back off, and this candidate would lead.
    let too_short = Duration::from_millis(40);
    let quick = quorate::Election::builder("quick").ttl(Duration::from_secs(1)).voter_timeout(too_short);
    let mut quick = quick.start(&voters).unwrap();
    assert!(quick.campaign_within(TTL).await.is_err());
    assert!(leadership.may_work());
    for address in &addresses {
        address.reset();
    }
    assert!(quick.campaign_within(TTL).await.is_err());
    assert!(leadership.may_work(), "it has connected again");
}

#[tokio::test]
async fn short_ttl_lock_survives_dead_shared_connections() {
    let ttl = Duration::from_secs(6);
    let (_servers, addresses, voters) = three_behind_forwarders(Duration::ZERO, MAX_TTL);
    let long = voters.lock("long").ttl(MAX_TTL).wait(TEST_TIMEOUT).take().await.unwrap();
    let short = voters.lock("short").ttl(ttl).wait(TEST_TIMEOUT).take().await.unwrap();
    for address in &addresses {
        address.blackhole_connections();
    }
    assert!(tokio::time::timeout(ttl * 4 / 3, short.lost()).await.is_err());
    repeat_until("both are verified", async || short.verify().await && long.verify().await).await;
}
