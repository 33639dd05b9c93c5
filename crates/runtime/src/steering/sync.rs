//! The loop of a candidacy's task: writes its notes, reads those of others and the operator requests, and applies them.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::{Note, Notification};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::local_candidate::LocalCandidate;
use super::note_store::{NoteStore, NotesRead};
use super::notice::NOTICE;
use super::operator_requests::OperatorRequests;
use super::placing::{Knowledge, Outlook, Seats};
use super::rebalancer::Rebalancer;
use super::recording::Recorded;
use super::rollout::Rollout;
use super::roster::Roster;
use super::work_steering::{Notes, WorkSteering};
use super::{Change, LAST_NOTES, MISSED, SteeringSettings, all_have_read_after, first_read_limit, interval};
use crate::WorkState;
use crate::directory::{Directory, Mode};
use crate::events::ElectionEvent;
use crate::handle::ElectionHandle;

/// An operator request is written to all voters at once. A notified candidate waits this long for the other voters.
/// Events and new elections come in bursts, too.
const SETTLING: Duration = Duration::from_millis(10);
/// For each of so many elections the task settles once more, because each decision looks at all of them.
const SEATS_PER_SETTLING: usize = 1000;
/// Interval of checks that need no voter: whether this candidate is able to lead, and what has expired.
const TICK: Duration = Duration::from_millis(500);

/// How long a note lasts by which a process that ends passes on what it knows of its revision.
const LAST_NOTE_LASTS: Duration = Duration::from_secs(1);

type Events = mpsc::UnboundedReceiver<(ElectionHandle, ElectionEvent)>;

#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(super) struct Steering {
    /// Replaced when the names change, because the list of candidates belongs to the names.
    note_store: watch::Sender<NoteStore>,
    /// The former one, from which this candidate has yet to remove its notes.
    left_store: Option<NoteStore>,
    directory: Directory,
    is_announced: bool,
    local: LocalCandidate,
    seats: Seats,
    /// `None` unless the elections are spread.
    rebalancer: Option<Rebalancer>,
    /// `None` without a command.
    work: Option<Box<WorkSteering>>,
    requests: OperatorRequests,
    roster: Roster,
    outlook: Outlook,
    /// Until then the operator requests are not known, unless a quorum of voters has responded.
    uninformed_until: Option<Moment>,
    recorder: mpsc::UnboundedSender<Recorded>,
    is_refused: bool,
    /// A quorum of voters responded to the last read.
    has_quorum: bool,
    /// The status of this candidate has changed since its last note.
    is_note_outdated: bool,
}

/// What the task does next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Wait,
    Decide,
    Read,
    End,
}

impl Steering {
    pub(super) fn new(
        note_store: watch::Sender<NoteStore>,
        settings: SteeringSettings,
        recorder: mpsc::UnboundedSender<Recorded>,
    ) -> Self {
        let SteeringSettings { member, preference, is_announced, directory } = settings;
        let (info, store) = (directory.candidate_info(), note_store.borrow().clone());
        Self {
            local: LocalCandidate::new(member, preference, info, store.timeout()),
            rebalancer: match directory.mode() {
                Mode::Set { weight } => weight.map(|weight| Rebalancer::new(member, weight, info.ttl)),
                Mode::One => None,
            },
            uninformed_until: Some(clock::now().at.plus(first_read_limit(&store))),
            work: directory
                .work_policy()
                .map(|policy| Box::new(WorkSteering::new(policy, directory.clone()))),
            has_quorum: false,
            is_note_outdated: false,
            left_store: None,
            seats: Seats::default(),
            requests: OperatorRequests::default(),
            roster: Roster::default(),
            outlook: Outlook::default(),
            is_refused: false,
            note_store,
            directory,
            is_announced,
            recorder,
        }
    }

