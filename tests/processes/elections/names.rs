//! Elections whose names have special characters, with every command and the library, on real servers.

use std::process::Output;
use std::time::Duration;

use quorate::{Election, Voters};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters as Servers, eventually, voter_timeout};
use quorate_testkit::process;
use serde_json::{Value, json};

/// Long enough for a busy machine to renew in.
const TTL: Duration = Duration::from_secs(3);
const WAIT_TIMEOUT: Duration = Duration::from_mins(1);

/// A name, and what stands for it in the keys.
const NAMES: [(&str, &str); 8] = [
    ("my_resource_lock", "my_resource_lock"),
    ("invoice:42", "invoice:42"),
    ("Заказ 7", "Заказ 7"),
    (r#""it's" \"#, r#""it's" \"#),
    ("{a}:{b}", "%7Ba%7D:%7Bb%7D"),
    ("* 100%", "* 100%25"),
    ("user:pw@host/0?x=1&y=$HOME", "user:pw@host/0?x=1&y=$HOME"),
    ("-x  y", "-x  y"),
];

fn quorate(command: &str, name: &str, servers: &Servers, more: &[&str]) -> Output {
    let mut line = process::quorate(&[command, "--ttl=3s", &format!("--election={name}")], servers.urls());
    line.args(more).env("QUORATE_TIMING_VOTER_TIMEOUT", "500ms").output().unwrap()
}

fn status(name: &str, servers: &Servers) -> Value {
    serde_json::from_slice(&quorate("status", name, servers, &["--output=json"]).stdout).unwrap()
}

fn has_key(server: &LocalServer, election: &str, what: &str) -> bool {
    server.command(&["EXISTS", &format!("quorate:{{{election}}}:{what}")]).unwrap() == "1"
}

/// Led by `run`, given up by `resign`.
fn run_and_resign(name: &str, in_key: &str, servers: &Servers) {
    let agent = Launch::new("agent", servers.urls(), TTL).election(name).start();
    eventually("it leads", || agent.holds(3));
    assert_eq!(agent.status()["election"], name);
    let series = format!("quorate_is_leader{{election={}}} 1\n", json!(name));
    assert!(agent.send_request("/metrics").1.contains(&series), "{series}");
    assert!(servers.servers.iter().all(|server| has_key(server, in_key, "lease")));
    eventually("the voters say so", || status(name, servers)["leader"]["identity"] == "agent");
    assert_eq!(status(name, servers)["election"], name);

    agent.resign(&[]);
    assert!(!agent.leads());
    assert_eq!(Agent::terminate(agent).0, Some(0));
}

/// The command finds the name as it was given.
fn exec(name: &str, servers: &Servers) {
    let work = ["--", "sh", "-c", r#"printf %s "$QUORATE_ELECTION""#];
    let output =
        quorate("exec", name, servers, &[&["--listen=127.0.0.1:0", "--on-exit=exit"], &work[..]].concat());
    assert_eq!(String::from_utf8(output.stdout).unwrap(), name);
    assert!(output.status.success());
}

async fn campaign(name: &str, servers: &Servers) {
    let voters = Voters::new(servers.urls()).unwrap();
    let builder = Election::builder(name).ttl(TTL).voter_timeout(voter_timeout(TTL));
    let mut election = builder.identity("library").start(&voters).unwrap();
    let leadership = tokio::time::timeout(WAIT_TIMEOUT, election.campaign()).await.unwrap().unwrap();
    assert_eq!(election.leader().unwrap().identity.as_deref(), Some("library"));
    eventually("the voters say so", || status(name, servers)["leader"]["identity"] == "library");
    leadership.resign().await;
}

fn reset(name: &str, in_key: &str, servers: &Servers) {
    // The connection of the program before may be closing still.
    eventually("the records are gone", || quorate("reset", name, servers, &["--yes"]).status.success());
    let is_left = |server| has_key(server, in_key, "record") || has_key(server, in_key, "lease");
    assert!(!servers.servers.iter().any(is_left));
}

#[test]
#[ignore = "tier 3"]
fn special_character_names_work_in_cli_and_library() {
    let servers = Servers::new(3);
    let longest = "я".repeat(100);
    let with_all_at_once = |step: fn(&str, &str, &Servers)| {
        std::thread::scope(|scope| {
            for (name, in_key) in NAMES.into_iter().chain([(&*longest, &*longest)]) {
                let servers = &servers;
                scope.spawn(move || step(name, in_key, servers));
            }
        });
    };
    with_all_at_once(|name, in_key, servers| {
        run_and_resign(name, in_key, servers);
        exec(name, servers);
        tokio::runtime::Runtime::new().unwrap().block_on(campaign(name, servers));
    });
    // A reset is refused while any election of the key prefix goes on.
    with_all_at_once(reset);
    let keys = servers.servers.iter().map(|server| server.command(&["KEYS", "*"]).unwrap());
    let keys = keys.collect::<Vec<_>>().join("\n");
    // A program whose runtime is dropped leaves its note as a candidate, which expires by itself.
    let others = keys.lines().filter(|key| !key.is_empty() && !key.ends_with(":notes:candidates"));
    assert_eq!(others.collect::<Vec<_>>(), [""; 0], "nobody wrote another key");
}

#[test]
fn single_election_does_not_expand_placeholder() {
    let servers = Servers::warmed_up(3, TTL);
    let work = ["--listen=127.0.0.1:0", "--on-exit=exit", "--", "echo", "{election}"];
    let output = quorate("exec", "orders", &servers, &work);
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "{election}\n");
}

/// File names on macOS are decomposed, while typed names are composed.
#[test]
fn composed_and_decomposed_names_are_one_election() {
    let servers = Servers::new(3);
    let agent = Launch::new("agent", servers.urls(), TTL).election("Cafe\u{301}").start();
    eventually("it leads", || agent.holds(3));
    assert_eq!(agent.status()["election"], "Café");
    for name in ["Café", "Cafe\u{301}"] {
        eventually("the voters say so", || status(name, &servers)["leader"]["identity"] == "agent");
    }
}
