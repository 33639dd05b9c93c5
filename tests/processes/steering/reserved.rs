//! What people are told while a name is held on the former server of a voter's address. The tests set the
//! reservation as the holder there would.

use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually, has_lease};
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::quorate;
use serde_json::json;

const TTL: Duration = Duration::from_secs(3);
const RESERVATION: &str = "held at 1799146800000000 by quorate:00ff";
const WORDS: &str =
    "held on the former server of a voter's address; if the move is intended, stop that server";

fn lease_key(name: &str) -> String {
    format!("quorate:{{{name}}}:lease")
}

/// Reserves `name` at the first voter.
pub fn reserve(voters: &Voters, name: &str) {
    voters.servers[0].command(&["SET", &lease_key(name), RESERVATION, "PX", "600000"]).unwrap();
    voters.servers[0].command(&["HSET", "quorate:reserved", "600000", name]).unwrap();
}

fn end_reservation(voters: &Voters, name: &str) {
    assert_eq!(voters.servers[0].command(&["GETDEL", &lease_key(name)]).unwrap(), RESERVATION);
}

/// A new server that is empty, and one that others have begun to use. `name` is reserved on both.
fn new_servers(name: &str) -> [Voters; 2] {
    let servers = [Voters::new(1), Voters::warmed_up(1, TTL)];
    for voters in &servers {
        reserve(voters, name);
    }
    servers
}

