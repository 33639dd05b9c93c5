//! `quorate run` as a process, over five real servers.

use std::fmt::Display;
use std::io::Write;
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::{ReservedPort, RestartData};
use quorate_testkit::candidate::{
    Agent, Launch, UNREACHABLE_VOTERS, Voters, boot_time, count, eventually, has_lease, is_held,
    leader_and_standby, log_lines, send_request, since, throughout,
};
use quorate_testkit::process::{Process, quorate};
use quorate_testkit::{ACL_RULES, Version, start};

/// Long enough for a busy machine to renew in, short enough to wait for a lease to expire.
const TTL: Duration = Duration::from_secs(2);
/// For tests that wait for neither a lapse nor a voter's timeout.
const LONG_TTL: Duration = Duration::from_secs(20);
/// For tests that watch a leader for one ttl, which it cannot lead without renewing.
const WATCHED_TTL: Duration = Duration::from_secs(5);

/// A library for `LD_PRELOAD` that slows down name resolution.
static SLOW_DNS_LIBRARY: LazyLock<PathBuf> =
    LazyLock::new(|| quorate_testkit::wall_clock::compile_preload_library("slow_names"));

fn candidate(identity: &str, voters: &Voters) -> Agent {
    Launch::new(identity, voters.urls(), TTL).start()
}

/// A candidate that polls and renews often, and tolerates a stall of seconds, its own or a voter's.
fn with_long_timeouts(
    identity: &str,
    urls: impl IntoIterator<Item = (&'static str, impl Display)>,
) -> Launch {
    Launch::new(identity, urls, LONG_TTL)
        .environment("QUORATE_TIMING_OBSERVE_INTERVAL", "200ms")
        .environment("QUORATE_TIMING_RENEW_INTERVAL", "400ms")
        .environment("QUORATE_TIMING_VOTER_TIMEOUT", "4s")
}

#[test]
fn candidate_logs_holder_and_expiry_of_crashed_leaders_lease() {
    // The second line is due in the second half of the ttl.
    const TTL: Duration = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, TTL);
    let candidate = |identity| Launch::new(identity, voters.urls(), TTL).start();
    let crashed = candidate("crashed");
    eventually("a leader", || crashed.leads());
    let term = crashed.term().unwrap();
    crashed.crash();
    let next = candidate("next");
    eventually("it tells", || !log_lines(&next.log(), "elected").is_empty());
    let log = next.log();
    for message in ["leader changed", "waiting: the leader does not renew its lease"] {
        let reported = log_lines(&log, message);
        assert_eq!(reported.len(), 1, "{log}");
        assert_eq!((&reported[0]["leader"], &reported[0]["term"]), (&"crashed".into(), &term.into()));
        let at = |field: &str| reported[0][field].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
        let left_ms = at("until").as_millisecond() - at("timestamp").as_millisecond();
        assert!((1..=5_000).contains(&left_ms), "{reported:?}");
    }
    assert_eq!(log_lines(&log, "elected")[0]["reason"], "expired");
}

#[test]
fn leader_reports_on_all_endpoints_and_releases_on_sigterm() {
    let voters = Voters::warmed_up(5, LONG_TTL);
    let agent = with_long_timeouts("one", voters.urls()).start();
    eventually("a leader", || agent.leads());

    let (_, response) = agent.send_request("/leaderz?forMs=0");
    let status = agent.status();
    let term = status["term"].as_u64().unwrap();
    assert!(response.contains(&format!("quorate-term: {term}\r\n")), "{response}");
    assert!(response.contains("quorate-leader: one\r\n"), "{response}");
    assert_eq!((&status["role"], &status["phase"]), (&"leader".into(), &"leading".into()));
    assert_eq!((&status["quorum"], &status["voters"]), (&3.into(), &5.into()));
    assert_eq!(status["leader"]["identity"], "one");
    assert!(status["validityRemainingMs"].as_u64().unwrap() <= 20_000);

    eventually("all five held", || agent.status()["votersHeld"] == 5);
    let voter = &agent.status()["voter"][0];
    assert_eq!(
        (&voter["name"], &voter["standing"], &voter["holdsUs"]),
        (&"a".into(), &"member".into(), &true.into())
    );
    assert_eq!(voter["version"], Version::Redis70.number());

    assert_eq!(agent.code("/readyz?role=any"), 200);
    assert_eq!(agent.code("/livez"), 200);
    assert_eq!(agent.code(&format!("/verify?term={term}&forMs=100")), 200);
    assert_eq!(agent.code(&format!("/verify?term={}", term - 1)), 409);
    let (_, metrics) = agent.send_request("/metrics");
    assert!(metrics.contains("quorate_is_leader{election=\"orders\"} 1"), "{metrics}");

    let (code, log) = agent.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert_eq!((count(&log, "elected"), count(&log, "released"), count(&log, "lost")), (1, 1, 0), "{log}");
    for server in &voters.servers {
        assert!(!is_held(server) && !has_lease(server));
    }
}

