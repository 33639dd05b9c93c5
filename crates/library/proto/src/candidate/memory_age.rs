//! Rule 11, the time: how old a voter's memory must be, and how candidates add to its age.

use std::time::Duration;

use super::context::Context;
use super::requests::RequestKind;
use super::voters::{Incarnation, VoterTracker, Voters};
use super::wake::Wake;
use crate::event::VoterIndex;
use crate::planted::Bug;
use crate::record::{Memory, Observation, Operation, ServerUse, Standing};
use crate::time::{Moment, whole_ms};
use crate::trust::TrustServers;

/// How often per ttl a candidate adds to the age of a young memory, for hosts that have no mark there.
const COUNTS_PER_TTL: u32 = 10;
/// The shortest time that a process adds when it ends, as a part of the ttl.
const LAST_COUNTS_PER_TTL: u32 = 1000;
/// The longest time between two counts, each of which clears up a page of the memory.
const MAX_COUNT_INTERVAL: Duration = Duration::from_mins(1);
/// A mark proves up to this much less than has passed, because its readings are whole milliseconds.
const MARK_ROUNDING: Duration = Duration::from_millis(2);

/// Whether the election is free at a voter without a record of it: no leader can rely on data that the voter lost.
pub(super) fn is_free(voters: &Voters, memory: &Memory) -> bool {
    memory.has_floor && (missing_age(voters, memory).is_zero() || voters.planted().has(Bug::NoQuarantine))
}

/// How much older the memory must be for that.
pub(super) fn missing_age(voters: &Voters, memory: &Memory) -> Duration {
    let uptime =
        if voters.settings().policy.counts_unused_uptime() { memory.unused_for } else { Duration::ZERO };
    required_age(voters, memory).saturating_sub(memory.age.saturating_add(uptime))
}

/// How old a memory must be before a name without a record is free: O of the longest ttl that this candidate or the
/// voter knows, but at most of twice this candidate's ttl.
pub(super) fn required_age(voters: &Voters, memory: &Memory) -> Duration {
    let theirs =
        if voters.planted().has(Bug::LongestTtlWithoutHints) { Duration::ZERO } else { memory.lost_ttl };
    voters.settings().wait_for(voters.longest_ttl().max(theirs).min(2 * voters.timing().ttl))
}

/// Polls a voter when this host's mark will make its memory old enough, if that is before the next regular poll.
pub(super) fn poll_when_old_enough(
    voters: &mut Voters,
    voter: VoterIndex,
    received: Moment,
    shown: &Observation,
) {
    if shown.standing == Standing::Member {
        return;
    }
    let missing = missing_age(voters, &shown.memory);
    // No sooner than a tenth of the interval: the age may not grow, if the server's clock is stopped.
    let interval = voters.timing().observe_interval;
    if !missing.is_zero() && missing < interval {
        voters[voter].polls.schedule(received.plus((missing + MARK_ROUNDING).max(interval / 10)));
    }
}

/// Whether this is a lock that has yet to ask if the voter's server is unused. Only `INFO` can tell.
pub(super) fn wonders_if_unused(voters: &Voters, voter: VoterIndex) -> bool {
    let tracked = &voters[voter];
    voters.settings().policy.counts_unused_uptime()
        && voters.settings().trust_servers == TrustServers::None
        && tracked.lacks_floor()
        && tracked.incarnation().is_some_and(|incarnation| incarnation.server_use.is_none())
}

/// For how long no voter's server had granted anything before its memory began. The shortest uptime counts: a voter
/// that has just restarted may have had a holder, whose other voters were replaced.
pub(super) fn unused_for(voters: &Voters) -> Duration {
    let uses = voters.list().asked().iter().map(|voter| voters[voter].incarnation()?.server_use);
    let counted = if voters.planted().has(Bug::SomeUnusedTrusted) { uses.max() } else { uses.min() };
    match counted.flatten() {
        Some(ServerUse::Unused(uptime)) => uptime,
        Some(ServerUse::Used) | None => Duration::ZERO,
    }
}

/// Adds to the age of each memory for which that is due.
pub(super) fn count_waiting(cx: &mut Context<'_>) {
    cx.voters.indices().for_each(|voter| count(cx, voter, COUNTS_PER_TTL));
}

/// A process that ends adds the time since its last count or its first poll, so that short-lived ones add up.
pub(super) fn count_before_the_end(cx: &mut Context<'_>) {
    cx.voters.indices().for_each(|voter| count(cx, voter, LAST_COUNTS_PER_TTL));
}

pub(super) fn wakes(voters: &Voters, wake: &mut Wake) {
    for (incarnation, step) in voters.iter().filter_map(|tracked| next_count(voters, tracked, COUNTS_PER_TTL))
    {
        wake.at(incarnation.waited_since.plus(step));
    }
}

/// The voter's memory, and how much time has to pass before this candidate adds it to the memory's age.
fn next_count(
    voters: &Voters,
    tracked: &VoterTracker,
    counts_per_ttl: u32,
) -> Option<(Incarnation, Duration)> {
    let memory = &tracked.observation()?.memory;
    let incarnation = tracked.incarnation()?;
    let shows_last_count = tracked.counted().is_none_or(|count| tracked.polls.is_answered_after(count));
    let often = voters.timing().ttl / counts_per_ttl;
    let step = match required_age(voters, memory).saturating_sub(incarnation.waited) {
        // Old enough here, but others may have a longer ttl, and each count clears up: goes on ever less often.
        Duration::ZERO => often.max(incarnation.waited / 4).min(MAX_COUNT_INTERVAL),
        missing => missing.min(often),
    };
    // The voter keeps whole milliseconds.
    let step = Duration::from_millis(whole_ms(step)) + Duration::from_millis(1);
    (tracked.is_usable() && shows_last_count).then_some((incarnation, step))
}

/// Adds to the age of the voter's memory. If several candidates add the same time, the voter accepts only one.
fn count(cx: &mut Context<'_>, voter: VoterIndex, counts_per_ttl: u32) {
    let now = cx.now();
    let tracked = &cx.voters[voter];
    let Some((incarnation, step)) = next_count(cx.voters, tracked, counts_per_ttl) else { return };
    // A count would write the former list there, which may have been retired before all new voters lost their data.
    if !cx.voters.list().deciding().contains(voter) && tracked.lacks_floor() {
        return;
    }
    let Incarnation { instance, waited, waited_since, .. } = incarnation;
    let add = now.observer_elapsed(waited_since);
    let has_just_failed = tracked.counted().is_some_and(|counted| {
        waited_since.is_at_or_before(counted) && now.observer_elapsed(counted) < cx.timing().observe_interval
    });
    if add >= step && !has_just_failed && !cx.is_asking(voter, |asked| asked == RequestKind::CountWaiting) {
        cx.voters[voter].record_count_sent(now);
        let add = Duration::from_millis(whole_ms(add));
        let ttl = cx.timing().ttl;
        let operation =
            Operation::Join { instance, floor: None, add, waited, ttl, unused_for: Duration::ZERO };
        cx.send_request(voter, RequestKind::CountWaiting, operation);
    }
}
