//! The recorder reads the leaderships of other processes.

use quorate_proto::Ballot;
use quorate_redis::{Scope, Selection};
use quorate_runtime::{DriverHandle, HistoryEntry, ObservedLeader};

use super::*;
use crate::history::StoredEntry;
use crate::history::bucket::Bucket;
use crate::history::recorder::{Recorder, RecorderEvent};

/// Writes a leadership as another process would.
async fn write_tenure(note_store: &NoteStore, bucket: Bucket) {
    let tenure = HistoryEntry { election: "orders".to_owned(), term: TERM, ..HistoryEntry::default() };
    let key = |scope: &Scope| bucket.key(scope, &Selection::All);
    assert!(note_store.is_quorum(&note_store.exchange(key, &[tenure.note()]).await));
}

/// A standby that has seen that leader, and whose recorder uses this bucket.
fn standby(note_store: NoteStore, bucket: Bucket) -> (SteeringHandle, Recorder) {
    let now = clock::now();
    let info = CandidateInfo::example("orders", TTL);
    let leader = info.leading(TERM);
    let handle = DriverHandle::new(info, now);
    let observed =
        ObservedLeader { ballot: Ballot(1), leader, last_seen_alive: now.at, ttl: TTL, member: None };
    handle.observe(now, Some(observed));
    let handle = handle.for_steering();
    let (recorder, recording) = Recorder::new(note_store, Admission::default());
    tokio::spawn(recording);
    recorder.record(RecorderEvent::Joined(bucket, handle.clone()));
    (handle, recorder)
}

fn shows_tenure(handle: &SteeringHandle) -> bool {
    handle.view().snapshot(clock::now()).history.iter().map(|tenure| tenure.term).eq([TERM])
}

#[tokio::test]
async fn history_loads_despite_repeated_recorder_flushes_and_silent_voter() {
    let servers = Servers::new(3);
    // Longer than this test waits.
    let note_store = note_store(&node(&servers.urls()), TTL);
    write_tenure(&note_store, Bucket::SingleElections).await;
    servers.stop(2..3);
    let (handle, recorder) = standby(note_store, Bucket::SingleElections);
    eventually("it shows the leadership", || {
        // As at the end of another campaign.
        drop(recorder.flush());
        shows_tenure(&handle)
    })
    .await;
}

#[tokio::test]
async fn standby_reads_history_from_other_buckets() {
    let shows = async |written, own| {
        let servers = Servers::new(1);
        let note_store = note_store(&node(&servers.urls()), TEST_TIMEOUT);
        write_tenure(&note_store, written).await;
        let (handle, _recorder) = standby(note_store, own);
        eventually("it shows the leadership", || shows_tenure(&handle)).await;
    };
    let of_sets = Bucket::for_set("orders");
    tokio::join!(
        shows(of_sets, Bucket::SingleElections),
        shows(Bucket::SingleElections, of_sets),
        shows(Bucket::Legacy, Bucket::SingleElections),
        shows(Bucket::Legacy, of_sets)
    );
}
