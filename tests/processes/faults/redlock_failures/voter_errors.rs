//! Every error with which a server may respond instead of voting: logged once, counted, and the other voters
//! carry on.

use std::io::Write;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::candidate::{
    Agent, Launch, VOTER_NAMES, Voters, boot_time, eventually, log_lines, since,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::{Version, serve_fixed_response, start};

/// The shortest TTL that allows the tests' longest voter timeout. New voters take this long to join.
const TTL: Duration = Duration::from_secs(5);
/// How long the log is watched for a flood.
const LOG_WATCH_DURATION: Duration = Duration::from_secs(3);
/// A voter whose error comes and goes, or keeps changing its kind, is logged no more often than this.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Of nine voters the first five stay healthy.
const HEALTHY_VOTERS: usize = 5;

/// A candidate over five healthy voters and four others, and when it was started.
fn start_leader(healthy: &Voters, others: [String; 4]) -> (Agent, Duration) {
    let urls: Vec<_> =
        healthy.urls().into_iter().chain(VOTER_NAMES[HEALTHY_VOTERS..].iter().copied().zip(others)).collect();
    let started = boot_time();
    let leader = Launch::new("leader", urls, TTL).start();
    eventually("a leader", || leader.leads());
    (leader, started)
}

/// Asserts that the voters from `f` on fail with `errors`, each counted and logged once, and that the leader
/// is unaffected.
fn assert_logged_once_and_counted(leader: &Agent, started: Duration, term: Option<u64>, errors: [&str; 4]) {
    for (voter, kind) in VOTER_NAMES[HEALTHY_VOTERS..].iter().zip(errors) {
        let series = format!("quorate_voter_errors_total{{voter=\"{voter}\",kind=\"{kind}\"}}");
        eventually(&series, || leader.metric(&series) >= 1.0);
    }
    std::thread::sleep(LOG_WATCH_DURATION);
    leader.assert_still_leads(term);
    let log = leader.log();
    let reported = log_lines(&log, "voter error");
    // One, unless this took so long that another one may follow.
    let max = 1 + since(started).as_secs() / MIN_LOG_INTERVAL.as_secs();
    for voter in VOTER_NAMES {
        let is_healthy = VOTER_NAMES[..HEALTHY_VOTERS].contains(&voter);
        // On a busy machine a voter that is well can be late, too.
        let line_count = reported
            .iter()
            .filter(|line| line["voter"] == voter && !(is_healthy && line["kind"] == "timeout"))
            .count();
        let allowed = if is_healthy { 0..=0 } else { 1..=max };
        assert!(allowed.contains(&(line_count as u64)), "{line_count} lines about {voter}:\n{log}");
    }
    assert!(log_lines(&log, "lost").is_empty());
}

/// A server that takes seconds to load its data, and answers all the while.
fn slow_to_load() -> quorate_local_redis::ServerOptions {
    let options = Version::Redis70.options().line("key-load-delay 100").line("rdbcompression no");
    options.line("loading-process-events-interval-bytes 65536")
}

fn url(server: &LocalServer) -> String {
    server.url()
}

/// No library tells these apart; rslock and redlock-py fold them into "not acquired".
#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn noperm_busy_oom_and_loading_errors_are_logged_once() {
    let healthy = Voters::new(HEALTHY_VOTERS);
    let rights = Version::Redis70.start();
    let time = start(Version::Redis70.options().line("lua-time-limit 20"));
    // Newer servers vote although they are full.
    let memory = Version::Redis62.start();
    let mut data = start(slow_to_load());
    data.command(&["DEBUG", "POPULATE", "30000", "key", "1024"]).unwrap();

    let (leader, started) = start_leader(&healthy, [url(&rights), url(&time), url(&memory), url(&data)]);
    eventually("all nine held", || leader.holds(9));
    let term = leader.term();

    rights.command(&["ACL", "SETUSER", "default", "-evalsha"]).unwrap();
    memory.command(&["CONFIG", "SET", "maxmemory", "1"]).unwrap();
    let mut somebody = UnixStream::connect(time.socket()).unwrap();
    somebody.write_all(b"EVAL \"while true do end\" 0\r\n").unwrap();
    data.restart(RestartData::Saved).unwrap();
    assert_logged_once_and_counted(&leader, started, term, ["noperm", "busy", "oom", "loading"]);

    rights.command(&["ACL", "SETUSER", "default", "+evalsha"]).unwrap();
    memory.command(&["CONFIG", "SET", "maxmemory", "0"]).unwrap();
    time.command(&["SCRIPT", "KILL"]).unwrap();
    eventually("all that are well again are held again", || {
        let status = leader.status();
        (0..8).all(|voter| status["voter"][voter]["holdsUs"] == true)
    });
    assert_eq!(leader.term(), term);
    eventually("recoveries are told", || log_lines(&leader.log(), "voter answers again").len() >= 3);
}

