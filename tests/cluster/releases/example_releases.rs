//! Releases of the README's example, as the clients of its Service see them.

use nix::sys::signal::Signal;
use quorate_testkit::process::outcome;
use serde_json::json;

use crate::harness::example::{EndpointWatch, Example, UPGRADE, worker};
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, eventually};
use crate::harness::local_cluster::LocalCluster;
use crate::harness::watch::LEADER;
use crate::workloads::work::Container;

const ROLLOUT_STATUS: &str = "kubectl rollout status deployment/leader-quorate";

#[test]
#[ignore = "tier 3"]
fn service_responds_from_new_pod_during_its_trial() {
    let namespace = TestNamespace::new("on-trial");
    let example = Example::install(&namespace, "helm-4", UPGRADE);
    let old_leader = example.await_rollout();
    let old_pods = example.candidates();
    let endpoints = EndpointWatch::start(&namespace);

    // The trial outlasts the test.
    example.terminal.run(&format!("{UPGRADE} --set minReadySeconds=590"));
    let new_leader =
        example.await_responder("a new pod responds", |pod| !old_pods.iter().any(|old| old == pod));
    assert!(!example.is_ready(&new_leader), "readiness waits for the trial");
    assert!(example.candidates().contains(&old_leader), "the last good pod stays");
    assert_eq!(endpoints.pods_until(&new_leader), [old_leader, new_leader]);
}

/// A suspended leader cannot remove its label, and the Service ignores that its pod is no longer Ready.
#[test]
#[ignore = "tier 3"]
fn successor_of_suspended_leader_is_only_endpoint() {
    if LocalCluster::or_skip("what a node does to a container").is_none() {
        return;
    }
    let namespace = TestNamespace::new("successor");
    // A restart of the container would remove the label, too.
    let install = format!("{UPGRADE} --set livenessProbe.failureThreshold=1000");
    let example = Example::install(&namespace, "helm-4", &install);
    let leader = example.await_rollout();
    let endpoints = EndpointWatch::start(&namespace);

    Container::of(&namespace, &leader).signal(Signal::SIGSTOP);
    let successor = example.await_responder("a successor responds", |pod| pod != leader);
    assert_eq!(endpoints.pods_until(&successor), [leader, successor]);
}

fn assert_last_good_pod_outlives(script: &str) {
    let namespace = TestNamespace::new("bad-release");
    let example = Example::install(&namespace, "helm-4", UPGRADE);
    let good = example.await_rollout();
    let good_pods = example.candidates();

    example.terminal.run(&format!("{UPGRADE} --set work.trialTimeout=15s {}", worker(script)));
    let status = ["exec", &good, "--container=work", "--", "/opt/quorate/quorate", "status"];
    eventually("the trial has failed", TEST_TIMEOUT, || {
        combined_output(&namespace.kubectl(&status).output().unwrap()).contains("has failed")
    });
    let leader = example.await_responder("a Ready pod responds", |pod| example.is_ready(pod));
    assert!(good_pods.contains(&leader), "{leader}");
}

#[test]
#[ignore = "tier 3"]
fn last_good_pod_outlives_release_that_crashes() {
    assert_last_good_pod_outlives("exit 3");
}

#[test]
#[ignore = "tier 3"]
fn last_good_pod_outlives_release_that_hangs() {
    assert_last_good_pod_outlives("exec sleep 3600");
}

#[test]
#[ignore = "tier 3"]
fn helm_3_atomic_rolls_back_release_that_serves_and_then_crashes() {
    let namespace = TestNamespace::new("atomic");
    let example = Example::install(&namespace, "helm-3", UPGRADE);
    example.await_rollout();
    let good_pods = example.candidates();
    let endpoints = EndpointWatch::start(&namespace);

    let crashing = worker("hostname >/tmp/index.html; httpd -p 8080 -h /tmp; sleep 15; exit 3");
    let upgrade = format!("{UPGRADE} --atomic --timeout=90s --set minReadySeconds=60 {crashing}");
    let error = example.error(&upgrade);
    assert!(error.contains("has been rolled back"), "{error}");

    let good = example.await_rollout();
    assert!(good_pods.contains(&good), "{good}");
    let served = endpoints.pods_until(&good);
    assert!(served.len() == 3 && !good_pods.contains(&served[1]), "only the pod on trial served: {served:?}");
}

/// `release` is the command of a pipeline, which gets Helm's flags and a timeout. Returns the error of the broken release.
fn release_good_and_broken(helm: &str, release: impl Fn(&str, &str) -> String) -> String {
    let namespace = TestNamespace::new("judged");
    let example = Example::install(&namespace, helm, &release("", "3m"));
    let first = example.await_rollout();

    let endpoints = EndpointWatch::start(&namespace);
    let second_version = "--set podAnnotations.version=second";
    example.terminal.run(&release(second_version, "3m"));
    let good = example.await_rollout();
    assert_eq!(endpoints.pods_until(&good), [first.as_str(), &good], "the work moves once");

    let good_pods = example.candidates();
    let error = example.error(&release(&format!("{second_version} {}", worker("exit 3")), "40s"));
    example.await_responder("a good pod responds", |pod| good_pods.iter().any(|good| good == pod));
    error
}

