//! The demand that processes which end leave nothing behind.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::sleep;

use super::{Demand, Unmet, require};
use crate::history::History;
use crate::time::TTL;
use crate::world::World;

/// The work stops, its last promise passes, and the process repeats its release.
const EXIT_LIMIT: Duration = Duration::from_secs(3 + 3 + 2);
/// The notes of a process that could not remove them, and a queue that nobody visits, expire in so many TTLs.
const TTLS_TO_EXPIRY: u32 = 3;
/// What the names of those keys contain.
const KEYS_OF_PROCESSES: [&str; 4] = [":lease", ":queue", ":notes:candidates", ":members:"];
/// The voters remember for 10 min that a pause has ended, that a revision has failed, or that a voter has moved. The
/// times of a name's pauses add up.
const TOMBSTONE_TIME: Duration = Duration::from_mins(15);

/// Asks all processes to end. They do, and then a majority of the voters has no lease for any name.
pub(super) async fn end_processes(world: &World) -> Result<(), Unmet> {
    let processes = world.processes();
    for process in &processes {
        process.shutdown.cancel();
    }
    let have_ended = |history: &History| {
        let runs =
            |number| !history.exits.contains_key(&number) && !history.voters_dropped.contains_key(&number);
        let running: Vec<_> =
            processes.iter().map(|process| process.number).filter(|&one| runs(one)).collect();
        require(running.is_empty(), || format!("the processes {running:?} have not ended"))
    };
    Demand::NothingLeft.within(world, world.scaled(EXIT_LIMIT).max(EXIT_LIMIT), have_ended).await?;

    // A cancelled wait releases its grants in the background.
    sleep(2 * world.network.round_trip() + Duration::from_millis(100)).await;
    let voters = world.history().present_voters.clone();
    let mut leases = BTreeMap::<_, usize>::new();
    for key in voters.clone().flat_map(|voter| world.keys(voter)).filter(|key| key.ends_with(":lease")) {
        *leases.entry(key).or_default() += 1;
    }
    let is_free = leases.values().all(|&count| count <= voters.len() / 2);
    Demand::NothingLeft.require(is_free, || format!("so many voters have each lease: {leases:?}"))
}

/// After [`end_processes`]: no task, no stored ballot and no key remains, apart from the memory and the history.
pub(super) async fn check(world: &World, recovered_at: Duration) -> Result<(), Unmet> {
    sleep(TTLS_TO_EXPIRY * world.ttl().max(TTL)).await;
    let running: Vec<_> = world.processes().iter().map(|process| process.number).collect();
    Demand::NothingLeft
        .require(running.is_empty(), || format!("the processes {running:?} have not ended"))?;

    require_no_keys(world, |key| KEYS_OF_PROCESSES.iter().any(|part| key.contains(part)))?;
    let pauses = u32::try_from(world.history().pauses.len()).unwrap();
    sleep(TOMBSTONE_TIME * pauses).await;
    require_no_keys(world, |key| key != "quorate:memory" && !key.contains(":notes:history"))?;

    let history = world.history();
    let has_ended_since = |process: &usize| history.exits[process].at >= recovered_at;
    let leak = history.leaked_tasks.iter().find(|&(process, &tasks)| tasks > 0 && has_ended_since(process));
    Demand::NothingLeft.require(leak.is_none(), || format!("a process and its tasks: {leak:?}"))?;

    let stored = world.stored_ballots.lock().unwrap();
    let pod = stored.iter().find(|(_, (process, _))| has_ended_since(process)).map(|(pod, _)| pod);
    Demand::NothingLeft.require(pod.is_none(), || format!("{pod:?} has a stored ballot"))
}

fn require_no_keys(world: &World, is_leftover: impl Fn(&str) -> bool) -> Result<(), Unmet> {
    (0..world.voters.len()).try_for_each(|voter| {
        let mut keys = world.keys(voter);
        keys.retain(|key| is_leftover(key));
        Demand::NothingLeft.require(keys.is_empty(), || format!("voter {voter} has {keys:?}"))
    })
}
