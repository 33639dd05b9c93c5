//! The series that events update, of a single election or of a whole set. Each is looked up once, so that
//! counting cannot fail.

use std::time::Duration;

use prometheus::{Gauge, GaugeVec, Histogram, HistogramVec, IntCounter, IntCounterVec};
use quorate_host::clock;
use quorate_proto::{END_REASONS, EndReason, ResetKind, VoterIndex};
use quorate_redis::VoterErrorKind;
use quorate_work_contract::WorkEnd;

use super::families::{Families, MetricResult};
use super::scrape::bool_value;
use super::timed_counter::TimestampedCounter;
use crate::report::metrics_sink::{
    AttemptResult, ElectionReason, MetricEvent, MetricsSink, OperationKind, end_reason_str,
};
use crate::report::publisher_labels::{PublisherErrorKind, PublisherName};
use crate::state::candidate_info::CandidateInfo;

const RESETS: [ResetKind; 3] = [ResetKind::First, ResetKind::Forgotten, ResetKind::Unreadable];

/// One series for each value of a label whose values are fixed.
type SeriesByLabel<K, T> = Vec<(K, T)>;

pub(super) struct Series {
    won: IntCounter,
    failed: IntCounter,
    elected: SeriesByLabel<ElectionReason, IntCounter>,
    ended: SeriesByLabel<EndReason, IntCounter>,
    extended: IntCounter,
    renewal_failed: IntCounter,
    renew_duration: Histogram,
    renew_headroom: Histogram,
    overruns: TimestampedCounter,
    failover: SeriesByLabel<ElectionReason, Histogram>,
    voters: Vec<VoterSeries>,
    revision_failed: Gauge,
    worker_failures: IntCounter,
    worker_stops: SeriesByLabel<WorkEnd, IntCounter>,
    epoch_resets: SeriesByLabel<ResetKind, TimestampedCounter>,
    recoveries: TimestampedCounter,
    clock_diverged: TimestampedCounter,
    clock_stood: TimestampedCounter,
    loop_delay: Histogram,
    publishers: SeriesByLabel<PublisherName, PublisherSeries>,
}

struct PublisherSeries {
    writes: IntCounter,
    failures: SeriesByLabel<PublisherErrorKind, IntCounter>,
    failing: Gauge,
}

struct VoterSeries {
    sentinels_hidden: Gauge,
    address_check_failing: Gauge,
    amnesia: TimestampedCounter,
    request_duration: SeriesByLabel<OperationKind, Histogram>,
    errors: SeriesByLabel<VoterErrorKind, IntCounter>,
}

impl Series {
    /// Creates all series of an election or a set, at 0.
    pub(super) fn new(families: &Families, info: &CandidateInfo) -> MetricResult<Self> {
        let election = info.election.as_str();
        let gauge = |family: &GaugeVec| family.get_metric_with_label_values(&[election]);
        let counter = |family: &IntCounterVec| family.get_metric_with_label_values(&[election]);
        let histogram = |family: &HistogramVec| family.get_metric_with_label_values(&[election]);
        let by =
            |family: &IntCounterVec, value: &str| family.get_metric_with_label_values(&[election, value]);
        let clock_trips = |kind| {
            TimestampedCounter::new(&families.clock_trips, &families.last_clock_trip, &[election, kind])
        };

        gauge(&families.ttl)?.set(info.ttl.as_secs_f64());
        gauge(&families.start)?.set(Duration::from_micros(clock::now().wall_us).as_secs_f64());
        // Only a program is told that its limit has passed. The election's task sees a resignation.
        let is_limit = |why: &EndReason| matches!(why, EndReason::HeldTooLong | EndReason::NoHeartbeat);
        let end_reasons: Vec<_> = END_REASONS.iter().copied().filter(|why| !is_limit(why)).collect();

        Ok(Self {
            won: by(&families.elections, "won")?,
            failed: by(&families.elections, "failed")?,
            elected: series_by_label(ElectionReason::ALL, |why| {
                by(&families.transitions, &format!("elected_{}", why.word()))
            })?,
            ended: series_by_label(&end_reasons, |why| by(&families.transitions, end_reason_str(why)))?,
            extended: by(&families.renewals, "extended")?,
            renewal_failed: by(&families.renewals, "failed")?,
            renew_duration: histogram(&families.renew_duration)?,
            renew_headroom: histogram(&families.renew_headroom)?,
            overruns: TimestampedCounter::new(&families.overruns, &families.last_overrun, &[election])?,
            failover: series_by_label(&[ElectionReason::Released, ElectionReason::Expired], |kind| {
                families.failover.get_metric_with_label_values(&[election, kind.word()])
            })?,
            voters: info
                .voters
                .names()
                .iter()
                .map(|voter| VoterSeries::new(families, election, voter))
                .collect::<MetricResult<_>>()?,
            revision_failed: gauge(&families.revision_failed)?,
            worker_failures: counter(&families.worker_failures)?,
            worker_stops: series_by_label(WorkEnd::ALL, |how| by(&families.worker_stops, how.word()))?,
            epoch_resets: series_by_label(&RESETS, |kind| {
                TimestampedCounter::new(
                    &families.epoch_resets,
                    &families.last_epoch_reset,
                    &[election, kind.word()],
                )
            })?,
            recoveries: TimestampedCounter::new(&families.recoveries, &families.last_recovery, &[election])?,
            clock_diverged: clock_trips("diverged")?,
            clock_stood: clock_trips("stood")?,
            loop_delay: histogram(&families.loop_delay)?,
            publishers: series_by_label(PublisherName::ALL, |publisher| {
                PublisherSeries::new(families, election, publisher)
            })?,
        })
    }

