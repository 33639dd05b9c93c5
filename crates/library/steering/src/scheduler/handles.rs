//! Starts schedulers, and connects candidacies with them.
//!
//! A node usually has one scheduler. It has one more for each further tokio runtime, because a task ends with
//! its runtime, and for each further range of similar voter timeouts, because a request waits for the longest
//! timeout in its batch.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_host::task;
use quorate_redis::Lane;
use quorate_runtime::admission::Admission;
use quorate_runtime::{ElectionEvent, EventSink, ScopedVoter, SteeringHandle};
use tokio::runtime::{self, Handle};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::{CandidacyId, Command};
use crate::candidacy::{Change, Steering, SteeringSettings};
use crate::notes::store::NoteStore;
use crate::pause::check::PauseCheck;
use crate::roster::store::RosterStore;
use crate::switchover::queue::SwitchoverQueue;

#[derive(Default)]
pub(crate) struct Schedulers(Mutex<Vec<Weak<SchedulerHandle>>>);

/// A candidacy's channel to its scheduler. Dropping the port ends the candidacy.
pub(crate) struct CandidacyHandle {
    scheduler: Arc<SchedulerHandle>,
    id: CandidacyId,
    pub(crate) switchovers: SwitchoverQueue,
    /// Cancelled when the final status and history of the candidacy are written, or the scheduler's task is
    /// gone.
    pub(crate) ended: CancellationToken,
}

/// Sends an election's events to the scheduler. Keeps neither the candidacy nor the scheduler alive.
pub(crate) struct ElectionEventSender {
    commands: mpsc::UnboundedSender<Command>,
    id: CandidacyId,
}

/// Has a candidacy's entries of the history written at once. Keeps neither the candidacy nor the scheduler alive.
pub struct HistoryWriter(pub(crate) ElectionEventSender);

/// A running scheduler, which stops when this handle is dropped.
pub(crate) struct SchedulerHandle {
    runtime: runtime::Id,
    lane: Lane,
    note_store: NoteStore,
    pause_check: Arc<PauseCheck>,
    /// The channel to the scheduler's task. It can be unbounded: an election adds a few commands in its life,
    /// and one when its leader changes. The scheduler takes them at once, because it never waits for a voter.
    commands: mpsc::UnboundedSender<Command>,
    next_id: AtomicU64,
}

impl Schedulers {
    /// Adds a candidacy for these names. Must be called within the tokio runtime that runs its elections.
    pub(crate) fn add(
        &self,
        voters: impl FnOnce() -> Vec<ScopedVoter>,
        voter_timeout: Duration,
        settings: SteeringSettings,
        names: &BTreeSet<String>,
    ) -> CandidacyHandle {
        let scheduler = self.find_or_start(voters, voter_timeout, &settings.admission);
        let id = scheduler.next_id.fetch_add(1, Ordering::Relaxed);
        let store = RosterStore::for_names(&scheduler.note_store.clone().with_timeout(voter_timeout), names);
        let ended = CancellationToken::new();
        let switchovers = SwitchoverQueue::new(store.clone(), ended.clone());
        let guard = ended.clone().drop_guard();
        let steering = Steering::new(settings, names.len(), store, switchovers.clone(), guard);
        scheduler.send(Command::Start(id, Box::new(steering)));
        CandidacyHandle { scheduler, id, switchovers, ended }
    }

    fn find_or_start(
        &self,
        voters: impl FnOnce() -> Vec<ScopedVoter>,
        voter_timeout: Duration,
        admission: &Admission,
    ) -> Arc<SchedulerHandle> {
        let runtime = Handle::current().id();
        let lane = Lane::of(voter_timeout);

        let mut all = self.0.lock();
        all.retain(|scheduler| scheduler.strong_count() > 0);
        // Check that the scheduler still runs, because a new tokio runtime may have the id of one that has
        // ended.
        let fits = |one: &Arc<SchedulerHandle>| {
            one.runtime == runtime && one.lane == lane && !one.commands.is_closed()
        };
        if let Some(scheduler) = all.iter().filter_map(Weak::upgrade).find(fits) {
            return scheduler;
        }

        let note_store = NoteStore::new(voters(), voter_timeout);
        let (commands, queue) = mpsc::unbounded_channel();
        let pause_check = PauseCheck::new(note_store.clone());
        task::spawn(super::run(note_store.clone(), Arc::clone(&pause_check), admission.clone(), queue));
        let next_id = AtomicU64::new(0);
        let scheduler =
            Arc::new(SchedulerHandle { runtime, lane, note_store, pause_check, commands, next_id });
        all.push(Arc::downgrade(&scheduler));
        scheduler
    }
}

impl CandidacyHandle {
    pub(crate) fn change(&self, change: Change) {
        self.scheduler.send(Command::Change(self.id, change));
    }

    pub(crate) fn pause_check(&self) -> Arc<PauseCheck> {
        Arc::clone(&self.scheduler.pause_check)
    }

    pub(crate) fn events(&self) -> ElectionEventSender {
        ElectionEventSender { commands: self.scheduler.commands.clone(), id: self.id }
    }
}

impl Drop for CandidacyHandle {
    fn drop(&mut self) {
        self.scheduler.send(Command::End(self.id, Some(Arc::clone(&self.scheduler))));
    }
}

impl HistoryWriter {
    /// Returns when a quorum has stored the entries, or after at most 200 ms. Needs no tokio runtime.
    pub async fn write(&self) {
        let ElectionEventSender { commands, id } = &self.0;
        let (done, is_done) = oneshot::channel();
        // If the scheduler has ended, the command is dropped with its sender.
        let _ = commands.send(Command::WriteHistory(*id, done));
        let _ = is_done.await;
    }
}

impl EventSink for ElectionEventSender {
    fn report(&self, election: SteeringHandle, event: ElectionEvent) {
        // An error means that the scheduler has ended.
        let _ = self.commands.send(Command::Change(self.id, Change::Event(election, Box::new(event))));
    }
}

impl SchedulerHandle {
    fn send(&self, command: Command) {
        // If the task is gone, each candidacy notices through its `ended` token.
        let _ = self.commands.send(command);
    }
}

impl Drop for SchedulerHandle {
    fn drop(&mut self) {
        self.send(Command::Stop);
    }
}
