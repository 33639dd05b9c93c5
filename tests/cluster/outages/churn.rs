//! The churn alert for the chart's default pods, with a real Deployment controller and a real Prometheus.

use std::collections::BTreeSet;
use std::fs;

use serde_json::json;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name};
use crate::harness::prometheus::{self, CHURN, Prometheus};
use crate::harness::release::Release;
use crate::harness::watch::CANDIDATES;
use crate::harness::work_log::await_old_pods_deleted;

const OBJECT: &str = "elector-quorate";

fn value(prometheus: &Prometheus, expression: &str) -> Option<u32> {
    prometheus.query(expression).first()?["value"][1].as_str()?.parse().ok()
}

/// Waits until three pods are Ready and scraped, and one of them leads. Returns that pod.
fn await_stable_leader(release: &Release, prometheus: &Prometheus) -> String {
    await_old_pods_deleted(release.namespace, CANDIDATES);
    let mut leader = None;
    eventually("three pods are scraped, and one leads", TEST_TIMEOUT, || {
        let pods: BTreeSet<_> = release.candidates().iter().filter(|pod| is_ready(pod)).map(name).collect();
        let series = prometheus.query("quorate_is_leader");
        let scraped = series.iter().map(|one| one["metric"]["pod"].as_str().unwrap().to_owned());
        leader = release.leader().filter(|leader| pods.contains(leader));
        pods.len() == 3 && pods == scraped.collect() && leader.is_some()
    });
    leader.unwrap()
}

/// Asks until the disruption budget allows the eviction, as `kubectl drain` does.
fn evict(namespace: &TestNamespace, pod: &str) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let metadata = json!({"name": pod, "namespace": namespace.name});
    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata});
    fs::write(&file, eviction.to_string()).unwrap();
    let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", namespace.name);
    eventually("the pod is evicted", TEST_TIMEOUT, || {
        namespace.kubectl(&["create", "--raw", &path, "-f"]).arg(file.path()).status().unwrap().success()
    });
}

#[test]
#[ignore = "tier 3"]
fn churn_alert_fires_for_evictions_but_not_rollout() {
    let namespace = TestNamespace::new("churn");
    prometheus::install_crds(&namespace);
    let values = [
        "--set=election=orders,serviceMonitor.enabled=true,serviceMonitor.interval=5s,prometheusRule.enabled=true",
        "--set=commonLabels.release=STACK",
    ];
    let release = Release::install(&namespace, "helm-4", &values);
    let prometheus = Prometheus::with_operator(&namespace);
    await_stable_leader(&release, &prometheus);

    namespace.kubectl_stdout(&["rollout", "restart", "deployment", OBJECT]);
    namespace.kubectl_stdout(&["rollout", "status", "deployment", OBJECT, "--timeout=5m"]);
    let mut leader = await_stable_leader(&release, &prometheus);
    eventually("the rules have seen the rollout", TEST_TIMEOUT, || {
        value(&prometheus, "quorate:leader_changes") > Some(0)
    });

    let count = || value(&prometheus, "quorate:lease_churn");
    let history =
        || namespace.kubectl_stdout(&["exec", &format!("deploy/{OBJECT}"), "--", "/quorate", "history"]);
    for evictions in 0..4 {
        assert_eq!(count(), Some(evictions), "only evictions count:\n{}", history());
        assert_eq!(prometheus.firing(CHURN), [""; 0]);
        evict(&namespace, &leader);
        leader = await_stable_leader(&release, &prometheus);
        eventually("the eviction is counted", TEST_TIMEOUT, || count() > Some(evictions));
    }
    eventually("the alert fires", TEST_TIMEOUT, || prometheus.firing(CHURN) == ["orders"]);
    assert_eq!(count(), Some(4), "{}", history());
}
