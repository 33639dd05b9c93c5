//! Connects the rule of rollouts with a candidacy: gathers the rule's inputs, saves the results of trials in
//! files, and logs changes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::{FutureExt, join_all};
use quorate_host::{clock, files};
use quorate_proto::Moment;
use quorate_redis::{Audience, Note};
use quorate_runtime::{WorkResults, WorkState};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::directory::Directory;
use crate::operator_requests::{OperatorRequests, Switchover, SwitchoverCause};
use crate::placement::{SteeringEntries, SteeringEntry};
use crate::revision::ledger::Ledger;
use crate::revision::reports::TrialReports;
use crate::revision::{RevisionStanding, RevisionStatus};
use crate::rollout::{OtherElection, PlannedSwitchover, Rollout, RolloutInputs, WorkPolicy};
use crate::roster::work::{OwnWork, WorkNote};
use crate::roster::{CandidateStatus, Roster};
use crate::switchover::REQUEST_TTL;

/// The timeout for writing a state file, so that a hanging file system does not block pauses and switchovers.
const SAVE_TIMEOUT: Duration = Duration::from_secs(1);
/// The file in `--state-dir` that stores which revisions are proven, and how many trials each has had.
const LEDGER_FILE: &str = "revisions.json";
const REPORTS_FILE: &str = "trials.json";

/// Publishes the work's state and drives rollouts, for a candidacy that runs a command.
pub(crate) struct WorkSteering {
    rollout: Rollout,
    directory: Directory,
    ledger: StateFile<Ledger>,
    reports: StateFile<TrialReports>,
    /// A switchover that is requested once this candidate's next status has been written to the voters.
    pending: Option<PlannedSwitchover>,
    /// This candidate has changed a revision's trial counts or trial report, and must notify the other
    /// candidates.
    has_update: bool,
    results: WorkResults,
    /// The last result of [`Self::awaits_leader`].
    awaits_leader: bool,
}

/// A value that outlives this process, if there is a `--state-dir`.
struct StateFile<T> {
    path: Option<PathBuf>,
    /// The value as it was last written.
    saved: T,
}

/// What a candidacy has read from the voters.
#[derive(Clone, Copy)]
pub(crate) struct VoterData<'a> {
    pub(crate) roster: &'a Roster,
    pub(crate) requests: &'a OperatorRequests,
    /// Whether a quorum of voters responded to the last read.
    pub(crate) has_quorum: bool,
}

impl WorkSteering {
    pub(crate) fn new(policy: &WorkPolicy, directory: Directory) -> Self {
        let state_dir = policy.revision.as_ref().and_then(|revision| revision.state_dir.as_deref());
        let ledger = StateFile::<Ledger>::load(state_dir, LEDGER_FILE);
        let reports = StateFile::<TrialReports>::load(state_dir, REPORTS_FILE);
        let info = directory.candidate_info();
        let rollout =
            Rollout::new(policy.clone(), info, ledger.saved.clone(), reports.saved.clone(), clock::now().at);
        directory.set_revision(rollout.note().map(|note| note.status(&info.identity)));
        Self {
            rollout,
            directory,
            ledger,
            reports,
            pending: None,
            has_update: false,
            results: WorkResults::default(),
            awaits_leader: false,
        }
    }

    pub(crate) fn rollout(&self) -> &Rollout {
        &self.rollout
    }

