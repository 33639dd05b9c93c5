//! Rule 11, the floor: where a voter that lost its data can get a term that no earlier leadership exceeds.
//!
//! These functions only read what is known of the voters. `rejoin` acts on their answers.

use std::time::Duration;

use super::list_change;
use super::voters::{Incarnation, VoterTracker, Voters};
use crate::event::VoterIndex;
use crate::list_version::{ListStage, ListVersion};
use crate::planted::Bug;
use crate::record::{TERM_LIMIT, Term};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How long a lock waits for a silent voter before a reset, besides some round trips. Its process may not live for a
/// voter timeout.
const EARLY_GRACE_PERIOD: Duration = Duration::from_millis(100);
/// Enough for another voter to be polled twice, and to be checked for the marker.
const EARLY_GRACE_ROUND_TRIPS: u32 = 4;

/// What a voter without a floor gets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seed {
    pub(super) floor: Term,
    /// The longest ttl that a leader may have.
    pub(super) ttl: Duration,
    /// Zero, except for a new voter (rule C4).
    pub(super) age: Duration,
}

/// Whether a majority lacks a floor. Nobody attempts then: the term would look like that of a lost epoch.
pub(super) fn is_reset_due(voters: &Voters) -> bool {
    voters.list().blocks(voters.matching(|tracked| tracked.polls.is_reachable() && tracked.lacks_floor()))
}

/// How long a reset waits for a voter that may yet show another list of voters, or that it is unused.
pub(super) fn grace_period(voters: &Voters) -> Duration {
    if voters.settings().policy.resets_early() {
        EARLY_GRACE_PERIOD + voters.round_trip() * EARLY_GRACE_ROUND_TRIPS
    } else {
        voters.timing().voter_timeout
    }
}

/// The memory of a voter that responds, has no floor after the last join, and is the only one with its process.
pub(super) fn seen_joining(voters: &Voters, voter: VoterIndex) -> Option<Incarnation> {
    let tracked = &voters[voter];
    let responds = tracked.polls.is_reachable() || voters.planted().has(Bug::UnansweredPollCollected);
    let counts =
        responds && tracked.lacks_floor() && tracked.shows_last_join() && tracked.same_server().is_none();
    tracked.incarnation().filter(|_| counts)
}

/// O(T): how long a leader may still rely on data that a voter lost.
pub(super) fn quarantine(voters: &Voters) -> Duration {
    voters.settings().wait_for(voters.longest_ttl())
}

/// How long until a memory without a floor is 2·O(T) old.
pub(super) fn time_to_unreadable(voters: &Voters, voter: VoterIndex, now: Moment) -> Duration {
    let tracked = &voters[voter];
    let shown = tracked.observation().map(|shown| shown.memory.age);
    let seen = tracked.incarnation().map(|incarnation| now.observer_elapsed(incarnation.since));
    (2 * quarantine(voters)).saturating_sub(shown.max(seen).unwrap_or_default())
}

/// *Reseed*: `Some` if q other voters with a floor show a term that is large enough.
pub(super) fn reseed(voters: &Voters, voter: VoterIndex, now: Moment) -> Option<Seed> {
    let Incarnation { since, .. } = seen_joining(voters, voter)?;
    let planted = voters.planted();
    let terms = voters.indices().filter(|&other| other != voter).filter_map(|other| {
        let member = &voters[other];
        let shown = member.observation()?;
        let is_read_after = member.polls.is_answered_after(since) || planted.has(Bug::EarlyReseedReads);
        let counts = shown.memory.has_floor && member.same_server().is_none();
        let highest = if planted.has(Bug::FloorOfOneElection) { shown.term } else { shown.memory.highest };
        (is_read_after && counts).then_some((other, highest))
    });
    let read: VoterSet = terms.clone().map(|(other, _)| other).collect();
    let list = voters.list();
    let is_enough = list.is_quorum(read)
        || planted.has(Bug::ReseedFromFormerOnly)
            && list.version().stage == ListStage::Both
            && list.at(ListVersion::first(true)).is_quorum(read);
    if !is_enough || !list_change::may_reseed(voters, since) {
        return None;
    }
    let floor = terms.map(|(_, highest)| highest).max()?;
    let age = list_change::inherited_age(voters, now, voter, since, read)?;
    Some(Seed { floor, ttl: longest_ttl_told(voters), age })
}

