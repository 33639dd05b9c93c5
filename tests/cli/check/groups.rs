//! Voters under Sentinel, and clusters: `check`, `status` and `reset`.

use quorate_testkit::candidate::{Launch, VOTER_NAMES, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::process::quorate;
use quorate_testkit::{ACL_RULES, Cluster, Sentinels, Version};
use serde_json::Value;

use super::{assert_finding, check_single_voter, find_finding, json};

/// What is found about the witnesses, as `severity: what | remedy`.
fn witness_findings(report: &Value) -> String {
    let findings =
        report["findings"].as_array().unwrap().iter().filter(|finding| finding["topic"] == "witnesses");
    let line =
        |one: &Value| format!("{}: {} | {}\n", one["severity"], one["what"], one["remedy"]).replace('"', "");
    findings.map(line).collect()
}

fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

/// The URL in a remedy.
fn suggested_url(text: &str, scheme: &str) -> String {
    let url = text.split_whitespace().find(|word| word.starts_with(scheme));
    url.unwrap_or_else(|| panic!("no {scheme} in {text}")).trim_end_matches('.').to_owned()
}

/// What another command prints, and its exit code.
fn run(words: &[&str], url: &str, timeout: &str) -> (String, Option<i32>) {
    let mut command = quorate(
        &[words, &["--election=orders", "--allow-single-voter"]].concat(),
        VOTER_NAMES.iter().zip([url]),
    );
    let output = command.env("QUORATE_TIMING_VOTER_TIMEOUT", timeout).output().unwrap();
    (String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(), output.status.code())
}

#[test]
#[ignore = "tier 2"]
fn check_lists_sentinels_and_finds_list_problems() {
    let mut group = Sentinels::new(Version::Redis70);
    let knows_all = |one: &quorate_local_redis::LocalServer| {
        one.command(&["INFO", "sentinel"]).unwrap().contains("sentinels=3")
    };
    eventually("the Sentinels know each other", || group.sentinels.iter().all(knows_all));
    let [one, two, three] = [0, 1, 2].map(|index| format!("127.0.0.1:{}", group.sentinels[index].port()));
    let primary = format!("127.0.0.1:{}", group.servers[0].port());
    let check =
        |hosts: &[&str]| check_single_voter(&format!("redis+sentinel://{}/main", hosts.join(",")), &[]);

    let url = suggested_url(
        &find_finding(&check_single_voter(&group.sentinels[0].url(), &[]).0, Some("a"), "cluster").1,
        "redis+sentinel://",
    );
    let (report, code) = check_single_voter(&url, &[]);
    assert_eq!((witness_findings(&report).as_str(), code), ("", Some(0)), "{url}");
    assert!(!report.to_string().contains("no witnesses"), "{report:#}");
    assert_eq!(report["groups"][0]["primary"], primary);
    assert_eq!(report["groups"][0]["members"].as_array().unwrap().len(), 3);

    assert_contains(
        &witness_findings(&check(&[&one, &two]).0),
        "warning: the url names 2 of the 3 Sentinels",
    );
    let alias = Forwarder::to(group.sentinels[0].port());
    let alias = format!("127.0.0.1:{}", alias.port());
    assert_contains(
        &witness_findings(&check(&[&one, &two, &alias]).0),
        &format!("{one} and {alias} are the same Sentinel"),
    );
    let (report, _) = json(&[group.url(), group.servers[0].url(), Version::Redis70.start().url()], &[]);
    assert_finding(&report, "a", "distinct", "failure", "the same server as b");

    // The third is told to watch another server.
    let stranger = Version::Redis70.start();
    group.sentinels[2].command(&["SENTINEL", "REMOVE", "main"]).unwrap();
    group.sentinels[2]
        .command(&["SENTINEL", "MONITOR", "main", "127.0.0.1", &stranger.port().to_string(), "2"])
        .unwrap();
    let (report, code) = check_single_voter(&group.url(), &[]);
    assert_contains(&witness_findings(&report), &format!("warning: the Sentinel {three} disagrees"));
    assert_eq!(code, Some(0));

    let port = stranger.port().to_string();
    group.sentinels[2].command(&["SENTINEL", "MONITOR", "lone", "127.0.0.1", &port, "1"]).unwrap();
    let (report, _) = check_single_voter(&format!("redis+sentinel://{three}/lone"), &[]);
    assert_contains(&witness_findings(&report), "warning: the url names only 1 Sentinel");
    let (table, _) = run(&["status"], &group.url(), "2s");
    assert_contains(&table, &format!("names 127.0.0.1:{}", stranger.port()));
    assert_eq!(
        table.lines().filter(|row| row.contains(&primary) && row.ends_with("agrees")).count(),
        2,
        "{table}"
    );

    group.sentinels[1].kill();
    let (report, code) = check_single_voter(&group.url(), &[]);
    assert_contains(
        &witness_findings(&report),
        "failure: no majority of the Sentinels names one primary: 2 of 3 answer",
    );
    assert_contains(&witness_findings(&report), &format!("warning: the Sentinel {two}: nothing listens"));
    assert_eq!(code, Some(69));
}

#[test]
#[ignore = "tier 2"]
fn sentinels_behind_one_address_must_be_reachable() {
    let mut group = Sentinels::new(Version::Redis70);
    group.wait_for_peers();
    let service = Forwarder::to(group.sentinels[0].port());
    let url = Sentinels::url_at(service.port());
    let (report, code) = check_single_voter(&url, &[]);
    assert_eq!((witness_findings(&report).as_str(), code), ("", Some(0)), "{report:#}");
    assert_eq!(report["groups"][0]["members"].as_array().unwrap().len(), 3);

    let of_one = check_single_voter(&Sentinels::url_at(group.sentinels[0].port()), &[]).0;
    assert_contains(&witness_findings(&of_one), "warning: the url names 1 of the 3 Sentinels");
    let set_quorum =
        |quorum| group.sentinels[0].command(&["SENTINEL", "SET", "main", "quorum", quorum]).unwrap();
    set_quorum("1");
    assert_contains(
        &witness_findings(&check_single_voter(&url, &[]).0),
        "warning: the Sentinels' quorum is 1, which is not a majority of 3",
    );
    set_quorum("2");

    group.sentinels[0].command(&["ACL", "SETUSER", "only-here", "on", ">secret", "+@all"]).unwrap();
    let with_login = format!("{url}?sentinel_username=only-here&sentinel_password=secret");
    for (right, problem) in [("+@all", "cannot be reached"), ("-sentinel|sentinels", "+sentinel|sentinels")] {
        group.sentinels[0].command(&["ACL", "SETUSER", "only-here", right]).unwrap();
        // A Sentinel that has been starved of the processor vouches for nobody.
        eventually(problem, || {
            let (report, code) = check_single_voter(&with_login, &[]);
            let found = witness_findings(&report);
            code == Some(1) && found.starts_with("failure") && found.contains(problem)
        });
    }

    group.sentinels[2].kill();
    let (report, code) = check_single_voter(&url, &[]);
    assert_contains(&witness_findings(&report), "SENTINEL RESET main");
    assert_eq!(code, Some(0));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn cluster_is_checked_and_reset_as_one_voter() {
    let cluster = Cluster::new(Version::Valkey81);
    let (report, code) = check_single_voter(&cluster.nodes[1].url(), &["--key-prefix", "other"]);
    let warning = witness_findings(&report);
    assert_contains(&warning, "a forced failover during a partition may make two leaders");
    assert_eq!(code, Some(0), "{report:#}");
    let (report, code) = check_single_voter(&suggested_url(&warning, "redis+cluster://"), &[]);
    assert_eq!((witness_findings(&report).as_str(), code), ("", Some(0)), "{report:#}");
    assert_eq!(report["groups"][0]["primary"], format!("127.0.0.1:{}", cluster.nodes[0].port()));

    let (report, _) =
        json(&[cluster.nodes[1].url(), cluster.nodes[2].url(), Version::Redis70.start().url()], &[]);
    assert_finding(&report, "a", "distinct", "failure", "the same cluster as b");

    // With the rights for a standalone server, the printed commands lead to a user that works.
    let type_at_all = |line: &str| {
        for node in &cluster.nodes {
            node.command(&line.split(' ').collect::<Vec<_>>()).unwrap();
        }
    };
    type_at_all(&format!("ACL SETUSER quorate on >secret {ACL_RULES}"));
    let url = cluster.url().replace("://", "://quorate:secret@");
    for right in ["+cluster|nodes", "~{quorate}:*"] {
        let line = format!("ACL SETUSER quorate {right}");
        assert_finding(&check_single_voter(&url, &[]).0, "a", "rights", "failure", &line);
        type_at_all(&line);
    }
    assert_eq!(check_single_voter(&url, &[]).1, Some(0));

    let candidate = Launch::new("leader", [("a", &url)], std::time::Duration::from_secs(4))
        .environment("QUORATE_ALLOW_SINGLE_VOTER", "true")
        .start();
    let has_memory = || cluster.nodes[0].command(&["EXISTS", "{quorate}:memory"]).unwrap() == "1";
    eventually("a leader", || candidate.leads());
    assert_contains(&run(&["reset", "--yes", "--ttl=4s"], &cluster.url(), "900ms").0, "nothing was removed");
    assert!(candidate.terminate().0 == Some(0) && has_memory());
    let (printed, code) = run(&["reset", "--yes", "--ttl=4s"], &cluster.nodes[2].url(), "900ms");
    assert_eq!((code, has_memory()), (Some(0), false), "{printed}");
}
