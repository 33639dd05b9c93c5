//! Several elections in one process, as people and programs query them: real candidates with real servers.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use quorate_host::clock;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, body, boot_time, eventually, log_lines, logged_us, send, since,
};
use quorate_testkit::process;
use serde_json::Value;

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(4);
const SHARDS: &str = "shard-{0..5}";

fn candidate(identity: &str, voters: &Voters) -> Agent {
    Launch::new(identity, voters.urls(), TTL).election(SHARDS).start()
}

fn led_elections(agent: &Agent) -> Vec<String> {
    let status = agent.status();
    let elections = status["elections"].as_array().unwrap().iter();
    elections
        .filter(|one| one["role"] == "leader")
        .map(|one| one["election"].as_str().unwrap().to_owned())
        .collect()
}

/// Two candidates that lead three of the six each.
fn pair(voters: &Voters) -> [Agent; 2] {
    let agents = ["one", "two"].map(|identity| candidate(identity, voters));
    eventually("each leads three", || agents.iter().all(|agent| led_elections(agent).len() == 3));
    agents
}

/// Runs a command for these elections, and returns its exit code and output.
fn quorate(command: &str, voters: &Voters, more: &[&str]) -> (Option<i32>, String) {
    // Most commands ask once, and the ttl limits the timeout.
    quorate_with(["--ttl=8s", "1800ms"], command, voters, more)
}

fn quorate_with(
    [ttl, timeout]: [&str; 2],
    command: &str,
    voters: &Voters,
    more: &[&str],
) -> (Option<i32>, String) {
    let mut line = process::quorate(&[command, ttl], voters.urls());
    let output = line.args(more).env("QUORATE_TIMING_VOTER_TIMEOUT", timeout).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}

/// The stream of a watch: each event, and the election that it is about.
fn events(agent: &Agent, path: &str) -> impl Iterator<Item = (String, String)> + use<> {
    let mut lines = BufReader::new(send(agent.address, path).unwrap()).lines().map_while(Result::ok);
    std::iter::from_fn(move || {
        let mut field = |name: &str| lines.find_map(|line| Some(line.strip_prefix(name)?.to_owned()));
        let event = field("event: ")?;
        let data: Value = serde_json::from_str(&field("data: ")?).unwrap();
        Some((event, data["election"].as_str().unwrap().to_owned()))
    })
}