    /// Runs until the sender of `changes` is dropped, which also cancels `closing`.
    pub(super) async fn run(
        mut self,
        mut changes: mpsc::UnboundedReceiver<Change>,
        mut events: Events,
        closing: &CancellationToken,
    ) {
        let (listener, mut calls) = mpsc::channel(1);
        self.store().listen(&listener);
        // A program joins its first election in the same step in which it starts this task.
        let mut next = changes.recv().await.map_or(Next::End, |change| self.apply(change));
        next = next.max(self.take_queued(&mut changes, &mut events));
        while next != Next::End {
            self.reconsider();
            // A silent voter must not delay the end of the process.
            let Some(is_informed) = closing.run_until_cancelled(self.read()).await else { break };
            next = self.wait(is_informed, &mut calls, &mut changes, &mut events).await;
        }
        self.take_queued(&mut changes, &mut events);
        let note_store = self.store();
        note_store.stop_listening(&listener);
        // The recorder writes its last notes at the same time.
        self.recorder = mpsc::unbounded_channel().0;
        // Work that has just failed may have withdrawn a proof.
        self.reconsider_work();
        let has_news = self.save_work().await;
        let last_note = has_news.then(|| self.local.last_note(LAST_NOTE_LASTS));
        // If that takes too long, the notes expire.
        let _ = timeout(LAST_NOTES, self.remove_notes(&note_store, last_note)).await;
    }

    fn store(&self) -> NoteStore {
        self.note_store.borrow().clone()
    }

    /// The usual interval between two reads.
    fn interval(&self) -> Duration {
        let longest = interval(self.directory.candidate_info().ttl);
        self.rebalancer.as_ref().map_or(longest, |rebalancer| {
            rebalancer.interval().min(longest.max(rebalancer.shortest_interval()))
        })
    }

    /// Returns when the notes have to be read again, or the task has to end.
    async fn wait(
        &mut self,
        is_informed: bool,
        calls: &mut mpsc::Receiver<Box<Notification>>,
        changes: &mut mpsc::UnboundedReceiver<Change>,
        events: &mut Events,
    ) -> Next {
        let read = clock::now().at;
        loop {
            let interval = match (is_informed, self.outlook) {
                (_, Outlook { calls: true, .. }) => Duration::ZERO,
                (true, _) if self.is_note_outdated => SETTLING,
                (_, Outlook { gives_notice: true, .. }) => {
                    NOTICE.max(self.rebalancer.as_ref().map_or(NOTICE, Rebalancer::shortest_interval))
                }
                (false, _) => self.note_store.borrow().timeout(),
                (true, Outlook { awaits_others: true, .. }) => TICK.min(self.interval()),
                (true, _) if self.awaits_work() => TICK.min(self.interval()),
                (true, _) => self.interval(),
            };
            let left = interval.saturating_sub(clock::now().at.observer_elapsed(read));
            if left.is_zero() {
                return Next::Read;
            }
            // The senders of `calls` and `events` outlive this loop.
            let mut next = tokio::select! {
                biased;
                change = changes.recv() => change.map_or(Next::End, |change| self.apply(change)),
                Some(_) = calls.recv() => Next::Read,
                Some(event) = events.recv() => self.on_event(event),
                () = sleep(TICK.min(left)) => Next::Wait,
            };
            if matches!(next, Next::Decide | Next::Read) {
                let times = u32::try_from(self.seats.len() / SEATS_PER_SETTLING).unwrap_or(u32::MAX);
                sleep(SETTLING.saturating_mul(times.saturating_add(1))).await;
            }
            next = next.max(self.take_queued(changes, events));
            if next >= Next::Read {
                return next;
            }
            if self.reconsider() {
                return Next::Read;
            }
            if next == Next::Decide || self.outlook.may_change {
                self.decide();
            }
        }
    }

    fn take_queued(&mut self, changes: &mut mpsc::UnboundedReceiver<Change>, events: &mut Events) -> Next {
        let mut next = Next::Wait;
        while let Ok(change) = changes.try_recv() {
            next = next.max(self.apply(change));
        }
        while let Ok(event) = events.try_recv() {
            next = next.max(self.on_event(event));
        }
        if changes.is_closed() { Next::End } else { next }
    }

    fn apply(&mut self, change: Change) -> Next {
        match change {
            Change::Names(names) => {
                self.set_names(&names);
                Next::Read
            }
            Change::Join(seat, handle, control) => {
                self.record(Recorded::Joined { handle: handle.clone(), is_alone: self.is_alone() });
                self.seats.add(seat, handle, control, self.rebalancer.is_some());
                Next::Decide
            }
            Change::Leave(seat) => {
                let left = self.seats.remove(&seat);
                if let Some((work, left)) = self.work.as_mut().zip(left) {
                    work.collect_results(&left);
                }
                self.record(Recorded::Left(seat.election));
                Next::Wait
            }
            Change::Withdraw => {
                self.local.withdraw();
                if self.rebalancer.is_some() { Next::Read } else { Next::Wait }
            }
        }
    }

