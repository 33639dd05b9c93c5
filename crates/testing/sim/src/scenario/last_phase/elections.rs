//! The demands on one election: a holder, the operators' commands, a quick handover, and priorities.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{
    Demand, RECOVERY_TIME, Unmet, candidates, next_holder, only_holder, require_candidates, shut_down,
    start_newcomer,
};
use crate::history::{History, Tenure};
use crate::oracles::{COMMAND_LIMIT, FAILOVER_LIMIT, HANDOVER_LIMIT, SUBSCRIBE_TIME, quick_handover_limit};
use crate::process::Process;
use crate::time;
use crate::workloads::{NAME, elections, operator};
use crate::world::{OPERATOR_HOST, World};

/// Longer than the commands that follow.
const PAUSE_DURATION: Duration = Duration::from_mins(1);

/// Three candidates, of which the one in the middle has a higher priority.
pub(super) async fn check_newcomers(world: &Arc<World>) -> Result<(), Unmet> {
    let start =
        |host, priority| start_newcomer(world, host, |process| elections::candidate(process, priority));
    start(0, 0);
    // If no process ran after the repair, a voter without data has yet to rejoin.
    next_holder(world, world.scaled(RECOVERY_TIME)).await?;
    for (host, priority) in [(1, 100), (2, 0)] {
        start(host, priority);
        sleep(world.scaled(SUBSCRIBE_TIME) / 2).await;
    }
    check(world, 3).await
}

/// For so many candidates that already run.
pub(super) async fn check(world: &Arc<World>, count: usize) -> Result<(), Unmet> {
    require_candidates(world, count)?;
    next_holder(world, Duration::ZERO).await?;

    let resumed = pause_and_resume(world).await?;
    require_highest_priority(&world.history(), &resumed)?;

    // The lowest priority leads last, so a standby of the highest priority waits for its resignation.
    switch_over_to_each(world).await?;
    sleep(world.scaled(SUBSCRIBE_TIME)).await;
    let leader = next_holder(world, Duration::ZERO).await?;
    shut_down(world, leader.host);

    let has_successor = |history: &History| {
        let next = history.tenures_of(NAME).find(|next| next.term > leader.term);
        let former = history.tenures_of(NAME).rfind(|former| former.term == leader.term).unwrap();
        let next = next.ok_or_else(|| format!("nobody has followed {former:?}"))?;
        Ok((former.span.end.max(former.kept_until)..next.span.start, next.clone()))
    };
    let (gap, next) =
        Demand::QuickHandover.within(world, world.scaled(FAILOVER_LIMIT), has_successor).await?;
    require_highest_priority(&world.history(), &next)?;
    let limit = quick_handover_limit(world.network.round_trip());
    Demand::QuickHandover
        .require(time::length(&gap) <= limit, || format!("nobody led in {gap:?}, which is over {limit:?}"))
}

/// Returns the first holder after the pause.
pub(super) async fn pause_and_resume(world: &Arc<World>) -> Result<Tenure, Unmet> {
    let duration = world.scaled(PAUSE_DURATION);
    run_command(world, |process| operator::pause(process, duration)).await?;
    sleep(world.ttl() / 10).await;
    let working = world.history().at_work().find(|tenure| tenure.name == NAME).cloned();
    Demand::Commands.require(working.is_none(), || format!("in the pause: {working:?}"))?;

    run_command(world, operator::resume).await?;
    Demand::Commands.within(world, world.scaled(HANDOVER_LIMIT), |history| only_holder(history, NAME)).await
}

/// Each candidate leads once, from the highest priority to the lowest.
pub(super) async fn switch_over_to_each(world: &Arc<World>) -> Result<(), Unmet> {
    let leader = next_holder(world, Duration::ZERO).await?.host;
    let mut targets: Vec<_> = candidates(&world.history()).into_iter().collect();
    targets.sort_by_key(|&(host, priority)| (Reverse(priority), host != leader));

    for (host, _) in targets.into_iter().skip_while(|&(host, _)| host == leader) {
        run_command(world, |process| operator::switch_over(process, host)).await?;
        let holder = Demand::Commands.check(only_holder(&world.history(), NAME))?;
        Demand::Commands.require(holder.host == host, || format!("{holder:?} in place of host {host}"))?;
    }
    Ok(())
}

async fn run_command<F: Future<Output = ()> + 'static>(
    world: &Arc<World>,
    program: impl FnOnce(Arc<Process>) -> F,
) -> Result<(), Unmet> {
    let process = world.start(OPERATOR_HOST, program);
    let has_ended = timeout(world.scaled(COMMAND_LIMIT), process.ended.cancelled()).await.is_ok();
    let command = world.history().commands.last().cloned().unwrap();
    Demand::Commands.require(has_ended && command.outcome == Some(Ok(())), || format!("{command:?}"))
}

fn require_highest_priority(history: &History, winner: &Tenure) -> Result<(), Unmet> {
    let candidates = candidates(history);
    let is_highest = candidates.get(&winner.host) == candidates.values().max();
    Demand::Priorities.require(is_highest, || format!("of {candidates:?}, the winner is {winner:?}"))
}
