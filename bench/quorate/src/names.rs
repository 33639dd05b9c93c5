//! Whether names that were locked once leave anything at the voters.

use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::Voters;
use redis::{Client, Connection};
use tokio::runtime::Builder;

use crate::agent::NAMES;
use crate::figure::{Line, samples};
use crate::report_figure_in;

/// How many names are locked and released, and how many with `BENCH_QUICK=1`.
const LOCKED: (usize, usize) = (1_000_000, 2000);
const AT_ONCE: usize = 64;
/// One in so many names is locked before the first measurement: by then each voter has filled what it keeps of all released names
/// together.
const FIRST: usize = 5;
const START_LIMIT: Duration = Duration::from_secs(30);
/// A lock does not wait for the last voters.
const SETTLES_WITHIN: Duration = Duration::from_secs(1);

pub fn measure(urls: &[String]) -> Result<()> {
    let count = samples(LOCKED.0, LOCKED.1);
    let begun = Instant::now();
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let _inside = runtime.enter();
    let voters = Voters::new(NAMES.into_iter().zip(urls))?;
    let mut connection = Client::open(urls[0].as_str())?.get_connection()?;
    runtime.block_on(lock_all(&voters, 0..count / FIRST))?;
    let (keys, bytes) = kept(&mut connection)?;
    runtime.block_on(lock_all(&voters, count / FIRST..count))?;
    let took = begun.elapsed().as_secs();
    let (keys_after, bytes_after) = kept(&mut connection)?;
    Line::Note(format!(
        "{count} names locked and released in {took} s; each voter then has {keys_after:.0} keys and {:.1} MB",
        bytes_after / 1e6
    ))
    .print()?;
    report_figure_in("", "keys that later names have added", keys_after - keys)?;
    report_figure_in("MB", "memory that later names have added", (bytes_after - bytes) / 1e6)
}

async fn lock_all(voters: &Voters, names: Range<usize>) -> Result<()> {
    let lock = async |name: usize| {
        voters.lock(format!("invoice {name}")).wait(START_LIMIT).take().await?.release().await;
        anyhow::Ok(())
    };
    stream::iter(names).map(lock).buffer_unordered(AT_ONCE).try_collect().await
}

/// How many keys a server has, and how much memory it uses.
fn kept(connection: &mut Connection) -> Result<(f64, f64)> {
    thread::sleep(SETTLES_WITHIN);
    let keys = redis::cmd("DBSIZE").query(connection)?;
    let info: String = redis::cmd("INFO").arg("memory").query(connection)?;
    let used = info.lines().find_map(|line| line.strip_prefix("used_memory:")).context("no used_memory")?;
    Ok((keys, used.trim().parse()?))
}
