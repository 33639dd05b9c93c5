//! Joins elections to a candidacy, and runs them.

use std::collections::BTreeSet;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::OptionFuture;
use quorate_host::random;
use quorate_proto::balance::MemberId;
use quorate_redis::Notification;
use quorate_runtime::{
    BallotStore, Dependencies, ElectionError, ElectionSettings, ElectionTask, MetricsSink, ProcessStart,
    ReleaseListener, SteeringHandle, Work,
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::Node;
use crate::candidacy::local_candidate::Preference;
use crate::candidacy::{Change, SteeringSettings};
use crate::crash_release::{self, CrashRelease};
use crate::directory::{Directory, ElectionEntry};
use crate::notes::store::NoteStore;
use crate::pause::PauseRules;
use crate::placement::EntryId;
use crate::scheduler::handles::{CandidacyHandle, HistoryWriter};

/// An election that is ready to [`run`](Self::run). The handles of its task work before the election runs.
pub struct JoinedElection {
    /// The election's task.
    pub task: ElectionTask,
    /// The node that created the election.
    pub node: Node,
    /// Receives the election's events for metrics.
    pub metrics_sink: Arc<dyn MetricsSink>,
    releases: ReleaseListener,
    notifications: mpsc::Receiver<Box<Notification>>,
    /// The election's place in its candidacy and directory. `None` for a lock.
    membership: Option<Box<Membership>>,
    crash_release: Option<Box<CrashRelease>>,
}

/// The place of an election in its candidacy and its directory. Dropping it removes the election from both.
struct Membership {
    candidacy: Candidacy,
    entry_id: EntryId,
    handle: SteeringHandle,
    entry: Arc<ElectionEntry>,
}

/// A handle to a candidacy in its scheduler. When all clones are dropped, the scheduler removes the candidate
/// from the voters' list, and writes its history.
#[derive(Clone)]
pub(super) struct Candidacy {
    shared: Arc<CandidacyState>,
}

struct CandidacyState {
    node: Node,
    member: MemberId,
    directory: Directory,
    port: CandidacyHandle,
    entries: AtomicU64,
}

impl Candidacy {
    /// Adds a candidacy for the elections with these names to the scheduler.
    pub(super) fn start(
        node: &Node,
        template: &ElectionSettings,
        preference: Preference,
        directory: Directory,
        names: &BTreeSet<String>,
    ) -> Result<Self, ElectionError> {
        let member = random::u64()?;
        let admission = node.admission().clone();
        let started_us = node.shared.started_us;
        let settings =
            SteeringSettings { member, started_us, preference, directory: directory.clone(), admission };
        let voters = || node.scoped("").collect();
        let port = node.shared.schedulers.add(voters, template.timing.voter_timeout, settings, names);
        let state =
            CandidacyState { node: node.clone(), member, directory, port, entries: AtomicU64::new(0) };
        Ok(Self { shared: Arc::new(state) })
    }

    /// Adds an election, and lists it in the directory.
    pub(super) fn join(&self, settings: ElectionSettings) -> (JoinedElection, Arc<ElectionEntry>) {
        let CandidacyState { node, member, directory, port, entries } = &*self.shared;
        let uses_lock_queue = settings.policy.queues_waiters();
        let pauses = PauseRules::checked_by(port.pause_check());
        let task =
            ElectionTask::new(settings, pauses).as_member(directory.is_election_set().then_some(*member));
        // Do not campaign until the scheduler has read the pauses and priorities.
        task.control.defer(Duration::MAX);
        let handle = task.steering_handle();
        handle.set_process_start(ProcessStart::from_micros(node.shared.started_us));
        handle.report_events_to(Box::new(port.events()));
        let entry_id = EntryId {
            election: task.handle.candidate_info().election.clone(),
            number: entries.fetch_add(1, Ordering::Relaxed),
        };
        self.change(Change::Join(entry_id.clone(), handle.clone(), task.control.clone()));
        let entry = directory.enter(&task, port.switchovers.clone());
        let membership = Membership { candidacy: self.clone(), entry_id, handle, entry: Arc::clone(&entry) };
        (JoinedElection::new(node, task, uses_lock_queue).with_membership(membership), entry)
    }

    pub(super) fn change(&self, change: Change) {
        self.shared.port.change(change);
    }

    pub(super) fn directory(&self) -> &Directory {
        &self.shared.directory
    }

    /// Completes if the scheduler's task ends while this candidacy still exists.
    async fn scheduler_gone(&self) {
        self.shared.port.ended.cancelled().await;
    }

    /// Completes when all clones are dropped, and the final writes of status and history have finished or
    /// timed out.
    pub(super) fn ended(&self) -> impl Future<Output = ()> + Send + use<> {
        self.ended_token().cancelled_owned()
    }

    /// A token that is cancelled when [`Self::ended`] completes.
    fn ended_token(&self) -> CancellationToken {
        self.shared.port.ended.clone()
    }
}

impl JoinedElection {
    pub(super) fn new(node: &Node, mut task: ElectionTask, uses_lock_queue: bool) -> Self {
        let handle = task.handle.clone();
        let voters = node.scoped(&handle.candidate_info().election);
        let (releases, notifications) = node.shared.resources.attach(&mut task, voters, uses_lock_queue);
        Self {
            task,
            node: node.clone(),
            releases,
            metrics_sink: Arc::new(()),
            notifications,
            membership: None,
            crash_release: None,
        }
    }

    fn with_membership(self, membership: Membership) -> Self {
        Self {
            metrics_sink: membership.candidacy.directory().metrics_sink(),
            membership: Some(Box::new(membership)),
            ..self
        }
    }

    /// Records the crash of a predecessor that has left its ballot in `store` and releases its lease, once the election runs, and stores this
    /// candidate's leaderships there. Only for a single election, and before any client is served.
    pub fn use_ballot_store(&mut self, mut store: Box<dyn BallotStore>, voter_timeout: Duration) {
        let handle = self.task.steering_handle();
        let info = handle.candidate_info();
        if let Some(dead) = store.take() {
            let lease_left = crash_release::lease_left(&dead, info.ttl);
            if lease_left.is_some() {
                handle.set_dead_predecessor(dead.term);
            }
            let note_store = NoteStore::new(self.node.scoped(&info.election).collect(), voter_timeout);
            let control = self.task.control.clone();
            self.crash_release =
                Some(Box::new(CrashRelease { dead, lease_left, note_store, handle, control }));
        }
        self.task.store_ballots_in(store);
    }

    /// The directory that lists the election; `None` for a lock.
    #[must_use]
    pub fn directory(&self) -> Option<&Directory> {
        self.membership.as_ref().map(|membership| membership.candidacy.directory())
    }

    /// A token that is cancelled when the election has ended, and its final status and history are written;
    /// `None` for a lock, and in a set.
    #[must_use]
    pub fn candidacy_ended(&self) -> Option<CancellationToken> {
        let candidacy = &self.membership.as_ref()?.candidacy;
        (!candidacy.directory().is_election_set()).then(|| candidacy.ended_token())
    }

    /// The writer of this election's history; `None` for a lock, and in a set.
    #[must_use]
    pub fn history_writer(&self) -> Option<HistoryWriter> {
        let candidacy = &self.membership.as_ref()?.candidacy;
        (!candidacy.directory().is_election_set()).then(|| HistoryWriter(candidacy.shared.port.events()))
    }

    /// Runs the election as [`ElectionTask::run`] does. If the scheduler of its candidacy fails, the election
    /// hands over and ends, because it would not notice a pause.
    ///
    /// Must be called within the tokio runtime that runs the election.
    ///
    /// # Errors
    ///
    /// If the election's task or the scheduler fails.
    pub fn run<W: Work>(
        self,
        work: W,
        shutdown: CancellationToken,
    ) -> impl Future<Output = Result<(), ElectionError>> + Send + use<W> {
        let Self { task, node: _, releases, metrics_sink, notifications, membership, crash_release } = self;

        // An election subscribes to release notifications at once. A lock of the library subscribes only when
        // it is first or second in the queue.
        if membership.is_some() {
            releases.subscribe();
        }

        let voters = releases.voters();
        let dependencies =
            Dependencies { voters, notifications, work, metrics_sink, shutdown: shutdown.clone() };
        let running = Box::pin(task.run(dependencies));

        async move {
            let ended = match &membership {
                Some(membership) => {
                    Box::pin(run_while_steered(running, crash_release, &membership.candidacy, &shutdown))
                        .await
                }
                None => running.await,
            };
            releases.unsubscribe();
            ended
        }
    }
}

async fn run_while_steered(
    running: impl Future<Output = Result<(), ElectionError>>,
    crash_release: Option<Box<CrashRelease>>,
    candidacy: &Candidacy,
    shutdown: &CancellationToken,
) -> Result<(), ElectionError> {
    let mut running = pin!(running);
    let releasing = async {
        OptionFuture::from(crash_release.map(|release| Box::pin(release.run()))).await;
        pending().await
    };
    tokio::select! {
        biased;
        ended = &mut running => ended,
        never = releasing => never,
        () = candidacy.scheduler_gone() => {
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
