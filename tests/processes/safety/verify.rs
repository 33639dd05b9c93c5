//! A successful `/verify` is a promise: nobody else leads for the time that it names, however the leadership
//! ends.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, boot_time, count, eventually, is_held, leader_and_standby, log_lines,
};
use quorate_testkit::process::{self, outcome, stdout_of};
use tempfile::TempDir;

/// No lease lapses on a busy machine, so each handover is one by a release.
const TTL: Duration = Duration::from_secs(20);
/// For the test that waits for a lease to expire.
const SHORT_TTL: Duration = Duration::from_secs(5);
/// Far longer than a handover without a promise.
const PROMISE_QUERY: &str = "&forMs=2500";

/// Asks for a promise, and returns when it ends on the boot clock.
pub(crate) fn promised_end(leader: &Agent, term: u64, more: &str) -> Duration {
    let mut end = None;
    eventually("a yes", || {
        let requested_at = boot_time();
        let (code, response) = leader.send_request(&format!("/verify?term={term}{more}"));
        end = (code == 200).then(|| requested_at + validity(&response));
        end.is_some()
    });
    end.unwrap()
}

fn validity(response: &str) -> Duration {
    let header = response.lines().find_map(|line| line.strip_prefix("quorate-validity-ms: "));
    Duration::from_millis(header.unwrap().parse().unwrap())
}

#[track_caller]
fn assert_happens_after(end: Duration, what: &str, condition: impl FnMut() -> bool) {
    eventually(what, condition);
    assert!(boot_time() >= end, "{what}: {:?} too early", end.saturating_sub(boot_time()));
}

#[track_caller]
pub(crate) fn assert_takes_over_by_release(standby: &Agent, end: Duration) {
    assert_happens_after(end, "the next leader", || standby.leads());
    assert_eq!(log_lines(&standby.log(), "elected")[0]["reason"], "released");
}

fn pair(voters: &Voters, ttl: Duration) -> [Agent; 2] {
    leader_and_standby(|identity| Launch::new(identity, voters.urls(), ttl))
}

fn command(words: &[&str], voters: &Voters) -> std::process::Command {
    let mut command = process::quorate(&[words, &["--election=orders", "--ttl=20s"]].concat(), voters.urls());
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    command
}

#[test]
fn verify_endpoint_promises_to_keep_lease_only_on_success() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, standby] = pair(&voters, TTL);
    let term = leader.term().unwrap();

    let send_request = |agent: &Agent, more: &str| {
        let mut answer = (0, String::new());
        eventually("the voters answer", || {
            answer = agent.send_request(&format!("/verify?{more}"));
            answer.0 != 503
        });
        answer
    };

    assert_eq!(send_request(&leader, &format!("term={}", term - 1)).0, 409);
    for wrong in ["", "-1", "1.5", "2s"] {
        let (code, response) = send_request(&leader, &format!("term={term}&forMs={wrong}"));
        assert!(code == 400 && response.contains("give whole milliseconds"), "{response}");
    }
    assert_eq!(validity(&send_request(&leader, &format!("term={term}&forMs=0")).1), Duration::ZERO);
    let (_, log) = leader.terminate();
    assert_eq!((count(&log, "keeping the lease"), count(&log, "released")), (0, 1), "{log}");

    eventually("the next leader", || standby.leads());
    let term = standby.term().unwrap();
    let promised = |more: &str| validity(&send_request(&standby, &format!("term={term}{more}")).1);
    assert_eq!(promised("&forMs=700"), Duration::from_millis(700));
    // It ends when `exec` would kill its command.
    assert!((TTL / 2..TTL * 19 / 20).contains(&promised("")));
    standby.crash();
}

#[test]
#[ignore = "tier 2"]
fn resign_waits_for_verify_promise_and_refuses_extension() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, standby] = pair(&voters, TTL);
    let term = leader.term().unwrap();
    let end = promised_end(&leader, term, PROMISE_QUERY);
    std::thread::scope(|scope| {
        let resigning = scope.spawn(|| (leader.resign(&[]), boot_time()));
        eventually("it gives up", || leader.status()["phase"] != "leading");
        assert_happens_after(end, "the next leader", || {
            assert_eq!(leader.code(&format!("/verify?term={term}")), 503);
            assert_eq!(leader.code("/livez"), 200);
            standby.leads()
        });
        let (said, answered) = resigning.join().unwrap();
        assert!(answered >= end, "{said}");
    });
    assert_takes_over_by_release(&standby, end);
}

#[test]
#[ignore = "tier 2"]
fn switchover_waits_for_verify_promise() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, standby] = pair(&voters, TTL);
    let switchover = |more: &[&str]| command(&[&["switchover", "--to=standby"], more].concat(), &voters);
    eventually("it may follow", || outcome(switchover(&["--dry-run"]).output().unwrap()).is_ok());
    let end = promised_end(&leader, leader.term().unwrap(), PROMISE_QUERY);
    std::thread::scope(|scope| {
        scope.spawn(|| stdout_of(&mut switchover(&[])));
        assert_takes_over_by_release(&standby, end);
    });
}

#[test]
#[ignore = "tier 2"]
fn pause_waits_for_verify_promise() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, _standby] = pair(&voters, TTL);
    let end = promised_end(&leader, leader.term().unwrap(), PROMISE_QUERY);
    std::thread::scope(|scope| {
        let pausing = scope.spawn(|| (stdout_of(&mut command(&["pause", "--for=1m"], &voters)), boot_time()));
        assert_happens_after(end, "a release", || !voters.servers.iter().all(is_held));
        let (said, answered) = pausing.join().unwrap();
        assert!(answered >= end, "{said}");
    });
}

#[test]
fn sigterm_releases_after_verify_promise() {
    let voters = Voters::warmed_up(3, TTL);
    let launch = |identity: &str| Launch::new(identity, voters.urls(), TTL);
    let [leader, standby] =
        leader_and_standby(|identity| launch(identity).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "0s"));
    let end = promised_end(&leader, leader.term().unwrap(), PROMISE_QUERY);
    leader.signal(Signal::SIGTERM);
    assert_takes_over_by_release(&standby, end);
    let (code, log) = leader.wait_for_exit();
    assert_eq!((code, count(&log, "released"), count(&log, "lost")), (Some(0), 1, 0), "{log}");
}

#[test]
fn verify_promise_survives_forced_exit_and_restart() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let launch = || Launch::new("one", voters.urls(), SHORT_TTL).start();
    let leader = launch();
    let mut term = None;
    eventually("a leader", || {
        term = leader.term();
        term.is_some()
    });
    let end = promised_end(&leader, term.unwrap(), "");
    leader.signal(Signal::SIGTERM);
    leader.signal(Signal::SIGINT);
    leader.wait_for_exit();
    let restarted = launch();
    assert_happens_after(end, "the next leader", || restarted.leads());
}

#[test]
fn verify_promise_outlasts_exec_command() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = TempDir::new().unwrap();
    let [leader, standby] = leader_and_standby(|identity| {
        let done = directory.path().join(identity);
        let work = ["sh", "-c", "until [ -e \"$0\" ]; do sleep 0.05; done", done.to_str().unwrap()];
        Launch::exec(identity, voters.urls(), TTL, &["--on-exit", "exit"], &work)
    });
    let end = promised_end(&leader, leader.term().unwrap(), PROMISE_QUERY);
    std::fs::write(directory.path().join("leader"), "").unwrap();
    assert_takes_over_by_release(&standby, end);
    assert_eq!(leader.wait_for_exit().0, Some(0));
}
