//! Copies the pauses to a voter that has lost its data, before it gets its floor (protocol.md §8).
//!
//! Every candidate does that, also a lock: the paused election may have no candidate that runs.

use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::clock;
use quorate_proto::{Candidate, Instance, VoterIndex, VoterList, VoterSet};
use quorate_redis::{Reply, Voter};
use tokio::time::{sleep, timeout};

use super::note_store::NoteStore;
use super::operator_requests::OperatorRequests;
use crate::port::BoxFuture;

/// From where one memory gets the pauses.
#[derive(Clone, Copy)]
pub(crate) struct PauseCopy {
    target: VoterIndex,
    memory: Instance,
    list: VoterList,
    sources: VoterSet,
    /// The other voters that have a floor, and so have the pauses.
    informed: VoterSet,
    /// Else all that respond are enough.
    needs_quorum: bool,
}

impl PauseCopy {
    pub(crate) fn plan(core: &Candidate, target: VoterIndex, memory: Instance) -> Self {
        let list = core.list();
        let shown = |voter| core.voter(voter).observation.map(|observation| observation.memory);
        let others = list.asked().iter().filter(|&voter| voter != target);
        let informed: VoterSet =
            others.clone().filter(|&voter| shown(voter).is_some_and(|one| one.has_floor)).collect();
        let sources = others.filter(|&voter| core.voter(voter).reachable).collect();
        // A young memory cannot grant anyway. Later, a voter that has died since its last poll must not delay elections.
        let is_young = shown(target).is_none_or(|one| one.age < core.settings().timing.ttl);
        let needs_quorum = list.is_quorum(if is_young { informed } else { informed.among(sources) });
        Self { target, memory, list, sources, informed, needs_quorum }
    }

    /// Sends `join` once `target` has the pauses. One election of a process copies them for all.
    pub(crate) async fn before(self, join: BoxFuture<Reply>, target: Voter, store: NoteStore) -> Reply {
        let Ok(mut restored) = timeout(store.timeout(), target.memory_with_notes().lock()).await else {
            return Reply::unsent();
        };
        if *restored != Some(self.memory) && !self.copy(&store).await {
            // The core asks again at once.
            sleep(store.timeout()).await;
            return Reply::unsent();
        }
        *restored = Some(self.memory);
        drop(restored);
        join.await
    }

    /// Returns whether it has succeeded.
    async fn copy(&self, store: &NoteStore) -> bool {
        let read = |voter| async move { (voter, store.exchange_requests(voter, &[]).await) };
        let mut reads: FuturesUnordered<_> = self.sources.iter().map(read).collect();
        let mut requests = OperatorRequests::default();
        let mut responded = VoterSet::EMPTY;
        while !self.list.is_quorum(responded.among(self.informed)) {
            match reads.next().await {
                Some((voter, Ok(notes))) => {
                    requests.learn(clock::now().at, &notes);
                    responded.insert(voter);
                }
                Some((_, Err(_))) => {}
                None if self.needs_quorum => return false,
                None => break,
            }
        }
        if requests.lacking(clock::now().at, &[]).is_empty() {
            return true;
        }
        // An operator may have written a newer request there.
        let Ok(stored) = store.exchange_requests(self.target, &[]).await else { return false };
        let now = clock::now().at;
        requests.learn(now, &stored);
        let lacking = requests.lacking(now, &stored);
        lacking.is_empty() || store.exchange_requests(self.target, &lacking).await.is_ok()
    }
}
