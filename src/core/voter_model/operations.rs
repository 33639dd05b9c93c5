//! The five operations, each over the record that counts.

use std::time::Duration;

use super::{
    Ballot, Bug, FORMAT, GrantTerm, Instance, LeaseKey, MemoryShown, ModelReply, Observation, Record,
    RecordLocation, RecordVersion, Refusal, ReleasedRecord, RequestContext, Term, VoterResponse, quietly,
};

impl RequestContext<'_> {
    pub(super) fn observe(&mut self, place: RecordLocation) -> VoterResponse {
        let Some((instance, record)) = self.recall(place) else { return VoterResponse::Amnesia };
        self.keys.cut(self.server, record.ttl, FORMAT);
        let memory = self.live().map_or(
            MemoryShown {
                instance,
                has_floor: false,
                highest: 0,
                waited: Duration::ZERO,
                longest_ttl: Duration::ZERO,
                removals: 0,
            },
            |memory| MemoryShown {
                instance: memory.instance,
                has_floor: memory.floor.is_some(),
                highest: memory.highest,
                waited: memory.waited,
                longest_ttl: memory.longest_ttl,
                removals: memory.removals,
            },
        );
        let Record { version, released, term, ttl, holder } = record;
        VoterResponse::Observed(Observation {
            standing: memory.standing(place),
            memory,
            location: place,
            seen: RecordVersion { instance, holder, version, released },
            term,
            ttl,
            key: self.keys.lease_key(self.server, FORMAT),
            time_us: self.server.time_us,
            run: self.server.run,
        })
    }

    pub(super) fn grant(
        &mut self,
        place: RecordLocation,
        ballot: Ballot,
        ttl: Duration,
        seen: RecordVersion,
        key_stood_still: bool,
        term: GrantTerm,
    ) -> VoterResponse {
        let Some((instance, mut record)) = self.recall(place) else { return VoterResponse::Amnesia };
        let is_old_enough = self.live().is_some_and(|memory| memory.is_older_than(ttl, self.planted));
        let may_adopt = matches!(term, GrantTerm::Adopt(_)) && seen.instance == instance;
        if place == RecordLocation::Nowhere && !is_old_enough && !may_adopt {
            return VoterResponse::Refused(Refusal::Joining);
        }
        if record.holder == Some(ballot) {
            return self.repeat_grant(place, record, ttl, term);
        }
        let is_version_seen = match term {
            GrantTerm::Free(_) => {
                let is_nowhere =
                    place == RecordLocation::Nowhere || self.planted.has(Bug::HeldNameTakenAsFree);
                is_nowhere && seen.version >= record.version
            }
            GrantTerm::Proposed(_) | GrantTerm::Adopt(_) => seen.version == record.version,
        } || self.planted.has(Bug::VersionNotCompared);
        // A release notification may name the version of a record that is still held.
        let is_release_false = matches!(term, GrantTerm::Proposed(_))
            && seen.released
            && !record.released
            && !self.planted.has(Bug::ReleaseNotChecked);
        if seen.instance != instance || !is_version_seen || is_release_false {
            return VoterResponse::Refused(Refusal::Changed);
        }
        match self.keys.lease_key(self.server, FORMAT) {
            LeaseKey::Foreign { .. } if !self.planted.has(Bug::ForeignOverwritten) => {
                return VoterResponse::Refused(Refusal::Foreign);
            }
            LeaseKey::Holders { .. } if !key_stood_still => return VoterResponse::Refused(Refusal::Held),
            LeaseKey::Free | LeaseKey::Holders { .. } | LeaseKey::Foreign { .. } => {}
        }
        record.term = term.over(record.term);
        (record.holder, record.released) = (Some(ballot), false);
        self.keys.lease = None;
        self.belong();
        if self.planted.has(Bug::VersionReset) {
            record.version = 0;
        }
        self.renew(place, record, ballot, ttl)
    }

    /// A duplicate of a grant: an acknowledgement always renews.
    fn repeat_grant(
        &mut self,
        place: RecordLocation,
        mut record: Record,
        ttl: Duration,
        term: GrantTerm,
    ) -> VoterResponse {
        if record.released {
            return VoterResponse::Refused(Refusal::Released);
        }
        if self.planted.has(Bug::RepeatedGrantNotRenewed) {
            return VoterResponse::Granted { term: record.term, version: record.version };
        }
        if let GrantTerm::Adopt(adopted) = term {
            record.term = record.term.max(adopted);
        }
        let Some(ballot) = record.holder else { return VoterResponse::Refused(Refusal::Changed) };
        self.renew(place, record, ballot, ttl)
    }

    pub(super) fn confirm(
        &mut self,
        place: RecordLocation,
        ballot: Ballot,
        term: Term,
        ttl: Duration,
    ) -> VoterResponse {
        let Some((_, mut record)) = self.recall(place) else { return VoterResponse::Amnesia };
        if place == RecordLocation::Nowhere || record.holder != Some(ballot) || record.released {
            return VoterResponse::Lost;
        }
        record.term = record.term.max(term);
        match self.renew(place, record, ballot, ttl) {
            VoterResponse::Granted { term, .. } => VoterResponse::Confirmed { term },
            other => other,
        }
    }

    pub(super) fn release(&mut self, place: RecordLocation, ballot: Ballot) -> ModelReply {
        let Some((_, mut record)) = self.recall(place) else { return quietly(VoterResponse::Amnesia) };
        let is_ours = record.holder == Some(ballot);
        let is_held = place != RecordLocation::Nowhere && is_ours && !record.released;
        let has_key = is_ours && matches!(self.keys.lease_key(self.server, FORMAT), LeaseKey::Holders { .. });
        if has_key || self.planted.has(Bug::BlindDelete) {
            self.keys.lease = None;
        }
        if is_held {
            record.released = true;
            record.version += 1;
            self.store(place, record, ballot);
        }
        self.remove_released();
        let version = self.recall(self.place()).map_or(record.version, |(_, record)| record.version);
        ModelReply {
            response: VoterResponse::Released,
            notification: is_held.then_some(ReleasedRecord { holder: ballot, version }),
        }
    }

    pub(super) fn join(
        &mut self,
        instance: Instance,
        floor: Option<Term>,
        (from, add): (Duration, Duration),
        ttl: Duration,
    ) -> VoterResponse {
        let planted = self.planted;
        let Some(memory) = self.live_mut() else { return VoterResponse::Amnesia };
        if memory.instance != instance {
            return VoterResponse::Refused(Refusal::Changed);
        }
        let mut is_done = false;
        if let (Some(floor), None) = (floor, memory.floor) {
            memory.floor = Some(floor);
            memory.highest = memory.highest.max(floor);
            is_done = true;
        }
        if !add.is_zero() && (memory.waited == from || planted.has(Bug::WaitingCountedTwice)) {
            memory.waited += add;
            memory.clear_up(planted);
            is_done = true;
        }
        memory.longest_ttl = memory.longest_ttl.max(ttl);
        if is_done {
            self.belong();
        }
        self.remove_released();
        if is_done { VoterResponse::Joined } else { VoterResponse::Refused(Refusal::Changed) }
    }
}
