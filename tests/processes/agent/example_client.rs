//! The clients of examples/leases, which docs/libraries/http.md describes.

mod clients;

use std::collections::HashSet;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Voters, body, boot_time, eventually, since, throughout};
use quorate_testkit::process::{Process, outcome, unshare_options};
use serde_json::{Value, json};

use self::clients::Language::{Java, Node, Python};
use self::clients::Program::{Example, Hanging};
use self::clients::{Clients, Language, source};

fn wait_for_exit(mut client: Process) -> ExitStatus {
    eventually("the client ends", || client.try_wait().unwrap().is_some());
    client.wait().unwrap()
}

/// Whether the example program ends in order. Python's leads once, and the others campaign until SIGTERM.
fn ends_cleanly(language: Language, mut client: Process) -> bool {
    if language != Python {
        assert_eq!(client.try_wait().unwrap(), None);
        client.signal(Signal::SIGTERM);
    }
    exits_cleanly_after_sigterm(language, client)
}

fn exits_cleanly_after_sigterm(language: Language, client: Process) -> bool {
    wait_for_exit(client).code() == Some(if language == Java { 128 + Signal::SIGTERM as i32 } else { 0 })
}

fn assert_ended_by_watchdog(language: Language, client: Process) {
    let status = wait_for_exit(client);
    match language {
        Python => assert_eq!(status.code(), Some(1)),
        Node => assert_eq!(status.signal(), Some(Signal::SIGKILL as i32)),
        Java => assert_eq!(status.code(), Some(75)),
    }
}

fn hang(clients: &Clients) {
    fs::write(clients.path("hang"), "").unwrap();
    eventually("the work hangs", || clients.work_log().contains("hanging"));
}

fn clients_never_overlap_when_agent_fails(language: Language) {
    let clients = Clients::new(language);
    let voters = Voters::warmed_up(3, clients.ttl);
    let one = clients.agent("one", &voters).start();
    let two = clients.agent("two", &voters).start();

    let first = clients.start(Example, &one);
    eventually("the first works", || clients.terms() == 1);

    let second = clients.start(Hanging, &two);
    one.signal(Signal::SIGSTOP);
    eventually("the second follows a hung agent", || clients.terms() == 2);
    one.signal(Signal::SIGCONT);
    // Python's client raises an error if its lease is over.
    assert!(ends_cleanly(language, first) || language == Python);

    hang(&clients);
    two.crash();
    let two = clients.agent("two", &voters).start();
    let third = clients.start(Example, &two);
    eventually("the third follows a killed agent", || clients.terms() == 3);
    assert_ended_by_watchdog(language, second);

    let _fourth = clients.start(Example, &one);
    assert_eq!(two.terminate().0, Some(0));
    assert!(ends_cleanly(language, third));
    eventually("the fourth follows an agent that ended", || clients.terms() == 4);
}

fn client_keeps_lease_until_slow_work_stops(language: Language) {
    let clients = Clients::new(language);
    let voters = Voters::warmed_up(3, clients.ttl);
    let one = clients.agent("one", &voters).start();
    let two = clients.agent("two", &voters).start();
    let first = clients.start(Hanging, &one);
    eventually("the first works", || clients.terms() == 1);
    let _second = clients.start(Example, &two);
    throughout(clients.ttl, || assert_eq!(clients.terms(), 1));

    hang(&clients);
    one.signal(Signal::SIGTERM);
    throughout(clients.ttl, || assert_eq!(clients.terms(), 1));
    fs::remove_file(clients.path("hang")).unwrap();
    assert!(wait_for_exit(first).success());
    eventually("the second follows", || clients.terms() == 2);
}

/// Sends SIGTERM to a leader whose work hangs, and checks that the work outlasts the end that was promised
/// until then. Calls `finish` with the leader and its agent, and waits for the standby to follow.
fn drain_after_sigterm(language: Language, finish: impl FnOnce(&Clients, Process, &Agent)) {
    let clients = Clients::new(language);
    let voters = Voters::warmed_up(3, clients.ttl);
    let one = clients.agent("one", &voters).start();
    let two = clients.agent("two", &voters).start();
    let mut first = clients.start(Hanging, &one);
    eventually("the first works", || clients.terms() == 1);
    let _second = clients.start(Example, &two);

    hang(&clients);
    first.signal(Signal::SIGTERM);
    throughout(clients.ttl, || assert_eq!((first.try_wait().unwrap(), clients.terms()), (None, 1)));
    finish(&clients, first, &one);
    eventually("the second follows", || clients.terms() == 2);
}

fn own_shutdown_lets_slow_work_finish(language: Language) {
    drain_after_sigterm(language, |clients, client, _| {
        fs::remove_file(clients.path("hang")).unwrap();
        assert!(exits_cleanly_after_sigterm(language, client));
    });
}

fn own_shutdown_kills_work_at_drain_timeout(language: Language) {
    drain_after_sigterm(language, |clients, mut client, _| {
        // The drain timeout is three TTLs.
        throughout(clients.ttl, || assert_eq!(client.try_wait().unwrap(), None));
        assert_ended_by_watchdog(language, client);
    });
}

fn own_shutdown_kills_work_in_time_when_agent_hangs(language: Language) {
    drain_after_sigterm(language, |_, client, agent| {
        agent.signal(Signal::SIGSTOP);
        assert_ended_by_watchdog(language, client);
    });
}