#[test]
fn clean_handover_is_fast_and_raises_term() {
    let voters = Voters::warmed_up(5, LONG_TTL);
    let first = with_long_timeouts("first", voters.urls()).start();
    eventually("a leader", || first.leads());
    let term = first.status()["term"].as_u64().unwrap();
    let second = with_long_timeouts("second", voters.urls()).start();
    eventually("the standby sees the leader", || second.status()["leader"]["identity"] == "first");
    eventually("the standby is ready", || second.code("/readyz?role=standby") == 200);
    let requested_at = boot_time();
    assert_eq!(first.terminate().0, Some(0));
    eventually("the next leader", || second.leads());
    assert!(since(requested_at) < LONG_TTL / 2, "{:?}", since(requested_at));
    let status = second.status();
    assert!(status["term"].as_u64().unwrap() > term);
    let elected = status["lastTransitions"].as_array().unwrap().last().unwrap().clone();
    assert_eq!((&elected["event"], &elected["reason"]), (&"elected".into(), &"released".into()));
}

#[test]
fn second_signal_exits_immediately() {
    let voters = Voters::warmed_up(5, LONG_TTL);
    let agent = with_long_timeouts("one", voters.urls()).start();
    eventually("a leader", || agent.leads());
    // With all voters stopped the release waits for its answers, long enough for the second signal.
    voters.stop(0..5);
    agent.signal(Signal::SIGTERM);
    eventually("the end has begun", || agent.code("/readyz?role=any") == 503);
    eventually("it releases", || !log_lines(&agent.log(), "releasing").is_empty());
    assert!(!agent.leads(), "it withdraws its claim before it releases");
    agent.signal(Signal::SIGINT);
    let (code, log) = agent.wait_for_exit();
    assert_eq!(code, Some(128 + 2), "{log}");
    let reported = log_lines(&log, "second signal: exiting");
    assert_eq!((reported.len(), reported[0]["signal"].as_str()), (1, Some("SIGINT")), "{log}");
}

/// `nohup` starts a process with SIGHUP ignored.
#[test]
fn sighup_stops_candidate_unless_ignored_at_start() {
    let voters = Voters::warmed_up(3, TTL);
    let under =
        |option: &'static str| Launch::new("one", voters.urls(), TTL).wrapped_in("env", &[option]).start();
    let left_alone = under("--ignore-signal=HUP");
    eventually("a leader", || left_alone.leads());
    left_alone.signal(Signal::SIGHUP);
    // Whatever SIGHUP would have begun, this would be the second signal.
    let (code, log) = left_alone.terminate();
    assert_eq!((code, count(&log, "shutting down")), (Some(0), 1), "{log}");
    assert_eq!(log_lines(&log, "shutting down")[0]["signal"], "SIGTERM");
    let attached = under("--default-signal=HUP");
    attached.signal(Signal::SIGHUP);
    assert_eq!(attached.wait_for_exit().0, Some(0));
}

/// A DNS lookup cannot be cancelled.
#[test]
fn hung_dns_lookup_does_not_block_exit() {
    let voters = Voters::warmed_up(2, TTL);
    let mut urls = voters.urls();
    urls.push(("c", "redis://silent.example:6379".to_owned()));
    let agent = Launch::new("one", urls, TTL).preload(&SLOW_DNS_LIBRARY).start();
    let error = || agent.status()["voter"][2]["error"].to_string();
    eventually("it looks the name up", || error().contains("name service"));
    assert_eq!(agent.terminate().0, Some(0));
}

/// DNS takes longer than the voter timeout, as it does after a lost packet.
#[test]
fn status_and_candidates_tolerate_slow_dns() {
    let voters = Voters::warmed_up(3, TTL);
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("127.0.0.1", "slow.example")));
    let urls: Vec<_> = urls.collect();
    let agent = Launch::new("one", urls.clone(), TTL);
    let agent = agent.preload(&SLOW_DNS_LIBRARY).start();
    eventually("a leader", || agent.leads());
    // On a busy machine a voter may also be too slow by itself.
    eventually("status names the leader", || {
        let mut status = quorate(&["status", "--ttl=2s", "--election=orders"], urls.clone());
        let output = status
            .envs(quorate_testkit::wall_clock::preload_variables(&SLOW_DNS_LIBRARY))
            .env("QUORATE_TIMING_VOTER_TIMEOUT", "400ms")
            .output()
            .unwrap();
        String::from_utf8_lossy(&output.stdout).contains("leader     one (")
    });
}

