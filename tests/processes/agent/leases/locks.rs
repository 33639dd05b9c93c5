//! Taking, waiting and releasing, while nothing fails.

use std::collections::BTreeSet;
use std::sync::Mutex;

use super::*;

#[test]
fn held_lock_is_refused_with_holder_until_deleted() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));

    let mut lease = a.take(&json!({ "name": "cafe\u{301}", "waitMs": 20_000.0, "ttlMs": 20_000 }));
    let granted = &lease.granted.body;
    assert_eq!((&granted["name"], &granted["ttlMs"]), (&json!("café"), &json!(20_000)));
    let kept = lease.keep(Duration::ZERO).body;
    let [stop, end] = ["stopInMs", "endsInMs"].map(|field| kept[field].as_u64().unwrap());
    assert!(end < 19_000 && end - stop == 6_000, "{kept}");

    for (host, lease_request) in [
        (&a, json!({ "name": "café", "waitMs": 0 })),
        (&b, json!({ "name": "café", "onlyIfFree": true, "waitMs": null })),
    ] {
        let refused = host.try_take(&lease_request);
        assert_eq!(refused.refusal(), (409, "locked"));
        assert_eq!(refused.body["holder"]["identity"], "a", "{}", refused.text);
        assert_eq!(refused.body["holder"]["term"], lease.term);
    }
    assert_eq!((a.count("quorate_leases_held", ""), a.failures("locked")), (1, 1));

    let mut deleted = lease.clone();
    lease.delete();
    assert!(b.take(&json!({ "name": "café", "waitMs": 20_000 })).term > deleted.term);
    assert_eq!(deleted.keep(Duration::ZERO).refusal(), (410, "over"));
    let families =
        ["quorate_leases_held", "quorate_lease_wait_seconds_count", "quorate_lease_hold_seconds_count"];
    assert_eq!(families.map(|family| a.count(family, "")), [0, 1, 1]);
    deleted.delete();
}

#[test]
fn clients_never_overlap_within_or_across_agents() {
    let voters = Voters::warmed_up(3, TTL);
    let hosts = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let work = Mutex::new(Vec::new());

    thread::scope(|scope| {
        for host in &hosts {
            for lease_request in [lock(), lock(), campaign(), campaign()] {
                let client = &host.client;
                let work = &work;
                scope.spawn(move || {
                    for _ in 0..4 {
                        let lease = client.take(&lease_request);
                        thread::sleep(Duration::from_millis(5));
                        let done = (lease.term, lease.granted.arrived, lease.delete());
                        work.lock().unwrap().push(done);
                    }
                });
            }
        }
    });

    let mut work = work.into_inner().unwrap();
    work.sort_by_key(|(term, ..)| *term);
    for [(term, _, ended), (next_term, begun, _)] in work.array_windows() {
        assert!(term < next_term && ended.is_before(*begun), "{work:?}");
    }
}

#[test]
fn limit_caps_concurrent_lease_holders() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease_request = json!({ "name": "exports", "limit": 2 });
    let first = a.take(&lease_request);
    let second = b.take(&lease_request);
    let names = [&first, &second].map(|lease| lease.granted.body["name"].as_str().unwrap());
    assert_eq!(BTreeSet::from(names), BTreeSet::from(["exports", "exports\u{a0}#1"]));
    let refused = a.try_take(&json!({ "name": "exports", "limit": 2, "waitMs": 0 }));
    assert_eq!(refused.body["holders"].as_array().map(Vec::len), Some(2), "{}", refused.text);
    let waiter = a.waiter(&lease_request);
    let slot = second.granted.body["slot"].clone();
    assert_eq!(
        waiter.assert_acquires_after(second.term, second.delete()).unwrap().granted.body["slot"],
        slot
    );
}

#[test]
fn disconnected_waiter_is_cleaned_up() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&campaign());
    let candidates =
        || a.send_request("GET", "/status?election=orders", &[], b"").body["candidates"].to_string();
    let requests = [lock(), campaign()].map(|lease_request| b.request(&lease_request));
    eventually("both wait", || b.waiting() == 2 && b.agent.code("/status?election=orders") == 200);
    eventually("the status has its candidates", || candidates().contains(r#""identity":"a""#));
    drop(requests);
    eventually("both are gone", || {
        b.failures("abandoned") == 2 && b.agent.status()["elections"] == json!([])
    });
    let term = lease.term;
    lease.delete();
    // Nothing that was left behind takes the name for its ttl.
    assert!(a.take(&json!({ "name": "orders", "waitMs": 15_000 })).term > term);
    assert_eq!((b.waiting(), b.count("quorate_lease_wait_seconds_count", "")), (0, 0));
}

#[test]
fn lease_id_is_visible_only_to_owner() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::of(
        Launch::agent("a", voters.urls(), TTL)
            .without("--log-level")
            .without("info")
            .flag("--log-level", "trace"),
    );
    let mut lease = a.take(&campaign());
    let id = lease.id.clone();
    assert!(id.len() == 32 && id != a.take(&json!({ "name": "other" })).id);
    lease.keep(Duration::ZERO);
    let refused = a.send_request("DELETE", &format!("/leases/{id}"), &["Origin: null"], b"").text;
    let shown = ["/status", "/status?election=orders", "/metrics", "/"]
        .map(|path| a.agent.send_request(path).1)
        .concat();
    lease.delete();
    assert!(shown.contains("orders") && ![shown, refused, a.agent.log()].concat().contains(&id));
}