#[test]
#[ignore = "tier 2"]
fn protocol_tls_dns_and_auth_errors_are_logged_once() {
    let healthy = Voters::new(HEALTHY_VOTERS);
    let plain = Version::Redis70.start();
    let moved = Version::Redis70.start();
    let locked = Version::Redis70.start();
    let address = Forwarder::to(moved.port());
    let encrypted = plain.url().replace("redis://", "rediss://");
    let nowhere = "redis://no-such-host.invalid:6379".to_owned();

    let (leader, started) = start_leader(&healthy, [address.url(), encrypted, nowhere, url(&locked)]);
    eventually("all that can be are held", || leader.holds(7));
    let term = leader.term();

    address.redirect(serve_fixed_response(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec(), false));
    locked.command(&["CONFIG", "SET", "requirepass", "x"]).unwrap();
    for kind in ["normal", "pubsub"] {
        locked.commands(&[&["AUTH", "x"], &["CLIENT", "KILL", "TYPE", kind]]).unwrap();
    }
    let scheme = leader.metric("quorate_voter_errors_total{voter=\"g\",kind=\"tls\"}") > 0.0;
    assert_logged_once_and_counted(
        &leader,
        started,
        term,
        ["garbage", if scheme { "tls" } else { "timeout" }, "dns", "noauth"],
    );

    address.redirect(moved.port());
    eventually("what is back is held again", || leader.status()["voter"][HEALTHY_VOTERS]["holdsUs"] == true);
    assert_eq!(leader.term(), term);
}

#[test]
#[ignore = "tier 2"]
fn misconf_readonly_cluster_and_wrongpass_errors_are_logged_once() {
    let healthy = Voters::new(HEALTHY_VOTERS);
    let directory = tempfile::tempdir().unwrap();
    let dir = format!("dir {}", directory.path().display());
    let unsaved = start(Version::Redis70.options().line(dir).line("save 3600 1000"));
    let demoted = Version::Redis70.start();
    let primary = Version::Redis70.start();
    let cluster = Version::Redis70.start_cluster_node();
    let locked = start(Version::Redis70.options().line("requirepass right"));
    let wrong = locked.url().replace("redis://", "redis://:wrong@");
    let (leader, started) = start_leader(&healthy, [url(&unsaved), url(&demoted), url(&cluster), wrong]);
    eventually("all that can be are held", || leader.holds(7));
    let term = leader.term();
    directory.close().unwrap();
    unsaved.command(&["BGSAVE"]).unwrap();
    demoted.replicate(Some(&primary)).unwrap();
    assert_logged_once_and_counted(&leader, started, term, ["misconf", "readonly", "cluster", "wrongpass"]);
    unsaved.command(&["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]).unwrap();
    demoted.replicate(None).unwrap();
    eventually("what is well again is held again", || leader.holds(7));
    assert_eq!(leader.term(), term);
}
