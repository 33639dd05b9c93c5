//! Queues the switchovers that a process receives over HTTP. Each candidacy handles one at a time.
//!
//! Most candidacies never get such a request, so the first request starts the task that handles them.

use std::sync::{Arc, OnceLock};

use quorate_host::sync::Mutex;
use quorate_host::{clock, task};
use quorate_runtime::{ElectionHandle, ElectionView};
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::refusal::SwitchoverError;
use super::{SwitchoverPlan, SwitchoverRequest, prepare, publish};
use crate::roster::store::RosterStore;

/// How many requests may wait; further ones are refused.
const MAX_WAITING: usize = 4;

/// Requests a switchover from a candidacy of this process.
#[derive(Clone)]
pub struct SwitchoverQueue(Arc<QueueState>);

/// The receiving end of a [`SwitchoverQueue`].
pub struct SwitchoverRequests(mpsc::Receiver<Queued>);

struct QueueState {
    queue: OnceLock<mpsc::Sender<Queued>>,
    /// `None` if the caller of [`switchover_channel`] handles the requests.
    candidacy: Option<Candidacy>,
}

struct Candidacy {
    /// The runtime that has the connections to the voters.
    runtime: Handle,
    /// The list of candidates for the candidacy's current election names.
    roster_store: Mutex<RosterStore>,
    ended: CancellationToken,
}

struct Queued {
    election: ElectionHandle,
    request: SwitchoverRequest,
    roster_store: Option<RosterStore>,
    response: oneshot::Sender<Result<SwitchoverPlan, SwitchoverError>>,
}

/// The two ends of a queue of requests.
#[must_use]
pub fn switchover_channel() -> (SwitchoverQueue, SwitchoverRequests) {
    let (sender, receiver) = mpsc::channel(MAX_WAITING);
    let state = QueueState { queue: OnceLock::from(sender), candidacy: None };
    (SwitchoverQueue(Arc::new(state)), SwitchoverRequests(receiver))
}

impl SwitchoverQueue {
    /// Must be called within the tokio runtime of the candidacy.
    pub(crate) fn new(roster_store: RosterStore, ended: CancellationToken) -> Self {
        let candidacy =
            Candidacy { runtime: Handle::current(), roster_store: Mutex::new(roster_store), ended };
        Self(Arc::new(QueueState { queue: OnceLock::new(), candidacy: Some(candidacy) }))
    }

    /// The candidacy's list of candidates, in which the next leader publishes the state of its work.
    #[must_use]
    pub fn roster_store(&self) -> Option<RosterStore> {
        Some(self.0.candidacy.as_ref()?.roster_store.lock().clone())
    }

    pub(crate) fn set_roster_store(&self, roster_store: RosterStore) {
        if let Some(candidacy) = &self.0.candidacy {
            *candidacy.roster_store.lock() = roster_store;
        }
    }

    /// Begins a switchover of this election, if it is possible.
    ///
    /// # Errors
    ///
    /// If the queue is full, the candidacy is ending, or the switchover is not possible.
    pub async fn switch(
        &self,
        election: &ElectionHandle,
        request: SwitchoverRequest,
    ) -> Result<SwitchoverPlan, SwitchoverError> {
        let now = clock::now().at;
        let is_reserved = |view: &ElectionView| view.is_reserved(now) && !view.has_leader(now);
        if is_reserved(&election.view()) {
            return Err(SwitchoverError::Reserved);
        }
        let (response, completed) = oneshot::channel();
        let queued =
            Queued { election: election.clone(), request, roster_store: self.roster_store(), response };
        self.0.queue.get_or_init(|| self.start_task()).try_send(queued).map_err(|error| match error {
            TrySendError::Full(_) => SwitchoverError::Busy,
            TrySendError::Closed(_) => SwitchoverError::Ending,
        })?;
        completed.await.map_err(|_| SwitchoverError::Ending)?
    }

    fn start_task(&self) -> mpsc::Sender<Queued> {
        let (sender, receiver) = mpsc::channel(MAX_WAITING);
        if let Some(Candidacy { runtime, ended, .. }) = &self.0.candidacy {
            runtime.spawn(task::bind_to_process(
                ended.clone().run_until_cancelled_owned(process_requests(SwitchoverRequests(receiver))),
            ));
        }
        sender
    }
}

async fn process_requests(mut requests: SwitchoverRequests) {
    while let Some(Queued { election, request, roster_store, mut response }) = requests.0.recv().await {
        let Some(roster_store) = roster_store else { continue };
        let info = election.candidate_info();
        let leader = election.view().leader(clock::now().at);
        let read_leader = async { election.view().leader(clock::now().at) };
        let prepared = tokio::select! {
            biased;
            // Skip the switchover: the client is gone, and may assume that the request failed.
            () = response.closed() => continue,
            prepared = prepare(&roster_store, &info.election, info.ttl, leader, read_leader, &request) => prepared,
        };
        let begun = match prepared {
            Ok((plan, known)) => publish(&roster_store, &info.election, plan, &known, &request).await,
            Err(refusal) => Err(refusal),
        };
        let _ = response.send(begun);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::switchover::REQUEST_TTL;

    #[test]
    fn full_switchover_queue_returns_busy() {
        let (switchovers, waiting) = switchover_channel();
        let request = SwitchoverRequest { to: "b".to_owned(), by: "ann".to_owned(), is_dry_run: false };
        let info = quorate_runtime::CandidateInfo::example("orders", REQUEST_TTL);
        let election = quorate_runtime::DriverHandle::new(info, clock::now());
        let send_request =
            || switchovers.switch(&election, request.clone()).now_or_never().map(Result::unwrap_err);
        assert!((0..MAX_WAITING).all(|_| send_request().is_none()));
        assert_eq!(send_request(), Some(SwitchoverError::Busy));
        drop(waiting);
        assert_eq!(send_request(), Some(SwitchoverError::Ending));
    }
}
