//! Finds out whether another host runs or has run a job.
//!
//! At the voters, a rival's failed attempt looks like a lease. So a holder counts once it has renewed, or has
//! written its term into the history. One voter is enough for that, because a cut link may hide the others.
//!
//! After an outage, the other host may already have run the job and released the lease. So `--once` suspends
//! its campaign until the history at a majority of voters shows no recent run: none since `--hold-at-least`
//! before this process began.
//!
//! A lease that had expired before this process began starts no such check: the operator is running a crashed
//! job again.
//!
//! Timers of systemd fire at each host's own second of the minute, so the default hold may be over when the
//! next host starts. With that hold, a host reads the history before its campaign, and skips a run that another
//! host has begun in the same minute. The host that has begun it does not, so one host always starts the next run.
//! Nor does a pod, which would take the pod that it replaces for another host.
//!
//! The pod of a `CronJob` knows which run it is for, however late it starts. It reads the history before its
//! campaign, and skips a run that has been completed.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt;
use quorate_host::{clock, task};
use quorate_proto::{Moment, Now, Term, Timing, whole_ms};
use quorate_redis::VoterErrorKind;
use quorate_runtime::{Cause, HistoryEntry, HolderInfo, Leader, Phase, Rival, VoterStanding, WallTime};
use quorate_steering::{NoteStore, read_history, unreadable_voters};
use quorate_supervisor::command::runner::{Acquire, NotElectedReason};
use tokio::task::JoinHandle;

use super::acquire::{Contender, acquire_timeout, is_earlier_pod_of_own_job};
use super::schedule::{ScheduledRun, Starter};

/// The time without a quorum that counts as an outage. Shorter delays are normal at startup.
const MIN_QUORUM_OUTAGE: Duration = Duration::from_secs(1);
/// The interval between reads of the history. A leader writes its entry 300 ms after its election.
const HISTORY_READ_INTERVAL: Duration = Duration::from_millis(200);
/// How long after the start the history is first read from voters that cannot vote yet. A lock gives them 0.1 s
/// and some round trips to show that they are unused, and otherwise waits a TTL.
const NEW_VOTERS_READ_DELAY: Duration = Duration::from_millis(500);
/// Until when after its start a process repeats a first read of the history that has failed, or that
/// lacks the end of its run. A leader writes that end just after its release.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether the campaign must be stopped before the election begins. The wait to be elected then starts it.
#[must_use]
pub fn reads_history_first(starter: Starter, acquire: Acquire) -> bool {
    matches!(starter, Starter::CronJob { .. }) || starter.runs_once_per_minute(acquire)
}

/// Tracks whether another host has taken the current run of the job.
pub(super) struct DuplicateRunDetector {
    contender: Contender,
    acquire: Acquire,
    started_at: Now,
    pub(super) run: ScheduledRun,
    /// The terms that the history has shown with the name of a Job.
    jobs: BTreeMap<Term, String>,
    state: State,
    has_seen_live_lease: bool,
    /// The term of a holder whose lease a quorum has shown as expired, before any lease was seen alive.
    term_expired_at_start: Option<Term>,
    /// The last holder that the history lacked, as it was last seen.
    holder_missing_from_history: Option<Rival>,
    history_task: Option<JoinHandle<History>>,
    next_history_read: Moment,
}

enum State {
    /// The campaign has not begun, because the history may show that another host has taken this run.
    ReadingHistoryFirst,
    Campaigning,
    /// The campaign is suspended until the history shows that no other host has taken this run.
    Suspended {
        is_history_unreadable: bool,
    },
    /// Another candidate, `holder`, has taken this run.
    TakenByOther {
        holder: Box<Leader>,
        may_be_incomplete: bool,
    },
    /// Another candidate has taken this run, and the history has its exit code.
    EndedElsewhere(Box<Leader>),
    /// A pod of a Job with the same name has completed this run.
    Completed(Box<HistoryEntry>),
}

