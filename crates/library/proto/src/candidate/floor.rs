//! Computes the floor for a voter that lost its data: a term that no earlier leadership exceeds
//! (protocol.md §4.11).
//!
//! These functions only read the voters' observed state. `rejoin` acts on their results.

use std::time::Duration;

use super::voters::{Incarnation, VoterTracker, Voters};
use super::{list_change, supersession};
use crate::event::{ResetPolicy, VoterIndex};
use crate::list_version::{ListStage, ListVersion};
use crate::planted::Bug;
use crate::record::{TERM_LIMIT, Term};
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How long a lock waits for a silent voter before an epoch reset, in addition to some round trips. A lock's
/// process may exit before a whole voter timeout has passed.
const EARLY_RESET_GRACE_PERIOD: Duration = Duration::from_millis(100);
/// The round trips that a lock adds to its grace period: enough to poll another voter twice, and to check
/// whether its server is unused.
const EARLY_RESET_GRACE_ROUND_TRIPS: u32 = 4;

/// The values with which a join request initialises a voter that has no term floor.
#[derive(Clone, Copy, Debug)]
pub(super) struct JoinParameters {
    pub(super) floor: Term,
    /// The longest TTL of any leader that may still rely on the data that the voter lost.
    pub(super) ttl: Duration,
    /// The age with which the voter's new data starts. Zero, except for a voter that a change of voters adds,
    /// which may then vote sooner (protocol.md §11, rule C4).
    pub(super) age: Duration,
}

/// Whether a majority of voters is new or has lost its data, so that an epoch reset is due. No candidate
/// starts an attempt meanwhile, because its term would be mistaken for a term from before a loss of data.
pub(super) fn is_reset_due(voters: &Voters) -> bool {
    voters
        .list()
        .can_block_quorum(voters.matching(|tracked| tracked.polls.is_reachable() && tracked.lacks_floor()))
}

/// See [`super::Candidate::is_about_to_reset`].
pub(super) fn is_about_to_reset(voters: &Voters) -> bool {
    let would_halt = voters.settings().on_epoch_reset == ResetPolicy::Halt && voters.has_seen_earlier_term();
    is_reset_due(voters) && !would_halt
}

/// How long an epoch reset waits for a voter's response, which may still show another list of voters or an
/// unused server.
pub(super) fn grace_period(voters: &Voters) -> Duration {
    if voters.settings().policy.shortens_wait_before_epoch_reset() {
        EARLY_RESET_GRACE_PERIOD + voters.round_trip() * EARLY_RESET_GRACE_ROUND_TRIPS
    } else {
        voters.timing().voter_timeout
    }
}

/// Returns the current instance of the voter's data if the voter needs a term floor: it responds, still has
/// no floor after the last join request, and shares its server with no other voter.
pub(super) fn instance_needing_floor(voters: &Voters, voter: VoterIndex) -> Option<Incarnation> {
    let tracked = &voters[voter];
    let responds = tracked.polls.is_reachable() || voters.planted().has(Bug::UnansweredPollCollected);
    let counts =
        responds && tracked.lacks_floor() && tracked.reflects_last_join() && tracked.same_server().is_none();
    if counts { tracked.incarnation() } else { None }
}

/// How long a leader may still rely on data that a voter lost (O(T) in protocol.md).
pub(super) fn quarantine_after_data_loss(voters: &Voters) -> Duration {
    voters.settings().wait_for(voters.longest_ttl())
}

/// The time until the voter's new data is about two TTLs old (2·O(T) in protocol.md). From then on, an epoch
/// reset is allowed if too few other voters respond to compute this voter's term floor.
pub(super) fn time_until_forced_reset(voters: &Voters, voter: VoterIndex, now: Moment) -> Duration {
    let tracked = &voters[voter];
    let observed = tracked.observation().map(|observed| observed.memory.age);
    let seen = tracked.incarnation().map(|incarnation| now.observer_elapsed(incarnation.since));
    (2 * quarantine_after_data_loss(voters)).saturating_sub(observed.max(seen).unwrap_or_default())
}

/// Computes a term floor for `voter` from the other voters. Returns `None` until a quorum of other voters
/// with a floor has responded after the loss of data was seen, and has been told of the new data.
pub(super) fn floor_from_other_voters(
    voters: &Voters,
    voter: VoterIndex,
    now: Moment,
) -> Option<JoinParameters> {
    let Incarnation { since, .. } = instance_needing_floor(voters, voter)?;
    let planted = voters.planted();
    let informed = supersession::informed_voters(voters);
    let terms = voters.indices().filter(|&other| other != voter).filter_map(|other| {
        let member = &voters[other];
        let observed = member.observation()?;
        let is_read_after = member.polls.has_response_after(since) && informed.contains(other)
            || planted.has(Bug::EarlyReseedReads);
        let counts = observed.memory.has_floor && member.same_server().is_none();
        let highest =
            if planted.has(Bug::FloorOfOneElection) { observed.term } else { observed.memory.highest };
        (is_read_after && counts).then_some((other, highest))
    });

    let read: VoterSet = terms.clone().map(|(other, _)| other).collect();
    let list = voters.list();
    let is_enough = list.is_quorum(read)
        || planted.has(Bug::ReseedFromFormerOnly)
            && list.version().stage == ListStage::Both
            && list.at(ListVersion::first(true)).is_quorum(read);
    if !is_enough || !list_change::may_take_floor_from_others(voters, since) {
        return None;
    }

    let floor = terms.map(|(_, highest)| highest).max()?;
    let age = list_change::inherited_age(voters, now, voter, since, read)?;
    Some(JoinParameters { floor, ttl: longest_known_ttl(voters), age })
}

