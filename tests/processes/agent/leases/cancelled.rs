//! Clients that give up, hang up or miss a response. No name stays locked for them, and nobody else's lease
//! ends.

use std::io::Write;
use std::os::unix::net::UnixStream;

use nix::sys::signal::Signal;
use quorate_testkit::lease_client::{JSON, Pending};

use super::*;

/// Longer than a test waits, so that a name that is left locked does not come free.
const LONG_TTL_MS: u64 = 600_000;

fn id(number: u32) -> String {
    format!("{number:032x}")
}

fn request_with_id(host: &Host, id: &str, lease_request: &Value) -> Pending {
    let header = format!("Quorate-Lease-Id: {id}");
    host.send("POST", "/leases", &[JSON, &header], lease_request.to_string().as_bytes()).unwrap()
}

fn delete(host: &Host, id: &str) {
    assert_eq!(host.send_request("DELETE", &format!("/leases/{id}"), &[], b"").code, 204);
}

fn held(host: &Host) -> u64 {
    host.count("quorate_leases_held", "")
}

#[test]
fn lease_is_deletable_by_client_id_after_lost_response() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let uuid = "3F2C1B9E-7A41-4D0C-9B57-E1D2A6C08F13";
    let _unread = request_with_id(&a, uuid, &lock());
    eventually("it is granted", || held(&a) == 1);
    delete(&a, uuid);
    assert_eq!(held(&a), 0);
    assert_eq!(request_with_id(&a, &id(1), &lock()).response().unwrap().body["id"], id(1));
}

#[test]
fn delete_cancels_waiting_and_late_requests() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let mut lease = a.take(&lock());
    for (number, lease_request) in [(1, lock()), (2, campaign())] {
        let waiting = request_with_id(&a, &id(number), &lease_request);
        eventually("it waits", || a.waiting() == 1);
        delete(&a, &id(number));
        assert_eq!(waiting.response().unwrap().refusal(), (410, "over"));
    }
    assert_eq!((a.waiting(), a.failures("abandoned")), (0, 2));
    delete(&a, &id(3));
    let late = request_with_id(&a, &id(3), &json!({ "name": "free" })).response().unwrap();
    assert_eq!(late.refusal(), (400, "bad-request"));
    assert_eq!(lease.keep(Duration::ZERO).code, 200);
}

#[test]
fn lease_id_cannot_be_reused() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let error = |id: &str| request_with_id(&a, id, &json!({ "name": "other" })).response().unwrap().text;
    let chosen = a.begin(request_with_id(&a, &id(1), &lock()).response().unwrap()).unwrap();
    let given = a.take(&json!({ "name": "invoice" }));
    assert!(error(&chosen.id).contains("has been used") && error(&given.id).contains("has been used"));
    chosen.delete();
    assert!(error(&id(1)).contains("has been used"));
    assert!(error("job-1").contains("32 random hexadecimal digits"));
}

#[test]
fn delete_takes_effect_after_client_disconnects() {
    let voters = Voters::warmed_up(3, TTL);
    let a = Host::new("a", &voters, TTL);
    let mut lease = a.take(&json!({ "name": "orders", "ttlMs": LONG_TTL_MS }));
    let mut idle = UnixStream::connect(socket_in(&a.directory)).unwrap();
    // Connections are accepted in their order, so after this the agent waits for a request on the idle one.
    lease.keep(Duration::ZERO);
    a.agent.signal(Signal::SIGSTOP);
    write!(idle, "DELETE /leases/{} HTTP/1.1\r\nHost: localhost\r\n\r\n", lease.id).unwrap();
    drop(idle);
    a.agent.signal(Signal::SIGCONT);
    eventually("it is released", || held(&a) == 0);
}

#[test]
#[ignore = "tier 2"]
fn request_cancelled_at_any_moment_leaves_name_free() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    a.take(&lock()).delete();
    let names = || (0..60).map(|number| (number, format!("order-{number}")));
    for (number, name) in names() {
        let wait = (number % 2 == 0).then_some(50_000);
        let request =
            request_with_id(&a, &id(number), &json!({ "name": name, "waitMs": wait, "ttlMs": LONG_TTL_MS }));
        thread::sleep(Duration::from_micros(200) * number);
        // Two of three keep the connection open, as a proxy may.
        let _open = (number % 3 != 0).then_some(request);
        delete(&a, &id(number));
    }
    for (_, name) in names() {
        b.take(&json!({ "name": name, "waitMs": 20_000, "ttlMs": LONG_TTL_MS }));
    }
    assert_eq!((held(&a), a.waiting()), (0, 0));
}
