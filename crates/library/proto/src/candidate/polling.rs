//! Schedules the polls of the voters, in regular rounds and in between (protocol.md §4.1).

use super::context::Context;
use super::outbox::{PendingRequest, RequestKind};
use super::state::Role;
use super::voters::{VoterTracker, Voters};
use super::{inert, marks};
use crate::event::VoterIndex;
use crate::record::{LeaseKey, Operation, VoterResponse};
use crate::released::ReleasedRecord;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// The longest random delay of a standby's poll after a lease was released or has expired, in round trips.
/// The delay keeps standbys from asking at the same time and splitting the vote.
const POLL_JITTER_ROUND_TRIPS: u32 = 1;
/// A release notification delays the poll by this many round trips, because a grant usually makes the poll
/// unnecessary.
const NOTIFIED_POLL_DELAY_ROUND_TRIPS: u32 = 4;
/// The polling interval divided by this number is the slack for a late renewal, when a standby times its poll
/// to follow the leader's next renewal.
const RENEWAL_SLACK_INTERVAL_DIVISOR: u32 = 10;

/// The instants at which several voters are polled together.
#[derive(Debug, Default)]
pub(super) struct Poller {
    next_round: Moment,
    /// The random instant at which to poll all voters that may have become free together, because of release
    /// notifications or because the holder's lease has expired.
    jittered_poll_at: Moment,
    /// The voters whose first poll a try is waiting for, although its first round was put off.
    awaited_first_polls: VoterSet,
}

impl Poller {
    /// Polls every voter if a round is due: by default every twentieth of the TTL.
    pub(super) fn poll_round(&mut self, cx: &mut Context<'_>, role: Role) {
        let now = cx.now();
        if !self.next_round(cx.voters, role).is_at_or_before(now) {
            return;
        }
        let timing = *cx.timing();
        cx.outbox.drop_sent_before(now.minus(2 * timing.ttl));
        let timeout = cx.voters.timeout();
        for voter in cx.voters.indices() {
            // A silent voter is polled at the usual rate, so that its return is noticed without extra delay.
            // Late responses still count.
            let timeout = if cx.voters[voter].polls.is_reachable() { timeout } else { timing.voter_timeout };
            cx.voters[voter].begin_round(now.minus(timeout));
            if cx.voters[voter].polls.is_idle() {
                poll(cx, role, voter);
            }
        }
        cx.voters.clear_unreachable_duplicates(now);
        let interval = if role == Role::Leading { timing.observe_interval } else { timing.standby_interval };
        self.next_round = timing.nearest_poll_time(now, interval);
    }

    /// Brings the next round of polls forward, because a leader polls more often than a standby of many
    /// elections.
    pub(super) fn on_elected(&mut self, cx: &Context<'_>) {
        self.next_round =
            self.next_round.earliest(cx.timing().nearest_poll_time(cx.now(), cx.timing().observe_interval));
    }

    /// Puts the first round off to the next instant at which all elections of the process poll. So a process
    /// that takes many short locks still notices and helps voters that lost their data.
    pub(super) fn skip_first_round(&mut self, voters: &Voters, now: Moment) {
        self.next_round = voters.timing().nearest_poll_time(now, voters.timing().observe_interval / 2);
    }

    /// Polls every voter now, although the first round stays put off.
    pub(super) fn require_first_poll(&mut self, voters: &mut Voters, now: Moment) {
        self.awaited_first_polls = voters.list().active_voters();
        voters.restart_polling(now);
    }

    /// Repeats a required first poll once if its connection has broken, because the next round may be seconds
    /// away. A poll that has timed out is not repeated: its voter is slow already.
    pub(super) fn repeat_broken_first_poll(
        &mut self,
        cx: &mut Context<'_>,
        poll: &PendingRequest,
        received: Moment,
        response: &VoterResponse,
    ) {
        let is_first = self.awaited_first_polls.contains(poll.voter);
        self.awaited_first_polls.remove(poll.voter);
        let has_timed_out = received.leader_elapsed(poll.sent) >= cx.timing().voter_timeout;
        if is_first && matches!(response, VoterResponse::Silent) && !has_timed_out {
            let now = cx.now();
            cx.voters[poll.voter].polls.schedule(now);
        }
    }

    /// Skips the round of polls that is due, and schedules the next round.
    pub(super) fn skip_poll_round(&mut self, voters: &Voters, now: Moment) {
        self.next_round = voters.timing().nearest_poll_time(now, voters.timing().observe_interval);
    }

    /// Schedules a poll of a voter that has published a release. Until that poll, a grant may rely on
    /// `released`.
    pub(super) fn on_release_notification(
        &mut self,
        cx: &mut Context<'_>,
        voter: VoterIndex,
        released: Option<ReleasedRecord>,
    ) {
        let now = cx.now();
        if !cx.voters[voter].polls.try_count_notified_poll() {
            return;
        }
        if let Some(released) = released {
            cx.voters[voter].record_release(now, released);
        }
        self.poll_soon(cx, voter);
    }

