//! The example of a chart with the sidecar. Its worker checks that it leads before each action, and logs it.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::work::with_voters;
use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, eventually, is_ready, name, repo_root, stdout_of,
};
use crate::harness::release::{HELMS, Release};

const WORKERS: &str = "app.kubernetes.io/name=orders";

pub fn install(namespace: &TestNamespace, more: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    for part in ["charts", "deploy/examples"] {
        let from = repo_root().join(part);
        let to = folder.path().join(part);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        stdout_of(Command::new("cp").arg("--recursive").args([&from, &to]));
    }
    let orders = folder.path().join("deploy/examples/sidecar-chart");
    let orders = orders.to_str().unwrap();
    let release = Release::of(namespace, HELMS[1]);
    release.helm(&["dependency", "update", orders]);
    let mut values = vec![
        "--set=image=quorate.test/redis:7.0,quorate.auth=null".to_owned(),
        "--set=quorate.health.image=quorate.test/redis:7.0,quorate.health.interval=2s".to_owned(),
        "--set=quorate.timing.preset=fast,quorate.timing.voterTimeout=1s".to_owned(),
    ];
    for (number, name) in ["a", "b", "c"].into_iter().enumerate() {
        let voter = format!("quorate.voters[{number}]");
        values.push(format!("--set={voter}.name={name},{voter}.url=redis://voter-{number}.voters:6379"));
    }
    let values: Vec<_> = values.iter().map(String::as_str).collect();
    release.helm(&[&["install", "elector", orders], &values[..], more].concat());
}

/// The pod that leads and has worked, unless it is terminating.
fn working_leader(namespace: &TestNamespace) -> Option<String> {
    let status = ["--container=quorate", "--", "/opt/quorate/quorate", "status", "--output=json"];
    let output =
        namespace.kubectl(&[&["exec", "deploy/elector-orders"][..], &status].concat()).output().unwrap();
    let status: Value = serde_json::from_slice(&output.stdout).ok()?;
    let leader =
        namespace.pods(WORKERS).iter().map(name).find(|pod| status["leader"]["identity"] == **pod)?;
    let log = namespace.kubectl(&["logs", &leader, "--container=orders"]).output().unwrap().stdout;
    String::from_utf8_lossy(&log).contains("leading").then_some(leader)
}

/// Waits until a pod other than this one works.
fn successor(namespace: &TestNamespace, former: &str) -> String {
    let mut next = None;
    eventually("another pod leads and works", TEST_TIMEOUT, || {
        next = working_leader(namespace).filter(|pod| pod != former);
        next.is_some()
    });
    next.unwrap()
}

#[test]
#[ignore = "tier 3"]
fn sidecar_rollout_hands_over_leadership() {
    let namespace = with_voters("beside");
    install(&namespace, &["--wait", "--timeout=5m"]);
    let first = successor(&namespace, "");
    namespace.kubectl_stdout(&["rollout", "restart", "deployment/elector-orders"]);
    namespace.kubectl_stdout(&["rollout", "status", "deployment/elector-orders", "--timeout=5m"]);
    successor(&namespace, &first);
}

#[test]
#[ignore = "tier 3"]
fn leader_readiness_handles_rollout_and_worker_crash() {
    let namespace = with_voters("gated");
    install(&namespace, &["--set=quorate.readiness=leader"]);
    let is_alone_ready = |leader: &str| {
        namespace.pods(WORKERS).iter().filter(|pod| is_ready(pod)).map(name).collect::<Vec<_>>() == [leader]
    };
    successor(&namespace, "");
    let old: Vec<_> = namespace.pods(WORKERS).iter().map(name).collect();
    namespace.kubectl_stdout(&["rollout", "restart", "deployment/elector-orders"]);
    eventually("all pods are new, and the leader alone is Ready", TEST_TIMEOUT, || {
        let pods = namespace.pods(WORKERS);
        pods.len() == 2
            && pods.iter().all(|pod| !old.contains(&name(pod)))
            && working_leader(&namespace).is_some_and(|leader| is_alone_ready(&leader))
    });

    // That image has no shell, so the worker fails at each start. The sidecar runs on.
    let crashing = successor(&namespace, "");
    namespace.kubectl_stdout(&["set", "image", &format!("pod/{crashing}"), "orders=quorate:0.11.0"]);
    successor(&namespace, &crashing);
    eventually("the next leader alone is Ready", TEST_TIMEOUT, || {
        working_leader(&namespace).is_some_and(|leader| leader != crashing && is_alone_ready(&leader))
    });
    assert_eq!(namespace.get(&["pod", &crashing])["status"]["initContainerStatuses"][1]["restartCount"], 0);
}
