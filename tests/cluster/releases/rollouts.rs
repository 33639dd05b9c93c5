//! What an operator does to a running release: rollouts of candidates and voters, and the drain of a node.

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::last_release;
use quorate_testkit::node_lock::ExclusiveNodes;
use tempfile::TempDir;

use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, combined_output, eventually, is_ready, kubectl, name, repo_root, stdout_of,
    terminating_namespaces,
};
use crate::harness::release::{HELMS, Release};
use crate::harness::watch::LeaderWatch;

fn installed(namespace: &TestNamespace) -> Release<'_> {
    Release::install(namespace, HELMS[1], &[])
}

#[test]
#[ignore = "tier 3"]
fn rollout_with_deletion_cost_hands_over_once() {
    let namespace = TestNamespace::new("rollout");
    let release = Release::install(&namespace, HELMS[1], &["--set=gates.podDeletionCost.enabled=true"]);
    let before: Vec<_> = release.candidates().iter().map(name).collect();
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    namespace.kubectl_stdout(&["rollout", "restart", "deployment/elector-quorate"]);
    namespace.kubectl_stdout(&["rollout", "status", "deployment/elector-quorate", "--timeout=5m"]);
    eventually("one of the new ones leads", TEST_TIMEOUT, || {
        watch.leader().is_some_and(|it| !before.contains(&it))
    });
    let watched = watch.end();
    println!("measured: without a leader, rollout: {:.0?} at most", watched.max_leaderless_gap());
    watched.assert_only_handovers(1..=1);
    let after = release.candidates();
    assert!(after.len() == 3 && after.iter().all(|pod| is_ready(pod) && !before.contains(&name(pod))));
}

/// A deletion asks no disruption budget, and neither does a taint or a preemption.
#[test]
#[ignore = "tier 3"]
fn deleting_all_voter_pods_keeps_leader() {
    let namespace = TestNamespace::new("voters");
    let _release = installed(&namespace);
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    namespace.kubectl_stdout(&[
        "delete",
        "pods",
        "--selector=app.kubernetes.io/component=voter",
        "--timeout=5m",
    ]);
    namespace.kubectl_stdout(&[
        "exec",
        "deploy/elector-quorate",
        "--",
        "/quorate",
        "wait",
        "--voters-back",
        "--timeout=3m",
    ]);
    let watched = watch.end();
    println!(
        "measured: between two answers of the leader, voters evicted: {:.0?} at most",
        watched.max_leaderless_gap()
    );
    watched.assert_only_handovers(0..=0);
}

/// The controller does not look at voters with lower numbers before it replaces the last one.
#[test]
#[ignore = "tier 3"]
fn voter_rollout_waits_for_rejoining_voter() {
    let namespace = TestNamespace::new("rejoining");
    let _release = installed(&namespace);
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    namespace.kubectl_stdout(&["delete", "pod", "elector-quorate-voter-0"]);
    namespace.kubectl_stdout(&["rollout", "restart", "statefulset/elector-quorate-voter"]);
    namespace.kubectl_stdout(&["rollout", "status", "statefulset/elector-quorate-voter", "--timeout=5m"]);
    watch.end().assert_only_handovers(0..=0);
}

/// The chart of the last release; none where the repository's history is missing.
pub fn released_chart() -> Option<TempDir> {
    let version = last_release();
    if !repo_root().join(format!("target/cluster-images/{version}.tar")).exists() {
        quorate_testkit::not_tested("upgrades: there is no image of the released version");
        return None;
    }
    quorate_testkit::released_charts()
}

#[test]
fn upgrade_from_last_release_and_rollback_hand_over_cleanly() {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("upgrade");
    let release = Release::of(&namespace, HELMS[1]);
    release
        .upgrade_to_version(&released.path().join("charts/quorate"), &format!("released-{}", last_release()));
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    release.upgrade_to_version(&repo_root().join("charts/quorate"), "");
    release.helm(&["rollback", "elector", "1", "--wait", "--timeout=5m"]);
    release.helm(&["rollback", "elector", "2", "--wait", "--timeout=5m"]);
    eventually("the watch sees the last leader", TEST_TIMEOUT, || {
        watch.leader() == Some(release.await_leader())
    });
    let watched = watch.end();
    println!(
        "measured: without a leader, upgrade and rollback: {:.0?} at most",
        watched.max_leaderless_gap()
    );
    // Each of three rollouts replaces the leader once, and may replace the next one, too.
    watched.assert_only_handovers(3..=9);
}

