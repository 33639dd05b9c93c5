//! The elections that a process takes part in, listed for HTTP, metrics and the status file.
//!
//! A process takes part in one election, or in a set whose names may change. Followers also get elections that join
//! later.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, SelectAll, Stream, StreamExt};
use quorate_host::clock;
use quorate_proto::{Cooldown, Moment};
use quorate_redis::check_election;
use quorate_runtime::{
    CandidateControl, CandidateInfo, CooldownCause, ElectionHandle, ElectionProgress, ElectionTask,
    MetricEvent, MetricsSink, Resigner, Verifier, WorkEvent, WorkHandle, WorkState,
};
use tokio::sync::watch;

use crate::revision::RevisionStatus;
use crate::rollout::WorkPolicy;
use crate::roster::{CandidateStatus, Roster};
use crate::switchover::queue::SwitchoverQueue;

/// How long a candidate stays away from an election of a set that it resigned, as a part of the ttl: long enough for
/// another one to be elected, but less than the ttl for which the others wait before they hand an election over to it.
const AWAY_PART_OF_TTL: u32 = 4;

/// What others can read about an election, and request from it.
pub struct ElectionEntry {
    /// Who leads.
    pub handle: ElectionHandle,
    /// Reports on the work.
    pub work: WorkHandle,
    /// Verifies the leadership by a quorum round.
    pub verifier: Verifier,
    /// Requests a handover.
    pub resigner: Resigner,
    /// Requests a handover to a certain candidate.
    pub switchovers: SwitchoverQueue,
    /// How far a handover is.
    pub progress: watch::Receiver<ElectionProgress>,
    control: CandidateControl,
    roster: watch::Receiver<Roster>,
    away_until: Mutex<Option<Moment>>,
}

impl ElectionEntry {
    /// While this is set, the candidate counts as a standby also between two campaigns. Else each gap would fail a switchover,
    /// and begin the delay of a failback anew.
    pub fn set_repeats_campaigns(&self, repeats: bool) {
        self.control.set_repeats_campaigns(repeats);
    }

    /// The candidates that have announced themselves and have not expired at `now`, this one included.
    #[must_use]
    pub fn candidates(&self, now: Moment) -> Vec<CandidateStatus> {
        self.roster.borrow().present(now).cloned().collect()
    }

    /// The state of the leader's work, here or as another leader has published it; `None` if only the lease counts.
    #[must_use]
    pub fn leader_work(&self, now: Moment) -> Option<WorkState> {
        if self.handle.holds(now) {
            return self.handle.work_state(now);
        }
        let leader = self.handle.leader(now)?;
        self.roster.borrow().work_state(&self.handle.candidate_info().election, &leader, now)
    }

