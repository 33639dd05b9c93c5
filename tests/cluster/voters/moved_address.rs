//! The Service of the only voter selects another Redis under a running leader, and then a release rolls out. The
//! old Redis stays up, and so do the connections to it.

use serde_json::json;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name};
use crate::harness::release::{HELMS, Release};
use crate::harness::watch::LeaderWatch;

const VALUES: [&str; 2] = [
    "--set=voters[0].name=a,voters[0].url=redis://redis:6379,allowSingleVoter=true",
    "--set=timing.preset=fast,timing.voterTimeout=1s",
];

fn start_redis(namespace: &TestNamespace, pod: &str) {
    let container = json!({
        "name": "redis",
        "image": "quorate.test/redis:7.0",
        "command": ["redis-server", "--protected-mode", "no", "--save", "", "--dir", "/tmp", "--repl-backlog-ttl", "0"],
        "resources": {"requests": {"cpu": "50m"}},
    });
    let object = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": pod, "labels": {"redis": pod}},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]},
    });
    namespace.apply(&object.to_string());
    namespace.kubectl_stdout(&["wait", &format!("pod/{pod}"), "--for=condition=Ready", "--timeout=3m"]);
}

fn select_redis(namespace: &TestNamespace, pod: &str) {
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "redis"},
        "spec": {"selector": {"redis": pod}, "ports": [{"port": 6379}]},
    });
    namespace.apply(&service.to_string());
}

fn lease_on_new_redis(namespace: &TestNamespace) -> String {
    let read = "redis-cli --scan --pattern '*:lease' | while read -r key; do redis-cli get \"$key\"; done";
    namespace.kubectl_stdout(&["exec", "new", "--", "sh", "-c", read])
}

fn assert_one_leads_through_move_and_rollout(readiness: &str, ready_pods: usize) {
    let namespace = TestNamespace::new(&format!("moved-{readiness}"));
    start_redis(&namespace, "old");
    start_redis(&namespace, "new");
    select_redis(&namespace, "old");
    let release =
        Release::over(&namespace, HELMS[0], &[VALUES[0], VALUES[1], &format!("--set=readiness={readiness}")]);
    eventually("three candidates run", TEST_TIMEOUT, || {
        release.candidates().iter().filter(|pod| pod["status"]["phase"] == "Running").count() == 3
    });
    let before: Vec<_> = release.candidates().iter().map(name).collect();
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());

    select_redis(&namespace, "new");
    eventually("the name is reserved", TEST_TIMEOUT, || {
        lease_on_new_redis(&namespace).starts_with("held at ")
    });
    release.upgrade("podAnnotations.version=second");
    eventually("only new pods are left, and a Ready one leads on the new Redis", TEST_TIMEOUT, || {
        let pods = release.candidates();
        let ready: Vec<_> = pods.iter().filter(|pod| is_ready(pod)).map(name).collect();
        pods.len() == 3
            && pods.iter().all(|pod| !before.contains(&name(pod)))
            && ready.len() == ready_pods
            && watch.leader().is_some_and(|leader| ready.contains(&leader))
            && lease_on_new_redis(&namespace).starts_with("quorate")
    });

    let watched = watch.end();
    // `leaders` fails if two have led at once.
    let leaders = watched.leaders();
    println!("measured: without a leader, {leaders:?}: {:.0?} at most", watched.max_leaderless_gap());
    assert!(before.contains(&leaders[0].0));
}

#[test]
#[ignore = "tier 3"]
fn one_leads_through_move_and_rollout_with_candidate_readiness() {
    assert_one_leads_through_move_and_rollout("candidate", 3);
}

#[test]
#[ignore = "tier 3"]
fn one_leads_through_move_and_rollout_with_leader_readiness() {
    assert_one_leads_through_move_and_rollout("leader", 1);
}
