//! Measures the alternatives to Quorate on the same servers as Quorate.
//!
//! `rivals with-servers COMMAND…` starts five Redis servers on loopback, names their ports in `BENCH_PORTS` and their
//! process ids in `BENCH_PIDS`, runs the command, and ends the servers. `at-distance MS COMMAND…` puts a relay
//! before them, and `with-etcd COMMAND…` starts etcd. Every other command is one part: it prints a JSON line per figure.
//! `in-turns` and `in-bursts` give orders to contenders for free locks, such as `redlock-locks`.
//! `table` and `plot` make one table and one picture from the lines of all parts, also those of Quorate.

mod act;
mod bare;
mod consul;
mod etcd;
mod etcd_cluster;
mod figure;
mod locking;
mod plot;
mod ratios;
mod redlock;
mod relay;
mod servers;
mod setting;
mod table;
mod turns;
mod wrapper;
mod wrappers;

use std::env;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use nix::time::{ClockId, clock_gettime};

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["with-servers", command, rest @ ..] => servers::with_servers(command, rest),
        ["with-etcd", command, rest @ ..] => etcd_cluster::with_etcd(command, rest),
        ["at-distance", ms, command, rest @ ..] => {
            servers::at_distance(&ports()?, ms.parse()?, command, rest)
        }
        ["in-turns", contenders @ ..] => turns::measure(contenders),
        ["in-bursts", contender] => turns::measure_bursts(contender),
        ["bare"] => bare::measure(&ports()?),
        ["redlock"] => redlock::measure(&ports()?),
        ["redlock-locks"] => redlock::serve_locks(&ports()?),
        ["redlock-contender", resource, retry_delay_ms] => {
            redlock::contend(&ports()?, resource, Duration::from_millis(retry_delay_ms.parse()?))
        }
        ["etcd"] => etcd::measure(),
        ["wrappers"] => wrappers::measure(&ports()?),
        ["relay", ms, ways @ ..] => relay::run(Duration::from_millis(ms.parse()?), ways),
        ["act", file] => act::act(Path::new(file)),
        ["table"] => table::print_table(),
        ["plot"] => plot::print_plot(),
        _ => bail!(
            "usage: rivals with-servers COMMAND… | with-etcd COMMAND… | at-distance MS COMMAND… | bare | redlock \
             | in-turns CONTENDER… | in-bursts CONTENDER | redlock-locks | etcd | wrappers | table | plot"
        ),
    }
}

/// The servers that [`servers::with_servers`] started.
fn ports() -> Result<Vec<u16>> {
    setting::numbers("BENCH_PORTS")
}

/// `CLOCK_MONOTONIC`, which the processes of one machine share.
fn monotonic_ns() -> Result<u64> {
    let now = clock_gettime(ClockId::CLOCK_MONOTONIC)?;
    Ok(u64::try_from(now.tv_sec())? * 1_000_000_000 + u64::try_from(now.tv_nsec())?)
}
