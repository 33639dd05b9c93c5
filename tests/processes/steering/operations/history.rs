use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Voters, eventually};

use super::{
    LONG_TTL, OPERATOR_PREFIX, TTL, candidate, quorate, start_leader_and_standbys, wait_until_eligible,
};

fn wait_until_in_history(voters: &Voters, agent: &Agent) {
    eventually("it leads", || agent.leads());
    eventually("it is written down", || {
        let history = quorate("history", voters, &["--output=json"]);
        history.code == Some(0)
            && history
                .json()
                .as_array()
                .unwrap()
                .last()
                .is_some_and(|last| last["identity"] == agent.identity)
    });
}

#[test]
#[ignore = "tier 2"]
fn history_lists_end_time_and_reason_per_leadership() {
    let voters = Voters::warmed_up(3, TTL);
    assert_eq!(quorate("history", &voters, &[]).out, "the voters have no leadership on record\n");
    let [a, b] = start_leader_and_standbys(&voters, TTL, ["a", "b"]);
    wait_until_in_history(&voters, &a);
    assert_eq!(a.terminate().0, Some(0));
    wait_until_in_history(&voters, &b);

    b.crash();
    let c = candidate("c", &voters, TTL);
    wait_until_in_history(&voters, &c);

    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    assert_eq!(quorate("resume", &voters, &[]).code, Some(0));
    wait_until_in_history(&voters, &c);

    let reported = |history: &serde_json::Value| -> Vec<(String, Option<String>)> {
        let text = |value: &serde_json::Value| value.as_str().map(str::to_owned);
        let all = history.as_array().unwrap().iter();
        all.map(|one| (text(&one["identity"]).unwrap(), text(&one["ended"]))).collect()
    };
    let expected = [("a", Some("shutdown")), ("b", Some("expired")), ("c", Some("pause")), ("c", None)]
        .map(|(identity, ended)| (identity.to_owned(), ended.map(str::to_owned)));
    eventually("all ends are known", || {
        reported(&quorate("history", &voters, &["--output=json"]).json()) == expected
    });

    let history = quorate("history", &voters, &["--output=json"]).json();
    let history = history.as_array().unwrap();
    assert!(history[2]["by"].as_str().unwrap().starts_with(OPERATOR_PREFIX), "{history:?}");
    assert!(history[1]["nobodyLedMs"].as_f64().unwrap() < TEST_TIMEOUT.as_secs_f64() * 1e3, "{history:?}");
    for pair in history.windows(2) {
        assert!(pair[0]["term"].as_u64() < pair[1]["term"].as_u64());
        let end = if pair[0]["ended"] == "expired" { "endedBefore" } else { "to" };
        assert!(pair[0]["from"].as_str() < pair[0][end].as_str(), "{history:?}");
    }
    // Nobody else ran when it crashed.
    assert_eq!((&history[1]["to"], &history[1]["endedBefore"]), (&().into(), &history[2]["from"]));
    assert!(history[2]["nobodyLedMs"].is_null(), "{history:?}");
    eventually("the candidate shows the same", || reported(&c.status()["history"]) == expected);

    let table = quorate("history", &voters, &["--all"]);
    assert!(table.out.starts_with("ELECTION  TERM") && table.out.lines().count() == 5, "{}", table.out);
    for cause in ["the leader was shut down", "unknown: the leader recorded no end", "paused the election"] {
        assert_eq!(table.out.matches(cause).count(), 1, "{table:?}");
    }

    assert_eq!(c.terminate().0, Some(0));
    let reset = quorate("reset", &voters, &["--yes", "--ttl=3s"]);
    assert_eq!(reset.code, Some(0), "{reset:?}");
    eventually("nothing is left", || {
        voters.servers.iter().all(|server| server.command(&["DBSIZE"]).unwrap() == "0")
    });
}

