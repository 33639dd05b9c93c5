//! An election of a node that is ready to run.

use std::pin::pin;
use std::sync::Arc;

use quorate_redis::Notification;
use quorate_runtime::{
    Dependencies, ElectionError, ElectionTask, MetricsSink, ReleaseListener, SteeringHandle, Work,
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Node;
use super::candidacy::Candidacy;
use crate::directory::{Directory, ElectionEntry};
use crate::{Change, EntryId};

/// An election that is ready to [`run`](Self::run). The handles of its task work before that.
pub struct JoinedElection {
    /// The election's task.
    pub task: ElectionTask,
    /// Whose election it is.
    pub node: Node,
    /// Receives its events for metrics.
    pub metrics_sink: Arc<dyn MetricsSink>,
    releases: ReleaseListener,
    notifications: mpsc::Receiver<Box<Notification>>,
    /// `None` for a lock.
    membership: Option<Box<Membership>>,
}

/// The place of an election in its candidacy and its directory. Dropping it removes the election from both.
pub(super) struct Membership {
    pub(super) candidacy: Candidacy,
    pub(super) entry_id: EntryId,
    pub(super) handle: SteeringHandle,
    pub(super) entry: Arc<ElectionEntry>,
}

impl JoinedElection {
    pub(super) fn new(node: &Node, mut task: ElectionTask, takes_turns: bool) -> Self {
        let handle = task.handle.clone();
        let voters = node.scoped(&handle.candidate_info().election);
        let (releases, notifications) = node.shared.resources.attach(&mut task, voters, takes_turns);
        Self {
            task,
            node: node.clone(),
            releases,
            metrics_sink: Arc::new(()),
            notifications,
            membership: None,
        }
    }

    pub(super) fn with(self, membership: Membership) -> Self {
        Self {
            metrics_sink: membership.candidacy.directory().metrics_sink(),
            membership: Some(Box::new(membership)),
            ..self
        }
    }

    /// The directory that lists it; `None` for a lock.
    #[must_use]
    pub fn directory(&self) -> Option<&Directory> {
        self.membership.as_ref().map(|membership| membership.candidacy.directory())
    }

    /// Is cancelled when the election has ended, and its last notes are written; `None` for a lock, and in a set.
    #[must_use]
    pub fn candidacy_ended(&self) -> Option<CancellationToken> {
        let candidacy = &self.membership.as_ref()?.candidacy;
        (!candidacy.directory().is_set()).then(|| candidacy.ended_token())
    }

    /// Runs the election as [`ElectionTask::run`] does. If the scheduler of its candidacy breaks, it hands over and ends:
    /// it would not notice a pause.
    ///
    /// Must be called within the tokio runtime that runs it.
    ///
    /// # Errors
    ///
    /// Why it could not go on.
    pub fn run<W: Work>(
        self,
        work: W,
        shutdown: CancellationToken,
    ) -> impl Future<Output = Result<(), ElectionError>> + Send + use<W> {
        let Self { task, node: _, releases, metrics_sink, notifications, membership } = self;
        // A lock of the library subscribes only when it is first or second in the queue.
        if membership.is_some() {
            releases.subscribe();
        }
        let voters = releases.voters();
        let dependencies =
            Dependencies { voters, notifications, work, metrics_sink, shutdown: shutdown.clone() };
        let running = Box::pin(task.run(dependencies));
        async move {
            let ended = match &membership {
                Some(membership) => Box::pin(watched(running, &membership.candidacy, &shutdown)).await,
                None => running.await,
            };
            releases.unsubscribe();
            ended
        }
    }
}

async fn watched(
    running: impl Future<Output = Result<(), ElectionError>>,
    candidacy: &Candidacy,
    shutdown: &CancellationToken,
) -> Result<(), ElectionError> {
    let mut running = pin!(running);
    tokio::select! {
        biased;
        ended = &mut running => ended,
        () = candidacy.broken() => {
            shutdown.cancel();
            running.await.and(Err(ElectionError::Steering))
        }
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.candidacy.directory().leave(&self.entry);
        self.candidacy.change(Change::Leave(self.entry_id.clone(), self.handle.clone()));
    }
}