#[test]
#[ignore = "tier 2"]
fn set_endpoints_select_election_by_name() {
    let voters = Voters::warmed_up(3, TTL);
    let [one, two] = pair(&voters);

    for name in led_elections(&one) {
        let path = |route: &str| format!("/{route}?election={name}");
        assert_eq!((one.code(&path("leaderz")), two.code(&path("leaderz"))), (200, 503), "{name}");
        let status = body(&one.send_request(&path("status")).1);
        assert_eq!((&status["election"], &status["role"]), (&name.as_str().into(), &"leader".into()));
        assert_eq!(status["voter"].as_array().unwrap().len(), 3);
        let term = status["term"].as_u64().unwrap();
        assert_eq!(one.code(&format!("/verify?term={term}&election={name}&forMs=100")), 200);
        assert_eq!(two.code(&format!("/verify?term={term}&election={name}")), 503);
    }

    for (path, code) in [
        ("/leaderz", 400),
        ("/leaderz?election=shard-0&election=shard-1", 400),
        ("/leaderz?election=shard-6", 404),
        ("/verify?term=7", 400),
        ("/readyz?role=any", 200),
        ("/readyz?role=leader", 200),
        ("/readyz?role=standby", 503),
        ("/readyz?election=shard-6", 404),
        ("/livez", 200),
    ] {
        assert_eq!(one.code(path), code, "{path}");
    }

    eventually("it knows all leaders", || one.metric("quorate_set_leaderless") < 1.0);
    let (_, metrics) = one.send_request("/metrics");
    for line in [
        r#"quorate_set_size{election="several"} 6"#.to_owned(),
        r#"quorate_set_led{election="several"} 3"#.to_owned(),
        r#"quorate_set_leaderless{election="several"} 0"#.to_owned(),
        format!(r#"quorate_is_leader{{election="{}"}} 1"#, led_elections(&one)[0]),
    ] {
        assert!(metrics.lines().any(|found| found == line), "{line} is missing in\n{metrics}");
    }
    eventually("a renewal is counted", || one.metric("quorate_renewals_total{result=\"extended\"}") > 0.0);

    for agent in [one, two] {
        assert_eq!(agent.terminate().0, Some(0));
    }
}

#[test]
#[ignore = "tier 2"]
fn voter_outage_is_logged_once_per_set() {
    // Any other voter that timed out would be logged, too.
    const TTL: Duration = Duration::from_secs(10);
    let voters = Voters::warmed_up(3, TTL);
    let launch = Launch::new("one", voters.urls(), TTL).election(SHARDS);
    let agent = launch.environment("QUORATE_TIMING_VOTER_TIMEOUT", "2s").start();
    eventually("it leads all", || led_elections(&agent).len() == 6);
    voters.stop(0..1);
    let timeouts = r#"quorate_voter_errors_total{voter="a",kind="timeout"}"#;
    eventually("each has noticed", || agent.metric(timeouts) >= 12.0);
    voters.resume(0..1);
    for number in 0..6 {
        eventually("each has noticed that it is back", || {
            let status = body(&agent.send_request(&format!("/status?election=shard-{number}")).1);
            status["voter"][0]["reachable"] == true && status["voter"][0]["error"].is_null()
        });
    }
    let log = agent.terminate().1;
    let errors: Vec<_> = log.lines().filter(|line| line.contains("voter error")).collect();
    assert_eq!(errors.len(), 1, "{errors:#?}");
    for message in ["voter answers again", "a quorum of voters answers"] {
        assert_eq!(log_lines(&log, message).len(), 1, "{message}");
    }
}

#[test]
fn election_file_with_one_unicode_name_is_set() {
    let voters = Voters::warmed_up(3, TTL);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "Заказ 7&x=1\n").unwrap();
    let launch = Launch::new("one", voters.urls(), TTL).without("--election=orders");
    let agent = launch.flag("--election-file", file.path().to_str().unwrap()).start();
    let path = "/leaderz?election=%D0%97%D0%B0%D0%BA%D0%B0%D0%B7+7%26x%3D1";
    eventually("it leads", || agent.code(path) == 200);
    assert_eq!(agent.code("/leaderz"), 400);
    std::fs::write(file.path(), "another\n").unwrap();
    eventually("the file is read again", || agent.code("/leaderz?election=another") == 200);
    eventually("the other has ended", || agent.code(path) == 404);
}

