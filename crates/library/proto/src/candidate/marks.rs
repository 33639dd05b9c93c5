//! Decides when a poll reads or writes marks. A mark records at a voter how long this host has waited, so
//! that the host's later processes need not start the wait again (protocol.md §3).
//!
//! A voter stores a mark for the age of its data whenever the caller has seen that data before. A mark for
//! the wait on one election's record is stored only on request, because most records are renewed a moment
//! later.

use super::context::Context;
use super::state::Role;
use super::voters::{VoterTracker, Voters, WatchedRecord};
use super::{inert, memory_age, polling, renaming, supersession};
use crate::event::VoterIndex;
use crate::mark::PollOptions;
use crate::time::Moment;
use crate::trust::TrustServers;

/// The progress of the final poll, in which a lock that gives up stores its waiting time at a voter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum FinalWaitReport {
    #[default]
    None,
    Due,
    Sent(Moment),
}

/// The options of a poll that is sent now.
pub(super) fn poll_options(voters: &mut Voters, role: Role, voter: VoterIndex, now: Moment) -> PollOptions {
    let is_last = voters[voter].final_wait_report == FinalWaitReport::Due;
    if is_last {
        voters[voter].final_wait_report = FinalWaitReport::Sent(now);
    }

    let tracked = &voters[voter];
    // With `trustServers: data`, the time for which a record was watched before a failed poll does not count.
    let counts = tracked.polls.is_reachable() || voters.settings().trust_servers != TrustServers::Data;
    let record = if counts { record_without_stored_wait(tracked) } else { None };
    let unchanged = record.and_then(|watch| {
        let unchanged = now.observer_elapsed(watch.unchanged_since);
        // Store the waiting time in the final poll, or after half a TTL, within which a live leader would
        // have renewed.
        (is_last || Some(2 * unchanged) >= watch.observation.ttl).then_some(unchanged)
    });

    // Read this host's stored waiting times only if they can shorten the wait. They add nothing for a lease
    // that the candidate has watched itself, but a lock that skipped its first poll has watched no lease.
    let reads_stored_wait = voters.settings().policy.persists_wait_time() && role.is_contending();
    let may_learn = |watch: &WatchedRecord| {
        !memory_age::is_free(voters, &watch.observation.memory) || reads_stored_wait && !watch.is_held()
    };

    PollOptions {
        reads_wait_time: tracked.record().is_none_or(may_learn),
        checks_server_unused: memory_age::needs_unused_server_check(voters, voter),
        unchanged,
        rename: renaming::rename_request(voters, voter),
        sighting: supersession::sighting_to_store(voters, voter),
        address_check_ttl: supersession::superseded(voters).contains(voter).then_some(voters.timing().ttl),
    }
}

/// Called when a standby gives up. A lock sends a final poll to store its waiting time at each voter where
/// the next process would otherwise start the wait again.
pub(super) fn persist_wait_time(cx: &mut Context<'_>) {
    if !cx.voters.settings().policy.persists_wait_time()
        || cx.is_inert() && inert::has_mismatched_voter(cx.voters)
    {
        return;
    }
    for voter in cx.voters.indices() {
        let tracked = &cx.voters[voter];
        let is_young =
            tracked.observation().is_some_and(|observed| !memory_age::is_free(cx.voters, &observed.memory));
        if tracked.polls.is_reachable() && (is_young || record_without_stored_wait(tracked).is_some()) {
            cx.voters[voter].final_wait_report = FinalWaitReport::Due;
            polling::poll(cx, Role::Standby, voter);
        }
    }
}

/// Whether the final poll that stores this host's waiting time at the voter is still due or in flight.
pub(super) fn is_final_wait_report_pending(tracked: &VoterTracker) -> bool {
    match tracked.final_wait_report {
        FinalWaitReport::None => false,
        FinalWaitReport::Due => true,
        FinalWaitReport::Sent(sent) => tracked.polls.is_in_flight(sent),
    }
}

/// The voter's record, if this host's waiting time should be stored for it: the lease is held, no waiting
/// time is stored yet, and the record has the highest version seen at this voter.
fn record_without_stored_wait(tracked: &VoterTracker) -> Option<&WatchedRecord> {
    let watch = tracked.record().filter(|watch| watch.is_held() && !watch.has_stored_wait)?;
    tracked.high_water().is_some_and(|seen| seen.version == watch.observation.seen.version).then_some(watch)
}
