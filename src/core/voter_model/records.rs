//! Where records are written, noted and removed.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    Ballot, Belonging, Bug, FORMAT, FORMAT_1, Instance, KeyValue, LONGEST_TTL, Mutation, OldRecord, Record,
    RecordLocation, RequestContext, ServerLife, Standing, StoredMemory, VoterResponse, group_of,
    observer_wait,
};

impl RequestContext<'_> {
    pub(super) fn begin_memory(&mut self, proposal: u128) {
        let old = self.memory.take();
        let run = self.server.run;
        let instance = if self.planted.has(Bug::InstanceRepeated) {
            Instance { proposal: 0, time_us: 0, run: ServerLife { process: [0; 20], history: [0; 20] } }
        } else {
            Instance { proposal, time_us: self.server.time_us, run }
        };
        let (belonging, highest, longest_ttl) =
            old.map_or((None, 0, Duration::ZERO), |old| (old.belonging, old.highest, old.longest_ttl));
        *self.memory = Some(StoredMemory {
            belonging: belonging.filter(|_| !self.planted.has(Bug::ElectorateDropped)),
            run,
            instance,
            floor: None,
            highest,
            waited: Duration::ZERO,
            longest_ttl,
            removals: 0,
            records: BTreeMap::new(),
            removed: BTreeMap::new(),
            noted: BTreeMap::new(),
        });
        self.is_lost = false;
    }

    /// While a record of format 1 counts, the memory has a note of it: a held record without a holder. So the name is
    /// not free if the old record alone is lost, and candidates have to watch the note first. Its version grows each
    /// time: a candidate may have watched it after an earlier loss.
    pub(super) fn note_old_record(&mut self) {
        let Some(old) = self.keys.old.as_ref().map(|old| old.record) else { return };
        if self.planted.has(Bug::OldRecordNotNoted) {
            return;
        }
        // Its next holder may have twice the ttl.
        let ttl = (2 * old.ttl.unwrap_or(LONGEST_TTL)).min(LONGEST_TTL);
        let Some(memory) = self.live() else { return };
        let before = self.in_memory(memory);
        let is_noted = memory.records.contains_key(self.caller.election)
            && (before.holder, before.released) == (None, false);
        let ttl = before.ttl.filter(|_| is_noted).max(Some(ttl));
        let stays = is_noted && ttl == before.ttl && self.planted.has(Bug::NoteNotRenewed);
        let (version, term, election) = (before.version + 1, before.term.max(old.term), self.caller.election);
        let Some(memory) = self.live_mut() else { return };
        if !stays {
            let note = Record { version, released: false, term, ttl, holder: None };
            memory.records.insert(election.into(), note);
        }
        // Without a floor, a highest term would look like that of lost data.
        if memory.floor.is_some() {
            memory.highest = memory.highest.max(old.term);
        }
    }

    fn store_in_memory(&mut self, record: Record) {
        let (election, planted) = (self.caller.election, self.planted);
        if let Some(memory) = self.live_mut() {
            memory.records.insert(election.into(), record);
            // A floor may come late, and be lower than what a holder has stored by then.
            if memory.floor.is_some() || !planted.has(Bug::TermBeforeFloorForgotten) {
                memory.highest = memory.highest.max(record.term);
            }
        }
    }

    /// The memory belongs to the caller's voters from now on.
    pub(super) fn belong(&mut self) {
        let caller = self.caller;
        if let Some(memory) = self.live_mut() {
            memory.belonging.get_or_insert_with(|| Belonging::of(caller, FORMAT));
        }
    }

    pub(super) fn remove_released(&mut self) {
        let (election, planted) = (self.caller.election, self.planted);
        if let Some(memory) = self.live_mut() {
            memory.remove_released(election, planted);
        }
    }

    /// The only place that renews a holder's lease; a foreign lease key is left alone.
    pub(super) fn renew(
        &mut self,
        place: RecordLocation,
        mut record: Record,
        ballot: Ballot,
        ttl: Duration,
    ) -> VoterResponse {
        record.version += 1;
        record.ttl = Some(ttl);
        if let Some(memory) = self.live_mut() {
            // A new memory keeps this value if the server restarts with its data.
            memory.longest_ttl = memory.longest_ttl.max(ttl);
        }
        let place = self.store(place, record, ballot);
        self.keys.renew(self.server, KeyValue::of(place, ballot), ttl, FORMAT);
        VoterResponse::Granted { term: record.term, version: record.version }
    }

    /// Writes format 1 where a released program keeps a record, so that old and new programs read the same. Removes
    /// such a record if it is from an earlier life of the server.
    pub(super) fn store(&mut self, place: RecordLocation, record: Record, ballot: Ballot) -> RecordLocation {
        let is_left = self.planted.has(Bug::OldRecordNotConverted) || self.planted.has(Bug::OldRecordIgnored);
        let is_current = self.keys.old.as_ref().filter(|_| !is_left).map(|old| self.is_alive(old.run));
        let instance = match (place, is_current) {
            (RecordLocation::Format1, _) => None,
            (_, Some(true)) => {
                // A new instance: no ballot has the same version twice.
                Some(Instance { proposal: ballot.0, time_us: record.version, run: self.server.run })
            }
            (_, is_current) => {
                if is_current.is_some() {
                    self.keys.old = None;
                }
                self.store_in_memory(record);
                return RecordLocation::Memory;
            }
        };
        let belonging = Some(Belonging::of(self.caller, FORMAT_1));
        if let Some(old) = self.keys.old.as_mut() {
            let instance = instance.unwrap_or(old.instance);
            *old =
                OldRecord { belonging, run: self.server.run, standing: Standing::Member, instance, record };
        }
        self.note_old_record();
        RecordLocation::Format1
    }
}

