//! `quorate status` and `/status`, from which the page is drawn, come to the same verdicts.

use std::path::Path;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, body, eventually, throughout};
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::{Value, json};

use crate::reporting::http::TTL;

const SHARDS: &str = "shard-{0..7}";

fn command(voters: &Voters, words: &[&str]) -> String {
    stdout_of(quorate(words, voters.urls()).arg("--ttl=2m"))
}

fn headline(agent: &Agent) -> Value {
    agent.status()["overview"]["headline"].clone()
}

/// Starts a set whose shards all fail once. Then only shard-7 goes on failing, with another exit code.
pub fn set_after_wide_failure(voters: &Voters, directory: &Path) -> Agent {
    let work = format!(
        r#"cd '{}'; mkdir "$QUORATE_ELECTION" && exit 3; [ "$QUORATE_ELECTION" = shard-7 ] && exit 4; exec sleep 600"#,
        directory.display()
    );
    Launch::exec("one", voters.urls(), TTL, &[], &["sh", "-c", &work]).election(SHARDS).start()
}

#[test]
#[ignore = "tier 2"]
fn status_and_page_name_the_shard_that_still_fails() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let member = set_after_wide_failure(&voters, directory.path());
    let about_failures = |status: &Value| -> Value {
        let all = status["findings"].as_array().unwrap().iter();
        let found = all.filter(|one| one["kind"] == "fails" || one["kind"] == "interrupted");
        found.map(|one| json!([one["title"], one["isFault"], one["details"]])).collect()
    };
    let expected = json!([
        ["Work fails: 1 of 8", true, ["shard-7: The command failed (exit code 4)."]],
        [
            "Work interrupted recently: 7 of 8",
            false,
            ["shard-0, shard-1, shard-2 and 4 more: The command failed (exit code 3)."]
        ]
    ]);
    eventually("the page tells them apart", || about_failures(&member.status()) == expected);

    for scope in [&["--election", SHARDS][..], &["--all"]] {
        let status = |format| command(&voters, &[&["status", format], scope].concat());
        assert_eq!(about_failures(&serde_json::from_str(&status("--output=json")).unwrap()), expected);
        let table = status("--output=table");
        assert!(
            table.contains(" Work fails: 1 of 8\n") && table.contains(" shard-7: The command failed"),
            "{table}"
        );
    }
}

/// Starts a leader under `--promote`, and a standby whose command keeps crashing.
pub fn leader_and_crashing_standby(voters: &Voters, election: &str) -> [Agent; 2] {
    let start = |identity, line| {
        let options = ["--promote=true", "--demote=true"];
        Launch::exec(identity, voters.urls(), TTL, &options, &["sh", "-c", line]).election(election).start()
    };
    let leader = start("one", "exec sleep 600");
    eventually("it leads", || {
        ["one leads", "Every election has a leader"].iter().any(|text| headline(&leader) == *text)
    });
    [leader, start("two", "exit 3")]
}

#[test]
#[ignore = "tier 2"]
fn status_and_page_name_the_standby_whose_command_crashes() {
    let problem = "standby's command has failed in the last two minutes, on two (exit code 3)";
    for election in ["orders", "shard-{0..1}"] {
        let voters = Voters::warmed_up(3, TTL);
        for candidate in &leader_and_crashing_standby(&voters, election) {
            eventually("the page says so", || {
                candidate.status()["overview"]["problem"] == format!("A {problem}.")
            });
            let table = command(&voters, &["status", "--election", election]);
            assert!(table.contains(&format!(" a {problem}\n")), "{table}");
        }
    }
}

/// Each run is long enough to count as a repair after a single failure.
pub fn leader_that_crashes_slowly(voters: &Voters) -> Agent {
    Launch::exec("one", voters.urls(), TTL, &[], &["sh", "-c", "sleep 7; exit 3"]).start()
}

#[test]
#[ignore = "tier 2"]
fn headline_reports_a_slow_crash_loop_during_each_run() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = leader_that_crashes_slowly(&voters);
    eventually("it has crashed twice", || leader.status()["failures"]["count"].as_u64() >= Some(2));
    let overview = json!({"headline": "Work fails\none leads", "isFault": true});
    eventually("the work runs again", || leader.status()["overview"] == overview);
    throughout(Duration::from_secs(8), || assert_eq!(leader.status()["overview"]["isFault"], true));
}

#[test]
#[ignore = "tier 2"]
fn status_reads_the_history_of_a_set_in_few_requests() {
    let voters = Voters::warmed_up(1, TTL);
    let scripts_run_by = |words: &[&str]| {
        voters.servers[0].command(&["CONFIG", "RESETSTAT"]).unwrap();
        command(&voters, words);
        let statistics = voters.servers[0].command(&["INFO", "commandstats"]).unwrap();
        let calls =
            statistics.lines().filter_map(|line| line.strip_prefix("cmdstat_eval")?.split(['=', ',']).nth(1));
        calls.map(|count| count.parse::<u32>().unwrap()).sum::<u32>()
    };
    let scripts = scripts_run_by(&["status", "--election=shard-{0..999}"]);
    assert!((1..200).contains(&scripts), "{scripts}");
}

