//! Probes send the kubelet's requests, and come to its verdicts. The crate `supervisor` tests those by gRPC.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use nix::sys::signal::Signal;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, count, eventually, log_lines};
use quorate_testkit::process::{Process, quorate};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

use crate::harness::{ExecFixture, STDERR_FILE};
use crate::health::lifecycle::{WORK_SCRIPT, is_ready_leader};
use crate::{LONG_TTL, VERY_LONG_TTL};

/// A web server that ends with the process. Returns its port, and the heads of its requests.
pub fn server(tls: Option<Arc<ServerConfig>>) -> (u16, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            match tls.clone() {
                Some(tls) => respond(StreamOwned::new(ServerConnection::new(tls).unwrap(), stream), &sender),
                None => respond(stream, &sender),
            }
        }
    });
    (port, requests)
}

/// Closes as Python's `http.server` does: without a length of the body, and without the `close_notify` of
/// TLS.
fn respond(mut stream: impl Read + Write, requests: &Sender<String>) {
    let lines = BufReader::new(&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let head = lines.collect::<Vec<_>>().join("\n");
    let response = match head.split(' ').nth(1).unwrap_or_default() {
        "/up" => "200 OK",
        "/short" => "200 OK\r\nContent-Length: 100",
        "/to-up?a=b" => "302 Found\r\nLocation: /up",
        "/to-down" => "302 Found\r\nLocation: /down",
        "/to-other-host" => "302 Found\r\nLocation: http://localhost:0/down",
        _ => "503 Service Unavailable",
    };
    // The test or the candidate may have ended.
    let _ = requests.send(head);
    let _ = write!(stream, "HTTP/1.1 {response}\r\n\r\nbody").and_then(|()| stream.flush());
}

pub fn self_signed() -> ServerConfig {
    let made = rcgen::generate_simple_self_signed(["shop.test".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    ServerConfig::builder_with_provider(Arc::new(quorate_host::crypto::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap()
}

pub fn start_with_probe(fixture: &ExecFixture, flag: &str, mut probe: Value) -> Agent {
    for (key, value) in [("periodSeconds", 1), ("timeoutSeconds", 20), ("failureThreshold", 1)] {
        probe[key] = value.into();
    }
    fixture.exec("one", &[flag, &probe.to_string(), "--probe-host=127.0.0.1"], WORK_SCRIPT)
}

pub fn assert_probe_passes(fixture: &ExecFixture, probe: Value) {
    let agent = start_with_probe(fixture, "--readiness-probe", probe);
    eventually("it serves", || is_ready_leader(&agent));
    agent.terminate();
}

#[test]
fn http_probe_sends_headers_and_follows_same_host_redirects() {
    let fixture = ExecFixture::new(LONG_TTL);
    let (port, requests) = server(None);
    let headers =
        json!([{"name": "Host", "value": "shop"}, {"name": "X-Key", "value": "7"}, {"name": "Accept"}]);
    assert_probe_passes(
        &fixture,
        json!({"httpGet": {"port": port, "path": "to-up?a=b", "httpHeaders": headers}}),
    );
    for line in ["GET /to-up?a=b ", "GET /up "] {
        let head = requests.try_recv().unwrap();
        let parts = [line, "\nHost: shop", "\nX-Key: 7", "\nUser-Agent: kube-probe/"];
        assert!(parts.iter().all(|part| head.contains(part)) && !head.contains("Accept"), "{head}");
    }
    assert_probe_passes(&fixture, json!({"httpGet": {"port": port, "path": "/to-other-host"}}));
    let agent = start_with_probe(
        &fixture,
        "--readiness-probe",
        json!({"httpGet": {"port": port, "path": "/to-down"}}),
    );
    assert!(agent.wait_for_log("a probe of the work failed")[0].to_string().contains("it answers 503"));
    assert!(!is_ready_leader(&agent));
}

#[test]
fn https_probe_accepts_any_certificate_and_missing_close_notify() {
    let (port, _) = server(Some(Arc::new(self_signed())));
    assert_probe_passes(
        &ExecFixture::new(LONG_TTL),
        json!({"httpGet": {"port": port, "path": "/up", "scheme": "HTTPS"}}),
    );
}

#[test]
fn tcp_probe_passes_once_port_listens() {
    let fixture = ExecFixture::new(LONG_TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let _entered = runtime.enter();
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let probe = json!({"tcpSocket": {"port": socket.local_addr().unwrap().port()}});
    let agent = start_with_probe(&fixture, "--readiness-probe", probe);
    agent.wait_for_log("a probe of the work failed");
    assert!(!is_ready_leader(&agent));
    let _listener = socket.listen(128).unwrap();
    eventually("it serves", || is_ready_leader(&agent));
}

const PROBED: &str = "probed the work";
const RETRIED: &str = "retried a refused probe";

/// Runs work until its probe has had two regular attempts, and returns the log of each attempt.
fn log_of_failing_probe(flag: &str, mut probe: Value) -> String {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    probe["failureThreshold"] = 60.into();
    let options = ["exec", "--election=orders", "--ttl=2m", "--listen=127.0.0.1:0", "--probe-host=127.0.0.1"];
    let mut command = quorate(&options, fixture.voters.urls());
    command.args(["--log-level=debug", "--log-format=json", flag, &probe.to_string(), "--", "sleep", "600"]);
    let mut exec = Process(command.stderr(fixture.stderr_file()).spawn().unwrap());
    eventually("a second attempt", || fixture.read_file(STDERR_FILE).matches(PROBED).count() >= 2);
    exec.signal(Signal::SIGTERM);
    exec.wait().unwrap();
    fixture.read_file(STDERR_FILE)
}

#[test]
#[ignore = "tier 2"]
fn refused_probe_is_retried_early_and_retries_are_not_failures() {
    for (flag, action) in [
        ("--startup-probe", "tcpSocket"),
        ("--readiness-probe", "httpGet"),
        ("--other-container-probe", "grpc"),
    ] {
        let port = ReservedPort::new().unwrap();
        let log = log_of_failing_probe(flag, json!({action: {"port": port.number()}}));
        assert!(count(&log, RETRIED) > 0, "{flag}: {log}");
        assert_eq!(log_lines(&log, PROBED)[1]["failed"], 2, "{flag}: {log}");
    }
}

#[test]
fn probe_that_reaches_work_is_not_retried_early() {
    let (port, _requests) = server(None);
    let log = log_of_failing_probe("--readiness-probe", json!({"httpGet": {"port": port, "path": "/down"}}));
    assert_eq!(count(&log, RETRIED), 0, "{log}");
}

#[test]
fn readiness_waits_for_success_threshold() {
    let (port, requests) = server(None);
    assert_probe_passes(
        &ExecFixture::new(LONG_TTL),
        json!({"httpGet": {"port": port, "path": "/up"}, "successThreshold": 3}),
    );
    assert!(requests.try_iter().count() >= 3);
}

#[test]
fn inconclusive_liveness_probe_does_not_stop_work() {
    let fixture = ExecFixture::new(LONG_TTL);
    let (port, _) = server(None);
    for probe in [
        json!({"httpGet": {"port": port, "path": "/short"}}),
        json!({"exec": {"command": [fixture.file("missing")]}}),
    ] {
        let agent = start_with_probe(&fixture, "--liveness-probe", probe);
        agent.wait_for_log("a probe of the work neither passes nor fails");
        let (_, log) = agent.terminate();
        assert_eq!(count(&log, "the work is unhealthy"), 0, "{log}");
    }
}

#[test]
fn probe_grace_period_shortens_drain_timeout() {
    let fixture = ExecFixture::new(LONG_TTL);
    let probe = json!({
        "exec": {"command": ["test", "!", "-e", fixture.file("deaf")]},
        "periodSeconds": 1, "timeoutSeconds": 20, "failureThreshold": 1, "terminationGracePeriodSeconds": 1,
    });
    let options = ["--on-failure=exit", "--liveness-probe", &probe.to_string()];
    let launch = fixture.launch("one", &options, "trap '' TERM; touch deaf; exec sleep 600");
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start();
    agent.wait_for_log("the work is unhealthy");
    assert_eq!(agent.wait_for_exit().0, Some(137));
}

#[test]
fn unknown_probe_field_is_ignored_and_unknown_value_disables_probe() {
    let fixture = ExecFixture::new(LONG_TTL);
    let (port, requests) = server(None);

    let readiness = json!({"httpGet": {"port": port, "path": "/up", "protocol": "HTTP1", "later": "sesame"}, "jitter": 1});
    let startup = json!({"httpGet": {"port": port, "path": "/down", "protocol": "HTTP9"}});
    // The kubelet sends the request of a hook by HTTP/1.1 in any case.
    let hook = json!({"httpGet": {"port": port, "path": "/up", "protocol": "HTTP2"}});
    let [readiness, startup, hook] = [readiness, startup, hook].map(|handler| handler.to_string());
    let options = [
        "--readiness-probe",
        &readiness,
        "--startup-probe",
        &startup,
        "--post-start",
        &hook,
        "--probe-host=127.0.0.1",
    ];

    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    eventually("it serves", || is_ready_leader(&agent));

    let (_, log) = agent.terminate();
    for named in [r#""httpGet.later, jitter""#, r#""httpGet.protocol""#] {
        assert!(log.contains(named) && !log.contains("sesame"), "{log}");
    }
    let heads: Vec<String> = requests.try_iter().collect();
    assert!(heads.len() >= 2 && !heads.concat().contains("/down"), "{heads:?}");
}

#[test]
#[ignore = "tier 2"]
fn slow_exec_startup_probe_pauses_between_attempts() {
    let fixture = ExecFixture::new(LONG_TTL);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("begun");
    let line = format!("cut -d ' ' -f 1 /proc/uptime >>{}; sleep 1; false", file.display());
    let probe = json!({"exec": {"command": ["sh", "-c", line]}, "periodSeconds": 4, "timeoutSeconds": 60, "failureThreshold": 60});
    let _agent = fixture.exec("one", &["--startup-probe", &probe.to_string()], WORK_SCRIPT);
    let begun = || {
        std::fs::read_to_string(&file)
            .unwrap_or_default()
            .lines()
            .map(|line| line.parse().unwrap())
            .collect::<Vec<f64>>()
    };
    eventually("three attempts", || begun().len() >= 3);
    // Without a pause they would be a second apart. The first one may have been slow to begin.
    assert!(begun()[2] - begun()[0] > 4.0, "{:?}", begun());
}
