//! What the routes of `exec --limit` say to the command of each slot.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, body, eventually, send};

const TTL: Duration = Duration::from_secs(10);

/// The kind of each event of `/watch` with the name, and the rest of that event.
fn watch(agent: &Agent) -> impl Iterator<Item = (String, String)> + use<> {
    let stream = send(agent.address, "/watch?election=orders&forMs=0").unwrap();
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    std::iter::from_fn(move || {
        let mut field = |name: &str| lines.find_map(|line| Some(line.strip_prefix(name)?.to_owned()));
        Some((field("event: ")?, field("data: ")?))
    })
}

#[test]
fn routes_answer_for_slot_that_process_holds() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let work =
        format!("echo $QUORATE_TERM >{}/$QUORATE_IDENTITY; exec sleep 600", directory.path().display());
    let start =
        |identity| Launch::exec(identity, voters.urls(), TTL, &["--limit=2"], &["sh", "-c", &work]).start();
    let term_of = |identity: &str| {
        std::fs::read_to_string(directory.path().join(identity)).ok()?.trim().parse::<u64>().ok()
    };
    let holders = ["first", "second"].map(|identity| {
        let agent = start(identity);
        eventually("it has a slot", || term_of(identity).is_some());
        agent
    });
    let standby = start("third");

    for query in ["election=orders&forMs=0", "forMs=0"] {
        for holder in &holders {
            let term = term_of(&holder.identity).unwrap();
            for path in [format!("/leaderz?{query}"), format!("/verify?term={term}&{query}")] {
                let (code, response) = holder.send_request(&path);
                assert!(code == 200 && response.contains(&format!("quorate-term: {term}\r")), "{response}");
                assert_eq!(standby.code(&path), 503);
            }
            assert_eq!(holder.code(&format!("/verify?term={}&{query}", term + 1)), 409);
            assert_eq!(body(&holder.send_request(&format!("/?{query}")).1)["name"], holder.identity);
        }
    }

    for (slot, holder) in holders.iter().enumerate() {
        let term = term_of(&holder.identity).unwrap();
        let status = |query: &str| body(&holder.send_request(&format!("/status?election=orders{query}")).1);
        assert_eq!([&status("")["term"], &status("")["slot"]], [term, slot as u64]);
        assert_eq!(status(&format!("&slot={}", 1 - slot))["role"], "standby");
        assert_eq!(holder.code("/status?election=orders&slot=2"), 404);
        let (event, data) = watch(holder).next().unwrap();
        assert!(event == "elected" && data.contains(&term.to_string()), "{event} {data}");
    }

    let mut events = watch(&standby);
    assert_eq!(events.next().unwrap().0, "leader-changed");
    let [_first, second] = holders;
    second.terminate();
    let (_, data) = events.find(|(event, _)| event == "elected").unwrap();
    assert!(data.contains("orders\u{a0}#1"), "the stream follows the process to its slot: {data}");
}
