//! Declares the metric families of elections, each with its name, help text, labels and buckets.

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
            pub(super) master_status: GaugeVec,
        }

        impl Families {
            pub(super) fn register(registry: &Registry) -> MetricResult<Self> {
                let build_info = Opts::new("quorate_build_info", "Always 1; the label has the version of Quorate");
                // Other Kubernetes controllers use this name and label.
                let master_status = Opts::new("leader_election_master_status", "The same as quorate_is_leader; the election is in the label");
                Ok(Self {
                    $($field: register(registry, $kind($($argument),*)?)?,)*
                    build_info: register(registry, GaugeVec::new(build_info, &["version"])?)?,
                    master_status: register(registry, GaugeVec::new(master_status, &["name"])?)?,
                })
            }
        }
    };
}

families! {
    is_leader: GaugeVec = gauge("is_leader", "1 while this candidate holds a valid lease, else 0; computed at the scrape", &[]);
    leader_tenure: GaugeVec = gauge("leader_tenure_seconds", "How long this candidate has led without interruption; 0 on a standby", &[]);
    validity_remaining: GaugeVec = gauge("validity_remaining_seconds", "The remaining time of this candidate's lease; 0 on a standby", &[]);
    ttl: GaugeVec = gauge("ttl_seconds", "The configured TTL", &[]);
    start: GaugeVec = gauge("start_timestamp_seconds", "When this process started, with its counters at 0, in seconds since 1970", &[]);
    term: GaugeVec = gauge("term", "The term of the leader that this candidate knows, itself included; 0: none", &[]);
    observed_leader: GaugeVec = gauge("observed_leader", "1 while this candidate leads or sees a live leader anywhere, else 0", &[]);
    set_size: GaugeVec = gauge("set_size", "The number of elections that this candidate takes part in", &[]);
    set_led: GaugeVec = gauge("set_led", "The number of elections that this candidate leads", &[]);
    set_highest_term: GaugeVec = gauge("set_highest_term", "The highest term of the present leaders that this candidate knows in its elections; 0: none", &[]);
    other_clusters: GaugeVec = gauge("other_cluster_candidates", "The number of candidates that are known to run in other clusters, by whether they could lead", &["state"]);
    set_able: GaugeVec = gauge("set_able", "The number of elections that this candidate leads, or could take over now", &[]);
    set_leaderless: GaugeVec = gauge("set_leaderless", "The number of elections for which this candidate sees no live leader anywhere, except for paused ones", &[]);
    set_leaderless_time: GaugeVec = gauge("set_leaderless_seconds", "The longest time that any of this candidate's elections has been without a leader, counted from the first scrape that saw none; 0 if all have a leader", &[]);
    set_reserved: GaugeVec = gauge("set_reserved", "The number of elections that this candidate sees held on the former server of a voter's address", &[]);
    inert: GaugeVec = gauge("inert", "1 while this candidate may not be elected for this reason, else 0", &["reason"]);
    paused: GaugeVec = gauge("paused", "1 while this candidate knows that the election is paused, or one of the set, so that nobody leads; else 0", &[]);
    paused_until: GaugeVec = gauge("paused_until_timestamp_seconds", "When the pause ends, in seconds since 1970, by the clock of the host that requested it; 0 without a pause", &[]);
    elections: IntCounterVec = counter("elections_total", "Attempts to be elected, by how they ended", &["result"]);
    transitions: IntCounterVec = counter("transitions_total", "Times that this candidate gained or lost leadership, by reason", &["reason"]);
    renewals: IntCounterVec = counter("renewals_total", "Renewal rounds, by how they ended", &["result"]);
    renew_duration: HistogramVec = histogram("renew_duration_seconds", "Time from sending a renewal to the acknowledgement that completed its quorum", &[], ROUND_TRIP_BUCKETS);
    renew_headroom: HistogramVec = histogram("renew_headroom_ratio", "The remaining time of the lease when a renewal was acknowledged, divided by the TTL", &[], HEADROOM_BUCKETS);
    overruns: IntCounterVec = counter("overruns_total", "Times the leader was suspended or starved of CPU past the end of its lease", &[]);
    failover: HistogramVec = histogram("failover_seconds", "Time from the release, or the last sign of life, of the former leader to the election of this candidate", &["kind"], FAILOVER_BUCKETS);
    voters: GaugeVec = gauge("voters", "The number of voters", &[]);
    quorum: GaugeVec = gauge("quorum", "The number of voters that a leader needs", &[]);
    voter_change: GaugeVec = gauge("voter_change", "1 while this candidate has formerVoters and the change of voters is at this stage, else 0", &["stage"]);
    voters_held: GaugeVec = gauge("voters_held", "The number of voters that count towards this candidate's lease; 0 on a standby", &[]);
    voters_share_node: GaugeVec = gauge("voters_share_node", "1 while so many bundled voters run on one node that its loss would end the quorum, else 0", &[]);
    voter_up: GaugeVec = gauge("voter_up", "1 if the voter responded to the last poll, and is not the same server as another voter; else 0", &["voter"]);
    voter_request_duration: HistogramVec = histogram("voter_request_duration_seconds", "Time from sending a request to a voter to its response; requests without a response are not counted", &["voter", "operation"], ROUND_TRIP_BUCKETS);
    voter_errors: IntCounterVec = counter("voter_errors_total", "Requests to a voter that failed, by kind of error", &["voter", "kind"]);
    voter_clock_offset: GaugeVec = gauge("voter_clock_offset_seconds", "The voter's wall clock minus this host's", &["voter"]);
    voter_amnesia: IntCounterVec = counter("voter_amnesia_total", "Times that the voter was seen to have lost its data", &["voter"]);
    voter_joining: GaugeVec = gauge("voter_joining", "1 while the voter has lost its data and may not vote yet, else 0", &["voter"]);
    voter_foreign_key: GaugeVec = gauge("voter_foreign_key", "1 while the voter's lease key belongs to a client that is not Quorate and has no TTL, else 0", &["voter"]);
    voter_sentinels_hidden: GaugeVec = gauge("voter_sentinels_hidden", "1 while the voter's other Sentinels cannot be asked, so that one Sentinel decides which server is the primary; else 0", &["voter"]);
    voter_address_check_failing: GaugeVec = gauge("voter_address_check_failing", "1 while this process's checks whether the voter's address has moved keep failing, so that two may lead after a move; else 0", &["voter"]);
    work_state: GaugeVec = gauge("work_state", "The number of this candidate's elections whose work is in this state here; all 0 without a command", &["state"]);
    work_not_ready: GaugeVec = gauge("work_not_ready_seconds", "How long this leader's work has been in its current unready state; 0 on a standby, while the work is ready, and during a start that the health check allows", &[]);
    stopping: GaugeVec = gauge("stopping_seconds", "How long this leader's work has been asked to stop without having stopped, the longest in a set; else 0", &[]);
    revision_failed: GaugeVec = gauge("revision_failed", "1 while this candidate's revision has failed a trial and no new trial is running, else 0", &[]);
    recent_failure: GaugeVec = gauge("recent_failure_timestamp_seconds", "End times of the latest leaderships of a single election whose work failed, from the voters' history (rank 1 is the newest); else 0", &["rank"]);
    unplanned_change: GaugeVec = gauge("unplanned_change_timestamp_seconds", "End times of the latest leaderships that ended by a crash, a lost lease, or failed or unready work, from the voters' history (rank 1 is the newest); else 0", &["rank"]);
    churn: GaugeVec = ranked_gauge("churn_timestamp_seconds", "Times of the latest leader changes that count as churn; rank 1 is the newest, and is 0 if there is none", &[]);
    churn_cause: GaugeVec = ranked_gauge("churn_cause_timestamp_seconds", "The times of quorate_churn_timestamp_seconds, each with the cause of its change; no series without a change", &["cause"]);
    churn_term: GaugeVec = gauge("churn_term", "The term whose end was the latest change of a single election that counts as churn; else 0", &[]);
    ignored_change: GaugeVec = gauge("ignored_change_timestamp_seconds", "Times of the latest leader changes that do not count as churn; rank 1 is the newest, and is 0 if there is none", &["rank"]);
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

type MetricResult<T> = Result<T, prometheus::Error>;

fn gauge(name: &str, help: &str, labels: &[&str]) -> MetricResult<GaugeVec> {
    GaugeVec::new(Opts::new(prefixed_name(name), help), &with_election(labels))
}

/// The prometheus crate identifies a series by its concatenated label values. So the election stands between
/// rank and shard, or `shard-1` with rank 11 would be the same series as `shard-11` with rank 1.
fn ranked_gauge(name: &str, help: &str, labels: &[&str]) -> MetricResult<GaugeVec> {
    GaugeVec::new(Opts::new(prefixed_name(name), help), &[labels, &["rank", "election", "shard"]].concat())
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
