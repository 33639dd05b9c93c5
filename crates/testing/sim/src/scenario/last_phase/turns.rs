//! The demand that each waiter gets its turn.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{Demand, FREE_NAME_LIMIT, Unmet, require};
use crate::history::History;
use crate::time;
use crate::workloads::locks::{self, Pace};
use crate::world::World;

/// The present holder works for 15 s, and may then leave its lease to expire. A process pauses for 5 s between
/// two waits, and may give up some of them at once. A process with bursts rests for less than all that.
const TURN_LIMIT: Duration = Duration::from_secs(15 + 10 + 4 * 5);
/// How far the distant waiter is from the voters, in each direction.
const DISTANCES_MS: [u64; 4] = [15, 15, 40, 75];
/// A new process needs 8 round trips to connect and load its scripts. Two lost attempts take 5, the queue and a
/// subscription take 5, and the last attempt takes 4. The rest is for one more lost attempt.
const ROUND_TRIPS_TO_TURN: u32 = 30;

/// Each of so many processes gets the lock, and no wait is passed over. Holds are brief from now on.
pub(super) async fn check_survivors(world: &World, count: usize) -> Result<(), Unmet> {
    let began = time::now();
    world.history().has_brief_holds = true;

    let are_served = |history: &History| {
        let passed_over = history.open_waits().find(|wait| wait.span.start <= began);
        require(passed_over.is_none(), || format!("{passed_over:?} goes on"))?;
        let served: BTreeSet<_> = hosts_served_since(history, began).filter(|&host| host < count).collect();
        require(served.len() == count, || format!("of {count} hosts, only {served:?} have had a turn"))
    };
    Demand::Turns.within(world, TURN_LIMIT, are_served).await
}

/// Leaders keep following each other. An election has no queue, so one candidate may lose every time.
pub(super) async fn check_brief_leaders(world: &World) -> Result<(), Unmet> {
    let began = time::now();
    world.history().has_brief_holds = true;

    let have_followed = |history: &History| {
        let leaders = hosts_served_since(history, began).count();
        require(leaders >= 2, || format!("only {leaders} leaderships have begun"))
    };
    Demand::OneHolder.within(world, TURN_LIMIT, have_followed).await
}

/// A process next to the voters takes the lock about 50 times a second. A distant one gets it all the same, and
/// then the near one again.
pub(super) async fn check_newcomers(world: &Arc<World>) -> Result<(), Unmet> {
    let distance_ms = world.rng().choice(DISTANCES_MS).unwrap();
    // A shorter TTL has a shorter voter timeout.
    let distance = world.scaled(Duration::from_millis(distance_ms)).min(Duration::from_millis(distance_ms));
    let distance = distance.max(Duration::from_millis(DISTANCES_MS[0]));
    world.network.set_distance(0, locks::NEAR);
    world.network.set_distance(1, distance);

    let is_served = |host, since| {
        move |history: &History| {
            let holds = hosts_served_since(history, since).count();
            let has_turn = hosts_served_since(history, since).any(|served| served == host);
            require(has_turn, || format!("host {host} was passed over {holds} times, {distance:?} away"))
        }
    };
    let limit = 2 * distance * ROUND_TRIPS_TO_TURN;
    for (host, limit) in [(0, world.scaled(FREE_NAME_LIMIT)), (1, limit)] {
        world.start(host, |process| locks::short_holder(process, Pace::Steady));
        Demand::Turns.within(world, limit, is_served(host, time::now())).await?;
    }
    Demand::Turns.within(world, limit, is_served(0, time::now())).await
}

fn hosts_served_since(history: &History, since: Duration) -> impl Iterator<Item = usize> {
    history.tenures.iter().filter(move |tenure| tenure.span.start >= since).map(|tenure| tenure.host)
}
