//! Reports labelled pods that run without a candidate. They were made before the webhook and the policy existed.
//!
//! It deletes none, because their owner has to choose when the work is interrupted.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::metrics::Metrics;
use crate::namespace::{LabelledPod, Namespace};

/// No new such pod can be made, so this mostly decides how soon the alert clears.
const INTERVAL: Duration = Duration::from_mins(1);
/// After a failure. In an installation the rights may come later than the injector.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// So many pods of a workload are named in the log.
const MAX_NAMED: usize = 5;

/// The names of the pods without a candidate, by their workload.
type Found = BTreeMap<String, Vec<String>>;

/// Never returns.
pub(crate) async fn run(namespaces: &[Namespace], metrics: &Metrics) {
    // One namespace is listed at a time, which bounds the memory.
    let listing = Mutex::new(());
    join_all(namespaces.iter().map(|namespace| follow(namespace, &listing, metrics))).await;
}

async fn follow(namespace: &Namespace, listing: &Mutex<()>, metrics: &Metrics) {
    let mut known = Found::new();
    let mut last_problem = None;
    loop {
        let turn = listing.lock().await;
        let pods = namespace.labelled_pods().await;
        drop(turn);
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

fn report(namespace: &str, pods: &[LabelledPod], known: &Found, metrics: &Metrics) -> Found {
    let mut found = Found::new();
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
                pods = names[..names.len().min(MAX_NAMED)].join(","),
                count,
                "these labelled pods have no candidate, so they all work: delete them, and their successors get one"
            );
        }
    }
    for workload in known.keys().filter(|workload| !found.contains_key(*workload)) {
        // It has been set before.
        let _ = metrics.pods_without_candidate.remove_label_values(&[namespace, workload]);
    }
    found
}