fn client_reconnects_to_restarted_agent_and_releases_on_sigterm(language: Language) {
    let clients = Clients::new(language);
    let voters = Voters::warmed_up(3, clients.ttl);
    // No other test listens on this address, so the port stays free during the restart.
    let agent = clients.agent("one", &voters).listen(&format!("127.0.77.{}:0", language as u8)).start();
    let address = agent.address.to_string();
    let client = clients.start(Example, &agent);
    eventually("it works", || clients.terms() > 0);

    agent.crash();
    eventually("a campaign fails", || clients.errors().contains("retrying"));
    let before = clients.terms();
    let agent = clients.agent("one", &voters).listen(&address).start();
    eventually("it works again", || clients.terms() > before);

    assert!(ends_cleanly(language, client));
    assert_eq!(body(&agent.send_request("/holder?name=orders").1)["holder"], Value::Null);
}

/// Responds to the next request with a status. Returns the request's head in lower case, and its body.
fn respond(listener: &TcpListener, status: u16) -> (String, Vec<u8>) {
    let mut head = String::new();
    let mut request = None;
    eventually("a request arrives", || {
        let Ok((stream, _)) = listener.accept() else { return false };
        stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        request.insert(BufReader::new(stream)).read_line(&mut head).unwrap() > 0
    });
    let mut request = request.unwrap();
    while request.read_line(&mut head).unwrap() > "\r\n".len() {}
    head.make_ascii_lowercase();
    let mut content = vec![0; header(&head, "content-length").map_or(0, |length| length.parse().unwrap())];
    request.read_exact(&mut content).unwrap();
    let response = format!("HTTP/1.1 {status} Status\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    request.get_mut().write_all(response.as_bytes()).unwrap();
    (head, content)
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

fn client_retries_with_new_id_unless_request_is_invalid(language: Language) {
    let clients = Clients::new(language);
    let agent = TcpListener::bind("127.0.77.100:0").unwrap();
    agent.set_nonblocking(true).unwrap();
    let begun = boot_time();
    let client = Process(clients.command(Example, agent.local_addr().unwrap()).spawn().unwrap());
    let mut ids = HashSet::new();
    for status in [409, 409, 409, 429, 503, 400] {
        let (head, content) = respond(&agent, status);
        let campaign: Value = serde_json::from_slice(&content).unwrap();
        assert_eq!(campaign, json!({"name": "orders", "campaign": true, "waitMs": 60_000}));
        let id = header(&head, "quorate-lease-id").unwrap();
        assert!(ids.insert(id.to_owned()));
        assert!(respond(&agent, 204).0.starts_with(&format!("delete /leases/{id} ")));
    }
    assert!(since(begun) > Duration::from_millis(4500));
    assert_eq!(wait_for_exit(client).code(), Some(1));
    assert!(clients.errors().contains("the agent responded with 400"));
    assert_eq!(clients.terms(), 0);
}

macro_rules! for_node_and_java {
    ($($test:ident),+ $(,)?) => {$(
        mod $test {
            #[test]
            #[ignore = "tier 3: needs Node.js"]
            fn node() {
                super::$test(super::Node);
            }

            #[test]
            #[ignore = "tier 3: needs a JDK"]
            fn java() {
                super::$test(super::Java);
            }
        }
    )+};
}

for_node_and_java!(
    clients_never_overlap_when_agent_fails,
    client_keeps_lease_until_slow_work_stops,
    own_shutdown_lets_slow_work_finish,
    own_shutdown_kills_work_at_drain_timeout,
    own_shutdown_kills_work_in_time_when_agent_hangs,
    client_reconnects_to_restarted_agent_and_releases_on_sigterm,
    client_retries_with_new_id_unless_request_is_invalid,
);

#[test]
#[ignore = "tier 2"]
fn python_clients_never_overlap_when_agent_fails() {
    clients_never_overlap_when_agent_fails(Python);
}

#[test]
#[ignore = "tier 2"]
fn python_client_waits_for_lease_across_restarts_of_its_agent() {
    let clients = Clients::new(Python);
    let voters = Voters::warmed_up(3, clients.ttl);
    let one = clients.agent("one", &voters).start();
    let first = clients.start(Example, &one);
    eventually("the first works", || clients.terms() == 1);

    let start_agent = || clients.agent("two", &voters).start();
    let with_waiter = |agent: Agent| {
        let waiting = r#"quorate_leases_waiting{kind="campaign"} 1"#;
        eventually("the second waits", || agent.send_request("/metrics").1.contains(waiting));
        agent
    };
    let two = start_agent();
    let _second = clients.start(Example, &two);
    with_waiter(two).crash();
    assert_eq!(with_waiter(start_agent()).terminate().0, Some(0));
    let _two = with_waiter(start_agent());

    assert_eq!(one.terminate().0, Some(0));
    assert!(ends_cleanly(Python, first));
    eventually("the second follows", || clients.terms() == 2);
    assert_eq!(clients.errors().matches("retrying").count(), 1, "{}", clients.errors());
}

#[test]
#[ignore = "tier 3: needs Node.js"]
fn node_watchdog_kills_blocked_event_loop() {
    let clients = Clients::new(Node);
    let voters = Voters::warmed_up(3, clients.ttl);
    let agent = clients.agent("one", &voters).start();
    let first = clients.start(Hanging, &agent);
    eventually("the first works", || clients.terms() == 1);
    let _second = clients.start(Example, &agent);
    fs::write(clients.path("blocking"), "").unwrap();
    hang(&clients);
    assert_ended_by_watchdog(Node, first);
    eventually("the second follows", || clients.terms() > 1);
}

#[test]
#[ignore = "tier 3: needs Node.js"]
fn node_refuses_to_lead_as_process_1() {
    let mut unshare = Command::new("unshare");
    unshare.args(unshare_options(&["--pid", "--kill-child", "node"]));
    unshare.arg(source("examples/leases/node/main.mjs")).arg("not a URL");
    let error = outcome(unshare.output().unwrap()).unwrap_err();
    assert!(error.contains("process 1 cannot kill itself"), "{error}");
}