/// Runs a command, and returns its exit code and all that it printed.
fn run(voters: &Voters, arguments: &[&str]) -> (Option<i32>, String) {
    let (command, options) = arguments.split_first().unwrap();
    let mut command = quorate(&[command], voters.urls());
    command.args(options).env("QUORATE_TIMING_TTL", "3s").env("QUORATE_TIMING_VOTER_TIMEOUT", "500ms");
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[track_caller]
fn assert_explains(text: &str) {
    assert!(text.contains("held on the former server of"), "{text}");
    for wrong in ["foreign", "Redlock", "not Quorate", "another client", "DEL", "nobody holds"] {
        assert!(!text.contains(wrong), "{wrong}: {text}");
    }
}

#[test]
fn status_and_check_explain_reservation() {
    for voters in new_servers("orders") {
        let (_, text) = run(&voters, &["status", "--election=orders"]);
        assert_explains(&text);
        assert!(text.contains(&format!("unknown: the name is {WORDS}")), "{text}");
        assert!(text.contains("not for this name: reserved") && !text.contains("lost its data"), "{text}");
        let (_, text) = run(&voters, &["status", "--election=orders", "--output=json"]);
        let status: serde_json::Value = serde_json::from_str(&text).unwrap();
        let voter = &status["voter"][0];
        assert_eq!(
            json!([status["state"], voter["reserved"], voter["foreignKey"]]),
            json!(["reserved", true, null])
        );

        let (_, text) = run(&voters, &["status", "--all"]);
        assert!(text.contains("orders") && text.contains(WORDS), "{text}");
        assert_explains(&run(&voters, &["check", "--election=orders"]).1);
        assert_explains(&run(&voters, &["wait", "--election=orders", "--timeout=2s"]).1);
    }
}

#[test]
fn similar_keys_of_other_clients_stay_foreign() {
    let voters = Voters::warmed_up(1, TTL);
    for set in [&["held at noon by me", "PX", "600000"][..], &[RESERVATION]] {
        voters.servers[0].command(&[&["SET", &lease_key("orders")], set].concat()).unwrap();
        let (_, text) = run(&voters, &["status", "--election=orders"]);
        assert!(text.contains("not Quorate") && !text.contains("former server"), "{text}");
    }
}

#[test]
fn candidate_explains_reservation_and_leads_after_it() {
    let voters = Voters::new(1);
    reserve(&voters, "orders");
    let candidate = Launch::new("b", voters.urls(), TTL).start();
    eventually("the metric tells", || candidate.metric("quorate_set_reserved") > 0.0);
    // QuorateNoLeader reads these two series.
    assert!(
        candidate.metric("quorate_observed_leader") > 0.0 && candidate.metric("quorate_set_leaderless") < 1.0
    );
    let voter = &candidate.status()["voter"][0];
    assert_eq!(json!([voter["reserved"], voter["foreignKey"]]), json!([true, null]));
    for path in ["/readyz?role=leader", "/leaderz"] {
        let (code, text) = candidate.send_request(path);
        assert!(code == 503 && text.contains(WORDS), "{path}: {text}");
    }
    let refused = Client::Tcp(candidate.address).send_request("POST", "/switchover?to=b", &[], b"");
    assert_explains(&refused.text);
    eventually("the log tells", || candidate.log().contains(WORDS));
    assert_explains(&candidate.log());

    end_reservation(&voters, "orders");
    eventually("it leads", || candidate.leads());
    assert!(candidate.metric("quorate_set_reserved") < 1.0);
    assert_eq!(candidate.log().matches(WORDS).count(), 1);
}

#[test]
fn leader_of_the_other_voters_is_still_shown() {
    let voters = Voters::warmed_up(3, TTL);
    reserve(&voters, "orders");
    let leader = Launch::new("holder", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    let (code, text) = run(&voters, &["status", "--election=orders"]);
    assert!(code == Some(0) && text.contains("leader     holder"), "{text}");
    assert!(text.contains(&format!("a: the name is {WORDS}")), "{text}");
}

#[test]
fn agent_explains_reserved_lock() {
    for voters in new_servers("orders") {
        let agent = Launch::agent("b", voters.urls(), TTL).start();
        let client = Client::Tcp(agent.address);
        let holder = client.send_request("GET", "/holder?name=orders", &[], b"");
        let tried = client.try_take(&json!({ "name": "orders", "waitMs": 0 }));
        let waited = client.try_take(&json!({ "name": "orders", "waitMs": 2000 }));
        for refused in [holder, tried, waited] {
            assert_eq!(refused.refusal(), (409, "locked"), "{}", refused.text);
            assert!(refused.text.contains(&format!("orders is {WORDS}")), "{}", refused.text);
        }
        eventually("the waiter logs", || agent.log().contains(&format!("the lock, which is {WORDS}")));
    }
}

#[test]
fn reservation_completes_the_quorum_of_a_holder() {
    let ttl = 10 * TTL;
    let voters = Voters::warmed_up(3, ttl);
    let agent = Launch::agent("holder", voters.urls(), ttl).start();
    let client = Client::Tcp(agent.address);
    let _lease = client.take(&json!({ "name": "orders", "waitMs": 50_000 }));
    eventually("all voters have granted", || voters.servers.iter().all(has_lease));
    reserve(&voters, "orders");
    voters.servers[2].command(&["DEL", &lease_key("orders")]).unwrap();
    let shown = client.send_request("GET", "/holder?name=orders", &[], b"");
    assert_eq!(shown.body["holder"]["identity"], "holder", "{}", shown.text);
}

#[test]
fn once_fails_for_reserved_name_and_a_timeout_reports_a_holder() {
    for voters in new_servers("orders") {
        for (option, expected) in [("--once", 69), ("--acquire-timeout=0s", 75)] {
            let (code, text) = run(&voters, &["exec", "--election=orders", option, "--", "echo", "it ran"]);
            assert!(text.contains("not elected") && !text.contains("it ran\n"), "{text}");
            assert_explains(&text);
            assert_eq!(code, Some(expected), "{text}");
        }
    }
}

#[test]
fn pause_fails_until_reservation_has_ended() {
    std::thread::scope(|scope| {
        for target in ["--election=orders", "--all"] {
            for voters in new_servers("orders") {
                scope.spawn(move || {
                    let (code, text) = run(&voters, &["pause", target, "--for=8s"]);
                    assert!(text.contains(&format!("the work may still run: orders is {WORDS}")), "{text}");
                    assert!(code == Some(75) && !text.contains("nobody leads"), "{text}");

                    end_reservation(&voters, "orders");
                    let (code, text) = run(&voters, &["pause", target, "--for=1h", "--allow-unused"]);
                    assert_eq!(code, Some(0), "{text}");
                });
            }
        }
    });
}

#[test]
fn switchover_and_reset_refuse_reserved_name() {
    for voters in new_servers("billing") {
        let stored = voters.servers[0].command(&["DBSIZE"]).unwrap();
        for arguments in [&["switchover", "--election=billing", "--to=b"][..], &["reset", "--yes"]] {
            let (code, text) = run(&voters, arguments);
            assert_explains(&text);
            assert_eq!(code, Some(1), "{text}");
        }
        assert_eq!(voters.servers[0].command(&["DBSIZE"]).unwrap(), stored);
    }
}

#[test]
fn change_of_voters_waits_for_reserved_name() {
    let former = Voters::warmed_up(1, TTL);
    reserve(&former, "billing");
    let new = Voters::new(1);
    let former_voter = format!("--former-voter=a={}", former.urls()[0].1);
    let mut command = quorate(&["change-voters", "--dry-run", &former_voter], [("b", &new.urls()[0].1)]);
    let output = command.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains(&format!("the holders on a former server: billing is {WORDS}")), "{text}");
}
