//! Steers one *candidacy*, a process's participation in one election or one set of elections: publishes its
//! status, and decides when its elections campaign or hand over.
//!
//! [`Steering`] has no task and no timer. The scheduler calls it, and runs the futures that it returns.
//! A candidacy reads the notes in three steps: [`Steering::begin_read`], [`Steering::on_quorum`] and
//! [`Steering::end_read`]. Each step consumes a value that the step before returns.

mod clusters;
pub(crate) mod local_candidate;
mod obstacle;
mod view;
mod work_steering;

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, OptionFuture, ready};
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_proto::balance::MemberId;
use quorate_redis::{Audience, Note};
use quorate_runtime::admission::Admission;
use quorate_runtime::{CandidateControl, ElectionEvent, SteeringHandle, Succession};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::clusters::OtherClusterMonitor;
use self::local_candidate::{LocalCandidate, Preference};
use self::view::RosterView;
use self::work_steering::{VoterData, WorkSteering};
use crate::balance::{MembersRead, Rebalancer};
use crate::churn::pods::PodNote;
use crate::directory::{Directory, Mode};
use crate::operator_requests::known::{KnownRequests, Topics};
use crate::pacing::{
    self, DEBOUNCE, NOTE_TTL_INTERVALS, NextRead, TICK, first_read_timeout, interval, max_propagation_time,
};
use crate::placement::change_log::ChangeLog;
use crate::placement::propagation::MIN_PROPAGATION;
use crate::placement::rule::Contenders;
use crate::placement::{DecisionInputs, EntryId, PendingActions, SteeringEntries};
use crate::revision::RevisionNote;
use crate::rollout::{PlannedSwitchover, Rollout};
use crate::roster::Roster;
use crate::roster::reading::{Announcement, NotesRead};
use crate::roster::store::RosterStore;
use crate::switchover::queue::SwitchoverQueue;

/// How long voters keep the final status of a stopping process, which reports the result of its revision's
/// trial.
const LAST_NOTE_TTL: Duration = Duration::from_secs(1);

/// A change of the elections of a candidacy.
pub(crate) enum Change {
    /// The new list of election names, including elections that have yet to join. Steering drops all others.
    Names(BTreeSet<String>),
    Join(EntryId, SteeringHandle, CandidateControl),
    Event(SteeringHandle, Box<ElectionEvent>),
    Leave(EntryId, SteeringHandle),
    /// The process is handing over all its elections, and gives up its share of the set.
    Withdraw,
}

pub(crate) struct SteeringSettings {
    /// The random ID by which other candidates know this candidacy.
    pub(crate) member: MemberId,
    /// When the process started, in Unix microseconds.
    pub(crate) started_us: u64,
    pub(crate) preference: Preference,
    pub(crate) directory: Directory,
    pub(crate) admission: Admission,
}

pub(crate) struct Steering {
    /// Access to the list of candidates at the voters. Replaced when the election names change, because the
    /// list's key depends on them.
    roster_store: RosterStore,
    /// The list of candidates for the previous election names, from which this candidate has yet to remove
    /// itself.
    previous_roster_store: Option<Box<RosterStore>>,
    switchovers: SwitchoverQueue,
    directory: Directory,
    admission: Admission,
    local: LocalCandidate,
    entries: SteeringEntries,
    /// `None` unless the elections are balanced across the members of a set.
    rebalancer: Option<Box<Rebalancer>>,
    /// `None` unless the process runs a command.
    work: Option<Box<WorkSteering>>,
    /// The switchover to request once the current read from the voters has ended.
    pending_switchover: Option<Box<PlannedSwitchover>>,
    view: RosterView,
    clusters: OtherClusterMonitor,
    pending_actions: PendingActions,
    /// When `decide` last ran, if that was for a set without pauses or switchovers. Limits such decisions
    /// under load.
    last_routine_decision: Option<Moment>,
    has_unpublished_status: bool,
    /// Cancelled when the candidacy removes its status from the voters.
    status_removed: CancellationToken,
    /// When dropped, tells the elections that nobody steers them any more.
    _ended: DropGuard,
}

