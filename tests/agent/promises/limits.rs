//! Who gets a promise, for how long, and what ends it early.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, count, eventually, is_held, send, since};
use quorate_testkit::manual::DocumentedOutput;

/// The stop grace of this TTL is 18 s, so a wait for the longest promise would be seen.
const LONG_TTL: Duration = Duration::from_mins(1);
const LONGEST_PROMISE: Duration = Duration::from_secs(18);
const KEEPING: &str = "keeping the lease, so that a worker can finish";

fn leader(voters: &Voters, configure: impl FnOnce(Launch) -> Launch) -> Agent {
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
fn in_a_pod_sigterm_ends_the_wait_and_resign_does_not() {
    for variable in ["POD_NAME", "KUBERNETES_SERVICE_HOST"] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let agent = leader(&voters, |launch| launch.environment(variable, "127.0.0.1"));
        let asked_at = boot_time();
        assert_eq!(agent.code("/leaderz?forMs=18000"), 200);

        let mut resignation = TcpStream::connect(agent.address).unwrap();
        resignation.write_all(b"POST /resign HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
        agent.wait_for_log(KEEPING);
        assert!(!agent.leads() && voters.servers.iter().any(is_held));

        let (code, log) = agent.terminate();
        assert!(since(asked_at) < LONGEST_PROMISE, "{log}");
        assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
    }
}
