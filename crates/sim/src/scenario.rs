//! A random run: the seed draws the workload, the kinds of faults and their rates.
//!
//! After the faults, all hosts and a majority of the voters are healthy. The other voters may stay broken.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::{sleep, sleep_until, timeout};
use tracing::info;

use crate::faults::{Fault, links_of};
use crate::history::History;
use crate::network::{LinkFault, Links};
use crate::process::Process;
use crate::time::{self, NEVER, Span, draw_ms};
use crate::workloads::{NAME, elections, locks, operator};
use crate::world::World;

/// When faults and commands begin. New voters can vote by then.
const UNREST: Span = Duration::from_secs(15)..Duration::from_secs(100);
const END: Duration = Duration::from_secs(150);
/// Shares need longer to settle.
const END_OF_SET: Duration = Duration::from_secs(220);
const MAX_NAMES: usize = 7;

/// What a seed has drawn.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    seed: u64,
    workload: Workload,
    reach: Reach,
    voters: usize,
    /// Those of the workload. The next one is the operator's.
    hosts: usize,
    /// So many of them have a higher priority.
    preferred: usize,
    has_operator: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Workload {
    Election,
    Set,
    Lock {
        tasks: usize,
        limit: usize,
    },
    /// One host waits for the lock, and the others run jobs.
    Jobs,
}

/// Which voters the faults hit.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Reach {
    /// Always the same minority.
    Minority,
    /// Any, but one fault ends before the next begins.
    InTurn,
    Anything,
}

type Names = watch::Receiver<Vec<String>>;

impl Scenario {
    /// The scenario of this seed.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let lock = Workload::Lock { tasks: rng.usize(1..=3), limit: rng.choice([1, 1, 2]).unwrap() };
        let workload = rng
            .choice([Workload::Election, Workload::Election, Workload::Set, lock, lock, Workload::Jobs])
            .unwrap();
        Self {
            seed,
            workload,
            reach: rng.choice([Reach::Minority, Reach::InTurn, Reach::Anything]).unwrap(),
            voters: rng.choice([3, 3, 3, 5]).unwrap(),
            hosts: rng.usize(2..=4),
            preferred: rng.choice([0, 0, 1, 2]).unwrap(),
            has_operator: matches!(workload, Workload::Election | Workload::Set) && rng.bool(),
        }
    }

    /// Panics if any task does.
    #[must_use]
    pub fn run(self) -> History {
        World::run(self.seed, self.voters, async |world| {
            let (changes, names) = watch::channel(draw_names(&mut world.rng()));
            for host in 0..self.hosts {
                tokio::spawn(self.keep_running(Arc::clone(world), host, names.clone()));
            }
            sleep(UNREST.start).await;
            if self.has_operator {
                tokio::spawn(self.operate(Arc::clone(world)));
            }
            if self.workload == Workload::Set {
                tokio::spawn(change_names(world.rng(), changes));
            }
            self.disturb(world).await;
            sleep_until(time::instant(if self.workload == Workload::Set { END_OF_SET } else { END })).await;
        })
    }

    /// As a supervisor or cron does.
    async fn keep_running(self, world: Arc<World>, host: usize, names: Names) {
        let mut rng = world.rng();
        loop {
            sleep(draw_ms(&mut rng, 500..15_000)).await;
            world.start(host, |process| self.program(process, names.clone())).ended.cancelled().await;
        }
    }

    fn program(self, process: Arc<Process>, names: Names) -> BoxFuture<'static, ()> {
        let host = process.host.number;
        let priority = if host < self.preferred { 100 } else { 0 };
        match self.workload {
            Workload::Election => elections::candidate(process, priority).boxed(),
            Workload::Set => elections::set_member(process, priority, names).boxed(),
            Workload::Lock { tasks, limit } => locks::worker(process, tasks, limit).boxed(),
            Workload::Jobs if host == 0 => locks::worker(process, 1, 1).boxed(),
            Workload::Jobs => locks::job(process).boxed(),
        }
    }

    async fn operate(self, world: Arc<World>) {
        let mut rng = world.rng();
        while rest(&mut rng, 100..20_000).await {
            world.turning_points.notify_waiters();
            if rng.u8(..3) > 0 {
                let to_host = rng.usize(..self.hosts);
                world
                    .start(self.hosts, |process| operator::switch_over(process, to_host))
                    .ended
                    .cancelled()
                    .await;
                continue;
            }
            let lasts = draw_ms(&mut rng, 20_000..60_000);
            world.start(self.hosts, |process| operator::pause(process, lasts)).ended.cancelled().await;
            sleep(draw_ms(&mut rng, 2000..40_000)).await;
            world.start(self.hosts, operator::resume).ended.cancelled().await;
        }
    }

    async fn disturb(self, world: &Arc<World>) {
        let mut rng = world.rng();
        let mut voters: Vec<usize> = (0..self.voters).collect();
        rng.shuffle(&mut voters);
        let minority = &voters[..self.voters / 2];
        let is_confined = self.reach == Reach::Minority;
        // Each run leaves out about half of the kinds, so that the others meet more often.
        let kinds = rng.u16(..);
        let aims = rng.u8(..4) > 0;
        let max_rest_ms = rng.choice([3000, 10_000, 30_000]).unwrap();
        while rest(&mut rng, max_rest_ms / 30..max_rest_ms).await {
            let waits = Duration::from_secs(10).min(UNREST.end.saturating_sub(time::now()));
            if aims && timeout(waits, world.turning_points.notified()).await.is_ok() {
                sleep(draw_ms(&mut rng, 1..200)).await;
            }
            let voter = *rng.choice(if is_confined { minority } else { &voters }).unwrap();
            let host = rng.usize(..self.hosts);
            let links = Links {
                host: rng.bool().then(|| rng.usize(..=self.hosts)),
                voter: (is_confined || rng.u8(..3) > 0).then_some(voter),
            };
            let each = Fault::draw_each(&mut rng, links, host, voter).into_iter().enumerate();
            let allowed: Vec<_> = each.filter(|(kind, _)| kinds >> kind & 1 == 1).collect();
            let Some((_, fault)) = rng.choice(allowed) else { break };
            let lasts = draw_ms(&mut rng, 100..30_000).min(UNREST.end.saturating_sub(time::now()));
            fault.inject(world, lasts);
            world.voters[rng.usize(..self.voters)].lock().unwrap().save();
            if self.reach == Reach::InTurn {
                sleep(lasts).await;
            }
        }
        for &voter in minority {
            if let Some(fault) =
                rng.choice([None, Some(LinkFault::Reset), Some(LinkFault::Partition)]).unwrap()
            {
                Fault::Link(links_of(voter), fault).inject(world, NEVER);
            }
        }
    }
}

async fn change_names(mut rng: Rng, changes: watch::Sender<Vec<String>>) {
    while rest(&mut rng, 5000..60_000).await {
        let names = draw_names(&mut rng);
        info!("the set becomes {names:?}");
        changes.send_replace(names);
    }
}

fn draw_names(rng: &mut Rng) -> Vec<String> {
    let shards = (1..MAX_NAMES).filter(|_| rng.u8(..3) > 0).map(|number| format!("shard-{number}"));
    shards.chain([NAME.to_owned()]).collect()
}

/// Waits for the next event. `false` when the unrest is over.
async fn rest(rng: &mut Rng, range_ms: std::ops::Range<u64>) -> bool {
    let until = (time::now() + draw_ms(rng, range_ms)).min(UNREST.end);
    sleep_until(time::instant(until)).await;
    until < UNREST.end
}