impl StoredMemory {
    /// Removes a released record once the name is free without it. Later candidates find its numbers in those of its
    /// group.
    fn remove_released(&mut self, election: &str, planted: Mutation) {
        let Some(&record) = self.records.get(election).filter(|record| record.released) else { return };
        let is_old_enough = self.is_older_than(record.ttl.unwrap_or(LONGEST_TTL), planted);
        if !is_old_enough && !planted.has(Bug::RemovedTooEarly) {
            return;
        }
        self.records.remove(election);
        if !planted.has(Bug::RemovedVersionForgotten) {
            self.removals = record.version.max(self.removals + 1);
        }
        let others = self.removed.entry(group_of(election)).or_insert(Record::NONE);
        *others = Record {
            version: self.removals,
            released: true,
            term: if planted.has(Bug::RemovedTermForgotten) {
                others.term
            } else {
                others.term.max(record.term)
            },
            ttl: if planted.has(Bug::RemovedTtlForgotten) { others.ttl } else { others.ttl.max(record.ttl) },
            holder: record.holder,
        };
    }

    /// Clears up records of crashed holders, and of names released when the memory was too young to remove them. Each
    /// count notes versions with the memory's age. Time counted later has passed since then, no matter which candidate
    /// counts it. So a holder that has not renewed is over, as if one candidate had watched it.
    pub(super) fn clear_up(&mut self, planted: Mutation) {
        let before = std::mem::take(&mut self.noted);
        for (election, &(version, since)) in &before {
            let Some(record) = self.records.get_mut(election) else { continue };
            if record.version != version && !planted.has(Bug::ClearedUpUnseen) {
                continue;
            }
            // Twice as long as a candidate watches a record, so that candidates can take it unchanged before.
            let wait = 2 * observer_wait(record.ttl.unwrap_or(LONGEST_TTL));
            let is_over = self.waited.saturating_sub(since) >= wait;
            if !record.released && (is_over || planted.has(Bug::ClearedUpTooSoon)) {
                // Names no holder: the former one may still lead elsewhere, and take this voter back.
                *record = Record { released: true, version: record.version + 1, holder: None, ..*record };
            }
            self.remove_released(election, planted);
        }
        // The note of a record of format 1 is not renewed with it, so it is not cleared up.
        let may_be_left = |record: &Record| record.released || record.holder.is_some();
        let left = self.records.iter().filter(|(_, record)| may_be_left(record));
        let is_same = |version| move |noted: &&(u64, Duration)| noted.0 == version;
        let noted = |election, version| before.get(election).filter(is_same(version)).copied();
        let now = self.waited;
        self.noted = left
            .map(|(election, record)| {
                (election.clone(), noted(election, record.version).unwrap_or((record.version, now)))
            })
            .collect();
    }
}
