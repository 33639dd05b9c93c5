//! All series of `/metrics`. Elections report events as they happen. Most gauges are computed from the
//! elections' views and the time of the scrape, so a stuck election cannot report that it leads. A scrape
//! holds one view at a time: thousands of elections would otherwise copy their state when they renew.
//!
//! Labels other than names have closed lists of values. Every family exists from the start with 0, on
//! standbys, too. Elections of a set share most series. A test compares docs/reference/metrics.md with the
//! series.

mod churn;
mod elections;
mod families;
mod history;
mod leases;
mod load;
mod scrape;
mod series;
mod timed_counter;
mod voters;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;

use prometheus::proto::{LabelPair, Metric, MetricFamily, MetricType};
use prometheus::{Registry, TextEncoder};
use quorate_host::clock;
use quorate_host::sync::Mutex;

use self::elections::Leaderless;
use self::families::Families;
pub use self::leases::{LeaseFailure, LeaseKind, LeaseMetrics, LockMetricsSink};
use self::scrape::Scrape;
use self::series::Series;
use crate::admission::Admission;
use crate::report::metrics_sink::MetricsSink;
use crate::report::status::VoterStatus;
use crate::state::candidate_info::CandidateInfo;
use crate::state::handle::ElectionHandle;

/// The metrics of this process.
pub struct Metrics {
    info: CandidateInfo,
    /// The size of the largest set whose elections have series under their own names.
    max_elections_with_own_series: usize,
    registry: Registry,
    families: Families,
    series: Arc<Series>,
    last_scrape: Mutex<LastScrape>,
    /// The source of the voters' state while an agent takes part in no election.
    idle_poll_handle: Option<ElectionHandle>,
    admission: Option<Admission>,
}

/// What one scrape leaves for the next.
#[derive(Default)]
struct LastScrape {
    leaderless: Leaderless,
    /// Shown again while a set is empty, because no election then polls the voters.
    voters: Option<Vec<VoterStatus>>,
}

impl Metrics {
    /// Creates all series of a single election or a set, at 0. In a set with at most
    /// `max_elections_with_own_series` elections, each election also has series under its own name.
    ///
    /// # Errors
    ///
    /// If two families have one name, or a label is wrong: a bug.
    pub fn new(
        info: &CandidateInfo,
        max_elections_with_own_series: usize,
    ) -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let families = Families::register(&registry)?;
        families.build_info.get_metric_with_label_values(&[env!("CARGO_PKG_VERSION")])?.set(1.0);
        let series = Arc::new(Series::new(&families, info)?);
        Ok(Self {
            info: info.clone(),
            max_elections_with_own_series,
            registry,
            families,
            series,
            last_scrape: Mutex::default(),
            idle_poll_handle: None,
            admission: None,
        })
    }

    /// Adds the series of an agent's leases. `idle_poll_handle` supplies the voters' state while the agent
    /// has no election.
    ///
    /// # Errors
    ///
    /// If the series of leases are already registered, which is a bug.
    pub fn register_leases(
        &mut self,
        idle_poll_handle: ElectionHandle,
    ) -> Result<LeaseMetrics, prometheus::Error> {
        self.idle_poll_handle = Some(idle_poll_handle);
        LeaseMetrics::register(&self.registry)
    }

    /// Adds the series of admission control.
    pub fn register_admission(&mut self, admission: Admission) {
        self.admission = Some(admission);
    }

    /// Returns the sink that counts the events of all elections of this process.
    pub fn metrics_sink(&self) -> Arc<dyn MetricsSink> {
        Arc::clone(&self.series) as _
    }

    /// Reads the current state of `elections`, and renders all series in Prometheus's text format.
    ///
    /// # Errors
    ///
    /// If the series cannot be written: a bug.
    pub fn render(&self, elections: &[ElectionHandle]) -> Result<String, prometheus::Error> {
        TextEncoder::new().encode_to_string(&self.gather(elections)?)
    }

    fn gather(&self, elections: &[ElectionHandle]) -> Result<Vec<MetricFamily>, prometheus::Error> {
        let mut last_scrape = self.last_scrape.lock();
        let now = clock::now();
        // One election is enough, because all elections share the voters.
        if let Some(handle) = elections.first().or(self.idle_poll_handle.as_ref()) {
            let statuses = last_scrape.voters.insert(handle.view().voter_statuses(now.at));
            // Retired voters come last in the list, and are not polled. Remove their series, or alerts would
            // go on reporting them.
            for retired in self.info.voters.names().iter().skip(statuses.len()) {
                let Families { voter_sentinels_hidden, voter_address_check_failing, .. } = &self.families;
                for family in [voter_sentinels_hidden, voter_address_check_failing] {
                    // An error means that there is no such series.
                    let _ = family.remove_label_values(&[self.info.election.as_str(), retired]);
                }
            }
        }

        let scrape = Scrape::new(&self.info.election);
        let is_named = elections.len() <= self.max_elections_with_own_series;
        if is_named {
            elections::add_own_gauges(&scrape, elections, now.at)?;
        }
        elections::add_set_gauges(&scrape, elections, now.at)?;
        last_scrape.leaderless.add_gauges(&scrape, elections, now.at)?;
        voters::add_gauges(&scrape, &self.info.voters, last_scrape.voters.as_deref())?;
        work::add_gauges(&scrape, elections, now.at)?;
        history::add_gauges(&scrape, elections)?;
        churn::add_gauges(&scrape, elections, is_named, now)?;

        let mut families = self.registry.gather();
        families.extend(scrape.gather());
        families.extend(load::families(self.admission.as_slice())?);
        families.sort_by(|one, other| one.name().cmp(other.name()));
        Ok(families)
    }
}

/// Gathers the metrics of several elections and sets, without duplicate families or series.
///
/// # Errors
///
/// If a series cannot be created: a bug.
pub fn gather_merged<'a>(
    all: impl Iterator<Item = (&'a Metrics, Vec<ElectionHandle>)>,
    admissions: &[Admission],
) -> Result<Vec<MetricFamily>, prometheus::Error> {
    let by_name = |family: MetricFamily| (family.name().to_owned(), family);
    let mut families: BTreeMap<_, _> = load::families(admissions)?.into_iter().map(by_name).collect();
    for (metrics, elections) in all {
        for mut family in metrics.gather(&elections)? {
            let mut series = family.take_metric();
            families.entry(family.name().to_owned()).or_insert(family).mut_metric().append(&mut series);
        }
    }

    let labels = |series: &Metric| -> Vec<String> {
        series.get_label().iter().map(LabelPair::value).map(str::to_owned).collect()
    };
    for series in families.values_mut().map(MetricFamily::mut_metric) {
        // Only gauges have duplicates: the build info, and the gauges of an election in two sets. Keep the
        // largest value.
        series.sort_by_cached_key(labels);
        series.dedup_by(|next, kept| {
            let is_duplicate = next.get_label() == kept.get_label();
            if is_duplicate && gauge_value(next) > gauge_value(kept) {
                std::mem::swap(next, kept);
            }
            is_duplicate
        });
    }

    Ok(families.into_values().collect())
}

/// The value of a series, read as a gauge. The name of the getter in `prometheus` depends on that crate's
/// feature `protobuf`, which the application chooses. The text format is the same in both builds.
fn gauge_value(series: &Metric) -> Option<f64> {
    let mut family = MetricFamily::default();
    family.set_name("value".to_owned());
    family.set_field_type(MetricType::GAUGE);
    family.set_metric(vec![series.clone()]);
    TextEncoder::new().encode_to_string(&[family]).ok()?.split_whitespace().last()?.parse().ok()
}

#[cfg(test)]
mod tests;
