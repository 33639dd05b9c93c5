//! `GET /holder`: who holds a name, without taking it.

use quorate_testkit::candidate::UNREACHABLE_VOTERS;

use super::*;

fn get_holder(host: &Host, query: &str) -> Response {
    host.send_request("GET", &format!("/holder?{query}"), &[], b"")
}

#[test]
fn any_agent_reports_holder_without_acquiring() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let query = "name=cafe%CC%81+%26%2F";
    assert_eq!(get_holder(&b, query).body, json!({ "name": "café &/", "holder": null, "holders": [null] }));

    for wait in [Some(20_000), None] {
        let lease = a.take(&json!({ "name": "café &/", "waitMs": wait }));
        let holder = &get_holder(&b, query).body["holder"];
        assert_eq!((&holder["identity"], &holder["term"]), (&json!("a"), &json!(lease.term)));
        lease.delete();
        assert_eq!(get_holder(&b, query).body.get("holder"), Some(&Value::Null));
    }
    assert_eq!(b.count("quorate_lease_wait_seconds_count", ""), 0);

    let mut slots = [(); 2].map(|()| a.take(&json!({ "name": "exports", "limit": 2 })));
    slots.sort_by_key(|lease| lease.granted.body["slot"].as_u64());
    let [first, second] = slots;
    first.delete();
    let shown = get_holder(&b, "name=exports&limit=2").body;
    assert_eq!(shown["holder"]["term"], second.term);
    assert_eq!(shown["holders"], json!([null, shown["holder"]]));

    set_foreign_lock(&voters, "foreign");
    assert_eq!(get_holder(&b, "name=foreign").refusal(), (409, "locked"));
}

#[test]
fn holder_query_fails_on_bad_input_or_unreachable_voters() {
    let a = Host::of(Launch::agent("a", UNREACHABLE_VOTERS, TTL));
    for (query, words) in [
        ("", "/holder?name="),
        ("name=", "name must"),
        ("name=a%0A", "name must"),
        ("election=a", "\"election\" is unknown: use name, limit"),
        ("name=a&name=b", "one name at a time"),
        ("name=a&limit=65", "from 1 to 64"),
        ("name=a&limit=two", "from 1 to 64"),
    ] {
        let refused = get_holder(&a, query);
        assert_eq!(refused.refusal(), (400, "bad-request"), "{query}");
        assert!(refused.body["error"].as_str().unwrap().contains(words), "{}", refused.text);
    }
    assert_eq!(get_holder(&a, "name=a&limit=64").refusal(), (503, "voters-missing"));
}

#[test]
#[ignore = "tier 2"]
fn agent_warns_once_when_other_namespace_holds_unshared_lease() {
    const WARNING: &str = "a pod of another namespace holds this name";
    let voters = Voters::warmed_up(3, TTL);
    let pod = |name: &str, namespace: &str, is_shared: &str| {
        let launch =
            Launch::agent(name, voters.urls(), TTL).environment("QUORATE_SHARED_ELECTION", is_shared);
        Host::of(launch.environment("POD_NAME", name).environment("POD_NAMESPACE", namespace))
    };
    let warnings = |host: &Host| -> Vec<String> {
        host.agent.log().lines().filter(|line| line.contains(WARNING)).map(str::to_owned).collect()
    };

    let holder = pod("holder", "staging", "false");
    let blocked = pod("blocked", "shop", "false");
    let _leases = [holder.take(&campaign()), holder.take(&json!({ "name": "export", "waitMs": 50_000 }))];
    let _standby = blocked.request(&campaign());
    let silent = [pod("sibling", "staging", "false"), pod("declared", "shop", "true")];

    for host in silent.iter().chain([&blocked, &blocked]) {
        eventually("the refusal names the holder", || {
            host.try_take(&json!({ "name": "export", "waitMs": 0 })).body["holder"]["namespace"] == "staging"
        });
    }
    eventually("a wait without a limit warns", || warnings(&blocked).concat().contains("orders"));
    let logged = warnings(&blocked);
    assert!(logged.len() == 2 && logged.iter().all(|line| line.contains("staging")), "{logged:?}");
    assert_eq!(silent.iter().flat_map(warnings).count(), 0);
}
