//! Reads the history at the voters, for commands, and for candidates whose rivals record it in another bucket.
//! Copies it to new voters.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use quorate_host::clock;
use quorate_redis::{MAX_NOTES, MAX_SLOTS, Note, slot_name};
use quorate_runtime::{Tenure, rfc3339};

use super::retention::in_order;
use super::{StoredTenure, gathered, merged, reconcile_gaps};
use crate::notes::store::{Bucket, BulkReader, NoteStore};

/// The same for candidates that only read: the leaders have written by then.
pub(crate) const READ_DELAY: Duration = Duration::from_secs(1);
/// How many buckets are read or written at a time.
pub(crate) const MAX_CONCURRENT_BUCKETS: usize = 8;
/// How many buckets one request reads. A full one takes a server about half a millisecond.
const BUCKETS_PER_REQUEST: usize = 8;
/// Up to 3 MB, which have to arrive within one timeout. A silent voter costs a timeout for each of the four parts.
const BUCKETS_COPIED_AT_ONCE: usize = 33;
/// For how long a failure is shown once another leadership has followed, in microseconds: five minutes, as on the page.
const FAILURE_SHOWN_US: u64 = 300_000_000;

/// The latest leaderships of an election, oldest first. `None` if no quorum of voters responds.
pub async fn read(note_store: &NoteStore, election: &str) -> Option<Vec<Tenure>> {
    let note_store = note_store.selecting([election.to_owned()], MAX_NOTES);
    Some(merged(&[note_store.read_buckets(&Bucket::of(election)).await?]))
}

/// The same for all slots of a name, or for the whole key prefix, once a leader that has just ended has had the time to
/// write down why.
pub async fn read_settled(note_store: &NoteStore, name: Option<&str>) -> Option<Vec<Tenure>> {
    let history = read_slots(note_store, name).await?;
    let wall_us = clock::now().wall_us;
    if !history.iter().any(|tenure| tenure.is_unsettled(wall_us)) {
        return Some(history);
    }
    tokio::time::sleep(READ_DELAY).await;
    read_slots(note_store, name).await
}

/// The last leadership of an election whose work has failed, if that was lately or nobody has led since.
pub async fn read_last_failure(note_store: &NoteStore, election: &str) -> Option<Tenure> {
    let history = read(note_store, election).await?;
    let lately = rfc3339(clock::now().wall_us.saturating_sub(FAILURE_SHOWN_US));
    let (later_ones, failure) =
        history.into_iter().rev().enumerate().find(|(_, tenure)| tenure.has_failed())?;
    (later_ones == 0 || failure.to.as_ref() > Some(&lately)).then_some(failure)
}

async fn read_slots(note_store: &NoteStore, name: Option<&str>) -> Option<Vec<Tenure>> {
    let notes = if let Some(name) = name {
        let slots = (0..MAX_SLOTS).map(|slot| slot_name(name, slot));
        let note_store = note_store.selecting(slots.clone(), MAX_NOTES);
        let buckets = Vec::from_iter(slots.flat_map(|slot| Bucket::of(&slot)).collect::<BTreeSet<_>>());
        let reads = buckets.chunks(BUCKETS_PER_REQUEST).map(|buckets| note_store.read_buckets(buckets));
        join_all(reads).await.into_iter().collect::<Option<Vec<_>>>()?
    } else {
        let mut reader = BulkReader::new(note_store, note_store.list().asked());
        let notes = reader.history().await;
        reader.has_quorum().then_some(notes)?
    };
    let mut history = merged(&notes);
    reconcile_gaps(&mut history);
    Some(history)
}

/// Gives each voter the leaderships that only others have. Candidates do that only for the elections that they lead.
pub async fn replicate(note_store: &NoteStore) {
    let copy = async |bucket| {
        let responses = note_store.history(bucket, &[]).await;
        let mut all = gathered(responses.iter().flat_map(|(_, notes)| notes));
        // Voters drop what was written first.
        all.sort_by(|one, other| one.from.cmp(&other.from));
        let all: Vec<_> = all.iter().map(Tenure::note).collect();
        note_store.replicate_history(bucket, &responses, |notes| in_order(&all, notes)).await;
    };
    for buckets in Bucket::all().collect::<Vec<_>>().chunks(BUCKETS_COPIED_AT_ONCE) {
        join_all(buckets.iter().copied().map(copy)).await;
    }
}

/// The notes about these elections in the buckets other than `own`. Which one a process writes depends on its version, and
/// on how many campaigns it has. `None` if no quorum responds.
pub(crate) async fn read_elsewhere(
    note_store: &NoteStore,
    own: Bucket,
    elections: BTreeSet<String>,
    latest: usize,
    grace: Duration,
) -> Option<Vec<Note>> {
    let mut buckets: BTreeSet<_> = elections.iter().flat_map(|election| Bucket::of(election)).collect();
    buckets.remove(&own);
    let note_store = note_store.selecting(elections, latest);
    let reads: Vec<_> =
        buckets.into_iter().map(|bucket| note_store.history_within(bucket, &[], grace)).collect();
    let responses: Vec<_> = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_BUCKETS).collect().await;
    let is_complete = responses.iter().all(|of_bucket| note_store.is_quorum(of_bucket));
    is_complete.then(|| responses.into_iter().flatten().flat_map(|(_, notes)| notes).collect())
}