#[test]
fn initial_wait_and_voter_rejoin_are_logged() {
    let mut voters = Voters::new(3);
    let agent = candidate("one", &voters);
    eventually("it says why nobody leads yet", || count(&agent.log(), "waiting: the voters are new") == 1);
    let wait = log_lines(&agent.log(), "waiting: the voters are new")[0]["wait_ms"].as_u64().unwrap();
    assert!((1..=2_100).contains(&wait), "{wait}");
    eventually("a leader", || agent.leads());
    voters.servers[1].restart(RestartData::Empty).unwrap();
    eventually("it forgot", || count(&agent.log(), "voter lost its data") == 1);
    eventually("it has joined again", || count(&agent.log(), "voter has joined") == 1);
    let (_, log) = agent.terminate();
    assert_eq!(count(&log, "waiting: the voters are new"), 1, "{log}");

    // The voters have been there for long enough for the ttl before, and not for this one.
    let longer = Launch::new("two", voters.urls(), Duration::from_mins(2)).start();
    eventually("it says why", || count(&longer.log(), "waiting: the voters are new") == 1);
    let wait = log_lines(&longer.log(), "waiting: the voters are new")[0]["wait_ms"].as_u64().unwrap();
    assert!(wait > 100_000, "{wait}");
    assert_eq!(longer.terminate().0, Some(0));
}

#[test]
fn listener_falls_back_to_ipv4() {
    let library = quorate_testkit::wall_clock::compile_preload_library("no_ipv6");
    let voters = Voters::warmed_up(3, TTL);
    let launch = Launch::new("one", voters.urls(), TTL).listen("[::]:0");
    let agent = launch.preload(&library).start();
    assert!(agent.address.is_ipv4(), "{}", agent.address);
    eventually("it answers there", || agent.code("/readyz?role=any") == 200);
}

#[test]
fn shutdown_is_prompt_when_voters_hang() {
    const TTL: Duration = Duration::from_secs(20);
    let voters = Voters::warmed_up(5, TTL);
    let candidate = |identity: &str, voters: &Voters| Launch::new(identity, voters.urls(), TTL).start();
    let leader = candidate("leader", &voters);
    eventually("a leader", || leader.leads());
    let standby = candidate("standby", &voters);
    eventually("the standby is ready", || standby.code("/readyz?role=any") == 200);
    voters.stop(0..5);
    let requested_at = boot_time();
    assert_eq!(standby.terminate().0, Some(0));
    let (code, log) = leader.terminate();
    assert_eq!(code, Some(0));
    assert!(since(requested_at) < TTL / 2, "{:?}", since(requested_at));
    // It does not claim what no voter has heard.
    let reported = ["releasing", "released", "no voter acknowledged"].map(|message| count(&log, message));
    assert_eq!(reported, [1, 0, 1], "{log}");
}

#[test]
fn partial_release_logs_unresponsive_voters() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent =
        with_long_timeouts("one", voters.urls()).environment("QUORATE_TIMING_VOTER_TIMEOUT", "2s").start();
    eventually("all three held", || agent.holds(3));
    voters.stop(1..2);
    let (code, log) = agent.terminate();
    let reported = log_lines(&log, "released at 2 of 3 voters");
    assert_eq!((code, reported.len()), (Some(0), 1), "{log}");
    assert_eq!(reported[0]["silent"], "b");
}

/// The server refuses `PUBLISH` after the release has been written.
#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn release_succeeds_without_publish_permission() {
    let rights = ACL_RULES.replace(" &quorate:*", "");
    let user = |version: Version| version.options().line(format!("user quorate on >secret {rights}"));
    let versions = [Version::Redis62, Version::Redis70, Version::Valkey81];
    let voters = Voters { servers: versions.into_iter().map(|version| start(user(version))).collect() };
    voters.warm_up(LONG_TTL);
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("://", "://quorate:secret@")));
    let agent = with_long_timeouts("one", urls).start();
    eventually("all three held", || agent.holds(3));
    let (code, log) = agent.terminate();
    assert_eq!((code, count(&log, "released"), count(&log, "releasing")), (Some(0), 1, 1), "{log}");
    for server in &voters.servers {
        assert!(!is_held(server) && !has_lease(server));
    }
}

