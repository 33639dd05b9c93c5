//! Reports labelled pods that run without a candidate, because they were created before the webhook and the
//! policy existed, or an earlier version let them pass.
//!
//! The injector never deletes such pods: their owner has to choose when the work is interrupted.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::metrics::Metrics;
use crate::namespace::{LabelledPod, Namespace};

/// The time between listings. No new labelled pod can lack a candidate, so the interval mostly decides how
/// soon the alert clears.
const INTERVAL: Duration = Duration::from_mins(1);
/// The delay after a failed listing. During an installation, the injector may start before its RBAC objects
/// exist.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum number of pod names per workload in a log line.
const MAX_LOGGED_PODS: usize = 5;

/// The names of the pods without a candidate, by their workload.
type PodsByWorkload = BTreeMap<String, Vec<String>>;

/// Periodically reports the pods without a candidate in each namespace. Never returns.
pub(crate) async fn run(namespaces: &[Namespace], metrics: &Metrics) {
    // One namespace is listed at a time, which bounds the memory.
    let listing = Mutex::new(());
    join_all(namespaces.iter().map(|namespace| poll_namespace(namespace, &listing, metrics))).await;
}

async fn poll_namespace(namespace: &Namespace, listing: &Mutex<()>, metrics: &Metrics) {
    let mut known = PodsByWorkload::new();
    let mut last_problem = None;
    loop {
        let guard = listing.lock().await;
        let pods = namespace.labelled_pods().await;
        drop(guard);
        let problem = pods.as_ref().as_ref().err().cloned();
        metrics.pods_listed.with_label_values(&[&namespace.name]).set(problem.is_none().into());
        match &*pods {
            Ok(pods) => known = report(&namespace.name, pods, &known, metrics),
            Err(_) if problem == last_problem => {}
            Err(problem) => tracing::warn!(
                namespace = namespace.name,
                problem,
                "cannot look for pods without a candidate; trying again"
            ),
        }
        tokio::time::sleep(if problem.is_some() { RETRY_INTERVAL } else { INTERVAL }).await;
        last_problem = problem;
    }
}

fn report(
    namespace: &str,
    pods: &[LabelledPod],
    known: &PodsByWorkload,
    metrics: &Metrics,
) -> PodsByWorkload {
    let mut found = PodsByWorkload::new();
    for pod in pods.iter().filter(|pod| pod.lacks_candidate) {
        found.entry(pod.workload.clone()).or_default().push(pod.name.clone());
    }

    for (workload, names) in &found {
        let count = i64::try_from(names.len()).unwrap_or(i64::MAX);
        metrics.pods_without_candidate.with_label_values(&[namespace, workload]).set(count);
        if known.get(workload) != Some(names) {
            tracing::warn!(
                namespace,
                workload,
                pods = names[..names.len().min(MAX_LOGGED_PODS)].join(","),
                count,
                "these labelled pods have no candidate, so they may all work: restart their workload. Its new pods get one, or are refused with the reason"
            );
        }
    }

    for workload in known.keys().filter(|workload| !found.contains_key(*workload)) {
        // The removal cannot fail, because the previous report has set this series.
        let _ = metrics.pods_without_candidate.remove_label_values(&[namespace, workload]);
    }

    found
}
