//! What a part of the comparison prints: figures, quantities and notes, a JSON line each.
//!
//! Shared by the two programs that measure, so that their figures are summarised in the same way.

use std::time::Duration;
use std::{env, fmt};

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

/// A run is cut into so many slices; the spread of their medians is the noise that is printed with each figure.
const SLICES: usize = 5;
/// The figures of handovers, which the table compares.
pub const OUR_HAND_OVER: &str = "Quorate handover, 3 standbys";
pub const OUR_HAND_OVER_ON_THREE: &str = "Quorate handover, three servers";
#[allow(dead_code, reason = "only one of the two programs measures etcd")]
pub const ETCD_HAND_OVER: &str = "etcd election handover, 3 standbys";

/// One line for machines.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Line {
    Figure(Figure),
    Locks(LockFigure),
    Ratio(Ratio),
    Waiters(WaiterFigure),
    CutOff(CutOff),
    Quantity(Quantity),
    /// A message for people.
    Note(String),
}

/// The distribution of one duration, in milliseconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct Figure {
    /// What was measured.
    pub what: String,
    pub samples: usize,
    pub min_ms: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub max_ms: f64,
    /// The smallest and the largest median of five slices of the run.
    pub p50_of_slices_ms: (f64, f64),
}

/// Which names a task locks. No two tasks share a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Names {
    /// The same name again and again. Terms are milliseconds, so Quorate keeps up at most 1,000 locks a second on it.
    One,
    /// Reused names in rotation, so that none gets near that limit.
    Several,
    /// An unused name each time, which is Quorate's best case.
    New,
}

impl fmt::Display for Names {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::One => "one",
            Self::Several => "several",
            Self::New => "new",
        })
    }
}

/// Locks on free names, by several tasks at the same time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockFigure {
    /// The program or library that locks.
    pub who: String,
    pub round_trip_ms: u32,
    pub names: Names,
    pub at_once: usize,
    pub per_second: f64,
    /// Tasks that ended with an error, or lost their lock.
    pub failed: usize,
    /// Processor time per lock. That of the servers is their sum.
    pub client_cpu_ms: f64,
    pub servers_cpu_ms: f64,
    pub take_p50_ms: f64,
    pub take_p99_ms: f64,
    pub release_p50_ms: f64,
    pub release_p99_ms: f64,
    /// What it does not promise.
    pub lacks: String,
}

/// The rate of one contender's locks over that of another, in the same rounds of turns.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ratio {
    pub ours: String,
    pub theirs: String,
    pub round_trip_ms: u32,
    pub names: Names,
    pub at_once: usize,
    pub turns: usize,
    pub median: f64,
    /// Has the true median with the probability `confidence`, if the turns are independent.
    pub interval: (f64, f64),
    pub confidence: f64,
}

/// Clients that take turns at one lock.
#[derive(Debug, Serialize, Deserialize)]
pub struct WaiterFigure {
    /// The library that locks.
    pub who: String,
    pub round_trip_ms: u32,
    pub turns: usize,
    /// From the beginning of one client's release until another has the lock.
    pub gap_p50_ms: f64,
    pub gap_p99_ms: f64,
    /// Jain's index of the turns that each client got.
    pub fairness: f64,
    /// Processor time per turn, each summed over all.
    pub client_cpu_ms: f64,
    pub servers_cpu_ms: f64,
}

/// What happens to a command that runs under a lock when its network is cut: medians, in seconds from the cut.
#[derive(Debug, Serialize, Deserialize)]
pub struct CutOff {
    /// What runs the command.
    pub who: String,
    /// How the network behaves when it is cut.
    pub cut: String,
    pub trials: usize,
    /// `None` if the first command did not end while it was watched.
    pub first_ends_s: Option<f64>,
    /// The same for its wrapper.
    pub wrapper_ends_s: Option<f64>,
    pub next_begins_s: f64,
    /// Negative if no command runs for that time.
    pub both_run_s: Option<f64>,
    /// Counted from the beginning of the next command.
    pub watched_s: f64,
}

/// A single measured value.
#[derive(Debug, Serialize, Deserialize)]
pub struct Quantity {
    /// What was measured.
    pub what: String,
    pub measured: f64,
    pub unit: String,
}

impl Line {
    /// Prints the line for machines.
    pub fn print(&self) -> Result<()> {
        println!("{}", serde_json::to_string(self)?);
        Ok(())
    }
}

impl Figure {
    /// Summarises a run, in the order in which it was measured.
    pub fn of(what: &str, samples: &[Duration]) -> Result<Self> {
        let ms: Vec<f64> = samples.iter().map(|sample| sample.as_secs_f64() * 1000.0).collect();
        Self::of_ms(what, &ms)
    }

    /// The same for milliseconds, which may be negative.
    pub fn of_ms(what: &str, ms: &[f64]) -> Result<Self> {
        if ms.len() < SLICES {
            bail!("{what}: {} samples are too few", ms.len());
        }
        let medians: Vec<f64> =
            ms.chunks(ms.len().div_ceil(SLICES)).map(|slice| quantile(slice, 0.5)).collect();
        Ok(Self {
            what: what.to_owned(),
            samples: ms.len(),
            min_ms: quantile(ms, 0.0),
            p50_ms: quantile(ms, 0.5),
            p99_ms: quantile(ms, 0.99),
            max_ms: quantile(ms, 1.0),
            p50_of_slices_ms: (quantile(&medians, 0.0), quantile(&medians, 1.0)),
        })
    }

    /// Prints the line for machines.
    pub fn print(self) -> Result<()> {
        Line::Figure(self).print()
    }
}

/// How many samples to take: `full`, or with `BENCH_QUICK=1` only `quick`, to see that everything runs.
pub fn samples<T>(full: T, quick: T) -> T {
    let is_quick = env::var("BENCH_QUICK").is_ok_and(|value| !value.is_empty() && value != "0");
    if is_quick { quick } else { full }
}

/// The nearest-rank quantile; 0 if there is no value.
pub fn quantile(values: &[f64], share: f64) -> f64 {
    if values.is_empty() {
        return 0.0;
    }
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        clippy::cast_precision_loss,
        reason = "a rank"
    )]
    let rank = (share * sorted.len() as f64).ceil() as usize;
    sorted[rank.clamp(1, sorted.len()) - 1]
}
