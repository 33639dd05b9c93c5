//! The series of the leases that an agent holds for its clients. Names are not labels: there may be any number of them.

use std::sync::Arc;
use std::time::Duration;

use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts, Registry};
use quorate_proto::words;

use super::families::register;
use crate::{MetricEvent, MetricsSink};

/// From a free lock within a host to a leadership of a day.
const SECONDS: &[f64] = &[0.001, 0.005, 0.025, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 3600.0, 86_400.0];

words! {
    /// How a lease was requested.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LeaseKind {
        /// It takes turns, and ignores operators.
        Lock = "lock",
        /// It is a leadership of an election.
        Campaign = "campaign",
    }
}

words! {
    /// Why a request got no lease, or a lease ended badly.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LeaseFailure {
        /// Somebody else has the name.
        Locked = "locked",
        /// Too few voters respond.
        VotersMissing = "voters_missing",
        /// The voters are too young.
        VotersStarted = "voters_started",
        /// The wait was too short to tell.
        Undecided = "undecided",
        /// An operator has paused the election, or asked this agent to resign.
        Paused = "paused",
        /// The voters have another list of voters.
        OtherVoters = "other_voters",
        /// The voters have the data of another version.
        OtherFormat = "other_format",
        /// The voters have the data of another `trustServers`.
        OtherTrustServers = "other_trust_servers",
        /// The limit of leases.
        TooManyLeases = "too_many_leases",
        /// The limit of waiting requests.
        TooManyWaiting = "too_many_waiting",
        /// The agent is ending.
        ShuttingDown = "shutting_down",
        /// The client left while it waited.
        Abandoned = "abandoned",
        /// The client did not delete its lease.
        Expired = "expired",
        /// The voters did not renew the lease, or the clocks could not be trusted.
        Lost = "lost",
    }
}

/// Counts leases. Clones count together.
#[derive(Clone)]
pub struct LeaseMetrics {
    held: IntGaugeVec,
    waiting: IntGaugeVec,
    wait_time: HistogramVec,
    hold_time: HistogramVec,
    failures: IntCounterVec,
}

/// Passes on what locks learn about the voters and their renewals. Their elections would look like a flapping leader.
pub struct LockSink(pub Arc<dyn MetricsSink>);

impl LeaseMetrics {
    pub(super) fn register(registry: &Registry) -> prometheus::Result<Self> {
        let gauge =
            |name, meaning| register(registry, IntGaugeVec::new(Opts::new(name, meaning), &["kind"])?);
        let histogram = |name, meaning| {
            let options = HistogramOpts::new(name, meaning).buckets(SECONDS.to_vec());
            register(registry, HistogramVec::new(options, &["kind"])?)
        };
        let failures = Opts::new(
            "quorate_lease_failures_total",
            "Requests that got no lease, and leases that expired or were lost",
        );
        let metrics = Self {
            held: gauge("quorate_leases_held", "The number of leases that the agent holds for its clients")?,
            waiting: gauge("quorate_leases_waiting", "The number of requests that wait for a lease")?,
            wait_time: histogram("quorate_lease_wait_seconds", "From the request for a lease to its grant")?,
            hold_time: histogram("quorate_lease_hold_seconds", "From the grant of a lease to its release")?,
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

    /// So many more requests wait, or fewer.
    pub fn add_waiting(&self, kind: LeaseKind, change: i64) {
        self.waiting.with_label_values(&[kind.word()]).add(change);
    }

    /// A request got its lease.
    pub fn granted(&self, kind: LeaseKind, waited: Duration) {
        self.held.with_label_values(&[kind.word()]).inc();
        self.wait_time.with_label_values(&[kind.word()]).observe(waited.as_secs_f64());
    }

    /// A lease is released.
    pub fn released(&self, kind: LeaseKind, held: Duration) {
        self.held.with_label_values(&[kind.word()]).dec();
        self.hold_time.with_label_values(&[kind.word()]).observe(held.as_secs_f64());
    }

    /// A request or a lease has failed.
    pub fn failed(&self, kind: LeaseKind, failure: LeaseFailure) {
        self.failures.with_label_values(&[kind.word(), failure.word()]).inc();
    }
}

impl MetricsSink for LockSink {
    fn record(&self, event: MetricEvent) {
        let is_of_election = matches!(
            event,
            MetricEvent::Attempt(_)
                | MetricEvent::Elected(_)
                | MetricEvent::Ended(_)
                | MetricEvent::FailedOver { .. }
        );
        if !is_of_election {
            self.0.record(event);
        }
    }
}
