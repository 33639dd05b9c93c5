//! Reads the history at the voters, for commands, and for candidates whose rivals record it in another bucket.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use quorate_host::clock;
use quorate_redis::Note;

use super::history::{Tenure, election_of, merged};
use super::history_recorder::{MAX_CONCURRENT_BUCKETS, READ_DELAY};
use super::note_store::{Bucket, NoteStore};

/// The latest leaderships of an election, or of all of the key prefix, oldest first. `None` if no quorum of voters
/// responds.
pub async fn read(note_store: &NoteStore, election: Option<&str>) -> Option<Vec<Tenure>> {
    let buckets: Vec<_> =
        election.map_or_else(|| Bucket::all().collect(), |one| vec![Bucket::Singles, Bucket::for_set(one)]);
    let mut reading =
        stream::iter(buckets).map(|bucket| note_store.history(bucket, &[])).buffered(MAX_CONCURRENT_BUCKETS);
    let mut all = Vec::new();
    while let Some(responses) = reading.next().await {
        if !note_store.is_quorum(&responses) {
            return None;
        }
        all.extend(responses.into_iter().map(|(_, notes)| notes));
    }
    let mut history = merged(&all);
    history.retain(|tenure| election.is_none_or(|one| one == tenure.election));
    Some(history)
}

/// The same, once a leader that has just ended has had the time to write down why.
pub async fn read_settled(note_store: &NoteStore, election: Option<&str>) -> Option<Vec<Tenure>> {
    let history = read(note_store, election).await?;
    let wall_us = clock::now().wall_us;
    if !history.iter().any(|tenure| tenure.is_unsettled(wall_us)) {
        return Some(history);
    }
    tokio::time::sleep(READ_DELAY).await;
    read(note_store, election).await
}

/// The notes about these elections in the bucket of each that is not `own`. Which of the two a process writes depends on
/// how many campaigns it has.
pub(super) async fn read_elsewhere(
    note_store: &NoteStore,
    own: Bucket,
    elections: BTreeSet<String>,
    grace: Duration,
) -> Vec<Note> {
    let other =
        |election: &String| if own == Bucket::Singles { Bucket::for_set(election) } else { Bucket::Singles };
    let buckets: BTreeSet<_> = elections.iter().map(other).collect();
    let reads: Vec<_> =
        buckets.into_iter().map(|bucket| note_store.history_within(bucket, &[], grace)).collect();
    let responses: Vec<_> = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_BUCKETS).concat().await;
    let notes = responses.into_iter().flat_map(|(_, notes)| notes);
    notes.filter(|note| election_of(note).is_some_and(|name| elections.contains(name))).collect()
}