/// A replica writes nothing, whatever it answers.
#[test]
fn replica_does_not_count_as_acknowledging_release() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = with_long_timeouts("one", voters.urls()).start();
    eventually("all three held", || agent.holds(3));
    voters.servers[2].command(&["REPLICAOF", "127.0.0.1", "1"]).unwrap();
    let (_, log) = agent.terminate();
    assert_eq!(log_lines(&log, "released at 2 of 3 voters")[0]["silent"], "c", "{log}");
}

#[test]
fn jeopardy_and_recovery_are_logged_once() {
    // The stop grace is the time from one to the other end of jeopardy.
    let ttl = Duration::from_secs(8);
    let voters = Voters::warmed_up(3, ttl);
    let launch = Launch::new("one", voters.urls(), ttl).environment("QUORATE_TIMING_STOP_GRACE", "4s");
    let agent = launch.environment("QUORATE_TIMING_RENEW_INTERVAL", "400ms").start();
    eventually("all three held", || agent.holds(3));
    voters.stop(1..3);
    eventually("in jeopardy", || count(&agent.log(), "in jeopardy") == 1);
    assert!(!agent.leads());
    voters.resume(1..3);
    eventually("safe again", || {
        count(&agent.log(), "no longer in jeopardy: a renewal was acknowledged") == 1
    });
    assert!(agent.leads());
    assert_eq!(count(&agent.log(), "in jeopardy"), 1);
}

#[test]
fn command_line_password_logs_in_without_leaking() {
    let voters = Voters::warmed_up(3, TTL);
    for server in &voters.servers {
        server.command(&["ACL", "SETUSER", "shown", "on", ">s3cret", "~*", "&*", "+@all"]).unwrap();
    }
    let urls = voters.urls().into_iter().map(|(name, url)| (name, url.replace("://", "://shown:s3cret@")));
    let agent = Launch::new("one", urls, TTL).start();
    eventually("a leader", || agent.leads());
    let (_, log) = agent.terminate();
    assert!(!log.contains("s3cret"), "{log}");
}

/// Voting does not need the permission to subscribe, but handovers are slower without it.
#[test]
fn denied_subscription_is_logged_once_and_counted() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    voters.servers[1].command(&["ACL", "SETUSER", "default", "-subscribe"]).unwrap();
    let agent = with_long_timeouts("one", voters.urls()).start();
    eventually("a leader of all", || agent.holds(3));
    let reported =
        |agent: &Agent| log_lines(&agent.log(), "cannot subscribe to release notifications of this voter");
    eventually("it says so", || !reported(&agent).is_empty());
    assert!(agent.metric("quorate_voter_errors_total{voter=\"b\",kind=\"noperm\"}") > 0.0);
    let reported = reported(&agent);
    assert_eq!(
        (reported.len(), reported[0]["voter"].as_str(), reported[0]["kind"].as_str()),
        (1, Some("b"), Some("noperm"))
    );
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
fn quorum_loss_ends_leadership_but_keeps_readiness() {
    let voters = Voters::warmed_up(5, TTL);
    let agent = candidate("one", &voters);
    let mut term = None;
    eventually("a leader", || {
        term = agent.term();
        term.is_some()
    });

    voters.stop(0..3);
    let stopped = boot_time();
    eventually("it says no", || {
        // Before the request: a yes may be read long after it was given.
        let requested_at = since(stopped);
        let leads = agent.leads();
        assert!(!leads || requested_at < TTL, "leads for longer than any lease that it can still have");
        !leads
    });

    assert_eq!(agent.code("/readyz?role=any"), 200, "voters lost later do not make it unready");
    eventually("leadership is over", || agent.status()["role"] == "standby");
    // The role ends by the clock, and it is not alive until its election has noticed.
    agent.wait_for_log("lost");
    assert_eq!(agent.code("/livez"), 200);
    eventually("the voter is missed", || agent.status()["voter"][0]["reachable"] == false);

    voters.resume(0..3);
    eventually("a leader again", || agent.leads());

    let (_, log) = agent.terminate();
    assert_eq!(
        log_lines(&log, "lost").iter().filter(|line| line["term"].as_u64() == term).count(),
        1,
        "{log}"
    );
    assert!(count(&log, "voter error") <= 6, "one line at a change of state:\n{log}");
}

