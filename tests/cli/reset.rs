//! `quorate reset`, through the real binary, over real servers and candidates.

use std::fmt::Display;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_proto::{MAX_TTL, observer_wait};
use quorate_testkit::candidate::{
    Agent, Launch, VOTER_NAMES, Voters, boot_time, count, eventually, log_lines, since,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::process::quorate;
use quorate_testkit::{ACL_RULES, MINIMAL_ACL_RULES, TEST_TIMEOUT, Version};

const TTL: Duration = Duration::from_secs(1);
/// For a leader that must not lapse, and for a watch that a change will end.
const LONG_TTL: Duration = Duration::from_secs(10);
const MEMORY: &str = "quorate:memory";

/// The user may not count subscribers, so a reset can find candidates only by watching for writes.
fn voters_with_restricted_user(count: usize) -> Voters {
    let options = || Version::Redis70.options().line(format!("user quorate on >secret {MINIMAL_ACL_RULES}"));
    Voters { servers: (0..count).map(|_| quorate_testkit::start(options())).collect() }
}

fn restricted_user_urls(urls: Vec<(&'static str, String)>) -> Vec<(&'static str, String)> {
    urls.into_iter().map(|(name, url)| (name, url.replace("://", "://quorate:secret@"))).collect()
}

fn command<U: Display>(urls: &[(&'static str, U)], more: &[&str]) -> Command {
    command_for("orders", TTL, urls, more)
}

fn command_for<U: Display>(
    election: &str,
    ttl: Duration,
    urls: &[(&'static str, U)],
    more: &[&str],
) -> Command {
    let line = ["reset", "--election", election, &format!("--ttl={}s", ttl.as_secs())];
    let mut command = quorate(&line, urls.iter().map(|(name, url)| (name, url)));
    command.args(more).env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", (ttl / 5).as_millis()));
    command
}

fn reset<U: Display>(urls: &[(&'static str, U)], more: &[&str]) -> (Option<i32>, String) {
    outcome(command(urls, more))
}

/// For a reset that is to be refused. It watches for so long that no candidate is silent all that time.
fn reset_with_long_ttl(election: &str, urls: &[(&'static str, String)]) -> (Option<i32>, String) {
    outcome(command_for(election, LONG_TTL, urls, &["--yes"]))
}

/// Runs the command, and returns its exit code and all output.
fn outcome(mut command: Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap() + &String::from_utf8(output.stderr).unwrap();
    (output.status.code(), printed)
}

fn candidate<U: Display>(identity: &str, urls: &[(&'static str, U)]) -> Agent {
    Launch::new(identity, urls.iter().map(|(name, url)| (name, url)), TTL).start()
}

/// Waits until it leads and holds all three voters.
fn wait_for_term(agent: &Agent) -> u64 {
    let mut term = None;
    eventually("all three held", || {
        term = agent.term().filter(|_| agent.holds(3));
        term.is_some()
    });
    term.unwrap()
}

fn has_stored_data(server: &LocalServer) -> bool {
    server.command(&["EXISTS", MEMORY]).unwrap() == "1"
}

fn has_subscriber(server: &LocalServer) -> bool {
    server.command(&["PUBSUB", "CHANNELS"]).unwrap().contains("orders")
}

fn assert_contains_all(printed: &str, all: &[&str]) {
    for part in all {
        assert!(printed.contains(part), "no {part:?} in:\n{printed}");
    }
}

#[test]
fn reset_is_refused_while_leader_subscribes_or_renews() {
    let voters = voters_with_restricted_user(3);
    voters.warm_up(TTL);
    let leader = Launch::new("leader", voters.urls(), LONG_TTL).start();
    eventually("all three held", || leader.holds(3));
    let term = leader.term();
    let (code, printed) = reset_with_long_ttl("orders", &voters.urls());
    assert_contains_all(&printed, &["nothing was removed: one candidate listens at a"]);
    assert_eq!(code, Some(1));
    let (code, printed) = reset_with_long_ttl("orders", &restricted_user_urls(voters.urls()));
    assert_contains_all(
        &printed,
        &["cannot be seen at a, b and c", "Whether it was a candidate cannot be seen", "+hscan +scan"],
    );
    assert_eq!(code, Some(1));
    assert!(voters.servers.iter().all(has_stored_data));
    assert_eq!((leader.leads(), leader.term()), (true, term));
}

#[test]
#[ignore = "tier 2"]
fn reset_waits_until_partitioned_leader_expires() {
    const TTL: Duration = Duration::from_secs(3);
    let voters = voters_with_restricted_user(3);
    voters.warm_up(TTL);
    let links: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let leader =
        Launch::new("leader", VOTER_NAMES.into_iter().zip(links.iter().map(Forwarder::url)), TTL).start();
    eventually("all three held", || leader.holds(3));
    let sampler = LeaderSampler::watch(&[&leader]);
    links.iter().for_each(Forwarder::cut);
    let cut = boot_time();
    let mut child =
        command(&restricted_user_urls(voters.urls()), &["--yes"]).stdout(Stdio::null()).spawn().unwrap();
    eventually("somebody forgot", || !voters.servers.iter().all(has_stored_data));
    let removed_at = boot_time();
    assert_eq!(child.wait().unwrap().code(), Some(0));
    let seen = sampler.finish();
    assert!(seen.iter().any(|yes| yes.sent > cut), "it believed for a while");
    assert!(seen.iter().all(|yes| yes.sent < removed_at), "it believed when it was forgotten");
}

#[test]
#[ignore = "tier 2"]
fn reset_allows_new_voter_list_and_terms_still_grow() {
    let voters = Voters::warmed_up(3, TTL);
    let first = candidate("first", &voters.urls());
    let before = wait_for_term(&first);
    assert_eq!(first.terminate().0, Some(0));

    let another = Version::Redis70.start();
    let mut urls = voters.urls();
    urls[2] = ("d", another.url());
    let misfit = candidate("misfit", &urls);
    eventually("it says that it is inert", || count(&misfit.log(), "inert") > 0);
    eventually("it listens", || has_subscriber(&voters.servers[0]));
    assert_contains_all(&reset(&urls, &["--yes"]).1, &["one candidate listens at a"]);
    assert_eq!(misfit.terminate().0, Some(0));

    let (code, printed) = reset(&urls, &["--yes"]);
    assert_contains_all(
        &printed,
        &["voters a, b, d", "voters a, b, c at a and b, other than the configured ones", "last term"],
    );
    assert_contains_all(
        &printed,
        &["at a          nobody holds anything", "removed from a", "no lease key of Quorate"],
    );
    assert_eq!(code, Some(0), "{printed}");
    assert!(!has_stored_data(&voters.servers[0]) && !has_stored_data(&voters.servers[1]));
    assert!(has_stored_data(&voters.servers[2]), "a server that is not configured is not asked");

    let next = candidate("next", &urls);
    let term = wait_for_term(&next);
    assert!(term > before, "{term} after {before}");
    assert_eq!(another.command(&["HGET", MEMORY, ":voters"]).unwrap(), "1 a,b,d");
}

#[test]
fn reset_requires_gone_flag_when_majority_of_old_voters_is_missing() {
    let voters = Voters::warmed_up(3, TTL);
    let others = [Version::Redis70.start(), Version::Redis70.start()];
    let urls = [("a", voters.servers[0].url()), ("d", others[0].url()), ("e", others[1].url())];
    let (code, printed) = reset(&urls, &["--yes"]);
    assert_contains_all(
        &printed,
        &["belongs to the voters a, b and c", "may still hold a lease at b and c", "--gone b --gone c"],
    );
    assert_eq!((code, has_stored_data(&voters.servers[0])), (Some(1), true));
    let (code, printed) = reset(&urls, &["--yes", "--gone=a"]);
    assert_contains_all(&printed, &["--gone a: this voter still responds"]);
    assert_eq!(code, Some(1));
    assert_contains_all(&reset(&urls, &["--yes", "--gone=x"]).1, &["--gone x: no voter stores such a name"]);
    // One of the two leaves no quorum to the other.
    let (code, printed) = reset(&urls, &["--yes", "--gone=b"]);
    assert_eq!((code, has_stored_data(&voters.servers[0])), (Some(0), false), "{printed}");
}

#[test]
fn leader_of_other_election_blocks_reset() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = Launch::new("leader", voters.urls(), LONG_TTL).start();
    eventually("all three held", || leader.holds(3));
    let (code, printed) = reset_with_long_ttl("billing", &voters.urls());
    assert_contains_all(
        &printed,
        &["one candidate listens at a for releases of an election with this key prefix"],
    );
    assert_eq!(code, Some(1));
    // Where that cannot be seen, the record is.
    let rights = MINIMAL_ACL_RULES.replace("+hget", "+hget +hscan +scan");
    for server in &voters.servers {
        let user = ["ACL", "SETUSER", "quorate", "on", ">secret"];
        server.command(&[&user[..], &rights.split(' ').collect::<Vec<_>>()].concat()).unwrap();
    }
    let (code, printed) = reset_with_long_ttl("billing", &restricted_user_urls(voters.urls()));
    // A renewal may come between the reads of two voters.
    assert_contains_all(
        &printed,
        &["not released  orders", "the record of orders at ", " changes, so leader leads"],
    );
    assert_eq!((code, leader.leads()), (Some(1), true));
}

#[test]
fn reset_resumes_election_halted_by_data_loss_with_higher_term() {
    let mut voters = voters_with_restricted_user(3);
    voters.warm_up(TTL);

    let start = |identity, voters: &Voters| {
        Launch::new(identity, voters.urls(), TTL).environment("QUORATE_ON_EPOCH_RESET", "halt").start()
    };
    let first = start("first", &voters);
    let before = wait_for_term(&first);
    assert_eq!(first.terminate().0, Some(0));

    // A restart is an amnesia that leaves the term behind as a hint, so that everybody knows that one was
    // forgotten.
    voters.servers.iter_mut().for_each(|server| server.restart(RestartData::Saved).unwrap());
    let halted = start("halted", &voters);
    eventually("it halts", || count(&halted.log(), "halted") > 0);
    assert_contains_all(&halted.log(), &["run `quorate reset`"]);
    // It counts how old the memories are, and a reset would see that. These are old enough for any ttl.
    let oldest = (2 * MAX_TTL).as_millis().to_string();
    for server in &voters.servers {
        server.command(&["HSET", MEMORY, ":waited", &oldest]).unwrap();
    }

    // While it runs, it tells the others that it is there; so it is noticed, even if nobody can see it
    // listen.
    let (code, printed) = reset_with_long_ttl("orders", &restricted_user_urls(voters.urls()));
    assert_contains_all(&printed, &["nothing was removed: something was written to"]);
    assert_eq!(code, Some(1));
    assert_eq!(halted.terminate().0, Some(0));

    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(&printed, &["lost its data, has not rejoined", "removed from a, b and c"]);
    assert_eq!(code, Some(0), "{printed}");

    let next = start("next", &voters);
    let term = wait_for_term(&next);
    assert!(term > before, "{term} after {before}");
}

/// Somebody has edited the record of each voter, and the longest ttl that it knows.
#[test]
#[ignore = "tier 2"]
fn corrupt_ttl_is_reported_and_reset_promptly() {
    let voters = Voters::warmed_up(3, TTL);
    // A number that Lua carries exactly.
    let ttl = (1_u128 << 64).to_string();
    for server in &voters.servers {
        let record = format!("7 0 1000 {ttl} quorate:{} {{}}", "a".repeat(32));
        server.command(&["HSET", MEMORY, "=orders", &record, ":told", &ttl]).unwrap();
    }

    // With a long voter timeout: after a timeout in the log, the next error of that voter is logged much
    // later.
    let excluded = Launch::new("excluded", voters.urls(), TTL * 60).start();
    for name in ["a", "b", "c"] {
        let errors = format!(r#"quorate_voter_errors_total{{kind="malformed",voter="{name}"}}"#);
        eventually("it is counted", || excluded.metric(&errors) >= 1.0);
    }
    let (code, log) = excluded.terminate();
    let logged = log_lines(&log, "voter error: an answer that Quorate never writes");
    assert_eq!((code, logged.len()), (Some(0), 3), "{log}");
    for line in logged {
        assert_contains_all(
            line["message"].as_str().unwrap(),
            &["`quorate reset` removes it", "the TTL of its record is", &ttl],
        );
    }

    for command in ["status", "check"] {
        let mut command = quorate(&[command, "--election=orders"], voters.urls());
        let output = command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s").output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(
            !output.status.success()
                && printed.contains("the TTL of its record is")
                && !printed.contains("member"),
            "{printed}"
        );
    }

    let begun = boot_time();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(&printed, &["not released  orders", "removed from a, b and c"]);
    assert_eq!(code, Some(0), "{printed}");
    assert!(since(begun) < TEST_TIMEOUT, "{:?}", since(begun));

    let next = candidate("next", &voters.urls());
    eventually("it leads", || next.leads());
}

#[test]
fn reset_reports_missing_quorum_confirmation_or_data() {
    let mut voters = Voters::warmed_up(3, TTL);
    let (code, printed) = reset(&voters.urls(), &[]);
    assert_contains_all(&printed, &["there is no terminal; give --yes"]);
    assert_eq!((code, voters.servers.iter().all(has_stored_data)), (Some(2), true));

    voters.servers[0].command(&["HSET", MEMORY, ":highest", "9007199254740990"]).unwrap();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(&printed, &["9007199254740990 at a, is ahead of the voters' clocks"]);
    assert_eq!(code, Some(1));

    voters.servers[0].command(&["HSET", MEMORY, ":highest", "7", ":format", "3"]).unwrap();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(
        &printed,
        &["the data at a has format 3, and this version of Quorate knows format 2"],
    );
    assert_eq!(code, Some(1));
    voters.servers[0].command(&["HSET", MEMORY, ":format", "2"]).unwrap();

    voters.servers[2].kill();
    let begun = boot_time();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(&printed, &["removed from a and b", "not removed from c, which could not be read"]);
    assert_eq!(code, Some(1), "not everything is gone");
    assert!(since(begun) > observer_wait(TTL));

    voters.servers[2].restart(RestartData::Empty).unwrap();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(
        &printed,
        &["no voter that answers stores anything for the key prefix quorate: there is nothing to remove"],
    );
    assert_eq!(code, Some(0));

    voters.servers[2].kill();
    assert_contains_all(
        &reset(&voters.urls(), &["--yes"]).1,
        &["there is nothing to remove", "not removed from c"],
    );
    voters.servers[1].kill();
    let (code, printed) = reset(&voters.urls(), &["--yes"]);
    assert_contains_all(
        &printed,
        &["1 of 3 voters can be read, and 2 are needed", "c: nothing listens at the address"],
    );
    assert_eq!(code, Some(69));
}

#[test]
#[ignore = "tier 2"]
fn candidates_in_other_database_do_not_block_reset() {
    let options = || {
        Version::Redis70.options().line(format!("user quorate on >secret {ACL_RULES} +pubsub|numsub +scan"))
    };
    let voters = Voters { servers: (0..3).map(|_| quorate_testkit::start(options())).collect() };
    let elsewhere: Vec<_> = voters.urls().into_iter().map(|(name, url)| (name, url + "/1")).collect();
    let other = Launch::new("other", elsewhere, 10 * TTL).start();
    let has_data = |server: &LocalServer| server.command(&["INFO", "keyspace"]).unwrap().contains("db1:");
    eventually("it is known to all", || {
        voters.servers.iter().all(|server| has_subscriber(server) && has_data(server))
    });

    // The server's list of clients shows their database; a user who may not read it is told what is unknown.
    for (urls, is_unknown) in [(voters.urls(), false), (restricted_user_urls(voters.urls()), true)] {
        voters.warm_up(TTL);
        let (code, printed) = reset(&urls, &["--yes"]);
        assert_eq!((code, printed.contains("may belong to database 1")), (Some(0), is_unknown), "{printed}");
        assert!(voters.servers.iter().all(|server| !has_stored_data(server) && has_data(server)));
    }

    voters.warm_up(TTL);
    let own = candidate("own", &voters.urls());
    eventually("all three held", || own.holds(3));
    assert_contains_all(
        &reset(&voters.urls(), &["--yes"]).1,
        &["nothing was removed", "for releases of an election"],
    );
    drop(other);
}

#[test]
#[ignore = "tier 2"]
fn max_ttl_replaces_only_assumed_ttl() {
    for (stored_ttl, watched) in [(MAX_TTL, "for 2.1 s,"), (3 * TTL, "for 3.1 s,")] {
        let voters = Voters::warmed_up(3, TTL);
        voters.servers[0].command(&["HSET", MEMORY, ":told", &stored_ttl.as_millis().to_string()]).unwrap();
        let (code, printed) = reset(&voters.urls(), &["--yes", "--max-ttl=2s"]);
        assert_contains_all(&printed, &[watched]);
        assert_eq!(code, Some(0), "{printed}");
    }
}
