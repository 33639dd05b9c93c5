//! The injector's series for Prometheus. docs/reference/webhook.md lists them.

use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry, TextEncoder};
use quorate_proto::words;

/// The label for a pod's namespace. Prometheus already sets `namespace` to the injector's own namespace.
const NAMESPACE_LABEL: &str = "pod_namespace";

words! {
    #[derive(Clone, Copy)]
    pub(crate) enum Outcome {
        Injected = "injected",
        /// The pod had a candidate already.
        Unchanged = "unchanged",
        Refused = "refused",
    }
}

/// The injector's Prometheus metrics. Clones share the same series.
#[derive(Clone)]
pub(crate) struct Metrics {
    registry: Registry,
    reviews: IntCounterVec,
    pub(crate) pods_without_candidate: IntGaugeVec,
    pub(crate) pods_listed: IntGaugeVec,
}

impl Metrics {
    pub(crate) fn new() -> prometheus::Result<Self> {
        let options = |name: &str, help: &str| Opts::new(format!("quorate_injector_{name}"), help);
        let metrics = Self {
            registry: Registry::new(),
            reviews: IntCounterVec::new(
                options("reviews_total", "Pods that were sent to the injector"),
                &["result"],
            )?,
            pods_without_candidate: IntGaugeVec::new(
                options("pods_without_candidate", "Labelled pods that run without a candidate"),
                &[NAMESPACE_LABEL, "workload"],
            )?,
            pods_listed: IntGaugeVec::new(
                options("pods_listed", "1 if the last listing of the labelled pods has succeeded"),
                &[NAMESPACE_LABEL],
            )?,
        };

        metrics.registry.register(Box::new(metrics.reviews.clone()))?;
        metrics.registry.register(Box::new(metrics.pods_without_candidate.clone()))?;
        metrics.registry.register(Box::new(metrics.pods_listed.clone()))?;
        // Export each counter at 0, or `increase` would miss the first review.
        for outcome in Outcome::ALL {
            metrics.reviews.with_label_values(&[outcome.word()]).reset();
        }
        Ok(metrics)
    }

    pub(crate) fn count(&self, outcome: Outcome) {
        self.reviews.with_label_values(&[outcome.word()]).inc();
    }

    pub(crate) fn text(&self) -> prometheus::Result<String> {
        TextEncoder::new().encode_to_string(&self.registry.gather())
    }
}
