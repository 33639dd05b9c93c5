//! docs/openapi.yaml against the real responses of `run`, `exec` and `agent`. `openapi/validate.py` compares
//! them.

mod leases;
mod recorder;

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, UNREACHABLE_VOTERS, Voters, eventually};
use quorate_testkit::process::{self, outcome, stdout_of};
use serde_json::{Value, json};

use recorder::Recorder;

const TTL: Duration = Duration::from_secs(10);
/// The documented responses that are not provoked: two take a minute, and three need a bug.
const UNTESTED_RESPONSES: [&str; 5] =
    ["POST /resign 202", "POST /switchover 202", "GET /metrics 500", "POST /leases 500", "GET /holder 500"];
const ORIGIN_HEADER: &str = "origin: http://localhost\r\n";

fn package() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The paths that the sources below this folder give to a router.
fn routes(folder: &Path) -> Vec<String> {
    let of_entry = |path: &Path| {
        if path.is_dir() {
            return routes(path);
        }
        let text = fs::read_to_string(path).unwrap();
        text.split(".route(").skip(1).map(|rest| rest.split('"').nth(1).unwrap().to_owned()).collect()
    };
    fs::read_dir(folder).unwrap().flat_map(|entry| of_entry(&entry.unwrap().path())).collect()
}

#[test]
#[ignore = "tier 3: needs Python packages"]
fn openapi_spec_matches_all_routes_and_responses() {
    let routes = ["crates/program/agent/src", "crates/program/leases/src"]
        .map(|folder| routes(&package().join(folder)))
        .concat();

    let recorder = Recorder::default();
    let voters = Voters::warmed_up(3, TTL);
    thread::scope(|scope| {
        scope.spawn(|| record_single_election(&recorder, &voters));
        scope.spawn(|| record_set(&recorder, &voters));
        scope.spawn(|| record_unreachable_voters(&recorder));
        scope.spawn(|| record_stuck_leader(&recorder, &voters));
        scope.spawn(|| leases::record_grants_and_refusals(&recorder, &voters, &routes));
        scope.spawn(|| leases::record_unknown_holder(&recorder, &voters));
        scope.spawn(|| leases::record_limit_and_shutdown(&recorder, &voters));
    });

    let tools = package().join(".tools/chart");
    assert!(tools.exists(), "jsonschema is missing: run scripts/tools.sh chart");
    let mut validate = Command::new(tools.join("bin/python"));
    validate.env("PYTHONPATH", tools.join("python")).current_dir(package());
    validate.args(["tests/processes/reporting/openapi/validate.py", "docs/openapi.yaml"]);

    let mut child = validate.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let input =
        json!({"routes": routes, "exchanges": recorder.exchanges(), "unprovoked": UNTESTED_RESPONSES});
    child.stdin.take().unwrap().write_all(input.to_string().as_bytes()).unwrap();

    let disagreements = outcome(child.wait_with_output().unwrap()).unwrap();
    assert!(disagreements.is_empty(), "{disagreements}");
}

/// What every process answers, whatever its state.
fn record_common_routes(recorder: &Recorder, agent: &Agent) {
    for path in ["/", "/status", "/leaderz", "/verify?term=1", "/readyz", "/livez", "/healthz", "/metrics"] {
        recorder.send_request(agent, &format!("GET {path}"));
    }
    recorder.send(agent, "GET /", "accept: text/html\r\n", "").finish();
}

/// `exec` leads, hands over to `run` and is paused.
fn record_single_election(recorder: &Recorder, voters: &Voters) {
    let one = Launch::exec("one", voters.urls(), TTL, &[], &["sleep", "600"]);
    let one = one.environment("POD_NAMESPACE", "shop").environment("NODE_NAME", "node-1").start();
    let watch = recorder.send(&one, "GET /watch", "", "");
    eventually("it leads", || one.leads());

    let two = Launch::new("two", voters.urls(), TTL).start();
    eventually("it may follow", || {
        recorder.send_request(&one, "POST /switchover?to=two&dryRun=true").0 == 200
    });
    let verify = |term| recorder.send_request(&one, &format!("GET /verify?term={term}&forMs=100")).0;
    eventually("verified", || verify(one.term().unwrap()) == 200 && verify(1) == 409);

    record_common_routes(recorder, &one);
    record_common_routes(recorder, &two);
    for request in
        ["GET /page.css", "GET /page.js", "GET /?role=boss", "GET /readyz?role=boss", "GET /verify"]
    {
        recorder.send_request(&two, request);
    }
    for request in ["POST /resign", "POST /switchover"] {
        recorder.send_request(&two, &format!("{request}?force=true"));
        recorder.send(&two, request, ORIGIN_HEADER, "").finish();
    }
    recorder.send_request(&two, "POST /switchover?to=nobody");

    recorder.send_request(&one, "POST /resign?forMs=60000");
    eventually("the other leads", || two.leads());

    let mut pause = process::quorate(&["pause", "--election=orders", "--for=1m"], voters.urls());
    stdout_of(pause.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s"));
    eventually("it knows", || one.status()["pause"].is_object());
    record_common_routes(recorder, &one);

    one.terminate();
    watch.finish();
}

fn record_set(recorder: &Recorder, voters: &Voters) {
    let agent = Launch::new("one", voters.urls(), TTL).election("shard-{0..1}").start();
    let watch = recorder.send(&agent, "GET /watch", "", "");
    eventually("it leads", || agent.code("/leaderz?election=shard-0") == 200);
    record_common_routes(recorder, &agent);
    for path in ["/", "/status", "/watch", "/leaderz", "/verify", "/readyz"] {
        recorder.send_request(&agent, &format!("GET {path}?election=other"));
    }
    for path in ["/status", "/watch"] {
        recorder.send_request(&agent, &format!("GET {path}?election=shard-0&election=shard-1"));
    }
    for request in
        ["POST /resign?election=other", "POST /switchover?election=other", "POST /resign?election=shard-0"]
    {
        recorder.send_request(&agent, request);
    }
    agent.terminate();
    watch.finish();
}

fn record_unreachable_voters(recorder: &Recorder) {
    let agent = Launch::new("one", UNREACHABLE_VOTERS, TTL).start();
    eventually("an error", || agent.status()["voter"][0]["error"].is_string());
    record_common_routes(recorder, &agent);
    let _watchers: Vec<_> = (0..128).map(|_| recorder.send(&agent, "GET /watch", "", "").started()).collect();
    recorder.send_request(&agent, "GET /watch");
}

/// A leader that cannot write its status file.
fn record_stuck_leader(recorder: &Recorder, voters: &Voters) {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("run");
    fs::create_dir(&folder).unwrap();
    let launch = Launch::new("one", voters.urls(), TTL / 2).election("stuck");
    let agent = launch.flag("--status-file", folder.join("status").to_str().unwrap()).start();
    // Only a leadership that the file has shown has to be taken back.
    eventually("the file says that it leads", || {
        let shown: Value =
            serde_json::from_slice(&fs::read(folder.join("status")).unwrap_or_default()).unwrap_or_default();
        shown["role"] == "leader"
    });
    fs::rename(&folder, parent.path().join("gone")).unwrap();
    eventually("it is stuck", || agent.send_request("/livez").1.contains("stuck: "));
    record_common_routes(recorder, &agent);
}
