//! The ids that clients choose for their leases, so that they can delete a lease whose response they never
//! got.
//!
//! Promise: a `DELETE` ends the request with its id, whichever of the two arrives first. An id serves one
//! request, so a late `DELETE` does not end the lease of another request. Both guarantees hold for the latest
//! [`MAX_USED_IDS`] ids.

use std::collections::{HashMap, HashSet, VecDeque};

use quorate_host::sync::Mutex;
use tokio_util::sync::CancellationToken;

use super::held::LeaseId;

/// How many used IDs are remembered: several seconds' worth for the fastest clients, in 200 KiB. A request
/// and its `DELETE` that were sent back to back arrive within that time.
const MAX_USED_IDS: usize = 4096;

#[derive(Default)]
pub(super) struct ClientChosenIds(Mutex<State>);

#[derive(Default)]
struct State {
    /// The requests that have no response yet.
    open: HashMap<LeaseId, CancellationToken>,
    used: HashSet<LeaseId>,
    oldest_first: VecDeque<LeaseId>,
}

/// A guard that registers a pending request under its client-chosen ID.
pub(super) struct PendingRequest<'a> {
    ids: &'a ClientChosenIds,
    id: LeaseId,
    deleted: CancellationToken,
}

impl ClientChosenIds {
    /// Registers a pending request. Returns `None` if an earlier request or `DELETE` has used this ID.
    pub(super) fn open(&self, id: LeaseId) -> Option<PendingRequest<'_>> {
        let mut state = self.0.lock();
        if state.open.contains_key(&id) || !state.mark_used(id) {
            return None;
        }
        let deleted = CancellationToken::new();
        state.open.insert(id, deleted.clone());
        Some(PendingRequest { ids: self, id, deleted })
    }

    /// Ends the request with this id, now or when it arrives.
    pub(super) fn delete(&self, id: LeaseId) {
        let mut state = self.0.lock();
        state.mark_used(id);
        if let Some(deleted) = state.open.get(&id) {
            deleted.cancel();
        }
    }
}

impl State {
    /// Returns whether the id is new.
    fn mark_used(&mut self, id: LeaseId) -> bool {
        if !self.used.insert(id) {
            return false;
        }
        if self.oldest_first.len() == MAX_USED_IDS
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.used.remove(&oldest);
        }
        self.oldest_first.push_back(id);
        true
    }
}

impl PendingRequest<'_> {
    /// Awaits `taking`, and returns `None` if the ID is deleted meanwhile. Even a completed result is then
    /// dropped, because the `DELETE` may have looked for the lease just before it was registered.
    pub(super) async fn unless_deleted<T>(self, taking: impl Future<Output = T>) -> Option<T> {
        let result = self.deleted.run_until_cancelled(taking).await;
        if self.deleted.is_cancelled() { None } else { result }
    }
}

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        self.ids.0.lock().open.remove(&self.id);
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test that fails may panic")]
mod tests {
    use super::*;

    #[test]
    fn old_lease_ids_are_evicted_unless_pending() {
        let ids = ClientChosenIds::default();
        let [waiting, ended] = [(); 2].map(|()| LeaseId::new().unwrap());
        let _open = ids.open(waiting).unwrap();
        drop(ids.open(ended).unwrap());
        assert!(ids.open(ended).is_none());
        for _ in 0..MAX_USED_IDS {
            ids.delete(LeaseId::new().unwrap());
        }
        assert_eq!(ids.0.lock().used.len(), MAX_USED_IDS);
        assert!(ids.open(ended).is_some() && ids.open(waiting).is_none());
    }

    #[tokio::test]
    async fn lease_deleted_during_grant_is_not_delivered() {
        let ids = ClientChosenIds::default();
        let id = LeaseId::new().unwrap();
        let granted_too_late = async { ids.delete(id) };
        assert_eq!(ids.open(id).unwrap().unless_deleted(granted_too_late).await, None);
    }
}
