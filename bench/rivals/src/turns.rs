//! Lets contenders for free locks take turns, so that all meet the machine in the same state.
//!
//! A contender is a shell command that runs `locking::serve`. All are started once, and only one works at a time. In a
//! short turn all tasks take the same number of locks, so that they end together, also if few locks fit into the turn.

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde::de::DeserializeOwned;

use crate::figure::{Line, LockFigure, Names, samples};
use crate::locking::{Order, SEVERAL_NAMES};
use crate::ratios::between_turns;
use crate::setting::round_trip_ms;

/// How many tasks run at the same time: as in a service, and as in a burst.
pub const FEW_TASKS: &[usize] = &[1, 64];
pub const MANY_TASKS: &[usize] = &[640, 6400, 64_000];
/// Turns on loopback, and at a distance, where rates vary less. Both numbers give intervals of just over 95 %.
const TURNS: (usize, usize) = (17, 6);
/// In milliseconds, and the same with `BENCH_QUICK=1`.
const SHORT_MS: (u32, u32) = (150, 50);
const LONG_MS: (u32, u32) = (2000, 200);
/// Not counted before a long turn: Quorate's terms may run ahead of the clock for about 250 locks.
const LEAD_IN_MS: (u32, u32) = (1000, 100);
/// There is one long turn for so many short ones.
const SHORT_PER_LONG: usize = 5;
/// For what the last contender's servers still have to do.
const SETTLE: Duration = Duration::from_millis(10);

struct Contender {
    process: Child,
    figures: BufReader<ChildStdout>,
}

/// Prints each contender's median turn and the ratios, for each kind of names and number of tasks.
pub fn measure(commands: &[&str]) -> Result<()> {
    let all_names = chosen("BENCH_NAMES")?.unwrap_or(vec![Names::One, Names::Several, Names::New]);
    let all_tasks = chosen("BENCH_TASKS")?.unwrap_or(FEW_TASKS.to_vec());
    let usual = samples(if round_trip_ms() == 0 { TURNS.0 } else { TURNS.1 }, 2);
    let turns = chosen("BENCH_TURNS")?.map_or(usual, |turns| turns[0]);
    ensure!(turns > 0 && !all_tasks.contains(&0), "BENCH_TURNS and BENCH_TASKS must be more than 0");
    let mut contenders =
        commands.iter().map(|command| Contender::start(command)).collect::<Result<Vec<_>>>()?;
    for &names in &all_names {
        for &tasks in &all_tasks {
            // Connections and caches warm up, and each name has its first use.
            let locks = if names == Names::Several { SEVERAL_NAMES } else { 1 };
            let warm_up = Order { names, tasks, locks, for_ms: 0 };
            contenders.iter_mut().try_for_each(|contender| contender.send(warm_up))?;
            contenders.iter_mut().try_for_each(|contender| contender.receive().map(drop))?;

            // Only here can a name get near 1,000 locks a second.
            let of_each = if names == Names::One && tasks == 1 && round_trip_ms() == 0 {
                long_turns(&mut contenders, (turns / SHORT_PER_LONG).max(1))?
            } else {
                short_turns(&mut contenders, names, tasks, turns)?
            };
            between_turns(&of_each).into_iter().try_for_each(|ratio| Line::Ratio(ratio).print())?;
            of_each.into_iter().try_for_each(|turns| Line::Locks(median_turn(turns)).print())?;
        }
    }
    Ok(())
}

/// Many more tasks than the servers can serve at once. Few of them get to a second lock, so all names are new.
pub fn measure_bursts(command: &str) -> Result<()> {
    let mut contender = Contender::start(command)?;
    let order = |tasks, for_ms| Order { names: Names::New, tasks, locks: 1, for_ms };
    contender.run(order(8, 200))?;
    for &tasks in MANY_TASKS {
        Line::Locks(contender.run(order(tasks, samples(LONG_MS.0, LONG_MS.1)))?).print()?;
    }
    Ok(())
}

