//! Releases of the README's example, as the clients of its Service see them.

use std::process::Stdio;
use std::sync::mpsc::Receiver;

use nix::sys::signal::Signal;
use quorate_testkit::process::{Process, outcome};
use serde_json::json;

use super::documented::Terminal;
use super::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, eventually, is_ready, name};
use super::local_cluster::LocalCluster;
use super::watch::CANDIDATES;
use super::work::Container;

const UPGRADE: &str =
    "helm upgrade --install leader charts/quorate --values deploy/examples/worker-values.yaml";

/// The example in a namespace, and a client of its Service.
struct Example<'a> {
    namespace: &'a TestNamespace,
    terminal: Terminal,
}

impl<'a> Example<'a> {
    fn install(namespace: &'a TestNamespace, helm: &str, command: &str) -> Self {
        let terminal = Terminal::with_helm(namespace, helm);
        terminal.run("kubectl run client --image=busybox:1.36.1 -- sleep 3600");
        terminal.run(command);
        Self { namespace, terminal }
    }

    /// The pod that responds at the Service.
    fn responder(&self) -> Option<String> {
        let request = "timeout 10 kubectl exec client -- wget -qO- http://leader-quorate-leader:8080";
        let page = outcome(self.terminal.command(request).output().unwrap()).ok()?;
        Some(page.trim().to_owned())
    }

    fn await_responder(&self, what: &str, is_expected: impl Fn(&str) -> bool) -> String {
        let mut responder = None;
        eventually(what, TEST_TIMEOUT, || {
            responder = self.responder().filter(|pod| is_expected(pod));
            responder.is_some()
        });
        responder.unwrap()
    }

    fn candidates(&self) -> Vec<String> {
        self.namespace.pods(CANDIDATES).iter().map(name).collect()
    }

    fn is_ready(&self, pod: &str) -> bool {
        self.namespace.pods(CANDIDATES).iter().any(|one| name(one) == pod && is_ready(one))
    }

    /// Waits until only pods of the newest revision are left and a Ready one responds, and returns that pod.
    fn await_rollout(&self) -> String {
        eventually("the rollout has ended", TEST_TIMEOUT, || {
            let deployment = self.namespace.get(&["deployment/leader-quorate"]);
            let status = &deployment["status"];
            status["observedGeneration"] == deployment["metadata"]["generation"]
                && status["updatedReplicas"] == 3
                && status["replicas"] == 3
        });
        self.await_responder("a Ready pod responds", |pod| self.is_ready(pod))
    }
}

/// Helm's flag for a release whose worker is this script.
fn worker(script: &str) -> String {
    format!("--set-json 'work.command={}'", json!(["sh", "-c", script]))
}

/// Records each state of the Service's endpoints.
struct EndpointWatch {
    _kubectl: Process,
    /// For each state, the pods that get traffic, separated by blanks.
    states: Receiver<String>,
    first: String,
}

impl EndpointWatch {
    fn start(namespace: &TestNamespace) -> Self {
        let mut command = namespace.kubectl(&[
            "get",
            "endpointslices",
            "--watch",
            "--selector=kubernetes.io/service-name=leader-quorate-leader",
            "--template={{range .endpoints}}{{if .conditions.ready}}{{.targetRef.name}} {{end}}{{end}}{{println}}",
        ]);
        let mut kubectl = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        let states = kubectl.lines();
        let first = states.recv_timeout(TEST_TIMEOUT).unwrap();
        Self { _kubectl: kubectl, states, first }
    }

    /// The pods that got traffic, in order, until it has moved to `last`. Asserts that no two got it at the same time.
    fn pods_until(self, last: &str) -> Vec<String> {
        let mut pods = vec![self.first.trim().to_owned()];
        while pods.len() < 2 || pods.last().unwrap() != last {
            let state = self.states.recv_timeout(TEST_TIMEOUT).unwrap_or_else(|_| panic!("only {pods:?}"));
            assert!(state.split_whitespace().count() <= 1, "two endpoints after {pods:?}: {state}");
            pods.extend(state.split_whitespace().map(str::to_owned));
            pods.dedup();
        }
        pods
    }
}

#[test]
fn service_responds_from_new_pod_during_its_trial() {
    let namespace = TestNamespace::new("on-trial");
    let example = Example::install(&namespace, "helm-4", UPGRADE);
    let old_leader = example.await_rollout();
    let old_pods = example.candidates();
    let endpoints = EndpointWatch::start(&namespace);

    // The trial outlasts the test.
    example.terminal.run(&format!("{UPGRADE} --set minReadySeconds=3600"));
    let new_leader =
        example.await_responder("a new pod responds", |pod| !old_pods.iter().any(|old| old == pod));
    assert!(!example.is_ready(&new_leader), "readiness waits for the trial");
    assert!(example.candidates().contains(&old_leader), "the last good pod stays");
    assert_eq!(endpoints.pods_until(&new_leader), [old_leader, new_leader]);
}

/// A suspended leader cannot remove its label, and the Service ignores that its pod is no longer Ready.
#[test]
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

    example.terminal.run(&format!("{UPGRADE} --set work.trialTimeout=15s {}", worker(script)));
    let status = ["exec", &good, "--container=work", "--", "/opt/quorate/quorate", "status"];
    eventually("the trial has failed", TEST_TIMEOUT, || {
        combined_output(&namespace.kubectl(&status).output().unwrap()).contains("has failed")
    });
    example.await_responder("the last good pod responds", |pod| pod == good && example.is_ready(pod));
}

#[test]
fn last_good_pod_outlives_release_that_crashes() {
    assert_last_good_pod_outlives("exit 3");
}

#[test]
fn last_good_pod_outlives_release_that_hangs() {
    assert_last_good_pod_outlives("exec sleep 3600");
}

#[test]
fn helm_3_atomic_rolls_back_release_that_serves_and_then_crashes() {
    let namespace = TestNamespace::new("atomic");
    let example = Example::install(&namespace, "helm-3", UPGRADE);
    let good = example.await_rollout();
    let good_pods = example.candidates();
    let endpoints = EndpointWatch::start(&namespace);

    let crashing = worker("hostname >/tmp/index.html; httpd -p 8080 -h /tmp; sleep 15; exit 3");
    let upgrade = format!("{UPGRADE} --atomic --timeout=90s --set minReadySeconds=60 {crashing}");
    let error = outcome(example.terminal.command(&upgrade).output().unwrap()).unwrap_err();
    assert!(error.contains("has been rolled back"), "{error}");

    assert_eq!(example.await_rollout(), good);
    let served = endpoints.pods_until(&good);
    assert!(served.len() == 3 && !good_pods.contains(&served[1]), "only the pod on trial served: {served:?}");
}

fn assert_only_leaders_get_traffic_while_label_comes_and_goes(helm: &str) {
    let former = format!("{UPGRADE} --set gates.podLabel.enabled=false");
    let namespace = TestNamespace::new("relabel");
    let example = Example::install(&namespace, helm, &former);
    let mut leader = example.await_rollout();
    let passwords = || namespace.get(&["secret/leader-quorate-voters"])["data"].clone();
    let first_passwords = passwords();

    for (command, has_label) in [(UPGRADE, true), (&former, false)] {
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
fn adding_and_removing_leader_label_spares_standbys_under_helm_3() {
    assert_only_leaders_get_traffic_while_label_comes_and_goes("helm-3");
}

#[test]
fn adding_and_removing_leader_label_spares_standbys_under_helm_4() {
    assert_only_leaders_get_traffic_while_label_comes_and_goes("helm-4");
}
