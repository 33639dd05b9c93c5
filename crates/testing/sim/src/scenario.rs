//! A random run: the seed draws the workload, the kinds of faults and their rates.
//!
//! After the faults, all hosts and a majority of the voters are healthy. The other voters may stay broken.

mod releases;
mod unrest;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::{sleep, sleep_until};
use tracing::info;

use self::unrest::Reach;
use crate::history::History;
use crate::process::Process;
use crate::time::{self, Span, draw_ms};
use crate::workloads::rollouts::{Deployment, Strategy};
use crate::workloads::{NAME, agent, elections, locks, operator};
use crate::world::World;

/// The names of the workloads.
pub const WORKLOADS: [&str; 6] = ["election", "set", "lock", "jobs", "agent", "rollouts"];
/// When faults and commands begin. New voters can vote by then.
const UNREST: Span = Duration::from_secs(15)..Duration::from_secs(100);
const END: Duration = Duration::from_secs(150);
/// Shares need longer to settle.
const END_OF_SET: Duration = Duration::from_secs(220);
/// In one run of so many, the voters compare the fast path of their script with its rules.
const COMPARED_SEEDS: u64 = 4;
const MAX_NAMES: usize = 7;

/// What a seed has drawn.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// It determines the whole run.
    pub seed: u64,
    workload: Workload,
    reach: Reach,
    voters: usize,
    /// Those of the workload. The next one is the operator's.
    hosts: usize,
    /// So many of them have a higher priority.
    preferred: usize,
    commands: Commands,
}

/// What the operator does.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Commands {
    None,
    /// So many of four commands are pauses, and the others switchovers.
    Steering {
        pauses: u8,
    },
    /// From the first three voters to those from this one on.
    VoterChange {
        first: usize,
    },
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
    Agent {
        takes_locks: bool,
    },
    Rollouts(Strategy),
}

type Names = watch::Receiver<Vec<String>>;

impl Scenario {
    /// The scenario of this seed.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let lock = Workload::Lock {
            tasks: rng.choice([1, 1, 2, 3]).unwrap(),
            limit: rng.choice([1, 1, 2]).unwrap(),
        };
        let agent = Workload::Agent { takes_locks: rng.bool() };
        let strategies = [Strategy::Default, Strategy::OneUnavailable, Strategy::LeaderOnly];
        let rollouts = Workload::Rollouts(rng.choice(strategies).unwrap());
        let others = [Workload::Set, lock, lock, Workload::Jobs, agent, rollouts];
        let workload = others.get(rng.usize(..10)).copied().unwrap_or(Workload::Election);
        let commands = match (workload, rng.u8(..12)) {
            (Workload::Rollouts(_), _) => Commands::None,
            (_, 0) => Commands::VoterChange { first: rng.choice([0, 2]).unwrap() },
            (Workload::Election, 3..) | (Workload::Set, 8..) => {
                Commands::Steering { pauses: rng.choice([0, 1, 4]).unwrap() }
            }
            _ => Commands::None,
        };
        // A majority that loses its data after a change is beyond the limits.
        let is_changing = matches!(commands, Commands::VoterChange { .. });
        let reach = rng.choice([Reach::Minority, Reach::InTurn, Reach::Anything]).unwrap();
        Self {
            seed,
            workload,
            reach: if is_changing { Reach::Minority } else { reach },
            voters: if is_changing || rng.u8(..6) == 0 { 5 } else { 3 },
            hosts: rng.usize(2..=4),
            preferred: rng.choice([0, 0, 1, 2]).unwrap(),
            commands,
        }
    }

    /// One of [`WORKLOADS`].
    #[must_use]
    pub fn workload(self) -> &'static str {
        match self.workload {
            Workload::Election => "election",
            Workload::Set => "set",
            Workload::Lock { .. } => "lock",
            Workload::Jobs => "jobs",
            Workload::Agent { .. } => "agent",
            Workload::Rollouts(_) => "rollouts",
        }
    }

    /// Panics if any task does.
    #[must_use]
    pub fn run(self) -> History {
        World::run(self.seed, self.voters, async |world| {
            if self.seed.is_multiple_of(COMPARED_SEEDS) {
                world.compare_fast_path();
            }
            if let Commands::VoterChange { first } = self.commands {
                world.set_lists(0..3, first..self.voters);
            }
            if let Workload::Rollouts(strategy) = self.workload {
                let disturbing = async {
                    sleep(UNREST.start).await;
                    unrest::disturb(world, self.reach, self.hosts).await;
                };
                let deployment = Deployment::new(world, self.hosts - 1, strategy);
                tokio::join!(disturbing, releases::release(world, deployment));
                return;
            }
            let (changes, names) = watch::channel(draw_names(&mut world.rng()));
            for host in 0..self.hosts {
                tokio::spawn(self.keep_running(
                    Arc::clone(world),
                    host,
                    read_late(world.rng(), names.clone()),
                ));
            }
            sleep(UNREST.start).await;
            match self.commands {
                Commands::None => {}
                Commands::Steering { pauses } => drop(tokio::spawn(self.steer(Arc::clone(world), pauses))),
                Commands::VoterChange { .. } => drop(tokio::spawn(self.change_voters(Arc::clone(world)))),
            }
            if self.workload == Workload::Set {
                tokio::spawn(change_names(world.rng(), changes));
            }
            unrest::disturb(world, self.reach, self.hosts).await;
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
            Workload::Agent { takes_locks } => agent::agent(process, takes_locks).boxed(),
            Workload::Jobs if host == 0 => locks::worker(process, 1, 1).boxed(),
            Workload::Jobs => locks::job(process).boxed(),
            Workload::Rollouts(_) => unreachable!("kubelets start the pods"),
        }
    }

    async fn steer(self, world: Arc<World>, pauses: u8) {
        let mut rng = world.rng();
        while rest(&mut rng, 100..20_000).await {
            world.turning_points.notify_waiters();
            if rng.u8(..4) >= pauses {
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

    async fn change_voters(self, world: Arc<World>) {
        while !world.history().voter_changes.iter().any(|(_, has_succeeded)| *has_succeeded) {
            sleep(draw_ms(&mut world.rng(), 1000..30_000)).await;
            world.start(self.hosts, operator::change_voters).ended.cancelled().await;
        }
    }
}

/// Each host learns of new names at another time.
fn read_late(mut rng: Rng, mut names: Names) -> Names {
    let (copy, read) = watch::channel(names.borrow().clone());
    tokio::spawn(async move {
        while names.changed().await.is_ok() {
            sleep(draw_ms(&mut rng, 100..10_000)).await;
            copy.send_replace(names.borrow_and_update().clone());
        }
    });
    read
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
