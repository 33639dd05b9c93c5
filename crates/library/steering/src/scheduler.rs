//! The one task that steers all candidacies of a node: one subscription, one timer, and one copy of the
//! operator requests.
//!
//! Promise: an operator request that any read returns is applied at once to all candidacies, also to those
//! that wait for their turn to read. Candidacies that are due together share one request to each voter. The
//! task never waits for a voter: requests run as jobs, whose results come back to the loop.

mod candidacies;
mod due_queue;
pub(crate) mod handles;

use std::iter::from_fn;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, join_all};
use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::{Audience, Note, Notification};
use quorate_runtime::admission::Admission;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};

use self::candidacies::Candidacies;
use self::handles::SchedulerHandle;
use crate::candidacy::{Change, PendingRead, ReadAfterQuorum, ReadStart, Steering};
use crate::history::recorder::{Recorder, RecorderEvent};
use crate::notes::store::NoteStore;
use crate::operator_requests::known::Topics;
use crate::operator_requests::store::RequestStore;
use crate::pacing::{self, DEBOUNCE, LAST_NOTES_TIMEOUT, TICK};
use crate::pause::check::PauseCheck;
use crate::roster::reading::{NotesRead, ReadInFlight};

/// How many candidacies share one request to a voter. The server is blocked while it answers, for a few
/// milliseconds.
const MAX_BATCH: usize = 100;
/// How many batched reads may await a quorum at once, and so queue ahead of a renewal. A single silent voter
/// delays no batch.
const MAX_BATCHES: usize = 4;
/// How long ended candidacies wait for their turn to remove their status from the voters. Limited, so that a
/// process without a quorum exits in time.
const MAX_TOMBSTONE_WAIT: Duration = Duration::from_secs(1);
/// How long a resignation waits for its entry in the history. A program may exit right afterwards, without running any
/// exit handler.
const MAX_ENTRY_WAIT: Duration = Duration::from_millis(200);
/// How long the scheduler outlives its last candidacy, while the voters have not stored all entries of the history. An
/// agent's client may exit during an outage of the voters, and only this process knows that cause.
const MAX_UNWRITTEN_WAIT: Duration = Duration::from_mins(5);
/// How many commands are handled before the task polls its timers and jobs again.
const MAX_COMMANDS: usize = 1024;
/// How many Pub/Sub notifications may be queued. A full queue may have lost some, so all candidacies then
/// read from the voters.
const MAX_NOTIFICATIONS: usize = 4096;

/// The number of a candidacy in its scheduler.
pub(crate) type CandidacyId = u64;

pub(crate) enum Command {
    Start(CandidacyId, Box<Steering>),
    Change(CandidacyId, Change),
    /// Write the history at once. Dropping the sender signals that the write is done, or has taken too long.
    WriteHistory(CandidacyId, oneshot::Sender<()>),
    /// The candidacy has ended. The handle keeps the scheduler running until the history is written.
    End(CandidacyId, Option<Arc<SchedulerHandle>>),
    /// All candidacies have ended, and no further one starts.
    Stop,
}

enum JobResult {
    /// This candidacy can write its next status to the voters.
    Prepared(CandidacyId),
    /// A quorum of voters has responded to these candidacies, or all requests have ended without one.
    Quorum(Vec<(CandidacyId, PendingRead)>, ReadInFlight),
    /// All voters have responded or timed out.
    Read(Vec<(CandidacyId, ReadAfterQuorum)>, ReadInFlight),
    /// Operator requests or the history were written. Voters that failed are repaired after the next read.
    Written,
}

struct Scheduler {
    note_store: NoteStore,
    pause_check: Arc<PauseCheck>,
    candidacies: Candidacies,
    jobs: FuturesUnordered<BoxFuture<'static, JobResult>>,
    /// The jobs that write the final status and history of ended candidacies. The task does not end before
    /// them.
    tombstones: FuturesUnordered<BoxFuture<'static, ()>>,
    /// Limits `tombstones` to [`MAX_BATCHES`] at a time. The limit is separate, so they delay no read of a
    /// pause.
    tombstone_permits: Arc<Semaphore>,
    /// How many batches wait for a quorum.
    batches: usize,
    /// When to read the operator requests even if no candidacy is due.
    requests_due: Option<Duration>,
    /// When the notified candidacies must write a new status, and the elections and sets that the
    /// notifications named.
    notified_topics: Option<(Duration, Topics)>,
    /// When all candidacies must write a new status, after a notification that named no election or set.
    full_update_due: Option<Duration>,
    last_full_update: Duration,
    next_tick: Duration,
}

