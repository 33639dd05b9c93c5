//! The end of each random run: everything is repaired, a fixed time passes, and then no demand has an excuse.
//!
//! The processes that have lived through the faults come first, with the demands that their workload can show.
//! Newcomers on the same hosts and voters then meet all demands. The phase ends at the first unmet demand.
//! Durations are those at the default TTL.

mod elections;
mod leftovers;
mod programs;
mod sets;
mod turns;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::sleep;
use tracing::info;

use crate::history::{CommandKind, History, Tenure};
use crate::oracles::{FAILOVER_LIMIT, MAX_REJOIN_TIME, RECONNECT_TIME, VOTER_CHANGE_LIMIT, Verdict};
use crate::process::Process;
use crate::time;
use crate::workloads::rollouts::Deployment;
use crate::workloads::{NAME, locks};
use crate::world::World;

/// After the repair, processes reconnect, a voter without data rejoins, and a stranded lease expires.
const RECOVERY_TIME: Duration = RECONNECT_TIME.saturating_add(MAX_REJOIN_TIME).saturating_add(FAILOVER_LIMIT);
/// The operator's try of `change-voters` from before the repair fails after 30 s, and the next one begins
/// within 30 s.
const VOTER_CHANGE_RETRY_TIME: Duration = Duration::from_mins(1);
/// A new process gets a released name within this time. A record that was left unreleased would cost a whole TTL.
const FREE_NAME_LIMIT: Duration = Duration::from_secs(8);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// What the last phase demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Each wanted name has exactly one holder, and each new holder has the largest term so far.
    OneHolder,
    /// A resignation is followed by the next holder without a wait.
    QuickHandover,
    /// The highest priority wins a free election.
    Priorities,
    /// The shares of a set's members with the same priority differ by at most one.
    Shares,
    /// Each waiter gets the lock, also next to short holds of a process that is closer to the voters.
    Turns,
    /// The operators' commands succeed, and have their effect.
    Commands,
    /// Processes end when asked to, and leave no lease, task, note or queue.
    NothingLeft,
}

/// A demand that a run has not met.
#[derive(Clone, Debug)]
pub struct Unmet {
    /// Which one it is.
    pub demand: Demand,
    at: Duration,
    details: String,
}

/// The processes that have lived through the faults.
pub(super) enum Survivors {
    /// So many candidates of one election.
    Candidates(usize),
    /// So many members of a set.
    Members(usize),
    /// So many processes that take a lock again and again.
    Waiters(usize),
    /// Processes that campaign, lead for a while and resign, again and again.
    BriefLeaders,
    /// What cron has started on so many hosts.
    Jobs(usize),
    Pods(Box<Deployment>),
}

impl Demand {
    fn check<T>(self, finding: Result<T, String>) -> Result<T, Unmet> {
        finding.map_err(|details| Unmet { demand: self, at: time::now(), details })
    }

    fn require(self, is_met: bool, describe: impl FnOnce() -> String) -> Result<(), Unmet> {
        self.check(require(is_met, describe))
    }

    /// Returns as soon as `find` succeeds.
    async fn within<T>(
        self,
        world: &World,
        limit: Duration,
        find: impl Fn(&History) -> Result<T, String>,
    ) -> Result<T, Unmet> {
        let deadline = time::now() + limit;
        loop {
            let finding = find(&world.history());
            if finding.is_ok() || time::now() >= deadline {
                return self.check(finding.map_err(|details| format!("after {limit:?}, {details}")));
            }
            sleep(CHECK_INTERVAL.min(deadline.saturating_sub(time::now()))).await;
        }
    }
}

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {:?}: {}", self.demand, self.at, self.details)
    }
}

/// The `supervisors` restart the survivors until the recovery is over.
pub(super) async fn run(
    world: &Arc<World>,
    mut survivors: Survivors,
    supervisors: Vec<JoinHandle<()>>,
) -> Result<(), Unmet> {
    info!("last phase: everything is repaired");
    world.repair();
    finish_voter_change(world).await?;
    match &mut survivors {
        Survivors::Pods(deployment) => deployment.run(RECOVERY_TIME).await,
        _ => sleep(world.scaled(RECOVERY_TIME)).await,
    }
    supervisors.iter().for_each(JoinHandle::abort);

    info!("last phase: the survivors");
    let recovered_at = time::now();
    match survivors {
        Survivors::Candidates(count) => elections::check(world, count).await?,
        Survivors::Members(count) => sets::check_survivors(world, count).await?,
        Survivors::Waiters(count) => turns::check_survivors(world, count).await?,
        Survivors::BriefLeaders => turns::check_brief_leaders(world).await?,
        Survivors::Jobs(hosts) => programs::check_job(world, hosts).await?,
        Survivors::Pods(deployment) => programs::check_rollout(world, *deployment).await?,
    }
    // The oracles have judged the run only up to the repair. They may still excuse what the faults did afterwards.
    let violations = Verdict::of_safety(&world.snapshot()).violations;
    Demand::OneHolder.require(violations.is_empty(), || format!("{violations:?}"))?;
    check_newcomers(world, recovered_at).await
}

