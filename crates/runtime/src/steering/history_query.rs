//! Reads the history at the voters, for commands.

use futures_util::stream::{self, StreamExt};
use quorate_host::clock;

use super::history::{Tenure, merged};
use super::note_store::{Bucket, NoteStore};
use super::recording::{BUCKETS_AT_ONCE, READ_DELAY};

/// The latest leaderships of an election, or of all of the key prefix, oldest first. `None` if no quorum of voters
/// responds.
pub async fn read(note_store: &NoteStore, election: Option<&str>) -> Option<Vec<Tenure>> {
    let buckets: Vec<_> =
        election.map_or_else(|| Bucket::all().collect(), |one| vec![Bucket::Singles, Bucket::of_set(one)]);
    let mut reading =
        stream::iter(buckets).map(|bucket| note_store.history(bucket, &[])).buffered(BUCKETS_AT_ONCE);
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
