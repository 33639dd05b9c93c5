//! Any response of a voter is possible. A voter with an invalid one counts as silent, and no other voter is
//! affected.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use quorate_proto::{Ballot, Operation, VoterRequest, VoterResponse};
use quorate_redis::Voter;
use quorate_testkit::candidate::{Launch, VOTER_NAMES, Voters, boot_time, eventually, since};
use quorate_testkit::{HOLDER_JSON, TEST_TIMEOUT, scope, settings};

use crate::faults::hostile::assert_unharmed;

const CASES: u32 = 300;
const VOTER_TIMEOUT: Duration = Duration::from_millis(300);
const TTL: Duration = Duration::from_secs(4);

/// How a fake server treats its clients.
#[derive(Clone, Copy, Debug)]
enum Misbehaviour {
    /// Answers every request with the same bytes.
    Replies,
    /// Sends the bytes endlessly.
    Floods,
    /// Sends the bytes slowly, one at a time, in a loop.
    Trickles,
    /// Reads requests, and never responds.
    StaysSilent,
}

/// Starts a misbehaving server, and returns its port. `payload` may be changed while it runs.
fn fake_server(misbehaviour: Misbehaviour, payload: Arc<Mutex<Vec<u8>>>) -> u16 {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let payload = Arc::clone(&payload);
            thread::spawn(move || serve(stream, misbehaviour, &payload));
        }
    });
    port
}

fn serve(mut stream: TcpStream, misbehaviour: Misbehaviour, payload: &Mutex<Vec<u8>>) {
    let mut request = [0; 16 * 1024];
    while stream.read(&mut request).is_ok_and(|len| len > 0) {
        let what = payload.lock().unwrap().clone();
        match misbehaviour {
            Misbehaviour::Replies if stream.write_all(&what).is_ok() => {}
            Misbehaviour::Replies => return,
            Misbehaviour::StaysSilent => {}
            Misbehaviour::Floods => while stream.write_all(&what).is_ok() {},
            Misbehaviour::Trickles => {
                for byte in what.iter().cycle() {
                    if stream.write_all(&[*byte]).is_err() {
                        return;
                    }
                    thread::sleep(Duration::from_millis(20));
                }
            }
        }
    }
}

/// Generates valid and nearly valid replies in the Redis protocol.
fn reply() -> impl Strategy<Value = Vec<u8>> {
    let numbers = prop_oneof![
        any::<i64>().prop_map(|number| number.to_string()),
        Just("99999999999999999999999".to_owned()),
        Just("-0".to_owned()),
        Just(String::new())
    ];
    let texts = prop_oneof![
        prop::collection::vec(any::<u8>(), 0..40),
        Just(b"member".to_vec()),
        Just(b"granted".to_vec()),
        Just(b"observed".to_vec()),
        Just(b"confirmed".to_vec()),
        Just(b"quorate:00000000000000000000000000000001".to_vec()),
        Just(b"9007199254740993".to_vec()),
    ];

    let line = |kind: &'static str| move |text: String| format!("{kind}{text}\r\n").into_bytes();
    let bulk = |text: Vec<u8>| [format!("${}\r\n", text.len()).into_bytes(), text, b"\r\n".to_vec()].concat();
    let leaf = prop_oneof![
        numbers.clone().prop_map(line(":")),
        numbers.clone().prop_map(line(",")),
        numbers.clone().prop_map(line("(")),
        numbers.prop_map(line("$")),
        "[ -~]{0,40}".prop_map(line("+")),
        "[A-Z]{0,12} [ -~]{0,40}".prop_map(line("-")),
        texts.prop_map(bulk),
        Just(b"_\r\n".to_vec()),
        Just(b"#t\r\n".to_vec()),
        Just(b"$-1\r\n*-1\r\n".to_vec()),
        Just(b"*1\r\n".repeat(5_000)),
        Just(b"%2147483647\r\n".to_vec()),
        Just(b"+OK\r\n".repeat(1_000)),
        prop::collection::vec(any::<u8>(), 0..60),
    ];

    leaf.prop_recursive(4, 40, 8, |inner| {
        let list = |sign: char| {
            move |items: Vec<Vec<u8>>| {
                [format!("{sign}{}\r\n", items.len()).into_bytes(), items.concat()].concat()
            }
        };
        let items = || prop::collection::vec(inner.clone(), 0..12);
        prop_oneof![items().prop_map(list('*')), items().prop_map(list('~')), items().prop_map(list('>'))]
    })
}

/// Sends a request as a candidate does. An invalid response must count as silence, within the timeout.
async fn assert_silent_within_timeout(voter: &Voter, what: &[u8]) {
    for operation in
        [Operation::observe(Some(1)), Operation::Confirm { ballot: Ballot(1), term: 1, ttl: TTL }]
    {
        let request = VoterRequest::from(operation);
        let begun = boot_time();
        let reply = voter.send_request(&scope(), &request, HOLDER_JSON, VOTER_TIMEOUT).await;
        let shown = String::from_utf8_lossy(&what[..what.len().min(200)]);
        assert_eq!(reply.response, VoterResponse::Silent, "{shown:?}");
        assert!(since(begun) < VOTER_TIMEOUT + TEST_TIMEOUT, "it waited for {:?}", since(begun));
    }
}

#[test]
#[ignore = "tier 3"]
fn garbage_voter_response_counts_as_no_response() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let config = Config { cases: CASES, failure_persistence: None, ..Config::default() };
    let payload = Arc::new(Mutex::new(Vec::new()));
    let port = fake_server(Misbehaviour::Replies, Arc::clone(&payload));
    let outcome = TestRunner::new(config).run(&prop::collection::vec(reply(), 1..4), |replies| {
        let what = replies.concat();
        what.clone_into(&mut payload.lock().unwrap());
        let voter = Voter::new(settings(&format!("redis://127.0.0.1:{port}")));
        runtime.block_on(assert_silent_within_timeout(&voter, &what));
        Ok(())
    });
    assert!(outcome.is_ok(), "{}", outcome.unwrap_err());
}

#[test]
#[ignore = "tier 2"]
fn leader_tolerates_two_hostile_voters_of_five() {
    let flood = [b"$999999999999\r\n".to_vec(), vec![b'x'; 64 * 1024]].concat();
    let pairs: [[(Misbehaviour, &[u8]); 2]; 2] = [
        [(Misbehaviour::Floods, &flood), (Misbehaviour::Trickles, b"*100000\r\n$100000\r\n")],
        [(Misbehaviour::Floods, b"*2147483647\r\n+OK\r\n"), (Misbehaviour::StaysSilent, b"")],
    ];
    for pair in pairs {
        let healthy = Voters::warmed_up(5, TTL);
        let fake_ports =
            pair.map(|(misbehaviour, what)| fake_server(misbehaviour, Arc::new(Mutex::new(what.to_vec()))));
        let urls = healthy.urls().into_iter().take(3).map(|(_, url)| url);
        let urls = urls.chain(fake_ports.map(|port| format!("redis://127.0.0.1:{port}")));
        let leader = Launch::new("one", VOTER_NAMES.into_iter().zip(urls), TTL).start();
        eventually("it leads", || leader.leads());
        let term = leader.term();
        let begun = boot_time();
        while since(begun) < TTL * 3 / 2 {
            assert_unharmed(&leader, term);
            thread::sleep(Duration::from_millis(50));
        }
        assert!(leader.holds(3), "{}", leader.status());
    }
}
