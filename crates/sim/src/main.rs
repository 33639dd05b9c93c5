//! Runs seeds, or replays one with the product's debug log.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;
use std::{fmt, panic};

use lexopt::prelude::*;
use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::process::RUNNING;
use quorate_sim::scenario::Scenario;
use quorate_sim::time;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;

const USAGE: &str = "\
usage: quorate-sim run FIRST COUNT [WORKLOAD]      checks so many seeds
       quorate-sim hashes FIRST COUNT [WORKLOAD]   prints a hash of the traffic of each
       quorate-sim replay SEED                     logs one run; RUST_LOG chooses what

With a WORKLOAD, only its seeds count: election, set, lock, jobs, agent or rollouts.";
/// Each workload is drawn far more often than once in so many seeds.
const MAX_SKIPPED_SEEDS: u64 = 1000;

fn main() -> ExitCode {
    match dispatch(&mut lexopt::Parser::from_env()) {
        Ok(has_passed) => u8::from(!has_passed).into(),
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            ExitCode::from(64)
        }
    }
}

fn dispatch(arguments: &mut lexopt::Parser) -> Result<bool, lexopt::Error> {
    let verb = arguments.value()?.string()?;
    let first: u64 = arguments.value()?.parse()?;
    let count = if verb == "replay" { 1 } else { arguments.value()?.parse()? };
    let workload = arguments.raw_args()?.next().unwrap_or_default().string()?;
    if !(0..MAX_SKIPPED_SEEDS).any(|seed| Scenario::draw(seed).has_workload(&workload)) {
        return Err(format!("{workload} is not a workload").into());
    }
    let seeds = (first..).filter(|&seed| Scenario::draw(seed).has_workload(&workload)).take(count);
    match verb.as_str() {
        "run" => {}
        "replay" => start_log(),
        "hashes" => {
            seeds.for_each(|seed| println!("{seed} {:016x}", Scenario::draw(seed).run().traffic_hash));
            return Ok(true);
        }
        _ => return Err(format!("{verb} is not a command").into()),
    }
    Ok(check(seeds))
}

fn check(seeds: impl Iterator<Item = u64>) -> bool {
    let mut applied: BTreeMap<Oracle, u64> = BTreeMap::new();
    let mut simulated = Duration::ZERO;
    let mut failed = 0;
    for scenario in seeds.map(Scenario::draw) {
        let Ok(history) = panic::catch_unwind(|| scenario.run()) else {
            println!("Panic: {scenario:?}");
            failed += 1;
            continue;
        };
        let verdict = Verdict::of(&history);
        for (oracle, violation) in &verdict.violations {
            println!("{oracle:?}: {scenario:?}\n    {violation}");
        }
        for (oracle, count) in verdict.applied {
            *applied.entry(oracle).or_default() += count;
        }
        simulated += history.ended;
        failed += u64::from(!verdict.violations.is_empty());
    }
    println!(
        "{failed} seeds failed in {} simulated seconds; the oracles applied: {applied:?}",
        simulated.as_secs()
    );
    failed == 0
}

fn start_log() {
    let timer: fn(&mut Writer<'_>) -> fmt::Result =
        |line| write!(line, "{:8.3} p{}", time::now().as_secs_f64(), RUNNING.get());
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("debug"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_timer(timer)
        .with_target(false)
        .with_ansi(false)
        .init();
}
