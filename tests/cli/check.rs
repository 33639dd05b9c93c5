//! `quorate check`, through the real binary, over real servers: what is wrong, why it matters, what to do.

mod address;
mod certificates;
mod commands;
mod groups;

use std::process::Command;
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData, ServerOptions};
use quorate_testkit::candidate::{Launch, VOTER_NAMES, Voters, eventually};
use quorate_testkit::mock::{Mock, default_redis_reply};
use quorate_testkit::process::quorate;
use quorate_testkit::{ACL_RULES, MINIMAL_ACL_RULES, Version, back_up, start};
use serde_json::Value;

const TTL: Duration = Duration::from_secs(10);
const MEMORY: &str = "quorate:memory";
const LEASE: &str = "quorate:{orders}:lease";

fn command(urls: &[String], more: &[&str]) -> Command {
    let mut command = quorate(&["check", "--election=orders"], VOTER_NAMES.iter().zip(urls));
    // The longest timeout that the timing allows: the machine may be busy.
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").args(more);
    command
}

fn check_text(urls: &[String], more: &[&str]) -> (String, Option<i32>) {
    let output = command(urls, more).output().unwrap();
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    (String::from_utf8(output.stdout).unwrap(), output.status.code())
}

fn json(urls: &[String], more: &[&str]) -> (Value, Option<i32>) {
    let (text, code) = check_text(urls, &[&["-o", "json"], more].concat());
    (serde_json::from_str(&text).unwrap(), code)
}

fn check_single_voter(url: &str, more: &[&str]) -> (Value, Option<i32>) {
    json(&[url.to_owned()], &[&["--allow-single-voter"], more].concat())
}

/// Returns the severity and the text of the first finding for this voter and topic.
fn find_finding(report: &Value, voter: Option<&str>, topic: &str) -> (String, String) {
    let findings = report["findings"].as_array().unwrap();
    let is_match = |finding: &&Value| finding["topic"] == topic && finding["voter"].as_str() == voter;
    let finding =
        findings.iter().find(is_match).unwrap_or_else(|| panic!("no {topic} of {voter:?} in {report:#}"));
    for said in ["what", "why", "remedy"] {
        assert!(finding[said].as_str().unwrap().len() > 10, "{finding}");
    }
    let text = |name: &str| finding[name].as_str().unwrap().to_owned();
    (text("severity"), text("what") + " | " + &text("remedy"))
}

fn assert_finding(report: &Value, voter: &str, topic: &str, severity: &str, words: &str) {
    let (grade, said) = find_finding(report, Some(voter), topic);
    assert!(grade == severity && said.contains(words), "{voter} {topic}: {grade}, {said}");
}

/// One server of each version, each under a different address of this machine.
struct ThreeVoters {
    servers: Vec<LocalServer>,
    urls: Vec<String>,
}

impl ThreeVoters {
    fn with(options: impl Fn(Version) -> ServerOptions) -> Self {
        let versions = [Version::Redis62, Version::Redis70, Version::Valkey81];
        let servers: Vec<_> = versions.into_iter().map(|version| start(options(version))).collect();
        let mut urls: Vec<_> = servers.iter().map(LocalServer::url).collect();
        urls[1] = urls[1].replace("127.0.0.1", "localhost");
        urls[2] = format!("unix://{}", servers[2].socket().display());
        Self { servers, urls }
    }

    fn new() -> Self {
        Self::with(Version::options)
    }

