//! Runs seeds, or replays one with the product's debug log.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;
use std::{fmt, panic};

use lexopt::prelude::*;
use quorate_sim::coverage::Coverage;
use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::process::CURRENT_PROCESS;
use quorate_sim::scenario::{Scenario, WORKLOADS};
use quorate_sim::time;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;

const USAGE: &str = "\
usage: quorate-sim run FIRST COUNT [WORKLOAD]      checks so many seeds
       quorate-sim hashes FIRST COUNT [WORKLOAD]   prints a hash of the traffic of each
       quorate-sim replay SEED                     logs one run; RUST_LOG=quorate_sim=info shows only faults and work

With a WORKLOAD, only its seeds count: election, set, lock, jobs, cron, agent or rollouts.
With moves in its place, only the seeds count in which an address moves.
With minority-moves, only those in which one of several voters moves, and nothing else fails.";
/// Selects the seeds of all workloads in which an address moves.
const MOVES: &str = "moves";
/// Selects those of them in which one of several voters moves, and nothing else fails.
const MINORITY_MOVES: &str = "minority-moves";
/// A long run reports its sums after so many seeds.
const REPORT_INTERVAL: u64 = 100;
/// Stands for a workload in the report, unless the seeds are selected.
const ALL_WORKLOADS: &str = "together";

enum Command {
    Help,
    Run(Seeds),
    Hashes(Seeds),
    Replay(u64),
}

struct Seeds {
    first: u64,
    count: usize,
    workload: Option<String>,
}

/// Of the runs so far.
#[derive(Default)]
struct Totals {
    seeds: u64,
    failed: u64,
    simulated: Duration,
    /// In how many seeds each oracle has found a violation.
    violations: BTreeMap<Oracle, u64>,
    coverage: Coverage,
}

fn main() -> ExitCode {
    let command = match Command::parse(&mut lexopt::Parser::from_env()) {
        Ok(command) => command,
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            return ExitCode::from(64);
        }
    };
    // If the reader has gone, nobody is left to tell.
    if command.run().unwrap_or(false) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

impl Command {
    fn parse(arguments: &mut lexopt::Parser) -> Result<Self, lexopt::Error> {
        let command = match required(arguments, "the command")?.as_str() {
            "help" | "--help" | "-h" => Self::Help,
            "run" => Self::Run(Seeds::parse(arguments)?),
            "hashes" => Self::Hashes(Seeds::parse(arguments)?),
            "replay" => Self::Replay(number(arguments, "SEED")?),
            other => return Err(format!("{other} is not a command").into()),
        };
        arguments.next()?.map_or(Ok(command), |extra| Err(extra.unexpected()))
    }

    /// Returns whether all runs have passed.
    fn run(self) -> io::Result<bool> {
        match self {
            Self::Help => writeln!(io::stdout(), "{USAGE}").map(|()| true),
            Self::Run(seeds) => {
                writeln!(io::stdout(), "from seed {}", seeds.first)?;
                check(seeds.scenarios(), seeds.workload.as_deref())
            }
            Self::Hashes(seeds) => {
                for scenario in seeds.scenarios() {
                    writeln!(io::stdout(), "{} {:016x}", scenario.seed, scenario.run().traffic_hash)?;
                }
                Ok(true)
            }
            Self::Replay(seed) => {
                let scenario = Scenario::from_seed(seed);
                writeln!(io::stdout(), "{scenario:?}\nThe voters 0, 1, 2… are called a, b, c…")?;
                start_log();
                check(std::iter::once(scenario), Some(scenario.workload()))
            }
        }
    }
}

fn required(arguments: &mut lexopt::Parser, what: &str) -> Result<String, lexopt::Error> {
    arguments.value().map_err(|_| format!("{what} is missing"))?.string()
}

fn number<T: std::str::FromStr>(arguments: &mut lexopt::Parser, what: &str) -> Result<T, lexopt::Error> {
    let text = required(arguments, what)?;
    text.parse().map_err(|_| format!("{what} must be a whole number, and is {text:?}").into())
}

