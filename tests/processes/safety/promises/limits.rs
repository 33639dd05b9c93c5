//! Who gets a promise, and for how long.

use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::net::TcpStream;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, count, eventually, is_held, send, since};
use quorate_testkit::manual::DocumentedOutput;

/// The stop grace of this TTL is 18 s, so a wait for the longest promise would be seen.
pub const LONG_TTL: Duration = Duration::from_mins(1);
pub const KEEPING: &str = "keeping the lease, so that a worker can finish";

pub fn leader(voters: &Voters, configure: impl FnOnce(Launch) -> Launch) -> Agent {
    let agent = configure(Launch::new("host-1", voters.urls(), LONG_TTL)).start();
    eventually("a leader", || agent.leads());
    agent
}

/// Opens a stream, and reads until it shows a leadership.
fn watch(agent: &Agent, path: &str) -> BufReader<TcpStream> {
    let mut stream = BufReader::new(send(agent.address, path).unwrap());
    assert!((&mut stream).lines().any(|line| line.unwrap() == "event: elected"));
    stream
}

#[test]
fn clients_that_only_watch_delay_no_handover() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    let _stream = watch(&agent, "/watch?forMs=0");
    let asking = ["/leaderz?forMs=0", "/readyz?forMs=0", "/readyz?role=leader&forMs=0", "/?forMs=0"];
    for path in asking.into_iter().chain(["/readyz?role=any", "/status", "/metrics", "/livez"]) {
        assert_eq!(agent.code(path), 200, "{path}");
    }
    let (code, log) = agent.terminate();
    assert_eq!((code, count(&log, KEEPING), count(&log, "released")), (Some(0), 0, 1), "{log}");
}

#[test]
fn promise_is_three_seconds_by_default_and_at_most_stop_grace() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    DocumentedOutput::on("reference/http-api.md", "leaderz")
        .assert_matches(&agent.send_request("/leaderz").1);
    for (query, time) in [("", "3000 ms"), ("?forMs=18000", "18000 ms")] {
        let (_, response) = agent.send_request(&format!("/leaderz{query}"));
        assert!(response.contains(&format!("; finish your action within {time};")), "{response}");
    }
    for path in ["/leaderz", "/readyz", "/watch", "/"] {
        for value in ["18001", "-1", "2s", ""] {
            let (code, response) = agent.send_request(&format!("{path}?forMs={value}"));
            assert!(code == 400 && response.contains("from 0 to 18000 (timing.stopGrace)"), "{response}");
        }
    }
}

#[test]
fn neither_shorter_promise_nor_drain_timeout_ends_a_promise() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "0s"));
    let asked_at = boot_time();
    assert_eq!((agent.code("/leaderz?forMs=2500"), agent.code("/leaderz?forMs=1")), (200, 200));
    let (code, log) = agent.terminate();
    assert!(since(asked_at) >= Duration::from_millis(2500), "{log}");
    assert_eq!((code, count(&log, "stuck"), count(&log, "released")), (Some(0), 0, 1), "{log}");
}

#[test]
fn time_of_watcher_begins_when_its_stream_stops_showing_leadership() {
    const TIME: Duration = Duration::from_secs(1);
    for hangs_up in [false, true] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let agent = leader(&voters, |launch| launch);
        let mut stream = Some(watch(&agent, "/watch?forMs=1000"));
        // The promise of the first event passes.
        std::thread::sleep(TIME);

        let last_shown_at = boot_time();
        if hangs_up {
            drop(stream.take());
            // Let the candidate notice.
            std::thread::sleep(TIME / 10);
        }
        let (_, log) = agent.terminate();
        assert!(since(last_shown_at) >= TIME, "hangs up: {hangs_up}\n{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn time_of_watcher_begins_only_when_busy_server_has_written_the_event() {
    const TIME: Duration = Duration::from_secs(1);
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    let mut stream = watch(&agent, "/watch?forMs=1000");
    let mut others: Vec<_> = (0..300).map(|_| TcpStream::connect(agent.address).unwrap()).collect();
    // The promise of the first event passes.
    std::thread::sleep(TIME);
    for other in &mut others {
        other.write_all(&b"GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n".repeat(5)).unwrap();
    }

    let mut last_shown_at = boot_time();
    agent.signal(Signal::SIGTERM);
    stream.get_ref().set_nonblocking(true).unwrap();
    eventually("the stream ends the leadership", || {
        let now = boot_time();
        for line in (&mut stream).lines() {
            match line {
                Ok(line) if line == "event: jeopardy" => break,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    last_shown_at = now;
                    return false;
                }
                other => drop(other.unwrap()),
            }
        }
        true
    });
    eventually("the release", || !voters.servers.iter().any(is_held));
    assert!(since(last_shown_at) >= TIME, "{:?}\n{}", since(last_shown_at), agent.log());
}

#[test]
fn set_promises_in_every_election_that_it_leads() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = Launch::new("one", voters.urls(), LONG_TTL).flag("--election", "invoices").start();
    let leads = |name| agent.code(&format!("/leaderz?election={name}&forMs=0")) == 200;
    eventually("it leads both", || leads("orders") && leads("invoices"));
    assert_eq!(agent.code("/readyz?role=leader&forMs=18000"), 200);
    agent.signal(Signal::SIGTERM);
    eventually("both wait", || count(&agent.log(), KEEPING) == 2);
}

#[test]
fn sigterm_in_a_pod_keeps_the_promise_with_or_without_a_resign_hook() {
    const TIME: Duration = Duration::from_secs(1);
    for (variable, has_hook) in [("POD_NAME", false), ("KUBERNETES_SERVICE_HOST", true)] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let agent = leader(&voters, |launch| launch.environment(variable, "127.0.0.1"));
        let asked_at = boot_time();
        assert_eq!(agent.code("/leaderz?forMs=1000"), 200);
        if has_hook {
            drop(agent.resign(&[]));
        }
        let (code, log) = agent.terminate();
        assert!(since(asked_at) >= TIME, "{log}");
        assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
    }
}