/// What the scheduler has to do after a [`Change`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FollowUp {
    /// Check whether the status of the candidate has changed.
    Check,
    Decision,
    Read,
}

/// The result of [`Steering::begin_read`].
pub(crate) enum ReadStart {
    /// A job that must finish before the candidate's next status is written. Begin the read again afterwards.
    After(BoxFuture<'static, ()>),
    Announced(PendingRead),
}

/// A candidacy's part in a read that waits for a quorum. [`Steering::on_quorum`] consumes it.
pub(crate) struct PendingRead {
    /// The position of this candidacy's status update in the batched request to the voters.
    index: usize,
}

/// A read that waits for the voters beyond the quorum. [`Steering::end_read`] consumes it.
pub(crate) struct ReadAfterQuorum {
    pending: PendingRead,
    members: Option<MembersRead>,
}

impl Steering {
    pub(crate) fn new(
        settings: SteeringSettings,
        elections: usize,
        roster_store: RosterStore,
        switchovers: SwitchoverQueue,
        ended: DropGuard,
    ) -> Self {
        let SteeringSettings { member, started_us, preference, directory, admission } = settings;
        let info = directory.candidate_info();
        let weight = match directory.mode() {
            Mode::Set { weight } => weight,
            Mode::One => None,
        };

        let mut local = LocalCandidate::new(member, preference, info, roster_store.notes.timeout());
        local.candidate.pod = info.revision.as_deref().map(|revision| PodNote::new(revision, started_us));

        Self {
            local,
            rebalancer: weight.map(|weight| Box::new(Rebalancer::new(member, weight, info.ttl, elections))),
            work: directory
                .work_policy()
                .map(|policy| Box::new(WorkSteering::new(policy, directory.clone()))),
            pending_switchover: None,
            previous_roster_store: None,
            entries: SteeringEntries::default(),
            view: RosterView::default(),
            clusters: OtherClusterMonitor::default(),
            pending_actions: PendingActions::default(),
            last_routine_decision: None,
            has_unpublished_status: false,
            status_removed: CancellationToken::new(),
            roster_store,
            switchovers,
            directory,
            admission,
            _ended: ended,
        }
    }

    pub(crate) fn is_election_set(&self) -> bool {
        self.directory.is_election_set()
    }