enum History {
    Read(Vec<HistoryEntry>),
    NoQuorum,
    Forbidden,
}

impl History {
    fn tenures(&self) -> &[HistoryEntry] {
        if let Self::Read(tenures) = self { tenures } else { &[] }
    }
}

impl DuplicateRunDetector {
    pub(super) fn new(contender: Contender, acquire: Acquire, started_at: Now, hold: Duration) -> Self {
        let state = if reads_history_first(contender.starter, acquire) {
            State::ReadingHistoryFirst
        } else {
            State::Campaigning
        };
        Self {
            run: ScheduledRun::new(contender.starter, acquire, started_at.wall_us, hold),
            jobs: BTreeMap::new(),
            contender,
            acquire,
            started_at,
            state,
            has_seen_live_lease: false,
            term_expired_at_start: None,
            holder_missing_from_history: None,
            history_task: None,
            next_history_read: started_at.at,
        }
    }

    /// The other host that has taken the current run of the job, if one is known.
    pub(super) fn holder(&self) -> Option<&Leader> {
        match &self.state {
            State::TakenByOther { holder, .. } | State::EndedElsewhere(holder) => Some(holder),
            _ => None,
        }
    }

    /// The name of the Job whose pod has led in this term, if the history has shown it.
    pub(super) fn job_of(&self, term: Term) -> Option<&str> {
        self.jobs.get(&term).map(String::as_str)
    }

    fn is_once(&self) -> bool {
        matches!(self.acquire, Acquire::Once { .. })
    }

    /// Whether the history shows that this pod's scheduled run has been completed.
    pub(super) fn is_completed(&self) -> bool {
        matches!(self.state, State::Completed(_))
    }

    /// Whether the history shows that the current run has ended, so that a lease on a former server does not matter.
    pub(super) fn has_run_ended(&self) -> bool {
        matches!(self.state, State::EndedElsewhere(_) | State::Completed(_))
    }

    /// Whether another host has taken or completed the current run of the job.
    pub(super) fn has_found_other_run(&self) -> bool {
        self.holder().is_some() || self.is_completed()
    }

    pub(super) fn is_history_unreadable(&self) -> bool {
        matches!(self.state, State::Suspended { is_history_unreadable: true })
    }