#[test]
fn agent_counts_its_locks_without_naming_them() {
    let voters = Voters::warmed_up(3, Duration::from_mins(2));
    let agent = Launch::agent("a", voters.urls(), TTL).start();
    assert_eq!(headline(&agent), "Locks: 0 held, 0 waiting");

    let client = Client::Tcp(agent.address);
    let lock = |name| json!({"name": name, "ttlMs": 120_000, "waitMs": 50_000});
    let _held = ["invoice-17", "invoice-18"].map(|name| client.take(&lock(name)));
    let _waiting = client.request(&lock("invoice-17"));
    eventually("it counts them", || headline(&agent) == "Locks: 2 held, 1 waiting");
    let status = agent.status();
    assert_eq!(status["locks"], json!({"held": 2, "waiting": 1}));
    assert!(!status.to_string().contains("invoice"), "{status}");
}

/// Starts a process under `--limit=3`, and waits until it holds this slot.
pub fn slot_holder(voters: &Voters, identity: &str, slot: usize) -> Agent {
    let agent = Launch::exec(identity, voters.urls(), TTL, &["--limit=3"], &["sleep", "600"]).start();
    eventually("it works in its slot", || {
        let own = &agent.status()["elections"][slot];
        own["role"] == "leader" && own["work"] == "ready"
    });
    agent
}

#[test]
#[ignore = "tier 2"]
fn free_and_paused_slots_are_no_outage() {
    let voters = Voters::warmed_up(3, TTL);
    let first = slot_holder(&voters, "first", 0);
    let second = slot_holder(&voters, "second", 1);
    let overview = |text| json!({"headline": text, "isFault": false});
    eventually("the last slot is free", || second.status()["overview"] == overview("Free slots: 1 of 3"));

    first.resign(&["--for=1h"]);
    eventually("slot 0 is free, too", || second.status()["overview"] == overview("Free slots: 2 of 3"));
    let slot = body(&second.send_request("/status?election=orders&slot=0").1);
    assert_eq!(slot["overview"], overview("This slot is free"));
    let status = command(&voters, &["status", "orders"]);
    for line in
        ["leader     none: slot 0 is free", "others     slot 1: second, slot 2: (free)", "), second\n"]
    {
        assert!(status.contains(line), "{line}: {status}");
    }
    let all = command(&voters, &["status", "--all"]);
    assert!(all.contains("2, 0 without a leader, 1 free\n"), "{all}");

    command(&voters, &["pause", "orders", "--for=1h"]);
    eventually("all slots are paused", || second.status()["overview"] == overview("Paused: 3 of 3"));
    let all: Value = serde_json::from_str(&command(&voters, &["status", "--all", "--output=json"])).unwrap();
    let slots = all["elections"].as_array().unwrap();
    assert!(
        slots.len() == 2 && slots.iter().all(|one| one["pause"].is_object() && one["condition"] == "paused"),
        "{all}"
    );
}

#[test]
#[ignore = "tier 2"]
fn status_counts_all_slots_and_knows_their_holders() {
    let voters = Voters::warmed_up(3, TTL);
    let first = slot_holder(&voters, "first", 0);
    let never_ready = ["--limit=3", r#"--readiness-probe={"exec": {"command": ["false"]}}"#];
    let _second = Launch::exec("second", voters.urls(), TTL, &never_ready, &["sleep", "600"]).start();
    eventually("status counts three slots", || {
        command(&voters, &["status", "orders"]).contains("Work not ready: 1 of 3\n")
    });
    eventually("the free slot's status has the holders of the others", || {
        let slot = body(&first.send_request("/status?election=orders&slot=2").1);
        let held =
            slot["candidates"].as_array().unwrap().iter().map(|one| json!([one["identity"], one["slot"]]));
        held.collect::<Value>() == json!([["first", 0], ["second", 1]])
    });
}

/// The standby reads the leader's status only every 10 s, unless it has a reason.
#[test]
#[ignore = "tier 2"]
fn member_of_a_set_soon_sees_that_the_next_leader_is_ready() {
    let voters = Voters::warmed_up(3, TTL);
    let holders = [("a", 0), ("b", 1), ("c", 2)].map(|(identity, slot)| slot_holder(&voters, identity, slot));
    let [mut leaving, onlooker, _other] = holders;
    for identity in ["d", "e", "f"] {
        let next = Launch::exec(identity, voters.urls(), TTL, &["--limit=3"], &["sleep", "600"]).start();
        eventually("it waits", || next.status()["overview"]["headline"] == "Every slot is held");
        leaving.terminate();
        eventually("it works", || {
            next.status()["elections"][0]["work"] == "ready" && next.code("/leaderz?forMs=0") == 200
        });
        std::thread::sleep(Duration::from_secs(3));
        throughout(Duration::from_millis(200), || assert_eq!(headline(&onlooker), "Every slot is held"));
        leaving = next;
    }
}