    pub(crate) fn elections(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn voter_timeout(&self) -> Duration {
        self.roster_store.notes.timeout()
    }

    /// Whether `decide` may reach another result even without new data from the voters.
    pub(crate) fn decision_may_change(&self) -> bool {
        self.pending_actions.decision_may_change
    }

    /// How many processes share the candidacy's set; `None` unless the set is balanced.
    pub(crate) fn members(&self) -> Option<usize> {
        self.rebalancer.as_deref().map(Rebalancer::members)
    }

    /// Applies `change` in constant or logarithmic time, unless the names change.
    pub(crate) fn apply(&mut self, change: Change, requests: &KnownRequests) -> FollowUp {
        let is_balanced = self.rebalancer.is_some();
        match change {
            Change::Names(names) => {
                self.set_names(&names);
                FollowUp::Read
            }
            Change::Join(entry, handle, control) => {
                self.entries.add(entry, handle, control, is_balanced);
                FollowUp::Decision
            }
            Change::Event(handle, event) if self.entries.on_event(&handle, &event, requests) => {
                FollowUp::Read
            }
            // Decide again when an election of a balanced set has a new leader, to choose which process would
            // succeed it.
            Change::Event(_, event)
                if self.pending_actions.decision_may_change || is_balanced && event.leader.is_some() =>
            {
                FollowUp::Decision
            }
            Change::Event(..) => FollowUp::Check,
            Change::Leave(entry, _) => {
                let left = self.entries.remove(&entry);
                if let Some((work, left)) = self.work.as_mut().zip(left) {
                    work.collect_results(&left);
                }
                FollowUp::Check
            }
            Change::Withdraw => {
                self.local.withdraw();
                if is_balanced { FollowUp::Read } else { FollowUp::Check }
            }
        }
    }

    fn set_names(&mut self, names: &BTreeSet<String>) {
        let roster_store = RosterStore::for_names(&self.roster_store.notes, names);
        self.switchovers.set_roster_store(roster_store.clone());
        let former = std::mem::replace(&mut self.roster_store, roster_store);
        if self.local.candidate.heartbeat > 0 {
            self.previous_roster_store.get_or_insert_with(|| Box::new(former));
        }
        let now = clock::now().at;
        let has_preferred =
            Contenders::new(&self.local.candidate, self.view.roster.present(now)).has_preferred();
        self.entries.reserve_new_names(has_preferred, now);
        self.entries.keep_only(names);
        if let Some(rebalancer) = &mut self.rebalancer {
            rebalancer.set_elections(names.len());
        }
    }

    /// Returns whether the `new` operator requests, which another candidacy has read, concern this candidacy.
    /// If so, marks its list of candidates as outdated.
    pub(crate) fn on_requests(&mut self, new: &Topics) -> bool {
        let is_concerned = self.entries.any_matches_topics(new);
        if is_concerned {
            self.view.invalidate_roster();
        }
        is_concerned
    }

    /// Whether the Pub/Sub notifications in `notified_topics` name this candidacy's set or one of its
    /// elections.
    pub(crate) fn matches_topics(&self, notified_topics: &Topics) -> bool {
        notified_topics.concerns(self.roster_store.topic())
            || self.entries.any_matches_topics(notified_topics)
    }

    /// Whether another candidate is running for the same elections.
    pub(crate) fn has_rival(&self) -> bool {
        self.view.roster.present(clock::now().at).any(|other| other.id != self.local.candidate.id)
    }

    /// The list of candidates, if the last read has reached a quorum, and any candidate runs in a pod.
    pub(crate) fn pods(&self, now: Moment) -> Option<Roster> {
        let RosterView { roster, has_quorum, .. } = &self.view;
        let has_pods = self.local.candidate.pod.is_some() || roster.present(now).any(|one| one.pod.is_some());
        (*has_quorum && has_pods).then(|| roster.clone())
    }

    /// The narrowest Pub/Sub channel on which a notification reaches all other candidates.
    pub(crate) fn audience(&self) -> Audience {
        if self.is_election_set() { Audience::Prefix } else { Audience::Election }
    }

    /// Updates the status that this candidate shares with the others. Returns whether it has changed.
    pub(crate) fn refresh(&mut self, requests: &KnownRequests, now: Moment) -> bool {
        let declines_share_of_elections =
            self.directory.is_election_set() && self.directory.declines_share_of_elections();
        let is_failing =
            self.rebalancer.as_mut().is_some_and(|rebalancer| rebalancer.is_failing(&self.entries, now));
        let led = self.local.candidate.leads;
        let has_changed = self.local.refresh(&self.entries, declines_share_of_elections, is_failing, now);
        // Readers tell a crashed leader by a newer status of another leader.
        let has_new_role = self.local.candidate.leads != led && self.has_rival();
        let has_taken_over = has_new_role && self.leads_after_expiry(now);
        let has_stepped_down = has_new_role && led == Some(true);
        let has_new_stops = self.local.refresh_stops(&self.entries, now);
        self.pending_actions.must_notify_peers |= has_taken_over || has_new_stops;
        if has_changed {
            let me = &self.local.candidate;
            tracing::debug!(election = %self.directory.candidate_info().election, unable = me.unable,
                wants_back = me.wants_back, "steering: the status of this candidate has changed");
        }
        self.refresh_work(requests, now) || has_changed || has_taken_over || has_stepped_down || has_new_stops
    }

    fn leads_after_expiry(&self, now: Moment) -> bool {
        self.entries.iter().map(|entry| entry.handle.view()).any(|view| {
            let succession = view.term(now).and_then(|term| view.steering.succession_of(term));
            matches!(succession, Some(Succession::Expired(_)))
        })
    }

    /// Updates the published work and revision, unless a switchover is pending. Returns whether they changed.
    fn refresh_work(&mut self, requests: &KnownRequests, now: Moment) -> bool {
        let (Some(work), None) = (&mut self.work, &self.pending_switchover) else { return false };
        let RosterView { roster, has_quorum, .. } = &self.view;
        let notes = VoterData { roster, requests: requests.all(), has_quorum: *has_quorum };
        let has_changed = work.refresh(&mut self.local.candidate, &self.entries, notes, now);
        self.local.set_yields_to_proven_revision(work.rollout().yields_to_proven_revision());
        has_changed
    }

    /// Tells each election when to ask for the lease, and whether to hand over.
    pub(crate) fn decide(&mut self, requests: &KnownRequests, now: Moment, log: &mut ChangeLog) {
        let is_routine = self.is_election_set() && !self.entries.have_requests(requests, now);
        let is_recent = |last| now.observer_elapsed(last) < pacing::decision_gap(self.admission.load());
        if is_routine && self.last_routine_decision.is_some_and(is_recent) {
            self.pending_actions.decision_may_change = true;
            return;
        }
        self.last_routine_decision = is_routine.then_some(now);

        let ttl = self.directory.candidate_info().ttl;
        let assumes_all_pauses_known = self.view.assumes_all_pauses_known(now);
        let me = &self.local.candidate;
        let roster = &self.view.roster;
        if assumes_all_pauses_known && let Some(rebalancer) = &mut self.rebalancer {
            rebalancer.rebalance(&mut self.entries, roster, me.priority, now);
        }

        let has_unlisted_members =
            self.rebalancer.as_ref().is_some_and(|rebalancer| rebalancer.has_unlisted_members(roster, now));

        let rollout = self.work.as_ref().map(|work| work.rollout());
        let inputs = DecisionInputs {
            now,
            me,
            requests,
            roster,
            is_election_set: self.directory.is_election_set(),
            is_roster_current: self.view.is_roster_current(),
            awaits_roster: self.view.awaits_roster(),
            assumes_all_pauses_known,
            // Delay campaigns until the pauses have been read once. The delay starts only when voters
            // respond, so it leaves time for that read.
            min_defer: if self.view.has_read() {
                Duration::ZERO
            } else {
                first_read_timeout(self.voter_timeout())
            },
            has_unlisted_members,
            max_propagation: max_propagation_time(ttl, self.voter_timeout()),
            yields_to_proven_revision: rollout.is_some_and(Rollout::yields_to_proven_revision),
            keeps_trial_leadership: rollout.is_some_and(|rollout| rollout.keeps_trial_leadership(now)),
        };

        let pending_actions = self.entries.decide(&inputs, log);
        self.pending_actions = PendingActions {
            must_notify_peers: self.pending_actions.must_notify_peers || pending_actions.must_notify_peers,
            ..pending_actions
        };
    }

    pub(crate) fn next_read(&mut self, now: Moment) -> NextRead {
        let regular = self.interval();
        let waiting = |after| NextRead::Waiting { after, regular };
        let RosterView { roster, has_quorum, .. } = &self.view;
        let awaits_work =
            self.work.as_mut().is_some_and(|work| work.awaits_leader(&self.entries, roster, regular, now));
        match (*has_quorum, self.pending_actions) {
            (_, PendingActions { must_notify_peers: true, .. }) => NextRead::Update(Duration::ZERO),
            (true, _) if self.has_unpublished_status => NextRead::Update(DEBOUNCE),
            (_, PendingActions { awaits_propagation: true, .. }) => waiting(
                MIN_PROPAGATION
                    .max(self.rebalancer.as_deref().map_or(MIN_PROPAGATION, Rebalancer::min_interval)),
            ),
            (false, _) => waiting(self.voter_timeout()),
            (true, PendingActions { awaits_successor_status: true, .. }) => waiting(TICK.min(regular)),
            (true, _) if awaits_work => waiting(
                TICK.max(self.rebalancer.as_deref().map_or(TICK, Rebalancer::min_interval)).min(regular),
            ),
            (true, _) => NextRead::Regular(regular),
        }
    }

    /// The usual interval between two reads of the candidates and operator requests.
    fn interval(&self) -> Duration {
        let longest = interval(self.directory.candidate_info().ttl);
        self.rebalancer
            .as_ref()
            .map_or(longest, |rebalancer| rebalancer.interval().min(longest.max(rebalancer.min_interval())))
    }

    fn note_ttl(&self) -> Duration {
        self.interval().max(interval(self.directory.candidate_info().ttl)) * NOTE_TTL_INTERVALS
    }

    /// Refreshes the candidate's status. Returns a job that must finish before the status is written to the
    /// voters, if there is one.
    fn prepare_read(&mut self, requests: &KnownRequests, now: Moment) -> Option<BoxFuture<'static, ()>> {
        self.clusters.refresh(&mut self.local.candidate, &self.directory, &self.entries, now);
        self.refresh(requests, now);
        if let Some(previous_roster_store) = self.previous_roster_store.take() {
            let mut unlisting = previous_roster_store.announce(Some(self.local.candidate.tombstone()), None);
            let leaving = self.leave_members(*previous_roster_store);
            let removing = async move {
                tokio::join!(unlisting.all(), leaving);
            };
            return Some(removing.boxed());
        }
        // Save the trial counts first: a revision's trial must be counted, stored and published before it is
        // requested.
        Some(self.work.as_mut()?.save()?.boxed())
    }

