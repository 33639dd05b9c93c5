//! Copies the pauses to a voter that has lost its data, before it gets its floor (protocol.md §8).
//!
//! Every candidate does that, also a lock: the paused election may have no candidate that runs.

use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::{clock, task};
use quorate_proto::{Candidate, Instance, VoterIndex, VoterList, VoterSet};
use quorate_redis::{Reply, Voter};
use tokio::time::{sleep, timeout};

use super::note_store::NoteStore;
use super::operator_requests::OperatorRequests;
use crate::port::BoxFuture;

/// So many tries, a voter timeout apart, cover at least half of a default ttl.
const LATE_COPIES: u32 = 10;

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
        if *restored != Some(self.memory) {
            let Some(responded) = self.copy(&store).await else {
                // The core asks again at once.
                sleep(store.timeout()).await;
                return Reply::unsent();
            };
            if !self.list.is_quorum(responded.among(self.informed)) {
                task::spawn(self.copy_from_the_rest(responded, store));
            }
        }
        *restored = Some(self.memory);
        drop(restored);
        join.await
    }

    /// Returns the voters from which it has copied; `None` if it has failed.
    async fn copy(&self, store: &NoteStore) -> Option<VoterSet> {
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
                None if self.needs_quorum => return None,
                None => break,
            }
        }
        self.write(requests, store).await.then_some(responded)
    }

    /// A voter that was slow or failed may be the only one with a pause. The floor does not wait for it, and need not: a
    /// new memory lets nobody lead an election for a ttl.
    async fn copy_from_the_rest(self, responded: VoterSet, store: NoteStore) {
        let mut sources =
            self.list.asked().without(responded).iter().filter(|&voter| voter != self.target).collect();
        for _ in 0..LATE_COPIES {
            let copied = Self { sources, needs_quorum: false, ..self }.copy(&store).await;
            sources = sources.without(copied.unwrap_or(VoterSet::EMPTY));
            if sources.is_empty() {
                return;
            }
            sleep(store.timeout()).await;
        }
    }

    /// Returns whether `target` has these requests now.
    async fn write(&self, mut requests: OperatorRequests, store: &NoteStore) -> bool {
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
