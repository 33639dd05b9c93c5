//! The times of the latest changes of leader, of which the churn alert counts those in its window.
//!
//! All candidates export the same times, so a change shows even if its leader was never scraped. A series
//! exists only while it has a change to show, except for rank 1 of the whole set. Each counted change has a
//! second series with its cause, because candidates that disagree about a cause must still count the change once.

use std::cmp::Reverse;
use std::time::Duration;

use quorate_proto::Now;

use super::families::Families;
use super::series::MetricResult;
use crate::state::handle::ElectionHandle;
use crate::state::view::CountedChange;

/// How long a change is exported, and so the longest window that one scrape covers.
const MAX_AGE: Duration = Duration::from_hours(24);
/// How many ignored changes are exported: those of two rollouts of ten pods. No alert depends on them.
const MAX_IGNORED_LEADER_CHANGES: usize = 20;
/// How many changes are exported with the label `shard`: five for each election of the largest set that has
/// series by name at the defaults. The series of the whole set still show any higher count.
const MAX_SHARD_SERIES: usize = 500;

/// Replaces the series of the set or single election `name`. With `is_named`, each election of a set gets its
/// own, too.
pub(super) fn update_gauges(
    families: &Families,
    name: &str,
    elections: &[ElectionHandle],
    is_named: bool,
    now: Now,
) -> MetricResult<()> {
    let since = Duration::from_micros(now.wall_us).saturating_sub(MAX_AGE);
    let is_single = matches!(elections, [only] if only.candidate_info().election == name);

    let mut counted = Vec::new();
    let mut ignored = Vec::new();
    let mut shard_changes = Vec::new();
    let mut latest_term = 0;
    for handle in elections {
        let mut changes: Vec<_> =
            handle.view().steering.changes().filter(|change| change.at > since).collect();
        changes.sort_unstable_by_key(|change| Reverse(change.at));
        let (churn, others): (Vec<_>, Vec<_>) = changes.into_iter().partition(|change| change.is_churn);
        keep_latest(&mut counted, &churn);
        keep_latest(&mut ignored, &others);

        if is_single {
            latest_term = churn.first().map_or(0, |change| change.term);
        } else if is_named {
            let shard = handle.candidate_info().election.as_str();
            shard_changes.extend(churn.iter().zip(1_usize..).map(|(change, rank)| (shard, rank, *change)));
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "terms are below 2^53")]
    families.churn_term.get_metric_with_label_values(&[name])?.set(latest_term as f64);

    shard_changes.sort_by_key(|(.., change)| Reverse(change.at));
    shard_changes.truncate(MAX_SHARD_SERIES);
    families.churn.reset();
    families.churn_cause.reset();
    families.churn.get_metric_with_label_values(&["1", name, ""])?.set(0.0);
    for (shard, rank, change) in
        counted.into_iter().zip(1..).map(|(change, rank)| ("", rank, change)).chain(shard_changes)
    {
        let rank = rank.to_string();
        let at = change.at.as_secs_f64();
        families.churn.get_metric_with_label_values(&[rank.as_str(), name, shard])?.set(at);
        families
            .churn_cause
            .get_metric_with_label_values(&[change.cause.word(), &rank, name, shard])?
            .set(at);
    }

    families.ignored_change.reset();
    families.ignored_change.get_metric_with_label_values(&[name, "1"])?.set(0.0);
    for (change, rank) in ignored.into_iter().zip(1..=MAX_IGNORED_LEADER_CHANGES) {
        families
            .ignored_change
            .get_metric_with_label_values(&[name, &rank.to_string()])?
            .set(change.at.as_secs_f64());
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