#[test]
#[ignore = "tier 3"]
fn helm_3_atomic_keeps_good_release_and_rolls_back_broken_one() {
    let error = release_good_and_broken("helm-3", |flags, timeout| {
        format!("{UPGRADE} {flags} --atomic --timeout={timeout}")
    });
    assert!(error.contains("has been rolled back"), "{error}");
}

#[test]
#[ignore = "tier 3"]
fn helm_4_keeps_good_release_and_rolls_back_broken_one() {
    let error = release_good_and_broken("helm-4", |flags, timeout| {
        format!("{UPGRADE} {flags} --rollback-on-failure --timeout={timeout}")
    });
    assert!(error.contains("has been rolled back"), "{error}");
}

#[test]
#[ignore = "tier 3"]
fn rollout_status_ends_only_for_good_release() {
    let error = release_good_and_broken("helm-4", |flags, timeout| {
        format!("{UPGRADE} {flags} && {ROLLOUT_STATUS} --timeout={timeout}")
    });
    assert!(error.contains("timed out waiting"), "{error}");
}

#[test]
#[ignore = "tier 3"]
fn broken_release_blocks_eviction_of_leader_until_rollback() {
    let namespace = TestNamespace::new("stuck");
    let example = Example::install(&namespace, "helm-4", UPGRADE);
    example.await_rollout();
    let evict = |pod: &str| {
        let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction?dryRun=All", namespace.name);
        let request = format!("echo '{eviction}' | kubectl create --raw '{path}' --filename -");
        outcome(example.terminal.command(&request).output().unwrap())
    };

    let good_pods = example.candidates();
    example.error(&format!("{UPGRADE} {} --wait --timeout=30s", worker("exit 3")));
    let leader =
        example.await_responder("a good pod responds", |pod| good_pods.iter().any(|good| good == pod));
    assert!(evict(&leader).unwrap_err().contains("disruption budget"));

    example.terminal.run("helm rollback leader --wait");
    let leader = example.await_rollout();
    eventually("the budget allows an eviction", TEST_TIMEOUT, || evict(&leader).is_ok());
}

#[test]
#[ignore = "tier 3"]
fn second_release_leaves_first_service_alone() {
    let namespace = TestNamespace::new("two");
    let example = Example::install(&namespace, "helm-4", UPGRADE);
    let leader = example.await_rollout();

    example.terminal.run(&format!("{} --wait", UPGRADE.replace("leader", "second")));
    let request = "timeout 10 kubectl exec client -- wget -qO- http://second-quorate-leader:8080";
    eventually("the second Service responds", TEST_TIMEOUT, || {
        outcome(example.terminal.command(request).output().unwrap())
            .is_ok_and(|pod| pod.starts_with("second-"))
    });
    assert_eq!(namespace.pods(LEADER).len(), 2);
    example.await_responder("the first Service keeps its leader", |pod| pod == leader);
}

fn assert_only_leaders_get_traffic_while_label_comes_and_goes(helm: &str) {
    let former = format!("{UPGRADE} --set gates.podLabel.enabled=false,readiness=leader");
    let namespace = TestNamespace::new("relabel");
    let example = Example::install(&namespace, helm, &former);
    let mut leader = example.await_rollout();
    let passwords = || namespace.get(&["secret/leader-quorate-voters"])["data"].clone();
    let first_passwords = passwords();

    // Without the step in between, the Service would select standbys that are still Ready.
    let only_leader_ready = format!("{UPGRADE} --set readiness=leader");
    for (command, has_label) in [(UPGRADE, true), (&only_leader_ready, true), (&former, false)] {
        let endpoints = EndpointWatch::start(&namespace);
        example.terminal.run(command);
        let successor = example.await_rollout();
        assert_eq!(endpoints.pods_until(&successor), [leader.as_str(), &successor]);

        let service = &namespace.get(&["service/leader-quorate-leader"])["spec"];
        assert_eq!(service["selector"]["quorate.dev/role"] == "leader", has_label, "{service}");
        assert_eq!(service["publishNotReadyAddresses"] == true, has_label, "{service}");
        assert!(passwords() == first_passwords, "the voters keep their passwords");
        leader = successor;
    }
}

#[test]
#[ignore = "tier 3"]
fn adding_and_removing_leader_label_spares_standbys_under_helm_3() {
    assert_only_leaders_get_traffic_while_label_comes_and_goes("helm-3");
}

#[test]
#[ignore = "tier 3"]
fn adding_and_removing_leader_label_spares_standbys_under_helm_4() {
    assert_only_leaders_get_traffic_while_label_comes_and_goes("helm-4");
}
