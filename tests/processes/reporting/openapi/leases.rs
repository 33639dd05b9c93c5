//! The responses of `quorate agent`.

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, UNREACHABLE_VOTERS, Voters, eventually};
use serde_json::{Value, json};

use super::recorder::Recorder;
use super::{ORIGIN_HEADER, TTL, record_common_routes};

const JSON: &str = "content-type: application/json\r\n";
const CHOSEN_ID: &str = "3f2c1b9e-7a41-4d0c-9b57-e1d2a6c08f13";
const UNKNOWN_ID: &str = "00000000000000000000000000000000";

fn post(recorder: &Recorder, agent: &Agent, path: &str, body: &Value) -> (u16, Value) {
    recorder.send(agent, &format!("POST {path}"), JSON, &body.to_string()).finish()
}

/// Takes a lease, and returns its URL path.
fn take(recorder: &Recorder, agent: &Agent, asked: &Value) -> String {
    let (code, lease) = post(recorder, agent, "/leases", asked);
    assert_eq!(code, 200, "{lease}");
    format!("/leases/{}", lease["id"].as_str().unwrap())
}

pub fn record_grants_and_refusals(recorder: &Recorder, voters: &Voters, routes: &[String]) {
    let agent = Launch::agent("one", voters.urls(), TTL).start();
    let posts = ["POST /leases".to_owned(), format!("POST /leases/{UNKNOWN_ID}/keep")];
    let headers = format!("{JSON}content-length: 2\r\n");
    let unfinished = posts.each_ref().map(|request| recorder.send(&agent, request, &headers, ""));

    for request in &posts {
        recorder.send(&agent, request, JSON, r#"{"unknown": 1}"#).finish();
        recorder.send(&agent, request, JSON, &" ".repeat(4097)).finish();
        recorder.send(&agent, request, "content-type: text/plain\r\n", "{}").finish();
        recorder.send(&agent, request, ORIGIN_HEADER, "").finish();
    }
    recorder.send(&agent, &format!("DELETE /leases/{UNKNOWN_ID}"), ORIGIN_HEADER, "").finish();
    recorder.send(&agent, "GET /holder?name=campaign", ORIGIN_HEADER, "").finish();
    record_common_routes(recorder, &agent);

    let lease = take(recorder, &agent, &json!({"name": "campaign"}));
    recorder.send_request(&agent, &format!("POST {lease}/keep"));
    post(recorder, &agent, &format!("{lease}/keep"), &json!({"waitMs": 1}));
    record_common_routes(recorder, &agent);
    recorder.send_request(&agent, "GET /status?election=campaign");
    post(recorder, &agent, "/leases", &json!({"name": "campaign", "onlyIfFree": true}));

    let chosen = format!("{JSON}quorate-lease-id: {CHOSEN_ID}\r\n");
    let waiting = recorder.send(&agent, "POST /leases", &chosen, r#"{"name": "campaign"}"#);
    eventually("it waits", || agent.metric(r#"quorate_leases_waiting{kind="campaign"}"#) > 0.0);
    recorder.send_request(&agent, &format!("DELETE /leases/{CHOSEN_ID}"));
    waiting.finish();
    recorder.send_request(&agent, "GET /holder?name=campaign&limit=2");
    recorder.send_request(&agent, &format!("DELETE {lease}"));

    let job = take(recorder, &agent, &json!({"name": "job", "waitMs": 20_000, "holdAtLeastMs": 600_000}));
    for hold in ["flase", "false"] {
        recorder.send_request(&agent, &format!("DELETE {job}?hold={hold}"));
    }

    let slot = |wait_ms| json!({"name": "exports", "limit": 2, "ttlMs": 10_000, "waitMs": wait_ms, "onlyIfFree": null});
    take(recorder, &agent, &slot(20_000));
    take(recorder, &agent, &slot(20_000));
    post(recorder, &agent, "/leases", &slot(0));

    for path in routes.iter().map(|path| path.replace("{id}", UNKNOWN_ID)).chain(["/other".to_owned()]) {
        let methods = ["GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE"];
        // That stream would never end.
        for request in
            methods.map(|method| format!("{method} {path}")).iter().filter(|one| *one != "GET /watch")
        {
            recorder.send_request(&agent, request);
        }
    }
    for request in unfinished {
        request.finish();
    }
}

pub fn record_limit_and_shutdown(recorder: &Recorder, voters: &Voters) {
    let agent = Launch::agent("two", voters.urls(), TTL).flag("--max-leases", "2").start();
    let lease = take(recorder, &agent, &json!({"name": "first", "waitMs": 20_000}));
    let second = take(recorder, &agent, &json!({"name": "second", "waitMs": 20_000}));
    let another = || post(recorder, &agent, "/leases", &json!({"name": "third"})).0;
    another();
    recorder.send_request(&agent, &format!("DELETE {second}"));
    agent.signal(Signal::SIGTERM);
    eventually("it says stop", || {
        recorder.send_request(&agent, &format!("POST {lease}/keep")).1["reason"].is_string()
    });
    another();
}

pub fn record_unknown_holder(recorder: &Recorder, voters: &Voters) {
    crate::agent::leases::set_foreign_lock(voters, "foreign");
    recorder.send_request(&Launch::agent("three", voters.urls(), TTL).start(), "GET /holder?name=foreign");
    recorder.send_request(&Launch::agent("four", UNREACHABLE_VOTERS, TTL).start(), "GET /holder?name=orders");
}
