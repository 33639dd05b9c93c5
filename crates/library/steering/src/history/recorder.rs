//! Records the leaderships of all elections of a scheduler, and reads those of other processes.

mod bucket_recorder;
mod churn_trackers;

use std::collections::BTreeMap;
use std::iter::from_fn;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::MAX_NOTES;
use quorate_runtime::admission::{Admission, Load};
use quorate_runtime::{ElectionEvent, SteeringHandle};
use tokio::sync::{mpsc, oneshot, watch};

use self::bucket_recorder::BucketRecorder;
use super::bucket::Bucket;
use super::query::{MAX_CONCURRENT_BUCKETS, READ_DELAY};
use crate::churn::pods::PodStarts;
use crate::notes::store::NoteStore;
use crate::pacing::LAST_NOTES_TIMEOUT;
use crate::roster::Roster;

/// How long to wait after a change of leader before writing the history: the voters are busy with an
/// election.
const WRITE_DELAY: Duration = Duration::from_millis(300);
/// A set waits one more [`READ_DELAY`] per this many processes before reading the history, because all of
/// them read after each change of leader.
const MEMBERS_PER_READ_DELAY: usize = 10;
/// The approximate time that voters need per election when many change their leader at once.
const TIME_PER_ELECTION: Duration = Duration::from_millis(1);
/// How long a departing leader leaves the voters to its successor's election, which takes a few milliseconds
/// on a local network. Writing a full history blocks each voter for about 2 ms.
const HANDOVER_TIME: Duration = Duration::from_millis(10);
/// How long a flush waits for the other voters after a quorum. Well below [`LAST_NOTES_TIMEOUT`], which
/// cancels the flush.
const FLUSH_GRACE: Duration = Duration::from_millis(50);

/// What the recorder learns about the elections of a scheduler.
pub(crate) enum RecorderEvent {
    Joined(Bucket, SteeringHandle),
    Event(Bucket, SteeringHandle, Box<ElectionEvent>),
    /// How many processes share a set.
    Members(usize),
    /// A new list of candidates, of which some run in pods.
    Pods(Roster),
    /// A candidacy has ended while other candidates are running, so an election may follow at once.
    SuccessorExpected,
    Left(Bucket, SteeringHandle),
}

/// A handle for sending events to the future that writes the history.
pub(crate) struct Recorder {
    /// The events to record. The channel can be unbounded: an election adds only a few entries in its life,
    /// and one for each change of leader.
    queue: mpsc::UnboundedSender<RecorderEvent>,
    /// Requests to write the history at once. Dropping a request's sender signals that the write is done.
    flushes: mpsc::UnboundedSender<oneshot::Sender<()>>,
    /// Whether a quorum has stored all entries, as of the recorder's last step.
    is_written: watch::Receiver<bool>,
}

impl Recorder {
    /// Returns the recorder, and a future that writes the history until the recorder is dropped.
    pub(crate) fn new(
        note_store: NoteStore,
        admission: Admission,
    ) -> (Self, impl Future<Output = ()> + use<>) {
        let (queue, recorded) = mpsc::unbounded_channel();
        let (flushes, requested) = mpsc::unbounded_channel();
        let (written, is_written) = watch::channel(true);
        (
            Self { queue, flushes, is_written },
            run_recorder(note_store, admission, recorded, requested, written),
        )
    }

    pub(crate) fn record(&self, recorded: RecorderEvent) {
        // Ignore an error: the receiver ends only when the scheduler's task does.
        let _ = self.queue.send(recorded);
    }

    /// Writes the pending history without the usual delay. The future completes when the write has finished
    /// or timed out.
    pub(crate) fn flush(&self) -> impl Future<Output = ()> + use<> {
        let (done, is_done) = oneshot::channel();
        let _ = self.flushes.send(done);
        async move {
            let _ = is_done.await;
        }
    }

    /// Completes when no entry is left to write. Await a [`Self::flush`] first, so that all events are known.
    pub(crate) fn written(&self) -> impl Future<Output = ()> + use<> {
        let mut is_written = self.is_written.clone();
        async move {
            // An error means that the recorder has ended.
            let _ = is_written.wait_for(|is_written| *is_written).await;
        }
    }
}

async fn run_recorder(
    note_store: NoteStore,
    admission: Admission,
    mut queue: mpsc::UnboundedReceiver<RecorderEvent>,
    mut flushes: mpsc::UnboundedReceiver<oneshot::Sender<()>>,
    is_written: watch::Sender<bool>,
) {
    let mut buckets = Buckets::default();
    loop {
        buckets.count_churn();
        is_written.send_replace(buckets.all.values().all(|bucket| bucket.unwritten.is_empty()));
        // A flush interrupts a write that waits for a silent voter: the process may be about to exit.
        let flush = tokio::select! {
            biased;
            flush = flushes.recv() => flush,
            () = buckets.step(&note_store, &admission, &mut queue) => continue,
        };
        let Some(flush) = flush else { return };
        let waiting: Vec<_> = from_fn(|| flushes.try_recv().ok()).chain([flush]).collect();
        buckets.take_queued(&mut queue);
        buckets.flush(&note_store).await;
        drop(waiting);
    }
}

#[derive(Default)]
struct Buckets {
    all: BTreeMap<Bucket, BucketRecorder>,
    last_event: Moment,
    pods: PodStarts,
    /// Whether the next flush follows a [`RecorderEvent::SuccessorExpected`].
    expects_successor: bool,
}

