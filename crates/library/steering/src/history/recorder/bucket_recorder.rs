//! Writes, reads and repairs the history of the elections that share a bucket (a part of the history that one
//! request reads).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Moment, Term};
use quorate_redis::{MAX_NOTES, Note, Scope, Selection};
use quorate_runtime::{ElectionEvent, ElectionEventKind, HistoryEntry, SteeringHandle};

use super::WRITE_DELAY;
use super::churn_trackers::{ChurnTrackers, new_tenure};
use crate::churn::pods::PodStarts;
use crate::history::bucket::Bucket;
use crate::history::query::{READ_DELAY, read_other_buckets};
use crate::history::retention::{removal_writes, repair_writes, take_excess};
use crate::history::{StoredEntry, has_end, parse_tenures, with_inferred_ends};
use crate::notes::election_of;
use crate::notes::store::{NoteStore, Responses};

/// How often a candidate rereads the history while a leader's entry is missing. A busy leader writes late,
/// and a leader that has crashed never writes. Each wait is one [`READ_DELAY`] longer
/// than the last.
const MAX_REREADS: u32 = 6;
/// Like `MAX_REREADS`, but for the history of sets. Lower, because among so many elections some crashed
/// leader's entry is nearly always missing.
const MAX_SET_REREADS: u32 = 2;
/// Interval of attempts to write the history while fewer than a quorum of voters respond.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often a leader checks whether the voters still have the history. A voter that has lost its data gets
/// it again.
const RESYNC_INTERVAL: Duration = Duration::from_mins(1);
/// How often every candidate checks the history during a pause, when voters may restart in quick succession.
const PAUSED_RESYNC_INTERVAL: Duration = Duration::from_secs(15);
/// How long after a crash the restarted container may still record it: twice the kubelet's longest backoff.
const MAX_RESTART_DELAY: Duration = Duration::from_mins(10);
/// How many leaderships are kept of each election of a set, so that one that churns does not push out the
/// others.
const MAX_PER_ELECTION: usize = 10;
/// How many leaderships a process reads for all its single elections. Each gets at least
/// [`MAX_PER_ELECTION`].
const MAX_SINGLE_ELECTION_TENURES: usize = 500;

/// The elections whose history is in one bucket.
#[derive(Default)]
pub(super) struct BucketRecorder {
    /// The handles by election name. A process may have several candidates in one election.
    pub(super) elections: BTreeMap<String, Vec<SteeringHandle>>,
    /// The present leaderships of this process.
    own_tenures: BTreeMap<(String, Term), HistoryEntry>,
    pub(super) unwritten: Vec<HistoryEntry>,
    /// The history notes of `elections`, kept to repair voters that lose them.
    known: Vec<Note>,
    /// The names of the `known` history entries that no voter had at the last repair.
    restored_note_names: BTreeSet<String>,
    /// The history entries about `elections` that other processes have written to another bucket.
    other_bucket_notes: Vec<Note>,
    /// The single elections whose history has not been looked up in other buckets yet.
    pending_lookups: BTreeSet<String>,
    /// How often the history has been read since the last election event.
    reads_since_event: u32,
    pub(super) due: Option<Moment>,
    /// The extra delay before a read, which grows with the number of members in the set.
    pub(super) extra_read_delay: Duration,
    pub(super) churn_trackers: ChurnTrackers,
}

impl BucketRecorder {
    pub(super) fn is_due(&self, now: Moment) -> bool {
        self.due.is_some_and(|due| due.is_at_or_before(now))
    }

    pub(super) fn add(&mut self, bucket: Bucket, handle: SteeringHandle) {
        let election = handle.candidate_info().election.clone();
        if bucket == Bucket::SingleElections {
            self.pending_lookups.insert(election.clone());
        }
        self.churn_trackers.for_election(&election);
        self.elections.entry(election).or_default().push(handle);
        self.schedule_sync();
    }

    pub(super) fn remove(&mut self, handle: &SteeringHandle) {
        let election = &handle.candidate_info().election;
        let Some(handles) = self.elections.get_mut(election) else { return };
        handles.retain(|other| !other.is_same_candidate(handle));
        if handles.is_empty() {
            self.elections.remove(election);
            self.churn_trackers.remove(election);
            self.pending_lookups.remove(election);
            // The cached entries go stale. If the election returns, an open entry would pass for a crash.
            self.known.retain(|note| election_of(note) != Some(election));
            // Forget the election's open leaderships: if its task was dropped, no event has ended them.
            self.own_tenures.retain(|(led, _), _| led != election);
        }
    }

