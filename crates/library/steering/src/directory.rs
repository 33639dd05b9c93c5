//! The elections that a process takes part in, listed for HTTP, metrics and the status file.
//!
//! A process takes part in one election, or in a set whose names may change. [`Directory::follow`] also
//! covers elections that join later.

mod resignations;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, SelectAll, Stream, StreamExt};
use quorate_proto::Moment;
use quorate_redis::{MAX_SLOTS, check_election, slot_name, without_slot};
use quorate_runtime::{
    Absence, CandidateControl, CandidateInfo, ElectionHandle, ElectionProgress, ElectionTask, ElectionView,
    FailureCause, MetricEvent, MetricsSink, ProcessStart, Resigner, SteeringHandle, Verifier, WorkEvent,
    WorkHandle,
};
use tokio::sync::watch;

use self::resignations::Resignations;
use crate::revision::RevisionStatus;
use crate::rollout::WorkPolicy;
use crate::roster::stops::SlowStop;
use crate::roster::{CandidateStatus, LeaderWork, Roster};
use crate::switchover::queue::SwitchoverQueue;

/// A candidate that resigns one election of a set stays out for the TTL divided by this value. That is enough
/// to elect a successor, and less than the TTL that other members wait before handing an election back.
const RESIGN_COOLDOWN_TTL_DIVISOR: u32 = 4;

/// The handles through which the rest of the process observes and controls one election.
pub struct ElectionEntry {
    /// Reads the election's state, such as its leader.
    pub handle: ElectionHandle,
    /// Reports the state of the work to the election.
    pub work: WorkHandle,
    /// Verifies the leadership by a quorum round.
    pub verifier: Verifier,
    /// Requests a handover.
    pub resigner: Resigner,
    /// Requests a handover to a certain candidate.
    pub switchovers: SwitchoverQueue,
    /// The election's progress, for callers that wait for a handover.
    pub progress: watch::Receiver<ElectionProgress>,
    control: CandidateControl,
    steering: SteeringHandle,
    roster: watch::Receiver<Roster>,
}

impl ElectionEntry {
    /// Sets whether the candidate counts as a standby between two campaigns. Otherwise each gap would fail a
    /// switchover, and restart the failback delay.
    pub fn set_repeats_campaigns(&self, repeats: bool) {
        self.control.set_repeats_campaigns(repeats);
    }

    /// The candidates that have announced themselves and have not expired at `now`, this one included.
    #[must_use]
    pub fn candidates(&self, now: Moment) -> Vec<CandidateStatus> {
        self.roster.borrow().present(now).cloned().collect()
    }

    /// What the leader in `view` reports about its work, whether that leader is local or remote.
    #[must_use]
    pub fn leader_work(&self, view: &ElectionView, now: Moment) -> LeaderWork {
        if view.holds(now) {
            return LeaderWork { state: view.work_state(now), slow_stop: SlowStop::own(view, now) };
        }
        let Some(leader) = view.leader(now) else { return LeaderWork::default() };
        LeaderWork::published(self.roster.borrow().present(now), self.name(), &leader)
    }

    /// Records when the client for which an agent campaigns now has asked for the lease. The history tells the agent's
    /// clients apart by that time, as it does processes by their start.
    pub fn set_client_start(&self, wall_us: u64) {
        self.steering.set_process_start(ProcessStart::from_micros(wall_us));
    }

    /// The election's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.handle.candidate_info().election
    }

    /// Whether a [resignation](Directory::resign) keeps the process out of this election.
    pub(crate) fn is_absent(&self) -> bool {
        self.control.absence().is_some()
    }

    fn set_worker_failure(&self, failure: Option<FailureCause>) {
        self.work.report(WorkEvent::WorkerUnhealthy(failure.is_some()));
        match failure {
            Some(failure) => self.control.stop_campaigning(failure.into()),
            None => self.control.campaign(),
        }
    }
}

/// Elections by their names.
pub type ElectionEntries = BTreeMap<String, Arc<ElectionEntry>>;

/// How many elections a process takes part in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A single election, for the whole life of the directory.
    One,
    /// A set, which may be empty for a while.
    Set {
        /// The relative size of this candidate's share of the elections. `None` if the elections are not
        /// balanced.
        weight: Option<u16>,
    },
}

/// All elections of a process; clones are the same directory.
#[derive(Clone)]
pub struct Directory {
    shared: Arc<DirectoryState>,
}

struct DirectoryState {
    candidate_info: CandidateInfo,
    mode: Mode,
    metrics_sink: Arc<dyn MetricsSink>,
    entries: watch::Sender<ElectionEntries>,
    resignations: Arc<Resignations>,
    /// The worker of all elections fails its health check. Changed only while `entries` is locked.
    is_unhealthy: AtomicBool,
    /// The set has no election names. Otherwise `entries` is empty only until the elections have joined.
    has_no_election_names: AtomicBool,
    /// The candidates of the election or set, as the voters listed them last.
    roster: watch::Sender<Roster>,
    /// Set if the process runs a command.
    work_policy: OnceLock<WorkPolicy>,
    /// The status of this candidate's revision; `None` if rollout trials are off.
    revision: watch::Sender<Option<RevisionStatus>>,
}

