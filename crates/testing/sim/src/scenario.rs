//! A random run: the seed draws the workload, the kinds of faults and their rates.
//!
//! After the faults, all hosts and a majority of the voters are healthy. The other voters may stay broken,
//! until the [`last_phase`].
//! Durations are those at the default TTL, and change in proportion to it.

mod address_moves;
mod container_kills;
mod crontab;
mod holder_faults;
pub mod last_phase;
mod random_faults;
mod releases;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, sleep_until};
use tracing::info;

use self::address_moves::Move;
use self::last_phase::Survivors;
use self::random_faults::FaultScope;
use crate::faults::Fault;
use crate::history::History;
use crate::oracles::{Oracle, STOP_GRACE};
use crate::process::Process;
use crate::time::{self, Span, TTL, random_duration_ms};
use crate::workloads::locks::Pace;
use crate::workloads::programs::Client;
use crate::workloads::rollouts::{Deployment, Strategy};
use crate::workloads::{NAME, agent, elections, locks, operator, programs};
use crate::world::{MAX_STOP_TIME, World};

/// The names of the workloads.
pub const WORKLOADS: [&str; 7] = ["election", "set", "lock", "jobs", "cron", "agent", "rollouts"];
/// When faults and commands begin. New voters can vote by then.
const FAULT_PERIOD: Span = Duration::from_secs(15)..Duration::from_secs(100);
const RUN_DURATION: Duration = Duration::from_secs(150);
/// Shares need longer to settle.
const SET_RUN_DURATION: Duration = Duration::from_secs(220);
/// In one run of so many, the voters compare the fast path of their script with its rules.
const SEEDS_PER_FAST_PATH_COMPARISON: u64 = 4;
/// Of single elections. The shortest has a voter timeout of five round trips.
const TTLS: [Duration; 4] = [Duration::from_secs(3), TTL, TTL, Duration::from_secs(30)];
const VOTER_COUNTS: [usize; 6] = [5, 3, 3, 3, 1, 1];
const MAX_NAMES: usize = 7;
/// With short holds, all hosts but the first are so far from the voters, in each direction.
const DISTANT: Duration = Duration::from_millis(15);

/// What a seed has drawn.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// It determines the whole run.
    pub seed: u64,
    workload: Workload,
    /// Of the faults at random places. A single election has those of `holder_faults`, too.
    reach: Option<FaultScope>,
    ttl: Duration,
    voters: usize,
    /// Those of the workload. The next one is the operator's.
    hosts: usize,
    /// So many of them have a higher priority.
    preferred: usize,
    commands: Commands,
    /// Whether leaders are killed in containers that restart soon. Only in a single election or a rollout.
    kills_containers: bool,
    address_move: Option<Move>,
    /// Whether a lock is held only for moments, in bursts by a host that is closer to the voters than the others.
    has_short_holds: bool,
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
    /// All hosts start `exec --once` every minute.
    Cron,
    Agent {
        takes_locks: bool,
    },
    Rollouts(Strategy),
}

type Names = watch::Receiver<Vec<String>>;

