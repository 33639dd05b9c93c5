//! Work that fails its health checks makes its leader hand over and back off.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::thread;

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, count, eventually, log_lines, logged_us};

use crate::LONG_TTL;
use crate::harness::ExecFixture;

const FAST_HEALTH_CHECKS: [&str; 6] =
    ["--health-interval", "100ms", "--health-failures", "3", "--health-start-period", "0"];

fn runs(fixture: &ExecFixture) -> usize {
    fixture.read_file("terms").lines().count()
}

/// Notes each start, and is healthy again once it was stopped.
const WORK_SCRIPT: &str =
    "trap 'rm -f ill; exit 143' TERM; echo $QUORATE_TERM >> terms; while :; do sleep 0.05; done";

/// Makes the health check fail. Asserts that the leader hands over, and is not elected again during the
/// pause.
fn fail_check_and_assert_backoff(fixture: &ExecFixture, agent: &Agent, pause_s: i64) {
    let before = runs(fixture);
    fs::write(fixture.path("ill"), "").unwrap();
    eventually("it runs again", || runs(fixture) > before && count(&agent.log(), "elected") > before);
    assert!(!fixture.path("ill").exists(), "its work was not asked to stop");
    let log = agent.log();
    let last_us = |message: &str| logged_us(log_lines(&log, message).last().unwrap());
    let paused_us = last_us("elected") - last_us("the work is unhealthy");
    assert!(paused_us >= pause_s * 1_000_000, "{paused_us} µs: {log}");
}

#[test]
fn failing_health_command_hands_over_with_growing_backoff() {
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("test ! -e {} || {{ echo the database is gone >&2; exit 1; }}", fixture.file("ill"));
    let options = [&["--health-cmd", &check, "--health-backoff", "1s"], &FAST_HEALTH_CHECKS[..]].concat();
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    eventually("it runs", || runs(&fixture) == 1);
    fail_check_and_assert_backoff(&fixture, &agent, 1);
    fail_check_and_assert_backoff(&fixture, &agent, 2);
    let (code, log) = agent.terminate();
    assert_eq!(code, Some(128 + 15));
    let reported = log_lines(&log, "the work is unhealthy");
    assert_eq!((&reported[0]["pause_ms"], &reported[1]["pause_ms"]), (&1_000.into(), &2_000.into()), "{log}");
    assert!(
        reported[0]["why"].as_str().unwrap().contains("it exits with 1: the database is gone"),
        "{reported:?}"
    );
    assert_eq!(count(&log, "lost"), 0, "it is handed over, not lost: {log}");
}

/// Answers 204, or 503 while the file is there, as long as the test runs.
fn start_health_server(failure_file: PathBuf) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let code = if failure_file.exists() { "503 Unavailable" } else { "204 No Content" };
            let _ = stream.read(&mut [0; 1024]);
            let _ = write!(stream, "HTTP/1.1 {code}\r\nconnection: close\r\n\r\n");
        }
    });
    address
}

#[test]
fn http_health_check_fails_on_503() {
    let fixture = ExecFixture::new(LONG_TTL);
    let url = format!("http://{}/healthz", start_health_server(fixture.path("ill")));
    let options = [&["--health-http", &url, "--health-backoff", "1s"], &FAST_HEALTH_CHECKS[..]].concat();
    let agent = fixture.exec("one", &options, WORK_SCRIPT);
    eventually("it runs", || runs(&fixture) == 1);
    fail_check_and_assert_backoff(&fixture, &agent, 1);
    let (_, log) = agent.terminate();
    let reported = log_lines(&log, "the work is unhealthy");
    assert!(reported[0]["why"].as_str().unwrap().contains("503"), "{log}");
    assert_eq!(reported.len(), 1, "{log}");
}

#[test]
fn http_health_check_fails_on_refused_connection() {
    let fixture = ExecFixture::new(LONG_TTL);
    let nobody = ReservedPort::new().unwrap();
    let url = format!("http://{}/healthz", nobody.address());
    let options = [&["--health-http", &url], &FAST_HEALTH_CHECKS[..]].concat();
    let agent = fixture.exec("one", &options, "exec sleep 60");
    eventually("it hands over", || agent.status()["phase"] == "resigned");
    let (_, log) = agent.terminate();
    assert!(
        log_lines(&log, "the work is unhealthy")[0]["why"].as_str().unwrap().contains("refused"),
        "{log}"
    );
}

