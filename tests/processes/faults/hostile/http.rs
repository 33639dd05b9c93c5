//! Hostile HTTP clients do not affect the election, and their connections are closed.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, eventually, send_request, since};

use crate::faults::hostile::assert_unharmed;

const TTL: Duration = Duration::from_secs(4);
/// Longer than a leader leads without a renewal.
const LOAD_DURATION: Duration = Duration::from_secs(6);
const CLIENT_COUNT: usize = 2_000;

fn leader(voters: &Voters) -> Agent {
    let leader = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    leader
}

/// Each client takes a descriptor of ours; many systems begin with 1024.
fn allow_many_descriptors() {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    let wanted = u64::try_from(CLIENT_COUNT).unwrap() + 200;
    assert!(hard >= wanted, "{hard} descriptors are too few: run with `ulimit -Hn {wanted}`");
    setrlimit(Resource::RLIMIT_NOFILE, soft.max(wanted), hard).unwrap();
}

fn connect(agent: &Agent) -> TcpStream {
    let stream = TcpStream::connect(agent.address).unwrap();
    stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    stream.set_write_timeout(Some(TEST_TIMEOUT)).unwrap();
    stream
}

/// Up to 64 KiB of the response. Closing the connection also counts as a response.
fn response_to(agent: &Agent, request: &[u8]) -> String {
    let mut stream = connect(agent);
    // It may be refused before it has been read to its end.
    let _ = stream.write_all(request);
    let mut response = Vec::new();
    let _ = stream.take(64 * 1024).read_to_end(&mut response);
    String::from_utf8_lossy(&response).into_owned()
}

#[test]
fn oversized_or_malformed_requests_are_rejected() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = leader(&voters);
    let term = leader.term();
    let get = |rest: &str| format!("GET /leaderz HTTP/1.1\r\nhost: x\r\n{rest}");
    let requests: [Vec<u8>; 9] = [
        get(&format!("a: {}\r\n\r\n", "x".repeat(1 << 20))).into_bytes(),
        get(&"a: b\r\n".repeat(10_000)).into_bytes(),
        format!("GET /{} HTTP/1.1\r\n\r\n", "x".repeat(1 << 20)).into_bytes(),
        vec![b'x'; 1 << 20],
        vec![0; 1 << 20],
        b"GET /leaderz HTTP/9.9\r\n\r\n".to_vec(),
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc".to_vec(),
        b"POST /leaderz HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999999999999999\r\n\r\n".to_vec(),
    ];
    for request in &requests {
        let response = response_to(&leader, request);
        let shown = String::from_utf8_lossy(&request[..request.len().min(60)]).into_owned();
        assert!(!response.contains(" 200 "), "{shown:?}: {response}");
        assert_unharmed(&leader, term);
    }
}

#[test]
#[ignore = "tier 2"]
fn slow_clients_do_not_affect_leadership() {
    allow_many_descriptors();
    let voters = Voters::warmed_up(3, TTL);
    let leader = leader(&voters);
    let term = leader.term();

    let parts = [
        "",
        "GET /status HT",
        "GET /leaderz HTTP/1.1\r\nhost: x\r\na",
        "GET /watch HTTP/1.1\r\nhost: x\r\n\r\n",
    ];
    let mut clients: Vec<_> = (0..CLIENT_COUNT)
        .filter_map(|number| {
            let mut client = TcpStream::connect(leader.address).ok()?;
            // It may be closed again already.
            let _ = client.write_all(parts[number % parts.len()].as_bytes());
            Some(client)
        })
        .collect();

    let begun = boot_time();
    while since(begun) < LOAD_DURATION {
        for client in &mut clients {
            // One byte now and then, as anyone who wants to be waited for.
            let _ = client.write_all(b"a");
        }
        thread::sleep(Duration::from_millis(200));
    }

    drop(clients);
    eventually("it answers again", || {
        send_request(leader.address, "/leaderz").is_ok_and(|(code, _)| code == 200)
    });
    assert_unharmed(&leader, term);
}

#[test]
#[ignore = "tier 2"]
fn non_reading_clients_do_not_affect_leadership() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = leader(&voters);
    let term = leader.term();
    let requests = "GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n".repeat(200);
    let clients: Vec<_> = (0..50).map(|_| connect(&leader)).collect();
    let begun = boot_time();
    for client in &clients {
        client.set_nonblocking(true).unwrap();
    }
    while since(begun) < LOAD_DURATION {
        for mut client in &clients {
            // Until it is full.
            let _ = client.write(requests.as_bytes());
        }
        thread::sleep(Duration::from_millis(20));
    }
    drop(clients);
    eventually("it answers again", || {
        send_request(leader.address, "/leaderz").is_ok_and(|(code, _)| code == 200)
    });
    assert_unharmed(&leader, term);
}
