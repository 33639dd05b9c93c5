//! The example of a chart with the sidecar. Its worker asks before it acts, and says so.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::kubernetes::{Space, TEST_TIMEOUT, eventually, is_ready, name, package, said};
use super::release::{HELMS, Release};
use super::work::with_voters;

const WORKERS: &str = "app.kubernetes.io/name=orders";

fn install(space: &Space, more: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    for part in ["charts", "deploy/examples"] {
        let from = package().join(part);
        let to = folder.path().join(part);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        said(Command::new("cp").arg("--recursive").args([&from, &to]));
    }
    let orders = folder.path().join("deploy/examples/sidecar-chart");
    let orders = orders.to_str().unwrap();
    let release = Release::of(space, HELMS[1]);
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

/// The pod that leads and has worked, unless it is on its way out.
fn working(space: &Space) -> Option<String> {
    let status = ["--container=quorate", "--", "/opt/quorate/quorate", "status", "--output=json"];
    let output = space.kubectl(&[&["exec", "deploy/elector-orders"][..], &status].concat()).output().unwrap();
    let status: Value = serde_json::from_slice(&output.stdout).ok()?;
    let leader = space.pods(WORKERS).iter().map(name).find(|pod| status["leader"]["identity"] == **pod)?;
    let log = space.kubectl(&["logs", &leader, "--container=orders"]).output().unwrap().stdout;
    String::from_utf8_lossy(&log).contains("leading").then_some(leader)
}

/// Waits until a pod other than this one works.
fn successor(space: &Space, former: &str) -> String {
    let mut next = None;
    eventually("another pod leads and works", TEST_TIMEOUT, || {
        next = working(space).filter(|pod| pod != former);
        next.is_some()
    });
    next.unwrap()
}

#[test]
fn a_chart_of_ones_own_with_the_sidecar_rolls_out_and_leadership_goes_along() {
    let space = with_voters("beside");
    install(&space, &["--wait", "--timeout=5m"]);
    let first = successor(&space, "");
    space.said(&["rollout", "restart", "deployment/elector-orders"]);
    space.said(&["rollout", "status", "deployment/elector-orders", "--timeout=5m"]);
    successor(&space, &first);
}

#[test]
fn with_only_the_leader_ready_a_rollout_ends_and_a_crashing_worker_loses_the_lead() {
    let space = with_voters("gated");
    install(&space, &["--set=quorate.readiness=leader"]);
    let is_alone_ready = |leader: &str| {
        space.pods(WORKERS).iter().filter(|pod| is_ready(pod)).map(name).collect::<Vec<_>>() == [leader]
    };
    successor(&space, "");
    let old: Vec<_> = space.pods(WORKERS).iter().map(name).collect();
    space.said(&["rollout", "restart", "deployment/elector-orders"]);
    eventually("all pods are new, and the leader alone is Ready", TEST_TIMEOUT, || {
        let pods = space.pods(WORKERS);
        pods.len() == 2
            && pods.iter().all(|pod| !old.contains(&name(pod)))
            && working(&space).is_some_and(|leader| is_alone_ready(&leader))
    });

    // That image has no shell, so the worker fails at each start. The sidecar runs on.
    let crashing = successor(&space, "");
    space.said(&["set", "image", &format!("pod/{crashing}"), "orders=quorate:0.5.0"]);
    successor(&space, &crashing);
    eventually("the next leader alone is Ready", TEST_TIMEOUT, || {
        working(&space).is_some_and(|leader| leader != crashing && is_alone_ready(&leader))
    });
    assert_eq!(space.get(&["pod", &crashing])["status"]["initContainerStatuses"][1]["restartCount"], 0);
}
