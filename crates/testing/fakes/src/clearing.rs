//! Garbage collection of the records of crashed holders, and of leftover released or pinned records.
//!
//! The script goes through a page of the memory at a time; the model takes all records as one page.

use std::time::Duration;

use quorate_proto::{Bug, TrustServers};
use quorate_proto::{MAX_TTL, MIN_TTL, observer_wait};

use super::{Record, RequestContext};

/// What garbage collection remembers about a record's version: usually the value of `waited` when it saw the
/// version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum VersionNote {
    /// The time that is added next may have begun before the version did.
    Before(Duration),
    /// This value arose after the version, so all time that is added to it has passed since.
    Since(Duration),
    /// The version is a grant over a pin. If it is released without a confirm, the record becomes a pin
    /// again.
    OverPin,
}

impl RequestContext<'_> {
    pub(super) fn collect_garbage(&mut self) {
        for (election, record) in self.memory.records.clone() {
            if self.is_recent(&election, record) {
                continue;
            }
            if !record.released && self.is_abandoned(&election, record) {
                self.force_release(&election, record);
            }
            self.memory.remove_released(&election, self.planted);
        }
    }

    /// Releases a record so that it names no holder: the former one may still lead elsewhere, and take this
    /// voter back.
    pub(super) fn force_release(&mut self, election: &str, record: Record) {
        let cleared = Record { released: true, version: record.version + 1, holder: None, ..record };
        self.memory.store(election, cleared, self.planted);
    }

    /// Whether the record was renewed or pinned within its TTL. A live holder's record then needs no note,
    /// and a pin survives until its grant arrives.
    fn is_recent(&self, election: &str, record: Record) -> bool {
        let written = self.memory.marks_of(election, record.version).and_then(|marks| marks.holder);
        let ago_us = written.and_then(|mark| self.server.time_us.checked_sub(mark.at.time_us));
        ago_us.is_some_and(|ago_us| Some(Duration::from_micros(ago_us)) < record.ttl)
            && !self.planted.has(Bug::ClearedUpUnseen)
            && !self.planted.has(Bug::ClearedUpTooSoon)
    }

    /// Whether a held record has stayed unchanged for 2·O: twice as long as a candidate watches it, which
    /// would rather take it as it is. Notes its version if that is not known yet.
    fn is_abandoned(&mut self, election: &str, record: Record) -> bool {
        let planted = self.planted;
        let waited = self.memory.waited;
        let ttl = record.ttl.unwrap_or(MAX_TTL);
        let marks = self.memory.marks_of(election, record.version);
        let wait = if planted.has(Bug::ClearedUpTooSoon) { Duration::ZERO } else { 2 * observer_wait(ttl) };

        if marks
            .zip(self.clocks())
            .and_then(|(marks, now)| marks.max_proven_elapsed(now, self.trust, planted))
            >= Some(wait)
        {
            return true;
        }

        let renewed_us = marks.and_then(|marks| marks.holder).map(|mark| mark.at.time_us);
        let ago = renewed_us.and_then(|us| self.server.time_us.checked_sub(us)).map(Duration::from_micros);
        if self.trust == TrustServers::All && ago >= Some(wait) {
            return true;
        }

        let note = match marks.and_then(|marks| marks.note).filter(|&note| note != VersionNote::OverPin) {
            None if planted.has(Bug::StoredVersionCountedAtOnce) => VersionNote::Since(waited),
            None if planted.has(Bug::ClearedUpUnseen) => VersionNote::Since(Duration::ZERO),
            None => VersionNote::Before(waited),
            Some(VersionNote::Before(before)) if before < waited => VersionNote::Since(waited),
            Some(note) => note,
        };
        self.memory.marks_of_mut(election, record.version).note = Some(note);
        matches!(note, VersionNote::Since(since) if waited.saturating_sub(since) >= wait)
    }

    /// Lowers the longest ttl from the value that a reset assumes to that of the holders, once no leader can
    /// rely on it.
    pub(super) fn drop_assumed_ttl(&mut self) {
        let memory = &mut *self.memory;
        let is_over =
            memory.is_older_than(MAX_TTL, self.planted) || self.planted.has(Bug::AssumedTtlForgottenEarly);
        if memory.longest_ttl == MAX_TTL && is_over {
            let is_held = |record: &&Record| !record.released && !self.planted.has(Bug::HeldTtlForgotten);
            let ttls = memory.records.values().filter(is_held).filter_map(|record| record.ttl);
            memory.longest_ttl = ttls.fold(MIN_TTL, Duration::max);
        }
    }
}