impl Buckets {
    /// When to write next. A burst of election events postpones the write by at most [`READ_DELAY`].
    fn next_write(&self) -> Option<Moment> {
        let due = self.all.values().filter_map(|bucket| bucket.due).reduce(Moment::earliest)?;
        Some(due.latest(self.last_event.plus(WRITE_DELAY).earliest(due.plus(READ_DELAY))))
    }

    /// Handles the next queued events, or writes the buckets that become due first.
    async fn step(
        &mut self,
        note_store: &NoteStore,
        admission: &Admission,
        queue: &mut mpsc::UnboundedReceiver<RecorderEvent>,
    ) {
        let left = self.next_write().map(|next| next.observer_elapsed(clock::now().at));
        tokio::select! {
            biased;
            Some(recorded) = queue.recv() => {
                self.ingest(recorded);
                self.take_queued(queue);
            }
            () = tokio::time::sleep(left.unwrap_or_default()), if left.is_some() => {
                self.write_due(note_store, admission.load()).await;
            }
            else => {}
        }
    }

    /// Updates the metrics of churn, after any step or flush that may have read the history.
    fn count_churn(&mut self) {
        for bucket in self.all.values_mut() {
            bucket.count_churn(&self.pods);
        }
    }

    /// Writes the due buckets. While renewals are late, writes only the most overdue bucket, and then sleeps.
    async fn write_due(&mut self, note_store: &NoteStore, load: Load) {
        let now = clock::now().at;
        let Some(backlog) = load.renewal_delay else {
            return self
                .write(note_store, MAX_CONCURRENT_BUCKETS, note_store.timeout(), |bucket| bucket.is_due(now))
                .await;
        };
        let due = self.all.iter_mut().filter(|(_, recorder)| recorder.is_due(now));
        if let Some((bucket, recorder)) = due.min_by_key(|(_, recorder)| recorder.due.map(Moment::boot_ns)) {
            recorder.write(note_store, *bucket, note_store.timeout()).await;
        }
        tokio::time::sleep(backlog).await;
    }

    async fn flush(&mut self, note_store: &NoteStore) {
        let unwritten = self.all.values().map(|bucket| bucket.unwritten.len()).sum::<usize>();
        let expects_successor = std::mem::take(&mut self.expects_successor);
        if unwritten > MAX_NOTES {
            // Wait before writing: the successors are being elected, which keeps the voters busy.
            let wait = TIME_PER_ELECTION.saturating_mul(u32::try_from(unwritten).unwrap_or(u32::MAX));
            tokio::time::sleep(wait.min(READ_DELAY)).await;
        } else if unwritten > 0 && expects_successor {
            tokio::time::sleep(HANDOVER_TIME).await;
        }
        // Write concurrently, because each bucket may wait for a silent voter. Include due buckets, whose
        // write this flush may have interrupted.
        let now = clock::now().at;
        let is_selected = |bucket: &BucketRecorder| !bucket.unwritten.is_empty() || bucket.is_due(now);
        let writing = self.write(note_store, usize::MAX, FLUSH_GRACE, is_selected);
        let _ = tokio::time::timeout(LAST_NOTES_TIMEOUT, writing).await;
        self.all.retain(|_, bucket| !bucket.elections.is_empty() || !bucket.unwritten.is_empty());
    }

    fn take_queued(&mut self, queue: &mut mpsc::UnboundedReceiver<RecorderEvent>) {
        from_fn(|| queue.try_recv().ok()).for_each(|recorded| self.ingest(recorded));
    }

    fn ingest(&mut self, recorded: RecorderEvent) {
        match recorded {
            RecorderEvent::Joined(bucket, handle) => self.all.entry(bucket).or_default().add(bucket, handle),
            RecorderEvent::Event(bucket, handle, event) => {
                self.last_event = clock::now().at;
                self.all.entry(bucket).or_default().on_event(&handle, &event);
            }
            RecorderEvent::Members(members) => {
                let slowness = u32::try_from(members / MEMBERS_PER_READ_DELAY).unwrap_or(u32::MAX);
                self.all
                    .values_mut()
                    .for_each(|bucket| bucket.extra_read_delay = READ_DELAY.saturating_mul(slowness));
            }
            RecorderEvent::Pods(roster) => {
                let now = clock::now();
                let wall = Duration::from_micros(now.wall_us);
                // An agent reads a list for each election, so count again only once a second unless a pod is
                // new.
                let is_due = wall.as_secs() != self.pods.read_at().as_secs();
                let has_new_pod = self.pods.learn(roster.present(now.at), wall);
                if has_new_pod && let Some(singles) = self.all.get_mut(&Bucket::SingleElections) {
                    singles.on_pod_start(wall);
                }
                if has_new_pod || is_due {
                    self.all.values_mut().for_each(|bucket| bucket.churn_trackers.on_pods());
                }
            }
            RecorderEvent::SuccessorExpected => self.expects_successor = true,
            RecorderEvent::Left(bucket, handle) => self.all.entry(bucket).or_default().remove(&handle),
        }
    }

    async fn write(
        &mut self,
        note_store: &NoteStore,
        concurrency: usize,
        grace: Duration,
        is_selected: impl Fn(&BucketRecorder) -> bool,
    ) {
        let selected = self.all.iter_mut().filter(|(_, recorder)| is_selected(recorder));
        let writes: Vec<_> =
            selected.map(|(bucket, recorder)| recorder.write(note_store, *bucket, grace)).collect();
        stream::iter(writes).buffer_unordered(concurrency).count().await;
    }
}
