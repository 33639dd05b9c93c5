//! Declares the metric families that keep their values between scrapes, each with its name, help text, labels
//! and buckets. A gauge that a scrape computes is declared where it is computed.

use prometheus::core::Collector;
use prometheus::{GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, Opts, Registry};

/// Buckets for round trips: from 100 µs within a host to the longest voter timeout of a preset, 1.5 s.
const ROUND_TRIP_BUCKETS: &[f64] =
    &[0.0001, 0.000_25, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5];
/// Buckets for failovers: from a handover by release notification to the expiry of the longest TTL.
const FAILOVER_BUCKETS: &[f64] =
    &[0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1.0, 2.5, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0, 600.0];
/// Buckets for the validity left, in TTLs. By default, work must be stopping at 0.35.
/// `QuorateRenewHeadroomLow` reads 0.3.
const HEADROOM_BUCKETS: &[f64] = &[0.05, 0.1, 0.2, 0.3, 0.35, 0.4, 0.5, 0.6, 0.7, 0.75, 0.8, 0.9, 1.0];
/// Buckets for how late a task wakes up: from the timer's precision to the time between the hard deadline and
/// the end of the validity.
const DELAY_BUCKETS: &[f64] =
    &[0.000_05, 0.0001, 0.000_25, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0];

/// `field: type = kind(name, help, labels, buckets)`, one line per family. docs/reference/metrics.md has the
/// same meanings.
macro_rules! families {
    ($($field:ident: $family:ty = $kind:ident($($argument:expr),*);)*) => {
        pub(super) struct Families {
            $(pub(super) $field: $family,)*
            pub(super) build_info: GaugeVec,
        }

        impl Families {
            pub(super) fn register(registry: &Registry) -> MetricResult<Self> {
                let build_info = Opts::new("quorate_build_info", "Always 1; the label has the version of Quorate");
                Ok(Self {
                    $($field: register(registry, $kind($($argument),*)?)?,)*
                    build_info: register(registry, GaugeVec::new(build_info, &["version"])?)?,
                })
            }
        }
    };
}