    /// Updates the state from the voters' latest responses. Does nothing for a candidate that is meant to
    /// wait for other holders.
    pub(super) fn update(&mut self) {
        let now = clock::now().at;
        let handle = self.contender.handle.clone();
        if !acquire_timeout(self.acquire).is_zero() || self.has_found_other_run() || handle.holds(now) {
            return;
        }

        let waited = now.observer_elapsed(self.started_at.at);
        let view = handle.view();
        let leader = view.leader(now);
        let has_quorum = view.has_quorum();
        let mut rivals = view.rivals();
        rivals.retain(|rival| !is_earlier_pod_of_own_job(&handle, rival.holder.identity.as_deref()));
        let mut live = rivals.iter().filter(|rival| !rival.has_expired);
        self.has_seen_live_lease |= live.clone().next().is_some();
        if has_quorum && !self.has_seen_live_lease {
            self.term_expired_at_start =
                rivals.iter().map(|rival| rival.holder.term).chain(self.term_expired_at_start).max();
        }

        let leader = leader.filter(|leader| Some(leader.term) > self.term_expired_at_start);
        // A lease seen at only a minority of voters counts after a delay, because hosts that start together
        // see each other's failed attempts.
        let may_have_leader = leader.is_some_and(|leader| self.needs_confirmation(&leader))
            || waited >= MIN_QUORUM_OUTAGE
                && live.clone().any(|rival| rival.may_have_led && self.needs_confirmation(&rival.holder));
        if self.is_once() && !has_quorum && waited >= MIN_QUORUM_OUTAGE {
            self.suspend_campaign();
            // Discard a history read that began before the outage: it would miss runs during the outage.
            self.history_task = None;
        } else if matches!(self.state, State::Campaigning)
            && view.phase(now) == Phase::Observing
            && may_have_leader
        {
            self.suspend_campaign();
        }

        let history = self.poll_history_task(now);
        let completed = self
            .runs_of_same_schedule(history.as_ref())
            // A run that has left a daemon behind is `interrupted`, although its Job is complete.
            .find(|run| {
                run.cause() == Some(Cause::Completed) || run.ended.is_some() && run.exit_code == Some(0)
            })
            .cloned();
        if let Some(run) = completed {
            self.state = State::Completed(Box::new(run));
            return;
        }
        let is_leading = |holder: &Leader| {
            let Some(History::Read(tenures)) = &history else { return false };
            tenures.iter().any(|tenure| {
                tenure.term == holder.term
                    && holder.identity.as_ref() == Some(&tenure.identity)
                    && tenure.ended.is_none()
            })
        };

        if let Some(rival) = live.clone().find(|rival| rival.has_renewed || is_leading(&rival.holder)) {
            return self.skip_run(rival.holder.clone(), false);
        }
        match (&self.state, history) {
            (State::ReadingHistoryFirst, Some(history)) => self.begin_campaign_after(&history, waited),
            (State::Suspended { .. }, Some(history)) => self.resume_or_skip_run(history, &rivals, waited),
            _ => {}
        }

        let is_in_doubt = matches!(self.state, State::ReadingHistoryFirst | State::Suspended { .. })
            || live.next().is_some() && !view.has_leader(now);
        // New voters have only a moment to show that they are unused, which a read must not use up.
        let may_read = view.has_eligible_quorum() || has_quorum && waited >= NEW_VOTERS_READ_DELAY;
        if is_in_doubt && may_read && self.history_task.is_none() && !now.is_before(self.next_history_read) {
            self.history_task = Some(
                self.contender.runtime.spawn(task::bind_to_process(fetch_history(self.contender.clone()))),
            );
        }
    }

    /// Whether this apparent leader must be confirmed, because it may only be a failed attempt to be elected.
    /// A holder without an address is a library's lock, which writes no history, and so counts at once.
    pub(super) fn needs_confirmation(&self, leader: &Leader) -> bool {
        self.is_once()
            && leader.address.is_some()
            && !is_earlier_pod_of_own_job(&self.contender.handle, leader.identity.as_deref())
    }

