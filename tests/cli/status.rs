//! `quorate status`, through the real binary, with real servers: what it reports, and that it changes
//! nothing.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};

use nix::sys::signal::Signal;
use quorate_local_redis::{LocalServer, RestartData};
use quorate_proto::{Ballot, GrantTerm, Operation, VoterRequest, VoterResponse};
use quorate_redis::{Scope, Voter};
use quorate_testkit::process::{Process, quorate};
use quorate_testkit::{TEST_TIMEOUT, TTL, Version, eventually, observation, settings};
use serde_json::{Value, json};

const VOTERS: [&str; 3] = ["a", "b", "c"];
const HOLDER_INFO_JSON: &str =
    r#"{"identity":"orders-1","cluster":"eu","address":"10.1.2.3:9797","since":"2026-01-02T03:04:05.678Z"}"#;

/// Three servers and an election on them.
struct ThreeVoters {
    servers: Vec<LocalServer>,
    urls: Vec<String>,
}

impl ThreeVoters {
    fn new() -> Self {
        let servers: Vec<_> = VOTERS.iter().map(|_| Version::Redis70.start()).collect();
        let urls = servers.iter().map(LocalServer::url).collect();
        Self { servers, urls }
    }

    /// All voters are members and held by ballot 1, term 101.
    async fn with_leader() -> Self {
        let fixture = Self::new();
        for index in 0..VOTERS.len() {
            fixture.grant_lease(index).await;
        }
        fixture
    }

    async fn send_request(&self, index: usize, operation: Operation) -> VoterResponse {
        let scope = Scope::new("quorate", "orders", VOTERS, VOTERS[index]);
        let request = VoterRequest::from(operation);
        Voter::new(settings(&self.urls[index]))
            .send_request(&scope, &request, HOLDER_INFO_JSON, TEST_TIMEOUT)
            .await
            .response
    }

    async fn propose(&self, index: usize) -> quorate_proto::Observation {
        observation(self.send_request(index, Operation::observe(Some(1))).await)
    }

    async fn grant_lease(&self, index: usize) {
        let instance = self.propose(index).await.memory.instance;
        assert_eq!(
            self.send_request(index, quorate_testkit::join_as_aged(instance, 100, TTL)).await,
            VoterResponse::Joined
        );
        let seen = self.propose(index).await.seen;
        let taken = self.send_request(index, quorate_testkit::grant(1, GrantTerm::Proposed(101), seen)).await;
        assert_eq!(taken, VoterResponse::Granted { term: 101, version: 1, sighting: None });
    }

    fn command(&self, more: &[&str]) -> Command {
        let mut command = quorate(&["status", "--election=orders"], VOTERS.iter().zip(&self.urls));
        // The longest timeout that the timing allows: the machine may be busy.
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").args(more);
        command
    }

    fn watch(&self, more: &[&str]) -> Process {
        Process(self.command(&["--watch"]).args(more).stdout(Stdio::piped()).spawn().unwrap())
    }

    fn status_text(&self) -> (String, Option<i32>) {
        let Output { status, stdout, stderr } = self.command(&[]).output().unwrap();
        assert!(stderr.is_empty(), "{}", String::from_utf8_lossy(&stderr));
        (String::from_utf8(stdout).unwrap(), status.code())
    }

    fn json(&self) -> (Value, Option<i32>) {
        let output = self.command(&["-o", "json"]).output().unwrap();
        (serde_json::from_slice(&output.stdout).unwrap(), output.status.code())
    }

    /// Everything on every server, but for what is left of the keys' ttl.
    fn dump_all_keys(&self) -> Vec<String> {
        let of = |server: &LocalServer| {
            let keys = server.command(&["KEYS", "*"]).unwrap();
            let mut keys: Vec<&str> = keys.lines().collect();
            keys.sort_unstable();
            keys.iter().map(|key| server.command(&["DUMP", key]).unwrap()).collect::<Vec<_>>().join("\n")
        };
        self.servers.iter().map(of).collect()
    }
}

