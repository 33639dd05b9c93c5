//! `quorate-proof` runs the proof. `cargo proof` builds and starts it.

use std::ffi::OsStr;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use lexopt::prelude::*;
use quorate_proof::changes::Changes;
use quorate_proof::limits;
use quorate_proof::matrix;
use quorate_proof::search::{Bounds, Variant, change, search};
use quorate_proof::simulation::{ChangeKind, Scenario, Simulation, Trace};
use quorate_proof::simulations::{SIZES, Simulations};
use quorate_proto::Mutation;

const HELP: &str = "\
Shows that the lease protocol keeps its promises, over the product's own core.

quorate-proof simulate [--seeds N]        simulations over 1, 3, 5 and 7 voters, N seeds of each size (5000), and changes of voters
quorate-proof simulate --forever          … until told to stop, from a seed that differs each time
quorate-proof simulate --from SEED        … beginning with this seed
quorate-proof changes [--seeds N]         … those of them that change the voters, N seeds of each kind (1000)
quorate-proof replay [N:]SEED [--all]     one of them again, with a trace; N voters (3), or a kind of change; --all shows observations, too
quorate-proof limits [--seeds N]          what lies beyond the protocol's limits, and what still holds there (200)
quorate-proof exhaustive [--states N]     every order of events on three voters, and the rules without which it breaks
quorate-proof matrix [--seeds N]          each fault alone: plain Redlock and Quorate (200)

Exit code 1: a promise was broken, or a rule not missed. 2: the command line is wrong.
";

/// How often a long run reports its progress.
const PROGRESS: Duration = Duration::from_secs(10);
/// For so many seeds of each size, `simulate` runs one of each kind of change.
const SEEDS_PER_CHANGE: u64 = 5;
/// An end that no seed reaches.
const NO_END: u64 = u64::MAX / 64;

/// What the command line asks for.
struct Arguments {
    command: String,
    seed: Option<String>,
    seeds: Option<u64>,
    from: u64,
    forever: bool,
    all: bool,
    states: Option<usize>,
}

fn main() -> ExitCode {
    let arguments = match arguments() {
        Ok(arguments) => arguments,
        Err(wrong) => {
            eprintln!("quorate-proof: {wrong}; quorate-proof --help tells what there is");
            return ExitCode::from(2);
        }
    };

    let done = match arguments.command.as_str() {
        "simulate" => Ok(simulate(&arguments)),
        "changes" => Ok(changes(arguments.from, arguments.seeds.unwrap_or(1000), stop_flag_from_signals())),
        "replay" => replay(&arguments),
        "limits" => Ok(limits::report(arguments.seeds.unwrap_or(200))),
        "exhaustive" => Ok(exhaustive(&arguments)),
        "matrix" => Ok(matrix::report(arguments.seeds.unwrap_or(200))),
        "help" => {
            print!("{HELP}");
            Ok(true)
        }
        other => Err(format!("there is no command {other:?}")),
    };

    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(wrong) => {
            eprintln!("quorate-proof: {wrong}; quorate-proof --help tells what there is");
            ExitCode::from(2)
        }
    }
}

fn arguments() -> Result<Arguments, lexopt::Error> {
    let mut arguments = Arguments {
        command: "help".into(),
        seed: None,
        seeds: None,
        from: 0,
        forever: false,
        all: false,
        states: None,
    };

    let mut words = 0;
    let mut parser = lexopt::Parser::from_env();
    while let Some(arg) = parser.next()? {
        match arg {
            Long("help") | Short('h') => arguments.command = "help".into(),
            Long("seeds") => arguments.seeds = Some(number("--seeds", &parser.value()?)?),
            Long("from") => arguments.from = number("--from", &parser.value()?)?,
            Long("states") => arguments.states = Some(number("--states", &parser.value()?)?),
            Long("forever") => arguments.forever = true,
            Long("all") => arguments.all = true,
            Value(word) if words == 0 => {
                arguments.command = word.string()?;
                words += 1;
            }
            Value(word) if words == 1 => {
                arguments.seed = Some(word.string()?);
                words += 1;
            }
            _ => return Err(arg.unexpected()),
        }
    }

    Ok(arguments)
}

/// Parses a number; `what` names it in an error.
fn number<T: FromStr>(what: &str, given: &OsStr) -> Result<T, String> {
    let parsed = given.to_str().and_then(|text| text.parse().ok());
    parsed.ok_or_else(|| format!("{what} must be a whole number, and is \"{}\"", given.display()))
}