    /// Advances the rollout, and updates what `me` publishes. Returns whether that status has to be written
    /// to the voters.
    pub(crate) fn refresh(
        &mut self,
        me: &mut CandidateStatus,
        entries: &SteeringEntries,
        notes: VoterData<'_>,
        now: Moment,
    ) -> bool {
        let requested = notes.requests.switchover_elections(now);
        let has_switchover = |entry: &SteeringEntry| requested.contains(election(entry));
        let own_work: Vec<_> =
            entries.iter().filter_map(|entry| own_work(entry, has_switchover(entry), now)).collect();
        let before = me.revision_status();

        if notes.has_quorum && self.pending.is_none() {
            let others =
                entries.iter().filter(|entry| self.rollout.watches_leaders() && !entry.handle.holds(now));
            let other_elections: Vec<_> =
                others.map(|entry| other_election(entry, has_switchover(entry), now)).collect();

            entries.iter().for_each(|entry| self.collect_results(entry));
            let results = std::mem::take(&mut self.results);
            let requested_term = requested
                .iter()
                .filter_map(|election| notes.requests.switchover(election, now))
                .filter(|request| request.to == me.id && request.cause.is_none())
                .map(|request| request.term)
                .max();

            let no_trial_reason = self.rollout.no_trial_reason();
            self.pending = self.rollout.step(&RolloutInputs {
                now,
                me,
                others: &notes.roster.others(&me.id, now),
                own_work: &own_work,
                other_elections: &other_elections,
                results,
                requested_term,
            });
            if let Some(reason) =
                self.rollout.no_trial_reason().filter(|reason| Some(*reason) != no_trial_reason)
            {
                tracing::debug!(election = %self.directory.candidate_info().election, "steering: no trial: {reason}");
            }

            let has_cause = !own_work.is_empty() || results.has_failed || results.has_completed;
            let is_changed = self.ledger.differs_from(self.rollout.ledger());
            // In a set every leader merges a new trial report, but only the leader on trial notifies the
            // other candidates.
            let has_verdict = self.rollout.is_unproven() && self.reports.differs_from(self.rollout.reports());
            self.has_update |= has_cause && is_changed || has_verdict && (has_cause || results.has_run);
        }

        let work = Some(WorkNote::new(&own_work));
        let revision = self.rollout.note();
        let status = revision.as_ref().map(|note| note.status(&me.identity));
        if status != before
            && let Some(status) = &status
        {
            self.log_standing(status, before.as_ref());
            self.directory.set_revision(Some(status.clone()));
        }

        let has_changed = me.work != work || me.revision != revision || self.pending.is_some();
        me.work = work;
        me.revision = revision;
        has_changed
    }

    /// Whether another candidate has led one of the elections for less than `interval`, and its work is
    /// starting. Standbys then read more often, to report promptly when the work is ready.
    pub(crate) fn awaits_leader(
        &mut self,
        entries: &SteeringEntries,
        roster: &Roster,
        interval: Duration,
        now: Moment,
    ) -> bool {
        let awaits = entries.iter().any(|entry| {
            let view = entry.handle.view();
            let is_new = !view.holds(now) && view.other_leader_observed_for(now) < interval;
            let leader = is_new.then(|| view.leader(now)).flatten();
            leader.and_then(|leader| roster.work_state(election(entry), &leader, now))
                == Some(WorkState::Starting)
        });
        if std::mem::replace(&mut self.awaits_leader, awaits) != awaits {
            tracing::debug!(election = %self.directory.candidate_info().election, awaits,
                "steering: a standby reads the notes more often while the work of a new leader starts");
        }
        awaits
    }

    /// Records for the next step how the work of an election has ended.
    pub(crate) fn collect_results(&mut self, entry: &SteeringEntry) {
        self.results.merge(entry.handle.take_work_results());
    }

    /// Whether the other candidates have to be notified of this candidate's next status update.
    pub(crate) fn take_update(&mut self) -> bool {
        std::mem::take(&mut self.has_update)
    }

    /// The switchover to request after this candidate's next status update.
    pub(crate) fn take_switchover(&mut self) -> Option<PlannedSwitchover> {
        self.pending.take()
    }

    /// Returns a job that writes the revisions' trial counts and trial reports to their files, if they have
    /// changed.
    pub(crate) fn save(&mut self) -> Option<impl Future<Output = ()> + use<>> {
        let changed =
            [self.ledger.update(self.rollout.ledger()), self.reports.update(self.rollout.reports())];
        let writes: Vec<_> = changed.into_iter().flatten().map(|(path, text)| store(path, text)).collect();
        (!writes.is_empty()).then(|| join_all(writes).map(drop))
    }

