#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

//! Tests the endpoints with a leadership that the test itself begins and ends.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Now, VoterView};
use quorate_runtime::{
    CandidateInfo, Cause, DriverHandle, ElectionReason, ElectionSettings, ElectionTask, Margins, VoterState,
    WorkEvent,
};
use quorate_steering::{Mode, PauseRules};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::DropGuard;

use super::*;

const TTL: Duration = Duration::from_secs(10);
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Long enough for a busy machine to send a request between soft, hard and the end of validity.
const MARGINS: Margins = Margins { stop_grace: Duration::from_secs(4), fence_margin: Duration::from_secs(2) };
const VALIDITY_AFTER_SOFT: Duration = Duration::from_secs(6);
const SHORT_DELAY: Duration = Duration::from_millis(50);

struct TestServer {
    handle: DriverHandle,
    address: SocketAddr,
    serving: JoinHandle<io::Result<()>>,
    closing: CancellationToken,
    _close: DropGuard,
    _election: ElectionTask,
}

impl TestServer {
    fn start() -> Self {
        Self::start_with(Readiness::Candidate)
    }

    fn start_with(readiness: Readiness) -> Self {
        let info = CandidateInfo {
            address: Some("127.0.0.1:9797".to_owned()),
            margins: MARGINS,
            ..CandidateInfo::example("orders", TTL)
        };
        let mut settings = ElectionSettings::example(info);
        settings.timing.voter_timeout = Duration::from_millis(50);
        let election = ElectionTask::new(settings, PauseRules::COPY_ONLY);
        let (listener, address) = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let closing = CancellationToken::new();
        let handle = election.driver_handle();
        let scrape: MetricsRenderer = Arc::new(|| Ok("quorate_build_info 1\n".to_owned()));
        let directory = Directory::new(handle.candidate_info().clone(), Mode::One, Arc::new(()));
        let _entry = directory.enter(&election, quorate_steering::switchover_channel().0);
        let endpoints = Endpoints::new(directory, scrape, Some(readiness), None, closing.clone());
        let serving = tokio::spawn(serve(listener, None, endpoints));
        Self { handle, address, serving, _close: closing.clone().drop_guard(), closing, _election: election }
    }

    fn lead_for(&self, validity: Duration) {
        let now = clock::now();
        self.handle.elected(now, 7, now.at.plus(validity), ElectionReason::Vacant);
    }

    /// Leads, since so long ago.
    fn lead_since(&self, time: Duration) {
        let now = clock::now();
        let began = Now { at: now.at.minus(time), ..now };
        self.handle.elected(began, 8, now.at.plus(TTL), ElectionReason::Vacant);
    }

    fn set_reachable(&self, voters: &[usize], reachable: bool) {
        for &voter in voters {
            let view = VoterView { reachable, ..VoterView::default() };
            self.handle.set_voter(voter, VoterState { view, ..VoterState::default() });
        }
    }

