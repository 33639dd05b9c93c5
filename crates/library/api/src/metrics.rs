//! Prometheus metrics for a program's elections, with the same series as the program `quorate`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, MutexGuard};

use prometheus::TextEncoder;
use prometheus::proto::MetricFamily;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_runtime::admission::Admission;
use quorate_runtime::{CandidateInfo, ElectionHandle, MetricsSink, metrics};
use quorate_steering::Directory;

use super::error::Error;
use super::voters::Voters;

/// The largest set in which each election gets its own metric series. The key `metrics.ownSeries` has the
/// same default.
const MAX_ELECTIONS_WITH_OWN_SERIES: usize = 100;

/// Prometheus metrics of any number of elections and sets: the series that the program `quorate` serves on
/// `/metrics`.
///
/// Register each election or set with [`ElectionBuilder::metrics`](crate::ElectionBuilder::metrics). The
/// label `election` has the name of the election, or [of the set](crate::ElectionsBuilder::name). Candidates
/// with the same name are counted together, and their series are removed when the last such candidate has
/// ended. Clones share their series.
///
/// Needs the cargo feature `metrics`, which is on by default. With the feature `prometheus-0-14`, this is also a
/// `Collector` of that version of the crate `prometheus`, so you can add a clone to your own `Registry`. A
/// registry accepts only one, so use the same `Metrics` for all elections.
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let metrics = quorate::Metrics::new();
/// let mut election = quorate::Election::builder("orders").metrics(&metrics).start(&voters)?;
/// let leadership = election.campaign().await?;
///
/// // The body of your route `/metrics`.
/// assert!(metrics.render().contains(r#"quorate_is_leader{election="orders"} 1"#));
/// # Ok(()) });
/// ```
#[derive(Clone, Default)]
pub struct Metrics {
    sources: Arc<Mutex<BTreeMap<String, Source>>>,
    /// The request limiters of each `Voters` that was passed to `watch`, whose queues the metrics report.
    watched_admissions: Arc<Mutex<Vec<Admission>>>,
}

/// The metrics of all elections and sets that share one name.
#[derive(Clone)]
struct Source {
    series: Arc<metrics::Metrics>,
    directories: Vec<Arc<Directory>>,
    admission: Admission,
}

/// A guard that removes an election or a set from the metrics when it is dropped.
pub(super) struct Registration {
    metrics: Metrics,
    directory: Arc<Directory>,
}

impl Metrics {
    /// The value of the header `Content-Type` for what [`render`](Self::render) returns.
    pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

    /// Creates an empty collection of metrics.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds metrics of how many requests for `voters` this program has queued or refused. The voters of a
    /// registered election are included automatically.
    pub fn watch(&self, voters: &Voters) {
        push_unique(&mut self.watched_admissions.lock(), &voters.admission);
    }

    /// All series in Prometheus's text format, with the state of the elections at this call. Asks no voter.
    #[must_use]
    pub fn render(&self) -> String {
        let text = self.gather().and_then(|families| TextEncoder::new().encode_to_string(&families));
        text.unwrap_or_else(|error| log_bug(&error))
    }

    fn gather(&self) -> Result<Vec<MetricFamily>, prometheus::Error> {
        // Copy the sources, so that an election that ends does not wait for a scrape.
        let sources: Vec<Source> = self.sources().values().cloned().collect();
        let all = sources.iter().map(|source| (&*source.series, source.elections()));
        let mut admissions = self.watched_admissions.lock().clone();
        for source in &sources {
            push_unique(&mut admissions, &source.admission);
        }
        metrics::gather_merged(all, &admissions)
    }

    /// Calls `start` with a metrics sink, and registers the election or set that `start` creates.
    pub(super) fn register<T>(
        &self,
        info: &CandidateInfo,
        voters: &Voters,
        start: impl FnOnce(Arc<dyn MetricsSink>) -> Result<(T, Option<Directory>), Error>,
    ) -> Result<(T, Option<Registration>), Error> {
        let mut sources = self.sources();
        let mut source =
            sources.get(&info.election).cloned().map_or_else(|| Source::new(info, voters), Ok)?;
        if source.directories.iter().any(|other| other.candidate_info().voters != info.voters) {
            let rule =
                format!("already has the metrics of '{}' for a different list of voters", info.election);
            return Err(Error::setting("metrics", rule, "use another name, or other metrics"));
        }
        let (started, directory) = start(source.series.metrics_sink())?;
        let Some(directory) = directory.map(Arc::new) else { return Ok((started, None)) };
        source.directories.push(Arc::clone(&directory));
        sources.insert(info.election.clone(), source);
        Ok((started, Some(Registration { metrics: self.clone(), directory })))
    }

    fn sources(&self) -> MutexGuard<'_, BTreeMap<String, Source>> {
        self.sources.lock()
    }
}

#[cfg(feature = "prometheus-0-14")]
impl prometheus::core::Collector for Metrics {
    /// The series change with the elections, so only one family is described. By that, a registry refuses a
    /// second `Metrics`, whose series would be duplicates.
    fn desc(&self) -> Vec<&prometheus::core::Desc> {
        use prometheus::core::{Desc, Describer};
        static DESC: std::sync::OnceLock<Option<Desc>> = std::sync::OnceLock::new();
        let describe =
            || prometheus::Opts::new("quorate_build_info", "The metrics of Quorate").describe().ok();
        DESC.get_or_init(describe).iter().collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        self.gather().unwrap_or_else(|error| log_bug(&error))
    }
}

/// Logs an error that only a bug can cause, and returns an empty result.
fn log_bug<T: Default>(error: &prometheus::Error) -> T {
    tracing::error!(%error, "cannot write the metrics");
    T::default()
}

fn push_unique(all: &mut Vec<Admission>, admission: &Admission) {
    if !all.iter().any(|known| known.is_same(admission)) {
        all.push(admission.clone());
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").field("names", &self.sources().keys()).finish()
    }
}

impl Source {
    fn new(info: &CandidateInfo, voters: &Voters) -> Result<Self, Error> {
        let series = metrics::Metrics::new(info, MAX_ELECTIONS_WITH_OWN_SERIES).map_err(|error| {
            Error::Ended { cause: format!("because its metrics cannot be registered: {error}") }
        })?;
        Ok(Self { series: Arc::new(series), directories: Vec::new(), admission: voters.admission.clone() })
    }

    fn elections(&self) -> Vec<ElectionHandle> {
        let entries = self.directories.iter().flat_map(|directory| directory.all());
        let mut elections: Vec<_> = entries.map(|entry| entry.handle.clone()).collect();
        // If two candidates are in one election, the series show the last candidate. So sort the leader last.
        let now = clock::now().at;
        elections.sort_by_cached_key(|election| election.holds(now));
        elections
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut sources = self.metrics.sources();
        let name = &self.directory.candidate_info().election;
        let Some(source) = sources.get_mut(name) else { return };
        source.directories.retain(|directory| !Arc::ptr_eq(directory, &self.directory));
        if source.directories.is_empty() {
            sources.remove(name);
        }
    }
}