fn assert_contains_all(text: &str, all: &[&str]) {
    for part in all {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

/// The cells of a voter's row.
fn row<'a>(text: &'a str, voter: &str) -> Vec<&'a str> {
    let line = text.lines().find(|line| line.starts_with(&format!("{voter}  ")));
    line.unwrap_or_else(|| panic!("{text}"))
        .split("  ")
        .map(str::trim)
        .filter(|cell| !cell.is_empty())
        .collect()
}

#[tokio::test]
async fn every_form_of_status_shows_addresses_and_who_votes() {
    let mut fixture = ThreeVoters::with_leader().await;
    fixture.servers[2].kill();
    for words in ["status --election=orders", "status --election=shard-{0..1}", "status"] {
        let mut command = quorate(&words.split(' ').collect::<Vec<_>>(), VOTERS.iter().zip(&fixture.urls));
        let text = quorate_testkit::process::stdout_of(command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s"));
        assert_eq!(row(&text, "a")[1..3], [&fixture.urls[0], "yes"], "{text}");
        assert_eq!(row(&text, "c")[1..3], [&fixture.urls[2], "no: requests fail"], "{text}");
    }
}

#[tokio::test]
async fn status_says_when_young_voter_will_vote() {
    let fixture = ThreeVoters::with_leader().await;
    fixture.servers[2].command(&["HSET", "quorate:memory", ":waited", "4000", ":lost", "10000"]).unwrap();
    let (text, _) = fixture.status_text();
    assert_eq!(row(&text, "c")[2], "partly: joining, about 7 s to go", "{text}");

    let mut other = quorate(&["status", "reports"], VOTERS.iter().zip(&fixture.urls));
    let text = quorate_testkit::process::stdout_of(other.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s"));
    assert_eq!(row(&text, "c")[2], "not yet: joining, about 7 s to go", "{text}");
}

#[tokio::test]
async fn status_does_not_promise_that_new_server_of_moved_voter_joins() {
    let mut fixture = ThreeVoters::with_leader().await;
    let new_server = Version::Redis70.start();
    fixture.urls[0] = new_server.url();
    let (text, _) = fixture.status_text();
    assert_eq!(row(&text, "a")[2], "not yet: empty, until a candidate uses it");
    assert_contains_all(&text, &["If its address has moved, running candidates may stay with the old"]);
}

#[test]
fn status_without_configuration_names_the_flag() {
    let output = quorate(&["status"], [("", ""); 0]).output().unwrap();
    assert_contains_all(&String::from_utf8_lossy(&output.stderr), &["voters must be given", "--config FILE"]);
}

#[test]
fn voter_with_replica_and_without_witnesses_is_not_called_safest() {
    let fixture = ThreeVoters::new();
    let replica = Version::Redis70.start();
    replica.replicate(Some(&fixture.servers[1])).unwrap();
    for words in ["status --election=orders", "status --election=shard-{0..1}", "status --all", "check"] {
        let mut command = quorate(&words.split(' ').collect::<Vec<_>>(), VOTERS.iter().zip(&fixture.urls));
        quorate_testkit::candidate::eventually(words, || {
            let text = String::from_utf8(command.output().unwrap().stdout).unwrap();
            text.contains("reduced: replicas and no witnesses at b, so") && !text.contains("safest")
        });
    }
}

#[test]
fn status_reports_new_voters_without_writing() {
    let fixture = ThreeVoters::new();
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &[
            "none yet",
            "3 of 3 answer, quorum 2",
            "not yet: empty",
            "safety     safest mode",
            "This is normal",
        ],
    );
    assert!(!text.contains("too few") && !text.contains("a: "), "{text}");
    let mut all = quorate(&["status", "--all"], VOTERS.iter().zip(&fixture.urls));
    let all = quorate_testkit::process::stdout_of(all.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s"));
    assert!(all.contains("This is normal") && !all.contains("a: "), "{all}");
    let (json, _) = fixture.json();
    assert_eq!(json["voter"][0]["state"], "amnesia");
    assert!(json["notes"][0].as_str().unwrap().starts_with("a: stores nothing yet, or lost its data"));
    assert_eq!(code, Some(0));
    assert!(fixture.servers.iter().all(|server| server.command(&["DBSIZE"]).unwrap() == "0"));
}

#[tokio::test]
async fn status_reports_leader_term_and_margin_without_writing() {
    let fixture = ThreeVoters::with_leader().await;
    let before = fixture.dump_all_keys();
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &["orders-1 (eu, 10.1.2.3:9797)", "101", "2026-01-02T03:04:05.678Z", " left of 10.0 s"],
    );
    assert_contains_all(
        &text,
        &["3 of 3 can vote, quorum 2: 1 more may fail", "3 hold the leader's lease, 1 more than needed"],
    );
    assert_contains_all(&text, &[&Version::Redis70.number()]);
    assert!(!text.contains('\x1b'), "no colours where nobody can see them");
    assert_eq!(code, Some(0));
    fixture.json();
    assert_eq!(fixture.dump_all_keys(), before);
}

#[tokio::test]
async fn json_matches_status_endpoint_shape() {
    let fixture = ThreeVoters::with_leader().await;
    let (mut found, _) = fixture.json();

    assert!(found["validityRemainingMs"].as_u64().unwrap() > 0);
    found["validityRemainingMs"] = json!(0);
    for voter in found["voter"].as_array_mut().unwrap() {
        for moving in ["leaseRemainingMs", "roundTripMs", "clockOffsetMs"] {
            assert!(voter[moving].is_number(), "{moving}: {voter}");
            voter[moving] = json!(0);
        }
        assert_eq!(voter["version"], Version::Redis70.number());
        voter["version"] = json!("");
    }

    let voter = |name: &str| {
        json!({"name": name, "reachable": true, "standing": "member", "state": "member", "isBack": true, "holdsLeader": true,
            "leaseRemainingMs": 0, "term": 101, "recordVersion": 1,
            "memory": {"hasFloor": true, "ageMs": 1_200_000, "neededAgeMs": 10_102}, "roundTripMs": 0, "clockOffsetMs": 0,
            "version": "", "evictionPolicy": "noeviction", "foreignKey": null, "error": null})
    };
    let expected = json!({
        "election": "orders", "identity": null, "role": null, "phase": null, "state": "leading", "term": 101,
        "since": "2026-01-02T03:04:05.678Z", "validityRemainingMs": 0, "ttlMs": 10000, "quorum": 2, "voters": 3,
        "trustServers": "none", "votersAnswering": 3, "votersHeld": 3, "margin": {"mayFail": 1, "spare": 1},
        "leader": {"identity": "orders-1", "cluster": "eu", "address": "10.1.2.3:9797",
            "since": "2026-01-02T03:04:05.678Z", "term": 101},
        "lastHolder": null, "voter": [voter("a"), voter("b"), voter("c")], "notes": [], "lastTransitions": null,
        "pause": null, "history": null, "candidates": [], "groups": [], "condition": "led",
    });

    assert_eq!(found, expected);
}

#[tokio::test]
async fn status_reports_dead_voters_and_exits_69_without_quorum() {
    let mut fixture = ThreeVoters::with_leader().await;
    fixture.servers[2].kill();
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &["orders-1", "2 of 3 can vote, quorum 2: no more may fail", "c: nothing listens"],
    );
    assert_eq!(code, Some(0));
    fixture.servers[1].suspend().unwrap();
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &[
            "unknown: 1 of 3 voters answer for this election, and the quorum is 2",
            "b: ",
            "c: nothing listens",
        ],
    );
    assert_eq!(code, Some(69));
    let (found, code) = fixture.json();
    assert_eq!((found["state"].as_str(), code), (Some("noQuorum"), Some(69)));
    assert_eq!(found["leader"], Value::Null);
}

