//! A process whose new term is smaller than its last one leads like any other.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Launch, Voters, eventually, is_held};
use quorate_testkit::process::{quorate, stdout_of};

const TTL: Duration = Duration::from_secs(20);
/// The first millisecond of the year 2100.
const FAR_FUTURE_TERM: u64 = 4_102_444_800_000;

#[test]
#[ignore = "tier 2"]
fn leader_with_smaller_term_promises_and_hands_over() {
    let voters = Voters::warmed_up(3, TTL);
    for server in &voters.servers {
        let floor = FAR_FUTURE_TERM.to_string();
        server.command(&["HSET", "quorate:memory", ":floor", &floor, ":highest", &floor]).unwrap();
    }
    let agent = Launch::new("only", voters.urls(), TTL).start();
    eventually("a large term", || agent.term() > Some(FAR_FUTURE_TERM));
    // A pause ends the term through steering, which names it.
    let operate = |words: &[&str]| {
        let words = [words, &["--election=orders", "--ttl=20s"]].concat();
        stdout_of(&mut quorate(&words, voters.urls()));
    };
    operate(&["pause", "--for=5m"]);

    // The candidate must not give the empty voters a floor itself.
    agent.signal(Signal::SIGSTOP);
    for server in &voters.servers {
        server.command(&["FLUSHALL"]).unwrap();
    }
    voters.warm_up(TTL);
    agent.signal(Signal::SIGCONT);

    // The candidate copies the pause back to the empty voters, maybe only after the first `resume`.
    eventually("it leads again", || {
        operate(&["resume"]);
        agent.term().is_some()
    });
    let term = agent.term().unwrap();
    assert!(term < FAR_FUTURE_TERM);
    eventually("a yes", || agent.code("/leaderz?forMs=1000") == 200);
    // Each verification makes the election's task look at the terms that are to end.
    eventually("a verification", || agent.code(&format!("/verify?term={term}&forMs=0")) == 200);
    agent.assert_still_leads(Some(term));
    agent.resign(&[]);
    assert!(!voters.servers.iter().any(is_held), "`resign` has returned before the release");
}