/// Runs until [`Command::Stop`], and until the final statuses and history are written.
pub(crate) async fn run(
    note_store: NoteStore,
    pause_check: Arc<PauseCheck>,
    admission: Admission,
    commands: mpsc::UnboundedReceiver<Command>,
) {
    let (recorder, recording) = Recorder::new(note_store.clone(), admission);
    let (listener, notifications) = mpsc::channel(MAX_NOTIFICATIONS);
    note_store.listen(&listener);

    let scheduler = Scheduler {
        note_store: note_store.clone(),
        pause_check,
        candidacies: Candidacies::new(recorder),
        jobs: FuturesUnordered::new(),
        tombstones: FuturesUnordered::new(),
        tombstone_permits: Arc::new(Semaphore::new(MAX_BATCHES)),
        batches: 0,
        requests_due: None,
        notified_topics: None,
        full_update_due: None,
        last_full_update: Duration::ZERO,
        next_tick: uptime(clock::now().at) + TICK,
    };

    tokio::select! {
        () = scheduler.run(commands, notifications) => {}
        () = recording => {}
    }
    note_store.stop_listening(&listener);
}

/// Converts an instant to the time since boot, which is totally ordered.
fn uptime(now: Moment) -> Duration {
    Duration::from_nanos(now.boot_ns())
}

impl Scheduler {
    async fn run(
        mut self,
        mut commands: mpsc::UnboundedReceiver<Command>,
        mut notifications: mpsc::Receiver<Box<Notification>>,
    ) {
        loop {
            let idle = self.next_due().saturating_sub(uptime(clock::now().at));
            tokio::select! {
                biased;
                Some(notification) = notifications.recv() => {
                    let may_have_missed = notifications.len() + 1 >= MAX_NOTIFICATIONS;
                    self.on_notification(if may_have_missed { None } else { notification.topic.as_deref() });
                }
                () = self.pause_check.pause_found() => self.read_requests_at(uptime(clock::now().at) + DEBOUNCE),
                Some(result) = self.jobs.next() => self.on_done(result),
                Some(()) = self.tombstones.next() => {}
                first = commands.recv() => {
                    let further = from_fn(|| commands.try_recv().ok()).take(MAX_COMMANDS);
                    if !self.on_commands([first.unwrap_or(Command::Stop)].into_iter().chain(further)) {
                        break;
                    }
                }
                () = sleep(idle) => {}
            }

            self.run_due();
            self.candidacies.log.flush();
        }

        // A silent voter must not delay the end of the process.
        self.jobs.clear();
        while self.tombstones.next().await.is_some() {}
    }

    fn next_due(&self) -> Duration {
        let reads = [self.candidacies.next_read(), self.requests_due];
        let reads = if self.batches < MAX_BATCHES { reads } else { [None; 2] };
        let updates_due = self.notified_topics.as_ref().map(|(due, _)| *due);
        let all = reads
            .into_iter()
            .chain([self.candidacies.next_check(), updates_due, self.full_update_due])
            .flatten();
        all.fold(self.next_tick, Duration::min)
    }

    fn run_due(&mut self) {
        let now = clock::now().at;
        let instant = uptime(now);

        if self.next_tick <= instant {
            self.next_tick = instant + TICK;
            self.candidacies.tick(now);
        }
        self.candidacies.run_checks(now);

        if self.full_update_due.take_if(|due| *due <= instant).is_some() {
            self.last_full_update = instant;
            self.candidacies.schedule_status_updates(&Topics::ALL, instant);
        }
        if let Some((_, topics)) = self.notified_topics.take_if(|(due, _)| *due <= instant)
            && self.candidacies.schedule_status_updates(&topics, instant)
        {
            // Also read the operator requests separately: the notified candidacies' reads may have to wait
            // for a silent voter, or behind other batches.
            self.read_requests_at(instant);
        }

        let is_due = |due: Option<Duration>| due.is_some_and(|due| due <= instant);
        while self.batches < MAX_BATCHES
            && (is_due(self.requests_due) || is_due(self.candidacies.next_read()))
        {
            self.send_batch(now);
        }
    }