    /// Polls a voter again if its record stayed unchanged for longer than a lease lasts, but the last poll
    /// still showed its lease key.
    pub(super) fn poll_after_lease_expiry(&mut self, cx: &mut Context<'_>) {
        for voter in cx.voters.indices() {
            let tracked = &cx.voters[voter];
            let Some(watch) = tracked.record().filter(|watch| watch.is_held()) else { continue };
            let was_polled_since =
                tracked.polls.last_sent().is_some_and(|sent| !sent.is_before(watch.waited[0]));
            let had_key = !matches!(watch.observation.key, LeaseKey::Free);
            let is_scheduled = tracked.polls.due().is_some();
            if watch.has_lease_expired(cx.now()) && had_key && !was_polled_since && !is_scheduled {
                self.poll_soon(cx, voter);
            }
        }
    }

    pub(super) fn next_round(&self, voters: &Voters, role: Role) -> Moment {
        skip_polls_until(voters, role).map_or(self.next_round, |until| until.latest(self.next_round))
    }

    /// Polls one voter after a random part of a round trip. Voters that become free together are polled
    /// together, because the delay only has to keep different candidates apart.
    fn poll_soon(&mut self, cx: &mut Context<'_>, voter: VoterIndex) {
        let now = cx.now();
        let round_trip = cx.voters.round_trip();
        let spread = round_trip * POLL_JITTER_ROUND_TRIPS;
        if self.jittered_poll_at.plus(spread).is_at_or_before(now) {
            self.jittered_poll_at = now.plus(cx.random_below(spread));
        }
        let mut due = self.jittered_poll_at.latest(now);
        if cx.voters[voter].notified_release().is_some() {
            // Leave time for a grant, which makes the poll unnecessary.
            due = due.plus(round_trip * NOTIFIED_POLL_DELAY_ROUND_TRIPS);
        }
        cx.voters[voter].polls.schedule(due);
    }
}

/// The first polling instant after the leader's next renewal, before which a poll would show the same record.
/// Applies only to a standby of thousands of elections whose leader holds all voters. Other standbys keep
/// polling, so that they notice an early renewal promptly.
pub(super) fn skip_polls_until(voters: &Voters, role: Role) -> Option<Moment> {
    let timing = voters.timing();
    if role != Role::Standby || timing.standby_interval <= timing.observe_interval {
        return None;
    }
    let longest = Some(timing.max_standby_interval()).filter(|&longest| longest > timing.standby_interval)?;

    let asked = voters.list().active_voters();
    let holder = voters[asked.iter().next()?].observation()?.seen.holder?;

    let after_renewal = |tracked: &VoterTracker| {
        let observed = &tracked.record().filter(|watch| watch.is_held_by(holder))?.observation;
        let LeaseKey::Holders { left } = observed.key else { return None };
        if !tracked.is_usable() || tracked.lacks_floor() {
            return None;
        }
        let polled = tracked.polls.responded()?;
        let to_renewal = timing.renew_interval.checked_sub(observed.ttl?.saturating_sub(left))?;
        // Add half a polling interval, because `nearest_poll_time` may round down by that much, to an instant
        // before the renewal.
        let margin = timing.observe_interval / 2 + timing.observe_interval / RENEWAL_SLACK_INTERVAL_DIVISOR;
        Some(timing.nearest_poll_time(polled, (to_renewal + margin).min(longest)))
    };

    asked
        .iter()
        .map(|voter| after_renewal(&voters[voter]))
        .reduce(|one, other| Some(one?.earliest(other?)))?
}

/// Sends the polls that were scheduled for now.
pub(super) fn poll_scheduled(cx: &mut Context<'_>, role: Role) {
    for voter in cx.voters.indices() {
        if cx.voters[voter].polls.due().is_some_and(|due| due.is_at_or_before(cx.now())) {
            poll(cx, role, voter);
        }
    }
}

/// Polls one voter now, or as soon as one of the polls under way has ended.
pub(super) fn poll(cx: &mut Context<'_>, role: Role, voter: VoterIndex) {
    let now = cx.now();
    // While this process runs, polls are at most one interval and one timeout apart. The limit is twice that
    // sum, to allow for a busy machine.
    let max_gap = 2 * (cx.timing().standby_interval + cx.timing().voter_timeout);
    cx.voters[voter].polls.unschedule();
    if !cx.voters.list().active_voters().contains(voter) || !cx.voters[voter].polls.begin(now, max_gap) {
        return;
    }
    let proposal = cx.randomness.proposal();
    let options = marks::poll_options(cx.voters, role, voter, now);
    // An inert candidate only reads, except to store how long it has waited for a holder with an incompatible
    // TTL.
    let watches_holder = options.unchanged.is_some() && !inert::has_mismatched_voter(cx.voters);
    let proposal = (!cx.is_inert() || watches_holder).then_some(proposal);
    let reporting_since = &mut cx.voters[voter].reporting_since;
    *reporting_since = proposal.map(|_| reporting_since.unwrap_or(now));
    cx.send_request(voter, RequestKind::Observe, Operation::Observe { proposal, options });
}