    /// The entry to write to the voters to request this switchover. `None` if the election already has a
    /// switchover, or the voters have no room.
    pub(crate) fn request(
        &self,
        planned: PlannedSwitchover,
        requests: &OperatorRequests,
        audience: Audience,
    ) -> Option<Note> {
        let PlannedSwitchover { election, term, to, cause } = planned;
        let now = clock::now();
        let has_room = audience == Audience::Election || requests.has_room_for_switchover(now.at);
        // Do not displace existing requests, which may come from an operator.
        if !has_room || requests.switchover(&election, now.at).is_some() {
            tracing::debug!(%election, term, ?cause, "not requesting a switchover: other requests go first");
            return None;
        }

        match cause {
            SwitchoverCause::Trial => {
                let timeout_s = self.rollout.trial_timeout().as_secs();
                tracing::info!(%election, term, timeout_s, "asking the leader to hand over, for a trial of this revision");
            }
            SwitchoverCause::Unready if self.rollout.is_unproven() => {
                tracing::warn!(%election, term, to = to.identity,
                "the work has not become ready within --trial-timeout, or its revision has failed: handing back to a proven candidate");
            }
            SwitchoverCause::Unready => tracing::warn!(%election, term, to = to.identity,
                "the work has not been ready for --unready-timeout: handing over to a standby"),
        }

        let by = self.directory.candidate_info().identity.clone();
        let switchover = Switchover { to: to.id, identity: to.identity, term, by, cause: Some(cause) };
        Some(match audience {
            Audience::Election => {
                requests.per_election_switchover_note(now, &election, &switchover, REQUEST_TTL)
            }
            Audience::Prefix => requests.switchover_note(now, &election, &switchover, REQUEST_TTL),
        })
    }

    fn log_standing(&self, status: &RevisionStatus, before: Option<&RevisionStatus>) {
        let info = self.directory.candidate_info();
        if before.is_none_or(|before| before.standing == status.standing) {
            return;
        }
        let election = &info.election;
        let standing = status.standing.word();
        let reason = status.message();
        if status.standing == RevisionStanding::Failed {
            tracing::warn!(%election, standing, reason, "this revision has failed, so its pods are not Ready");
        } else {
            tracing::info!(%election, standing, reason, "the standing of this revision has changed");
        }
    }
}

impl<T: Clone + Default + PartialEq + Serialize + DeserializeOwned> StateFile<T> {
    fn load(state_dir: Option<&Path>, name: &str) -> Self {
        let path = state_dir.map(|directory| directory.join(name));
        Self { saved: path.as_deref().map_or_default(load), path }
    }

    fn differs_from(&self, value: Option<&T>) -> bool {
        value.is_some_and(|value| *value != self.saved)
    }

    /// Marks `value` as saved. Returns the file and its new text, if it has to be written.
    fn update(&mut self, value: Option<&T>) -> Option<(PathBuf, Vec<u8>)> {
        self.saved = value.filter(|value| **value != self.saved)?.clone();
        Some((self.path.clone()?, serde_json::to_vec(&self.saved).unwrap_or_default()))
    }
}

/// Writes a state file. A failure is only logged: the other candidates know the results of the trials, too.
async fn store(path: PathBuf, text: Vec<u8>) {
    let file = path.display().to_string();
    let error = match tokio::time::timeout(SAVE_TIMEOUT, files::store(path, text)).await {
        Ok(Ok(())) => return,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the write has not ended".to_owned(),
    };
    tracing::warn!(
        file,
        error,
        "cannot store which revisions are proven: give --state-dir a writable directory"
    );
}

fn load<T: Default + DeserializeOwned>(path: &Path) -> T {
    let read = files::read(path).and_then(|text| Ok(serde_json::from_slice(&text)?));
    read.unwrap_or_else(|error| {
        if error.kind() != std::io::ErrorKind::NotFound {
            tracing::warn!(file = %path.display(), %error,
                "cannot read which revisions are proven: learning it from the other candidates");
        }
        T::default()
    })
}

fn election(entry: &SteeringEntry) -> &str {
    &entry.handle.candidate_info().election
}

fn own_work(entry: &SteeringEntry, has_switchover: bool, now: Moment) -> Option<OwnWork<'_>> {
    let view = entry.handle.view();
    let claim = view.valid_claim(now)?;
    let (state, state_for) = view.work_state_and_duration(now).unzip();
    Some(OwnWork {
        election: election(entry),
        term: claim.term,
        led_for: now.observer_elapsed(claim.since),
        state,
        state_for: state_for.unwrap_or_default(),
        ready_after: view.work.ready_at(claim.term).map(|at| at.observer_elapsed(claim.since)),
        has_passed_liveness: view.work.has_passed_liveness(claim.term),
        is_switchover_target: entry.is_switchover_target(now),
        has_switchover,
    })
}

fn other_election(entry: &SteeringEntry, has_switchover: bool, now: Moment) -> OtherElection<'_> {
    let view = entry.handle.view();
    OtherElection {
        election: election(entry),
        leader: view.leader(now),
        led_for: view.other_leader_observed_for(now),
        is_leader_late: view.is_other_leader_late(),
        is_paused_or_inert: view.steering.is_paused() || view.inert_reason().is_some(),
        has_switchover,
    }
}