impl Seeds {
    fn parse(arguments: &mut lexopt::Parser) -> Result<Self, lexopt::Error> {
        let first = number(arguments, "FIRST")?;
        let count = number(arguments, "COUNT")?;
        let workload = arguments.raw_args()?.next().map(ValueExt::string).transpose()?;
        match workload {
            Some(name)
                if ![MOVES, MINORITY_MOVES].contains(&name.as_str())
                    && !WORKLOADS.contains(&name.as_str()) =>
            {
                Err(format!("{name} is not a workload").into())
            }
            _ if count == 0 => Err("COUNT must be at least 1".into()),
            _ => Ok(Self { first, count, workload }),
        }
    }

    fn scenarios(&self) -> impl Iterator<Item = Scenario> {
        let is_wanted = |scenario: &Scenario| match self.workload.as_deref() {
            None => true,
            Some(MOVES) => scenario.has_move(),
            Some(MINORITY_MOVES) => scenario.moves_one_of_several(),
            Some(name) => name == scenario.workload(),
        };
        (self.first..=u64::MAX).map(Scenario::from_seed).filter(is_wanted).take(self.count)
    }
}

fn check(scenarios: impl Iterator<Item = Scenario>, selected: Option<&str>) -> io::Result<bool> {
    let mut totals = Totals::default();
    for scenario in scenarios {
        let findings = totals.run(scenario, selected);
        if !findings.is_empty() {
            writeln!(io::stdout(), "{scenario:?}\n    {}", findings.join("\n    "))?;
            writeln!(io::stdout(), "    to replay it: cargo sim replay {}", scenario.seed)?;
        }
        if totals.seeds.is_multiple_of(REPORT_INTERVAL) {
            writeln!(io::stdout(), "up to seed {}: {totals}", scenario.seed)?;
        }
    }

    write!(io::stdout(), "{}", totals.coverage)?;
    let shortfalls = totals.coverage.shortfalls(&Coverage::recorded());
    shortfalls.iter().try_for_each(|shortfall| writeln!(io::stdout(), "FAILED: {shortfall}"))?;

    writeln!(io::stdout(), "{totals}")?;
    Ok(totals.failed == 0 && shortfalls.is_empty())
}

impl Totals {
    /// Returns the violations.
    fn run(&mut self, scenario: Scenario, selected: Option<&str>) -> Vec<String> {
        self.seeds += 1;
        let Ok(history) = panic::catch_unwind(|| scenario.run()) else {
            self.failed += 1;
            return vec!["a task has panicked".to_owned()];
        };
        let verdict = Verdict::of(&history);
        // Each row must get an unbiased sample of its seeds, or the recorded shares would not apply.
        let rows = match selected {
            None => vec![scenario.workload(), ALL_WORKLOADS],
            Some(name) => vec![name],
        };
        self.coverage.add(&rows, &verdict, |oracle| scenario.is_covered_by(oracle));
        let violations = verdict.violations;
        for &oracle in violations.keys() {
            *self.violations.entry(oracle).or_default() += 1;
        }
        self.simulated += history.ended;
        self.failed += u64::from(!violations.is_empty());
        violations.iter().map(|(oracle, violation)| format!("{oracle:?}: {violation}")).collect()
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} of {} seeds failed in {} simulated seconds",
            self.failed,
            self.seeds,
            self.simulated.as_secs()
        )?;
        self.violations.iter().try_for_each(|(oracle, seeds)| write!(f, ", {oracle:?} in {seeds}"))
    }
}

fn start_log() {
    let timer: fn(&mut Writer<'_>) -> fmt::Result =
        |line| write!(line, "{:8.3} p{}", time::now().as_secs_f64(), CURRENT_PROCESS.get());
    let filter = EnvFilter::builder().with_default_directive(tracing::Level::DEBUG.into()).from_env_lossy();
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_timer(timer)
        .with_target(false)
        .with_ansi(false)
        .log_internal_errors(false)
        .init();
}