    fn voter(&self, voter: VoterIndex, update: impl FnOnce(&VoterSeries)) {
        if let Some(series) = self.voters.get(voter) {
            update(series);
        }
    }
}

impl VoterSeries {
    fn new(families: &Families, election: &str, voter: &str) -> MetricResult<Self> {
        let labels = [election, voter];
        Ok(Self {
            sentinels_hidden: families.voter_sentinels_hidden.get_metric_with_label_values(&labels)?,
            address_check_failing: families
                .voter_address_check_failing
                .get_metric_with_label_values(&labels)?,
            amnesia: TimestampedCounter::new(&families.voter_amnesia, &families.last_voter_amnesia, &labels)?,
            request_duration: series_by_label(OperationKind::ALL, |operation| {
                families.voter_request_duration.get_metric_with_label_values(&[
                    election,
                    voter,
                    operation.word(),
                ])
            })?,
            errors: series_by_label(VoterErrorKind::ALL, |kind| {
                families.voter_errors.get_metric_with_label_values(&[election, voter, kind.word()])
            })?,
        })
    }
}

impl PublisherSeries {
    fn new(families: &Families, election: &str, publisher: PublisherName) -> MetricResult<Self> {
        let labels = [election, publisher.word()];
        Ok(Self {
            writes: families.publisher_writes.get_metric_with_label_values(&labels)?,
            failures: series_by_label(PublisherErrorKind::ALL, |kind| {
                families.publisher_failures.get_metric_with_label_values(&[
                    election,
                    publisher.word(),
                    kind.word(),
                ])
            })?,
            failing: families.publisher_failing.get_metric_with_label_values(&labels)?,
        })
    }
}

impl MetricsSink for Series {
    fn record(&self, event: MetricEvent) {
        match event {
            MetricEvent::Attempt(AttemptResult::Won) => self.won.inc(),
            MetricEvent::Attempt(AttemptResult::Failed) => self.failed.inc(),
            MetricEvent::Elected(why) => update_series(&self.elected, why, IntCounter::inc),
            MetricEvent::Ended(why) => {
                update_series(&self.ended, why, IntCounter::inc);
                match why {
                    EndReason::ClockDiverged => self.clock_diverged.inc(),
                    EndReason::ClockStood => self.clock_stood.inc(),
                    _ => {}
                }
            }
            MetricEvent::FailedOver { kind, took } => {
                update_series(&self.failover, kind, |series| series.observe(took.as_secs_f64()));
            }
            MetricEvent::Renewed { took, headroom } => {
                self.extended.inc();
                self.renew_duration.observe(took.as_secs_f64());
                self.renew_headroom.observe(headroom);
            }
            MetricEvent::RenewalFailed => self.renewal_failed.inc(),
            MetricEvent::Overrun => self.overruns.inc(),
            MetricEvent::VoterResponse { voter, operation, took } => self.voter(voter, |series| {
                update_series(&series.request_duration, operation, |series| {
                    series.observe(took.as_secs_f64());
                });
            }),
            MetricEvent::VoterError { voter, kind } => {
                self.voter(voter, |series| update_series(&series.errors, kind, IntCounter::inc));
            }
            MetricEvent::Amnesia { voter } => self.voter(voter, |series| series.amnesia.inc()),
            MetricEvent::HiddenSentinels { voter, are_hidden } => {
                self.voter(voter, |series| series.sentinels_hidden.set(bool_value(are_hidden)));
            }
            MetricEvent::AddressChecks { voter, are_failing } => {
                self.voter(voter, |series| series.address_check_failing.set(bool_value(are_failing)));
            }
            MetricEvent::WorkEnded(how) => update_series(&self.worker_stops, how, IntCounter::inc),
            MetricEvent::EpochReset(kind) => update_series(&self.epoch_resets, kind, TimestampedCounter::inc),
            MetricEvent::Recovered => self.recoveries.inc(),
            MetricEvent::LoopDelay(late) => self.loop_delay.observe(late.as_secs_f64()),
            MetricEvent::WorkFailed { .. } => self.worker_failures.inc(),
            MetricEvent::Revision { has_failed } => self.revision_failed.set(bool_value(has_failed)),
            // `voter_up` already shows at each scrape whether a quorum responds.
            MetricEvent::Quorum(_) => {}
            MetricEvent::PublisherWrote(publisher) => {
                update_series(&self.publishers, publisher, |series| series.writes.inc());
            }
            MetricEvent::PublisherFailed { publisher, kind } => {
                update_series(&self.publishers, publisher, |series| {
                    update_series(&series.failures, kind, IntCounter::inc);
                });
            }
            MetricEvent::PublisherFailing { publisher, is_failing } => {
                update_series(&self.publishers, publisher, |series| {
                    series.failing.set(bool_value(is_failing));
                });
            }
        }
    }
}

fn series_by_label<K: Copy, T>(
    keys: &[K],
    make: impl Fn(K) -> MetricResult<T>,
) -> MetricResult<SeriesByLabel<K, T>> {
    keys.iter().map(|&key| Ok((key, make(key)?))).collect()
}

fn update_series<K: Copy + PartialEq, T>(series: &SeriesByLabel<K, T>, key: K, update: impl Fn(&T)) {
    series.iter().filter(|(known, _)| *known == key).for_each(|(_, series)| update(series));
}
