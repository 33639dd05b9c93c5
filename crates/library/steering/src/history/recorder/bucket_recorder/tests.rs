//! Tests of the recorder.

use quorate_runtime::{CandidateInfo, DriverHandle, ElectionReason};

use super::*;
use crate::tests::tenure;

#[test]
fn while_voters_refuse_notes_no_more_leaderships_are_kept_than_they_would_keep() {
    let mut record = BucketRecorder::default();
    for term in 1..=150 {
        record.queue(tenure! { term });
        record.queue(tenure! { term, to: Some(String::new()) });
    }
    assert_eq!((record.unwritten.len(), record.unwritten[0].term), (MAX_NOTES, 51));
}

#[test]
fn further_changes_do_not_put_off_a_write() {
    let due = Some(clock::now().at);
    let mut record = BucketRecorder { due, ..BucketRecorder::default() };
    record.queue(Tenure::default());
    record.schedule_sync();
    assert_eq!(record.due, due);
}

#[test]
fn the_notes_are_read_again_until_the_present_leader_and_the_one_before_have_written() {
    let begun = clock::now();
    let handle = DriverHandle::new(CandidateInfo::example("orders", RETRY_INTERVAL), begun);
    handle.elected(begun, 7, begun.at.plus(RESYNC_INTERVAL), ElectionReason::Vacant);
    let handle = handle.for_steering();
    let tenure = |term, ended: Option<&str>| {
        tenure! {
            term,
            to: ended.map(|_| String::new()),
            ended: ended.map(str::to_owned)
        }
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
fn entries_of_a_removed_election_are_forgotten() {
    let handle = DriverHandle::new(CandidateInfo::example("orders", RETRY_INTERVAL), clock::now());
    let mut record = BucketRecorder::default();
    record.add(Bucket::Singles, handle.for_steering());
    record.known = ["orders", "other"].map(|name| tenure! { election: name.to_owned() }.note()).into();
    record.remove(&handle.for_steering());
    assert_eq!(record.known.iter().filter_map(election_of).collect::<Vec<_>>(), ["other"]);
}
