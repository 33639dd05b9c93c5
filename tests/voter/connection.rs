//! How a voter is reached, how Quorate logs in, and which errors are reported if a voter does not respond.
#![expect(clippy::disallowed_methods, reason = "tests measure how long they waited")]

mod access;
mod backlog;
mod busy;
mod cluster;
mod discovered;
mod mocked;
mod password_rotation;
mod reach;
mod replaced;
mod runtimes;
mod sentinels;
mod servers;
mod sharded;
mod shared;
mod slow;
mod tls;

use std::time::{Duration, Instant};

use quorate_proto::{Operation, VoterRequest, VoterResponse};
use quorate_redis::{Reply, Voter, VoterError, VoterErrorKind};
use quorate_testkit::{HOLDER_JSON, TEST_TIMEOUT};

const SHORT_TIMEOUT: Duration = Duration::from_millis(200);

async fn poll_voter(voter: &Voter, timeout: Duration) -> Reply {
    let request = VoterRequest::from(Operation::observe(Some(1)));
    voter.send_request(&quorate_testkit::scope(), &request, HOLDER_JSON, timeout).await
}

async fn poll_error(voter: &Voter) -> VoterError {
    let reply = poll_voter(voter, TEST_TIMEOUT).await;
    assert_eq!(reply.response, VoterResponse::Silent);
    reply.error.unwrap()
}

async fn poll_error_kind(voter: &Voter) -> VoterErrorKind {
    poll_error(voter).await.kind
}

fn is_observation(reply: &Reply) -> bool {
    matches!(reply.response, VoterResponse::Observed(_))
}

const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Repeats a request, as a candidate does, until `is_done` returns true.
async fn repeat_until(what: &str, is_done: impl AsyncFn() -> bool) {
    let begun = Instant::now();
    while !is_done().await {
        assert!(begun.elapsed() < TEST_TIMEOUT * 2, "never: {what}");
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