    /// Applies the commands. Returns `false` after [`Command::Stop`].
    fn on_commands(&mut self, commands: impl Iterator<Item = Command>) -> bool {
        let mut ended = Vec::new();
        let mut keep_running = true;
        let mut own_handle = None;
        for command in commands {
            match command {
                Command::Start(id, steering) => self.candidacies.add(id, steering),
                Command::Change(id, change) => self.candidacies.apply(id, change),
                Command::WriteHistory(id, done) => self.write_history(id, done),
                Command::End(id, handle) => {
                    ended.extend(self.candidacies.remove(id));
                    own_handle = handle;
                }
                Command::Stop => keep_running = false,
            }
        }
        while !ended.is_empty() {
            self.write_tombstones(ended.split_off(ended.len().saturating_sub(MAX_BATCH)), own_handle.clone());
        }
        keep_running
    }

    fn write_history(&mut self, id: CandidacyId, done: oneshot::Sender<()>) {
        if self.candidacies.with(id, |steering, _, _| steering.has_rival()) == Some(true) {
            self.candidacies.recorder.record(RecorderEvent::SuccessorExpected);
        }
        let recording = self.candidacies.recorder.flush();
        self.jobs.push(Box::pin(async move {
            let _ = timeout(MAX_ENTRY_WAIT, recording).await;
            drop(done);
            JobResult::Written
        }));
    }

    fn on_notification(&mut self, topic: Option<&str>) {
        let settled = uptime(clock::now().at) + DEBOUNCE;
        if topic.is_some() {
            let (_, topics) = self.notified_topics.get_or_insert_with(|| (settled, Topics::default()));
            return topics.add(topic);
        }
        // Read the operator requests at once, but rate-limit the round in which all candidacies write their
        // status.
        self.read_requests_at(settled);
        self.full_update_due
            .get_or_insert(settled.max(self.last_full_update + pacing::read_gap(self.candidacies.len())));
    }

    fn read_requests_at(&mut self, instant: Duration) {
        self.requests_due = Some(self.requests_due.map_or(instant, |due| due.min(instant)));
    }

    /// Writes the status of the candidacies that are due, and reads the operator requests.
    fn send_batch(&mut self, now: Moment) {
        let mut readers = Vec::new();
        let mut announcements = Vec::new();
        let mut voter_timeout = None;
        while readers.len() < MAX_BATCH
            && let Some(id) = self.candidacies.take_due_reader(uptime(now))
        {
            self.candidacies.with(id, |steering, requests, _| {
                match steering.begin_read(requests, now, &mut announcements) {
                    ReadStart::After(job) => {
                        self.jobs.push(job.map(move |()| JobResult::Prepared(id)).boxed());
                    }
                    ReadStart::Announced(pending) => {
                        readers.push((id, pending));
                        voter_timeout = voter_timeout.max(Some(steering.voter_timeout()));
                    }
                }
            });
        }

        if self.requests_due.take_if(|due| *due <= uptime(now)).is_none() && readers.is_empty() {
            return;
        }

        let voter_timeout = voter_timeout.unwrap_or(self.note_store.timeout());
        let mut reading =
            ReadInFlight::start(&self.note_store.clone().with_timeout(voter_timeout), announcements);
        self.batches += 1;
        self.jobs.push(Box::pin(async move {
            reading.quorum().await;
            JobResult::Quorum(readers, reading)
        }));
    }

    fn on_done(&mut self, result: JobResult) {
        match result {
            JobResult::Prepared(id) => {
                let now = clock::now().at;
                self.candidacies.read_at(id, uptime(now));
                self.candidacies.read_ended(id, now);
            }
            JobResult::Quorum(readers, reading) => self.on_quorum(readers, reading),
            JobResult::Read(readers, reading) => self.on_read(readers, reading.notes()),
            JobResult::Written => {}
        }
    }

    fn on_quorum(&mut self, readers: Vec<(CandidacyId, PendingRead)>, mut reading: ReadInFlight) {
        self.batches -= 1;
        let read = reading.notes();
        self.learn(read, &readers);
        if !read.has_quorum {
            // Retry reading the operator requests separately, because thousands of candidacies space out
            // their own retries.
            self.read_requests_at(uptime(clock::now().at) + self.note_store.timeout());
        }
        let mut ending = Vec::new();
        for (id, pending) in readers {
            self.candidacies.with(id, |steering, requests, log| {
                ending.push(steering.on_quorum(pending, read, requests, log).map(move |next| (id, next)));
            });
        }
        self.jobs.push(Box::pin(async move {
            let (_, readers) = tokio::join!(reading.all(), join_all(ending));
            JobResult::Read(readers, reading)
        }));
    }

