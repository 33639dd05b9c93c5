//! Reads the history at the voters, for commands, and for candidates whose rivals record it in another
//! bucket. Copies it to new voters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use quorate_host::clock;
use quorate_proto::VoterSet;
use quorate_redis::{MAX_NOTES, MAX_SLOTS, Note, Scope, Selection, slot_name};
use quorate_runtime::{HistoryEntry, WallTime};

use super::bucket::Bucket;
use super::retention::ordered_writes;
use super::{StoredEntry, merge_history, parse_tenures, reconcile_gaps, with_inferred_ends};
use crate::notes::store::{NoteStore, Responses};

/// How long a reader of the history waits after a change, so that the leaders have written by then.
pub(crate) const READ_DELAY: Duration = Duration::from_secs(1);
/// How many buckets (parts of the history) are read or written at a time.
pub(crate) const MAX_CONCURRENT_BUCKETS: usize = 8;
/// How many buckets (parts of the history) one request reads. A full one takes a server about half a
/// millisecond.
const BUCKETS_PER_REQUEST: usize = 8;
/// How many buckets (parts of the history) are copied concurrently: up to 3 MB, which must arrive within one
/// timeout. A silent voter costs a timeout for each of the four batches.
const BUCKETS_COPIED_AT_ONCE: usize = 33;
/// How long a leader may take to record why its term ended, in microseconds: twice the [`READ_DELAY`].
const END_REASON_TIMEOUT_US: u64 = 2_000_000;
/// How many names of single elections one read of a bucket selects.
const NAMES_PER_SELECTION: usize = 200;
/// How many leaderships of each single election are read if there are several: as many as a set keeps.
const LATEST_OF_SEVERAL: usize = 10;

/// The latest leaderships of an election, oldest first. `None` if no quorum of voters responds.
pub async fn read(note_store: &NoteStore, election: &str) -> Option<Vec<HistoryEntry>> {
    let selection = Selection::Elections { names: [election.to_owned()].into(), latest: MAX_NOTES };
    Some(merge_history(read_buckets(note_store, &Bucket::of(election), &selection).await?.lists()))
}

/// Reads the history of all slots of `name`, or of the whole key prefix. If a term has just ended, waits for
/// its leader to record why. `None` if no quorum responds.
pub async fn read_settled(note_store: &NoteStore, name: Option<&str>) -> Option<Vec<HistoryEntry>> {
    let history = read_slots(note_store, name).await?;
    let recent_cutoff = WallTime::from_micros(clock::now().wall_us.saturating_sub(END_REASON_TIMEOUT_US));
    if !history.iter().any(|tenure| tenure.is_expired() && tenure.end() > Some(recent_cutoff)) {
        return Some(history);
    }
    tokio::time::sleep(READ_DELAY).await;
    read_slots(note_store, name).await
}

/// The latest leaderships of each of these elections, as far as these `voters` have them. Reads each bucket once,
/// however many of the names it has.
pub async fn read_by_election(
    note_store: &NoteStore,
    mut voters: VoterSet,
    names: &[String],
) -> BTreeMap<String, Vec<HistoryEntry>> {
    let latest = if names.len() == 1 { MAX_NOTES } else { LATEST_OF_SEVERAL };
    let singles = names
        .chunks(NAMES_PER_SELECTION)
        .map(|some| (Bucket::SingleElections, Selection::Elections { names: some.into(), latest }));
    let shared: BTreeSet<_> =
        names.iter().map(|name| Bucket::for_set(name)).chain([Bucket::Legacy]).collect();
    let reads: Vec<_> = shared.into_iter().map(|bucket| (bucket, Selection::All)).chain(singles).collect();

    let key = |scope: &Scope, (bucket, selection): &(Bucket, Selection)| bucket.key(scope, selection);
    let responses = note_store.read_many(&mut voters, &reads, key, BUCKETS_PER_REQUEST).await;
    by_election(with_inferred_ends(parse_tenures(responses.iter().flat_map(Responses::notes))))
}

