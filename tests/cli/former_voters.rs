//! `status`, `check` and `reset` before, during and after a change of voters, with real servers and
//! candidates.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually, memory_field};
use quorate_testkit::process::quorate;
use serde_json::{Value, json};

const TTL: Duration = Duration::from_secs(3);
const MEMORY: &str = "quorate:memory";
const JOINT: &str = "2 a,b,c>c,d,e";
const FINISHED: &str = "3 c,d,e";

/// The names of `voters` and of `formerVoters`.
type Lists = (&'static str, &'static str);
const OLD: Lists = ("abc", "");
const BOTH: Lists = ("cde", "abc");
const NEW: Lists = ("cde", "");

/// The servers a to e, of which a, b and c have been voters for long.
struct Servers(Voters);

impl Servers {
    fn new() -> Self {
        let mut voters = Voters::warmed_up(3, TTL);
        voters.servers.extend(Voters::new(2).servers);
        Self(voters)
    }

    fn urls(&self, names: &str) -> Vec<(&'static str, String)> {
        self.0.urls().into_iter().filter(|(name, _)| names.contains(name)).collect()
    }

    fn variable(&self, names: &str) -> String {
        self.urls(names).iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",")
    }

    fn candidate(&self, identity: &str, (voters, former): Lists) -> Agent {
        let launch = Launch::new(identity, self.urls(voters), TTL);
        launch.environment("QUORATE_FORMER_VOTERS", &self.variable(former)).start()
    }

    /// The exit code, and all that was printed.
    fn run(&self, line: &[&str], (voters, former): Lists) -> (Option<i32>, String) {
        let mut command = quorate(line, self.urls(voters));
        // The long ttl allows a long timeout: the machine may be busy.
        let (ttl, timeout) = if line[0] == "reset" { ("--ttl=3s", "600ms") } else { ("--ttl=6s", "1200ms") };
        command.args(["--election=orders", ttl]).env("QUORATE_TIMING_VOTER_TIMEOUT", timeout);
        let output = command.env("QUORATE_FORMER_VOTERS", self.variable(former)).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn json(&self, command: &str, lists: Lists) -> Value {
        serde_json::from_str(&self.run(&[command, "-o", "json"], lists).1).unwrap()
    }

    /// The findings of `check` about the change, each as one line.
    fn findings(&self) -> String {
        let checked = self.json("check", BOTH);
        let all = checked["findings"].as_array().unwrap().iter().filter(|one| one["topic"] == "voterChange");
        let parts = |one: &Value| {
            ["severity", "voter", "what", "remedy"].map(|key| one[key].as_str().unwrap_or("-").to_owned())
        };
        all.map(|one| parts(one).join(" ") + "\n").collect()
    }

    /// Sets `:voters` by hand, so that a stage of the change lasts as long as the test needs it.
    fn set_stored_list(&self, names: &str, value: &str) {
        for (server, (name, _)) in self.0.servers.iter().zip(self.0.urls()) {
            if names.contains(name) {
                server.command(&["HSET", MEMORY, ":voters", value]).unwrap();
            }
        }
    }

    fn count_with_data(&self) -> usize {
        self.0.servers.iter().filter(|server| server.command(&["EXISTS", MEMORY]).unwrap() == "1").count()
    }
}

