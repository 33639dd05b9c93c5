//! A counter of rare events, with the time of the last one.
//!
//! `increase()` misses an event that precedes the first scrape of its process. The time shows that event in
//! any scrape.

use std::time::Duration;

use prometheus::{Gauge, GaugeVec, IntCounter, IntCounterVec};
use quorate_host::clock;

use super::families::MetricResult;

pub(super) struct TimestampedCounter {
    count: IntCounter,
    last: Gauge,
}

impl TimestampedCounter {
    pub(super) fn new(counts: &IntCounterVec, times: &GaugeVec, labels: &[&str]) -> MetricResult<Self> {
        Ok(Self {
            count: counts.get_metric_with_label_values(labels)?,
            last: times.get_metric_with_label_values(labels)?,
        })
    }

    pub(super) fn inc(&self) {
        self.last.set(Duration::from_micros(clock::now().wall_us).as_secs_f64());
        self.count.inc();
    }
}
