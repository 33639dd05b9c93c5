//! `holdAtLeastMs`: the agent keeps a name after its work has ended.

use quorate_testkit::process::stdout_of;

use super::operators::command;
use super::*;

const HOUR: Duration = Duration::from_hours(1);

fn with_min_hold(duration: Duration, mut lease_request: Value) -> Value {
    lease_request["holdAtLeastMs"] = json!(duration.as_millis());
    lease_request
}

#[test]
fn min_hold_keeps_lease_beyond_ttl_after_delete() {
    let ttl = Duration::from_secs(5);
    let hold = Duration::from_secs(7);
    let voters = Voters::warmed_up(3, ttl);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, ttl));
    let lease = a.take(&with_min_hold(hold, lock()));
    let term = lease.term;
    let end = lease.granted.sent.plus(hold);
    lease.delete();
    b.waiter(&lock()).assert_acquires_after(term, end);
    assert_eq!(a.failures("expired") + a.failures("lost"), 0);
}

#[test]
fn min_hold_ends_on_request_pause_or_shutdown() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&with_min_hold(HOUR, lock()));
    let path = format!("/leases/{}", lease.id);
    lease.delete();
    assert_eq!(a.send_request("POST", &format!("{path}/keep"), &[], b"").code, 410);
    for (query, code) in [("hold=flase", 400), ("hodl=false", 400), ("hold=true", 204)] {
        assert_eq!(a.send_request("DELETE", &format!("{path}?{query}"), &[], b"").code, code, "{query}");
    }
    for host in [&a, &b] {
        assert_eq!(
            host.try_take(&json!({ "name": "orders", "onlyIfFree": true })).refusal(),
            (409, "locked")
        );
    }
    assert_eq!(a.send_request("DELETE", &format!("{path}?hold=false"), &[], b"").code, 204);
    let plain = a.take(&lock());
    assert_eq!(a.send_request("DELETE", &format!("/leases/{}?any=1", plain.id), &[], b"").code, 204);

    a.take(&with_min_hold(HOUR, campaign())).delete();
    stdout_of(&mut command(&["pause", "--for=10m"], &voters));

    a.take(&with_min_hold(HOUR, lock())).delete();
    assert_eq!(a.agent.terminate().0, Some(0));
    b.take(&json!({ "name": "orders", "waitMs": 20_000 }));
}

#[test]
fn lease_of_dead_client_expires_despite_minimum_hold() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let a = Host::new("a", &voters, SHORT_TTL);
    let lease = a.take(&with_min_hold(HOUR, lock()));
    a.waiter(&lock()).assert_acquires_after(lease.term, lease.times.ends_at());
}