fn assert_contains_all(text: &str, all: &[&str]) {
    for part in all {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}

#[test]
#[ignore = "tier 2"]
fn status_and_check_report_each_voter_change_stage() {
    let mut servers = Servers::new();
    let old = servers.candidate("old", OLD);
    eventually("it leads", || old.holds(3));
    assert_contains_all(
        &servers.run(&["check"], NEW).1,
        &["give a,b,c as `formerVoters` and run `quorate change-voters`"],
    );
    let (_, status) = servers.run(&["status"], BOTH);
    assert_contains_all(
        &status,
        &["from a,b,c to c,d,e: prepared", "3 of 3 can vote, quorum 2", "a (retiring)", "d (new)"],
    );

    let standby = servers.candidate("new", BOTH);
    eventually("check names the old one, and it alone", || {
        let found = servers.findings();
        ["holders", "candidates"]
            .iter()
            .all(|who| found.contains(&format!("warning - {who} without both lists: old restart")))
    });

    assert_eq!(old.terminate().0, Some(0));
    eventually("the warnings end", || standby.leads() && !servers.findings().contains("warning"));
    eventually("all may vote", || {
        let status = servers.json("status", BOTH);
        let is_ready = |one: &Value| one["holdsLeader"] == true && one["memory"]["hasFloor"] == true;
        status["voter"].as_array().unwrap().iter().all(is_ready)
    });
    // Old enough for the commands' longer ttl, too.
    for server in &servers.0.servers {
        server.command(&["HSET", MEMORY, ":waited", "86400000"]).unwrap();
    }

    servers.set_stored_list("abcde", JOINT);
    eventually("both lists hold the leader", || servers.json("status", BOTH)["votersHeld"] == 5);
    let status = servers.json("status", BOTH);
    assert_eq!(
        status["voterChange"],
        json!({"stage": "joint", "from": ["a", "b", "c"], "to": ["c", "d", "e"]})
    );
    assert_eq!((&status["voters"], &status["margin"]["mayFail"]), (&json!(5), &json!(1)));
    assert_contains_all(&servers.findings(), &["warning - the change from a,b,c to c,d,e is under way"]);
    assert_contains_all(
        &servers.run(&["status"], OLD).1,
        &["give c,d,e as `voters` and a,b,c as `formerVoters`"],
    );

    assert_eq!(standby.terminate().0, Some(0));
    servers.0.stop(0..2);
    let (code, status) = servers.run(&["status"], BOTH);
    assert_contains_all(
        &status,
        &["3 of 5 voters answer for this election, and the quorum is 2 of a,b,c plus 2 of c,d,e"],
    );
    assert_eq!(code, Some(69));
    servers.0.resume(0..2);

    servers.set_stored_list("abcd", FINISHED);
    assert_contains_all(
        &servers.findings(),
        &["has finished, but that cannot be seen at e keep `formerVoters`"],
    );
    servers.set_stored_list("e", FINISHED);
    servers.set_stored_list("b", "1 a,b,c");
    let found = servers.findings();
    assert_contains_all(
        &found,
        &["warning a is retired, but still runs", "failure b is retired", "access to a, b, then remove"],
    );

    servers.0.servers[..2].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let (code, checked) = servers.run(&["check"], BOTH);
    assert_contains_all(
        &checked,
        &["3 of 3 answer, quorum 2", "`formerVoters` can be removed", "no failure"],
    );
    assert_eq!(code, Some(0));
    let status = servers.json("status", BOTH);
    let retired = &status["voter"][3];
    assert_eq!(
        (&retired["name"], &retired["state"], &retired["error"]),
        (&json!("a"), &json!("retired"), &Value::Null)
    );
    assert_eq!((&status["voterChange"]["stage"], &status["notes"]), (&json!("finished"), &json!([])));
    assert!(servers.json("status", NEW).get("voterChange").is_none());
}

/// After `prepare`, all five servers have a memory and nobody runs.
fn prepared() -> Servers {
    let servers = Servers::new();
    let candidate = servers.candidate("first", BOTH);
    eventually("all have a floor", || {
        servers.0.servers.iter().all(|server| !memory_field(server, ":floor").is_empty())
    });
    assert_eq!(candidate.terminate().0, Some(0));
    for server in &servers.0.servers {
        let has_no_listener = || server.command(&["PUBSUB", "CHANNELS"]).unwrap().is_empty();
        eventually("its connection is closed", has_no_listener);
    }
    servers
}

#[test]
#[ignore = "tier 2"]
fn reset_during_voter_change_needs_both_lists() {
    let mut servers = prepared();
    servers.set_stored_list("abcde", JOINT);
    for (lists, hidden) in
        [(OLD, "may still hold a lease at d and e"), (NEW, "may still hold a lease at a and b")]
    {
        let (code, printed) = servers.run(&["reset", "--yes"], lists);
        assert_contains_all(&printed, &[hidden, "Reset with both lists (voters c,d,e; formerVoters a,b,c)"]);
        assert_eq!((code, servers.count_with_data()), (Some(1), 5));
    }

    servers.0.servers[..2].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let (code, printed) = servers.run(&["reset", "--yes", "--gone=a", "--gone=b"], BOTH);
    assert_contains_all(&printed, &["1 of 3 former voters can be read", "remove formerVoters"]);
    assert_eq!(code, Some(69));
    servers.0.servers[..2].iter_mut().for_each(|server| server.restart(RestartData::Empty).unwrap());

    let (code, printed) = servers.run(&["reset", "--yes"], BOTH);
    assert_contains_all(&printed, &["With formerVoters, a, b, c will then decide"]);
    assert_eq!((code, servers.count_with_data()), (Some(0), 0), "{printed}");
    let next = servers.candidate("next", BOTH);
    eventually("it leads", || next.leads());
    assert_eq!(servers.json("status", BOTH)["voterChange"]["stage"], "prepared");

    servers.0.servers[3..5].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    assert_contains_all(&servers.run(&["status"], BOTH).1, &["no majority of the new list answers"]);
}

#[test]
#[ignore = "tier 2"]
fn reset_after_voter_change_needs_only_new_list() {
    let servers = prepared();
    servers.set_stored_list("abcd", FINISHED);
    servers.set_stored_list("e", JOINT);
    let (code, printed) = servers.run(&["reset", "--yes"], BOTH);
    assert_contains_all(&printed, &["the change to c, d and e has finished", "remove formerVoters"]);
    assert_eq!((code, servers.count_with_data()), (Some(1), 5));
    assert_contains_all(&servers.run(&["reset", "--yes"], OLD).1, &["may still hold a lease at d and e"]);

    let (code, printed) = servers.run(&["reset", "--yes"], NEW);
    assert_eq!((code, servers.count_with_data()), (Some(0), 2), "{printed}");
    let next = servers.candidate("next", NEW);
    eventually("it leads", || next.holds(3));
    assert_eq!(memory_field(&servers.0.servers[2], ":voters"), "1 c,d,e");
}
