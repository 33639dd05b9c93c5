//! Lays real scrapes out as the series that Prometheus would have, if each state had lasted for minutes.
//!
//! A state is repeated until the next one. Only ages go on growing, and timestamps move to the time of their
//! state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_testkit::candidate::Agent;
use serde_json::{Value, json};

use super::monitoring::Platform;

pub const SCRAPE_SECONDS: u32 = 15;
/// For how long the alerts are watched after a situation has begun: longer than `QuorateNoStandby` waits.
const WATCHED_MINUTES: usize = 12;
const AGE_METRICS: [&str; 3] =
    ["quorate_leader_tenure_seconds", "quorate_set_leaderless_seconds", "quorate_work_not_ready_seconds"];
/// The timestamp of what happened before the timeline: outside of every window.
const LONG_AGO: f64 = -86_400.0;

/// A job of Prometheus that scrapes all targets.
pub struct ScrapeJob {
    /// The label `job`, if it is not `quorate`.
    pub name: Option<&'static str>,
    /// The labels that the job adds, each followed by a comma.
    pub labels: String,
    /// A multiple of [`SCRAPE_SECONDS`].
    pub interval_seconds: u32,
    /// Whether the job scrapes a twin of the service, which stays in the first state.
    pub stays_healthy: bool,
}

/// The value of each series.
pub struct Scrape(BTreeMap<String, f64>);

/// A candidate that Prometheus knows.
#[derive(Clone)]
pub struct Target {
    pub service: &'static str,
    pub machine: usize,
    pub revision: usize,
    /// Which run of a `CronJob` the pod belongs to.
    pub cron_run: Option<u32>,
    /// Two scrapes in a row, which show the ages that grow. `None` while it is down.
    pub scrapes: Option<Arc<[Scrape; 2]>>,
}

pub struct Timeline {
    /// For how long the first state lasts. The situation begins just after the rules have run then.
    pub quiet_minutes: usize,
    pub watched_minutes: usize,
    /// Each with the number of its first scrape.
    states: Vec<(u32, Vec<Target>)>,
}

impl Scrape {
    pub fn of(process: &Agent) -> Self {
        let text = process.send_request("/metrics").1;
        let lines = text.lines().filter(|line| line.starts_with("quorate_"));
        let samples = lines.filter_map(|line| line.rsplit_once(' '));
        Self(samples.map(|(series, value)| (series.to_owned(), value.parse().unwrap())).collect())
    }

    /// Whether at least so many changes have counted as churn.
    pub fn has_churn(&self, changes: u32) -> bool {
        let rank = format!(r#"rank="{changes}""#);
        let mut times = self.0.iter().filter(|(series, _)| series.starts_with("quorate_churn_"));
        times.any(|(series, time)| series.contains(&rank) && *time > 0.0)
    }

    /// The sum of the series that begin like this after `quorate_`.
    pub fn sum(&self, start: &str) -> u64 {
        let start = format!("quorate_{start}");
        let values = self.0.iter().filter(|(series, _)| series.starts_with(&start)).map(|(_, value)| value);
        format!("{:.0}", values.sum::<f64>().abs().ceil()).parse().unwrap()
    }
}

impl Timeline {
    pub fn new(quiet_minutes: usize, first: Vec<Target>) -> Self {
        Self { quiet_minutes, watched_minutes: WATCHED_MINUTES, states: vec![(0, first)] }
    }

    /// Adds a state that is first scraped so long after the first scrape of the situation.
    pub fn push(&mut self, seconds: u32, targets: Vec<Target>) {
        self.states.push((scrapes_in(self.quiet_minutes) + 1 + seconds / SCRAPE_SECONDS, targets));
    }

    pub fn minutes(&self) -> usize {
        self.quiet_minutes + self.watched_minutes
    }

    /// `up` and the series of these names, in promtool's notation.
    pub fn input(&self, platform: Platform, job: &ScrapeJob, names: &BTreeSet<String>) -> Vec<Value> {
        let states = if job.stays_healthy { &self.states[..1] } else { &self.states };
        let end = scrapes_in(self.minutes()) + 1;
        let ends = states.iter().skip(1).map(|(first, _)| *first).chain([end]);

        let mut all = BTreeMap::<String, BTreeMap<u32, f64>>::new();
        let mut moved = BTreeMap::new();
        for ((first, targets), end) in states.iter().zip(ends) {
            let begun = if *first == 0 { LONG_AGO } else { f64::from(first * SCRAPE_SECONDS - 1) };
            let mut hold = |series: String, value: f64, step: u32| {
                let samples = (*first..end).map(|at| (at, value + f64::from((at - first) * step)));
                all.entry(series).or_default().extend(samples);
            };
            for target in targets {
                let job_name = job.name.unwrap_or("quorate");
                let labels = format!(r#"job="{job_name}",{}{}"#, job.labels, platform.target_labels(target));
                hold(format!("up{{{labels}}}"), f64::from(u8::from(target.scrapes.is_some())), 0);
                let Some([earlier, later]) = target.scrapes.as_deref() else { continue };
                for (series, &value) in &later.0 {
                    let Some((name, own)) = series.split_once('{').filter(|(name, _)| names.contains(*name))
                    else {
                        continue;
                    };
                    let grows = AGE_METRICS.contains(&name)
                        && earlier.0.get(series).is_some_and(|before| *before < value);
                    let is_timestamp = name.ends_with("_timestamp_seconds") && value > 0.0;
                    let value =
                        if is_timestamp { *moved.entry(value.to_bits()).or_insert(begun) } else { value };
                    hold(format!("{name}{{{labels},{own}"), value, if grows { SCRAPE_SECONDS } else { 0 });
                }
            }
        }

        // Counters and times of events that never happened would take most of promtool's time.
        all.retain(|series, samples| {
            let is_later_rank = series.contains("rank=") && !series.contains(r#"rank="1""#);
            !(series.contains("_total{") || is_later_rank) || samples.values().any(|value| *value > 0.0)
        });
        all.iter()
            .map(|(series, samples)| json!({"series": series, "values": promtool_values(samples, job, end)}))
            .collect()
    }
}

fn scrapes_in(minutes: usize) -> u32 {
    u32::try_from(minutes).unwrap() * 60 / SCRAPE_SECONDS
}

fn promtool_values(samples: &BTreeMap<u32, f64>, job: &ScrapeJob, end: u32) -> String {
    let stride = job.interval_seconds / SCRAPE_SECONDS;
    let word = |at: u32| match samples.get(&at) {
        _ if !at.is_multiple_of(stride) => "_".to_owned(),
        Some(value) => value.to_string(),
        None if at > 0 && samples.contains_key(&(at - stride)) => "stale".to_owned(),
        None => "_".to_owned(),
    };
    (0..end).map(word).collect::<Vec<_>>().join(" ")
}