    pub(super) fn on_event(&mut self, handle: &SteeringHandle, event: &ElectionEvent) {
        let wall_us = clock::now().wall_us;
        let info = handle.candidate_info();
        let view = handle.view();
        match (event.kind, event.term) {
            (ElectionEventKind::Elected, Some(term)) => {
                let mut tenure =
                    new_tenure(handle, &info.leading(term), view.term_start_us(term).unwrap_or(wall_us));
                tenure.address.clone_from(&info.address);
                tenure.revision.clone_from(&info.revision);
                tenure.job.clone_from(&info.job);
                tenure.started = view.steering.started;
                tenure.nobody_led_ms = view
                    .steering
                    .leaderless_time_before(term)
                    .map(|gap| (gap.as_secs_f64() * 1e4).round() / 10.0);

                self.own_tenures.insert((info.election.clone(), term), tenure.clone());
                self.churn_trackers.for_election(&info.election).record_observed(tenure.clone());
                self.queue(tenure);
            }
            (_, Some(term)) if let Some(ended) = &event.ended => {
                let Some(mut led) = self.own_tenures.remove(&(info.election.clone(), term)) else { return };
                led.record_end(ended);
                self.churn_trackers.for_election(&info.election).record_observed(led.clone());
                self.queue(led);
            }
            (ElectionEventKind::LeaderChanged, ..) if let Some(leader) = &event.leader => {
                self.churn_trackers.on_leader(handle, leader);
            }
            _ => {}
        }

        self.schedule_sync();
    }

    /// Reads the history again if it has a recent crash of unknown cause. The container that has just started may be
    /// the one that was killed, and then records that.
    pub(super) fn on_pod_start(&mut self, now: Duration) {
        let is_unexplained = |tenure: &HistoryEntry| {
            tenure.is_expired() && tenure.end().is_some_and(|end| now < end.since_1970() + MAX_RESTART_DELAY)
        };
        if self.elections.values().flatten().any(|one| one.view().steering.history.iter().any(is_unexplained))
        {
            self.schedule_sync();
        }
    }

    /// Updates the metrics of churn, and queues what this leader has found out about rollouts.
    pub(super) fn count_churn(&mut self, pods: &PodStarts) {
        let amendments = self.churn_trackers.count(&self.elections, pods);
        // An amendment must not push a leadership out of the queue.
        let capacity = MAX_NOTES.saturating_sub(self.unwritten.len());
        for tenure in amendments.into_iter().take(capacity) {
            tracing::debug!(election = %tenure.election, term = tenure.term, rollout = tenure.rollout,
                "history: recording whether a rollout stopped this leader");
            self.queue(tenure);
            self.schedule_sync();
        }
    }

    /// Schedules the next read or write of the history after an election event. An earlier schedule stays, or
    /// nothing would be written while leaders churn. Only a read for a bucket with one election is postponed.
    fn schedule_sync(&mut self) {
        let only_reads = self.unwritten.is_empty();
        let due =
            clock::now().at.plus(if only_reads { READ_DELAY + self.extra_read_delay } else { WRITE_DELAY });
        let before = if only_reads && self.elections.len() <= 1 { None } else { self.due };
        self.due = Some(before.map_or(due, |before| before.earliest(due)));
        self.reads_since_event = 0;
    }

    fn queue(&mut self, tenure: HistoryEntry) {
        self.unwritten.retain(|before| (before.term, &before.election) != (tenure.term, &tenure.election));
        // Bound the queue, because voters may refuse writes for ever. A voter keeps no more than `MAX_NOTES`
        // entries anyway.
        if self.unwritten.len() == MAX_NOTES {
            self.unwritten.remove(0);
        }
        self.unwritten.push(tenure);
    }