    /// The status code, and the whole response with its head.
    async fn send_request(&self, request: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let request = format!("{request} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        timeout(WAIT_TIMEOUT, stream.read_to_string(&mut response)).await.unwrap().unwrap();
        (response.split(' ').nth(1).unwrap().parse().unwrap(), response)
    }

    async fn code(&self, path: &str) -> u16 {
        self.send_request(&format!("GET {path}")).await.0
    }

    async fn watch(&self) -> Watcher {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(b"GET /watch HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        Watcher(BufReader::new(stream))
    }
}

struct Watcher(BufReader<TcpStream>);

impl Watcher {
    /// The next event: its name and its data.
    async fn next(&mut self) -> (String, serde_json::Value) {
        let mut event = String::new();
        loop {
            let mut line = String::new();
            let read = timeout(WAIT_TIMEOUT, self.0.read_line(&mut line)).await.unwrap().unwrap();
            assert!(read > 0, "the stream ended");
            if let Some(name) = line.strip_prefix("event: ") {
                name.trim().clone_into(&mut event);
            } else if let Some(data) = line.strip_prefix("data: ") {
                return (event, serde_json::from_str(data).unwrap());
            }
        }
    }
}

#[tokio::test]
async fn leaderz_succeeds_only_before_soft_deadline() {
    let server = TestServer::start();
    assert_eq!(server.code("/leaderz").await, 503);

    server.lead_for(TTL);
    let (code, response) = server.send_request("GET /leaderz").await;
    assert_eq!(code, 200);
    assert!(
        response.contains("quorate-term: 7\r\n") && response.contains("quorate-leader: me\r\n"),
        "{response}"
    );
    assert!(
        response.ends_with("; the leader is me\n"),
        "the one that answers, not the one that asks: {response}"
    );

    server.lead_for(VALIDITY_AFTER_SOFT + SHORT_DELAY);
    let claim = server.handle.claim().unwrap();
    while clock::now().at.is_before(claim.soft) {
        tokio::task::yield_now().await;
    }
    let (code, response) = server.send_request("GET /leaderz").await;
    assert_eq!(code, 503, "in jeopardy");
    assert!(
        !response.contains("quorate-validity-ms: 0\r\n"),
        "still valid, but no longer to begin something: {response}"
    );

    server.lead_for(SHORT_DELAY);
    let claim = server.handle.claim().unwrap();
    while clock::now().at.is_before(claim.until) {
        tokio::task::yield_now().await;
    }
    let (code, response) = server.send_request("GET /leaderz").await;
    assert_eq!(code, 503);
    assert!(response.contains("quorate-validity-ms: 0\r\n"), "{response}");
    assert!(server.send_request("GET /status").await.1.contains(r#""role":"standby""#));
}

#[tokio::test]
async fn livez_ignores_voters_and_fails_past_hard_deadline() {
    let server = TestServer::start();
    assert_eq!(server.code("/livez").await, 200, "no voter has ever answered");
    server.lead_for(MARGINS.fence_margin);
    assert_eq!(server.code("/livez").await, 503, "past hard");
    server.handle.withdraw(clock::now(), EndReason::Lapsed, Cause::Lapsed);
    assert_eq!(server.code("/livez").await, 200);
}

#[tokio::test]
async fn readyz_succeeds_from_first_quorum_until_drain() {
    let server = TestServer::start();
    server.set_reachable(&[0], true);
    assert_eq!(server.code("/readyz").await, 503, "one of three");
    server.set_reachable(&[2], true);
    assert_eq!(server.code("/readyz").await, 200);
    server.set_reachable(&[0, 1, 2], false);
    assert_eq!(server.code("/readyz").await, 200, "voters lost later do not take it away");
    assert_eq!(server.code("/readyz?role=leader").await, 503);
    assert_eq!(server.code("/readyz?role=standby").await, 200);
    server.lead_for(TTL);
    assert_eq!(server.code("/readyz?role=leader").await, 200);
    assert_eq!(server.code("/readyz?role=standby").await, 503);
    assert_eq!(server.code("/readyz?role=any").await, 200);
    assert_eq!(server.code("/readyz?role=boss").await, 400);
    server.handle.for_work().drain();
    assert_eq!(server.code("/readyz").await, 503);
}

#[tokio::test]
async fn readyz_names_role_term_and_quorum() {
    let server = TestServer::start();
    let body =
        async || server.send_request("GET /readyz").await.1.split_once("\r\n\r\n").unwrap().1.to_owned();
    assert_eq!(
        body().await,
        "not able to take part (standing by; no leader is known; no quorum: 0 of 3 voters respond)\n"
    );
    server.set_reachable(&[0, 1], true);
    assert_eq!(body().await, "standing by; no leader is known; quorum: 2 of 3 voters respond\n");
    server.lead_for(TTL);
    let term = server.handle.term(clock::now().at).unwrap();
    assert_eq!(body().await, format!("leading term {term}; quorum: 2 of 3 voters respond\n"));
    server.handle.withdraw(clock::now(), EndReason::Lost, Cause::Lapsed);
    server.set_reachable(&[1], false);
    assert_eq!(body().await, "standing by; no leader is known; no quorum: 1 of 3 voters respond\n");
}

#[tokio::test]
async fn readyz_waits_for_stable_command_run() {
    let server = TestServer::start();
    server.handle.for_work().report(WorkEvent::CommandExpected);
    server.set_reachable(&[0, 1, 2], true);
    assert_eq!(server.code("/readyz").await, 503, "nobody has run it");
    assert_eq!(server.code("/readyz?role=standby").await, 200);
    server.lead_for(TTL);
    assert_eq!(server.code("/readyz").await, 503, "it may crash at once");
    server.handle.withdraw(clock::now(), EndReason::Resigned, Cause::Lapsed);
    server.lead_since(Duration::from_secs(4));
    assert_eq!(server.code("/readyz").await, 200);
    server.handle.withdraw(clock::now(), EndReason::Resigned, Cause::Lapsed);
    assert_eq!(server.code("/readyz").await, 200, "once is enough");
}

#[test]
fn leader_with_unready_work_is_not_ready_while_it_wins_or_loses() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let server = runtime.block_on(async { TestServer::start() });
    server.handle.for_work().report(WorkEvent::CommandExpected);
    std::thread::scope(|scope| {
        let probes = scope.spawn(|| {
            for _ in 0..500 {
                assert_eq!(runtime.block_on(server.code("/readyz?role=leader")), 503);
            }
        });
        while !probes.is_finished() {
            server.lead_for(TTL);
            server.handle.withdraw(clock::now(), EndReason::Resigned, Cause::Lapsed);
        }
    });
}

#[test]
fn each_response_describes_one_instant_while_election_changes() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let server = runtime.block_on(async { TestServer::start() });
    server.handle.for_work().report(WorkEvent::CommandExpected);
    server.set_reachable(&[0], true);
    let get = |path: &str| runtime.block_on(server.send_request(&format!("GET {path}"))).1;
    std::thread::scope(|scope| {
        let requests = scope.spawn(|| {
            for _ in 0..300 {
                let ready = get("/readyz");
                assert_eq!(ready.contains("no quorum: "), ready.contains("1 of 3 voters"), "{ready}");
                let status = get("/status");
                let has = |field| status.contains(field);
                assert_eq!(has(r#""role":"leader""#), has(r#""work":"starting""#), "{status}");
            }
        });
        while !requests.is_finished() {
            server.set_reachable(&[1], true);
            server.lead_for(WAIT_TIMEOUT);
            server.set_reachable(&[1], false);
            server.handle.withdraw(clock::now(), EndReason::Resigned, Cause::Lapsed);
        }
    });
}

#[tokio::test]
async fn readyz_follows_leadership_in_leader_mode() {
    let server = TestServer::start_with(Readiness::Leader);
    server.set_reachable(&[0, 1, 2], true);
    assert_eq!(server.code("/readyz").await, 503);
    assert_eq!(server.code("/readyz?role=any").await, 200);
    server.lead_for(TTL);
    assert_eq!(server.code("/readyz").await, 200);
}

#[tokio::test]
async fn watch_streams_ordered_events_including_jeopardy() {
    let server = TestServer::start();
    let mut watcher = server.watch().await;
    let (event, data) = watcher.next().await;
    assert_eq!((event.as_str(), &data["leader"]), ("leader-changed", &serde_json::Value::Null));
    server.lead_for(VALIDITY_AFTER_SOFT + SHORT_DELAY);
    let (event, data) = watcher.next().await;
    assert_eq!((event.as_str(), &data["term"], &data["reason"]), ("elected", &7.into(), &"vacant".into()));
    assert_eq!(data["leader"]["identity"], "me");
    let claim = server.handle.claim().unwrap();
    assert_eq!(watcher.next().await.0, "jeopardy");
    let now = clock::now().at;
    assert!(!now.is_before(claim.soft) && now.is_before(claim.hard), "told while there is time to stop");
    let now = clock::now();
    server.handle.extended(now, now.at.plus(TTL));
    assert_eq!(watcher.next().await.0, "safe");
    server.handle.withdraw(clock::now(), EndReason::Resigned, Cause::Lapsed);
    let (event, data) = watcher.next().await;
    assert_eq!((event.as_str(), &data["reason"]), ("released", &"resigned".into()));
    let (event, _) = server.watch().await.next().await;
    assert_eq!(event, "leader-changed", "a new watcher is told what is so now");
}

#[tokio::test]
async fn watchers_and_idle_connections_do_not_block_shutdown() {
    let server = TestServer::start();
    let mut watcher = server.watch().await;
    watcher.next().await;
    let _idle = TcpStream::connect(server.address).await.unwrap();
    server.closing.cancel();
    // By itself, the idle connection would last for more than a minute.
    timeout(Duration::from_secs(5), server.serving).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn invalid_requests_get_explanatory_errors() {
    let server = TestServer::start();
    let (code, response) = server.send_request("GET /leader").await;
    assert!(code == 404 && response.contains("/leaderz"), "{response}");
    let (code, response) = server.send_request("POST /leaderz").await;
    assert!(code == 405 && response.contains("use GET"), "{response}");
    let (code, response) = server.send_request("GET /verify?term=x").await;
    assert!(code == 400 && response.contains("/verify?term=N"), "{response}");
    let (code, response) = server.send_request("GET /verify?term=7").await;
    assert!(code == 503 && response.contains("unknown"), "nobody runs this election: {response}");
    let long = format!("GET /{}", "x".repeat(20_000));
    assert!((414..=431).contains(&server.send_request(&long).await.0));
    let (code, response) = server.send_request("GET /metrics").await;
    assert!(code == 200 && response.contains("quorate_build_info"), "{response}");
}

#[tokio::test]
async fn bind_error_names_address_and_config_key() {
    let (_listener, taken) = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let message = bind(taken).unwrap_err().to_string();
    assert!(message.contains(&taken.to_string()) && message.contains("http.listen"), "{message}");
}

#[tokio::test]
async fn stalled_watcher_does_not_block_election() {
    let server = TestServer::start();
    let _stuck = server.watch().await;
    let mut reader = server.watch().await;
    reader.next().await;
    for _ in 0..10_000 {
        server.handle.elected(clock::now(), 7, clock::now().at.plus(TTL), ElectionReason::Vacant);
        server.handle.withdraw(clock::now(), EndReason::Lost, Cause::Lapsed);
    }
    // The watcher that could not keep up, because this test gave it no time, was cut off.
    assert_eq!(server.code("/leaderz").await, 503);
}

#[tokio::test]
async fn head_and_options_return_same_status_as_get() {
    let server = TestServer::start_with(Readiness::Leader);
    let send_request = async |request: &str| {
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        stream.write_all(format!("{request}\r\n\r\n").as_bytes()).await.unwrap();
        let mut response = String::new();
        timeout(WAIT_TIMEOUT, stream.read_to_string(&mut response)).await.unwrap().unwrap();
        response
    };

    let requests = [
        // HAProxy, and Apache httpd, which names a Host.
        "OPTIONS / HTTP/1.0",
        "OPTIONS * HTTP/1.1\r\nHost: x\r\nConnection: close",
        "OPTIONS /leaderz HTTP/1.0\r\nHost: x:9797",
        "OPTIONS /leaderz HTTP/1.1\r\nConnection: close",
        "HEAD /leaderz HTTP/1.0",
        "HEAD / HTTP/1.1\r\nHost: x\r\nConnection: close",
        "GET / HTTP/1.0",
        "GET http://x:9797/leaderz HTTP/1.0",
        "OPTIONS /readyz?role=leader HTTP/1.0",
    ];
    for request in requests {
        let response = send_request(request).await;
        assert_eq!(response.split(' ').nth(1), Some("503"), "{request}: {response}");
    }

    server.lead_for(TTL);
    for request in requests {
        let response = send_request(request).await;
        assert_eq!(response.split(' ').nth(1), Some("200"), "{request}: {response}");
        assert_eq!(
            response.contains("allow: GET, HEAD, OPTIONS\r\n"),
            request.starts_with("OPTIONS"),
            "{response}"
        );
    }

    for endless in ["HEAD /watch HTTP/1.0", "OPTIONS /watch HTTP/1.0"] {
        assert!(send_request(endless).await.starts_with("HTTP/1.0 200 OK"), "{endless}");
    }
    assert!(
        send_request("OPTIONS /resign HTTP/1.0").await.contains(" 405 "),
        "a browser is not told that it may"
    );
}

#[tokio::test]
async fn root_serves_html_or_json_with_readyz_status() {
    let server = TestServer::start();
    let program = async || {
        let (code, response) = server.send_request("GET /").await;
        (code, response.split_once("\r\n\r\n").unwrap().1.to_owned())
    };
    assert_eq!(program().await, (503, r#"{"name":""}"#.to_owned()), "no quorum yet");
    server.set_reachable(&[0, 1], true);
    assert_eq!(program().await, (200, r#"{"name":""}"#.to_owned()));
    server.lead_for(TTL);
    assert_eq!(program().await, (200, r#"{"name":"me"}"#.to_owned()));
    server.lead_for(VALIDITY_AFTER_SOFT);
    assert_eq!(program().await, (200, r#"{"name":""}"#.to_owned()), "work must not begin any more");
    let (code, page) = server.send_request("GET / HTTP/1.1\r\naccept: text/html,*/*;q=0.8\r\nx: ").await;
    assert!(code == 200 && page.contains("<!doctype html>"), "{page}");
    assert!(page.contains("content-security-policy: default-src 'none'; "), "{page}");
    assert_eq!(server.code("/?role=boss").await, 400);
    assert_eq!(server.code("/healthz").await, server.code("/livez").await);
}