    /// The servers' write counts and contents.
    fn write_snapshot(&self) -> Vec<String> {
        let of = |server: &LocalServer| {
            let info = server.command(&["INFO", "persistence"]).unwrap();
            let changes = info.lines().find(|line| line.starts_with("rdb_changes_since_last_save"));
            let record = server.command(&["DUMP", MEMORY]).unwrap();
            format!("{} {} {record}", changes.unwrap(), server.command(&["DBSIZE"]).unwrap())
        };
        self.servers.iter().map(of).collect()
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn strict_check_passes_on_new_voters_without_writing() {
    let fixture = ThreeVoters::with(|version| {
        version.options().line(format!("user quorate on >secret {MINIMAL_ACL_RULES}"))
    });
    let mut urls = fixture.urls.clone();
    urls[0] = urls[0].replace("://", "://quorate:secret@");
    urls[1] = urls[1].replace("://", "://quorate:secret@");
    let before = fixture.write_snapshot();

    let (text, code) = check_text(&urls, &["--strict"]);
    for part in [
        "3 of 3 answer, quorum 2",
        "empty",
        "safety    safest mode",
        "Redis 6.2.",
        &format!("Redis {}", Version::Redis70.number()),
        "Valkey 8.1.",
        // What is so of all is told once.
        "note     a, b, c: no data for this key prefix",
        // The documented rights of the last version are enough.
        "note     a, b: the user lacks +hdel or +hscan",
        "note     a, b: the user lacks +scan",
        "no failure, no warning",
    ] {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
    assert_eq!((code, text.contains('\x1b')), (Some(0), false), "{text}");
    assert_eq!(fixture.write_snapshot(), before);
}

#[test]
fn check_shows_leader_without_disrupting_election() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = Launch::new("leader", voters.urls(), TTL).environment("QUORATE_CLUSTER", "eu").start();
    eventually("all three held", || leader.holds(3));
    let urls: Vec<_> = voters.urls().into_iter().map(|(_, url)| url).collect();

    let (report, code) = json(&urls, &[]);
    assert_eq!((&report["state"], code), (&"leading".into(), Some(0)), "{report:#}");
    assert_eq!(
        (&report["leader"]["identity"], &report["leader"]["cluster"]),
        (&"leader".into(), &"eu".into())
    );
    assert_eq!(report["seen"][0]["voters"], serde_json::json!(["a", "b", "c"]));
    let a = &report["voter"][0];
    assert_eq!(
        (&a["electorate"], &a["state"], &a["listening"]),
        (&"1 a,b,c".into(), &"member".into(), &1.into())
    );
    for number in ["roundTripMs", "connectMs", "clockOffsetMs"] {
        assert!(a[number].is_number(), "{a}");
    }

    // Three names of one machine.
    assert_eq!(find_finding(&report, None, "domain").0, "warning");
    assert_eq!(check_text(&urls, &["--strict"]).1, Some(1), "warnings count");
    let (text, _) = check_text(&urls, &[]);
    assert!(text.contains("seen      leader (eu, ") && text.contains("at a, b, c"), "{text}");

    // A candidate of another ttl would be inert.
    let (report, code) = json(&urls, &["--ttl", "30s"]);
    assert_eq!((find_finding(&report, None, "ttl").0.as_str(), code), ("failure", Some(1)));
    assert_eq!((leader.leads(), leader.terminate().0), (true, Some(0)));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn misconfiguration_is_reported_per_voter_with_remedy() {
    let fixture = ThreeVoters::new();
    let [one, two, three] = fixture.servers.as_slice() else { panic!("three servers") };
    one.command(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).unwrap();
    one.command(&["SET", LEASE, "redlock"]).unwrap();
    two.command(&["CONFIG", "SET", "maxmemory-policy", "volatile-ttl"]).unwrap();
    two.command(&["SET", LEASE, "redlock", "PX", "600000"]).unwrap();
    three.command(&["HSET", MEMORY, ":format", "2", ":voters", "1 a,b,d", ":voter", "c"]).unwrap();
    let (report, code) = json(&fixture.urls, &[]);
    assert_finding(&report, "a", "eviction", "failure", "allkeys-lru");
    assert_finding(&report, "a", "standing", "note", "no data");
    assert_finding(&report, "b", "eviction", "warning", "volatile-ttl");
    assert_finding(&report, "c", "electorate", "failure", "1 a,b,d");
    assert_finding(&report, "c", "electorate", "failure", "a `keyPrefix` of their own");
    assert_finding(&report, "c", "electorate", "failure", "quorate reset");
    assert_eq!((find_finding(&report, None, "quorum").0.as_str(), code), ("warning", Some(1)));

    three.command(&["HSET", MEMORY, ":format", "3"]).unwrap();
    let (report, _) = json(&fixture.urls, &[]);
    assert_finding(&report, "c", "electorate", "failure", "format there: 3, here: 2");
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_finds_other_voter_list_under_prefix() {
    let fixture = ThreeVoters::new();
    let record = |election: &str, voters: &str| {
        let key = format!("quorate:{{{election}}}:record");
        let fields = ["HSET", &key, "format", "1", "electorate", voters, "voter", "a", "standing", "member"];
        fixture.servers[0].command(&fields).unwrap();
    };

    record("same", "1 a,b,c");
    assert!(
        json(&fixture.urls, &[]).0["findings"]
            .as_array()
            .unwrap()
            .iter()
            .all(|one| one["topic"] != "electorate")
    );
    (1..=7).for_each(|number| record(&format!("stock-{number}"), "1 a,x,y"));
    let listed = "1 a,x,y, that nobody holds: stock-1, stock-2, stock-3, stock-4, stock-5 and 2 more";

    // Records stay for ever, so one that nobody holds is not a failure: without a lease key, with another
    // client's, or released.
    let lease = |election: &str, value: &str| {
        let key = format!("quorate:{{{election}}}:lease");
        fixture.servers[0].command(&["SET", &key, value, "PX", "600000"]).unwrap();
    };
    let ballot = "quorate:1:00000000000000000000000000000001";
    lease("stock-1", "redlock");
    lease("stock-2", ballot);
    fixture.servers[0].command(&["HSET", "quorate:{stock-2}:record", "released", "1"]).unwrap();
    let (report, code) = json(&fixture.urls, &[]);
    assert_finding(&report, "a", "electorate", "note", listed);
    assert_eq!(code, Some(0), "{report:#}");

    (3..=7).for_each(|number| lease(&format!("stock-{number}"), ballot));
    record("stock-8", "1 a,x,y");
    lease("stock-8", ballot);
    let (report, code) = json(&fixture.urls, &[]);
    let held = "have other voters, 1 a,x,y: stock-3, stock-4, stock-5, stock-6, stock-7 and 1 more";
    assert_finding(&report, "a", "electorate", "failure", held);
    let remedy = "stop all candidates of one list, give them a `keyPrefix` of their own";
    assert_finding(&report, "a", "electorate", "failure", remedy);
    let findings = report["findings"].as_array().unwrap();
    let is_rest = |one: &Value| {
        one["severity"] == "note" && one["what"].as_str().unwrap().ends_with(": stock-1, stock-2")
    };
    assert!(findings.iter().any(is_rest), "{report:#}");
    assert_eq!(code, Some(1));
}

#[test]
fn check_finds_foreign_locks_and_data_loss() {
    let mut voters = Voters::warmed_up(3, TTL);
    let urls: Vec<_> = voters.urls().into_iter().map(|(_, url)| url).collect();
    voters.servers[0].command(&["SET", LEASE, "redlock"]).unwrap();
    voters.servers[1].command(&["SET", LEASE, "redlock", "PX", "600000"]).unwrap();
    voters.servers[2].command(&["HSET", MEMORY, ":waited", "0"]).unwrap();
    let (report, code) = json(&urls, &[]);
    assert_finding(&report, "a", "foreignKey", "failure", "has no TTL");
    assert_finding(&report, "b", "foreignKey", "warning", "ms more");
    assert_finding(&report, "c", "standing", "warning", "lost its data");
    assert_eq!(code, Some(1));
    voters.servers[2].restart(RestartData::Empty).unwrap();
    // Others have data, so it is not new as at a first start.
    assert_finding(
        &json(&urls, &[]).0,
        "c",
        "standing",
        "warning",
        "no data for this key prefix, which other voters have",
    );
}

#[test]
#[ignore = "tier 2"]
fn voter_data_age_is_checked_against_configured_ttl() {
    let voters = Voters::warmed_up(3, TTL);
    let urls: Vec<_> = voters.urls().into_iter().map(|(_, url)| url).collect();
    let standing = |fields: &[&str], ttl: &str| {
        voters.servers[2].command(&[&["HSET", MEMORY], fields].concat()).unwrap();
        let (report, _) = json(&urls, &["--ttl", ttl]);
        let mut findings = report["findings"].as_array().unwrap().iter();
        findings.find(|one| one["topic"] == "standing").map_or_default(Value::to_string)
    };
    let says = |finding: String, words: [&str; 2]| {
        assert!(words.iter().all(|word| finding.contains(word)), "no {words:?} in {finding:?}");
    };
    // Marks prove the age. A long ttl that came after the floor concerns no lost data.
    assert_eq!(standing(&[":waited", "0", ":age", "21000", ":told", "600000"], "10s"), "");
    says(standing(&[":age", "21000"], "30s"), ["\"warning\"", "for longer than the TTL"]);
    // As after a reset that could not read the other voters: at most twice the configured ttl counts.
    assert_eq!(standing(&[":lost", "600000"], "10s"), "");
    says(standing(&[":age", "19000"], "10s"), ["\"warning\"", "only for the current leader"]);
    says(standing(&[":unused", "60000"], "10s"), ["\"warning\"", "locks can use it"]);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_finds_format_1_records_without_scan_permission() {
    let fixture = ThreeVoters::with(|version| {
        version.options().line(format!("user quorate on >secret {MINIMAL_ACL_RULES}"))
    });
    let mut urls = fixture.urls.clone();
    urls[0] = urls[0].replace("://", "://quorate:secret@");

    let lead = |server: &LocalServer, election: &str| {
        let record = format!("quorate:{{{election}}}:record");
        let lease = format!("quorate:{{{election}}}:lease");
        server.command(&["HSET", &record, "format", "1", "electorate", "1 a,b,c", "released", "0"]).unwrap();
        server.command(&["SET", &lease, "quorate:00000000000000000000000000000001", "PX", "600000"]).unwrap();
    };
    lead(&fixture.servers[0], "orders");
    lead(&fixture.servers[1], "billing");

    let (report, _) = json(&urls, &[]);
    assert_finding(
        &report,
        "a",
        "format",
        "note",
        "records of format 1 are left of orders | start a candidate",
    );
    assert_finding(&report, "b", "format", "note", "left of billing");
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_finds_duplicate_servers_and_replicas() {
    let fixture = ThreeVoters::new();
    let mut urls = fixture.urls.clone();
    urls[2] = format!("unix://{}?db=1", fixture.servers[0].socket().display());
    let (report, code) = json(&urls, &[]);
    assert_finding(&report, "a", "distinct", "failure", "same server as c");
    assert_finding(&report, "c", "distinct", "failure", "same server as a");
    assert_eq!(code, Some(1), "where nobody has voted yet, two of them still answer");

    fixture.servers[1].replicate(Some(&fixture.servers[0])).unwrap();
    let linked =
        || fixture.servers[1].command(&["INFO", "replication"]).unwrap().contains("master_link_status:up");
    eventually("the replica has its history", linked);
    let (report, _) = json(&fixture.urls, &[]);
    assert_finding(&report, "b", "role", "failure", "a replica of 127.0.0.1");
    assert_finding(&report, "b", "distinct", "failure", "the same replication history as a");
    assert_finding(
        &report,
        "a",
        "role",
        "warning",
        "1 replica attached, and no witnesses (Sentinels or cluster nodes) confirm the primary \
         | under Sentinel write redis+sentinel://",
    );
}

/// The server ends its backlog some time after the last replica, and a backup is one.
#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_finds_expiring_replication_backlog() {
    let fixture = ThreeVoters::with(|version| version.options().line("repl-backlog-ttl 1"));
    let (report, _) = json(&fixture.urls, &[]);
    assert_finding(&report, "b", "role", "note", "repl-backlog-ttl is 1 s | CONFIG SET repl-backlog-ttl 0");
    assert_finding(
        &report,
        "c",
        "role",
        "note",
        "only the first backup or replica after a start of the server counts as a loss",
    );
    fixture.servers.iter().for_each(back_up);
    let has_ended = |server: &LocalServer| {
        server.command(&["INFO", "replication"]).unwrap().contains("repl_backlog_active:0")
    };
    eventually("the backlogs have ended", || fixture.servers.iter().all(has_ended));
    let (report, code) = json(&fixture.urls, &["--strict"]);
    assert_finding(&report, "a", "role", "warning", "has ended after a backup");
    assert_finding(&report, "b", "role", "warning", "has had a backup or a replica");
    assert_eq!(code, Some(1));
}

#[test]
fn check_names_unsupported_server_products() {
    let dragonfly =
        Mock::new(|_, words| default_redis_reply(words, &[("dragonfly_version", "df-v1.31.0")], ""));
    let error = "-ERR This Redis command is not allowed from script script: 5a, on @user_script:15.\r\n";
    let enterprise =
        Mock::new(|_, words| default_redis_reply(words, &[], "").or_else(|| Some(error.to_owned())));
    let (report, code) = json(&[dragonfly.url(), enterprise.url(), Version::Redis70.start().url()], &[]);
    assert_finding(&report, "a", "version", "failure", "Dragonfly df-v1.31.0");
    assert_finding(
        &report,
        "b",
        "version",
        "failure",
        "as Redis Enterprise, Redis Cloud and Azure Managed Redis do",
    );
    assert_eq!(code, Some(69));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_reports_access_errors_and_exits_69_without_quorum() {
    let mut fixture = ThreeVoters::new();
    let rights = ACL_RULES.replace("+hset ", "").replace("+subscribe ", "");
    fixture.servers[0].command(&["CONFIG", "SET", "requirepass", "tops3cret"]).unwrap();
    fixture.servers[1]
        .command(
            &[&["ACL", "SETUSER", "modest", "on", ">modest"][..], &rights.split(' ').collect::<Vec<_>>()]
                .concat(),
        )
        .unwrap();
    let mut urls = fixture.urls.clone();
    urls[0] = urls[0].replace("://", "://:wr0ngone@");
    urls[1] = urls[1].replace("://", "://modest:modest@");

    let (report, code) = json(&urls, &[]);
    assert_finding(&report, "a", "connection", "failure", "WRONGPASS");
    assert!(!report.to_string().contains("cannot be reached"), "it answers: {report:#}");
    assert_finding(&report, "b", "rights", "failure", "lacks +hset | ACL SETUSER modest +hset;");
    assert_finding(&report, "b", "hints", "warning", "do not arrive");
    assert_finding(&report, "b", "hints", "warning", "ACL SETUSER modest &quorate:* +subscribe");
    assert_eq!(code, Some(1));
    assert!(!report.to_string().contains("wr0ngone") && !report.to_string().contains("tops3cret"));

    // The scripts go on without it.
    fixture.servers[1].command(&["ACL", "SETUSER", "modest", "+hset", "+subscribe", "-publish"]).unwrap();
    let (report, _) = json(&urls, &[]);
    assert_finding(&report, "b", "hints", "warning", "lacks +publish | ACL SETUSER modest +publish;");
    assert_eq!(report["failures"], 1, "that of a: {report:#}");

    fixture.servers[2].kill();
    let (report, code) = json(&urls, &[]);
    assert_finding(&report, "c", "connection", "failure", "nothing listens");
    assert_eq!((find_finding(&report, None, "quorum").0.as_str(), code), ("failure", Some(69)));
}

#[test]
fn check_names_the_address_at_which_nothing_listens() {
    let mut voters = Voters::new(3);
    voters.servers.iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let [a, b, c] = [0, 1, 2].map(|index| format!("127.0.0.1:{}", voters.servers[index].port()));
    let urls = [
        format!("redis://ann:tops3cret@{a}"),
        format!("redis+sentinel://:tops3cret@{b}/main"),
        format!("redis://{c}"),
    ];

    let (report, _) = json(&urls, &[]);
    for (voter, address) in [("a", format!("redis://{a}")), ("b", format!("redis+sentinel://{b}/main"))] {
        assert_finding(
            &report,
            voter,
            "connection",
            "failure",
            &format!("nothing listens at the address {address}"),
        );
    }
    assert!(!report.to_string().contains("tops3cret"), "{report:#}");
}

#[test]
fn check_finds_voter_slower_than_timeout() {
    let voters = Voters::warmed_up(3, TTL);
    let mut urls: Vec<_> = voters.urls().into_iter().map(|(_, url)| url).collect();
    let slow =
        quorate_testkit::forwarder::Forwarder::slow(voters.servers[1].port(), Duration::from_millis(60));
    urls[1] = slow.url();
    let mut command = command(&urls, &["-o", "json"]);
    let output = command.env("QUORATE_TIMING_VOTER_TIMEOUT", "100ms").output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_finding(&report, "b", "roundTrip", "failure", "timing.voterTimeout is 100ms");
    assert_finding(&report, "b", "connection", "warning", "connecting takes");
    assert!(report["voter"][1]["roundTripMs"].as_f64().unwrap() >= 120.0, "{report:#}");
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn check_finds_server_out_of_memory() {
    let full = start(Version::Redis62.options().line("maxmemory 1"));
    let others = [Version::Redis70.start(), Version::Valkey81.start()];
    let urls = [full.url(), others[0].url(), others[1].url()];
    let (report, code) = json(&urls, &[]);
    assert_finding(&report, "a", "writes", "failure", "OOM");
    assert_finding(&report, "a", "memory", "warning", "90 %");
    assert_eq!(code, Some(1));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn summary_counts_merged_findings_once() {
    let fixture = ThreeVoters::with(|version| {
        version.options().line(format!("user quorate on >secret {MINIMAL_ACL_RULES}"))
    });
    for server in &fixture.servers[..2] {
        server.command(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).unwrap();
    }
    let mut urls = fixture.urls.clone();
    urls[0] = urls[0].replace("://", "://quorate:secret@");
    let (text, code) = check_text(&urls, &[]);
    assert_eq!((text.matches("\nfailure ").count(), code), (1, Some(1)), "{text}");
    assert!(text.contains("failure  a, b: maxmemory-policy is allkeys-lru\n"), "{text}");
    assert!(text.ends_with("\n1 failure, no warning\n"), "{text}");
    assert!(text.contains("do:  ACL SETUSER quorate +hdel +hscan\n"), "{text}");
    assert_eq!(json(&urls, &[]).0["failures"], 2, "programs are told of each voter");
}

#[test]
fn swapped_urls_are_distinguished_from_other_voter_list() {
    let voters = Voters::warmed_up(3, TTL);
    let urls = [1, 0, 2].map(|server| voters.servers[server].url());
    let (report, _) = json(&urls, &[]);
    let (severity, said) = find_finding(&report, Some("a"), "electorate");
    assert!(
        severity == "failure" && said.contains("Crossed addresses") && !said.contains("keyPrefix"),
        "{said}"
    );
}

#[test]
fn check_and_status_report_long_ttl() {
    let server = start(Version::Redis70.options());
    let urls = [server.url()];
    let launch = Launch::new("slow", [("a", server.url())], Duration::from_mins(5));
    let _slow = launch.election("export").flag("--allow-single-voter", "true").start();
    eventually("the voter knows the ttl", || {
        quorate_testkit::candidate::memory_field(&server, ":told") == "300000"
    });
    let (severity, text) = find_finding(&check_single_voter(&urls[0], &[]).0, None, "ttl");
    assert!(severity == "note" && text.contains("a TTL of 5m | give long TTLs a keyPrefix"), "{text}");
    for (words, is_named) in
        [("--election=orders", true), ("--all", true), ("--election=orders --ttl=3m", false)]
    {
        let mut status = quorate(&["status", "--allow-single-voter"], VOTER_NAMES.iter().zip(&urls));
        let output =
            status.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").args(words.split(' ')).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains("is the only voter"), "{words}: {text}");
        assert_eq!(text.contains("has used a TTL of 5m"), is_named, "{words}: {text}");
    }
}
