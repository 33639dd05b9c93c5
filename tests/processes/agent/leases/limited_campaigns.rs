//! Campaigns with a limited wait. A client that asks again and again is a standby like any other.

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::process::stdout_of;

use super::operators::{command, drain_on_request, is_eligible};
use super::*;

fn limited_campaign() -> Value {
    json!({ "name": "orders", "campaign": true, "waitMs": 700 })
}

fn retrying_waiter(host: &Host) -> Waiter {
    let client = host.client.clone();
    let began = boot_time();
    let ask = move || loop {
        let response = client.try_take(&limited_campaign());
        if response.code != 409 || since(began) > Duration::from_secs(40) {
            return response;
        }
        thread::sleep(Duration::from_millis(300));
    };
    Waiter(thread::spawn(ask), host.client.clone())
}

/// On a busy machine, a wait may end before the voters have responded.
fn wait_for_refusal(host: &Host, code: &str, words: &str) {
    eventually(words, || {
        let refused = host.try_take(&limited_campaign());
        assert_eq!(refused.code, 409, "{}", refused.text);
        refused.refusal().1 == code && refused.text.contains(words)
    });
}

#[test]
#[ignore = "tier 2"]
fn timed_out_campaign_reports_cause_and_never_wins() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&campaign());

    wait_for_refusal(&a, "locked", "another client of this agent");
    wait_for_refusal(&b, "locked", r#""identity":"a""#);
    lease.delete();
    eventually("the candidate ends without having led", || {
        let code = b.agent.code("/leaderz?election=orders&forMs=0");
        assert_ne!(code, 200);
        code == 404
    });

    stdout_of(&mut command(&["pause", "--for=10m"], &voters));
    wait_for_refusal(&b, "paused", "quorate resume");
    let first = a.waiter(&campaign());
    stdout_of(&mut command(&["resume"], &voters));

    let lease = a.begin(first.response()).unwrap();
    let waiter = retrying_waiter(&b);
    let term = lease.term;
    waiter.assert_acquires_after(
        term,
        drain_on_request(lease, || a.agent.resign(&["--election=orders", "--for=10m"])).1,
    );
    wait_for_refusal(&a, "paused", "quorate resign");
}

#[test]
fn repeated_short_campaigns_take_over_from_crashed_leader() {
    let ttl = Duration::from_secs(6);
    let voters = Voters::warmed_up(3, ttl);
    let a = Host::of(Launch::agent("a", voters.urls(), ttl).flag("--priority", "100"));
    let b = Host::new("b", &voters, ttl);
    let lease = a.take(&campaign());
    let waiter = retrying_waiter(&b);
    a.agent.crash();
    waiter.assert_acquires_after(lease.term, lease.times.ends_at());
}

#[test]
fn repeated_short_campaigns_trigger_failback() {
    let ttl = Duration::from_secs(6);
    let voters = Voters::warmed_up(3, ttl);
    let a = Host::new("a", &voters, ttl);
    let preferred = Launch::agent("b", voters.urls(), ttl).flag("--priority", "100");
    let b = Host::of(preferred.environment("QUORATE_FAILBACK", "after 3s"));
    let lease = a.take(&campaign());
    let waiter = retrying_waiter(&b);
    let term = lease.term;
    waiter.assert_acquires_after(term, drain_on_request(lease, String::new).1);
}

#[test]
#[ignore = "tier 2"]
fn switchover_reaches_retrying_client() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b, c] = ["a", "b", "c"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&campaign());
    let _passed_over = b.request(&campaign());
    let chosen = retrying_waiter(&c);
    let term = lease.term;
    eventually("both are candidates", || is_eligible(&voters, "b") && is_eligible(&voters, "c"));
    chosen.assert_acquires_after(
        term,
        drain_on_request(lease, || stdout_of(&mut command(&["switchover", "--to=c"], &voters))).1,
    );
}