#[tokio::test]
async fn emptied_voter_shows_as_joining_under_same_leader() {
    let mut fixture = ThreeVoters::with_leader().await;
    fixture.servers[0].restart(RestartData::Empty).unwrap();
    assert_contains_all(&fixture.status_text().0, &["a: stores nothing yet, or lost its data"]);
    fixture.propose(0).await;
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &["orders-1", "not yet: joining", "a: is new or lost its data", "2 of 3 can vote"],
    );
    assert_eq!(code, Some(0));
}

#[tokio::test]
async fn status_distinguishes_released_from_expired_lease() {
    let fixture = ThreeVoters::with_leader().await;
    for server in &fixture.servers {
        server.command(&["DEL", "quorate:{orders}:lease"]).unwrap();
    }
    assert_contains_all(
        &fixture.status_text().0,
        &["none: the lease of orders-1 (eu, 10.1.2.3:9797), term 101, has expired"],
    );
    for index in 0..VOTERS.len() {
        fixture.send_request(index, Operation::Release { ballot: Ballot(1) }).await;
    }
    let (text, code) = fixture.status_text();
    assert_contains_all(&text, &["none: nobody holds this name", "3 of 3 can vote"]);
    assert_eq!(row(&text, "a")[2..5], ["yes", "-", "-"], "{text}");
    assert_eq!(code, Some(0));
}