/// A node without new pods, until the end of a test.
pub struct DrainedNode(String);

impl DrainedNode {
    pub fn new(node: String) -> Self {
        let drained = Self(node);
        let words = ["drain", &drained.0, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=5m"];
        stdout_of(kubectl().args(words));
        drained
    }
}

impl Drop for DrainedNode {
    fn drop(&mut self) {
        let _ = kubectl().args(["uncordon", &self.0]).output();
    }
}

#[test]
#[ignore = "tier 3"]
fn drain_hands_over_only_on_leader_node() {
    let _alone = ExclusiveNodes::new();
    let namespace = TestNamespace::new("drain");
    let release = installed(&namespace);
    eventually("no pod of an earlier test can stop a drain", TEST_TIMEOUT, || {
        terminating_namespaces().is_empty()
    });
    let drain = |node: &str| {
        let _drained = DrainedNode::new(node.to_owned());
        eventually("everything is on the other node", TEST_TIMEOUT, || {
            let pods = namespace.pods("app.kubernetes.io/instance=elector");
            pods.len() == 6 && pods.iter().all(|pod| is_ready(pod) && pod["spec"]["nodeName"] != node)
        });
    };
    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    let node = release.node_of(&watch.leader().unwrap());
    drain(if node == "node-1" { "node-2" } else { "node-1" });
    watch.end().assert_only_handovers(0..=0);
    eventually("the status names the node that has all voters now", TEST_TIMEOUT, || {
        let status = ["exec", "deploy/elector-quorate", "--", "/quorate", "status"];
        combined_output(&namespace.kubectl(&status).output().unwrap())
            .contains(&format!("but not the node {node}"))
    });

    let watch = LeaderWatch::over(&namespace);
    eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
    drain(&node);
    let watched = watch.end();
    println!("measured: without a leader, drain: {:.0?} at most", watched.max_leaderless_gap());
    // Since the first drain all three candidates run there, and each may be given leadership by the one before.
    watched.assert_only_handovers(1..=3);
}

/// Never more than one Pod is Ready, and a rollout ends all the same; who waits for all of them waits in vain.
#[test]
#[ignore = "tier 3"]
fn leader_readiness_rollout_ends_with_one_ready_pod() {
    let namespace = TestNamespace::new("readiness");
    let release = Release::install(&namespace, HELMS[0], &["--set=readiness=leader"]);
    let before: Vec<_> = release.candidates().iter().map(name).collect();
    namespace.kubectl_stdout(&["rollout", "restart", "deployment/elector-quorate"]);
    let begun = boot_time();
    eventually("only new ones, and the leader alone is Ready", TEST_TIMEOUT, || {
        let candidates = release.candidates();
        let ready: Vec<_> = candidates.iter().filter(|pod| is_ready(pod)).map(name).collect();
        candidates.len() == 3
            && candidates.iter().all(|pod| !before.contains(&name(pod)))
            && ready.len() == 1
            && release.leader().is_some_and(|leader| leader == ready[0])
    });
    println!("measured: rollout with readiness: leader {:.1?}", since(begun));
    let reported = Release::of(&namespace, HELMS[1]).upgrade_error(&[
        "--set=log.level=debug",
        "--wait",
        "--timeout=15s",
    ]);
    assert!(reported.contains("not ready") || reported.contains("deadline"), "{reported}");
    let waited = ["rollout", "status", "deployment/elector-quorate", "--timeout=5s"];
    let output = namespace.kubectl(&waited).output().unwrap();
    assert!(
        !output.status.success() && combined_output(&output).contains("timed out"),
        "{}",
        combined_output(&output)
    );
}
