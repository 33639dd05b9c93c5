//! The gauges of one scrape. Each is declared where its value is computed, and none outlives the scrape.
//!
//! The functions that declare gauges skip rustfmt, so that each gauge has one line.

use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, Opts, Registry};

use super::families::{MetricResult, register};

pub(super) struct Scrape<'a> {
    /// The name of the set, or of the single election.
    pub(super) election: &'a str,
    registry: Registry,
}

/// A family of gauges. Only the series that are set are exported.
pub(super) struct Family(GaugeVec);

impl<'a> Scrape<'a> {
    pub(super) fn new(election: &'a str) -> Self {
        Self { election, registry: Registry::new() }
    }

    /// Adds gauges whose only label is the election. Each row has name, value and help text.
    pub(super) fn add(&self, rows: &[(&str, f64, &str)]) -> MetricResult<()> {
        rows.iter().try_for_each(|&(name, value, help)| {
            self.family(name, &["election"], help)?.set(&[self.election], value)
        })
    }

    /// Adds a gauge with the election and a second `label`. Each of `series` is a value of that label, and the
    /// gauge's value.
    pub(super) fn add_by(
        &self,
        name: &str,
        label: &str,
        series: impl IntoIterator<Item = (impl AsRef<str>, f64)>,
        help: &str,
    ) -> MetricResult<()> {
        let family = self.family(name, &["election", label], help)?;
        series.into_iter().try_for_each(|(word, value)| family.set(&[self.election, word.as_ref()], value))
    }

    /// Adds a family with any labels.
    pub(super) fn family(&self, name: &str, labels: &[&str], help: &str) -> MetricResult<Family> {
        register(&self.registry, GaugeVec::new(Opts::new(name, help), labels)?).map(Family)
    }

    pub(super) fn gather(self) -> Vec<MetricFamily> {
        self.registry.gather()
    }
}

impl Family {
    pub(super) fn set(&self, labels: &[&str], value: f64) -> MetricResult<()> {
        self.0.get_metric_with_label_values(labels).map(|series| series.set(value))
    }
}

pub(super) fn bool_value(value: bool) -> f64 {
    f64::from(u8::from(value))
}

pub(super) fn count_value(number: usize) -> f64 {
    u32::try_from(number).map_or(f64::NAN, f64::from)
}

#[expect(clippy::cast_precision_loss, reason = "terms stay below 2^53, which a double carries exactly")]
pub(super) fn term_value(term: Option<u64>) -> f64 {
    term.map_or(0.0, |term| term as f64)
}