impl Scenario {
    /// The scenario of this seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let lock = Workload::Lock {
            tasks: rng.choice([1, 1, 2, 3]).unwrap(),
            limit: rng.choice([1, 1, 2]).unwrap(),
        };
        let agent = Workload::Agent { takes_locks: rng.bool() };
        let strategies = [Strategy::Default, Strategy::OneUnavailable, Strategy::LeaderOnly];
        let rollouts = Workload::Rollouts(rng.choice(strategies).unwrap());
        let jobs = if seed.is_multiple_of(2) { Workload::Jobs } else { Workload::Cron };
        let others = [Workload::Set, lock, lock, jobs, agent, rollouts];
        let workload = others.get(rng.usize(..10)).copied().unwrap_or(Workload::Election);

        let commands = match (workload, rng.u8(..12)) {
            (Workload::Rollouts(_) | Workload::Cron, _) => Commands::None,
            (_, 0) => Commands::VoterChange { first: rng.choice([0, 2]).unwrap() },
            (Workload::Election | Workload::Set, 8..) => {
                Commands::Steering { pauses: rng.choice([0, 1, 4]).unwrap() }
            }
            _ => Commands::None,
        };

        // A majority that loses its data after a change is beyond the limits.
        let is_changing = matches!(commands, Commands::VoterChange { .. });
        let reach = rng.choice([FaultScope::Minority, FaultScope::InTurn, FaultScope::Anything]).unwrap();
        let is_election = workload == Workload::Election;
        let has_random_faults = rng.u8(..6) >= if is_election || is_changing { 3 } else { 1 };

        let scenario = Self {
            seed,
            ttl: if is_election { rng.choice(TTLS).unwrap() } else { TTL },
            workload,
            reach: has_random_faults.then_some(if is_changing { FaultScope::Minority } else { reach }),
            voters: if is_changing { 5 } else { VOTER_COUNTS[usize::from(rng.u8(..6))] },
            hosts: rng.usize(2..=4),
            preferred: rng.choice([0, 0, 1, 2]).unwrap(),
            commands,
            kills_containers: (is_election || matches!(workload, Workload::Rollouts(_))) && rng.u8(..3) == 0,
            address_move: None,
            has_short_holds: false,
        };
        if rng.u8(..3) == 0 {
            scenario.with_move(&mut rng)
        } else {
            Self {
                has_short_holds: workload == Workload::Lock { tasks: 1, limit: 1 } && !rng.bool(),
                ..scenario
            }
        }
    }

    /// Most moves hit one voter, and meet no other fault of links or voters, which would excuse much.
    fn with_move(self, rng: &mut Rng) -> Self {
        let is_changing = matches!(self.commands, Commands::VoterChange { .. });
        let voters = if is_changing { self.voters } else { rng.choice([1, 1, 1, 3, 3, 5]).unwrap() };
        let address_move =
            if voters > 1 && rng.u8(..4) > 0 { Move::of_one_voter(voters, rng) } else { Move::random(rng) };
        Self {
            voters,
            reach: self.reach.filter(|_| !address_move.is_alone),
            address_move: Some(address_move),
            ..self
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
            Workload::Cron => "cron",
            Workload::Agent { .. } => "agent",
            Workload::Rollouts(_) => "rollouts",
        }
    }

    /// Whether an address moves.
    #[must_use]
    pub fn has_move(self) -> bool {
        self.address_move.is_some()
    }

    /// Whether the address of one of several voters moves, and nothing else fails.
    #[must_use]
    pub fn moves_one_of_several(self) -> bool {
        self.address_move.is_some_and(|one| one.one_of_several.is_some())
    }

    /// Whether the oracle is meant to apply in a good part of such runs.
    #[must_use]
    pub fn is_covered_by(self, oracle: Oracle) -> bool {
        let Self { workload, commands, preferred, hosts, .. } = self;
        let has_priorities = (1..hosts).contains(&preferred);
        match oracle {
            Oracle::OneHolder | Oracle::Validity | Oracle::LeaseKept | Oracle::LastPhase => true,
            Oracle::Failover | Oracle::Handover => workload != Workload::Cron,
            Oracle::Churn | Oracle::Cause => {
                matches!(workload, Workload::Election | Workload::Set | Workload::Rollouts(_))
            }
            Oracle::Unmoved | Oracle::LargestTerm => self.has_move(),
            Oracle::OneServer => self.has_move() && !self.moves_one_of_several(),
            Oracle::CrashRelease => self.kills_containers,
            Oracle::Once => workload == Workload::Cron,
            Oracle::Shown | Oracle::QuickHandover | Oracle::NoBlame => workload == Workload::Election,
            Oracle::Release => matches!(workload, Workload::Election | Workload::Set),
            Oracle::Priority => matches!(workload, Workload::Election | Workload::Set) && has_priorities,
            Oracle::Command => matches!(commands, Commands::Steering { .. }),
            Oracle::Pause => matches!(commands, Commands::Steering { pauses: 1.. }),
            Oracle::Switchover => matches!(commands, Commands::Steering { pauses: ..4 }),
            Oracle::VoterChange => matches!(commands, Commands::VoterChange { .. }),
            Oracle::Shares => workload == Workload::Set && commands == Commands::None && !has_priorities,
            Oracle::NoLeftovers => matches!(workload, Workload::Lock { .. }),
            Oracle::Order => workload == Workload::Lock { tasks: 1, limit: 1 } && hosts > 2,
            Oracle::BrokenRevision | Oracle::Rollout => matches!(workload, Workload::Rollouts(_)),
        }
    }

    /// Panics if any task does.
    #[must_use]
    pub fn run(self) -> History {
        let mut judged = History::default();
        let whole = World::run(self.seed, self.voters, async |world| {
            self.prepare(world);
            let (survivors, supervisors) = match self.workload {
                Workload::Rollouts(strategy) => (self.run_rollouts(world, strategy).await, Vec::new()),
                Workload::Cron => {
                    crontab::run(world, self.reach, self.hosts).await;
                    (Survivors::Jobs(self.hosts), Vec::new())
                }
                _ => self.run_services(world).await,
            };
            judged = world.snapshot();
            judged.last_phase = Some(last_phase::run(world, survivors, supervisors).await);
        });
        History { traffic_hash: whole.traffic_hash, ..judged }
    }

    fn prepare(self, world: &Arc<World>) {
        world.history().ttl = self.ttl;
        let stops_slowly = self.workload == Workload::Election && world.rng().bool();
        let max_stop_time = world.scaled(if stops_slowly { STOP_GRACE } else { MAX_STOP_TIME });
        world.history().max_stop_time = max_stop_time;
        if self.seed.is_multiple_of(SEEDS_PER_FAST_PATH_COMPARISON) {
            world.compare_fast_path();
        }
        for host in (0..self.hosts).filter(|_| self.has_short_holds) {
            world.network.set_distance(host, if host == 0 { locks::NEAR } else { DISTANT });
        }

        if let Commands::VoterChange { first } = self.commands {
            world.set_voter_lists(0..3, first..self.voters);
        }
        if let Some(address_move) = self.address_move {
            address_move.start(world, self.hosts);
        }
        if self.kills_containers {
            tokio::spawn(container_kills::inject_faults(Arc::clone(world)));
        }
    }

    async fn run_rollouts(self, world: &Arc<World>, strategy: Strategy) -> Survivors {
        let disturbing = async {
            sleep(FAULT_PERIOD.start).await;
            random_faults::inject_faults(world, self.reach, self.hosts).await;
        };
        let mut deployment = Deployment::new(world, self.hosts - 1, strategy);
        if !self.kills_containers && world.rng().bool() {
            deployment.turn_crash_release_off();
        }
        let following = self.address_move.map_or(Duration::ZERO, Move::max_extra_time);
        tokio::join!(disturbing, releases::release(world, &mut deployment, following));
        Survivors::Pods(Box::new(deployment))
    }

    /// Runs a workload whose processes a supervisor restarts. Returns the supervisors, too.
    async fn run_services(self, world: &Arc<World>) -> (Survivors, Vec<JoinHandle<()>>) {
        let (changes, names) = watch::channel(random_names(&mut world.rng()));
        let supervise = |host| {
            tokio::spawn(self.keep_running(
                Arc::clone(world),
                host,
                delay_updates(world.rng(), names.clone()),
            ))
        };
        let supervisors = (0..self.hosts).map(supervise).collect();

        sleep(world.scaled(FAULT_PERIOD.start)).await;
        match self.commands {
            Commands::None => {}
            Commands::Steering { pauses } => drop(tokio::spawn(self.steer(Arc::clone(world), pauses))),
            Commands::VoterChange { .. } => drop(tokio::spawn(self.change_voters(Arc::clone(world)))),
        }
        match self.workload {
            Workload::Set => drop(tokio::spawn(change_names(Arc::clone(world), changes))),
            Workload::Election if self.address_move.is_some_and(|one| one.is_alone) => {}
            Workload::Election => drop(tokio::spawn(holder_faults::inject_faults(
                Arc::clone(world),
                self.hosts,
                self.commands != Commands::None,
            ))),
            _ => {}
        }
        random_faults::inject_faults(world, self.reach, self.hosts).await;
        if matches!(self.workload, Workload::Lock { .. }) {
            // Only a process that is asked to end counts its tasks.
            sleep_until(time::instant(FAULT_PERIOD.end)).await;
            Fault::Shutdown(0).inject(world, Duration::ZERO);
        }

        let end = if self.workload == Workload::Set { SET_RUN_DURATION } else { RUN_DURATION };
        let following = self.address_move.map_or(Duration::ZERO, Move::extra_time);
        sleep_until(time::instant(world.scaled(end) + following)).await;

        let survivors = match self.workload {
            Workload::Election => Survivors::Candidates(self.hosts),
            Workload::Set => Survivors::Members(self.hosts),
            Workload::Jobs => Survivors::Waiters(1),
            Workload::Agent { takes_locks: false } => Survivors::BriefLeaders,
            _ => Survivors::Waiters(self.hosts),
        };
        (survivors, supervisors)
    }

    /// As a supervisor or cron does.
    async fn keep_running(self, world: Arc<World>, host: usize, names: Names) {
        let mut rng = world.rng();
        let delay_ms = if self.kills_containers { 100..8000 } else { 500..15_000 };
        loop {
            sleep(world.scaled(random_duration_ms(&mut rng, delay_ms.clone()))).await;
            world.start(host, |process| self.program(process, names.clone())).ended.cancelled().await;
        }
    }

    fn program(self, process: Arc<Process>, names: Names) -> LocalBoxFuture<'static, ()> {
        let host = process.host.number;
        let priority = if host < self.preferred { 100 } else { 0 };
        match self.workload {
            Workload::Election if self.kills_containers => {
                let clients = [Client::Verify, Client::Gate, Client::None, Client::None, Client::None];
                let client = clients[process.world.rng().usize(..clients.len())];
                programs::container(process, priority, client).boxed_local()
            }
            Workload::Election => match process.world.rng().u8(..4) {
                0 => {
                    let client = if process.world.rng().bool() { Client::Gate } else { Client::None };
                    programs::exec(process, priority, client).boxed_local()
                }
                1 => {
                    let verifies = process.world.rng().bool();
                    programs::sidecar(process, priority, verifies).boxed_local()
                }
                _ => elections::candidate(process, priority).boxed_local(),
            },
            Workload::Set => elections::set_member(process, priority, names).boxed_local(),
            Workload::Lock { .. } if self.has_short_holds => {
                locks::short_holder(process, if host == 0 { Pace::Bursts } else { Pace::Irregular })
                    .boxed_local()
            }
            Workload::Lock { tasks, limit } => locks::worker(process, tasks, limit).boxed_local(),
            Workload::Agent { takes_locks } => agent::agent(process, takes_locks).boxed_local(),
            Workload::Jobs if host == 0 => locks::worker(process, 1, 1).boxed_local(),
            Workload::Jobs => locks::job(process).boxed_local(),
            Workload::Rollouts(_) | Workload::Cron => unreachable!("kubelets and cron start these"),
        }
    }

    async fn steer(self, world: Arc<World>, pauses: u8) {
        let mut rng = world.rng();
        while wait_for_next_event(&world, &mut rng, 1000..20_000).await {
            world.critical_moments.notify_waiters();
            if rng.u8(..4) >= pauses {
                let to_host = rng.usize(..self.hosts);
                world
                    .start(self.hosts, |process| operator::switch_over(process, to_host))
                    .ended
                    .cancelled()
                    .await;
                continue;
            }
            self.pause_and_resume(&world, &mut rng).await;
        }
    }

    /// Two pauses in three meet candidates that cannot know of them, and last until those reach the voters.
    async fn pause_and_resume(self, world: &Arc<World>, rng: &mut Rng) {
        let duration = world.scaled(random_duration_ms(rng, 20_000..60_000));
        let pause = async || {
            world.start(self.hosts, |process| operator::pause(process, duration)).ended.cancelled().await;
        };
        match rng.u8(..3) {
            0 => pause().await,
            1 => {
                random_faults::cut_off_sites(world, self.hosts, rng);
                tokio::join!(pause(), sleep(2 * world.ttl()));
            }
            _ => {
                pause().await;
                random_faults::restart_hosts_in_outage(world, self.hosts, rng).await;
            }
        }
        sleep(world.scaled(random_duration_ms(rng, 2000..20_000))).await;
        world.start(self.hosts, operator::resume).ended.cancelled().await;
    }

    async fn change_voters(self, world: Arc<World>) {
        while !world.history().commands.iter().any(|command| command.outcome == Some(Ok(()))) {
            sleep(world.scaled(random_duration_ms(&mut world.rng(), 1000..30_000))).await;
            world.start(self.hosts, operator::change_voters).ended.cancelled().await;
        }
    }
}