/// The longest ttl that this candidate or any voter knows. A leader tells its ttl to all voters that it holds, and
/// any q others include one of them.
pub(super) fn longest_ttl_told(voters: &Voters) -> Duration {
    if voters.planted().has(Bug::LongestTtlNotPassedOn) {
        return voters.longest_ttl();
    }
    let told = voters.iter().filter_map(VoterTracker::observation).map(|shown| shown.memory.longest_ttl);
    told.fold(voters.longest_ttl(), Duration::max)
}

/// The double collect: at least q voters that all had no floor at one instant, and that instant.
///
/// Each was first seen without a floor before any of them was last seen so, with the same instance all the time.
pub(super) fn double_collect(voters: &Voters, joining: VoterSet) -> Option<(VoterSet, Moment)> {
    let last_seen = |voter: VoterIndex| {
        let polls = &voters[voter].polls;
        if voters.planted().has(Bug::UnansweredPollCollected) { polls.last_sent() } else { polls.responded() }
    };
    let collects = joining.iter().filter_map(|latest| seen_joining(voters, latest)).filter_map(|latest| {
        let spans_it = |&voter: &VoterIndex| {
            seen_joining(voters, voter).is_some_and(|first| first.since.is_at_or_before(latest.since))
                && last_seen(voter).is_some_and(|sent| latest.since.is_before(sent))
        };
        let at_once: VoterSet = joining.iter().filter(spans_it).collect();
        voters.list().blocks(at_once).then_some((at_once, latest.since))
    });
    collects.max_by_key(|(at_once, _)| at_once.len())
}

/// Whether the other voters' floors have been unreadable for so long that waiting is useless: q voters respond, but
/// for O(T) fewer than q others have responded with a floor. A lock relies on the age of the memory: during that time
/// no other candidate could read them either.
pub(super) fn is_unreadable(voters: &Voters, voter: VoterIndex, now: Moment) -> bool {
    let planted = voters.planted();
    if planted.has(Bug::NoUnreadableReset) {
        return false;
    }
    if !time_to_unreadable(voters, voter, now).is_zero() && !planted.has(Bug::UnreadableResetAtOnce) {
        return false;
    }
    // Counted up to a poll that was answered, so that this process was running at its end.
    let end = voters[voter].polls.responded().unwrap_or_default();
    let grace_period = grace_period(voters);
    // A voter that has just come up may be part of a first epoch that another candidate is beginning.
    let is_settled = |incarnation: Incarnation| end.observer_elapsed(incarnation.since) >= grace_period;
    let answering =
        voters.matching(|tracked| tracked.is_usable() && tracked.incarnation().is_some_and(is_settled));
    let is_early = voters.settings().policy.resets_early() && !planted.has(Bug::LockWaitsForUnreadable);
    let needed = if is_early { grace_period } else { quarantine(voters) };
    let is_long_ago =
        |since: Moment| end.observer_elapsed(since) >= needed || planted.has(Bug::UnreadableResetAtOnce);
    let mut readable = voters.matching(|other| !other.polls.silent_since().is_some_and(is_long_ago));
    readable.remove(voter);
    voters.list().is_quorum(answering) && !voters.list().is_quorum(readable)
}

/// The outside floor: the largest of every term read anywhere, this host's Unix time in ms, and the median of the
/// voters' times in ms. Terms of a new epoch are larger than earlier ones unless clocks are wrong.
pub(super) fn outside_floor(voters: &Voters, wall_ms: Term) -> Term {
    let mut times: Vec<_> =
        voters.iter().filter_map(|tracked| Some(tracked.observation()?.time_us / 1000)).collect();
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    voters.largest_term().max(wall_ms).max(median).min(TERM_LIMIT - 2)
}