#[tokio::test]
async fn voter_list_mismatch_shows_both_lists() {
    let fixture = ThreeVoters::with_leader().await;
    fixture.servers[1].command(&["HSET", "quorate:memory", ":voters", "1 a,b,d"]).unwrap();
    assert_contains_all(&fixture.status_text().0, &["mismatch", "1 a,b,d", "1 a,b,c", "orders-1"]);
}

#[tokio::test]
async fn replica_does_not_count_as_voter() {
    let fixture = ThreeVoters::with_leader().await;
    let elsewhere = Version::Redis70.start();
    fixture.servers[2].replicate(Some(&elsewhere)).unwrap();
    let (text, code) = fixture.status_text();
    assert_contains_all(
        &text,
        &["it is a replica; a voter must be an independent primary", "orders-1", "2 of 3 can vote"],
    );
    assert_eq!(code, Some(0));
}

#[tokio::test]
async fn duplicate_server_does_not_count_towards_quorum() {
    let mut fixture = ThreeVoters::with_leader().await;
    // Neither address nor database is the same, only the process.
    fixture.urls[1] = format!("unix://{}?db=1", fixture.servers[0].socket().display());
    fixture.propose(1).await;
    let (text, code) = fixture.status_text();
    assert_contains_all(&text, &["a: is the same server as b", "b: is the same server as a", "duplicate"]);
    assert_eq!(code, Some(69));
}

#[tokio::test]
async fn status_reports_foreign_key_and_eviction_policy() {
    let fixture = ThreeVoters::with_leader().await;
    fixture.servers[0].command(&["SET", "quorate:{orders}:lease", "redlock"]).unwrap();
    fixture.servers[1].command(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).unwrap();
    let (text, _) = fixture.status_text();
    assert_contains_all(&text, &["a: the lease key belongs to a client that is not Quorate and has no TTL"]);
    assert_eq!(row(&text, "a")[2], "not for this name: another client holds it");
    assert_contains_all(&text, &["b: maxmemory-policy allkeys-lru may evict Quorate's data"]);
    assert_eq!(fixture.servers[0].command(&["GET", "quorate:{orders}:lease"]).unwrap(), "redlock");
}

#[tokio::test]
async fn status_never_shows_password() {
    let mut fixture = ThreeVoters::with_leader().await;
    fixture.servers[0].command(&["CONFIG", "SET", "requirepass", "tops3cret"]).unwrap();
    fixture.urls[0] = fixture.urls[0].replace("://", "://:wr0ngone@");
    for more in [["-o", "table"], ["-o", "json"]] {
        let output = fixture.command(&more).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert_contains_all(&text, &["WRONGPASS"]);
        assert_eq!(text.contains(&fixture.servers[0].url()), more[1] == "table", "{text}");
        assert!(!text.contains("wr0ngone") && !text.contains("tops3cret"), "{text}");
    }
}

