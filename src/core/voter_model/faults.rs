//! Changes of a voter's data that no request makes.

use std::time::Duration;

use super::{KeyValue, Server, StoredKey, VoterModel, expiry};

impl VoterModel {
    /// Everything is gone, as after `FLUSHALL` or a restart without data.
    pub fn flush(&mut self) {
        self.memory = None;
        self.keys.clear();
    }

    /// The lease key is gone and nothing else, as after a stray `DEL` or an eviction.
    pub fn drop_key(&mut self, election: &str) {
        if let Some(keys) = self.keys.get_mut(election) {
            keys.lease = None;
        }
    }

    /// All lease keys are gone.
    pub fn drop_keys(&mut self) {
        self.keys.values_mut().for_each(|keys| keys.lease = None);
    }

    /// The memory is gone and nothing else, as after a stray `DEL` or an eviction.
    pub fn drop_memory(&mut self) {
        self.memory = None;
    }

    /// The record of format 1 is gone and nothing else; `false` if there was none.
    pub fn drop_old_record(&mut self, election: &str) -> bool {
        self.keys.get_mut(election).is_some_and(|keys| keys.old.take().is_some())
    }

    /// Keeps only what the next operation depends on, for a search over memories of one election that tracks their
    /// changes itself: versions and instances begin anew, and released records lose their holder.
    #[cfg(any(test, feature = "planted-bugs"))]
    pub fn forget_history(&mut self) {
        use super::{Instance, Record};

        let settle = |record: &mut Record| {
            record.version = 1;
            record.holder = record.holder.filter(|_| !record.released);
        };
        if let Some(memory) = &mut self.memory {
            memory.instance = Instance { proposal: 0, time_us: 0, run: memory.run };
            memory.removals = 0;
            memory.noted.clear();
            memory.records.values_mut().for_each(settle);
            // Floor and removed terms are read only if there is no record, and the larger one counts.
            let removed = std::mem::take(&mut memory.removed).into_values().map(|record| record.term).max();
            let is_read = memory.records.is_empty();
            memory.floor = memory.floor.max(removed).map(|floor| if is_read { floor } else { 0 });
        }
        for old in self.keys.values_mut().filter_map(|keys| keys.old.as_mut()) {
            old.instance = Instance { proposal: 0, time_us: 0, run: old.run };
            settle(&mut old.record);
        }
    }

    /// Another election has stored this term, for a search over memories of one election.
    #[cfg(any(test, feature = "planted-bugs"))]
    pub fn store_other_term(&mut self, term: crate::core::Term) {
        if let Some(memory) = &mut self.memory {
            memory.highest = memory.highest.max(term);
        }
    }

    /// A classic Redlock client takes the lease key, if it is free.
    pub fn take_foreign(&mut self, election: &str, server: &Server, ttl: Option<Duration>) {
        self.expire(server);
        self.keys.entry(election.into()).or_default().lease.get_or_insert(StoredKey {
            value: KeyValue::Foreign,
            expires_ms: ttl.map(|ttl| expiry(server, ttl)),
        });
    }
}