#[test]
fn missing_quorum_at_start_is_logged_after_voter_errors() {
    let voters = Voters::warmed_up(3, TTL);
    voters.stop(0..2);
    let agent = candidate("one", &voters);
    let without = "fewer than a quorum of voters answer";
    agent.wait_for_log(without);
    eventually("it is the first change", || agent.status()["lastTransitions"][0]["event"] == "no-quorum");
    voters.resume(0..2);
    eventually("a leader", || agent.leads());
    let (code, log) = agent.terminate();
    assert_eq!(code, Some(0));
    // On a busy machine the third voter may be too slow as well, and the quorum may be missed again later.
    let before =
        |message: &str| log.lines().take_while(|line| !line.contains(message)).collect::<Vec<_>>().join("\n");
    let errors = log_lines(&before(without), "voter error");
    let has_failed = |voter: &str| errors.iter().filter(|line| line["voter"] == voter).count() == 1;
    assert!(has_failed("a") && has_failed("b"), "not before each has failed or answered:\n{log}");
    assert_eq!(count(&before("a quorum of voters answers"), without), 1, "{log}");
}

#[test]
#[ignore = "tier 2"]
fn idle_connections_affect_neither_leadership_nor_probes() {
    let voters = Voters::warmed_up(5, WATCHED_TTL);
    let agent = Launch::new("one", voters.urls(), WATCHED_TTL).start();
    eventually("a leader", || agent.leads());
    let term = agent.status()["term"].clone();
    let idle: Vec<_> = (0..900).map(|_| TcpStream::connect(agent.address).unwrap()).collect();
    throughout(WATCHED_TTL, || {
        assert_eq!(agent.code("/livez"), 200);
        assert!(agent.leads());
    });
    assert_eq!(agent.status()["term"], term);
    drop(idle);
    let (code, log) = agent.terminate();
    assert_eq!((code, count(&log, "lost")), (Some(0), 0), "{log}");
}

#[test]
fn busy_port_is_rejected_at_startup() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let said = Launch::new("one", UNREACHABLE_VOTERS, TTL).listen(&address).assert_refused(1);
    assert!(said.contains(&format!("http.listen: {address}")), "{said}");
}

#[test]
fn full_log_pipe_blocks_neither_election_nor_exit() {
    let voters = Voters::warmed_up(3, WATCHED_TTL);
    let reserved = ReservedPort::new().unwrap();
    let free = reserved.address();
    let (_unread, mut full) = std::io::pipe().unwrap();
    // What a pipe holds on Linux: the next byte would block.
    full.write_all(&vec![b'x'; 65_536]).unwrap();
    let listen = format!("--listen={free}");
    let mut command = quorate(&["run", "--election=orders", "--ttl=5s", &listen], voters.urls());
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s");
    let mut child = Process(command.stderr(full).spawn().unwrap());
    let leads = || send_request(free, "/leaderz?forMs=0").is_ok_and(|(code, _)| code == 200);
    eventually("a leader that cannot log", leads);
    throughout(WATCHED_TTL, || assert!(leads()));
    child.signal(Signal::SIGTERM);
    eventually("the end", || child.try_wait().unwrap().is_some());
}

/// Anybody who may write to a voter may write the name of a leader there.
#[test]
fn control_characters_in_leader_identity_are_escaped() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [_leader, standby] = leader_and_standby(|name| with_long_timeouts(name, voters.urls()));
    for server in &voters.servers {
        // In one step: the leader renews, and the version must not go back.
        let script = "local text = redis.call('HGET', KEYS[1], '=orders') \
                      return redis.call('HSET', KEYS[1], '=orders', string.match(text, '^[^{]*') .. ARGV[1])";
        let who = r#"{"identity":"\u001b]0;owned\u0007\r\nx"}"#;
        server.command(&["EVAL", script, "1", "quorate:memory", who]).unwrap();
    }
    let shown = r"\u{1b}]0;owned\u{7}\u{d}\u{a}x";
    eventually("the forged name", || standby.sees_leader(shown));
    let (code, response) = standby.send_request("/leaderz");
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    assert_eq!((code, body), (503, format!("not leading; the leader is {shown}\n").as_str()));
    assert!(head.contains(&format!("quorate-leader: {shown}")), "{head}");
}

#[test]
fn sighup_releases_and_exits_0() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = with_long_timeouts("one", voters.urls()).start();
    eventually("a leader", || agent.leads());
    agent.signal(Signal::SIGHUP);
    let (code, log) = agent.wait_for_exit();
    assert_eq!((code, count(&log, "released")), (Some(0), 1), "{log}");
}