    /// Whether this is the candidacy of a single election.
    fn is_alone(&self) -> bool {
        self.is_announced && !self.directory.is_set()
    }

    fn set_names(&mut self, names: &BTreeSet<String>) {
        let note_store = self.store().of_names(names);
        let former = self.note_store.send_replace(note_store);
        if self.local.candidate.heartbeat > 0 {
            self.left_store.get_or_insert(former);
        }
        self.seats.keep_only(names);
        if let Some(rebalancer) = &mut self.rebalancer {
            rebalancer.set_elections(names.len());
        }
    }

    fn on_event(&mut self, (handle, event): (ElectionHandle, ElectionEvent)) -> Next {
        let must_read = self.seats.on_event(&handle, &event, &self.requests);
        // Each new leader of a set needs a successor.
        let has_new_leader = self.rebalancer.is_some() && event.leader.is_some();
        self.record(Recorded::Event(handle, Box::new(event)));
        match (must_read, self.outlook.may_change || has_new_leader) {
            (true, _) => Next::Read,
            (false, true) => Next::Decide,
            (false, false) => Next::Wait,
        }
    }

    fn record(&self, recorded: Recorded) {
        // The recorder is a part of this task, and ends after it.
        let _ = self.recorder.send(recorded);
    }

    /// Updates the status that this candidate shares with the others. Returns whether it has changed.
    fn reconsider(&mut self) -> bool {
        let now = clock::now().at;
        let is_away = self.directory.is_set() && self.directory.is_away(now);
        let is_failing =
            self.rebalancer.as_mut().is_some_and(|rebalancer| rebalancer.is_failing(&self.seats, now));
        let is_news = self.local.reconsider(&self.seats, is_away, is_failing, now);
        (self.reconsider_work() || is_news) && self.is_announced
    }

    /// The same for its work and its revision.
    fn reconsider_work(&mut self) -> bool {
        let Some(work) = &mut self.work else { return false };
        let notes = Notes { roster: &self.roster, requests: &self.requests, is_informed: self.has_quorum };
        let is_news = work.reconsider(&mut self.local.candidate, &self.seats, notes, clock::now().at);
        self.local.hold_back(work.rollout().holds_back());
        is_news
    }

    /// Stores what is known about revisions. Returns whether the others have to be told.
    async fn save_work(&mut self) -> bool {
        let Some(work) = &mut self.work else { return false };
        work.save().await;
        work.take_news()
    }

    /// Whether the work of a new leader of a single election is about to be ready, which its standbys show.
    fn awaits_work(&self) -> bool {
        let Some(seat) = self.seats.iter().next().filter(|_| self.work.is_some() && self.is_alone()) else {
            return false;
        };
        let now = clock::now().at;
        let election = &seat.handle.candidate_info().election;
        let leader = seat.handle.leader(now).filter(|_| !seat.handle.holds(now));
        seat.handle.other_has_led_for(now) < self.interval()
            && leader.and_then(|leader| self.roster.work_state(election, &leader, now))
                == Some(WorkState::Starting)
    }