/// Each host learns of new names at another time.
fn delay_updates(mut rng: Rng, mut names: Names) -> Names {
    let (copy, read) = watch::channel(names.borrow().clone());
    tokio::spawn(async move {
        while names.changed().await.is_ok() {
            sleep(random_duration_ms(&mut rng, 100..10_000)).await;
            copy.send_replace(names.borrow_and_update().clone());
        }
    });
    read
}

async fn change_names(world: Arc<World>, changes: watch::Sender<Vec<String>>) {
    let mut rng = world.rng();
    while wait_for_next_event(&world, &mut rng, 5000..60_000).await {
        let names = random_names(&mut rng);
        info!("the set becomes {names:?}");
        changes.send_replace(names);
    }
}

fn random_names(rng: &mut Rng) -> Vec<String> {
    let shards = (1..MAX_NAMES).filter(|_| rng.u8(..3) > 0).map(|number| format!("shard-{number}"));
    shards.chain([NAME.to_owned()]).collect()
}

/// Waits for the next event. `false` when the unrest is over.
async fn wait_for_next_event(world: &World, rng: &mut Rng, range_ms: std::ops::Range<u64>) -> bool {
    sleep(random_fault_duration(world, rng, range_ms)).await;
    !fault_period_remaining(world).is_zero()
}

/// A duration that does not outlast the unrest.
fn random_fault_duration(world: &World, rng: &mut Rng, range_ms: std::ops::Range<u64>) -> Duration {
    world.scaled(random_duration_ms(rng, range_ms)).min(fault_period_remaining(world))
}

fn fault_period_remaining(world: &World) -> Duration {
    world.scaled(FAULT_PERIOD.end).saturating_sub(time::now())
}