/// The longest TTL that this candidate or any voter knows. A leader stores its TTL at all voters that it
/// holds, and every quorum of the other voters includes such a voter.
pub(super) fn longest_known_ttl(voters: &Voters) -> Duration {
    if voters.planted().has(Bug::LongestTtlNotPassedOn) {
        return voters.longest_ttl();
    }
    let stored_ttls =
        voters.iter().filter_map(VoterTracker::observation).map(|observed| observed.memory.longest_ttl);
    stored_ttls.fold(voters.longest_ttl(), Duration::max)
}

/// Finds a majority of voters that all lacked a term floor at the same instant, and returns them with that
/// instant (the *double collect* of protocol.md §4.11).
///
/// The proof is that the periods in which polls showed each voter without a floor overlap, and that no voter
/// lost its data again during its period.
pub(super) fn find_simultaneous_majority_loss(
    voters: &Voters,
    joining: VoterSet,
) -> Option<(VoterSet, Moment)> {
    let last_seen = |voter: VoterIndex| {
        let polls = &voters[voter].polls;
        if voters.planted().has(Bug::UnansweredPollCollected) { polls.last_sent() } else { polls.responded() }
    };
    let collects =
        joining.iter().filter_map(|latest| instance_needing_floor(voters, latest)).filter_map(|latest| {
            let was_empty_then = |&voter: &VoterIndex| {
                instance_needing_floor(voters, voter)
                    .is_some_and(|first| first.since.is_at_or_before(latest.since))
                    && last_seen(voter).is_some_and(|sent| latest.since.is_before(sent))
            };
            let at_once: VoterSet = joining.iter().filter(was_empty_then).collect();
            voters.list().can_block_quorum(at_once).then_some((at_once, latest.since))
        });
    collects.max_by_key(|(at_once, _)| at_once.len())
}

/// Whether to stop waiting for the other voters' term floors, and begin a new epoch. That is so if a quorum
/// responds, but for about one TTL fewer than a quorum of other voters have shown a floor. A lock waits only
/// briefly: the age of `voter`'s data shows that no other candidate could read the floors either.
pub(super) fn is_forced_reset_due(voters: &Voters, voter: VoterIndex, now: Moment) -> bool {
    let planted = voters.planted();
    if planted.has(Bug::NoUnreadableReset) {
        return false;
    }
    if !time_until_forced_reset(voters, voter, now).is_zero() && !planted.has(Bug::UnreadableResetAtOnce) {
        return false;
    }

    // Measure up to the last answered poll, because this process was certainly running then.
    let end = voters[voter].polls.responded().unwrap_or_default();
    let grace_period = grace_period(voters);
    // Do not count a voter that has just come up: another candidate may be initialising the voters for the
    // first time.
    let is_settled = |incarnation: Incarnation| end.observer_elapsed(incarnation.since) >= grace_period;
    let responding =
        voters.matching(|tracked| tracked.is_usable() && tracked.incarnation().is_some_and(is_settled));

    let is_early = voters.settings().policy.shortens_wait_before_epoch_reset()
        && !planted.has(Bug::LockWaitsForUnreadable);
    let needed = if is_early { grace_period } else { quarantine_after_data_loss(voters) };
    let is_long_ago =
        |since: Moment| end.observer_elapsed(since) >= needed || planted.has(Bug::UnreadableResetAtOnce);
    let mut readable = voters.matching(|other| !other.polls.silent_since().is_some_and(is_long_ago));
    readable.remove(voter);
    voters.list().is_quorum(responding) && !voters.list().is_quorum(readable)
}

/// The term floor for a new epoch: the largest of every term read anywhere, this host's Unix time in ms, and
/// the median of the voters' times in ms. Terms of a new epoch are larger than earlier ones unless clocks are
/// wrong.
pub(super) fn new_epoch_term_floor(voters: &Voters, wall_ms: Term) -> Term {
    let mut times: Vec<_> =
        voters.iter().filter_map(|tracked| Some(tracked.observation()?.time_us / 1000)).collect();
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    voters.largest_term().max(wall_ms).max(median).min(TERM_LIMIT - 2)
}