/// Groups leaderships by their elections, and sorts each group by term.
pub(crate) fn by_election(mut tenures: Vec<HistoryEntry>) -> BTreeMap<String, Vec<HistoryEntry>> {
    tenures.sort_by_key(|tenure| tenure.term);
    let mut grouped = BTreeMap::<_, Vec<_>>::new();
    for tenure in tenures {
        grouped.entry(tenure.election.clone()).or_default().push(tenure);
    }
    grouped
}

async fn read_slots(note_store: &NoteStore, name: Option<&str>) -> Option<Vec<HistoryEntry>> {
    let mut history = if let Some(name) = name {
        let slots = (0..MAX_SLOTS).map(|slot| slot_name(name, slot));
        let selection = Selection::Elections { names: slots.clone().collect(), latest: MAX_NOTES };
        let buckets = Vec::from_iter(slots.flat_map(|slot| Bucket::of(&slot)).collect::<BTreeSet<_>>());
        let reads =
            buckets.chunks(BUCKETS_PER_REQUEST).map(|some| read_buckets(note_store, some, &selection));
        let responses = join_all(reads).await.into_iter().collect::<Option<Vec<_>>>()?;
        with_inferred_ends(parse_tenures(responses.iter().flat_map(Responses::notes)))
    } else {
        let mut voters = note_store.list().active_voters();
        let history = read_all(note_store, &mut voters).await;
        note_store.list().is_quorum(voters).then_some(history)?
    };
    reconcile_gaps(&mut history);
    Some(history)
}

async fn read_buckets(store: &NoteStore, buckets: &[Bucket], selection: &Selection) -> Option<Responses> {
    let read = store.read(|scope| buckets.iter().map(|bucket| bucket.key(scope, selection)).collect()).await;
    store.is_quorum(&read).then_some(read)
}

/// The whole history of the key prefix, oldest first. Removes the voters that fail from `voters`.
pub(crate) async fn read_all(note_store: &NoteStore, voters: &mut VoterSet) -> Vec<HistoryEntry> {
    let buckets: Vec<_> = Bucket::all().collect();
    let key = |scope: &Scope, bucket: &Bucket| bucket.key(scope, &Selection::All);
    let responses = note_store.read_many(voters, &buckets, key, BUCKETS_PER_REQUEST).await;
    with_inferred_ends(parse_tenures(responses.iter().flat_map(Responses::notes)))
}

/// Copies the whole history to the voters that lack a part. Candidates repair only their own elections.
pub async fn replicate(note_store: &NoteStore) {
    let copy = async |bucket: Bucket| {
        let key = |scope: &Scope| bucket.key(scope, &Selection::All);
        let responses = note_store.exchange(key, &[]).await;
        let mut all = parse_tenures(responses.notes());
        // Write the oldest leaderships first, because a full voter evicts entries in the order in which they
        // were written.
        all.sort_by_key(|tenure| tenure.from);
        let all: Vec<_> = all.iter().map(HistoryEntry::note).collect();
        note_store.repair(key, &responses, |notes| ordered_writes(&all, notes)).await;
    };
    for buckets in Bucket::all().collect::<Vec<_>>().chunks(BUCKETS_COPIED_AT_ONCE) {
        join_all(buckets.iter().copied().map(copy)).await;
    }
}

/// The history entries about these elections in the buckets other than `own`. Which bucket a process writes
/// depends on how many campaigns it has. `None` if no quorum responds.
pub(crate) async fn read_other_buckets(
    note_store: &NoteStore,
    own: Bucket,
    elections: BTreeSet<String>,
    latest: usize,
    grace: Duration,
) -> Option<Vec<Note>> {
    let mut buckets: BTreeSet<_> = elections.iter().flat_map(|election| Bucket::of(election)).collect();
    buckets.remove(&own);
    let selection = &Selection::Elections { names: elections.into_iter().collect(), latest };
    let read = |one: Bucket| note_store.exchange_within(move |scope| one.key(scope, selection), &[], grace);
    let reads: Vec<_> = buckets.into_iter().map(read).collect();
    let responses: Vec<_> = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_BUCKETS).collect().await;
    let is_complete = responses.iter().all(|of_bucket| note_store.is_quorum(of_bucket));
    is_complete.then(|| responses.iter().flat_map(Responses::notes).cloned().collect())
}
