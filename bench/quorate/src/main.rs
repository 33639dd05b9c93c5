//! Measures Quorate on the same servers as its alternatives.
//!
//! Every command is one part and prints the JSON lines of `bench/rivals/src/figure.rs`. `BENCH_PORTS` and `BENCH_PIDS`
//! name five Redis servers; parts that stop or kill servers start their own. Processes run `target/release/quorate`, or
//! the program in `QUORATE_BIN`. No figure is a failure, but a leader past the end of its validity is.

mod agent;
mod crash;
mod election;
mod exec_loss;
mod exec_next;
mod exec_start;
#[path = "../../rivals/src/figure.rs"]
mod figure;
mod hand_over;
mod idle;
mod idle_elections;
mod leases;
#[path = "../../rivals/src/locking.rs"]
mod locking;
mod locks;
mod many;
mod member;
mod names;
mod process;
mod proxy;
mod quorum_loss;
mod server_time;
#[path = "../../rivals/src/setting.rs"]
mod setting;
mod team;
mod waiters;
mod work;

use std::env;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use figure::{Line, Quantity};
use locks::Variant;
use setting::numbers;

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["election"] => election::measure(&numbers("BENCH_PORTS")?, &numbers("BENCH_PIDS")?),
        ["hand-over"] => hand_over::measure(&urls()?),
        ["hand-over-3"] => hand_over::measure_on_three(),
        ["crash"] => crash::measure(&urls()?),
        ["quorum-loss"] => quorum_loss::measure(),
        ["exec-start"] => exec_start::measure(&urls()?),
        ["exec-next"] => exec_next::measure(&urls()?),
        ["exec-loss"] => exec_loss::measure(),
        ["work", kind, file] => return work::play(kind, Path::new(file)),
        ["many"] => many::measure(),
        ["member", arguments @ ..] => return member::play(arguments),
        ["idle"] => idle::measure(&urls()?),
        ["locks"] => return locks::serve_on_five(&urls()?),
        ["locks-3"] => return locks::serve_on_three(&urls()?, Variant::Waiting),
        ["locks-no-wait"] => return locks::serve_on_three(&urls()?, Variant::NoWait),
        ["locks-young"] => return locks::serve_on_three(&urls()?, Variant::Young),
        ["locks-bare"] => return locks::serve_bare(&urls()?),
        ["waiters"] => waiters::measure(&urls()?),
        ["idle-elections"] => idle_elections::measure(),
        ["leases"] => leases::measure(&urls()?),
        ["names"] => names::measure(&urls()?),
        ["server-time"] => server_time::measure(&urls()?),
        _ => bail!(
            "usage: bench-quorate election | hand-over | hand-over-3 | crash | quorum-loss | exec-start | exec-next | exec-loss | idle \
             | locks | locks-3 | locks-no-wait | locks-young | locks-bare | waiters | leases | names \
             | server-time | many | idle-elections"
        ),
    }?;
    let load = fs::read_to_string("/proc/loadavg")?;
    let load: Vec<&str> = load.split(' ').take(3).collect();
    Line::Note(format!("load average after {}: {}", words.join(" "), load.join(" "))).print()
}

fn urls() -> Result<Vec<String>> {
    let ports: Vec<u16> = numbers("BENCH_PORTS")?;
    Ok(ports.iter().map(|port| format!("redis://127.0.0.1:{port}")).collect())
}

/// What all servers together report about `EVALSHA`: `calls`, or `usec`.
fn script_stat(urls: &[String], what: &str) -> Result<u64> {
    let mut sum = 0;
    for url in urls {
        let mut connection = redis::Client::open(url.as_str())?.get_connection()?;
        let stats: String = redis::cmd("INFO").arg("commandstats").query(&mut connection)?;
        // No script has run yet.
        let Some(stats) = stats.lines().find_map(|line| line.strip_prefix("cmdstat_evalsha:")) else {
            continue;
        };
        let value = stats.split(',').find_map(|stat| stat.strip_prefix(what)?.strip_prefix('='));
        sum += value.with_context(|| format!("no {what}: {stats}"))?.parse::<u64>()?;
    }
    Ok(sum)
}

/// Puts the voters of a key prefix into their steady state. In their first ten minutes, candidates keep count of their age,
/// and a lock's poll takes the slow rules.
fn let_a_day_pass(urls: &[String], key_prefix: &str) -> Result<()> {
    let memory = format!("{key_prefix}:memory");
    for url in urls {
        let mut connection = redis::Client::open(url.as_str())?.get_connection()?;
        if redis::cmd("EXISTS").arg(&memory).query(&mut connection)? {
            redis::cmd("HSET").arg(&memory).arg(":waited").arg(86_400_000).exec(&mut connection)?;
        }
    }
    Ok(())
}

/// Prints a duration.
fn report_figure(what: &str, measured_ms: f64) -> Result<()> {
    report_figure_in("ms", what, measured_ms)
}

/// Runs groups of candidates at once, each in a thread of its own.
fn at_once<T: Send>(groups: usize, run: impl Fn(usize) -> Result<T> + Sync) -> Result<Vec<T>> {
    thread::scope(|scope| {
        let run = &run;
        let running: Vec<_> = (0..groups).map(|group| scope.spawn(move || run(group))).collect();
        let broken = |_| bail!("a group of candidates broke");
        running.into_iter().map(|group| group.join().unwrap_or_else(broken)).collect()
    })
}

fn report_figure_in(unit: &str, what: &str, measured: f64) -> Result<()> {
    let what = what.to_owned();
    let unit = unit.to_owned();
    Line::Quantity(Quantity { what, measured, unit }).print()
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

/// Spreads the instants of faults evenly, and in the same way in every run: steps of the golden ratio.
fn spread(round: usize, over: Duration) -> Duration {
    const STEP: u64 = 11_400_714_819_323_198_485;
    let share = (round as u64).wrapping_mul(STEP) >> 32;
    Duration::from_nanos(u64::try_from((over.as_nanos() * u128::from(share)) >> 32).unwrap_or(u64::MAX))
}
