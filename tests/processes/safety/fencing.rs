//! Terms at the resource: the examples of docs/libraries/fencing.md, run by `quorate exec` with real
//! resources. They refuse late requests of a former leader, even if it sent them in time.

mod documented;
mod resource;

use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use resource::{File, Postgres, Redis, Resource, Service, example};

/// No test waits for this TTL, because each leader hands over.
const TTL: Duration = Duration::from_secs(10);

/// A candidate whose work counts upwards in the resource.
fn start_counter(voters: &Voters, identity: &str, resource: &dyn Resource) -> Agent {
    let worker = example("worker.sh");
    let send_request = example(resource.example());
    let urls = voters.urls().into_iter().take(3);
    let mut launch = Launch::exec(identity, urls, TTL, &[], &[&worker, &send_request]);
    for (name, value) in resource.environment() {
        launch = launch.environment(name, &value);
    }
    launch.start()
}

/// Each poll starts a process.
fn wait_for_value(resource: &dyn Resource, what: &str, is_match: impl Fn(u64) -> bool) {
    eventually(what, || {
        std::thread::sleep(Duration::from_millis(50));
        is_match(resource.read())
    });
}

/// The term that a candidate leads, once the counter moves.
fn wait_until_counting(agent: &Agent, resource: &dyn Resource) -> u64 {
    eventually("it leads", || agent.leads());
    let before = resource.read();
    wait_for_value(resource, "it counts", |value| value >= before + 2);
    agent.term().unwrap()
}

/// A write that was sent while its sender led arrives under the next leader.
fn assert_stale_write_is_refused(resource: &dyn Resource) {
    let voters = Voters::warmed_up(3, TTL);
    let first = start_counter(&voters, "first", resource);
    let term = wait_until_counting(&first, resource);
    let second = start_counter(&voters, "second", resource);
    eventually("the second sees the first", || second.sees_leader("first"));
    let late = resource.send_late(term, 1_000_000);
    first.terminate();
    let next = wait_until_counting(&second, resource);
    assert!(next > term);
    let (is_accepted, said) = late.deliver();
    assert!(!is_accepted && said.contains("refused") && said.contains(&term.to_string()), "{said}");
    let value = resource.read();
    assert!(value < 1_000_000, "{value}");
    // The next leader is not disturbed by it.
    wait_for_value(resource, "it counts on", |read| read > value);
    second.terminate();
}

/// Why to claim first: a leader that only reads can be overtaken by a late write of the one before.
fn assert_claim_fences_older_terms(resource: &dyn Resource) {
    assert_eq!(resource.send_request(10, &["write", "7"]).1, "7");
    let read = resource.read();
    // Term 11 leads now, has read, and has not written yet.
    assert_eq!(
        resource.send_request(10, &["write", "8"]),
        (true, "8".to_owned()),
        "nothing tells the resource of term 11"
    );
    assert_ne!(resource.read(), read, "what term 11 has read is no longer so");
    // Term 12 claims.
    assert_eq!(resource.send_request(12, &["claim"]), (true, "8".to_owned()));
    for term in [10, 11] {
        let (is_accepted, said) = resource.send_request(term, &["write", "9"]);
        assert!(!is_accepted && said.contains("refused"), "{term}: {said}");
        assert!(!resource.send_request(term, &["claim"]).0);
    }
    assert_eq!(resource.read(), 8, "what term 12 has read is so");
    assert_eq!(resource.send_request(12, &["write", "9"]), (true, "9".to_owned()));
}

#[test]
#[ignore = "tier 3: needs PostgreSQL"]
fn postgresql_refuses_stale_write() {
    let resource = Postgres::start();
    assert_stale_write_is_refused(&resource);
}

#[test]
fn redis_refuses_stale_write() {
    let resource = Redis::start();
    assert_stale_write_is_refused(&resource);
}

#[test]
#[ignore = "tier 3"]
fn http_service_refuses_stale_write() {
    let resource = Service::start();
    assert_stale_write_is_refused(&resource);
}

#[test]
fn file_script_refuses_stale_write() {
    let resource = File::new();
    assert_stale_write_is_refused(&resource);
}

#[test]
#[ignore = "tier 3: needs PostgreSQL"]
fn claim_before_read_makes_resource_reject_older_terms() {
    assert_claim_fences_older_terms(&Postgres::start());
    assert_claim_fences_older_terms(&Redis::start());
    assert_claim_fences_older_terms(&Service::start());
    assert_claim_fences_older_terms(&File::new());
}

/// A service that lost its highest term would accept stale writes.
#[test]
#[ignore = "tier 2"]
fn http_service_keeps_highest_term_across_restart() {
    let mut service = Service::start();
    assert!(service.send_request(12, &["write", "9"]).0);
    service.restart();
    assert_eq!(service.read(), 9);
    assert!(!service.send_request(11, &["write", "10"]).0);
}