    /// Adds the candidate's next status update to `batch`, with a Pub/Sub notification if the other
    /// candidates must read it at once.
    pub(crate) fn begin_read(
        &mut self,
        requests: &KnownRequests,
        now: Moment,
        batch: &mut Vec<Announcement>,
    ) -> ReadStart {
        if let Some(job) = self.prepare_read(requests, now) {
            return ReadStart::After(job);
        }

        if let Some(work) = &mut self.work {
            self.pending_actions.must_notify_peers |= work.take_update();
            self.pending_switchover = work.take_switchover().map(Box::new);
        }

        self.has_unpublished_status = false;
        self.view.begin_read(now, first_read_timeout(self.voter_timeout()));
        self.local.candidate.is_overloaded =
            self.is_election_set() && self.admission.load().renewal_delay.is_some();
        if self.work.is_some() {
            self.local.refresh_standby_exit_code(&self.entries, now);
            if self.is_election_set() {
                self.local.refresh_backoffs(&self.entries, now);
            }
        }

        let note = self.local.note(self.note_ttl());
        let notified = std::mem::take(&mut self.pending_actions.must_notify_peers).then(|| self.audience());
        let switchover = requests.all().per_election_note(self.roster_store.topic(), now);

        let index = batch.len();
        if let Some(announcement) = self.roster_store.announcement(Some(note), notified) {
            batch.push(Announcement {
                switchover,
                withdrawn: Some(self.status_removed.clone()),
                ..announcement
            });
        }
        ReadStart::Announced(PendingRead { index })
    }

