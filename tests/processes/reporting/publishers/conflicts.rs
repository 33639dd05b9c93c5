//! Terms are compared, and a write succeeds only if there was no other write since the comparison.

use std::time::Duration;

use quorate_testkit::candidate::{Voters, eventually};
use serde_json::{Value, json};

use crate::reporting::publishers::mock_api_server::{
    MockApiServer, MockResponse, Request, no_pods, pod, refusal,
};

const TTL: Duration = Duration::from_secs(10);
/// Newer than any term of a test.
const NEWER_TERM: u64 = 9_007_199_254_740_000;

fn failures(gate: &str, kind: &str) -> String {
    format!(r#"quorate_gate_failures_total{{gate="{gate}",kind="{kind}"}}"#)
}

const PUBLISHER_ENV: [(&str, &str); 2] =
    [("QUORATE_GATES_ENDPOINT_SLICE_ENABLED", "true"), ("QUORATE_GATES_ENDPOINT_SLICE_SERVICE", "leader")];

const LEASE_MIRROR_ENV: [(&str, &str); 2] =
    [("QUORATE_GATES_LEASE_MIRROR_ENABLED", "true"), ("QUORATE_GATES_LEASE_MIRROR_NAME", "lock")];

/// A Service and its IPv4 slice, if there is one yet, which is the newer term's as soon as somebody else
/// writes.
fn conflicting_slice_handler(is_there: bool) -> impl FnMut(&Request) -> MockResponse + Send {
    let mut is_taken = false;
    move |request| {
        if request.path.contains("/services/") {
            let spec = json!({"ports": [{"name": "http", "port": 80, "targetPort": 8080, "protocol": "TCP"}],
                "ipFamilies": ["IPv4"]});
            return Some((
                200,
                json!({"apiVersion": "v1", "kind": "Service", "metadata": {}, "spec": spec}).to_string(),
            ));
        }

        if request.method == "PATCH" {
            is_taken = true;
            return refusal(409, &Value::Null);
        }

        if !is_there && !is_taken {
            return refusal(404, &Value::Null);
        }
        let (version, term) = if is_taken { ("2", NEWER_TERM) } else { ("1", 7) };
        let metadata = json!({"name": "leader-ipv4", "resourceVersion": version,
            "labels": {"kubernetes.io/service-name": "leader", "endpointslice.kubernetes.io/managed-by": "quorate.dev"},
            "annotations": {"quorate.dev/election": "orders", "quorate.dev/term": term.to_string()}});
        let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata,
            "addressType": "IPv4", "endpoints": [], "ports": []});
        Some((200, slice.to_string()))
    }
}

#[test]
fn endpoint_slice_update_conflict_yields_to_newer_term() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(conflicting_slice_handler(true));
    let candidate = api_server.candidate(&voters, TTL, &PUBLISHER_ENV);
    eventually("it gives way", || candidate.metric(&failures("endpoint_slice", "outdated")) >= 2.0);
    let writes = api_server.writes();
    assert_eq!(writes.len(), 1, "{writes:?}");
    let write = &writes[0];
    assert_eq!(write.body["metadata"]["resourceVersion"], "1");
    assert!(write.path.ends_with("force=true&fieldManager=quorate"), "{}", write.path);
    assert_eq!(write.body["endpoints"][0]["addresses"], json!(["10.0.0.2"]));
    assert_eq!(write.body["ports"][0]["port"], 8080);
    assert!(candidate.leads(), "leading has nothing to do with it");
}

#[test]
fn endpoint_slice_create_conflict_yields_to_newer_term() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(conflicting_slice_handler(false));
    let candidate = api_server.candidate(&voters, TTL, &PUBLISHER_ENV);
    eventually("it gives way", || candidate.metric(&failures("endpoint_slice", "outdated")) >= 2.0);
    let writes = api_server.writes();
    assert_eq!(writes.len(), 1, "{writes:?}");
    let write = &writes[0];
    assert!(
        write.path.ends_with("fieldManager=quorate-making") && !write.path.contains("force"),
        "{}",
        write.path
    );
    assert_eq!(write.body["endpoints"], json!([]), "it takes nothing from the one that was quicker");
}

/// Another client creates the Lease between the publisher's read and its create request.
#[test]
fn lease_mirror_yields_to_concurrently_created_foreign_lease() {
    let voters = Voters::warmed_up(3, TTL);
    let mut is_there = false;
    let api_server = MockApiServer::new(move |request| {
        let lock = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": "lock", "resourceVersion": "1"}, "spec": {"holderIdentity": "somebody"}});
        match (&*request.method, is_there) {
            ("PATCH", _) => {
                is_there = true;
                refusal(409, &Value::Null)
            }
            (_, false) => refusal(404, &Value::Null),
            (_, true) => Some((200, lock.to_string())),
        }
    });
    let candidate = api_server.candidate(&voters, TTL, &LEASE_MIRROR_ENV);
    eventually("it gives way", || candidate.metric(&failures("lease_mirror", "foreign")) >= 2.0);
    let writes = api_server.writes();
    assert_eq!(writes.len(), 1, "{writes:?}");
    assert!(!writes[0].path.contains("force"), "{}", writes[0].path);
    // A conflict with most locks that others make.
    assert!(writes[0].body["spec"]["acquireTime"].is_string(), "{}", writes[0].body);
}

/// Made by one of ours that ended before it said for which election, and then taken by somebody as a lock.
#[test]
fn lease_mirror_skips_held_lease_without_election_annotation() {
    let voters = Voters::warmed_up(3, TTL);
    let lock = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "lock", "resourceVersion": "2", "labels": {"quorate.dev/mirror": "true"}},
        "spec": {"holderIdentity": "somebody"}});
    let api_server = MockApiServer::new(move |_| Some((200, lock.to_string())));
    let candidate = api_server.candidate(&voters, TTL, &LEASE_MIRROR_ENV);
    eventually("it gives way", || candidate.metric(&failures("lease_mirror", "foreign")) >= 2.0);
    assert!(api_server.writes().is_empty(), "{:?}", api_server.writes());
}

#[test]
fn pod_annotated_with_newer_term_is_not_labelled() {
    let voters = Voters::warmed_up(3, TTL);
    let dated =
        json!({"quorate.dev/role-term": NEWER_TERM.to_string(), "quorate.dev/role-election": "orders"});
    let api_server = MockApiServer::new(move |request| {
        if request.path.contains("labelSelector") { no_pods() } else { pod("1", &json!({}), &dated) }
    });
    let candidate = api_server.candidate(&voters, TTL, &[("QUORATE_GATES_POD_LABEL_ENABLED", "true")]);
    eventually("it gives way", || candidate.metric(&failures("pod_label", "outdated")) >= 2.0);
    assert!(api_server.writes().is_empty(), "{:?}", api_server.writes());
    assert!(candidate.leads());
}
