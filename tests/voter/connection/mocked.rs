//! Tests that need a server that responds late, or one that is not available here: a mock takes its place.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use quorate_proto::{
    Ballot, GrantTerm, Instance, Operation, RecordVersion, Refusal, ServerRunId, VoterRequest, VoterResponse,
};
use quorate_redis::{Reply, Scope, Voter, VoterErrorKind, Warnings};
use quorate_testkit::mock::{Mock, bulk, default_redis_reply};
use quorate_testkit::{HOLDER_JSON, TEST_TIMEOUT, eventually, grant, scope, settings};
use tokio::sync::mpsc;

use super::{SHORT_TIMEOUT, poll_error, poll_voter, repeat_until};

/// For tests that wait for the limit of a subscription, which a request with a long timeout would raise.
async fn poll_until_response(voter: &Voter, timeout: Duration) {
    repeat_until("an answer", async || poll_voter(voter, timeout).await.response == VoterResponse::Amnesia)
        .await;
}

/// The answers are those of the products' sources and documentation; none of them runs here.
#[tokio::test]
async fn unsupported_server_is_named_in_error() {
    let hello = |field: &'static str, version: &'static str| {
        Mock::new(move |_, words| {
            default_redis_reply(words, &[(field, version)], "storage_provider:none\r\n")
        })
    };
    let memory = |memory: &'static str| Mock::new(move |_, words| default_redis_reply(words, &[], memory));
    // 6.x wraps what 7.x says.
    let refusing = |error: &'static str| {
        Mock::new(move |_, words| {
            default_redis_reply(words, &[], "").or_else(|| Some(format!("-{error}\r\n")))
        })
    };

    for (mock, name) in [
        (hello("dragonfly_version", "df-v1.31.0"), "Dragonfly df-v1.31.0"),
        (hello("garnet_version", "1.0.84"), "Garnet 1.0.84"),
        (memory("used_memory:1\r\nstorage_provider:flash\r\n"), "KeyDB with storage-provider flash"),
        (
            refusing("ERR This Redis command is not allowed from script script: 5a, on @user_script:15."),
            "Redis Enterprise, Redis Cloud and Azure Managed Redis",
        ),
        (
            refusing(
                "ERR Error running script (call to f_5a): @user_script:15: @user_script: 15: This Redis command is not allowed from scripts",
            ),
            "Redis Enterprise, Redis Cloud and Azure Managed Redis",
        ),
    ] {
        let failure = poll_error(&Voter::new(settings(&mock.url()))).await;
        assert_eq!(failure.kind, VoterErrorKind::Unsuitable, "{name}: {failure}");
        assert!(failure.to_string().contains(name), "{failure}");
        assert!(failure.to_string().contains("use Redis or Valkey"), "{failure}");
    }

    let keydb_in_memory = memory("storage_provider:none\r\n");
    let reply = poll_voter(&Voter::new(settings(&keydb_in_memory.url())), SHORT_TIMEOUT * 10).await;
    assert_eq!(reply.error.unwrap().kind, VoterErrorKind::Timeout);
}

/// The first connection confirms no subscription and answers no request.
#[tokio::test]
async fn unconfirmed_subscription_does_not_affect_next_connection() {
    let mock = Mock::new(|connection, words| match words[0].as_str() {
        "SUBSCRIBE" | "EVALSHA" if connection == 0 => None,
        "EVALSHA" => Some(bulk("amnesia")),
        _ => default_redis_reply(words, &[], ""),
    });
    let voter = Voter::new(settings(&mock.url()));
    let (sender, _notifications) = mpsc::channel(1);
    voter.listen(&scope(), sender);
    assert_eq!(poll_voter(&voter, SHORT_TIMEOUT).await.error.unwrap().kind, VoterErrorKind::Timeout);
    poll_until_response(&voter, SHORT_TIMEOUT).await;
    eventually("the first connection is closed", || mock.open() == 1).await;
    assert_eq!(voter.warnings(&scope()), Warnings::default());
}

/// The mock simulates a firewall that has dropped one connection. A hung real server would respond on none.
#[tokio::test]
async fn hung_unsubscribe_does_not_affect_other_elections() {
    let subscribed = Arc::new(Mutex::new(Vec::new()));
    let hanging = Arc::new(OnceLock::new());
    let noted = Arc::clone(&subscribed);
    let hangs = Arc::clone(&hanging);
    let mock = Mock::new(move |connection, words| {
        if words[0] == "UNSUBSCRIBE" {
            hangs.get_or_init(|| connection);
        }
        if hangs.get() == Some(&connection) {
            return None;
        }
        if words[0] == "SUBSCRIBE" {
            noted.lock().unwrap().extend_from_slice(&words[1..]);
        }
        if words[0] == "EVALSHA" { Some(bulk("amnesia")) } else { default_redis_reply(words, &[], "") }
    });

    let voter = Voter::new(settings(&mock.url()));
    let stays = scope();
    let ends = Scope::new("quorate", "ends", ["a"], "a");
    let (sender, _notifications) = mpsc::channel(1);
    voter.listen(&stays, sender.clone());
    voter.listen(&ends, sender.clone());
    // Opening a connection, and confirming a subscription on it, may take twice as long.
    poll_until_response(&voter, SHORT_TIMEOUT * 5).await;
    let is_subscribed =
        |scope: &Scope| subscribed.lock().unwrap().contains(&scope.notification_channel().to_owned());
    eventually("both are subscribed", || is_subscribed(&stays) && is_subscribed(&ends)).await;

    voter.stop_listening(&ends, &sender);
    eventually("it hangs", || hanging.get().is_some()).await;
    subscribed.lock().unwrap().clear();

    assert_eq!(poll_voter(&voter, SHORT_TIMEOUT).await.error.unwrap().kind, VoterErrorKind::Timeout);
    assert_eq!(poll_voter(&voter, TEST_TIMEOUT).await.response, VoterResponse::Amnesia);
    eventually("the other one is subscribed again", || is_subscribed(&stays)).await;
    eventually("nobody waits for the first connection any more", || mock.open() == 1).await;
    assert!(!is_subscribed(&ends));
    assert_eq!(voter.warnings(&stays), Warnings::default());
}