    /// Decides from the responses of a quorum, so that silent voters cause no delay. For a set, the returned
    /// future renews this process's membership.
    pub(crate) fn on_quorum(
        &mut self,
        pending: PendingRead,
        read: &NotesRead,
        requests: &KnownRequests,
        log: &mut ChangeLog,
    ) -> BoxFuture<'static, ReadAfterQuorum> {
        let now = clock::now().at;
        self.view.learn(now, read, pending.index, &self.local.candidate.id, &self.directory);
        self.has_unpublished_status = self.refresh_work(requests, now);
        self.decide(requests, now, log);
        if !self.is_election_set() || self.previous_roster_store.is_some() {
            return ready(ReadAfterQuorum { pending, members: None }).boxed();
        }
        let roster_store = self.roster_store.clone();
        let lasts = self.note_ttl();
        let renew = |rebalancer: &Rebalancer| {
            rebalancer.renew(roster_store.clone(), self.local.wants_share_of_elections())
        };
        let sharing = OptionFuture::from(self.rebalancer.as_deref().map(renew));
        let members = async move { tokio::join!(sharing, roster_store.register_set(lasts)).0 };
        members.map(|members| ReadAfterQuorum { pending, members }).boxed()
    }

    /// Decides from the responses of all voters. Returns the operator requests to write.
    pub(crate) fn end_read(
        &mut self,
        ReadAfterQuorum { pending: PendingRead { index }, members }: ReadAfterQuorum,
        read: &NotesRead,
        requests: &KnownRequests,
        log: &mut ChangeLog,
    ) -> Vec<Note> {
        let now = clock::now();
        let election = &self.directory.candidate_info().election;

        // If the names have changed meanwhile, `members` belongs to the previous set.
        if let (Some(rebalancer), Some(members), None) =
            (&mut self.rebalancer, members, &self.previous_roster_store)
        {
            rebalancer.learn(election, members);
        }

        self.view.learn(now.at, read, index, &self.local.candidate.id, &self.directory);
        self.view.end_read();
        self.clusters.report(election, &self.local.candidate, &self.view.roster, &self.entries, now.at);

        self.view.log_refusal(read, index, election, log);

        self.decide(requests, now.at, log);
        let mut notes = Vec::new();
        if !self.view.awaits_roster() {
            let finished = self.entries.finished_switchovers(requests, read.has_quorum);
            notes.extend(finished.iter().map(|election| requests.all().switchover_tombstone(now, election)));
        }

        if let Some((work, planned)) = self.work.as_ref().zip(self.pending_switchover.take()) {
            notes.extend(work.request(*planned, requests.all(), self.audience()));
        }
        notes
    }

