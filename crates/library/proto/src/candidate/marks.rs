//! What a poll asks of marks, and when it leaves one for later processes of this host (protocol.md §3).
//!
//! The voter marks its memory for any caller that has seen it. A record is marked only on request, because most are
//! renewed a moment later.

use super::context::Context;
use super::state::Role;
use super::voters::{VoterTracker, Voters, WatchedRecord};
use super::{inert, memory_age, polling, renaming};
use crate::event::VoterIndex;
use crate::mark::PollOptions;
use crate::time::Moment;
use crate::trust::TrustServers;

/// The poll with which a lock that gives up leaves its marks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum LastMark {
    #[default]
    None,
    Due,
    Sent(Moment),
}

/// The options of a poll that is sent now.
pub(super) fn poll_options(voters: &mut Voters, role: Role, voter: VoterIndex, now: Moment) -> PollOptions {
    let is_last = voters[voter].last_mark == LastMark::Due;
    if is_last {
        voters[voter].last_mark = LastMark::Sent(now);
    }
    let tracked = &voters[voter];
    // With `data` the time that was watched before an error does not count.
    let counts = tracked.polls.is_reachable() || voters.settings().trust_servers != TrustServers::Data;
    let unchanged = unmarked_record(tracked).filter(|_| counts).and_then(|watch| {
        let unchanged = now.observer_elapsed(watch.unchanged_since);
        // Leaders renew more than twice in a ttl.
        (is_last || Some(2 * unchanged) >= watch.observation.ttl).then_some(unchanged)
    });
    // What it has watched itself, a candidate need not ask. A lock that expected a free name has watched nothing.
    let reads_marks = voters.settings().policy.hands_on_waiting() && role.is_contending();
    let may_learn = |watch: &WatchedRecord| {
        !memory_age::is_free(voters, &watch.observation.memory) || reads_marks && !watch.is_held()
    };
    PollOptions {
        asks_marks: tracked.record().is_none_or(may_learn),
        asks_if_unused: memory_age::wonders_if_unused(voters, voter),
        unchanged,
        claim: renaming::name_claim(voters, voter),
    }
}

/// A standby gives up. If it is a lock, it polls the voters once more that would make the next one wait from the
/// beginning.
pub(super) fn leave_marks(cx: &mut Context<'_>) {
    if !cx.voters.settings().policy.hands_on_waiting() || cx.is_inert() && inert::has_odd_voter(cx.voters) {
        return;
    }
    for voter in cx.voters.indices() {
        let tracked = &cx.voters[voter];
        let is_young =
            tracked.observation().is_some_and(|shown| !memory_age::is_free(cx.voters, &shown.memory));
        if tracked.polls.is_reachable() && (is_young || unmarked_record(tracked).is_some()) {
            cx.voters[voter].last_mark = LastMark::Due;
            polling::poll(cx, Role::Standby, voter);
        }
    }
}

/// Whether the voter has yet to answer such a poll.
pub(super) fn awaits_last_mark(tracked: &VoterTracker) -> bool {
    match tracked.last_mark {
        LastMark::None => false,
        LastMark::Due => true,
        LastMark::Sent(sent) => tracked.polls.is_in_flight(sent),
    }
}

/// The held record, if this host has no mark on it and the high-water mark names its version.
fn unmarked_record(tracked: &VoterTracker) -> Option<&WatchedRecord> {
    let watch = tracked.record().filter(|watch| watch.is_held() && !watch.is_marked)?;
    tracked.high_water().is_some_and(|seen| seen.version == watch.observation.seen.version).then_some(watch)
}