    /// Writes this process's new history entries, reads and repairs the bucket, and schedules the next call.
    pub(super) async fn write(&mut self, note_store: &NoteStore, bucket: Bucket, grace: Duration) {
        let latest = self.tenures_per_election(bucket);
        let responses = self.exchange(note_store, bucket, grace).await;
        self.churn_trackers.on_read(note_store.is_quorum(&responses));
        if !note_store.is_quorum(&responses) {
            self.due = Some(clock::now().at.plus(RETRY_INTERVAL));
            return;
        }

        let mut elected = std::mem::take(&mut self.unwritten);
        let written: Vec<_> = elected.iter().map(HistoryEntry::note).collect();
        elected.retain(|tenure| tenure.to.is_none());
        let stored: BTreeSet<_> = responses.notes().map(|note| &note.name).collect();
        if bucket == Bucket::SingleElections {
            self.prune_cache(&stored, &written);
        }

        let all = responses.notes().chain(&self.known);
        let mut history = parse_tenures(
            all.filter(|note| election_of(note).is_some_and(|name| self.elections.contains_key(name))),
        );
        let surplus = take_excess(&mut history, latest, bucket.capacity());
        self.known = history.iter().map(HistoryEntry::note).collect();

        let split = self.elections_to_look_up(&history);
        if !split.is_empty()
            && let Some(read) = read_other_buckets(note_store, bucket, split, latest, grace).await
        {
            self.add_from_other_buckets(bucket, &read);
        }
        if !self.other_bucket_notes.is_empty() {
            history = parse_tenures(self.known.iter().chain(&self.other_bucket_notes));
        }

        // Do not reread a full bucket: a missing leadership may have been evicted, and would never appear.
        let has_room =
            bucket == Bucket::SingleElections || responses.iter().all(|(_, notes)| notes.len() < MAX_NOTES);
        if !has_room {
            self.churn_trackers.on_full_bucket();
        }
        self.reads_since_event += 1;
        let max_rereads = if bucket == Bucket::SingleElections { MAX_REREADS } else { MAX_SET_REREADS };
        let is_late =
            self.publish_history(history, &elected) && has_room && self.reads_since_event <= max_rereads;

        // The leader rewrites history entries that voters have lost. A paused election has no leader, so
        // every candidate does that.
        let should_repair = !self.own_tenures.is_empty()
            || self.elections.values().flatten().any(|one| one.view().steering.is_paused());
        let resync_interval = should_repair.then_some(if self.own_tenures.is_empty() {
            PAUSED_RESYNC_INTERVAL
        } else {
            RESYNC_INTERVAL
        });
        let wait = if is_late || !elected.is_empty() {
            Some(READ_DELAY * self.reads_since_event + self.extra_read_delay)
        } else {
            resync_interval
        };

        let key = |scope: &Scope| bucket.key(scope, &Selection::All);
        // Right after an election, a repair could overwrite the end that the previous leader is recording.
        // The next call follows soon.
        if should_repair && elected.is_empty() {
            note_store
                .repair(key, &responses, |notes| {
                    repair_writes(&self.known, &surplus, notes, bucket.capacity())
                })
                .await;
            let missing = self.known.iter().filter(|note| !stored.contains(&note.name));
            self.restored_note_names = missing.map(|note| note.name.clone()).collect();
        } else if bucket != Bucket::SingleElections {
            note_store.repair(key, &responses, |notes| removal_writes(&surplus, notes)).await;
        } else if !written.is_empty() {
            // Copy the older history from other buckets now. Once other candidates see this leader's entry,
            // they stop looking there.
            let past: Vec<_> = self.other_bucket_notes.iter().filter(|note| has_end(note)).cloned().collect();
            note_store
                .repair(key, &responses, |notes| repair_writes(&past, &[], notes, bucket.capacity()))
                .await;
        }

        self.due = wait.map(|wait| clock::now().at.plus(wait));
    }

    /// How many leaderships of each election the recorder keeps.
    fn tenures_per_election(&self, bucket: Bucket) -> usize {
        let share = MAX_SINGLE_ELECTION_TENURES / self.elections.len().max(1);
        if bucket == Bucket::SingleElections {
            share.clamp(MAX_PER_ELECTION, MAX_NOTES)
        } else {
            MAX_PER_ELECTION
        }
    }

    /// Writes the pending history entries, and returns the stored entries of each voter that responds.
    async fn exchange(&self, note_store: &NoteStore, bucket: Bucket, grace: Duration) -> Responses {
        let notes: Vec<_> = self.unwritten.iter().map(HistoryEntry::note).collect();
        let selection = if bucket == Bucket::SingleElections {
            let names = self.elections.keys().cloned().collect();
            Selection::Elections { names, latest: self.tenures_per_election(bucket) }
        } else {
            Selection::All
        };
        note_store.exchange_within(|scope| bucket.key(scope, &selection), &notes, grace).await
    }

    /// Forgets evicted history entries, and cancels lookups in other buckets that are no longer needed.
    /// `stored` names the entries in [`Bucket::SingleElections`].
    fn prune_cache(&mut self, stored: &BTreeSet<&String>, written: &[Note]) {
        // Forget an entry that is still missing after a repair, because the voters have evicted it. But if
        // its election has fewer entries than voters always keep, the repair has failed and is retried.
        let restored_note_names = std::mem::take(&mut self.restored_note_names);
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, election) in stored.iter().filter_map(|name| name.split_once(' ')) {
            *counts.entry(election).or_default() += 1;
        }

