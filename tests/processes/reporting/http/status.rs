//! What `/status` adds for the page: the verdict on each change of leader, and whether the leader can be
//! known.

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::{Value, json};

use crate::reporting::http::TTL;

/// Stores leaderships of the election `orders`, as their leaders would have.
pub fn store_history(voters: &Voters, entries: &[Value]) {
    let note = |entry: &Value| {
        let mut entry = entry.clone();
        entry["election"] = json!("orders");
        json!([format!("{} orders", entry["term"]), entry.to_string(), 1_u64 << 43])
    };
    let notes: Value = entries.iter().rev().map(note).collect();
    for server in &voters.servers {
        server.command(&["SET", "quorate:memory:notes:history", &notes.to_string()]).unwrap();
    }
}

/// A history with most kinds of ends. Up to term 4, it has only the fields that Quorate 0.4.0 stored.
pub fn varied_history() -> [Value; 6] {
    let at = |time: &str| format!("2024-03-01T{time}Z");
    [
        json!({"term": 1, "identity": "a", "from": "2024-02-01T10:00:00Z", "to": at("10:00:00"), "ended": "pause", "by": "ann"}),
        json!({"term": 2, "identity": "b", "from": at("11:00:00"), "to": at("11:00:00.020"), "ended": "failed", "exitCode": 3}),
        // The clock of c is ten minutes behind.
        json!({"term": 3, "identity": "c", "from": at("10:50:00"), "to": at("10:51:00"), "ended": "shutdown", "nobodyLedMs": 4}),
        json!({"term": 4, "identity": "a", "from": at("11:01:00"), "nobodyLedMs": 5}),
        json!({"term": 5, "identity": "b", "from": at("12:00:00"), "to": at("12:30:00"), "ended": "shutdown",
            "revision": "1", "rollout": true}),
        json!({"term": 7, "identity": "c", "from": at("12:30:12"), "to": at("12:31:00"), "ended": "switchover", "by": "ann",
            "expiredTerm": 6, "nobodyLedMs": 11_000}),
    ]
}

fn field_of_each(list: &Value, field: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item[field].clone()).collect()
}

fn causes(agent: &Agent) -> Value {
    field_of_each(&agent.status()["leaderChanges"], "cause")
}

#[test]
fn status_has_the_verdicts_of_quorate_history() {
    let voters = Voters::warmed_up(3, TTL);
    store_history(&voters, &varied_history());
    let agent = Launch::new("a", voters.urls(), TTL).start();
    eventually("it has recorded its term", || agent.status()["history"][6].is_object());

    let status = agent.status();
    let changes = &status["leaderChanges"];
    assert_eq!(field_of_each(changes, "term"), json!([1, 2, 3, 4, 5, 6, 7]));
    assert_eq!(
        causes(&agent),
        json!(["planned", "fault", "restart", "fault", "rollout", "fault", "switchover"])
    );
    assert_eq!(field_of_each(changes, "churn"), json!([false, true, false, true, false, true, true]));
    assert_eq!(changes[1]["at"], "2024-03-01T11:00:00.020Z");
    assert!(status["now"].as_str() >= status["since"].as_str());

    // The command sorts by time, and adds the crash of term 6 to the row of term 7.
    let arguments = ["history", "--election=orders", "--output=json", "--ttl=2m"];
    let history = serde_json::from_str(&stdout_of(&mut quorate(&arguments, voters.urls()))).unwrap();
    assert_eq!(field_of_each(&history, "churn"), json!([0, 0, 1, 1, 0, 2, 0]));
}

/// Only the leader records that, and a standby reads the history only after a change of leader.
#[test]
fn standby_shows_that_a_stop_was_no_rollout() {
    let voters = Voters::warmed_up(3, TTL);
    let pod = |name| Launch::new(name, voters.urls(), TTL).environment("POD_REVISION", "1").start();
    let evicted = pod("a");
    eventually("it leads", || evicted.leads());
    let others = [pod("b"), pod("c")];
    evicted.terminate();
    eventually("both have read the whole history", || {
        others.iter().all(|one| one.status()["history"][1].is_object() && causes(one) == json!(["undecided"]))
    });

    let _replacement = pod("d");
    eventually("both show the cause", || others.iter().all(|one| causes(one) == json!(["disruption"])));
}

/// The URLs of the voters, of which the `unreachable` ones lead to a server that has ended.
fn urls_without(voters: &Voters, unreachable: &[&str], ended: &Voters) -> Vec<(&'static str, String)> {
    let pairs = voters.urls().into_iter().zip(ended.urls());
    pairs.map(|(real, gone)| if unreachable.contains(&real.0) { gone } else { real }).collect()
}

#[test]
fn leader_is_unknown_only_if_silent_voters_may_hide_it() {
    let voters = Voters::warmed_up(3, TTL);
    let mut ended = Voters::new(3);
    ended.servers.iter_mut().for_each(LocalServer::kill);
    let launch = |name, unreachable| Launch::new(name, urls_without(&voters, unreachable, &ended), TTL);
    let leader = launch("leader", &["c"][..]).start();
    eventually("it leads", || leader.leads());
    assert_eq!(leader.status()["leaderUnknown"], false);

    // This one has a quorum, but sees the lease only at b.
    let standby = launch("standby", &["a"]).start();
    eventually("it has a quorum", || standby.send_request("/readyz?role=any").1.contains("2 of 3"));
    assert_eq!(standby.status()["leaderUnknown"], true);

    stdout_of(&mut quorate(&["pause", "--election=orders", "--for=1h", "--ttl=2m"], voters.urls()));
    eventually("it knows that nobody leads", || {
        let status = standby.status();
        status["leader"].is_null() && status["leaderUnknown"] == false
    });

    let member = launch("member", &["b", "c"]).election("shard-{0..1}").start();
    eventually("it knows no leader of its set", || {
        field_of_each(&member.status()["elections"], "leaderUnknown") == json!([true, true])
    });
}
