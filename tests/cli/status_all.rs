//! `quorate status --all`, through the real binary, with real servers and candidates.

use std::time::Duration;

use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::quorate;
use quorate_testkit::{ACL_RULES, Cluster, MINIMAL_ACL_RULES, Version, start};
use serde_json::{Value, json};

const TTL: Duration = Duration::from_secs(20);
const ODD_ELECTION: &str = "a/b 100%7B *[é]\"";
const ODD_LOCK: &str = "a/{b} 100%7B *[é]\"";
/// Stores what a leader stores, for the names `ARGV[1]1` to `ARGV[1]ARGV[2]`; with `ARGV[3]`, also its note.
const SEED_LEASES_SCRIPT: &str = r#"
    for number = 1, tonumber(ARGV[2]) do
      local name, ballot = ARGV[1] .. number, string.format('%032x', number)
      local who = '{"identity":"host-' .. number .. '"}'
      redis.call('HSET', 'quorate:memory', '=' .. name, '1 0 7 600000 quorate:' .. ballot .. ' ' .. who)
      redis.call('SET', 'quorate:{' .. name .. '}:lease', 'quorate2:' .. ballot, 'PX', 600000)
      if ARGV[3] then
        redis.call('SET', 'quorate:{' .. name .. '}:notes:candidates', cjson.encode({{'01', who, 9e12}}))
      end
    end"#;

/// Voters, and the URLs by which commands reach them.
struct ListingFixture {
    voters: Voters,
    urls: Vec<(&'static str, String)>,
}

impl ListingFixture {
    fn with_rights(rights: &str) -> Self {
        let server = |_| start(Version::Redis70.options().line(format!("user quorate on >secret {rights}")));
        let voters = Voters { servers: (0..3).map(server).collect() };
        voters.warm_up(TTL);
        let login = |(name, url): (_, String)| (name, url.replace("://", "://quorate:secret@"));
        Self { urls: voters.urls().into_iter().map(login).collect(), voters }
    }

    fn new() -> Self {
        Self::with_rights(&format!("{ACL_RULES} +scan"))
    }

    fn candidate(&self, identity: &str, election: &str) -> Agent {
        Launch::new(identity, self.urls.clone(), TTL).election(election).start()
    }

