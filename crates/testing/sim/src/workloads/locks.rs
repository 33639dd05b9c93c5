//! Programs that take a lock for short work.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use quorate_api::{Lock, Voters};
use quorate_redis::slot_name;
use tokio::time::{sleep, timeout};

use super::{NAME, WaitRecorder, connect, work};
use crate::process::Process;
use crate::time::{self, NEVER, TTL, random_duration_ms};

/// The distance of a host that is next to the voters.
pub const NEAR: Duration = Duration::from_millis(1);
/// The work of a short hold stops in less than this time.
const BRIEF_STOP_TIME: Duration = Duration::from_millis(2);

/// How often a program takes its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// After pauses of up to 5 s. The program gives up some waits.
    Irregular,
    /// About 50 times a second.
    Steady,
    /// About 50 times a second for a few seconds, with long rests in between.
    Bursts,
}

impl Pace {
    fn pause(self, rng: &mut Rng) -> Duration {
        match self {
            Self::Irregular => random_duration_ms(rng, 1..5000),
            Self::Bursts if rng.u8(..100) == 0 => random_duration_ms(rng, 10_000..40_000),
            Self::Bursts | Self::Steady => random_duration_ms(rng, 10..20),
        }
    }
}

/// So many tasks take a lock with this limit again and again. After its shutdown the process stays, to count
/// its tasks.
pub async fn worker(process: Arc<Process>, tasks: usize, limit: usize) {
    run_tasks(&process, tasks, limit, Pace::Irregular).await;
}

/// A worker with one task that holds the lock only for a moment, as all programs of the run then do.
pub async fn short_holder(process: Arc<Process>, pace: Pace) {
    process.world.history().has_brief_holds = true;
    process.world.history().max_stop_time = BRIEF_STOP_TIME;
    run_tasks(&process, 1, 1, pace).await;
}

async fn run_tasks(process: &Arc<Process>, tasks: usize, limit: usize, pace: Pace) {
    process.world.history().has_one_queue = tasks == 1 && limit == 1;
    let voters = connect(process);
    join_all((0..tasks).map(|_| acquire_repeatedly(process, &voters, limit, pace))).await;
    drop(voters);
    count_leaked_tasks(process).await;
}

/// For a process that has dropped all that it had of Quorate.
pub async fn count_leaked_tasks(process: &Process) {
    process.world.history().voters_dropped.insert(process.number, time::now());
    sleep(2 * TTL).await;
    process.world.history().leaked_tasks.insert(process.number, process.tasks() - 1);
}

/// Tries once and exits, as under cron.
pub async fn job(process: Arc<Process>) {
    if let Ok(lock) = connect(&process).lock(NAME).identity(process.identity()).try_take().await {
        hold(&process, lock).await;
    }
}

async fn acquire_repeatedly(process: &Arc<Process>, voters: &Voters, limit: usize, pace: Pace) {
    let mut rng = process.world.rng();
    loop {
        let gives_up = pace == Pace::Irregular && rng.u8(..4) == 0;
        let cancel_after = if gives_up { random_duration_ms(&mut rng, 1..3000) } else { NEVER };
        let taking = timeout(
            cancel_after,
            voters.lock(NAME).identity(process.identity()).ttl(process.world.ttl()).limit(limit).take(),
        );
        let waiting: Vec<_> =
            (0..limit).map(|slot| WaitRecorder::new(process, &slot_name(NAME, slot))).collect();
        let Some(taken) = process.shutdown.run_until_cancelled(taking).await else { return };
        drop(waiting);
        if let Ok(lock) = taken {
            hold(process, lock.unwrap()).await;
        }
        // A long rest must not delay the shutdown.
        let pause = sleep(pace.pause(&mut rng));
        if pace == Pace::Bursts {
            process.shutdown.run_until_cancelled(pause).await;
        } else {
            pause.await;
        }
    }
}

async fn hold(process: &Process, lock: Lock) {
    let hold_ms = process.world.history().hold_ms();
    work(process, &lock.leadership(), random_duration_ms(&mut process.world.rng(), hold_ms)).await;
    lock.release().await;
}
