//! Each host starts the same job every minute: a little late under cron, or at its own second under a timer of
//! systemd. Links fail just then, and some runs hang.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use tokio::time::{sleep, sleep_until, timeout};

use super::FAULT_PERIOD;
use super::random_faults::{self, FaultScope};
use crate::faults::Fault;
use crate::network::{LinkFault, Links};
use crate::time::{self, random_duration_ms};
use crate::workloads::cron::{Job, exec_once};
use crate::world::World;

const PERIOD: Duration = Duration::from_mins(1);
/// The last one comes after the unrest.
const RUNS: u32 = 3;

pub(super) async fn run(world: &Arc<World>, reach: Option<FaultScope>, hosts: usize) {
    let scheduling = async {
        let mut rng = world.rng();
        let has_timers = rng.bool();
        let timers: Vec<_> = (0..hosts).map(|_| Duration::from_millis(rng.u64(..60_000))).collect();
        let first = if has_timers { Duration::ZERO } else { FAULT_PERIOD.start };
        for number in 0..RUNS {
            sleep_until(time::instant(first + PERIOD * number)).await;
            let duration_ms = if rng.u8(..5) == 0 { 65_000..150_000 } else { 100..40_000 };
            let job = Job { number, duration: random_duration_ms(&mut rng, duration_ms), uid: None };
            let fails = rng.bool();
            if rng.bool() {
                tokio::spawn(timeout(PERIOD / 2, cut_off_winner(Arc::clone(world))));
            }
            let timer = |host: usize| has_timers.then(|| timers[host]);
            join_all((0..hosts).map(|host| start(world, host, job, timer(host), fails))).await;
        }
        sleep(PERIOD).await;
    };
    let disturbing = async {
        sleep(FAULT_PERIOD.start).await;
        random_faults::inject_faults(world, reach, hosts).await;
    };
    tokio::join!(scheduling, disturbing);
}

/// If its network `fails`, the host loses one voter for the whole run, or all voters for a while.
async fn start(world: &Arc<World>, host: usize, job: Job, timer: Option<Duration>, fails: bool) {
    let mut rng = world.rng();
    let late = Duration::from_millis(if rng.bool() { rng.u64(..30) } else { rng.u64(..29_000) });
    sleep(timer.unwrap_or(late)).await;
    if fails {
        let voter = rng.bool().then_some(host % world.voters.len());
        let duration =
            if voter.is_some() { PERIOD * 2 / 3 } else { random_duration_ms(&mut rng, 2000..25_000) };
        let fault = rng.choice([LinkFault::Reset, LinkFault::Partition]).unwrap();
        Fault::Link(Links { host: Some(host), voter }, fault).inject(world, duration);
    }
    world.start(host, |process| exec_once(process, job).map(drop));
}

/// Cuts the next host that begins the job off from all voters, so that its lease expires while other hosts
/// still start.
async fn cut_off_winner(world: Arc<World>) {
    let mut rng = world.rng();
    world.work_begun.notified().await;
    let host = world.history().tenures.last().map(|winner| winner.host);
    sleep(random_duration_ms(&mut rng, 1..3000)).await;
    let fault = rng.choice([LinkFault::Reset, LinkFault::Partition]).unwrap();
    Fault::Link(Links { host, voter: None }, fault)
        .inject(&world, random_duration_ms(&mut rng, 8000..30_000));
}