families! {
    ttl: GaugeVec = gauge("ttl_seconds", "The configured TTL", &[]);
    start: GaugeVec = gauge("start_timestamp_seconds", "When this process started, with its counters at 0, in seconds since 1970", &[]);
    elections: IntCounterVec = counter("elections_total", "Attempts to be elected, by how they ended", &["result"]);
    transitions: IntCounterVec = counter("transitions_total", "Times that this candidate gained or lost leadership, by reason", &["reason"]);
    renewals: IntCounterVec = counter("renewals_total", "Renewal rounds, by how they ended", &["result"]);
    renew_duration: HistogramVec = histogram("renew_duration_seconds", "Time from sending a renewal to the acknowledgement that completed its quorum", &[], ROUND_TRIP_BUCKETS);
    renew_headroom: HistogramVec = histogram("renew_headroom_ratio", "The remaining time of the lease when a renewal was acknowledged, divided by the TTL", &[], HEADROOM_BUCKETS);
    overruns: IntCounterVec = counter("overruns_total", "Times the leader was suspended or starved of CPU past the end of its lease", &[]);
    failover: HistogramVec = histogram("failover_seconds", "Time from the release, or the last sign of life, of the former leader to the election of this candidate", &["kind"], FAILOVER_BUCKETS);
    voter_request_duration: HistogramVec = histogram("voter_request_duration_seconds", "Time from sending a request to a voter to its response; requests without a response are not counted", &["voter", "operation"], ROUND_TRIP_BUCKETS);
    voter_errors: IntCounterVec = counter("voter_errors_total", "Requests to a voter that failed, by kind of error", &["voter", "kind"]);
    voter_amnesia: IntCounterVec = counter("voter_amnesia_total", "Times that the voter was seen to have lost its data", &["voter"]);
    voter_sentinels_hidden: GaugeVec = gauge("voter_sentinels_hidden", "1 while the voter's other Sentinels cannot be asked, so that one Sentinel decides which server is the primary; else 0", &["voter"]);
    voter_address_check_failing: GaugeVec = gauge("voter_address_check_failing", "1 while this process's checks whether the voter's address has moved keep failing, so that two may lead after a move; else 0", &["voter"]);
    revision_failed: GaugeVec = gauge("revision_failed", "1 while this candidate's revision has failed a trial and no new trial is running, else 0", &[]);
    worker_failures: IntCounterVec = counter("worker_failures_total", "Times that the command of exec ended by itself with an error", &[]);
    worker_stops: IntCounterVec = counter("worker_stops_total", "Times that the command of exec ended, by how it ended", &["how"]);
    epoch_resets: IntCounterVec = counter("epoch_resets_total", "Epoch resets that this candidate performed, alone or with others, by kind", &["kind"]);
    recoveries: IntCounterVec = counter("recoveries_total", "Leases that were kept although the only voter had lost its data", &[]);
    clock_trips: IntCounterVec = counter("clock_trips_total", "Leaderships given up because the clocks could not be trusted, by kind", &["kind"]);
    last_overrun: GaugeVec = gauge("last_overrun_timestamp_seconds", "When quorate_overruns_total last grew; else 0", &[]);
    last_voter_amnesia: GaugeVec = gauge("last_voter_amnesia_timestamp_seconds", "When quorate_voter_amnesia_total last grew; else 0", &["voter"]);
    last_epoch_reset: GaugeVec = gauge("last_epoch_reset_timestamp_seconds", "When quorate_epoch_resets_total last grew; else 0", &["kind"]);
    last_recovery: GaugeVec = gauge("last_recovery_timestamp_seconds", "When quorate_recoveries_total last grew; else 0", &[]);
    last_clock_trip: GaugeVec = gauge("last_clock_trip_timestamp_seconds", "When quorate_clock_trips_total last grew; else 0", &["kind"]);
    loop_delay: HistogramVec = histogram("loop_delay_seconds", "How late the election's task ran: after each timer, and after any stall of 1 ms or more", &[], DELAY_BUCKETS);
    publisher_writes: IntCounterVec = counter("gate_writes_total", "Write requests to the Kubernetes API server that publish the leader", &["gate"]);
    publisher_failures: IntCounterVec = counter("gate_failures_total", "Failed requests to the Kubernetes API server for publishing the leader, by kind", &["gate", "kind"]);
    publisher_failing: GaugeVec = gauge("gate_failing", "1 while the Kubernetes object that publishes the leader differs from its desired state, else 0", &["gate"]);
}

pub(super) type MetricResult<T> = Result<T, prometheus::Error>;

fn gauge(name: &str, help: &str, labels: &[&str]) -> MetricResult<GaugeVec> {
    GaugeVec::new(Opts::new(prefixed_name(name), help), &with_election(labels))
}

fn counter(name: &str, help: &str, labels: &[&str]) -> MetricResult<IntCounterVec> {
    IntCounterVec::new(Opts::new(prefixed_name(name), help), &with_election(labels))
}

fn histogram(name: &str, help: &str, labels: &[&str], buckets: &[f64]) -> MetricResult<HistogramVec> {
    let options = HistogramOpts::new(prefixed_name(name), help).buckets(buckets.to_vec());
    HistogramVec::new(options, &with_election(labels))
}

fn prefixed_name(name: &str) -> String {
    format!("quorate_{name}")
}

fn with_election<'a>(labels: &[&'a str]) -> Vec<&'a str> {
    std::iter::once("election").chain(labels.iter().copied()).collect()
}

pub(super) fn register<C: Collector + Clone + 'static>(registry: &Registry, family: C) -> MetricResult<C> {
    registry.register(Box::new(family.clone()))?;
    Ok(family)
}