/// Ends all processes, and checks each demand with new ones. The world has been healthy since `recovered_at`.
///
/// # Errors
///
/// Returns the first demand that is not met.
pub async fn check_newcomers(world: &Arc<World>, recovered_at: Duration) -> Result<(), Unmet> {
    leftovers::end_processes(world).await?;
    info!("last phase: new candidates");
    elections::check_newcomers(world).await?;
    leftovers::end_processes(world).await?;
    info!("last phase: a new set");
    sets::check_newcomers(world).await?;
    leftovers::end_processes(world).await?;
    info!("last phase: new waiters");
    turns::check_newcomers(world).await?;
    leftovers::end_processes(world).await?;

    Demand::OneHolder.check(successions(&world.history(), recovered_at))?;
    leftovers::check(world, recovered_at).await
}

async fn finish_voter_change(world: &World) -> Result<(), Unmet> {
    let limit = world.scaled(VOTER_CHANGE_RETRY_TIME + VOTER_CHANGE_LIMIT);
    let is_complete = |history: &History| {
        let last = history.commands.iter().rfind(|command| command.kind == CommandKind::ChangeVoters);
        let has_succeeded = last.is_some_and(|command| command.outcome == Some(Ok(())));
        require(history.former_voters.is_empty() || has_succeeded, || format!("the change is at {last:?}"))
    };
    Demand::Commands.within(world, limit, is_complete).await
}

fn require(is_met: bool, describe: impl FnOnce() -> String) -> Result<(), String> {
    if is_met { Ok(()) } else { Err(describe()) }
}

/// Starts a program of the library. Its process stays afterwards, to count its tasks.
fn start_newcomer<F: Future<Output = ()> + 'static>(
    world: &Arc<World>,
    host: usize,
    program: impl FnOnce(Arc<Process>) -> F,
) {
    world.start(host, |process| {
        let running = program(Arc::clone(&process));
        async move {
            running.await;
            locks::count_leaked_tasks(&process).await;
        }
    });
}

/// Asks the processes of a host to end, which makes a leader resign.
fn shut_down(world: &World, host: usize) {
    world.processes_on(host).iter().for_each(|process| process.shutdown.cancel());
}

/// The priority of each host's candidate.
fn candidates(history: &History) -> BTreeMap<usize, u16> {
    history.open_waits().map(|wait| (wait.host, history.priorities[&wait.process])).collect()
}

fn require_candidates(world: &World, count: usize) -> Result<(), Unmet> {
    let candidates = candidates(&world.history());
    Demand::OneHolder.require(candidates.len() == count, || format!("of {count}, {candidates:?} campaign"))
}

fn only_holder(history: &History, name: &str) -> Result<Tenure, String> {
    match history.at_work().filter(|tenure| tenure.name == name).collect::<Vec<_>>()[..] {
        [holder] => Ok(holder.clone()),
        ref holders => Err(format!("{name} has the holders {holders:?}")),
    }
}

/// The only holder of [`NAME`], once there is one.
async fn next_holder(world: &World, limit: Duration) -> Result<Tenure, Unmet> {
    Demand::OneHolder.within(world, limit, |history| only_holder(history, NAME)).await
}

/// Each holder since the recovery has begun after all earlier ones had ended, and has a larger term.
fn successions(history: &History, recovered_at: Duration) -> Result<(), String> {
    let new = history.tenures.iter().enumerate().filter(|(_, next)| next.span.start >= recovered_at);
    for (index, next) in new {
        for before in history.tenures[..index].iter().filter(|before| before.name == next.name) {
            let has_ended = history.while_alive(before.process, &before.span).end <= next.span.start;
            require(has_ended && before.term < next.term, || format!("{before:?}, then {next:?}"))?;
        }
        require(next.loss.is_none(), || format!("{next:?} was lost"))?;
    }
    Ok(())
}