    /// Prepares the candidacy's end. Returns a job that saves the results of rollout trials, if they have
    /// changed.
    pub(crate) fn prepare_end(&mut self, requests: &KnownRequests) -> Option<BoxFuture<'static, ()>> {
        self.pending_switchover = None;
        // Refresh first: if the work has just failed, its revision may no longer count as proven.
        self.refresh_work(requests, clock::now().at);
        Some(self.work.as_mut()?.save()?.boxed())
    }

    /// The write that removes the candidate's status from the voters, or replaces it with the result of its
    /// revision's trial.
    pub(crate) fn departure_announcement(&mut self) -> Option<Announcement> {
        self.status_removed.cancel();
        // Keep a trial's result readable for a moment, because the other candidates may not have read it yet.
        let has_update = self.work.as_deref_mut().is_some_and(WorkSteering::take_update)
            || self.local.candidate.revision.as_ref().is_some_and(RevisionNote::has_own_report);
        let note =
            if has_update { self.local.last_note(LAST_NOTE_TTL) } else { self.local.candidate.tombstone() };
        self.roster_store.announcement(Some(note), has_update.then(|| self.audience()))
    }

    /// Returns a job that removes this process from the members of its set.
    pub(crate) fn leave_set(&self) -> impl Future<Output = Option<MembersRead>> + use<> {
        self.leave_members(self.roster_store.clone())
    }

    fn leave_members(&self, roster_store: RosterStore) -> impl Future<Output = Option<MembersRead>> + use<> {
        OptionFuture::from(
            self.rebalancer.as_ref().map(|rebalancer| rebalancer.renew(roster_store, false).boxed()),
        )
    }
}
