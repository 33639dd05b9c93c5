//! The candidacies of a scheduler, what they share, and when each is checked and reads from the voters. No
//! I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::{MAX_NOTES, Note};
use quorate_runtime::SteeringHandle;

use super::due_queue::DueQueue;
use super::{CandidacyId, uptime};
use crate::candidacy::{Change, FollowUp, Steering};
use crate::history::bucket::Bucket;
use crate::history::recorder::{Recorder, RecorderEvent};
use crate::notes::store::Responses;
use crate::operator_requests::known::{KnownRequests, Topics};
use crate::pacing::{self, DEBOUNCE};
use crate::placement::change_log::ChangeLog;

/// Up to this many candidacies, each logs its own lines. With more, one line has the changes of all.
const MAX_LOGGED_INDIVIDUALLY: usize = 100;

pub(super) struct Candidacies {
    entries: BTreeMap<CandidacyId, Entry>,
    pub(super) requests: KnownRequests,
    pub(super) recorder: Recorder,
    pub(super) log: ChangeLog,
    /// When each candidacy reads next. Omits candidacies whose read is under way.
    reads: DueQueue,
    checks: DueQueue,
    /// How many candidacies are recorded in [`Bucket::SingleElections`].
    single_election_count: usize,
    ticks: u64,
}

struct Entry {
    steering: Box<Steering>,
    read: ReadState,
    /// When the candidacy's elections were last checked.
    last_checked_at: Duration,
    needs_decision: bool,
    /// Whether the candidacy's history is in [`Bucket::SingleElections`]. Single elections beyond that
    /// bucket's limit use the buckets of sets.
    is_in_single_elections_bucket: bool,
}

#[derive(Clone, Copy)]
enum ReadState {
    /// The last read ended at this instant.
    Idle(Duration),
    /// A read is running. Holds the time of the next read, if one was requested meanwhile.
    InProgress(Option<Duration>),
}

impl Candidacies {
    pub(super) fn new(recorder: Recorder) -> Self {
        Self {
            entries: BTreeMap::new(),
            requests: KnownRequests::default(),
            recorder,
            log: ChangeLog::default(),
            reads: DueQueue::default(),
            checks: DueQueue::default(),
            single_election_count: 0,
            ticks: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn add(&mut self, id: CandidacyId, steering: Box<Steering>) {
        let now = uptime(clock::now().at);
        let is_in_single_elections_bucket =
            !steering.is_election_set() && self.single_election_count < MAX_NOTES;
        self.single_election_count += usize::from(is_in_single_elections_bucket);
        let read = ReadState::Idle(now);
        self.entries.insert(
            id,
            Entry {
                steering,
                read,
                last_checked_at: now,
                needs_decision: false,
                is_in_single_elections_bucket,
            },
        );
        self.reads.add(id, now);
    }

    pub(super) fn remove(&mut self, id: CandidacyId) -> Option<Steering> {
        let entry = self.entries.remove(&id)?;
        self.single_election_count -= usize::from(entry.is_in_single_elections_bucket);
        self.reads.remove(id);
        self.checks.remove(id);
        Some(*entry.steering)
    }

    /// Calls a candidacy, unless it has ended.
    pub(super) fn with<T>(
        &mut self,
        id: CandidacyId,
        call: impl FnOnce(&mut Steering, &KnownRequests, &mut ChangeLog) -> T,
    ) -> Option<T> {
        let result = call(&mut self.entries.get_mut(&id)?.steering, &self.requests, &mut self.log);
        if self.len() <= MAX_LOGGED_INDIVIDUALLY {
            self.log.flush();
        }
        Some(result)
    }

    /// Applies `change`, but only schedules the follow-up, so that a burst costs one pass over the elections.
    pub(super) fn apply(&mut self, id: CandidacyId, change: Change) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        if let Some(recorded) = entry.to_record(&change) {
            self.recorder.record(recorded);
        }
        let follow_up = entry.steering.apply(change, &self.requests);
        entry.needs_decision |= follow_up == FollowUp::Decision;
        let now = uptime(clock::now().at);
        let earliest = entry.last_checked_at + pacing::check_gap(entry.steering.elections());
        match follow_up {
            FollowUp::Check => self.checks.add(id, earliest.max(now)),
            FollowUp::Decision => self.checks.add(id, earliest.max(now + DEBOUNCE)),
            FollowUp::Read => self.read_at(id, earliest.max(now + DEBOUNCE)),
        }
    }

    /// Adds operator requests to the shared copy, and applies new ones to all candidacies that they concern.
    /// The `readers` have read their lists of candidates in the same response, so the caller decides for
    /// them.
    pub(super) fn learn<'a>(&mut self, responses: impl Iterator<Item = &'a [Note]>, readers: &[CandidacyId]) {
        let now = clock::now().at;
        let new = self.requests.learn(now, responses);
        if new.is_empty() {
            return;
        }
        let others = self.entries.iter_mut().filter(|(id, _)| !readers.contains(id));
        let concerned: Vec<_> =
            others.filter_map(|(id, entry)| entry.steering.on_requests(&new).then_some(*id)).collect();
        for id in concerned {
            self.with(id, |steering, requests, log| steering.decide(requests, now, log));
            self.read_at(id, uptime(now));
        }
    }

