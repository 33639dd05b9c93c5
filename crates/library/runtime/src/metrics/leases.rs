//! The series of the leases that an agent holds for its clients. Lease names are unbounded in number, so they
//! are not labels.

use std::sync::Arc;
use std::time::Duration;

use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts, Registry};
use quorate_proto::words;

use super::families::register;
use crate::report::metrics_sink::{MetricEvent, MetricsSink};

/// Buckets for wait and hold times: from acquiring a free lock within a host to a leadership of a day.
const DURATION_BUCKETS: &[f64] =
    &[0.001, 0.005, 0.025, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 3600.0, 86_400.0];

words! {
    /// How a lease was requested.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LeaseKind {
        /// A lock, whose waiters take turns. Pauses and switchovers do not apply.
        Lock = "lock",
        /// The leadership of an election.
        Campaign = "campaign",
    }
}

words! {
    /// Why a request got no lease, or why a lease ended without a release by its client.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LeaseFailure {
        /// Another client holds the lease.
        Locked = "locked",
        /// Too few voters respond.
        VotersMissing = "voters_missing",
        /// The voters started too recently to grant a lease.
        VotersStarted = "voters_started",
        /// The request's wait ended before the outcome was known.
        Undecided = "undecided",
        /// An operator has paused the election, or asked this agent to resign.
        Paused = "paused",
        /// The voters store a list of voters that differs from the agent's.
        OtherVoters = "other_voters",
        /// The voters store another record format.
        OtherFormat = "other_format",
        /// The voters' data was written with another setting of `trustServers`.
        OtherTrustServers = "other_trust_servers",
        /// The agent has reached its limit of leases.
        TooManyLeases = "too_many_leases",
        /// The agent has reached its limit of waiting requests.
        TooManyWaiting = "too_many_waiting",
        /// The agent is shutting down.
        ShuttingDown = "shutting_down",
        /// The client disconnected while waiting for the lease.
        Abandoned = "abandoned",
        /// The lease expired, because its client neither renewed nor deleted it.
        Expired = "expired",
        /// The voters did not renew the lease, or the clocks could not be trusted.
        Lost = "lost",
    }
}

/// The metrics of an agent's leases. Clones update the same series.
#[derive(Clone)]
pub struct LeaseMetrics {
    held: IntGaugeVec,
    waiting: IntGaugeVec,
    wait_time: HistogramVec,
    hold_time: HistogramVec,
    failures: IntCounterVec,
}

/// Forwards the metric events of locks, except for acquisitions and releases, which would look like a
/// flapping leader.
pub struct LockMetricsSink(pub Arc<dyn MetricsSink>);

impl LeaseMetrics {
    pub(super) fn register(registry: &Registry) -> prometheus::Result<Self> {
        let gauge = |name, help| register(registry, IntGaugeVec::new(Opts::new(name, help), &["kind"])?);
        let histogram = |name, help| {
            let options = HistogramOpts::new(name, help).buckets(DURATION_BUCKETS.to_vec());
            register(registry, HistogramVec::new(options, &["kind"])?)
        };

        let failures = Opts::new(
            "quorate_lease_failures_total",
            "Requests that got no lease, and leases that expired or were lost",
        );
        let metrics = Self {
            held: gauge("quorate_leases_held", "The number of leases that the agent holds for its clients")?,
            waiting: gauge("quorate_leases_waiting", "The number of requests that wait for a lease")?,
            wait_time: histogram(
                "quorate_lease_wait_seconds",
                "Time from the request for a lease to its grant",
            )?,
            hold_time: histogram(
                "quorate_lease_hold_seconds",
                "Time from the grant of a lease to its release",
            )?,
            failures: register(registry, IntCounterVec::new(failures, &["kind", "reason"])?)?,
        };

        for kind in LeaseKind::ALL.iter().map(|kind| kind.word()) {
            metrics.held.get_metric_with_label_values(&[kind])?;
            metrics.waiting.get_metric_with_label_values(&[kind])?;
            metrics.wait_time.get_metric_with_label_values(&[kind])?;
            metrics.hold_time.get_metric_with_label_values(&[kind])?;
            for failure in LeaseFailure::ALL {
                metrics.failures.get_metric_with_label_values(&[kind, failure.word()])?;
            }
        }

        Ok(metrics)
    }

    /// The number of leases of this kind that are held.
    #[must_use]
    pub fn held(&self, kind: LeaseKind) -> u64 {
        self.held.with_label_values(&[kind.word()]).get().try_into().unwrap_or_default()
    }

    /// The number of requests that wait for a lease of this kind.
    #[must_use]
    pub fn waiting(&self, kind: LeaseKind) -> u64 {
        self.waiting.with_label_values(&[kind.word()]).get().try_into().unwrap_or_default()
    }

    /// Adds `change`, which may be negative, to the number of waiting requests.
    pub fn add_waiting(&self, kind: LeaseKind, change: i64) {
        self.waiting.with_label_values(&[kind.word()]).add(change);
    }

    /// Records that a request got its lease, and how long the request waited.
    pub fn granted(&self, kind: LeaseKind, waited: Duration) {
        self.held.with_label_values(&[kind.word()]).inc();
        self.wait_time.with_label_values(&[kind.word()]).observe(waited.as_secs_f64());
    }

    /// Records that a lease was released, and how long it was held.
    pub fn released(&self, kind: LeaseKind, held: Duration) {
        self.held.with_label_values(&[kind.word()]).dec();
        self.hold_time.with_label_values(&[kind.word()]).observe(held.as_secs_f64());
    }

    /// Counts a request that got no lease, or a lease that expired or was lost.
    pub fn failed(&self, kind: LeaseKind, failure: LeaseFailure) {
        self.failures.with_label_values(&[kind.word(), failure.word()]).inc();
    }
}

impl MetricsSink for LockMetricsSink {
    fn record(&self, event: MetricEvent) {
        let is_leadership_event = matches!(
            event,
            MetricEvent::Attempt(_)
                | MetricEvent::Elected(_)
                | MetricEvent::Ended(_)
                | MetricEvent::FailedOver { .. }
        );
        if !is_leadership_event {
            self.0.record(event);
        }
    }
}