#[test]
fn tcp_health_check_passes_until_port_closes() {
    let fixture = ExecFixture::new(LONG_TTL);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let agent = fixture.exec(
        "one",
        &[&["--health-tcp", &address], &FAST_HEALTH_CHECKS[..]].concat(),
        "exec sleep 60",
    );
    listener.set_nonblocking(true).unwrap();
    for _ in 0..5 {
        eventually("it is checked", || listener.accept().is_ok());
    }
    assert!(agent.leads());
    drop(listener);
    eventually("it hands over", || agent.status()["phase"] == "resigned");
    let (_, log) = agent.terminate();
    assert!(log_lines(&log, "the work is unhealthy")[0]["why"].as_str().unwrap().contains(&address), "{log}");
}

#[test]
fn hung_health_check_fails_and_is_killed() {
    let fixture = ExecFixture::new(LONG_TTL);
    let options = [
        &["--health-cmd", "sleep 1000", "--health-timeout", "100ms", "--health-backoff", "30s"],
        &FAST_HEALTH_CHECKS[..],
    ]
    .concat();
    let agent = fixture.exec("one", &options, "exec sleep 60");
    eventually("it hands over", || agent.status()["phase"] == "resigned");
    eventually("its log says why", || count(&agent.log(), "the work is unhealthy") > 0);
    let log = agent.log();
    assert!(
        log_lines(&log, "the work is unhealthy")[0]["why"].as_str().unwrap().contains("no answer within"),
        "{log}"
    );
    assert!(fixture.work_processes("one").is_empty(), "{:?}", fixture.work_processes("one"));
}

#[test]
fn start_period_ignores_failures_until_first_pass() {
    let fixture = ExecFixture::new(LONG_TTL);
    let well = fixture.file("well");
    let check = format!("--health-cmd=test -e {well} && echo >> {}", fixture.file("passed"));
    let times = ["--health-interval=50ms", "--health-timeout=1m", "--health-start-period=10m"];
    let options = [&[&check, "--health-failures=1"], &times[..]].concat();
    let agent = fixture.exec("one", &options, "exec sleep 60");
    eventually("it was asked a few times", || count(&agent.log(), "health check failed") >= 5);
    fs::write(&well, "").unwrap();
    eventually("it is healthy", || fixture.read_file("passed").lines().count() >= 2);
    assert!(agent.leads() && count(&agent.log(), "the work is unhealthy") == 0, "{}", agent.log());
    fs::remove_file(&well).unwrap();
    eventually("it hands over", || agent.status()["phase"] == "resigned");
}

/// The check's timeout is longer than the drain timeout, which the check must not use up.
#[test]
fn hung_health_check_does_not_block_shutdown() {
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("trap '' TERM; touch {}; sleep 1000", fixture.file("checking"));
    let options = [&["--health-cmd", &check, "--health-timeout", "1h"], &FAST_HEALTH_CHECKS[..]].concat();
    let launch = fixture.launch("one", &options, "exec sleep 60");
    // So long that this test does not see the end of it.
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "1h").start();
    fixture.wait_for_file("checking");
    let (code, log) = agent.terminate();
    assert_eq!(code, Some(128 + 15));
    assert_eq!(log_lines(&log, "command ended")[0]["how"], "stopped", "{log}");
}

#[test]
fn health_check_shares_environment_and_niceness_of_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("echo $QUORATE_TERM $(nice) > {0}.new && mv {0}.new {0}", fixture.file("check"));
    let options = [&["--health-cmd", &check], &FAST_HEALTH_CHECKS[..]].concat();
    let agent = fixture.exec("one", &options, "echo $QUORATE_TERM $(nice) > work; exec sleep 60");
    eventually("both wrote", || {
        !fixture.read_file("check").is_empty() && !fixture.read_file("work").is_empty()
    });
    assert_eq!(fixture.read_file("check"), fixture.read_file("work"));
    assert_eq!(agent.terminate().0, Some(128 + 15));
}

#[test]
fn http_health_check_sends_only_host_and_ignores_redirects() {
    let fixture = ExecFixture::new(LONG_TTL);
    for path in ["/to-down", "/short"] {
        let (port, requests) = crate::health::probes::server(None);
        let url = format!("http://127.0.0.1:{port}{path}");
        let options = [&["--health-http", &url, "--health-timeout", "20s"], &FAST_HEALTH_CHECKS[..]].concat();
        let agent = fixture.exec("one", &options, WORK_SCRIPT);
        let mut heads = Vec::new();
        eventually("it checks twice", || {
            heads.extend(requests.try_iter());
            heads.len() >= 2
        });
        let wanted = format!("GET {path} HTTP/1.1\nHost: 127.0.0.1:{port}");
        assert!(heads.iter().all(|head| *head == wanted), "{heads:?}");
        assert_eq!(count(&agent.terminate().1, "health check failed"), 0);
    }
}
