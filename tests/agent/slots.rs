//! What the routes of `exec --limit` say to the command of each slot.

use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, body, eventually};

const TTL: Duration = Duration::from_secs(10);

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
}
