//! The work of `billing.yaml`, as its sink sees it.

use std::collections::BTreeSet;

use super::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};

/// What the pods of billing.yaml have reported to the sink, in the order of arrival: term and pod.
pub struct WorkLog<'a> {
    pub namespace: &'a TestNamespace,
    /// The sink's list that has them.
    pub list: &'a str,
}

impl WorkLog<'_> {
    pub fn start(namespace: &TestNamespace) -> WorkLog<'_> {
        let objects = include_str!("../manifests/voters.yaml").split("---\n");
        namespace
            .apply(&objects.filter(|object| object.contains("name: sink")).collect::<Vec<_>>().join("---\n"));
        namespace.kubectl_stdout(&["wait", "pod/sink", "--for=condition=Ready", "--timeout=3m"]);
        WorkLog { namespace, list: "acts" }
    }

    fn all(&self) -> Vec<(u64, String)> {
        let listed = self.namespace.kubectl_stdout(&[
            "exec",
            "sink",
            "--",
            "redis-cli",
            "lrange",
            self.list,
            "0",
            "-1",
        ]);
        let records = listed.lines().filter_map(|line| line.split_once(' '));
        records.map(|(term, pod)| (term.parse().unwrap(), pod.to_owned())).collect()
    }

    pub fn clear(&self) {
        self.namespace.kubectl_stdout(&["exec", "sink", "--", "redis-cli", "del", self.list]);
    }

    /// Asserts that the first leader has been the only one, and still works.
    pub fn assert_first_term_continues(&self) {
        let first = self.all().remove(0);
        self.clear();
        assert_eq!(self.await_term_after(0), first);
    }

    pub fn await_three_workers_without_term(&self) {
        eventually("all three pods work", TEST_TIMEOUT, || {
            self.all().into_iter().filter(|(term, _)| *term == 0).collect::<BTreeSet<_>>().len() == 3
        });
    }

    /// How many pods work now. Each acts ten times a second.
    pub fn count_workers(&self) -> usize {
        self.clear();
        eventually("forty actions", TEST_TIMEOUT, || self.all().len() >= 40);
        self.all().into_iter().map(|(_, pod)| pod).collect::<BTreeSet<_>>().len()
    }

    /// One pod works without a candidate, and no leader has worked since it began.
    pub fn assert_one_pod_has_taken_over_without_a_term(&self) {
        eventually("a pod works without a term", TEST_TIMEOUT, || {
            self.all().iter().any(|(term, _)| *term == 0)
        });
        let since: BTreeSet<_> = self.all().into_iter().skip_while(|(term, _)| *term > 0).collect();
        assert_eq!(since.len(), 1, "{since:?}");
        assert_eq!(self.namespace.get(&["deployment/billing"])["spec"]["replicas"], 1);
    }

    /// Waits until the latest record has a term above `former`, and returns that record.
    pub fn await_term_after(&self, former: u64) -> (u64, String) {
        let mut last = None;
        eventually("the next leader acts", TEST_TIMEOUT, || {
            last = self.all().pop().filter(|(term, _)| *term > former);
            last.is_some()
        });
        last.unwrap()
    }

    /// No pod without a candidate has worked after the first leader.
    pub fn assert_old_pods_have_stopped_first(&self) {
        self.await_term_after(0);
        let mut terms: Vec<u64> = self.all().into_iter().map(|(term, _)| term).collect();
        terms.dedup();
        assert!(terms[0] == 0 && terms.is_sorted(), "{terms:?}");
    }

    /// Asserts that each record has a term, and none came after one of a later term. Returns the number of terms.
    pub fn assert_one_at_a_time(&self) -> usize {
        let mut turns = self.all();
        turns.dedup();
        assert!(
            turns[0].0 > 0 && turns.is_sorted_by(|one, next| one.0 < next.0),
            "two acted at once: {turns:?}"
        );
        turns.len()
    }

    /// Kills the active worker, or the candidate that is its parent, and waits for the next one.
    pub fn kill(&self, process: &str) {
        let (term, pod) = self.await_term_after(0);
        let line = format!("kill -KILL $(cat /tmp/{process})");
        // The container may end before kubectl has the exit code.
        drop(
            self.namespace
                .kubectl(&["exec", &pod, "--container=billing", "--", "sh", "-c", &line])
                .output()
                .unwrap(),
        );
        self.await_term_after(term);
    }
}

pub fn await_old_pods_deleted(namespace: &TestNamespace, selector: &str) {
    eventually("the old pods are gone", TEST_TIMEOUT, || {
        let pods = namespace.get(&["pods", "--selector", selector]);
        pods["items"].as_array().unwrap().iter().all(|pod| pod["metadata"]["deletionTimestamp"].is_null())
    });
}
