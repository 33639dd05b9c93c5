//! Elections of one name in one namespace: a leader removes only the labels of its own election.

use std::path::PathBuf;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Patch, PatchParams};
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use serde_json::json;

use crate::namespace::{ALL_PUBLISHERS, TestNamespace, annotation};
use crate::repair::FUTURE_TERM;

/// Long enough that no leader withdraws its own label on a busy machine.
const TTL: Duration = Duration::from_secs(6);
const TERM_ANNOTATION: &str = "quorate.dev/role-term";
const VOTERS_ANNOTATION: &str = "quorate.dev/role-voters";

/// The pods `a` and `b`, whose account has only the permissions for the label.
struct Pods {
    namespace: TestNamespace,
    kubeconfig: PathBuf,
}

impl Pods {
    fn new(test: &str) -> Self {
        let namespace = TestNamespace::new(test);
        let kubeconfig = namespace.account("label");
        namespace.pod("a");
        namespace.pod("b");
        Self { namespace, kubeconfig }
    }

    /// Starts a candidate in the pod, and waits until the pod has the label of that candidate's term. A leader
    /// has dealt with the labels of other pods by then.
    fn start_leader(&self, name: &str, launch: Launch) -> Agent {
        let pod = || self.namespace.get_pod(name);
        let leader = self.namespace.in_pod(launch, &pod(), &self.kubeconfig, &ALL_PUBLISHERS[..1]).start();
        eventually("the leader has its label", || {
            let term = leader.term().map(|term| term.to_string());
            term.is_some()
                && annotation(&pod().metadata, TERM_ANNOTATION) == term
                && self.namespace.has_label(name)
        });
        leader
    }

    /// Sets an annotation of the pod to a number, or removes the annotation.
    fn annotate(&self, name: &str, key: &str, value: Option<u64>) {
        let patch =
            Patch::Merge(json!({"metadata": {"annotations": {key: value.map(|value| value.to_string())}}}));
        self.namespace
            .block_on(self.namespace.api::<Pod>().patch(name, &PatchParams::default(), &patch))
            .unwrap();
    }

    fn labels(&self) -> [bool; 2] {
        ["a", "b"].map(|name| self.namespace.has_label(name))
    }
}

fn candidate(name: &str, voters: &Voters) -> Launch {
    Launch::new(name, voters.urls(), TTL)
}

/// A candidate during a change from the `former` voters to the `present` ones.
fn changing_candidate(name: &str, former: &Voters, present: &Voters) -> Launch {
    let former: Vec<_> = former.urls().iter().map(|(name, url)| format!("{name}={url}")).collect();
    let present = ["d", "e", "f"].into_iter().zip(present.servers.iter().map(LocalServer::url));
    Launch::new(name, present, TTL).environment("QUORATE_FORMER_VOTERS", &former.join(","))
}

/// The second leader meets a label with a lower term. Then the first restarts, and meets one with a higher term.
fn assert_both_keep_labels(test: &str, first: impl Fn() -> Launch, second: Launch) {
    let pods = Pods::new(test);
    let leader = pods.start_leader("a", first());
    let other = pods.start_leader("b", second);
    assert_eq!(pods.labels(), [true, true]);

    assert_eq!(leader.terminate().0, Some(0));
    other.crash();
    pods.annotate("b", TERM_ANNOTATION, Some(FUTURE_TERM));
    let _leader = pods.start_leader("a", first());
    assert_eq!(pods.labels(), [true, true]);
}

#[test]
fn leaders_on_other_voters_keep_their_labels() {
    let [ours, theirs] = [(); 2].map(|()| Voters::warmed_up(3, TTL));
    assert_both_keep_labels("other-voters", || candidate("a", &ours), candidate("b", &theirs));
}

#[test]
fn leaders_with_other_key_prefixes_keep_their_labels() {
    let voters = Voters::warmed_up(3, TTL);
    let second = candidate("b", &voters).flag("--key-prefix", "other");
    assert_both_keep_labels("other-prefix", || candidate("a", &voters), second);
}

#[test]
fn stale_label_is_removed_during_change_of_voters() {
    let former = Voters::warmed_up(3, TTL);
    let present = Voters::new(3);
    let pods = Pods::new("changing");
    pods.start_leader("a", candidate("a", &former)).crash();
    let successor = pods.start_leader("b", changing_candidate("b", &former, &present));
    assert_eq!(pods.labels(), [false, true]);

    // A rollback of the change.
    successor.crash();
    let _leader = pods.start_leader("a", candidate("a", &former));
    assert_eq!(pods.labels(), [true, false]);
}

#[test]
fn stale_label_without_voters_annotation_is_removed() {
    let voters = Voters::warmed_up(3, TTL);
    let pods = Pods::new("released");
    pods.start_leader("a", candidate("a", &voters)).crash();
    pods.annotate("a", VOTERS_ANNOTATION, None);
    let _successor = pods.start_leader("b", candidate("b", &voters));
    assert_eq!(pods.labels(), [false, true]);
}

/// A container that restarts reads its configuration again.
#[test]
fn pod_that_restarts_on_other_voters_ignores_its_former_term() {
    let [former, present] = [(); 2].map(|()| Voters::warmed_up(3, TTL));
    let pods = Pods::new("moved");
    pods.start_leader("a", candidate("a", &former)).crash();
    pods.annotate("a", TERM_ANNOTATION, Some(FUTURE_TERM));

    pods.start_leader("a", candidate("a", &present)).crash();
    let _successor = pods.start_leader("b", candidate("b", &present));
    assert_eq!(pods.labels(), [false, true]);
}
