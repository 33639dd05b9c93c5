//! Tests of the recorder.

use quorate_runtime::{CandidateInfo, DriverHandle, ElectionReason, WallTime};

use super::*;

#[test]
fn unwritten_history_queue_is_bounded() {
    let mut record = BucketRecorder::default();
    for term in 1..=150 {
        record.queue(HistoryEntry { term, ..HistoryEntry::default() });
        record.queue(HistoryEntry { term, to: Some(WallTime::default()), ..HistoryEntry::default() });
    }
    assert_eq!((record.unwritten.len(), record.unwritten[0].term), (MAX_NOTES, 51));
}

#[test]
fn new_events_do_not_postpone_history_write() {
    let due = Some(clock::now().at);
    let mut record = BucketRecorder { due, ..BucketRecorder::default() };
    record.queue(HistoryEntry::default());
    record.schedule_sync();
    assert_eq!(record.due, due);
}

#[test]
fn history_is_incomplete_until_last_two_leaders_write() {
    let begun = clock::now();
    let handle = DriverHandle::new(CandidateInfo::example("orders", RETRY_INTERVAL), begun);
    handle.elected(begun, 7, begun.at.plus(RESYNC_INTERVAL), ElectionReason::Vacant);
    let handle = handle.for_steering();
    let tenure = |term, ended: Option<&str>| HistoryEntry {
        term,
        to: ended.as_ref().map(|_| WallTime::default()),
        ended: ended.map(str::to_owned),
        ..HistoryEntry::default()
    };
    let resigned = tenure(5, Some("resigned"));
    let expired = tenure(5, Some("expired"));
    assert!(
        is_history_incomplete(&handle, &[])
            && is_history_incomplete(&handle, std::slice::from_ref(&resigned))
    );
    assert!(is_history_incomplete(&handle, &[expired, tenure(7, None)]));
    assert!(!is_history_incomplete(&handle, &[resigned, tenure(7, None)]));
}

#[test]
fn removing_election_drops_cached_history() {
    let handle = DriverHandle::new(CandidateInfo::example("orders", RETRY_INTERVAL), clock::now());
    let mut record = BucketRecorder::default();
    record.add(Bucket::SingleElections, handle.for_steering());
    record.known = ["orders", "other"]
        .map(|name| HistoryEntry { election: name.to_owned(), ..HistoryEntry::default() }.note())
        .into();
    record.remove(&handle.for_steering());
    assert_eq!(record.known.iter().filter_map(election_of).collect::<Vec<_>>(), ["other"]);
}