        let has_room = |note: &Note| {
            stored.contains(&note.name)
                || !restored_note_names.contains(&note.name)
                || election_of(note).and_then(|election| counts.get(election)) < Some(&MAX_PER_ELECTION)
        };
        self.known.retain(has_room);
        self.other_bucket_notes.retain(has_room);

        self.other_bucket_notes.retain(|note| !stored.contains(&note.name));
        // An entry by another leader proves that the election's older history has been copied to this bucket.
        let own = self.own_tenures.values().map(HistoryEntry::note).chain(written.iter().cloned());
        let own: BTreeSet<_> = own.map(|note| note.name).collect();
        for (_, election) in
            stored.iter().filter(|name| !own.contains(**name)).filter_map(|name| name.split_once(' '))
        {
            self.pending_lookups.remove(election);
        }
    }

    fn add_from_other_buckets(&mut self, bucket: Bucket, read: &[Note]) {
        let latest_of = |one: &[Note], other: &[Note]| -> Vec<Note> {
            let ours = |note: &&Note| election_of(note).is_some_and(|name| self.elections.contains_key(name));
            let mut tenures = parse_tenures(one.iter().chain(other).filter(ours));
            take_excess(&mut tenures, self.tenures_per_election(bucket), bucket.capacity());
            tenures.iter().map(HistoryEntry::note).collect()
        };
        let mut other_bucket_notes = latest_of(read, &self.other_bucket_notes);
        if bucket == Bucket::SingleElections {
            // Include the entries from other buckets in future repairs. Their writer may be gone, and no
            // other process would restore them.
            self.known = latest_of(&self.known, &other_bucket_notes);
            other_bucket_notes.retain(|note| self.known.iter().any(|known| known.name == note.name));
        }
        self.other_bucket_notes = other_bucket_notes;
        self.pending_lookups.clear();
    }

    /// The elections to look up in other buckets: new ones, recently changed ones that had history entries
    /// there, and those whose leader is missing from `history`.
    fn elections_to_look_up(&self, history: &[HistoryEntry]) -> BTreeSet<String> {
        let now = clock::now().at;
        let recorded: BTreeSet<_> = history.iter().map(|tenure| (&tenure.election, tenure.term)).collect();
        let had_notes: BTreeSet<_> = self.other_bucket_notes.iter().filter_map(election_of).collect();
        let split = self.elections.iter().filter(|(election, handles)| {
            let mut leaders =
                handles.iter().filter(|one| !one.holds(now)).filter_map(|one| one.view().leader(now));
            self.pending_lookups.contains(*election)
                || self.reads_since_event <= MAX_REREADS && had_notes.contains(election.as_str())
                || leaders.any(|leader| !recorded.contains(&(*election, leader.term)))
        });
        split.map(|(election, _)| election.clone()).collect()
    }

    /// Sets the history in each election's status. Returns whether a leader's history entry is still missing.
    fn publish_history(&self, history: Vec<HistoryEntry>, elected: &[HistoryEntry]) -> bool {
        let mut by_election: BTreeMap<String, Vec<HistoryEntry>> = BTreeMap::new();
        for tenure in with_inferred_ends(history) {
            by_election.entry(tenure.election.clone()).or_default().push(tenure);
        }
        let mut is_late = false;
        for (election, handles) in &self.elections {
            let mut history = by_election.remove(election).unwrap_or_default();
            // The previous leader may not have recorded yet why its term ended.
            if let [.., before, _] = &mut history[..]
                && elected.iter().any(|tenure| tenure.election == *election)
            {
                before.clear_inferred_end();
            }
            for handle in handles {
                is_late |= is_history_incomplete(handle, &history);
                handle.set_history(history.clone());
            }
        }
        is_late
    }
}

/// Whether `history` lacks the start of the current term, or the end of the previous one.
fn is_history_incomplete(handle: &SteeringHandle, history: &[HistoryEntry]) -> bool {
    let leader = handle.view().leader(clock::now().at).map(|leader| leader.term);
    let open = history.last().filter(|last| last.to.is_none()).map(|last| last.term);
    open != leader || history.iter().rev().nth(1).is_some_and(HistoryEntry::is_expired)
}

#[cfg(test)]
mod tests;