#[tokio::test]
async fn watch_reports_each_change_and_exits_on_sigterm() {
    let mut fixture = ThreeVoters::with_leader().await;
    let mut watching = fixture.watch(&["-o", "json"]);
    let documents = watching.lines();
    let next = || serde_json::from_str::<Value>(&documents.recv_timeout(TEST_TIMEOUT * 4).unwrap()).unwrap();
    assert_eq!(next()["state"], "leading");
    fixture.servers[2].kill();
    let changed = next();
    assert_eq!((&changed["voter"][2]["state"], &changed["margin"]["mayFail"]), (&json!("silent"), &json!(0)));
    for index in 0..2 {
        fixture.send_request(index, Operation::Release { ballot: Ballot(1) }).await;
    }
    // It may have looked between the two releases.
    let mut after = next();
    while (0..2).any(|index| after["voter"][index]["leaseRemainingMs"] != Value::Null) {
        after = next();
    }
    assert_eq!(after["state"], "vacant");
    watching.signal(Signal::SIGTERM);
    assert_eq!(watching.wait().unwrap().code(), Some(0));
}

#[tokio::test]
async fn watch_exits_when_stdout_closes() {
    let fixture = ThreeVoters::with_leader().await;
    let mut watching = fixture.watch(&[]);
    let mut reader = BufReader::new(watching.stdout.take().unwrap());
    let mut line = String::new();
    reader.read_line(&mut line).unwrap();
    assert_contains_all(&line, &["orders-1", "term 101", "3 of 3 can vote"]);
    drop(reader);
    // Though nothing changes.
    eventually("it ends", || watching.try_wait().unwrap().is_some()).await;
}

/// A Secret made with `echo password` ends with a newline.
#[tokio::test]
async fn trailing_newline_in_password_variable_is_trimmed() {
    let fixture = ThreeVoters::with_leader().await;
    for server in &fixture.servers {
        server.command(&["CONFIG", "SET", "requirepass", "tops3cret"]).unwrap();
    }
    let mut command = fixture.command(&["--password-env", "REDIS_PASSWORD"]);
    let output = command.env("REDIS_PASSWORD", "tops3cret\n").output().unwrap();
    assert_contains_all(&String::from_utf8_lossy(&output.stdout), &["orders-1", "3 of 3 can vote"]);
    assert_eq!(output.status.code(), Some(0));
}

#[tokio::test]
#[ignore = "tier 2"]
async fn status_and_wait_do_not_count_partly_recovered_voter_as_recovered() {
    let fixture = ThreeVoters::with_leader().await;

    let run = |line: &[&str]| {
        let mut command = quorate(line, VOTERS.iter().zip(&fixture.urls));
        command.arg("--election=orders").env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").output().unwrap()
    };
    let wait = || run(&["wait", "--voters-back", "--timeout=0s"]).status.code();
    let assert_not_back = |why| {
        let (report, _) = fixture.json();
        assert_eq!(
            (&report["voter"][2]["state"], &report["voter"][2]["isBack"]),
            (&json!("member"), &json!(false))
        );
        assert_contains_all(
            &fixture.status_text().0,
            &["no more may fail until all have joined", "c: is not back yet", why],
        );
        assert_contains_all(&String::from_utf8(run(&["check"]).stdout).unwrap(), &["is not back yet"]);
        assert_eq!(wait(), Some(75));
    };
    let set_age = |ms| fixture.servers[2].command(&["HSET", "quorate:memory", ":waited", ms]).unwrap();

    set_age("0");
    assert_not_back("cannot vote for other elections and locks");
    set_age("100000");
    fixture.servers[2].command(&["HSET", "quorate:memory", ":lost", "200000"]).unwrap();
    assert_not_back("cannot vote for other elections and locks");
    set_age("700000");
    assert_eq!(wait(), Some(0));

    // On a busy machine, the commands above outlast the lease.
    for index in 0..2 {
        fixture.send_request(index, Operation::Confirm { ballot: Ballot(1), term: 101, ttl: TTL }).await;
    }
    fixture.send_request(2, Operation::Release { ballot: Ballot(1) }).await;
    let seen = fixture.propose(2).await.seen;
    fixture.send_request(2, quorate_testkit::grant(2, GrantTerm::Proposed(102), seen)).await;
    assert_not_back("has missed a release");
    assert_eq!(row(&fixture.status_text().0, "c")[2], "not for this leader: missed a release");
}