    /// Forgets other elections' switchovers that no voter has any more. Their end comes without a
    /// notification, and the entry that ended them may have expired. Such a switchover must neither be
    /// restored nor count against the limit of stored requests.
    pub(super) fn drop_vanished_switchovers(&mut self, responses: &Responses) {
        let is_own =
            |topics: &Topics| self.entries.values().any(|entry| entry.steering.matches_topics(topics));
        self.requests.drop_vanished_switchovers(clock::now().at, responses, is_own);
    }

    /// Schedules a status update for each candidacy that a notification names. The update shows that the
    /// candidacy is alive and knows the operator requests. Returns whether any candidacy was named.
    pub(super) fn schedule_status_updates(&mut self, notified_topics: &Topics, now: Duration) -> bool {
        let matching_ids =
            self.entries.iter().filter(|(_, entry)| entry.steering.matches_topics(notified_topics));
        let matching_ids: Vec<_> = matching_ids.map(|(id, _)| *id).collect();
        for &id in &matching_ids {
            self.read_at(id, now);
        }
        !matching_ids.is_empty()
    }

    pub(super) fn read_at(&mut self, id: CandidacyId, instant: Duration) {
        match self.entries.get_mut(&id).map(|entry| &mut entry.read) {
            Some(ReadState::Idle(_)) => self.reads.add(id, instant),
            Some(ReadState::InProgress(next)) => *next = Some(next.map_or(instant, |next| next.min(instant))),
            None => {}
        }
    }

    pub(super) fn next_read(&self) -> Option<Duration> {
        self.reads.next()
    }

    /// The candidacy whose read has been due for longest. It is not due again before [`Self::read_ended`].
    pub(super) fn take_due_reader(&mut self, now: Duration) -> Option<CandidacyId> {
        let id = self.reads.pop_due(now)?;
        self.entries.get_mut(&id)?.read = ReadState::InProgress(None);
        Some(id)
    }

    pub(super) fn read_ended(&mut self, id: CandidacyId, now: Moment) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        if let ReadState::InProgress(Some(next)) = entry.read {
            self.reads.add(id, next);
        }
        entry.read = ReadState::Idle(uptime(now));
        entry.last_checked_at = uptime(now);
        if let Some(roster) = entry.steering.pods(now) {
            self.recorder.record(RecorderEvent::Pods(roster));
        }
        if let Some(members) = entry.steering.members() {
            self.recorder.record(RecorderEvent::Members(members));
        }
        self.plan_read(id, now);
    }

    fn plan_read(&mut self, id: CandidacyId, now: Moment) {
        let candidacies = self.len();
        if let Some(Entry { steering, read: ReadState::Idle(last), .. }) = self.entries.get_mut(&id) {
            self.reads.add(id, steering.next_read(now).instant(*last, candidacies));
        }
    }

    pub(super) fn next_check(&self) -> Option<Duration> {
        self.checks.next()
    }

    pub(super) fn run_checks(&mut self, now: Moment) {
        while let Some(id) = self.checks.pop_due(uptime(now)) {
            self.check(id, now);
        }
    }

    /// Checks all sets, the candidacies whose decision may change with time, and a rotating share of the
    /// rest.
    pub(super) fn tick(&mut self, now: Moment) {
        self.ticks += 1;
        let period = pacing::ticks_per_idle_check(self.len());
        let is_due = |id: CandidacyId, entry: &Entry| {
            id % period == self.ticks % period
                || entry.steering.decision_may_change()
                || entry.steering.is_election_set()
        };
        let due: Vec<_> =
            self.entries.iter().filter(|(id, entry)| is_due(**id, entry)).map(|(id, _)| *id).collect();
        for id in due {
            self.check(id, now);
        }
    }

    fn check(&mut self, id: CandidacyId, now: Moment) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        entry.last_checked_at = uptime(now);
        let has_update = entry.steering.refresh(&self.requests, now);
        if std::mem::take(&mut entry.needs_decision) || entry.steering.decision_may_change() {
            self.with(id, |steering, requests, log| steering.decide(requests, now, log));
        }
        if has_update { self.read_at(id, uptime(now)) } else { self.plan_read(id, now) }
    }
}

impl Entry {
    fn to_record(&self, change: &Change) -> Option<RecorderEvent> {
        let bucket = |handle: &SteeringHandle| {
            if self.is_in_single_elections_bucket {
                Bucket::SingleElections
            } else {
                Bucket::for_set(&handle.candidate_info().election)
            }
        };
        match change {
            Change::Join(_, handle, _) => Some(RecorderEvent::Joined(bucket(handle), handle.clone())),
            Change::Event(handle, event) => {
                Some(RecorderEvent::Event(bucket(handle), handle.clone(), event.clone()))
            }
            Change::Leave(_, handle) => Some(RecorderEvent::Left(bucket(handle), handle.clone())),
            Change::Names(_) | Change::Withdraw => None,
        }
    }
}