fn simulate(arguments: &Arguments) -> bool {
    let (first, seeds) = if arguments.forever && arguments.from == 0 {
        (fresh_seed(), NO_END)
    } else {
        (arguments.from, arguments.seeds.unwrap_or(if arguments.forever { NO_END } else { 5000 }))
    };
    println!("simulations over {SIZES:?} voters from seed {first}");

    let stop = stop_flag_from_signals();
    let mut told = Instant::now();
    let simulations =
        Simulations::run(first..first.saturating_add(seeds), seeds, Duration::ZERO, |simulations| {
            if told.elapsed() >= PROGRESS {
                told = Instant::now();
                println!("{}, {} broken", simulations.summary(), simulations.failures.len());
            }
            if stop.load(Ordering::Relaxed) || simulations.failures.len() >= 10 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });

    let sums =
        SIZES.iter().zip(&simulations.coverage).map(|(voters, counted)| format!("\nN = {voters}\n{counted}"));
    println!("{}\n{}", sums.collect::<String>(), simulations.summary());
    for failure in &simulations.failures {
        println!(
            "N = {}, seed {}: {}\n    again, with a trace: cargo proof replay {}:{}",
            failure.voters, failure.seed, failure.violation, failure.voters, failure.seed
        );
    }

    let was_stopped = stop.load(Ordering::Relaxed);
    let unreached = if was_stopped || seeds < 1000 { Vec::new() } else { simulations.unreached() };
    for (voters, what) in &unreached {
        println!("N = {voters}: never exercised: {}", what.words());
    }

    let holds = simulations.failures.is_empty()
        && unreached.is_empty()
        && (was_stopped || changes(first, seeds.div_ceil(SEEDS_PER_CHANGE), stop));
    if holds {
        println!("no promise was broken");
    }
    holds
}

fn changes(first: u64, seeds: u64, stop: &AtomicBool) -> bool {
    let changes = Changes::run(first..first.saturating_add(seeds), || stop.load(Ordering::Relaxed));
    print!("\n{changes}");
    changes.failures.is_empty()
}

/// Ctrl-C and SIGTERM end a run early, but with its results.
fn stop_flag_from_signals() -> &'static AtomicBool {
    static TOLD: AtomicBool = AtomicBool::new(false);
    let set = ctrlc::set_handler(|| TOLD.store(true, Ordering::Relaxed));
    if let Err(cause) = set {
        eprintln!("quorate-proof: Ctrl-C will end this without its sums: {cause}");
    }
    &TOLD
}

/// From the clock: a seed that differs from run to run, and is printed.
fn fresh_seed() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(1, |since| since.as_secs())
}

fn replay(arguments: &Arguments) -> Result<bool, String> {
    let seed = arguments.seed.as_deref().ok_or("replay needs a seed, as 3:177 or 177")?;
    let (voters, seed) = seed.split_once(':').unwrap_or(("3", seed));
    let seed = number("the seed", seed.as_ref())?;
    let of_size =
        SIZES.into_iter().find(|size| size.to_string() == voters).map(|size| Scenario::mixed(size, seed));
    let change = ChangeKind::ALL.into_iter().find(|kind| format!("{kind:?}") == voters);
    let scenario = of_size.or(change.map(|kind| Scenario::changing(kind, seed))).ok_or_else(|| {
        format!("there are simulations of {SIZES:?} voters and of {:?}, not of {voters}", ChangeKind::ALL)
    })?;
    let trace = if arguments.all { Trace::Everything } else { Trace::Changes };
    let outcome = Simulation::new(Scenario { trace, ..scenario }).run();
    // A pager such as `less` may be closed early.
    let _closed = io::stdout().write_all(outcome.trace.as_bytes());
    for broken in &outcome.violations {
        println!("BROKEN: {broken}");
    }
    Ok(outcome.violations.is_empty())
}

fn exhaustive(arguments: &Arguments) -> bool {
    let mut holds = true;

    for variant in Variant::BROKEN {
        let found = search(variant, variant.bounds(), |_, _, _| {});
        println!("without a rule ({}): {found}", variant.words());
        holds &= found.counterexample.is_some();
    }

    for bounds in Bounds::ALL {
        println!("all rules, {bounds}:");
        let bounds = Bounds { max_states: arguments.states.unwrap_or(bounds.max_states), ..bounds };
        let mut told = Instant::now();
        let found = search(Variant::Whole, bounds, |depth, states, new| {
            if told.elapsed() >= PROGRESS {
                told = Instant::now();
                println!("    {depth} steps: {states} states, {new} of them new");
            }
        });
        println!("{found}");
        holds &= found.counterexample.is_none();
    }

    for (bug, bounds, _) in change::BROKEN {
        let found = change::search(Mutation::bug(bug), bounds);
        println!("with the bug {bug:?}, {bounds}: {found}");
        holds &= found.counterexample.is_some();
    }

    for bounds in change::Bounds::QUICK.into_iter().chain(change::Bounds::SLOW) {
        let max_states = arguments.states.unwrap_or(bounds.max_states);
        let found = change::search(Mutation::none(), change::Bounds { max_states, ..bounds });
        println!("all rules, {bounds}: {found}");
        holds &= found.counterexample.is_none();
    }

    holds
}