impl Directory {
    /// An empty directory. `info` is what all elections have in common, with the name of the election or of
    /// the set. `report` receives the events of elections that a set starts.
    #[must_use]
    pub fn new(info: CandidateInfo, mode: Mode, report: Arc<dyn MetricsSink>) -> Self {
        let entries = watch::Sender::new(ElectionEntries::new());
        Self {
            shared: Arc::new(DirectoryState {
                candidate_info: info,
                mode,
                metrics_sink: report,
                resignations: Arc::new(Resignations::new(entries.clone())),
                entries,
                is_unhealthy: AtomicBool::new(false),
                has_no_election_names: AtomicBool::new(false),
                roster: watch::Sender::default(),
                work_policy: OnceLock::new(),
                revision: watch::Sender::default(),
            }),
        }
    }

    /// Adds an election. [`leave`](Self::leave) removes it.
    #[must_use]
    pub fn enter(&self, election: &ElectionTask, switchovers: SwitchoverQueue) -> Arc<ElectionEntry> {
        let entry = Arc::new(ElectionEntry {
            handle: election.handle.clone(),
            work: election.work_handle(),
            verifier: election.verifier.clone(),
            resigner: election.resigner.clone(),
            switchovers,
            progress: election.control.progress(),
            control: election.control.clone(),
            steering: election.steering_handle(),
            roster: self.shared.roster.subscribe(),
        });
        self.list(Arc::clone(&entry));
        entry
    }

    /// Adds an election that is already listed in another directory. [`leave`](Self::leave) removes it.
    pub fn list(&self, entry: Arc<ElectionEntry>) {
        let name = entry.handle.candidate_info().election.clone();
        self.shared.entries.send_modify(|entries| {
            if self.shared.is_unhealthy.load(Ordering::Relaxed) {
                entry.set_worker_failure(Some(FailureCause::HealthCheck { detail: None }));
            }
            self.shared.resignations.apply_to(&entry);
            entries.insert(name, entry);
        });
    }

    /// While their worker has a `failure`, all elections hand over and do not campaign, including those that
    /// join.
    pub fn set_worker_failure(&self, failure: Option<FailureCause>) {
        self.shared.entries.send_if_modified(|entries| {
            self.shared.is_unhealthy.store(failure.is_some(), Ordering::Relaxed);
            for entry in entries.values() {
                entry.set_worker_failure(failure);
            }
            false
        });
    }

    /// Removes an ended election from a set. A newer election of the same name stays.
    pub fn leave(&self, entry: &Arc<ElectionEntry>) {
        if !self.is_election_set() {
            return;
        }
        let name = &entry.handle.candidate_info().election;
        self.shared.entries.send_if_modified(|entries| {
            let is_match = entries.get(name).is_some_and(|present| Arc::ptr_eq(present, entry));
            is_match && entries.remove(name).is_some()
        });
    }

    /// The identity, TTL and other settings that all elections of the directory share.
    #[must_use]
    pub fn candidate_info(&self) -> &CandidateInfo {
        &self.shared.candidate_info
    }

    /// Receives the events of the elections for metrics.
    #[must_use]
    pub fn metrics_sink(&self) -> Arc<dyn MetricsSink> {
        Arc::clone(&self.shared.metrics_sink)
    }

    pub(crate) fn mode(&self) -> Mode {
        self.shared.mode
    }

    /// Whether the process takes part in a set, even if that has a single election.
    #[must_use]
    pub fn is_election_set(&self) -> bool {
        self.shared.mode != Mode::One
    }

    /// Whether the process takes part in a set whose list of names is empty.
    #[must_use]
    pub fn has_no_election_names(&self) -> bool {
        self.shared.has_no_election_names.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_no_election_names(&self, has_no_election_names: bool) {
        self.shared.has_no_election_names.store(has_no_election_names, Ordering::Relaxed);
    }

    /// The candidates that have announced themselves and have not expired at `now`, this one included.
    #[must_use]
    pub fn candidates(&self, now: Moment) -> Vec<CandidateStatus> {
        self.shared.roster.borrow().present(now).cloned().collect()
    }

    pub(crate) fn set_roster(&self, roster: Roster) {
        self.shared.roster.send_replace(roster);
    }

    /// Records that the process runs a command. Call this before joining any election.
    pub fn set_work_policy(&self, policy: WorkPolicy) {
        self.shared.work_policy.get_or_init(|| policy);
    }

    /// The rules for moving work between candidates; `None` unless the process runs a command.
    #[must_use]
    pub fn work_policy(&self) -> Option<&WorkPolicy> {
        self.shared.work_policy.get()
    }

    /// Watches the status of this candidate's revision, which is `None` if rollout trials are off.
    #[must_use]
    pub fn revision(&self) -> watch::Receiver<Option<RevisionStatus>> {
        self.shared.revision.subscribe()
    }

    pub(crate) fn set_revision(&self, revision: Option<RevisionStatus>) {
        let has_failed = revision.as_ref().is_some_and(RevisionStatus::has_failed);
        self.shared.metrics_sink.record(MetricEvent::Revision { has_failed });
        self.shared.revision.send_replace(revision);
    }

    /// All current elections, sorted by name.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<ElectionEntry>> {
        self.shared.entries.borrow().values().cloned().collect()
    }

