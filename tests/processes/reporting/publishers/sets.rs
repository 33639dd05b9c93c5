//! Publishers with a set of elections, and the end of the thread that writes to the cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually};
use serde_json::Value;

use super::mock_api_server::{MockApiServer, pod_handler};

const TTL: Duration = Duration::from_secs(4);
const EVENTS: [(&str, &str); 1] = [("QUORATE_GATES_EVENTS_ENABLED", "true")];

/// A mock that accepts every Event.
fn api_server() -> MockApiServer {
    MockApiServer::new(|request| Some((201, request.body.to_string())))
}

fn events(server: &MockApiServer, reason: &str) -> Vec<Value> {
    server.writes().into_iter().map(|write| write.body).filter(|event| event["reason"] == reason).collect()
}

fn notes(server: &MockApiServer, reason: &str) -> Vec<String> {
    events(server, reason).iter().map(|event| event["note"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn set_emits_events_per_election_but_one_per_outage() {
    let voters = Voters::warmed_up(3, TTL);
    let server = api_server();
    let launch = Launch::new("a", voters.urls(), TTL).election("shard-{0..2}");
    let candidate = server.launch(launch, &EVENTS).start();
    eventually("all are elected", || events(&server, "LeaderElected").len() == 3);

    let elected = notes(&server, "LeaderElected");
    for election in candidate.status()["elections"].as_array().unwrap() {
        let note =
            format!("Leads {} with term {};", election["election"].as_str().unwrap(), election["term"]);
        assert!(elected.iter().any(|found| found.starts_with(&note)), "{note} is missing in {elected:?}");
    }

    let outages = || ["QuorumLost", "QuorumRestored"].map(|reason| events(&server, reason).len());
    // Voters that are slow at the start are an outage, too.
    let before = outages();
    voters.stop(0..2);
    eventually("all are lost", || events(&server, "LeaderLost").len() == 3);
    voters.resume(0..2);
    eventually("all are elected again", || events(&server, "LeaderElected").len() == 6);
    assert_eq!(outages(), before.map(|count| count + 1));

    assert_eq!(candidate.terminate().0, Some(0));
    let released = events(&server, "LeaderReleased");
    let named =
        released.iter().filter_map(|event| event["metadata"]["annotations"]["quorate.dev/election"].as_str());
    assert_eq!(named.collect::<BTreeSet<_>>(), ["shard-0", "shard-1", "shard-2"].into());
    assert!(notes(&server, "LeaderReleased").iter().all(|note| !note.contains("unknown")));
}

#[test]
#[ignore = "tier 2"]
fn large_set_suppresses_and_counts_excess_events() {
    let voters = Voters::warmed_up(3, TTL);
    let server = api_server();
    // With a short ttl, renewals and repeated requests of so many may be more than a busy machine can do.
    let launch = Launch::new("a", voters.urls(), Duration::from_mins(1)).election("shard-{1..200}");
    let launch = launch.environment("QUORATE_TIMING_VOTER_TIMEOUT", "10s");
    let candidate = server.launch(launch, &EVENTS).start();
    let suppressed = || {
        let count =
            |note: &String| note.split(" LeaderElected").next()?.rsplit(' ').next()?.parse::<usize>().ok();
        notes(&server, "EventsSuppressed").iter().filter_map(count).sum::<usize>()
    };
    eventually("the rest is counted", || suppressed() >= 170);
    assert_eq!(events(&server, "LeaderElected").len(), 30);
    assert!(server.writes().len() < 100, "{} requests", server.writes().len());
    assert_eq!(candidate.metric(r#"quorate_gate_failures_total{gate="events",kind="dropped"}"#), 0.0);
}

#[test]
fn failed_set_command_emits_event_naming_election() {
    let voters = Voters::warmed_up(3, TTL);
    let server = api_server();
    let command = ["sh", "-c", r#"[ "$QUORATE_ELECTION" = shard-1 ] && exit 3; exec sleep 600"#];
    let launch = Launch::exec("a", voters.urls(), TTL, &[], &command).election("shard-{0..1}");
    let _candidate = server.launch(launch, &EVENTS).start();
    eventually("it is reported", || !notes(&server, "WorkerFailed").is_empty());
    assert_eq!(notes(&server, "WorkerFailed")[0], "The command under shard-1 failed with code 3");
}

#[test]
fn single_leader_publishers_are_rejected_for_sets() {
    let voters = Voters::new(3);
    let server = MockApiServer::new(pod_handler());
    for (gate, reason) in [
        ("POD_LABEL", "gates.podLabel.enabled labels the one pod"),
        ("ENDPOINT_SLICE", "gates.endpointSlice.enabled routes a Service to the one pod"),
        ("POD_DELETION_COST", "gates.podDeletionCost.enabled lets a rollout delete the one pod"),
        ("LEASE_MIRROR", "would flood the API server"),
    ] {
        let name = format!("QUORATE_GATES_{gate}_ENABLED");
        let gates = [(name.as_str(), "true"), ("QUORATE_GATES_ENDPOINT_SLICE_SERVICE", "orders")];
        let refusal = server
            .launch(Launch::new("a", voters.urls(), TTL).election("shard-{0..1}"), &gates)
            .assert_refused(64);
        assert!(refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn candidate_releases_and_exits_when_kubernetes_thread_dies() {
    let voters = Voters::warmed_up(3, TTL);
    let server = api_server();
    for election in ["orders", "shard-{0..0}"] {
        let launch = Launch::new("a", voters.urls(), TTL).election(election);
        let launch = server.launch(launch, &EVENTS).environment("PLANTED_PANIC_AT_EVENT", "yes");
        let log = launch.wrapped_in("timeout", &["30"]).assert_refused(1);
        assert!(log.contains("the thread for Kubernetes has ended"), "{log}");
        assert!(log.contains(r#""message":"released"#), "{log}");
    }
}