/// The former leader records the switchover when its successor already leads.
#[test]
#[ignore = "tier 2"]
fn switchover_is_never_recorded_as_expired() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_in_history(&voters, &a);
    for next in ["b", "a", "b"] {
        // The one that has just handed over may still be noted as doing so.
        wait_until_eligible(&voters, next);
        assert_eq!(quorate("switchover", &voters, &["--to", next]).code, Some(0));
        let history = quorate("history", &voters, &["--output=json"]).json();
        let [last, ended] = [1, 2].map(|back| &history[history.as_array().unwrap().len() - back]);
        assert_eq!((&ended["ended"], &last["identity"]), (&"switchover".into(), &next.into()), "{history}");
        for agent in [&a, &b] {
            eventually("it knows why", || {
                let status = agent.status();
                let is_it = |one: &&serde_json::Value| one["term"] == ended["term"];
                let shown = status["history"].as_array().unwrap().iter().find(is_it);
                assert!(shown.is_none_or(|shown| shown["ended"] != "expired"), "{status}");
                shown.is_some_and(|shown| shown["ended"] == "switchover")
            });
        }
    }
}

/// Else the history would show two leaders at once.
#[test]
#[ignore = "tier 2"]
fn suspended_leader_does_not_overlap_successor_in_history() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = start_leader_and_standbys(&voters, TTL, ["a", "b"]);
    wait_until_in_history(&voters, &a);
    a.signal(Signal::SIGSTOP);
    wait_until_in_history(&voters, &b);
    std::thread::sleep(TTL / 2);
    a.signal(Signal::SIGCONT);
    eventually("it says why", || {
        let history = quorate("history", &voters, &["--output=json"]).json();
        assert!(history[0]["to"].as_str() <= history[1]["from"].as_str(), "{history}");
        history[0]["ended"] == "lapsed"
    });
    let table = quorate("history", &voters, &[]).out;
    assert!(table.lines().nth(2).unwrap().contains("  now  "), "{table}");
    // Else it would lead next.
    a.crash();
    b.crash();
    eventually("nobody leads", || !quorate("history", &voters, &[]).out.contains(" now "));
}

/// On a busy host, the reason why a leadership ended can be written late.
#[test]
fn late_end_reason_reaches_all_candidates() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b, c] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b", "c"]);
    wait_until_in_history(&voters, &a);
    a.resign(&["--for=1m"]);
    a.signal(Signal::SIGSTOP);
    // The others have read the history by then.
    std::thread::sleep(Duration::from_secs(3));
    a.signal(Signal::SIGCONT);
    for agent in [&b, &c] {
        eventually("it knows why", || agent.status()["history"][0]["ended"] == "resigned");
    }
}

#[test]
#[ignore = "tier 2"]
fn candidate_restores_history_after_voter_data_loss() {
    let mut voters = Voters::warmed_up(3, TTL);
    let [a, b] = start_leader_and_standbys(&voters, TTL, ["a", "b"]);
    wait_until_in_history(&voters, &a);
    assert_eq!(a.terminate().0, Some(0));
    wait_until_in_history(&voters, &b);
    for server in &mut voters.servers {
        server.restart(RestartData::Empty).unwrap();
    }
    eventually("the first leadership is known again", || {
        let history = quorate("history", &voters, &["--output=json"]);
        history.code == Some(0) && history.json()[0]["identity"] == "a"
    });
}

#[test]
#[ignore = "tier 2"]
fn history_survives_voter_restarts_during_pause() {
    let mut voters = Voters::warmed_up(3, TTL);
    let [a, _b] = start_leader_and_standbys(&voters, TTL, ["a", "b"]);
    wait_until_in_history(&voters, &a);
    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    eventually("it is written down", || a.status()["history"][0]["ended"] == "pause");
    for server in &mut voters.servers {
        server.restart(RestartData::Empty).unwrap();
    }
    eventually("the leadership is known again", || {
        let history = quorate("history", &voters, &["--output=json"]);
        history.code == Some(0) && history.json()[0]["ended"] == "pause"
    });
}
