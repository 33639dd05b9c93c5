//! Requests that are wrong, too many, or from somebody who may not ask.

use std::fs;

use quorate_testkit::candidate::UNREACHABLE_VOTERS;
use quorate_testkit::lease_client::JSON;

use super::*;

/// An agent whose lease requests wait for ever.
fn without_voters() -> Launch {
    Launch::agent("a", UNREACHABLE_VOTERS, TTL)
}

#[test]
fn invalid_lease_request_gets_specific_error() {
    let a = Host::of(without_voters());
    let long = json!({ "name": "x".repeat(201) }).to_string();
    let deep = "[".repeat(4000);
    let bodies: [(&[u8], &str); 19] = [
        (b"", "name must be given"),
        (b"{", "must be JSON"),
        (b"{\"name\": \"\xff\"}", "UTF-8"),
        (deep.as_bytes(), "must be JSON"),
        (br#"["orders"]"#, "a JSON object"),
        (br#"{"name": 7}"#, "as text"),
        (br#"{"name": ""}"#, "name must"),
        (br#"{"name": "a\nb"}"#, "name must"),
        (long.as_bytes(), "200"),
        (br#"{"name": "a", "wait": 5}"#, "\"wait\" is unknown: use name, waitMs"),
        (br#"{"name": "a", "waitMs": -1}"#, "waitMs must be a whole number from 0"),
        (br#"{"name": "a", "waitMs": "5"}"#, "without quotes"),
        (br#"{"name": "a", "waitMs": 1e300}"#, "waitMs must"),
        (br#"{"name": "a", "ttlMs": 10}"#, "ttlMs must be a whole number from 1000 to 600000"),
        (br#"{"name": "a", "limit": 65}"#, "limit must be a whole number from 1 to 64"),
        (br#"{"name": "a", "onlyIfFree": 1}"#, "true or false"),
        (br#"{"name": "a", "campaign": "true"}"#, "campaign must be true or false"),
        (br#"{"name": "a", "campaign": true, "limit": 2}"#, "are for locks"),
        (br#"{"name": "a", "holdAtLeastMs": "1m"}"#, "holdAtLeastMs must be a whole number"),
    ];

    for (body, words) in bodies {
        let refused = a.send_request("POST", "/leases", &[JSON], body);
        assert_eq!(refused.refusal(), (400, "bad-request"), "{words}");
        assert!(refused.body["error"].as_str().unwrap().contains(words), "{}", refused.text);
    }

    let one_try = "\u{feff}{\"name\": \"a\", \"waitMs\": 0}\r\n".as_bytes();
    let typed = |kind| a.send_request("POST", "/leases", &[kind], one_try);
    assert_eq!(typed("content-type: Application/JSON; charset=utf-8").refusal(), (409, "voters-missing"));
    assert_eq!(typed("Content-Type: text/plain").refusal(), (415, "unsupported-media-type"));

    assert_eq!(a.send_request("POST", "/leases", &[JSON], &[b' '; 4097]).refusal(), (413, "too-large"));
    assert_eq!(a.send_request("GET", "/leases", &[], b"").refusal(), (405, "method-not-allowed"));
    assert_eq!(a.send_request("POST", "/leases/%ff/keep", &[], b"").refusal(), (410, "over"));
    assert_eq!(
        a.send_request("POST", "/leases/0/keep", &[JSON], br#"{"ttlMs": 1}"#).refusal(),
        (400, "bad-request")
    );
    assert_eq!((a.agent.code("/healthz"), a.agent.code("/readyz")), (200, 503));
}

#[test]
fn excess_requests_get_429_while_leases_still_renew() {
    let voters = Voters::warmed_up(3, TTL);
    let a =
        Host::of(Launch::agent("a", voters.urls(), TTL).flag("--max-leases", "3").flag("--max-waiting", "1"));
    eventually("it is ready without an election", || a.agent.code("/readyz") == 200);
    eventually("it shows the voters", || a.agent.metric(r#"quorate_voter_up{voter="a"}"#) > 0.0);
    let named = |name| json!({ "name": name, "waitMs": 20_000 });
    let mut lease = a.take(&lock());
    let waiter = a.waiter(&lock());
    let refused = a.try_take(&named("second"));
    assert!(refused.refusal() == (429, "too-many-waiting") && refused.head.contains("retry-after: 1"));
    assert_eq!(lease.keep(Duration::ZERO).code, 200);
    let _held = (waiter.assert_acquires_after(lease.term, lease.delete()), a.take(&named("second")));
    let third = a.take(&named("third"));
    assert_eq!(a.try_take(&named("fourth")).refusal(), (429, "too-many-leases"));
    third.delete();
    a.take(&named("fourth"));
}

#[test]
fn waiting_requests_leave_file_descriptors_for_probes() {
    let a = Host::of(without_voters().wrapped_in("sh", &["-c", r#"ulimit -n 300 && exec "$0" "$@""#]));
    let _waiting: Vec<_> =
        (0..22).map(|number| a.request(&json!({ "name": format!("orders-{}", number % 2) }))).collect();
    eventually("they wait", || a.waiting() == 22);
    assert_eq!(a.try_take(&campaign()).refusal(), (429, "too-many-leases"));
    assert_eq!(a.agent.code("/livez"), 200);
    eventually("it says so", || a.agent.log().contains("--max-leases is lowered"));
}

#[test]
fn limit_of_one_is_plain_lock_and_resign_blocks_later_campaigns() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::of(Launch::agent("a", voters.urls(), TTL).flag("--election", "unused"));
    eventually("it says so", || a.agent.log().contains("election is ignored"));
    let _lock = a.take(&json!({ "name": "invoice", "limit": 1 }));
    assert_eq!(a.agent.code("/leaderz?election=invoice"), 404);
    assert!(a.agent.send_request("/leaderz").1.contains("the elections that its clients name"));
    let resigned = a.send_request("POST", "/resign?forMs=1000", &[], b"");
    assert!(resigned.text.contains("does not campaign for 1 s"), "{}", resigned.text);
    let granted = a.try_take(&campaign());
    assert_eq!(granted.code, 200);
    assert!(granted.arrived.leader_elapsed(resigned.sent) >= Duration::from_secs(1));
}

#[test]
fn trust_mode_mismatch_is_refused_without_waiting() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::of(Launch::agent("a", voters.urls(), TTL).flag("--trust-servers", "data"));
    for lease_request in [lock(), campaign()] {
        assert_eq!(a.try_take(&lease_request).refusal(), (409, "other-trust-servers"));
    }
}

#[test]
fn lease_api_requires_local_client_or_token() {
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("token");
    fs::write(&file, "sesame\n").unwrap();
    let a = Host::of(without_voters().environment("QUORATE_HTTP_RESIGN_TOKEN_FILE", file.to_str().unwrap()));
    let port = Client::Tcp(a.agent.address);
    let token = "Authorization: Bearer sesame";

    let cases: [(&Client, &[&str], bool); 12] = [
        (&a, &["Host: quorate"], true),
        (&a, &["Origin: http://localhost"], false),
        (&port, &[], true),
        (&port, &["Host: 127.0.0.1:9797"], true),
        (&port, &["Host: rebound.example:9797"], false),
        (&port, &["Host: agent.example:9797", token], true),
        (&port, &["Origin: http://localhost:9797", token], false),
        (&port, &["Sec-Fetch-Site: cross-site"], false),
        (&port, &["X-Forwarded-For: 192.0.2.1"], false),
        (&port, &["X-Forwarded-Host: agent.example"], false),
        (&port, &["X-Forwarded-For: 192.0.2.1", token], true),
        (&port, &["Authorization: Bearer other"], false),
    ];

    for (client, headers, may) in cases {
        for (method, path, code) in [
            ("POST", "/leases", 400),
            ("POST", "/leases/0/keep", 410),
            ("DELETE", "/leases/0", 204),
            ("GET", "/holder", 400),
        ] {
            let response = client.send_request(method, path, headers, b"");
            assert_eq!(response.code, if may { code } else { 403 }, "{path} {headers:?}: {}", response.text);
        }
    }

    let preflight = port.send_request("OPTIONS", "/leases", &["Origin: http://page.example"], b"");
    assert!(preflight.refusal() == (403, "forbidden") && !preflight.head.contains("access-control"));
}

#[test]
fn documented_lease_metrics_match_exported_series() {
    let page = include_str!("../../../../docs/reference/metrics.md");
    let metrics = Host::of(without_voters()).agent.send_request("/metrics").1;
    let families = metrics.lines().filter_map(|line| line.strip_prefix("# HELP ")?.split_once(' '));
    let families: Vec<_> = families.filter(|(name, _)| name.starts_with("quorate_lease")).collect();
    let rows: Vec<_> = page.lines().filter(|line| line.starts_with("| `quorate_lease")).collect();
    assert_eq!((families.len(), rows.len()), (5, 5));
    for (name, meaning) in families {
        assert!(rows.iter().any(|row| row.contains(name) && row.contains(meaning)), "{name}");
    }
    let failures = metrics.lines().filter(|line| line.starts_with("quorate_lease_failures_total"));
    for reason in failures.map(|line| line.rsplit('"').nth(1).unwrap()) {
        assert!(rows.concat().contains(reason), "{reason}");
    }
}

#[test]
fn connection_stays_open_between_default_ttl_polls() {
    use std::io::{Read, Write};

    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let mut connection = std::os::unix::net::UnixStream::connect(socket_in(&a.directory)).unwrap();
    connection.write_all(b"GET /holder?name=a HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    thread::sleep(Duration::from_secs(12));
    connection
        .write_all(b"GET /holder?name=a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut responses = String::new();
    connection.read_to_string(&mut responses).unwrap();
    assert_eq!(responses.matches("HTTP/1.1 ").count(), 2, "{responses}");
}

#[test]
fn watch_refuses_more_time_than_shortest_election_can_promise() {
    let voters = Voters::warmed_up(1, TTL);
    let a = Host::new("a", &voters, TTL);
    let _lease = a.take(&json!({ "name": "orders", "ttlMs": 20_000 }));

    // The agent's own stop grace is 9 s.
    let refused = a.send_request("GET", "/watch?forMs=8000", &[], b"");
    assert!(refused.code == 400 && refused.text.contains("from 0 to 6000"), "{}", refused.text);
}
