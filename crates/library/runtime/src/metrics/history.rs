//! The times of the latest unplanned changes of leader: crashes, lost leases and failed work.
//!
//! A counter would lose a crash that ends its process before any scrape. The history at the voters outlasts
//! all processes, and each candidate already has a copy, so a scrape sends no request.

use std::time::Duration;

use super::families::MetricResult;
use super::scrape::Scrape;
use crate::report::history::{ChurnRule, HistoryEntry};
use crate::state::handle::ElectionHandle;

/// How many of the latest unplanned changes of leader have a series. The voters keep ten leaderships of each
/// election of a set.
const RECENT_EVENT_COUNT: usize = 10;

/// Times in seconds since 1970, latest first, padded with 0.
type RecentEventTimes = [f64; RECENT_EVENT_COUNT];

/// Adds the gauges. For a set, series N shows the latest time at which any election had its Nth most recent
/// change. The number of series within the alert's window is then the count of the election that changed most
/// often, and a crash that moves many elections counts once.
#[rustfmt::skip]
pub(super) fn add_gauges(scrape: &Scrape<'_>, elections: &[ElectionHandle]) -> MetricResult<()> {
    let ranked = |times: RecentEventTimes| (1..=RECENT_EVENT_COUNT).map(|rank| rank.to_string()).zip(times);

    let mut latest = RecentEventTimes::default();
    for view in elections.iter().map(ElectionHandle::view) {
        let times = unplanned_ends(&view.steering.history, view.info.ttl);
        for (latest, time) in latest.iter_mut().zip(times) {
            *latest = latest.max(time);
        }
    }
    scrape.add_by("quorate_unplanned_change_timestamp_seconds", "rank", ranked(latest), "End times of the latest leaderships that ended by a crash, a lost lease, or failed or unready work, from the voters' history (rank 1 is the newest); else 0")?;

    let failures = match elections {
        [only] => end_times(only.view().steering.history.iter().filter(|led| led.is_failure())),
        _ => RecentEventTimes::default(),
    };
    scrape.add_by("quorate_recent_failure_timestamp_seconds", "rank", ranked(failures), "End times of the latest leaderships of a single election whose work failed, from the voters' history (rank 1 is the newest); else 0")
}

fn unplanned_ends(history: &[HistoryEntry], ttl: Duration) -> RecentEventTimes {
    let is_unplanned = |(index, entry): &(usize, &HistoryEntry)| match entry
        .meaning()
        .map(|meaning| meaning.churn)
    {
        Some(ChurnRule::Fault) => true,
        Some(ChurnRule::UnlessRollout) => !entry.is_in_pod() || entry.rollout == Some(false),
        Some(ChurnRule::UnlessReleased) => entry.is_crash_for_unplanned_changes(history.get(index + 1), ttl),
        Some(ChurnRule::Never | ChurnRule::Switchover | ChurnRule::Stop) | None => false,
    };
    end_times(history.iter().enumerate().filter(is_unplanned).map(|(_, entry)| entry))
}

fn end_times<'a>(oldest_first: impl DoubleEndedIterator<Item = &'a HistoryEntry>) -> RecentEventTimes {
    let mut ends = oldest_first.rev().filter_map(HistoryEntry::end);
    std::array::from_fn(|_| ends.next().map_or(0.0, |end| end.since_1970().as_secs_f64()))
}
