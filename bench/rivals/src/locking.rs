//! Locks on free names, measured in the same way for all: each of several tasks takes a name of its own and releases it.
//!
//! A contender does one turn for each [`Order`] on its standard input, which `turns.rs` writes. The rate counts until
//! the last task has ended, so a library gains nothing by leaving tasks waiting. Shared by the two programs that measure;
//! `go/locking.go` is the same for Go.

use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{io, process};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::figure::{Line, LockFigure, Names, quantile, samples};
use crate::setting::{ProcessorTime, round_trip_ms};

/// How many names a task has with [`Names::Several`].
pub const SEVERAL_NAMES: usize = 16;
/// When tasks are given up, so that a library that collapses ends in time, too. The second is for `BENCH_QUICK=1`.
const LIMIT: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(5));

/// One turn: each task takes at least `locks` locks, and begins further ones until `for_ms` have passed.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Order {
    pub names: Names,
    pub tasks: usize,
    pub locks: usize,
    pub for_ms: u32,
}

/// One way to lock.
pub trait Locker: Send + Sync + 'static {
    type Lock: Send;

    fn take(&self, name: String) -> impl Future<Output = Result<Self::Lock>> + Send;

    /// Returns when the library does.
    fn release(&self, lock: Self::Lock) -> impl Future<Output = Result<()>> + Send;
}

/// What the tasks of one turn have done.
#[derive(Default)]
struct Outcome {
    take_ms: Vec<f64>,
    release_ms: Vec<f64>,
    failed: usize,
}

/// Runs as the `main` of a program that does other work, too. Does not wait for tasks that were given up.
pub fn block_on<T>(measuring: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let measured = runtime.block_on(measuring);
    runtime.shutdown_background();
    measured
}

/// Prints a figure for each order, until the input ends. `lacks` is what the locker does not promise.
///
/// Blocks its thread between turns, so it must be awaited by [`block_on`] and not in a task.
pub async fn serve<L: Locker>(who: &str, lacks: &str, locker: L) -> Result<()> {
    let locker = Arc::new(locker);
    let mut first = 0;
    for line in io::stdin().lines() {
        let order: Order = serde_json::from_str(&line?)?;
        let used = ProcessorTime::now()?;
        let began = Instant::now();
        let Outcome { take_ms, release_ms, failed } = run(&locker, order, first).await?;
        let took = began.elapsed();
        let (client_cpu_ms, servers_cpu_ms) = used.since_for_each(take_ms.len())?;
        first += order.locks;
        Line::Locks(LockFigure {
            who: who.to_owned(),
            round_trip_ms: round_trip_ms(),
            names: order.names,
            at_once: order.tasks,
            per_second: f64::from(u32::try_from(take_ms.len())?) / took.as_secs_f64(),
            failed,
            client_cpu_ms,
            servers_cpu_ms,
            take_p50_ms: quantile(&take_ms, 0.5),
            take_p99_ms: quantile(&take_ms, 0.99),
            release_p50_ms: quantile(&release_ms, 0.5),
            release_p99_ms: quantile(&release_ms, 0.99),
            lacks: lacks.to_owned(),
        })
        .print()?;
    }
    Ok(())
}

/// The rotation of several names goes on at `first`. A task ends at its first error.
async fn run<L: Locker>(locker: &Arc<L>, order: Order, first: usize) -> Result<Outcome> {
    let begin_for = Duration::from_millis(order.for_ms.into());
    let began = Instant::now();
    let run = SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos();
    let process = process::id();
    let outcome = Arc::new(Mutex::new(Outcome::default()));
    let mut tasks = JoinSet::new();
    for task in 0..order.tasks {
        let locker = Arc::clone(locker);
        let outcome = Arc::clone(&outcome);
        tasks.spawn(async move {
            for number in 0_usize.. {
                let name = match order.names {
                    Names::One => format!("lock-{process}-{task}"),
                    Names::Several => format!("lock-{process}-{task}-{}", (first + number) % SEVERAL_NAMES),
                    Names::New => format!("lock-{process}-{run}-{task}-{number}"),
                };
                let took = take_and_release(&*locker, name).await;
                let mut outcome = outcome.lock().unwrap_or_else(PoisonError::into_inner);
                let Ok((take, release)) = took else {
                    outcome.failed += 1;
                    return;
                };
                outcome.take_ms.push(take.as_secs_f64() * 1000.0);
                outcome.release_ms.push(release.as_secs_f64() * 1000.0);
                if number + 1 >= order.locks && began.elapsed() >= begin_for {
                    return;
                }
            }
        });
    }
    let limit = (began + samples(LIMIT.0, LIMIT.1)).into();
    while let Ok(Some(task)) = tokio::time::timeout_at(limit, tasks.join_next()).await {
        task.context("a task broke")?;
    }
    let mut outcome = outcome.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(std::mem::take(&mut outcome))
}

/// How long each of the two took.
async fn take_and_release<L: Locker>(locker: &L, name: String) -> Result<(Duration, Duration)> {
    let began = Instant::now();
    let lock = locker.take(name).await?;
    let taken = Instant::now();
    locker.release(lock).await?;
    Ok((taken - began, taken.elapsed()))
}