#[test]
fn watch_and_status_file_cover_whole_set() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("status");
    let launch = Launch::new("one", voters.urls(), TTL).election(SHARDS);
    let agent = launch.flag("--status-file", path.to_str().unwrap()).start();
    eventually("it leads all", || led_elections(&agent).len() == 6);

    let mut all = events(&agent, "/watch?forMs=0");
    let mut third = events(&agent, "/watch?election=shard-3&forMs=0");
    let mut first: Vec<_> = all.by_ref().take(6).collect();
    first.sort();
    let expected: Vec<_> = (0..6).map(|number| ("elected".to_owned(), format!("shard-{number}"))).collect();
    assert_eq!(first, expected);
    assert_eq!(third.next().unwrap(), expected[3]);

    let shown = || {
        let status: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        let elections = status["elections"].as_array().unwrap().clone();
        elections
            .into_iter()
            .filter(|one| one["role"] == "leader" && one["bootDeadlineNs"].is_u64())
            .map(|one| one["election"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    eventually("the file says so", || shown().len() == 6);

    for name in ["shard-2", "shard-3"] {
        agent.resign(&["--election", name]);
        assert!(all.any(|event| event == ("released".to_owned(), name.to_owned())));
    }
    let mut heard = third.inspect(|(_, name)| assert_eq!(name, "shard-3"));
    assert!(heard.any(|(event, _)| event == "released"));
    eventually("it has it again", || shown().len() == 6);

    assert_eq!(agent.terminate().0, Some(0));
    assert!(!path.exists());
}

#[test]
#[ignore = "tier 2"]
fn set_rebalances_after_partial_or_full_resign() {
    const RESIGN_DURATION: Duration = Duration::from_secs(6);
    let voters = Voters::warmed_up(3, TTL);
    let [one, two] = pair(&voters);

    let moved = led_elections(&one)[0].clone();
    let reported = one.resign(&["--election", &moved]);
    assert!(reported.contains("is released") && reported.contains("two leads 1 of them"), "{reported}");
    // The voters show a leader before it has their responses.
    eventually("it knows", || two.code(&format!("/leaderz?election={moved}")) == 200);
    let is_even = || [&one, &two].map(|agent| led_elections(agent).len()) == [3, 3];
    eventually("it is even again", is_even);

    let some = &led_elections(&one)[..2];
    let reported = one.resign(&["--election", &some[0], "--election", &some[1]]);
    assert!(
        reported.contains("2 elections are released") && reported.contains("two leads 2 of them"),
        "{reported}"
    );
    eventually("it is even again", is_even);

    let requested_at = boot_time();
    let reported = one.resign(&["--for", "6s", "-o", "json"]);
    let reported: Value = serde_json::from_str(&reported).unwrap();
    let elections = reported["elections"].as_array().unwrap();
    assert!(
        elections.len() == 3 && elections.iter().all(|one| one["leader"]["identity"] == "two"),
        "{reported}"
    );
    eventually("it knows", || led_elections(&two).len() == 6);
    assert!(since(requested_at) < RESIGN_DURATION, "{:?}", since(requested_at));
    while since(requested_at) < RESIGN_DURATION {
        assert_eq!(led_elections(&one), [""; 0]);
        assert_eq!(led_elections(&two).len(), 6, "nobody may lead one in between");
        std::thread::sleep(Duration::from_millis(50));
    }
    eventually("it has its share again", || led_elections(&one).len() == 3);
}

#[test]
fn set_above_series_limit_has_no_per_election_metrics() {
    let voters = Voters::warmed_up(3, TTL);
    let launch = Launch::new("one", voters.urls(), TTL).election(SHARDS);
    let agent = launch.environment("QUORATE_METRICS_OWN_SERIES", "5").start();
    eventually("it leads all", || agent.metric(r#"quorate_set_led{election="several"}"#) >= 6.0);
    assert!(!agent.send_request("/metrics").1.contains("shard-"));
}

/// The second to join has the larger weight: without it, nothing would give it more than half.
#[test]
#[ignore = "tier 2"]
fn set_distribution_follows_weight_and_balance_settings() {
    let voters = Voters::warmed_up(3, TTL);
    let join = |identity: &str, variable: &str, value: &str| {
        let launch = Launch::new(identity, voters.urls(), TTL).election(SHARDS);
        launch.environment(variable, value).start()
    };
    let light = join("light", "QUORATE_WEIGHT", "1");
    eventually("the first leads all", || led_elections(&light).len() == 6);
    let heavy = join("heavy", "QUORATE_WEIGHT", "2");
    eventually("they lead by weight", || [&light, &heavy].map(|agent| led_elections(agent).len()) == [2, 4]);
    for agent in [light, heavy] {
        assert_eq!(agent.terminate().0, Some(0));
    }

    let first = join("first", "QUORATE_BALANCE", "none");
    eventually("the first leads all", || led_elections(&first).len() == 6);
    let second = join("second", "QUORATE_BALANCE", "none");
    // For long enough to hand something over.
    std::thread::sleep(TTL * 2);
    assert_eq!([&first, &second].map(|agent| led_elections(agent).len()), [6, 0]);
    assert_eq!(first.terminate().0, Some(0));
    eventually("the second leads all", || led_elections(&second).len() == 6);
}

#[test]
#[ignore = "tier 2"]
fn status_and_wait_report_set_leaders_and_leaderless_elections() {
    let voters = Voters::warmed_up(3, TTL);
    let (code, reported) = quorate("wait", &voters, &["--election", SHARDS, "--timeout=0"]);
    assert!(code == Some(75) && reported.contains("6 of 6 elections have no leader"), "{reported}");

    let agents = pair(&voters);
    let (code, reported) = quorate("wait", &voters, &["--election", SHARDS]);
    assert_eq!((code, reported.as_str()), (Some(0), "6 elections have a leader\n"));

    let more = ["--election", SHARDS, "--election", "shard-9"];
    let (code, reported) = quorate("status", &voters, &more);
    for part in ["7, 1 without a leader", "3 of 3 can vote", "one (", "two (", "shard-9"] {
        assert!(code == Some(0) && reported.contains(part), "{part} is missing in\n{reported}");
    }

    let (_, reported) = quorate("status", &voters, &[&more[..], &["-o", "json"]].concat());
    let reported: Value = serde_json::from_str(&reported).unwrap();
    assert_eq!(reported["withoutLeader"], serde_json::json!(["shard-9"]));
    let led_by = |place: usize| &reported["leaders"][place];
    assert_eq!((&led_by(0)["identity"], &led_by(1)["identity"]), (&"one".into(), &"two".into()));
    assert_eq!(led_by(0)["elections"], serde_json::json!(led_elections(&agents[0])));
    assert_eq!(reported["elections"][0]["state"], "leading");

    let (code, reported) = quorate("check", &voters, &more);
    assert!(code == Some(0) && reported.contains("7 elections are configured"), "{reported}");
    let (code, reported) = quorate("wait", &voters, &["--election", SHARDS, "--self"]);
    assert!(code == Some(64) && reported.contains("name one by --election"), "{reported}");
}

/// No candidate is notified of the pause: each finds it at its own next poll.
#[test]
#[ignore = "tier 2"]
fn pause_all_causes_no_takeovers_in_set() {
    let voters = Voters::warmed_up(3, TTL);
    let one = candidate("one", &voters);
    std::thread::sleep(TTL / 2);
    let agents = [one, candidate("two", &voters)];
    eventually("each leads three", || agents.iter().all(|agent| led_elections(agent).len() == 3));
    for agent in &agents {
        eventually("its elections are logged", || {
            let elected = log_lines(&agent.log(), "elected");
            led_elections(agent).iter().all(|name| elected.iter().any(|line| line["election"] == **name))
        });
    }

    let begun_us = i64::try_from(clock::now().wall_us).unwrap();
    let (code, reported) = quorate("pause", &voters, &["--election", SHARDS, "--all", "--for=1h"]);
    assert_eq!(code, Some(0), "{reported}");

    for agent in &agents {
        eventually("each election is shown as paused", || {
            let status = agent.status();
            status["elections"].as_array().unwrap().iter().all(|one| one["phase"] == "paused")
        });
    }
    eventually("who waits is told why", || {
        let reported = quorate("wait", &voters, &["--election", SHARDS, "--timeout=0"]).1;
        reported.contains("6 of 6 elections have no leader; paused: 6")
    });

    for agent in agents {
        let elected = log_lines(&agent.terminate().1, "elected");
        assert!(elected.len() >= 3 && elected.iter().all(|line| logged_us(line) < begun_us), "{elected:?}");
    }
}

#[test]
fn single_election_options_are_rejected_for_sets() {
    let voters = Voters::new(1);
    let launch = |option: &str, value: &str| {
        let launch = Launch::new("one", voters.urls(), TTL).flag("--allow-single-voter", "true");
        launch.flag(option, value).election(SHARDS).assert_refused(64)
    };
    assert!(launch("--watchdog", "exit").contains("leave it out, or use `exec`"));
    assert!(launch("--election", "shard-{3..0}").contains("must be ascending"));
}

/// A candidate that reads its names from a file with this text.
fn with_file(voters: &Voters, text: &str) -> (Agent, tempfile::NamedTempFile) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    let launch = Launch::new("one", voters.urls(), TTL).without("--election=orders");
    (launch.flag("--election-file", file.path().to_str().unwrap()).start(), file)
}

#[test]
fn comment_only_file_removes_all_elections_but_empty_file_is_ignored() {
    let voters = Voters::warmed_up(3, TTL);
    let (agent, file) = with_file(&voters, "# no tenant yet\n");
    let status = || quorate("status", &voters, &["--election-file", file.path().to_str().unwrap()]);
    let (code, text) = status();
    assert!(code == Some(0) && text.contains("0, 0 without a leader"), "{text}");
    std::fs::write(file.path(), "orders\n").unwrap();
    eventually("it leads", || led_elections(&agent) == ["orders"]);
    std::fs::write(file.path(), "").unwrap();
    eventually("it warns", || agent.log().contains("names a file that is empty"));
    assert_eq!(led_elections(&agent), ["orders"]);
    std::fs::write(file.path(), "# orders\n").unwrap();
    eventually("it has left", || agent.code("/leaderz?election=orders") == 404);
    assert_eq!(agent.terminate().0, Some(0));
    voters.stop(0..2);
    assert_eq!(status().0, Some(69));
}

#[test]
#[ignore = "tier 2"]
fn watch_reports_hundreds_of_added_elections() {
    let voters = Voters::warmed_up(3, TTL);
    let (agent, file) = with_file(&voters, "first\n");
    let mut all = events(&agent, "/watch?forMs=0");
    assert_eq!(all.next().unwrap().1, "first");
    std::fs::write(file.path(), "first\nadded-{1..300}\n").unwrap();
    let mut elected = std::collections::BTreeSet::new();
    while elected.len() < 300 {
        let Some((event, name)) = all.next() else { panic!("cut off after {} names", elected.len()) };
        if event == "elected" && name != "first" {
            elected.insert(name);
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn global_commands_need_no_election_name() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || agent.holds(3));

    let succeeds = |command: &str, more: &[&str]| {
        let (code, text) = quorate(command, &voters, more);
        assert_eq!(code, Some(0), "{command}: {text}");
        text
    };

    eventually("the history has it", || succeeds("history", &["--all"]).contains("orders"));
    assert!(succeeds("history", &[]).contains("orders"));
    assert_eq!(quorate("history", &voters, &[""]).0, Some(64), "an empty name is a mistake");
    assert!(succeeds("history", &["--election=orders", "--election=other"]).contains("orders"));
    assert!(!succeeds("history", &["shard-{0..1}"]).contains("orders"));
    assert!(succeeds("switchover", &["orders", "--to=one"]).contains("one leads already"));

    assert!(succeeds("check", &[]).starts_with("voters"));
    let check: Value = serde_json::from_str(&succeeds("check", &["-o", "json"])).unwrap();
    assert_eq!((&check["election"], &check["votersAnswering"]), (&Value::Null, &3.into()));
    assert_eq!(quorate("reset", &voters, &["--yes"]).0, Some(1), "a candidate runs");

    succeeds("pause", &["--all", "--for=1h"]);
    assert!(!agent.leads());
    succeeds("resume", &["--all"]);
    eventually("it leads again", || agent.leads());

    for (command, more) in [("status", &["--watch"][..]), ("pause", &["--for=1h"]), ("resume", &[])] {
        let (code, text) = quorate(command, &voters, more);
        assert!(code == Some(64) && text.contains("election must be given"), "{command}: {text}");
    }

    assert_eq!(agent.terminate().0, Some(0));
    eventually("it is reset", || {
        quorate_with(["--ttl=4s", "800ms"], "reset", &voters, &["--yes"]).0 == Some(0)
    });
    assert!(voters.servers.iter().all(|server| server.command(&["KEYS", "*"]).unwrap().is_empty()));
}

/// The most elections, with the longest names.
fn largest_set() -> String {
    format!("--election={}{{0000..9999}}", "я".repeat(98))
}

#[test]
#[ignore = "tier 3"]
fn status_of_largest_set_skips_hung_voter() {
    let voters = Voters::warmed_up(3, TTL);
    voters.stop(0..1);
    let begun = boot_time();
    let mut status = process::quorate(&["status", "--ttl=30s", &largest_set()], voters.urls());
    let output = status.env("QUORATE_TIMING_VOTER_TIMEOUT", "3s").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && text.contains("10000, 10000 without a leader"), "{text}");
    assert!(since(begun) < Duration::from_secs(90), "a timeout for each of 50 batches takes 150 s");
}

#[test]
#[ignore = "tier 3"]
fn reset_removes_records_of_largest_set() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new(&"i".repeat(253), voters.urls(), TTL).start();
    eventually("it leads", || agent.holds(3));
    agent.crash();
    let copy = "local record = redis.call('HGET', KEYS[1], '=orders') \
                for n = 0, 9999 do redis.call('HSET', KEYS[1], string.format('=%s%04d', ARGV[1], n), record) end \
                return 1";
    for server in &voters.servers {
        server.command(&["EVAL", copy, "1", "quorate:memory", &"я".repeat(98)]).unwrap();
    }
    let (code, text) = quorate_with(["--ttl=20s", "4s"], "reset", &voters, &["--yes", &largest_set()]);
    assert_eq!(code, Some(0), "{text}");
    assert!(
        voters.servers.iter().all(|server| server.command(&["EXISTS", "quorate:memory"]).unwrap() == "0")
    );
}

#[test]
fn status_and_check_show_one_voter_as_reduced_safety() {
    let voters = Voters::warmed_up(1, TTL);
    for (command, more) in [
        ("status", "--all"),
        ("status", "orders"),
        ("status", "shard-{0..1}"),
        ("check", "--election=orders"),
    ] {
        let (_, text) = quorate(command, &voters, &[more]);
        assert!(text.contains("reduced: there is one voter") && !text.contains("safest"), "{text}");
    }
}