    fn output(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = quorate(arguments, self.urls.clone()).arg("--ttl=20s").output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// The JSON, once it is as wanted. On a busy machine a voter may miss a timeout.
    fn wait_for_listing(&self, what: &str, is_expected: impl Fn(&Value) -> bool) -> Value {
        let mut listing = Value::Null;
        eventually(what, || {
            let (code, text) = self.output(&["status", "--all", "-o", "json"]);
            listing = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{text}"));
            code == Some(0) && is_expected(&listing)
        });
        listing
    }

    /// Waits until the elections are exactly these: name, state and number of candidates.
    fn wait_for_elections(&self, expected: &Value) -> Value {
        let row = |one: &Value| json!([one["election"], one["state"], one["candidateCount"]]);
        self.wait_for_listing(&format!("the list is {expected}"), |listing| {
            listing["elections"].as_array().unwrap().iter().map(row).collect::<Value>() == *expected
        })
    }

    /// Waits for a line of the table that has all of these.
    fn wait_for_row(&self, parts: &[&str]) {
        eventually(&format!("a line has {parts:?}"), || {
            let (_, table) = self.output(&["status", "--all"]);
            table.lines().any(|line| parts.iter().all(|part| line.contains(part)))
        });
    }

    fn succeeds(&self, arguments: &[&str]) {
        eventually(&format!("{arguments:?} succeeds"), || self.output(arguments).0 == Some(0));
    }
}

fn seed_leases(server: &LocalServer, arguments: &[&str]) {
    server.command(&[&["EVAL", SEED_LEASES_SCRIPT, "0"], arguments].concat()).unwrap();
}

#[test]
#[ignore = "tier 2"]
fn documented_rights_suffice_to_list_elections_sets_and_locks() {
    let fixture = ListingFixture::with_rights(ACL_RULES);
    fixture.wait_for_row(&["none with the key prefix quorate"]);

    let worker = |identity| Launch::exec(identity, fixture.urls.clone(), TTL, &[], &["sleep", "600"]).start();
    let _workers = [worker("worker-1"), worker("worker-2")];
    let odd = fixture.candidate("odd", ODD_ELECTION);
    let _set = fixture.candidate("member", "shard-{0..1}");
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("agent.sock");
    // It has the name of the set's process, and its lock is not of that set.
    let _agent =
        Launch::agent("member", fixture.urls.clone(), TTL).flag("--socket", socket.to_str().unwrap()).start();
    let _lock = Client::Socket(socket).take(&json!({"name": ODD_LOCK, "waitMs": 5000}));

    let others =
        [json!(["orders", "leading", 2]), json!(["shard-0", "leading", 1]), json!(["shard-1", "leading", 1])];
    let all = [&[json!([ODD_ELECTION, "leading", 1])], &others[..]].concat();
    let listing = fixture.wait_for_elections(&all.into());
    let orders = &listing["elections"][1];
    assert_eq!(orders["candidates"][1]["identity"], "worker-2");
    assert_eq!(listing["elections"][2]["set"], listing["sets"][0]["id"]);
    assert_eq!(listing["sets"][0]["complete"], true);
    assert_eq!(listing["locks"].as_array().unwrap().len(), 1);
    assert_eq!(listing["locks"][0]["election"], ODD_LOCK);
    assert!(listing["notes"].to_string().contains("+scan"), "{listing}");

    let leader = orders["leader"]["identity"].as_str().unwrap();
    fixture.wait_for_row(&["orders", leader, orders["since"].as_str().unwrap(), " ready ", " 2 "]);
    fixture.wait_for_row(&["shard-1", "member", "1 (set)"]);
    fixture.wait_for_row(&[ODD_LOCK, "member"]);

    odd.terminate();
    fixture.wait_for_elections(&others.to_vec().into());

    // Released names have no records. The history has them.
    fixture.succeeds(&["pause", "--all", "--for=1h", "--reason=upgrade"]);
    let listing = fixture.wait_for_elections(&json!([
        ["orders", "vacant", 2],
        ["shard-0", "vacant", 1],
        ["shard-1", "vacant", 1]
    ]));
    assert_eq!(listing["pause"]["reason"], "upgrade");
    fixture.wait_for_row(&["orders", "(none)", "upgrade"]);
}

#[test]
fn never_led_elections_are_found_by_pause_or_candidates() {
    let fixture = ListingFixture::new();
    fixture.succeeds(&["pause", "--election=reports", "--for=1h", "--allow-unused"]);
    fixture.succeeds(&["pause", "--all", "--for=1h", "--allow-unused"]);
    let _single = fixture.candidate("single", "50% done");
    let _set = fixture.candidate("member", "shard-{0..1}");
    fixture.wait_for_elections(&json!([["50% done", "vacant", 1], ["reports", "vacant", 0]]));
    fixture.wait_for_row(&["the set of member may have elections that are not listed"]);
    fixture
        .wait_for_listing("no right is missing", |listing| !listing["notes"].to_string().contains("+scan"));
}

#[test]
fn stale_or_dead_minority_neither_hides_nor_adds_elections() {
    let fixture = ListingFixture::new();
    let [a, b, c] = &fixture.voters.servers[..] else { panic!("three voters") };
    for server in [a, b, c] {
        seed_leases(server, &["all-", "1", "note"]);
    }
    for server in [b, c] {
        seed_leases(server, &["late-", "1", "note"]);
    }
    seed_leases(a, &["stale-", "1"]);
    let listing = fixture.wait_for_elections(&json!([["all-1", "leading", 1], ["late-1", "leading", 1]]));
    assert_eq!(listing["locks"], json!([]));

    fixture.voters.stop(2..3);
    let listing = fixture.wait_for_elections(&json!([["all-1", "leading", 1], ["late-1", "unclear", 1]]));
    assert!(listing["notes"][0].as_str().unwrap().starts_with("c: "), "{listing}");

    fixture.voters.stop(1..2);
    let (code, table) = fixture.output(&["status", "--all"]);
    assert!(code == Some(69) && table.contains("unknown: too few voters"), "{table}");
}

#[test]
#[ignore = "tier 2"]
fn large_listing_needs_few_requests_and_no_keys_command() {
    let fixture = ListingFixture::new();
    for server in &fixture.voters.servers {
        server.command(&["EVAL", "for key = 1, 5000 do redis.call('SET', key, '') end", "0"]).unwrap();
        seed_leases(server, &["election-", "1200", "note"]);
        seed_leases(server, &["lock-", "30"]);
    }
    let mut calls = 0;
    let first = &fixture.voters.servers[0];
    eventually("all are listed", || {
        first.command(&["CONFIG", "RESETSTAT"]).unwrap();
        let (_, table) = fixture.output(&["status", "--all"]);
        let statistics = first.command(&["INFO", "commandstats"]).unwrap();
        assert!(!statistics.contains("cmdstat_keys"), "{statistics}");
        let count =
            statistics.split_once("cmdstat_evalsha:calls=").and_then(|(_, rest)| rest.split_once(','));
        calls = count.map_or(0, |(count, _)| count.parse().unwrap());
        table.contains("1200, 0 without a leader") && table.contains("and 10 more; -o json names all")
    });
    assert!(calls < 300, "{calls} scripts");
}

#[test]
fn missing_hscan_permission_is_reported() {
    let (code, table) = ListingFixture::with_rights(MINIMAL_ACL_RULES).output(&["status", "--all"]);
    assert!(code == Some(69) && table.contains("give the user +hscan"), "{table}");
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn listing_finds_candidates_in_redis_cluster() {
    let cluster = Cluster::new(Version::Valkey81);
    let fixture = ListingFixture { voters: Voters::new(0), urls: vec![("a", cluster.url())] };
    fixture.succeeds(&["pause", "--all", "--for=1h", "--allow-single-voter", "--allow-unused"]);
    let _candidate =
        Launch::new("one", fixture.urls.clone(), TTL).flag("--allow-single-voter", "true").start();
    eventually("it is listed", || {
        fixture.output(&["status", "--all", "--allow-single-voter"]).1.contains("orders")
    });
}