    fn on_read(&mut self, readers: Vec<(CandidacyId, ReadAfterQuorum)>, read: &NotesRead) {
        // Merge again: an operator request may have been written after the first voters responded.
        self.learn(read, &readers);
        self.candidacies.drop_vanished_switchovers(&read.requests);
        self.replicate(read);
        for (id, ending) in readers {
            let notes = self
                .candidacies
                .with(id, |steering, requests, log| steering.end_read(ending, read, requests, log));
            if let Some(notes) = notes.filter(|notes| !notes.is_empty()) {
                self.publish(id, notes);
            }
            self.candidacies.read_ended(id, clock::now().at);
        }
    }

    fn learn<T>(&mut self, read: &NotesRead, readers: &[(CandidacyId, T)]) {
        self.pause_check.learn(&read.requests);
        // A list of candidates is known to be as recent as the operator requests only if both came in one
        // response.
        let readers =
            if read.was_request_split { Vec::new() } else { readers.iter().map(|(id, _)| *id).collect() };
        self.candidacies.learn(read.requests.lists().iter().map(Vec::as_slice), &readers);
    }

    /// Writes the operator requests that a voter lacks.
    fn replicate(&mut self, read: &NotesRead) {
        let requests = self.candidacies.requests.all();
        let now = clock::now().at;
        if read.requests.iter().all(|(_, notes)| requests.missing_notes(now, notes).is_empty()) {
            return;
        }
        let note_store = self.note_store.clone();
        let requests = requests.clone();
        let responses = read.requests.clone();
        self.jobs.push(Box::pin(async move {
            RequestStore(&note_store).repair(&requests, &responses).await;
            JobResult::Written
        }));
    }

    /// Applies and writes the switchover requests that a candidacy has made or withdrawn.
    fn publish(&mut self, id: CandidacyId, notes: Vec<Note>) {
        self.candidacies.learn([notes.as_slice()].into_iter(), &[id]);
        self.candidacies.with(id, |steering, requests, log| steering.decide(requests, clock::now().at, log));
        let audience =
            self.candidacies.with(id, |steering, _, _| steering.audience()).unwrap_or(Audience::Prefix);
        for note in notes {
            let note_store = self.note_store.clone();
            self.jobs.push(Box::pin(async move {
                RequestStore(&note_store).replace(&note, audience).await;
                JobResult::Written
            }));
        }
    }

    /// Removes these candidacies from the voters' lists of candidates, and writes their history. Dropping
    /// them then signals their end.
    fn write_tombstones(&mut self, mut ended: Vec<Steering>, own_handle: Option<Arc<SchedulerHandle>>) {
        let requests = &self.candidacies.requests;
        let saving: Vec<_> = ended.iter_mut().filter_map(|steering| steering.prepare_end(requests)).collect();
        let mut unlisting = ReadInFlight::start(
            &self.note_store,
            ended.iter_mut().filter_map(Steering::departure_announcement).collect(),
        );
        let leaving: Vec<_> = ended.iter().map(Steering::leave_set).collect();

        let window = Arc::clone(&self.tombstone_permits);
        let removing = async move {
            join_all(saving).await;
            let turn = timeout(MAX_TOMBSTONE_WAIT, window.acquire_owned()).await;
            let unlisting = async move {
                unlisting.quorum().await;
                drop(turn);
                unlisting.all().await;
            };
            // After a timeout, the entries at the voters expire by themselves.
            let _ = timeout(LAST_NOTES_TIMEOUT, async { tokio::join!(unlisting, join_all(leaving)) }).await;
        };

        if ended.iter().any(Steering::has_rival) {
            self.candidacies.recorder.record(RecorderEvent::SuccessorExpected);
        }
        let recording = self.candidacies.recorder.flush();
        let written = self.candidacies.recorder.written();

        self.tombstones.push(Box::pin(async move {
            tokio::join!(removing, recording);
            drop(ended);
            let _ = timeout(MAX_UNWRITTEN_WAIT, written).await;
            drop(own_handle);
        }));
    }
}