    /// The leaderships of Jobs with the name of this pod's Job, if a `CronJob` has scheduled that.
    fn runs_of_same_schedule<'a>(
        &'a self,
        history: Option<&'a History>,
    ) -> impl Iterator<Item = &'a HistoryEntry> {
        let own = self.contender.handle.candidate_info().job.as_deref();
        history
            .into_iter()
            .flat_map(History::tenures)
            .filter(move |tenure| own.is_some_and(|job| is_run_of(job, tenure)))
    }

    /// A run that another host has begun in the minute of this start, preferably one with a known outcome.
    fn run_in_same_minute<'a>(&self, history: &'a History) -> Option<&'a HistoryEntry> {
        let own = self.contender.handle.candidate_info();
        let is_own = |tenure: &HistoryEntry| tenure.identity == own.identity && tenure.cluster == own.cluster;
        let runs = history.tenures().iter().filter(|tenure| {
            self.run.shares_minute_with(tenure) && !is_own(tenure) && !self.is_retry_of(tenure)
        });
        runs.max_by_key(|tenure| (tenure.exit_code.is_some(), tenure.term))
    }

    /// Begins the campaign, unless another host has taken this run, or another read may still show its end.
    fn begin_campaign_after(&mut self, history: &History, waited: Duration) {
        let other_run = self.run_in_same_minute(history);
        let is_unsettled = matches!(history, History::NoQuorum)
            || self.runs_of_same_schedule(Some(history)).chain(other_run).any(|run| run.ended.is_none());
        if is_unsettled && waited < FIRST_READ_TIMEOUT {
            return;
        }
        if let Some(run) = other_run {
            return self.skip_recorded_run(run);
        }
        // A host still has the hold, and cron would mail the warning after each run.
        if !matches!(history, History::Read(_)) && self.contender.handle.candidate_info().job.is_some() {
            tracing::warn!(election = %self.contender.handle.candidate_info().election,
                "the history cannot be read, so this pod may repeat a completed run; `quorate history` says why");
        }
        self.state = State::Campaigning;
        self.contender.control.campaign();
    }

    fn suspend_campaign(&mut self) {
        if !matches!(self.state, State::Suspended { .. }) {
            self.contender.control.stop_campaigning(Cause::Resigned);
        }
        self.state = State::Suspended { is_history_unreadable: false };
    }

    fn poll_history_task(&mut self, now: Moment) -> Option<History> {
        let history = self.history_task.as_mut()?.now_or_never()?;
        self.history_task = None;
        self.next_history_read = now.plus(HISTORY_READ_INTERVAL);
        let history = history.ok()?;
        self.jobs
            .extend(history.tenures().iter().filter_map(|tenure| Some((tenure.term, tenure.job.clone()?))));
        Some(history)
    }

    fn resume_or_skip_run(&mut self, history: History, rivals: &[Rival], waited: Duration) {
        let same_minute = self.run_in_same_minute(&history).cloned();
        let last = match history {
            History::Read(tenures) => tenures.into_iter().max_by_key(|tenure| tenure.term),
            // The history may not be read, but the outage was no longer than a normal late start of a host.
            // So continue without it.
            History::Forbidden if waited <= self.contender.handle.candidate_info().ttl / 2 => None,
            History::Forbidden | History::NoQuorum => {
                self.state = State::Suspended { is_history_unreadable: true };
                return;
            }
        };

        // Find recent holders that the history lacks, because the outage may have kept a leader from writing
        // its entry. A term roughly equals the Unix time of its election in milliseconds, so it can be
        // compared with a time.
        let is_unrecorded = |rival: &&Rival| {
            rival.may_have_led
                && rival.holder.term >= self.hold_window_start_ms()
                && last.as_ref().is_none_or(|last| last.term < rival.holder.term)
        };
        let holder_missing_from_history =
            rivals.iter().filter(is_unrecorded).min_by_key(|rival| rival.has_expired);
        let seen = holder_missing_from_history.cloned().or(self.holder_missing_from_history.take());
        self.holder_missing_from_history =
            seen.filter(|rival| last.as_ref().is_none_or(|last| last.term < rival.holder.term));

        match (holder_missing_from_history, last.filter(|last| self.is_this_run(last)).or(same_minute)) {
            // Stay suspended until the rival's lease is renewed, released or expired.
            (Some(rival), _) if !rival.has_expired => {
                self.state = State::Suspended { is_history_unreadable: false }
            }
            (_, Some(run)) => self.skip_recorded_run(&run),
            (Some(rival), None) => self.skip_run(rival.holder.clone(), true),
            (None, None) => {
                if let Some(rival) =
                    self.holder_missing_from_history.take().filter(|rival| self.may_have_run_job(rival))
                {
                    return self.skip_run(rival.holder, true);
                }
                self.state = State::Campaigning;
                self.contender.control.campaign();
            }
        }
    }

    /// Whether a holder that has vanished may have been more than a failed attempt, which is released
    /// promptly.
    fn may_have_run_job(&self, rival: &Rival) -> bool {
        let handle = &self.contender.handle;
        let name = &*handle.candidate_info().voters.names()[rival.voter];
        let voters = handle.view().voter_statuses(clock::now().at);
        let has_lost_data =
            voters.iter().any(|voter| voter.name == name && voter.standing == Some(VoterStanding::Joining));
        has_lost_data || rival.percent_left.is_some_and(|percent| percent < 50)
    }

    fn skip_recorded_run(&mut self, run: &HistoryEntry) {
        let holder = HolderInfo { identity: Some(run.identity.clone()), ..HolderInfo::default() };
        let holder = Box::new(holder.leading(run.term));
        self.state = match run.exit_code {
            Some(_) => State::EndedElsewhere(holder),
            None => State::TakenByOther { holder, may_be_incomplete: true },
        };
    }

    fn skip_run(&mut self, holder: Leader, may_be_incomplete: bool) {
        self.state = State::TakenByOther { holder: Box::new(holder), may_be_incomplete };
    }

    /// The start of this process minus `--hold-at-least`, in Unix milliseconds.
    fn hold_window_start_ms(&self) -> u64 {
        (self.started_at.wall_us / 1000).saturating_sub(whole_ms(self.run.hold))
    }

    /// Whether `tenure` belongs to the current run of the job: it began at most `--hold-at-least` before this
    /// process started, or lasted until that start.
    fn is_this_run(&self, tenure: &HistoryEntry) -> bool {
        !self.is_retry_of(tenure)
            && (tenure.from >= WallTime::from_micros(self.hold_window_start_ms() * 1000)
                || tenure.to >= Some(WallTime::from_micros(self.started_at.wall_us)))
    }

    /// Whether this process is meant to repeat the run of `tenure`.
    fn is_retry_of(&self, tenure: &HistoryEntry) -> bool {
        is_earlier_pod_of_own_job(&self.contender.handle, Some(&tenure.identity))
            || tenure.ended.as_deref() == Some("failed")
                && matches!(self.acquire, Acquire::Once { retries_failures: true, .. })
    }

    /// Logs why this process does not run the job. `None` if other runs are not the reason.
    pub(super) fn log_obstacle(&self, has_leader: bool) -> Option<NotElectedReason> {
        let election = &self.contender.handle.candidate_info().election;
        match &self.state {
            // The caller logs a current leader in more detail.
            State::TakenByOther { may_be_incomplete: false, .. } | State::EndedElsewhere(_) if has_leader => {
                None
            }
            State::TakenByOther { holder, may_be_incomplete: false } | State::EndedElsewhere(holder) => {
                tracing::info!(%election, leader = holder.identity, term = holder.term,
                    "not elected: another candidate has started this run");
                Some(NotElectedReason::Holder)
            }
            State::TakenByOther { holder, may_be_incomplete: true } => {
                tracing::warn!(%election, leader = holder.identity, term = holder.term,
                    "not elected: another candidate has taken this run, and may not have finished it; see `quorate history`");
                Some(NotElectedReason::Other)
            }
            State::Completed(run) => {
                tracing::info!(%election, leader = run.identity, term = run.term,
                    "not elected: a Job of the same name has completed this run");
                Some(NotElectedReason::Holder)
            }
            State::Suspended { is_history_unreadable: true } => {
                tracing::warn!(%election, "not elected: another host may have run the job while the voters were \
                    unreachable, and the history cannot be read; `quorate history` says why");
                Some(NotElectedReason::NoQuorum)
            }
            State::ReadingHistoryFirst | State::Campaigning | State::Suspended { .. } => None,
        }
    }
}

/// Entries that 0.8.0 has stored name only the pod, whose name begins with that of its Job.
fn is_run_of(job: &str, tenure: &HistoryEntry) -> bool {
    match &tenure.job {
        Some(name) => name == job,
        None => tenure.identity.strip_prefix(job).is_some_and(|rest| rest.starts_with('-')),
    }
}

async fn fetch_history(Contender { handle, node, .. }: Contender) -> History {
    let info = handle.candidate_info();
    let timeout = Timing::from_ttl(info.ttl).voter_timeout;
    let note_store = NoteStore::new(node.scoped(&info.election).collect(), timeout);
    if let Some(tenures) = read_history(&note_store, &info.election).await {
        return History::Read(tenures);
    }
    let errors = unreadable_voters(&note_store).await;
    if errors.iter().any(|(_, error)| error.kind == VoterErrorKind::NoPerm) {
        History::Forbidden
    } else {
        History::NoQuorum
    }
}
