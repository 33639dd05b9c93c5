//! `trustServers` through the real binary, over real servers that hide `INFO`.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, eventually, is_held, memory_field};
use quorate_testkit::process::quorate;
use quorate_testkit::{ACL_RULES, Version, start};
use serde_json::Value;

const TTL: Duration = Duration::from_secs(2);
/// Nothing may wait for this ttl.
const LONG_TTL: Duration = Duration::from_mins(10);

type Urls = Vec<(&'static str, String)>;

/// One server of each version, all with the documented user. One has no `INFO`, and two deny it.
fn voters_without_info() -> (Voters, Urls) {
    let user = |rights: &str| format!("user quorate on >secret {rights}");
    let denied = user(&ACL_RULES.replace(" +info", ""));
    let servers = vec![
        start(Version::Redis62.options().line(&denied)),
        start(Version::Redis70.options().line(&denied).line("rename-command INFO \"\"")),
        start(Version::Valkey81.options().line(&denied)),
    ];
    let voters = Voters { servers };
    let log_in = |(name, url): (_, String)| (name, url.replace("://", "://quorate:secret@"));
    let urls = voters.urls().into_iter().map(log_in).collect();
    (voters, urls)
}

/// Returns the exit code, and stdout followed by stderr.
fn run_command(urls: &Urls, trust: &str, line: &[&str]) -> (Option<i32>, String) {
    // A longer ttl allows a longer timeout: the machine may be busy.
    let (ttl, timeout) = match line[0] {
        "reset" | "exec" => ("--ttl=2s", "400ms"),
        // It fails at more than twice the leader's.
        "check" => ("--ttl=4s", "800ms"),
        _ => ("--ttl=10s", "2s"),
    };
    let common = [line[0], "--election=orders", ttl, "--allow-single-voter", "--trust-servers", trust];
    let mut command = quorate(&common, urls.iter().map(|(name, url)| (name, url)));
    let output = command.args(&line[1..]).env("QUORATE_TIMING_VOTER_TIMEOUT", timeout).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn candidate(identity: &str, urls: &Urls, trust: &str, ttl: Duration) -> Agent {
    let launch = Launch::new(identity, urls.clone(), ttl).flag("--allow-single-voter", "true");
    launch.environment("QUORATE_TRUST_SERVERS", trust).start()
}

fn wait_for_term(agent: &Agent, voters: usize) -> u64 {
    let mut term = None;
    eventually("it holds all voters", || {
        term = agent.term().filter(|_| agent.holds(voters));
        term.is_some()
    });
    term.unwrap()
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn missing_info_command_error_suggests_trust_data() {
    let (voters, urls) = voters_without_info();
    let (code, printed) = run_command(&urls, "none", &["status"]);
    assert_eq!((code, printed.matches("`trustServers: data`").count()), (Some(69), 3), "{printed}");
    for line in [&["check"][..], &["reset", "--yes"]] {
        let (code, printed) = run_command(&urls, "none", line);
        assert!(code != Some(0) && printed.contains("trustServers: data"), "{line:?}: {printed}");
    }
    // With a long voter timeout: after a timeout in the log, the next error of that voter is logged much
    // later.
    let refused = candidate("refused", &urls, "none", LONG_TTL);
    eventually("the log names the mode", || refused.log().contains("`trustServers: data`"));
    assert!(voters.servers.iter().all(|server| memory_field(server, ":instance").is_empty()));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_data_supports_every_command_without_info() {
    let (voters, urls) = voters_without_info();

    let succeeds = |line: &[&str]| {
        let (code, printed) = run_command(&urls, "data", line);
        assert_eq!(code, Some(0), "{line:?}: {printed}");
        printed
    };
    succeeds(&["check"]);

    let leader = candidate("leader", &urls, "data", TTL);
    wait_for_term(&leader, 3);
    assert!(leader.log().contains(r#""trust_servers":"data""#), "{}", leader.log());
    assert!(voters.servers.iter().all(|server| memory_field(server, ":format") == "2-data"));

    for command in ["status", "check"] {
        assert!(succeeds(&[command]).contains("reduced (trustServers: data): two may lead if"), "{command}");
        let printed = succeeds(&[command, "-o", "json"]);
        let report =
            serde_json::Deserializer::from_str(&printed).into_iter::<Value>().next().unwrap().unwrap();
        assert_eq!(report["trustServers"], "data", "{command}");
    }

    eventually("the history names it", || succeeds(&["history"]).contains("leader"));
    assert_eq!(run_command(&urls, "data", &["reset", "--yes"]).0, Some(1), "a candidate runs");
    succeeds(&["pause", "--for=1h"]);
    eventually("nobody leads", || !leader.leads());
    succeeds(&["resume"]);

    assert_eq!(leader.terminate().0, Some(0));
    succeeds(&["exec", "--on-exit=exit", "--listen=127.0.0.1:0", "--", "true"]);
    succeeds(&["reset", "--yes"]);
    assert!(voters.servers.iter().all(|server| memory_field(server, ":instance").is_empty()));
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_data_waits_one_ttl_after_flush_or_restart() {
    let (mut voters, urls) = voters_without_info();
    let first = candidate("first", &urls, "data", TTL);
    let mut before = wait_for_term(&first, 3);
    first.crash();

    let instances =
        |voters: &Voters| voters.servers.iter().map(|one| memory_field(one, ":instance")).collect::<Vec<_>>();
    for restart in [Some(RestartData::Saved), Some(RestartData::Empty), None] {
        let earlier = instances(&voters);
        for server in &mut voters.servers {
            match restart {
                Some(data) => server.restart(data).unwrap(),
                None => drop(server.command(&["FLUSHALL"]).unwrap()),
            }
        }
        assert_eq!(voters.servers.iter().all(is_held), restart == Some(RestartData::Saved));

        let started = boot_time();
        let next = candidate("next", &urls, "data", TTL);
        eventually("it leads", || next.leads());
        // Also with the data: the holder's mark from this host proves nothing, because renewals may have been
        // lost.
        assert!(boot_time() > started + TTL, "{restart:?}");
        let term = wait_for_term(&next, 3);
        assert!(term > std::mem::replace(&mut before, term), "{restart:?}");
        assert_eq!(instances(&voters) == earlier, restart == Some(RestartData::Saved));
        next.crash();
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_all_elects_immediately_on_empty_servers() {
    let (mut voters, urls) = voters_without_info();
    let (code, printed) = run_command(&urls, "all", &["status"]);
    assert!(
        code == Some(0) && printed.contains("nobody holds this name") && !printed.contains("too few"),
        "{printed}"
    );

    let mut before = 0;
    for round in 0..3 {
        let leader = candidate("leader", &urls, "all", LONG_TTL);
        eventually("it leads", || leader.leads());
        let term = leader.term().unwrap();
        assert!(term > std::mem::replace(&mut before, term), "round {round}");

        let (code, printed) = run_command(&urls, "all", &["status"]);
        assert!(
            code == Some(0) && printed.contains("reduced (trustServers: all): two may lead if"),
            "{printed}"
        );
        leader.crash();
        for server in &mut voters.servers {
            match round {
                0 => drop(server.command(&["FLUSHALL"]).unwrap()),
                _ => server.restart(RestartData::Empty).unwrap(),
            }
        }
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn trust_mode_mismatch_excludes_client_until_reset() {
    let voters = Voters { servers: vec![Version::Valkey81.start()] };
    let urls = voters.urls();
    for (theirs, ours) in [("all", "none"), ("none", "data"), ("data", "all")] {
        let leader = candidate("leader", &urls, theirs, TTL);
        wait_for_term(&leader, 1);
        let instance = memory_field(&voters.servers[0], ":instance");

        let other = candidate("other", &urls, ours, TTL);
        let both = format!("written with trustServers: {theirs}, and this candidate has {ours}");
        eventually("it is inert", || other.log().contains(&both));
        assert!(other.log().contains("`quorate reset`") && !other.leads());
        for command in ["status", "check"] {
            let (code, printed) = run_command(&urls, ours, &[command]);
            let both = format!("trustServers there: {theirs}, here: {ours}");
            assert!(
                code != Some(0) && printed.contains(&both) && printed.contains("`quorate reset`"),
                "{printed}"
            );
        }
        assert_eq!(memory_field(&voters.servers[0], ":instance"), instance);

        other.crash();
        assert_eq!(leader.terminate().0, Some(0));
        let (code, printed) = run_command(&urls, ours, &["reset", "--yes"]);
        assert_eq!(code, Some(0), "{printed}");
    }
}

#[test]
fn unknown_mode_and_trust_all_with_halt_are_refused() {
    let launch = |trust| {
        Launch::new("a", quorate_testkit::candidate::UNREACHABLE_VOTERS, TTL).flag("--trust-servers", trust)
    };
    assert!(launch("Data").assert_refused(64).contains("must be one of none, data, all"));
    let printed = launch("all").environment("QUORATE_ON_EPOCH_RESET", "halt").assert_refused(64);
    assert!(printed.contains("would never halt"), "{printed}");
}
