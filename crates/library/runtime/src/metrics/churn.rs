//! The times of the latest changes of leader, of which the churn alert counts those in its window.
//!
//! All candidates export the same times, so a change shows even if its leader was never scraped. A series
//! exists only while it has a change to show, except for rank 1 of the whole set. Each counted change has a
//! second series with its cause, because candidates that disagree about a cause must still count the change once.

use std::cmp::Reverse;
use std::time::Duration;

use quorate_proto::Now;

use super::families::MetricResult;
use super::scrape::{Scrape, term_value};
use crate::state::handle::ElectionHandle;
use crate::state::view::CountedChange;

/// How long a change is exported, and so the longest window that one scrape covers.
const MAX_AGE: Duration = Duration::from_hours(24);
/// How many ignored changes are exported: those of two rollouts of ten pods. No alert depends on them.
const MAX_IGNORED_LEADER_CHANGES: usize = 20;
/// How many changes are exported with the label `shard`: five for each election of the largest set that has
/// series by name at the defaults. The series of the whole set still show any higher count.
const MAX_SHARD_SERIES: usize = 500;

/// Adds the gauges of the set or single election. With `is_named`, each election of a set gets its own, too.
#[rustfmt::skip]
pub(super) fn add_gauges(scrape: &Scrape<'_>, elections: &[ElectionHandle], is_named: bool, now: Now) -> MetricResult<()> {
    let name = scrape.election;
    let since = Duration::from_micros(now.wall_us).saturating_sub(MAX_AGE);
    let is_single = matches!(elections, [only] if only.candidate_info().election == name);

    let mut counted = Vec::new();
    let mut ignored = Vec::new();
    let mut shard_changes = Vec::new();
    let mut latest_term = None;
    for handle in elections {
        let mut changes: Vec<_> =
            handle.view().steering.changes().filter(|change| change.at > since).collect();
        changes.sort_unstable_by_key(|change| Reverse(change.at));
        let (churn, others): (Vec<_>, Vec<_>) = changes.into_iter().partition(|change| change.is_churn);
        keep_latest(&mut counted, &churn);
        keep_latest(&mut ignored, &others);

        if is_single {
            latest_term = churn.first().map(|change| change.term);
        } else if is_named {
            let shard = handle.candidate_info().election.as_str();
            shard_changes.extend(churn.iter().zip(1_usize..).map(|(change, rank)| (shard, rank, *change)));
        }
    }

    scrape.add(&[("quorate_churn_term", term_value(latest_term), "The term whose end was the latest change of a single election that counts as churn; else 0")])?;

    // The prometheus crate identifies a series by its concatenated label values. So the election stands between
    // rank and shard, or `shard-1` with rank 11 would be the same series as `shard-11` with rank 1.
    let times = scrape.family("quorate_churn_timestamp_seconds", &["rank", "election", "shard"], "Times of the latest leader changes that count as churn; rank 1 is the newest, and is 0 if there is none")?;
    let causes = scrape.family("quorate_churn_cause_timestamp_seconds", &["cause", "rank", "election", "shard"], "The times of quorate_churn_timestamp_seconds, each with the cause of its change; no series without a change")?;
    shard_changes.sort_by_key(|(.., change)| Reverse(change.at));
    shard_changes.truncate(MAX_SHARD_SERIES);
    times.set(&["1", name, ""], 0.0)?;
    let set_changes = counted.into_iter().zip(1..).map(|(change, rank)| ("", rank, change));
    for (shard, rank, change) in set_changes.chain(shard_changes) {
        let rank = rank.to_string();
        times.set(&[&rank, name, shard], change.at.as_secs_f64())?;
        causes.set(&[change.cause.word(), &rank, name, shard], change.at.as_secs_f64())?;
    }

    let ignored_times = scrape.family("quorate_ignored_change_timestamp_seconds", &["election", "rank"], "Times of the latest leader changes that do not count as churn; rank 1 is the newest, and is 0 if there is none")?;
    ignored_times.set(&[name, "1"], 0.0)?;
    for (change, rank) in ignored.into_iter().zip(1..=MAX_IGNORED_LEADER_CHANGES) {
        ignored_times.set(&[name, &rank.to_string()], change.at.as_secs_f64())?;
    }
    Ok(())
}

/// Gives each rank the latest of the elections' changes of that rank. The number of ranks within a window is
/// then the count of the election that changed most often, and a crash that moves many elections counts once.
fn keep_latest(ranks: &mut Vec<CountedChange>, latest_first: &[CountedChange]) {
    for (rank, change) in ranks.iter_mut().zip(latest_first).filter(|(rank, change)| rank.at < change.at) {
        *rank = *change;
    }
    ranks.extend(latest_first.iter().skip(ranks.len()));
}
