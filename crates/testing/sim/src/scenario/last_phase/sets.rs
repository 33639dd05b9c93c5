//! The demands on a set: a holder for each name, even shares, and a quick handover when a member leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use super::elections::{pause_and_resume, switch_over_to_each};
use super::{
    CHECK_INTERVAL, Demand, FREE_NAME_LIMIT, Unmet, candidates, next_holder, only_holder, require,
    require_candidates, shut_down, start_newcomer,
};
use crate::history::History;
use crate::oracles::{HANDOVER_LIMIT, MEMBER_POLL_INTERVAL};
use crate::workloads::{NAME, elections};
use crate::world::World;

/// The fewest names for which two members can have shares that are too far apart, although each has a name.
const NAMES: [&str; 4] = [NAME, "shard-1", "shard-2", "shard-3"];
/// The members read who else is there, wait for 10 s, and hand over.
const REBALANCE_LIMIT: Duration = Duration::from_secs(20);
/// A member keeps a name for so long if it has stood in twice for the member that was to take it.
const ADOPTION_TIME: Duration = Duration::from_secs(80);

pub(super) async fn check_survivors(world: &Arc<World>, count: usize) -> Result<(), Unmet> {
    require_candidates(world, count)?;
    Demand::OneHolder.within(world, HANDOVER_LIMIT, shares).await?;

    // The pause ends the term that a switchover has exempted from the balance.
    switch_over_to_each(world).await?;
    pause_and_resume(world).await?;

    // A lower priority keeps the names that it has, so only the highest priority can show even shares.
    let members = candidates(&world.history());
    for (&host, _) in members.iter().filter(|&(_, priority)| Some(priority) < members.values().max()) {
        shut_down(world, host);
    }
    sleep(CHECK_INTERVAL).await;
    check_balance(world, ADOPTION_TIME + REBALANCE_LIMIT).await
}

/// The first member has all names when the second one joins.
pub(super) async fn check_newcomers(world: &Arc<World>) -> Result<(), Unmet> {
    let names = watch::Sender::new(NAMES.map(str::to_owned).to_vec());
    let start =
        |host| start_newcomer(world, host, |process| elections::set_member(process, 0, names.subscribe()));
    let has_members = |count| {
        move |history: &History| {
            let shares = shares(history)?;
            require(shares.len() == count, || format!("the shares are {shares:?}"))
        }
    };
    for host in 0..2 {
        start(host);
        Demand::OneHolder.within(world, world.scaled(FREE_NAME_LIMIT), has_members(host + 1)).await?;
    }
    check_balance(world, world.scaled(REBALANCE_LIMIT).max(REBALANCE_LIMIT)).await
}

/// The shares become even. Then a member leaves, unless it is the only one, and the others take its names.
async fn check_balance(world: &Arc<World>, limit: Duration) -> Result<(), Unmet> {
    let are_even = |history: &History| {
        let shares = shares(history)?;
        let is_even = shares.values().all(|one| shares.values().all(|other| one.abs_diff(*other) <= 1));
        require(is_even, || format!("the shares are {shares:?}")).map(|()| shares.len())
    };
    if Demand::Shares.within(world, limit, are_even).await? == 1 {
        return Ok(());
    }

    shut_down(world, next_holder(world, Duration::ZERO).await?.host);
    let max_stop_time = world.history().max_stop_time;
    sleep(max_stop_time).await;
    let limit = world.scaled(HANDOVER_LIMIT + MEMBER_POLL_INTERVAL);
    Demand::QuickHandover.within(world, limit, shares).await.map(drop)
}

/// How many names each member has, if each wanted name has one holder and that holder is a member.
fn shares(history: &History) -> Result<BTreeMap<usize, usize>, String> {
    let mut shares: BTreeMap<_, _> = candidates(history).into_keys().map(|host| (host, 0)).collect();
    for name in history.open_waits().map(|wait| &wait.name).collect::<BTreeSet<_>>() {
        let holder = only_holder(history, name)?;
        *shares.get_mut(&holder.host).ok_or_else(|| format!("{holder:?} is not a member"))? += 1;
    }
    Ok(shares)
}
