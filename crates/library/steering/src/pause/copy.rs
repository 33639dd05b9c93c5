//! Copies the pauses to a voter that has lost its data, before the voter rejoins (protocol.md §8).
//!
//! Locks copy pauses, too, because the paused election may have no running candidate.

use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::{clock, task};
use quorate_proto::VoterSet;
use quorate_redis::{Reply, Voter};
use quorate_runtime::{BoxFuture, PauseCopyPlan, until_quorum};
use tokio::time::{sleep, timeout};

use crate::notes::store::NoteStore;
use crate::operator_requests::OperatorRequests;
use crate::operator_requests::store::RequestStore;

/// How often to retry copying the pauses from slow voters. The tries are a voter timeout apart, and together
/// cover half a default TTL or more.
const MAX_COPY_RETRIES: u32 = 10;

/// Sends `join` once `target` has the pauses. One election of a process copies them on behalf of all.
pub(crate) async fn copy_then_join(
    plan: PauseCopyPlan,
    join: BoxFuture<Reply>,
    target: Voter,
    store: NoteStore,
) -> Reply {
    let Ok(mut restored) = timeout(store.timeout(), target.notes_synced_instance().lock()).await else {
        return Reply::unsent();
    };
    if *restored != Some(plan.memory) {
        let Some(responded) = copy(plan, &store).await else {
            // Delay the failure, because the protocol core would retry at once.
            sleep(store.timeout()).await;
            return Reply::unsent();
        };
        if !plan.list.is_quorum(responded.intersection(plan.voters_with_floor)) {
            task::spawn(copy_from_remaining_voters(plan, responded, store));
        }
    }
    *restored = Some(plan.memory);
    drop(restored);
    join.await
}

/// Copies the operator requests to the target voter. Returns the voters that were read, or `None` on failure.
async fn copy(plan: PauseCopyPlan, store: &NoteStore) -> Option<VoterSet> {
    let read = |voter| async move { (voter, RequestStore(store).exchange_at(voter, &[]).await) };
    let mut reads: FuturesUnordered<_> = plan.sources.iter().map(read).collect();
    let mut requests = OperatorRequests::default();
    let responding = reads.by_ref().map(|(voter, notes)| {
        requests.learn(clock::now().at, &notes.ok()?);
        Some(voter)
    });
    let is_quorum = |voters: VoterSet| plan.list.is_quorum(voters.intersection(plan.voters_with_floor));
    let responded = until_quorum(responding, is_quorum).await;
    if plan.needs_quorum && !is_quorum(responded) {
        return None;
    }
    write(plan, requests, store).await.then_some(responded)
}

/// Copies from the slow or failed voters, one of which may have the only copy of a pause. The rejoin need not
/// wait, because a voter that has lost its data lets nobody lead an election for a TTL.
async fn copy_from_remaining_voters(plan: PauseCopyPlan, responded: VoterSet, store: NoteStore) {
    let mut sources =
        plan.list.active_voters().without(responded).iter().filter(|&voter| voter != plan.target).collect();
    for _ in 0..MAX_COPY_RETRIES {
        let copied = copy(PauseCopyPlan { sources, needs_quorum: false, ..plan }, &store).await;
        sources = sources.without(copied.unwrap_or(VoterSet::EMPTY));
        if sources.is_empty() {
            return;
        }
        sleep(store.timeout()).await;
    }
}

/// Writes the `requests` that the target voter lacks. Returns whether the voter has them now.
async fn write(plan: PauseCopyPlan, mut requests: OperatorRequests, store: &NoteStore) -> bool {
    if requests.missing_notes(clock::now().at, &[]).is_empty() {
        return true;
    }
    // Read the target voter first, because an operator may have written a newer request there.
    let Ok(stored) = RequestStore(store).exchange_at(plan.target, &[]).await else { return false };
    let now = clock::now().at;
    requests.learn(now, &stored);
    let missing_notes = requests.missing_notes(now, &stored);
    missing_notes.is_empty() || RequestStore(store).exchange_at(plan.target, &missing_notes).await.is_ok()
}
