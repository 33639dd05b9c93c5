//! `resign`, `pause`, `switchover`, priorities and SIGTERM: the agent says stop, and releases when the work
//! has ended.

use std::process::Command;

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_testkit::candidate::throughout;
use quorate_testkit::process::{self, outcome, stdout_of};

use super::*;

/// Long enough for an agent that releases too early to be seen.
const DRAIN: Duration = Duration::from_millis(300);

pub fn command(words: &[&str], voters: &Voters) -> Command {
    let mut command = process::quorate(&[words, &["--election=orders", "--ttl=30s"]].concat(), voters.urls());
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "4s");
    command
}

/// Runs `request`, which ends the lease. Returns what it printed, and when the work had ended.
pub fn drain_on_request(mut lease: Lease, request: impl FnOnce() -> String + Send) -> (String, Moment) {
    thread::scope(|scope| {
        let request = scope.spawn(request);
        assert_eq!(lease.keep_until_stopped(), "resigned");
        throughout(DRAIN, || assert_eq!(lease.keep(Duration::ZERO).body["stopInMs"], 0));
        let ended = lease.delete();
        (request.join().unwrap(), ended)
    })
}

pub fn is_eligible(voters: &Voters, identity: &str) -> bool {
    outcome(command(&["switchover", "--dry-run", "--to", identity], voters).output().unwrap()).is_ok()
}

#[test]
#[ignore = "tier 2"]
fn resign_waits_for_drain_and_blocks_next_local_client() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&campaign());
    assert_eq!(a.agent.code("/leaderz?election=orders&forMs=0"), 200);
    let waiter = b.waiter(&campaign());
    let term = lease.term;
    let (_, ended) = drain_on_request(lease, || a.agent.resign(&["--election=orders", "--for=10m"]));
    let next = waiter.assert_acquires_after(term, ended).unwrap();
    let _restarted = a.request(&campaign());
    eventually("it waits", || a.waiting() == 1);
    next.delete();
    throughout(DRAIN, || assert_eq!(a.waiting(), 1));
    a.agent.resign(&["--election=orders", "--for=0"]);
    eventually("--for 0 lets the client lead", || a.agent.code("/leaderz?election=orders&forMs=0") == 200);
}

#[test]
fn delete_waits_for_promise_of_leaderz() {
    let voters = Voters::warmed_up(3, TTL);
    let host = Host::new("a", &voters, TTL);
    let lease = host.take(&campaign());
    let waiter = host.waiter(&campaign());
    let term = lease.term;
    let asked = clock::now().at;
    assert_eq!(host.agent.code("/leaderz?election=orders&forMs=1000"), 200);
    let deleting = thread::spawn(|| lease.delete());
    waiter.assert_acquires_after(term, asked.plus(Duration::from_secs(1)));
    deleting.join().unwrap();
}

#[test]
fn delete_waits_for_verify_promise() {
    let voters = Voters::warmed_up(3, TTL);
    let host = Host::new("a", &voters, TTL);
    let lease = host.take(&campaign());
    let waiter = host.waiter(&campaign());
    let term = lease.term;
    let asked = clock::now().at;
    let promised_duration = Duration::from_secs(1);
    crate::safety::verify::promised_end(&host.agent, term, "&election=orders&forMs=1000");
    let deleting = thread::spawn(|| lease.delete());
    waiter.assert_acquires_after(term, asked.plus(promised_duration));
    deleting.join().unwrap();
}

#[test]
#[ignore = "tier 2"]
fn switchover_picks_agent_and_is_recorded_in_history() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b, c] = ["a", "b", "c"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&campaign());
    let _other = c.take(&json!({ "name": "other" }));
    let _passed_over = b.request(&campaign());
    let chosen = c.waiter(&campaign());
    let term = lease.term;
    eventually("both are candidates", || is_eligible(&voters, "b") && is_eligible(&voters, "c"));
    let (_, ended) = drain_on_request(lease, || stdout_of(&mut command(&["switchover", "--to=c"], &voters)));
    let next = chosen.assert_acquires_after(term, ended).unwrap();
    let status: Value =
        serde_json::from_str(&stdout_of(&mut command(&["status", "-o", "json"], &voters))).unwrap();
    assert_eq!((&status["leader"]["identity"], &status["leader"]["term"]), (&json!("c"), &json!(next.term)));
    eventually("the history has it", || {
        stdout_of(&mut command(&["history"], &voters)).contains("switchover")
    });
}

#[test]
fn pause_stops_campaigns_but_not_locks() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let lease = a.take(&campaign());
    let waiter = a.waiter(&campaign());
    let term = lease.term;
    drain_on_request(lease, || stdout_of(&mut command(&["pause", "--for=10m"], &voters)));
    thread::sleep(DRAIN);
    a.take(&lock()).delete();
    let resumed = clock::now().at;
    stdout_of(&mut command(&["resume"], &voters));
    waiter.assert_acquires_after(term, resumed);
}

#[test]
fn higher_priority_agent_fails_back() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, Duration::from_secs(6));
    let preferred = Launch::agent("b", voters.urls(), Duration::from_secs(6)).flag("--priority", "100");
    let b = Host::of(preferred.environment("QUORATE_FAILBACK", "after 1s"));
    let lease = a.take(&campaign());
    let waiter = b.waiter(&campaign());
    let term = lease.term;
    waiter.assert_acquires_after(term, drain_on_request(lease, String::new).1);
}

#[test]
fn sigterm_waits_for_client_draining_beyond_ttl() {
    let ttl = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, ttl);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, ttl));
    let mut lease = a.take(&lock());
    let waiter = b.waiter(&lock());
    let local = a.waiter(&campaign());
    a.agent.signal(Signal::SIGTERM);
    assert_eq!(lease.keep_until_stopped(), "shutdown");
    assert_eq!(local.response().refusal(), (503, "shutting-down"));
    assert_eq!(a.try_take(&json!({ "name": "other", "waitMs": 0 })).refusal(), (503, "shutting-down"));
    throughout(ttl, || assert_eq!(lease.keep(ttl).code, 200));
    waiter.assert_acquires_after(lease.term, lease.delete());
    assert_eq!(a.agent.wait_for_exit().0, Some(0));
    assert!(!socket_in(&a.directory).exists());
}

#[test]
fn sigterm_waits_for_lease_of_unresponsive_client() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, SHORT_TTL));
    let lease = a.take(&campaign());
    let waiter = b.waiter(&campaign());
    assert_eq!(a.agent.terminate().0, Some(0));
    waiter.assert_acquires_after(lease.term, lease.times.ends_at());
}
