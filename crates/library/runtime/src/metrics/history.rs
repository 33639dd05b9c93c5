//! The times of the latest unplanned changes of leader: crashes, lost leases and failed work.
//!
//! A counter would lose a crash that ends its process before any scrape. The history at the voters outlasts
//! all processes, and each candidate already has a copy, so a scrape sends no request.

use std::time::Duration;

use prometheus::{Gauge, GaugeVec};

use super::families::Families;
use super::series::MetricResult;
use crate::report::history::{Ending, EndingKind, HistoryEntry};
use crate::state::handle::ElectionHandle;

/// How many of the latest unplanned changes of leader have a series. The voters keep ten leaderships of each
/// election of a set.
const RECENT_EVENT_COUNT: usize = 10;

/// Times in seconds since 1970, latest first, padded with 0.
type RecentEventTimes = [f64; RECENT_EVENT_COUNT];

pub(super) struct HistorySeries {
    unplanned_changes: Vec<Gauge>,
    failures: Vec<Gauge>,
}

impl HistorySeries {
    pub(super) fn new(families: &Families, election: &str) -> MetricResult<Self> {
        let ranks = |family: &GaugeVec| {
            (1..=RECENT_EVENT_COUNT)
                .map(|rank| family.get_metric_with_label_values(&[election, &rank.to_string()]))
                .collect::<MetricResult<_>>()
        };
        Ok(Self {
            unplanned_changes: ranks(&families.unplanned_change)?,
            failures: ranks(&families.recent_failure)?,
        })
    }

    /// Updates the series. For a set, series N shows the latest time at which any election had its Nth most
    /// recent change. The number of series within the alert's window is then the count of the election that
    /// changed most often, and a crash that moves many elections counts once.
    pub(super) fn update_gauges(&self, elections: &[ElectionHandle]) {
        let mut latest = RecentEventTimes::default();
        for view in elections.iter().map(ElectionHandle::view) {
            let times = unplanned_ends(&view.steering.history, view.info.ttl);
            for (latest, time) in latest.iter_mut().zip(times) {
                *latest = latest.max(time);
            }
        }
        set_ranks(&self.unplanned_changes, latest);
        let failures = match elections {
            [only] => {
                end_times(only.view().steering.history.iter().filter(|led| led.ended == Some(Ending::Failed)))
            }
            _ => RecentEventTimes::default(),
        };
        set_ranks(&self.failures, failures);
    }
}

fn set_ranks(ranks: &[Gauge], times: RecentEventTimes) {
    for (series, time) in ranks.iter().zip(times) {
        series.set(time);
    }
}

fn unplanned_ends(history: &[HistoryEntry], ttl: Duration) -> RecentEventTimes {
    let is_unplanned = |(index, entry): &(usize, &HistoryEntry)| match entry.ended.as_ref().map(Ending::kind)
    {
        Some(EndingKind::Fault) => true,
        Some(EndingKind::Unrecorded) => entry.is_crash_for_unplanned_changes(history.get(index + 1), ttl),
        Some(EndingKind::Planned | EndingKind::Switchover | EndingKind::CleanStop) | None => false,
    };
    end_times(history.iter().enumerate().filter(is_unplanned).map(|(_, entry)| entry))
}

fn end_times<'a>(oldest_first: impl DoubleEndedIterator<Item = &'a HistoryEntry>) -> RecentEventTimes {
    let mut ends = oldest_first.rev().filter_map(HistoryEntry::end);
    std::array::from_fn(|_| ends.next().map_or(0.0, |end| end.since_1970().as_secs_f64()))
}
