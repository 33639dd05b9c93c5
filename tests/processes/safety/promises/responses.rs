//! Each yes says what it promises, and no 200 means less than was asked.

use std::io::Write;
use std::net::TcpStream;

use quorate_testkit::candidate::{Launch, Voters, count, eventually, response};

use super::limits::{LONG_TTL, leader};

pub fn header(response: &str, name: &str) -> Option<u64> {
    response.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")?.parse().ok())
}

#[test]
fn each_yes_has_its_promise_and_term_in_headers() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    let term = agent.term().unwrap();
    let headers = |path: &str| {
        let (code, response) = agent.send_request(path);
        assert_eq!(code, 200, "{response}");
        ["quorate-promise-ms", "quorate-term"].map(|name| header(&response, name))
    };

    for path in ["/leaderz?", "/readyz?", "/readyz?role=leader&", "/?"] {
        for (query, time) in [("", 3000), ("forMs=0", 0), ("forMs=700", 700), ("forMs=1&forMs=700", 700)] {
            assert_eq!(headers(&format!("{path}{query}")), [Some(time), Some(term)], "{path}{query}");
        }
    }
    assert_eq!(headers(&format!("/verify?term={term}&forMs=700")), [Some(700), Some(term)]);
    assert_eq!(headers("/readyz?role=any"), [None, None]);
}

#[test]
fn time_that_cannot_be_promised_in_full_is_refused() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    let verify = format!("/verify?term={}&", agent.term().unwrap());

    // The hard deadline is 56.4 s after a renewal was sent, so some of that time is always gone.
    for (path, time, expected) in [("/leaderz?", 18_001, 400), (&verify, 56_401, 400), (&verify, 56_398, 503)]
    {
        let (code, response) = agent.send_request(&format!("{path}forMs={time}"));
        assert!(code == expected && response.contains("command of `quorate exec`"), "{response}");
        assert_eq!(header(&response, "quorate-promise-ms"), None);
    }
    for role in ["any", "standby"] {
        let (code, response) = agent.send_request(&format!("/readyz?role={role}&forMs=1"));
        assert!(code == 400 && response.contains("ask for role=leader"), "{response}");
    }
    // A promise of that time would outlast the test's patience.
    assert_eq!(count(&agent.terminate().1, "released"), 1);
}

#[test]
fn misspelt_for_ms_is_refused_and_other_parameters_are_ignored() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, |launch| launch);
    let verify = format!("/verify?term={}&", agent.term().unwrap());
    for path in ["/leaderz?", "/readyz?", "/watch?", "/?", &verify] {
        for name in [
            "for_ms",
            "forms",
            "ForMs",
            "for-ms",
            "for",
            "forMillis",
            "forSeconds",
            "forMs%20",
            "froMs",
            "formMs",
            "amp;forMs",
        ] {
            let (code, response) = agent.send_request(&format!("{path}{name}=5000"));
            assert!(code == 400 && response.contains("write forMs="), "{path}{name}: {response}");
        }
    }
    assert_eq!(agent.code("/leaderz?format=text&force=1&_=17"), 200);
}

/// That is what `option httpchk` of `HAProxy` sends.
#[test]
fn options_request_to_root_passes_only_on_the_leader() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let first = leader(&voters, |launch| launch);
    let second = Launch::new("host-2", voters.urls(), LONG_TTL).start();
    eventually("the standby is able", || second.code("/") == 200);
    let codes = [first, second].each_ref().map(|agent| {
        let mut stream = TcpStream::connect(agent.address).unwrap();
        stream.write_all(b"OPTIONS / HTTP/1.0\r\n\r\n").unwrap();
        response(stream).unwrap().0
    });
    assert_eq!(codes, [200, 503]);
}
