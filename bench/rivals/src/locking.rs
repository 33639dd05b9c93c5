//! Locks on free names, measured in the same way for all: each of several tasks takes a name of its own and releases it.
//!
//! Each task takes at least one lock, and further ones for [`BEGIN_FOR`]. The rate counts until the last has ended, so
//! a library gains nothing by leaving tasks waiting. Shared by the two programs that measure; `go/locking.go` is the
//! same for Go.

use std::future::Future;
use std::process;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::figure::{Line, LockFigure, Names, quantile, samples};
use crate::setting::{ProcessorTime, round_trip_ms};

/// How many tasks run at the same time: as in a service, and as in a burst.
pub const FEW_TASKS: &[usize] = &[1, 8, 64];
pub const MANY_TASKS: &[usize] = &[640, 6400, 64_000];
/// For how long tasks begin new locks, and for how long with `BENCH_QUICK=1`.
const BEGIN_FOR: (Duration, Duration) = (Duration::from_secs(2), Duration::from_millis(200));
/// When tasks are given up, so that a library that collapses ends in time, too.
const LIMIT: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(2));
/// Not counted: connections, script caches and branch predictors warm up.
const WARM_UP: Duration = Duration::from_millis(200);
const WARM_UP_TASKS: usize = 8;

/// One way to lock.
pub trait Locker: Send + Sync + 'static {
    type Lock: Send;

    fn take(&self, name: String) -> impl Future<Output = Result<Self::Lock>> + Send;

    /// Returns when the library does.
    fn release(&self, lock: Self::Lock) -> impl Future<Output = Result<()>> + Send;
}

/// What the tasks of one run have done.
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

/// Prints and returns a figure for each number of tasks and kind of names. `lacks` is what the locker does not promise.
pub async fn measure<L: Locker>(
    who: &str,
    lacks: &str,
    locker: L,
    tasks: &[usize],
) -> Result<Vec<LockFigure>> {
    let locker = Arc::new(locker);
    let mut figures = Vec::new();
    run(&locker, Names::New, WARM_UP_TASKS, WARM_UP).await?;
    // In a burst, few tasks get to a second lock.
    let reused =
        tasks.iter().filter(|at_once| FEW_TASKS.contains(at_once)).map(|&at_once| (Names::Reused, at_once));
    for (names, at_once) in reused.chain(tasks.iter().map(|&at_once| (Names::New, at_once))) {
        if names == Names::Reused {
            // The first use of each name is not counted.
            run(&locker, names, at_once, Duration::ZERO).await?;
        }
        let began = Instant::now();
        let used = ProcessorTime::now()?;
        let Outcome { take_ms, release_ms, failed } =
            run(&locker, names, at_once, samples(BEGIN_FOR.0, BEGIN_FOR.1)).await?;
        let (client_cpu_ms, servers_cpu_ms) = used.since_for_each(take_ms.len())?;
        let figure = LockFigure {
            who: who.to_owned(),
            round_trip_ms: round_trip_ms(),
            names,
            at_once,
            per_second: f64::from(u32::try_from(take_ms.len())?) / began.elapsed().as_secs_f64(),
            failed,
            client_cpu_ms,
            servers_cpu_ms,
            take_p50_ms: quantile(&take_ms, 0.5),
            take_p99_ms: quantile(&take_ms, 0.99),
            release_p50_ms: quantile(&release_ms, 0.5),
            release_p99_ms: quantile(&release_ms, 0.99),
            lacks: lacks.to_owned(),
        };
        Line::Locks(figure.clone()).print()?;
        figures.push(figure);
    }
    Ok(figures)
}

/// A task ends at its first error.
async fn run<L: Locker>(
    locker: &Arc<L>,
    names: Names,
    at_once: usize,
    begin_for: Duration,
) -> Result<Outcome> {
    let began = Instant::now();
    let run = SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos();
    let process = process::id();
    let outcome = Arc::new(Mutex::new(Outcome::default()));
    let mut tasks = JoinSet::new();
    for task in 0..at_once {
        let locker = Arc::clone(locker);
        let outcome = Arc::clone(&outcome);
        tasks.spawn(async move {
            for number in 0_u64.. {
                let name = match names {
                    Names::Reused => format!("lock-{process}-{task}"),
                    Names::New => format!("lock-{run}-{task}-{number}"),
                };
                let took = take_and_release(&*locker, name).await;
                let mut outcome = outcome.lock().unwrap_or_else(PoisonError::into_inner);
                let Ok((take, release)) = took else {
                    outcome.failed += 1;
                    return;
                };
                outcome.take_ms.push(take.as_secs_f64() * 1000.0);
                outcome.release_ms.push(release.as_secs_f64() * 1000.0);
                if began.elapsed() > begin_for {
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