/// The turns of each contender, in which one task locks one name for seconds without a break.
fn long_turns(contenders: &mut [Contender], turns: usize) -> Result<Vec<Vec<LockFigure>>> {
    let order = |(full, quick)| Order { names: Names::One, tasks: 1, locks: 1, for_ms: samples(full, quick) };
    let mut of_each = vec![Vec::new(); contenders.len()];
    for _ in 0..turns {
        for (contender, figures) in contenders.iter_mut().zip(&mut of_each) {
            contender.run(order(LEAD_IN_MS))?;
            figures.push(contender.run(order(LONG_MS))?);
        }
    }
    Ok(of_each)
}

/// The turns of each contender. Each has as many locks as fit at the rate of the turn before.
fn short_turns(
    contenders: &mut [Contender],
    names: Names,
    tasks: usize,
    turns: usize,
) -> Result<Vec<Vec<LockFigure>>> {
    let turn_ms = samples(SHORT_MS.0, SHORT_MS.1);
    let one_lock = Order { names, tasks, locks: 1, for_ms: 0 };
    let first_rate =
        |contender: &mut Contender| Ok(contender.run(Order { for_ms: turn_ms / 3, ..one_lock })?.per_second);
    let mut rates = contenders.iter_mut().map(first_rate).collect::<Result<Vec<_>>>()?;
    let mut of_each = vec![Vec::new(); contenders.len()];
    for _ in 0..turns {
        for ((contender, rate), figures) in contenders.iter_mut().zip(&mut rates).zip(&mut of_each) {
            thread::sleep(SETTLE);
            if names == Names::One {
                // The first lock after the break is not counted.
                contender.run(one_lock)?;
            }
            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "thousands")]
            let locks = (*rate * f64::from(turn_ms) / 1000.0) as usize;
            let figure = contender.run(Order { locks: ((locks + tasks / 2) / tasks).max(1), ..one_lock })?;
            *rate = figure.per_second;
            figures.push(figure);
        }
    }
    Ok(of_each)
}

/// The turn with the median rate, and the failures of all turns.
fn median_turn(mut turns: Vec<LockFigure>) -> LockFigure {
    let failed = turns.iter().map(|turn| turn.failed).sum();
    turns.sort_by(|one, other| one.per_second.total_cmp(&other.per_second));
    LockFigure { failed, ..turns.swap_remove(turns.len() / 2) }
}

/// The numbers or words that a variable lists with commas, if it is set.
fn chosen<T: DeserializeOwned>(variable: &str) -> Result<Option<Vec<T>>> {
    let parse = |text: &str| {
        let value = serde_json::from_str(text).or_else(|_| serde_json::from_value(text.into()));
        value.with_context(|| variable.to_owned())
    };
    let listed = env::var(variable).ok().filter(|listed| !listed.is_empty());
    listed.map(|listed| listed.split(',').map(parse).collect()).transpose()
}

impl Contender {
    fn start(command: &str) -> Result<Self> {
        let mut process = Command::new("bash")
            .args(["-c", command])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let figures = BufReader::new(process.stdout.take().context("no stdout")?);
        Ok(Self { process, figures })
    }

    fn run(&mut self, order: Order) -> Result<LockFigure> {
        self.send(order)?;
        self.receive()
    }

    fn send(&mut self, order: Order) -> Result<()> {
        let line = serde_json::to_string(&order)? + "\n";
        let orders = self.process.stdin.as_mut().context("no stdin")?;
        orders.write_all(line.as_bytes()).context("a contender has ended")
    }

    fn receive(&mut self) -> Result<LockFigure> {
        let mut line = String::new();
        ensure!(self.figures.read_line(&mut line)? > 0, "a contender has ended");
        let Ok(Line::Locks(figure)) = serde_json::from_str(&line) else {
            bail!("not a figure of locks: {line}");
        };
        Ok(figure)
    }
}

impl Drop for Contender {
    /// Waiting closes its input, which ends it. A signal would leave its servers running.
    fn drop(&mut self) {
        let _ = self.process.wait();
    }
}
