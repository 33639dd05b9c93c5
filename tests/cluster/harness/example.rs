//! The README's example in a namespace, and what the clients of its Service see.

use std::process::Stdio;
use std::sync::mpsc::Receiver;

use quorate_testkit::process::{Process, outcome};
use serde_json::json;

use super::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name};
use super::watch::CANDIDATES;
use crate::installation::documented::Terminal;

pub const UPGRADE: &str =
    "helm upgrade --install leader charts/quorate --values deploy/examples/worker-values.yaml";

/// The example in a namespace, and a client of its Service.
pub struct Example<'a> {
    namespace: &'a TestNamespace,
    pub terminal: Terminal,
}

impl<'a> Example<'a> {
    pub fn install(namespace: &'a TestNamespace, helm: &str, command: &str) -> Self {
        let terminal = Terminal::with_helm(namespace, helm);
        terminal.run("kubectl run client --image=busybox:1.36.1 -- sleep 3600");
        terminal.run(command);
        Self { namespace, terminal }
    }

    /// Runs a command that must fail, and returns its message.
    pub fn error(&self, command: &str) -> String {
        let error = outcome(self.terminal.command(command).output().unwrap()).unwrap_err();
        println!("$ {command}\n{error}");
        error
    }

    /// The pod that responds at the Service.
    fn responder(&self) -> Option<String> {
        let request = "timeout 10 kubectl exec client -- wget -qO- http://leader-quorate-leader:8080";
        let page = outcome(self.terminal.command(request).output().unwrap()).ok()?;
        Some(page.trim().to_owned())
    }

    pub fn await_responder(&self, what: &str, is_expected: impl Fn(&str) -> bool) -> String {
        let mut responder = None;
        eventually(what, TEST_TIMEOUT, || {
            responder = self.responder().filter(|pod| is_expected(pod));
            responder.is_some()
        });
        responder.unwrap()
    }

    pub fn candidates(&self) -> Vec<String> {
        self.namespace.pods(CANDIDATES).iter().map(name).collect()
    }

    pub fn is_ready(&self, pod: &str) -> bool {
        self.namespace.pods(CANDIDATES).iter().any(|one| name(one) == pod && is_ready(one))
    }

    /// Waits until only pods of the newest revision are left and a Ready one responds, and returns that pod.
    pub fn await_rollout(&self) -> String {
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
pub fn worker(script: &str) -> String {
    format!("--set-json 'work.command={}'", json!(["sh", "-c", script]))
}

/// Records each state of the Service's endpoints.
pub struct EndpointWatch {
    _kubectl: Process,
    /// For each state, the pods that get traffic, separated by blanks.
    states: Receiver<String>,
    first: String,
}

impl EndpointWatch {
    pub fn start(namespace: &TestNamespace) -> Self {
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
    pub fn pods_until(self, last: &str) -> Vec<String> {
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