#[tokio::test]
async fn wrong_script_hash_is_reported() {
    let mock = Mock::new(|_, words| match words[0].as_str() {
        "SCRIPT" => Some(bulk(&"0".repeat(40))),
        _ => default_redis_reply(words, &[], ""),
    });
    let error = poll_error(&Voter::new(settings(&mock.url()))).await;
    assert!(error.kind == VoterErrorKind::Malformed && error.to_string().contains("SCRIPT LOAD"), "{error}");
}

/// The user has no right to one of three elections. While the server refuses all that came together, a
/// release is sent, and one of those who asked gives up.
#[tokio::test]
async fn refused_batch_retries_only_requests_still_needed() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let reported = Arc::clone(&requests);
    let mock = Mock::new(move |_, words| {
        if words[0] != "EVALSHA" {
            return default_redis_reply(words, &[], "");
        }
        let is_request = |word: &&String| ["observe", "grant", "release"].contains(&word.as_str());
        let kinds: Vec<String> = words.iter().filter(is_request).cloned().collect();
        let mut requests = reported.lock().unwrap();
        requests.push(kinds.join(" "));
        match requests.len() {
            2 => None,
            3 => Some(format!("-NOPERM No permissions to access a key\r\n{}", bulk("amnesia"))),
            _ => Some(bulk("amnesia")),
        }
    });

    let voter = Voter::new(settings(&mock.url()));
    assert_eq!(poll_voter(&voter, TEST_TIMEOUT).await.response, VoterResponse::Amnesia);

    let seen = RecordVersion { instance: INSTANCE, holder: None, version: 0, released: true };
    let gives_up_and_releases = async {
        tokio::select! {
            _ = poll_voter(&voter, TEST_TIMEOUT) => {}
            () = eventually("they are sent", || requests.lock().unwrap().len() == 2) => {}
        }
        send_request(&voter, Operation::Release { ballot: Ballot(1) }).await
    };
    let grant = request_reply(&voter, grant(1, GrantTerm::Proposed(1), seen));
    // In this order.
    let (looked, released, granted) =
        tokio::join!(biased; poll_voter(&voter, TEST_TIMEOUT), gives_up_and_releases, grant);

    assert_eq!((looked.response, released), (VoterResponse::Amnesia, VoterResponse::Amnesia));
    assert_eq!((granted.response, granted.error), (VoterResponse::Refused(Refusal::Released), None));
    assert_eq!(requests.lock().unwrap()[1..], ["observe observe grant", "release", "observe"]);
}

const INSTANCE: Instance =
    Instance { proposal: 1, time_us: 1, run: ServerRunId { process: [0; 20], history: [0; 20] } };

async fn request_reply(voter: &Voter, operation: Operation) -> Reply {
    voter.send_request(&scope(), &VoterRequest::from(operation), HOLDER_JSON, TEST_TIMEOUT).await
}

async fn send_request(voter: &Voter, operation: Operation) -> VoterResponse {
    request_reply(voter, operation).await.response
}

/// Four requests are under way, the grant waits for one of them to end, and the release comes as soon as one
/// has.
async fn assert_release_follows_grant() {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let reported = Arc::clone(&requests);
    let mock = Mock::new(move |_, words| {
        if words[0] != "EVALSHA" {
            return default_redis_reply(words, &[], "");
        }
        let kinds = words.iter().filter(|word| ["observe", "grant", "release"].contains(&word.as_str()));
        let mut requests = reported.lock().unwrap();
        requests.extend(kinds.cloned());
        match requests.len() {
            2..5 => None,
            5 => Some(bulk("amnesia").repeat(4)),
            _ => Some(bulk("amnesia")),
        }
    });

    let voter = Voter::new(settings(&mock.url()));
    assert_eq!(poll_voter(&voter, TEST_TIMEOUT).await.response, VoterResponse::Amnesia);

    let seen = RecordVersion { instance: INSTANCE, holder: None, version: 0, released: true };
    let poll_and_release = async {
        poll_voter(&voter, TEST_TIMEOUT).await;
        send_request(&voter, Operation::Release { ballot: Ballot(1) }).await
    };
    let poll_voter = || poll_voter(&voter, TEST_TIMEOUT);
    let late_grant = send_request(&voter, grant(1, GrantTerm::Proposed(1), seen));
    // In this order.
    let (_, released, _, _, granted) =
        tokio::join!(biased; poll_voter(), poll_and_release, poll_voter(), poll_voter(), late_grant);

    assert_eq!((released, granted), (VoterResponse::Amnesia, VoterResponse::Amnesia));
    assert_eq!(requests.lock().unwrap()[5..], ["grant", "release"]);
}

#[tokio::test]
async fn release_never_overtakes_grant() {
    Box::pin(assert_release_follows_grant()).await;
}

/// The runtime's workers start with the task that was spawned last.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn release_never_overtakes_grant_on_multi_thread_runtime() {
    tokio::spawn(assert_release_follows_grant()).await.unwrap();
}