    /// The election of this name, in any normal form of Unicode.
    #[must_use]
    pub fn find(&self, election: &str) -> Option<Arc<ElectionEntry>> {
        self.shared.entries.borrow().get(&check_election(election).ok()?).cloned()
    }

    /// All slots of this election's name, in their order. Without `exec --limit`, that is only the election itself.
    #[must_use]
    pub fn slots(&self, election: &str) -> Vec<Arc<ElectionEntry>> {
        let entries = self.shared.entries.borrow();
        let slot = |slot| entries.get(&slot_name(without_slot(election), slot)).cloned();
        (0..MAX_SLOTS).map_while(slot).collect()
    }

    /// Merges the streams that `make_stream` returns for each election, also for those that join later.
    pub fn follow<T, F>(&self, make_stream: F) -> impl Stream<Item = T> + Send + use<T, F>
    where
        T: Send + 'static,
        F: Fn(&Arc<ElectionEntry>) -> BoxStream<'static, T> + Send + 'static,
    {
        let mut entries = self.shared.entries.subscribe();
        entries.mark_changed();
        let merged =
            MergedStreams { entries, known: ElectionEntries::new(), make_stream, streams: SelectAll::new() };
        stream::unfold(merged, |mut merged| async move {
            let next = merged.next().await?;
            Some((next, merged))
        })
    }

    /// Hands over the elections with these `names`, or else all, and stays out of them for a time after their
    /// release. That includes elections that join later. Returns the time, which a balanced set caps if an operator
    /// names elections, because other members would hand over elections that this candidate does not take.
    ///
    /// Must be called within a tokio runtime that lasts as long as the elections.
    #[must_use]
    pub fn resign(&self, names: Option<&[&str]>, cause: Absence, requested: Duration) -> Duration {
        let is_balanced = matches!(self.shared.mode, Mode::Set { weight: Some(_) });
        let time = if is_balanced && names.is_some() && cause == Absence::Requested {
            requested.min(self.shared.candidate_info.ttl / RESIGN_COOLDOWN_TTL_DIVISOR)
        } else {
            requested
        };
        self.shared.resignations.begin(names, cause, time);
        time
    }

    /// Ends the resignations that operators have requested for these `names`, or else all that they have
    /// requested. A handover that has begun goes on.
    pub fn cancel_resignation(&self, names: Option<&[&str]>) {
        self.shared.resignations.cancel(names);
    }

    /// Whether a resignation of all elections lasts.
    #[must_use]
    pub fn has_resigned_all(&self) -> bool {
        self.shared.resignations.covers_all()
    }

    /// Returns when no resignation covers the election.
    pub async fn wait_while_resigned(&self, entry: &ElectionEntry) {
        self.shared.resignations.wait_until_over(entry.name()).await;
    }

    /// Whether this candidate wants no share of the set: it has resigned all elections, is stuck or
    /// hangs in one, could not write its status file, or its worker is not healthy.
    pub(crate) fn declines_share_of_elections(&self) -> bool {
        self.has_resigned_all()
            || self.shared.resignations.has_cause(Absence::StatusFileLapsed)
            || self.shared.is_unhealthy.load(Ordering::Relaxed)
            || WorkHandle::was_any_work_stuck()
                && self.shared.entries.borrow().values().any(|entry| {
                    let work = entry.handle.view().work;
                    work.is_stuck() || work.is_hanging()
                })
    }
}

impl fmt::Debug for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.shared.entries.borrow().keys().cloned().collect();
        f.debug_struct("Directory").field("elections", &names).finish_non_exhaustive()
    }
}

struct MergedStreams<T, F> {
    entries: watch::Receiver<ElectionEntries>,
    known: ElectionEntries,
    make_stream: F,
    streams: SelectAll<BoxStream<'static, T>>,
}

impl<T, F: Fn(&Arc<ElectionEntry>) -> BoxStream<'static, T>> MergedStreams<T, F> {
    /// `None` once the directory is dropped and the streams of its elections have ended.
    async fn next(&mut self) -> Option<T> {
        loop {
            tokio::select! {
                biased;
                changed = self.entries.changed() => {
                    if changed.is_err() {
                        self.known.clear();
                        return self.streams.next().await;
                    }
                    self.join();
                }
                Some(next) = self.streams.next() => return Some(next),
            }
        }
    }

    fn join(&mut self) {
        let entries = self.entries.borrow_and_update().clone();
        for (name, entry) in &entries {
            if !self.known.get(name).is_some_and(|known| Arc::ptr_eq(known, entry)) {
                self.streams.push((self.make_stream)(entry));
            }
        }
        self.known = entries;
    }
}