    /// Writes the notes of this candidate, reads those of others and the operator requests, and applies them. Returns
    /// whether a quorum of voters has responded.
    async fn read(&mut self) -> bool {
        if let Some(left_store) = self.left_store.take() {
            self.remove_notes(&left_store, None).await;
        }
        let note_store = self.store();
        let lasts = self.interval().max(interval(self.directory.candidate_info().ttl)) * MISSED;
        // A trial is counted, stored and published before it is requested.
        self.outlook.calls |= self.save_work().await;
        let wanted_move = self.work.as_mut().and_then(|work| work.take_move());
        self.is_note_outdated = false;
        let own: Vec<Note> = self.is_announced.then(|| self.local.note(lasts)).into_iter().collect();
        let mut reading = note_store.read_all(&own, std::mem::take(&mut self.outlook.calls));
        // Silent voters must not delay what a quorum shows.
        let is_informed = self.take_in(reading.quorum().await);
        if wanted_move.is_none() {
            self.is_note_outdated = self.reconsider_work();
        }
        self.decide();
        let wants_share = self.local.wants_share();
        let sharing = async {
            if let Some(rebalancer) = &mut self.rebalancer {
                rebalancer.renew(&note_store, wants_share).await;
            }
        };
        let (read, (), ()) = tokio::join!(reading.all(), sharing, note_store.list_set(lasts));
        if let Some(rebalancer) = &self.rebalancer {
            self.record(Recorded::Members(rebalancer.members()));
        }
        // A request may have been written after the first voters responded.
        self.take_in(read);
        self.log_refusals(read);
        if let Some((work, wanted)) = self.work.as_ref().zip(wanted_move) {
            work.request(wanted, &note_store, &mut self.requests).await;
        }
        self.decide();
        note_store.spread(&self.requests, &read.requests).await;
        for election in self.seats.finished_switchovers(&self.requests, is_informed) {
            let now = clock::now();
            let note = self.requests.to_end_switchover(now, &election);
            self.requests.learn(now.at, slice::from_ref(&note));
            // Voters that do not take it now get it at the next read.
            note_store.publish(&note).await;
        }
        is_informed
    }

    /// Stores the notes. Returns whether a quorum of voters has responded, if only to refuse.
    fn take_in(&mut self, read: &NotesRead) -> bool {
        let now = clock::now().at;
        for (_, notes) in &read.requests {
            self.requests.learn(now, notes);
        }
        self.roster.learn(now, &read.candidates);
        self.directory.set_roster(self.roster.clone());
        let is_informed = read.is_informed;
        self.has_quorum = is_informed;
        self.uninformed_until.take_if(|until| is_informed || until.is_at_or_before(now));
        is_informed
    }

    fn decide(&mut self) {
        let (now, ttl) = (clock::now().at, self.directory.candidate_info().ttl);
        let is_informed = self.uninformed_until.is_none_or(|until| until.is_at_or_before(now));
        let me = &self.local.candidate;
        if let Some(rebalancer) = self.rebalancer.as_mut().filter(|_| is_informed) {
            rebalancer.give_orders(&mut self.seats, &self.roster, me.priority, now);
        }
        // Who is in no list of candidates may run 8712a15, whose sets and libraries share reads for half an interval.
        let has_unlisted = !self.is_announced
            || self.rebalancer.as_ref().is_some_and(|rebalancer| rebalancer.has_unlisted(&self.roster, now));
        let slower = if has_unlisted { interval(ttl) / 2 } else { Duration::ZERO };
        let longest_notice = all_have_read_after(ttl, &self.note_store.borrow()) + slower;
        let (requests, roster) = (&self.requests, &self.roster);
        let rollout = self.work.as_ref().map(|work| work.rollout());
        let holds_back = rollout.is_some_and(Rollout::holds_back);
        let keeps_trial = rollout.is_some_and(|rollout| rollout.keeps_trial(now));
        let knowledge = Knowledge {
            now,
            me,
            requests,
            roster,
            is_informed,
            has_unlisted,
            longest_notice,
            holds_back,
            keeps_trial,
        };
        let outlook = self.seats.decide(&knowledge);
        self.outlook = Outlook { calls: self.outlook.calls || outlook.calls, ..outlook };
    }

    /// A `last_note` takes the place of this candidate's note, and the others are notified of it.
    async fn remove_notes(&self, note_store: &NoteStore, last_note: Option<Note>) {
        let listed = async {
            if let Some(note) = &last_note {
                note_store.read_all(slice::from_ref(note), true).all().await;
            } else if self.is_announced {
                note_store.write_candidates(&[self.local.candidate.farewell()]).await;
            }
        };
        let shared = async {
            if let Some(rebalancer) = &self.rebalancer {
                rebalancer.leave(note_store).await;
            }
        };
        tokio::join!(listed, shared);
    }

    fn log_refusals(&mut self, read: &NotesRead) {
        let refusal = read.refusals().next();
        if let Some(error) = refusal
            && !self.is_refused
        {
            tracing::warn!(election = %self.directory.candidate_info().election,
                "a voter refuses notes, so pauses, switchovers and priorities may not be noticed: {error}");
        }
        self.is_refused = refusal.is_some();
    }
}
