//! Decides from polls whether an election or lock may still have a holder. No I/O.
//!
//! Promise: a name counts as free only if a quorum of voters could grant its lease to a new candidate. So a
//! grant counts as held even without a confirmation or a lease key, and an emptied voter proves nothing until
//! the leases that it lost have expired. A reserved name is not free: its holder works on a former server.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use quorate_proto::{Moment, RecordVersion, VoterIndex, VoterSet, observer_wait, whole_ms};

use crate::status::report::Report;

/// The interval from just before a poll was sent until its responses had arrived.
pub(super) type PollTimeRange = Range<Moment>;

/// Tracks across polls how long ago each voter was first seen emptied, and how long each unreleased lease has
/// gone unrenewed.
pub(super) struct VacancyTracker {
    ttl: Duration,
    /// For each voter whose data is missing or too young, when it was first seen in that state.
    incomplete_data_since: BTreeMap<VoterIndex, Moment>,
    /// For each unreleased lease at each voter: the version of its record, and when that version was first
    /// seen.
    held_records: BTreeMap<(String, VoterIndex), (RecordVersion, Moment)>,
}

impl VacancyTracker {
    pub(super) fn new(ttl: Duration) -> Self {
        Self { ttl, incomplete_data_since: BTreeMap::new(), held_records: BTreeMap::new() }
    }

    pub(super) fn is_free(&mut self, report: &Report, polled: &PollTimeRange) -> bool {
        let complete = self.voters_with_complete_data(report, polled);
        let is_free = |&voter: &VoterIndex| {
            let Some((version, ttl)) = report.voter[voter].held_record else {
                // An emptied voter counts as able to vote after waiting out at most twice this command's TTL.
                // If it may have lost a longer lease, a missing record does not prove that the election is
                // free.
                let knows_name = report.voter[voter].has_record || lost_ttl(report, voter) <= 2 * self.ttl;
                return complete.contains(voter) || report.members.contains(voter) && knows_name;
            };
            let watched =
                self.held_records.entry((report.election.clone(), voter)).or_insert((version, polled.end));
            if watched.0 != version {
                *watched = (version, polled.end);
            }
            // Cap the wait for an unreleased lease whose key has already expired. Otherwise a lock with a
            // long TTL whose holder crashed yesterday would make every `pause --all` fail.
            let has_key = report.voter[voter].lease_remaining_ms.is_some();
            let ttl = if ttl.is_zero() { self.ttl } else { ttl };
            let ttl = if has_key { ttl } else { ttl.min(2 * self.ttl) };
            polled.start.observer_elapsed(watched.1) >= observer_wait(ttl)
        };
        report.list.is_quorum(report.answering.iter().filter(is_free).collect()) && !report.is_reserved()
    }

    /// The voters that cannot have lost a lease that is still valid, because their data is older than any
    /// such lease.
    pub(super) fn voters_with_complete_data(&mut self, report: &Report, polled: &PollTimeRange) -> VoterSet {
        let own_wait = observer_wait(self.ttl);
        let needed_age = |voter: VoterIndex| {
            let memory = report.voter[voter].memory;
            let for_own_ttl = memory.map_or(own_wait, |memory| Duration::from_millis(memory.needed_age_ms));
            for_own_ttl.max(observer_wait(lost_ttl(report, voter)))
        };
        let is_young = |voter: VoterIndex| {
            report.voter[voter].memory.is_none_or(|memory| memory.age_ms < whole_ms(needed_age(voter)))
        };
        self.incomplete_data_since.retain(|&voter, _| report.answering.contains(voter) && is_young(voter));
        let is_complete = |&voter: &VoterIndex| {
            !is_young(voter)
                || polled
                    .start
                    .observer_elapsed(*self.incomplete_data_since.entry(voter).or_insert(polled.end))
                    >= needed_age(voter)
        };
        report.answering.iter().filter(is_complete).collect()
    }
}

/// The longest TTL of a lease that the voter may have lost. The paused elections need not have this command's
/// TTL.
fn lost_ttl(report: &Report, voter: VoterIndex) -> Duration {
    report.voter[voter].lost_ttl.unwrap_or(report.longest_ttl)
}