    /// Until when [`Directory::resign`] has asked this candidate not to campaign, for an owner that starts and stops its
    /// campaigns.
    #[must_use]
    pub fn away_until(&self) -> Option<Moment> {
        *self.away_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn resign(&self, away: Duration) {
        let until = clock::now().at.plus(away);
        let mut noted = self.away_until.lock().unwrap_or_else(PoisonError::into_inner);
        *noted = Some(noted.map_or(until, |before| before.latest(until)));
        self.work.report(WorkEvent::Cooldown(CooldownCause::Request(until)));
        self.resigner.resign(Cooldown::For(away));
    }

    fn set_worker_healthy(&self, is_healthy: bool) {
        self.work.report(WorkEvent::WorkerUnhealthy(!is_healthy));
        if is_healthy { self.control.campaign() } else { self.control.stop_campaigning() }
    }
}

/// Elections by their names.
pub type ElectionEntries = BTreeMap<String, Arc<ElectionEntry>>;

/// How many elections a process takes part in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// One, which is there from the start to the end.
    One,
    /// A set, which may be empty for a while.
    Set {
        /// The capacity of this candidate compared to the others, if the elections are spread over them.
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
    /// Until when this candidate wants no share of the set: `CLOCK_BOOTTIME` in nanoseconds.
    away_until_boot_ns: AtomicU64,
    /// The worker of all elections fails its health check. Changed only while `entries` is locked.
    is_unhealthy: AtomicBool,
    /// The set has no names. Without that, `entries` is empty only until its elections have joined.
    has_no_names: AtomicBool,
    /// The candidates of the election or set, as the voters listed them last.
    roster: watch::Sender<Roster>,
    /// Set if the process runs a command.
    work_policy: OnceLock<WorkPolicy>,
    /// How its revision stands, if it has trials.
    revision: watch::Sender<Option<RevisionStatus>>,
}

impl Directory {
    /// An empty directory. `info` is what all elections have in common, with the name of the election or of the set.
    /// `report` receives the events of elections that a set starts.
    #[must_use]
    pub fn new(info: CandidateInfo, mode: Mode, report: Arc<dyn MetricsSink>) -> Self {
        let entries = watch::Sender::new(ElectionEntries::new());
        let away_until_boot_ns = AtomicU64::new(0);
        Self {
            shared: Arc::new(DirectoryState {
                candidate_info: info,
                mode,
                metrics_sink: report,
                entries,
                away_until_boot_ns,
                is_unhealthy: AtomicBool::new(false),
                has_no_names: AtomicBool::new(false),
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
            roster: self.shared.roster.subscribe(),
            away_until: Mutex::default(),
        });
        self.list(Arc::clone(&entry));
        entry
    }

    /// Adds an election that has entered another directory. [`leave`](Self::leave) removes it.
    pub fn list(&self, entry: Arc<ElectionEntry>) {
        let name = entry.handle.candidate_info().election.clone();
        self.shared.entries.send_modify(|entries| {
            if self.shared.is_unhealthy.load(Ordering::Relaxed) {
                entry.set_worker_healthy(false);
            }
            entries.insert(name, entry);
        });
    }

    /// While their worker is not healthy, all elections hand over and do not campaign, including those that join.
    pub fn set_worker_healthy(&self, is_healthy: bool) {
        self.shared.entries.send_if_modified(|entries| {
            self.shared.is_unhealthy.store(!is_healthy, Ordering::Relaxed);
            for entry in entries.values() {
                entry.set_worker_healthy(is_healthy);
            }
            false
        });
    }

    /// Removes an election of a set that has ended. A newer one of the same name stays.
    pub fn leave(&self, entry: &Arc<ElectionEntry>) {
        if !self.is_election_set() {
            return;
        }
        let name = &entry.handle.candidate_info().election;
        self.shared.entries.send_if_modified(|entries| {
            let is_it = entries.get(name).is_some_and(|present| Arc::ptr_eq(present, entry));
            is_it && entries.remove(name).is_some()
        });
    }

    /// What all elections have in common.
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
    pub fn has_no_names(&self) -> bool {
        self.shared.has_no_names.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_no_names(&self, has_no_names: bool) {
        self.shared.has_no_names.store(has_no_names, Ordering::Relaxed);
    }

    /// The candidates that have announced themselves and have not expired at `now`, this one included.
    #[must_use]
    pub fn candidates(&self, now: Moment) -> Vec<CandidateStatus> {
        self.shared.roster.borrow().present(now).cloned().collect()
    }

    pub(crate) fn set_roster(&self, roster: Roster) {
        self.shared.roster.send_replace(roster);
    }

    /// Records that the process runs a command. To be called before it joins any election.
    pub fn set_work_policy(&self, policy: WorkPolicy) {
        self.shared.work_policy.get_or_init(|| policy);
    }

    /// `None` unless the process runs a command.
    #[must_use]
    pub fn work_policy(&self) -> Option<&WorkPolicy> {
        self.shared.work_policy.get()
    }

    /// How the revision of this candidate stands, now and after each change; `None` if it has no trials.
    #[must_use]
    pub fn revision(&self) -> watch::Receiver<Option<RevisionStatus>> {
        self.shared.revision.subscribe()
    }

    pub(crate) fn set_revision(&self, revision: Option<RevisionStatus>) {
        let has_failed = revision.as_ref().is_some_and(RevisionStatus::has_failed);
        self.shared.metrics_sink.record(MetricEvent::Revision { has_failed });
        self.shared.revision.send_replace(revision);
    }

    /// All elections that there are now, by name.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<ElectionEntry>> {
        self.shared.entries.borrow().values().cloned().collect()
    }

    /// The election of this name, in any normal form of Unicode.
    #[must_use]
    pub fn find(&self, election: &str) -> Option<Arc<ElectionEntry>> {
        self.shared.entries.borrow().get(&check_election(election).ok()?).cloned()
    }

    /// The elections of the slots from 1 on, of a name that several may hold.
    #[must_use]
    pub fn further_slots(&self, checked_name: &str) -> Vec<Arc<ElectionEntry>> {
        let entries = self.shared.entries.borrow();
        let slot = |slot| entries.get(&quorate_redis::slot_name(checked_name, slot)).cloned();
        (1..quorate_redis::MAX_SLOTS).map_while(slot).collect()
    }

    /// Merges the streams that `of` returns for each election, also for those that join later.
    pub fn follow<T, F>(&self, of: F) -> impl Stream<Item = T> + Send + use<T, F>
    where
        T: Send + 'static,
        F: Fn(&ElectionEntry) -> BoxStream<'static, T> + Send + 'static,
    {
        let mut entries = self.shared.entries.subscribe();
        entries.mark_changed();
        let following = Following { entries, known: ElectionEntries::new(), of, streams: SelectAll::new() };
        stream::unfold(following, |mut following| async move {
            let next = following.next().await?;
            Some((next, following))
        })
    }

    /// Requests a handover of these elections, and returns for how long this candidate does not campaign for them. If
    /// it resigns `all`, it has no share of the set meanwhile. If it resigns only some, that time is short: otherwise
    /// the others would hand over elections to it that it does not take.
    #[must_use]
    pub fn resign(&self, entries: &[Arc<ElectionEntry>], all: bool, wanted: Duration) -> Duration {
        let is_balanced = matches!(self.shared.mode, Mode::Set { weight: Some(_) });
        let away = if is_balanced && !all {
            wanted.min(self.shared.candidate_info.ttl / AWAY_PART_OF_TTL)
        } else {
            wanted
        };
        if all {
            let until = clock::now().at.plus(wanted).boot_ns();
            self.shared.away_until_boot_ns.fetch_max(until, Ordering::Relaxed);
        }
        for entry in entries {
            entry.resign(away);
        }
        away
    }

    /// What is left at `now` of the time for which this candidate has resigned all elections.
    #[must_use]
    pub fn away_for(&self, now: Moment) -> Option<Duration> {
        let until = self.shared.away_until_boot_ns.load(Ordering::Relaxed);
        (now.boot_ns() < until).then(|| Duration::from_nanos(until.abs_diff(now.boot_ns())))
    }

    /// Whether this candidate wants no share of the set at `now`: it has resigned all elections, is stuck in one, or its worker is not healthy.
    #[must_use]
    pub fn is_away(&self, now: Moment) -> bool {
        self.away_for(now).is_some()
            || self.shared.is_unhealthy.load(Ordering::Relaxed)
            || WorkHandle::has_any_been_stuck()
                && self.shared.entries.borrow().values().any(|entry| entry.handle.work().is_stuck())
    }
}

impl fmt::Debug for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.shared.entries.borrow().keys().cloned().collect();
        f.debug_struct("Directory").field("elections", &names).finish_non_exhaustive()
    }
}

struct Following<T, F> {
    entries: watch::Receiver<ElectionEntries>,
    known: ElectionEntries,
    of: F,
    streams: SelectAll<BoxStream<'static, T>>,
}

impl<T, F: Fn(&ElectionEntry) -> BoxStream<'static, T>> Following<T, F> {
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
                self.streams.push((self.of)(entry));
            }
        }
        self.known = entries;
    }
}
