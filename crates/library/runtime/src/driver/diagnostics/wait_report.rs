//! Publishes and logs why a standby cannot try to be elected yet, and how long it has to wait.

use std::time::Duration;

use quorate_proto::{Candidate, Moment, Timing, VoterIndex, WaitEstimate, observer_wait, whole_ms};

use super::reporter::Reporter;
use crate::report::events::{HolderInfo, Leader};
use crate::report::status::HELD_ON_FORMER_SERVER;
use crate::report::waiting::{Wait, seconds};

/// The tolerance for rounding errors: stored waiting times and lease keys are each rounded to milliseconds.
const ROUNDING_TOLERANCE: Duration = Duration::from_millis(5);

/// Remembers which ongoing waits have been reported, so that each wait is logged once.
#[derive(Debug, Default)]
pub(crate) struct WaitReport {
    /// Whether the published wait is for a holder's lease. `None` if no wait is published.
    published_is_held: Option<bool>,
    logged_recently_started_voters: bool,
    logged_silent_holder: bool,
    logged_reservation: bool,
}

impl WaitReport {
    /// Publishes and returns the estimate of how long this candidate has to wait.
    pub(crate) fn publish(
        &mut self,
        now: Moment,
        core: &Candidate,
        reporter: &Reporter,
    ) -> Option<WaitEstimate> {
        let wait_estimate = core.wait_estimate(now);
        let is_held = wait_estimate.map(|wait_estimate| wait_estimate.is_held);
        if std::mem::replace(&mut self.published_is_held, is_held).or(is_held).is_some() {
            reporter
                .handle
                .set_wait(wait_estimate.map(|wait_estimate| wait(now, &wait_estimate, core, reporter)));
        }
        wait_estimate
    }

    /// Whether the published wait is for another holder's lease.
    pub(crate) fn is_waiting_for_holder(&self) -> bool {
        self.published_is_held == Some(true)
    }

    /// Logs each wait once. The ordinary wait for a holder that keeps renewing is not logged.
    pub(crate) fn log(
        &mut self,
        now: Moment,
        wait_estimate: &WaitEstimate,
        is_campaigning: bool,
        core: &Candidate,
        reporter: &Reporter,
    ) {
        let has_caller = core.settings().policy.has_waiting_caller();
        if has_caller && (!is_campaigning || reporter.is_try_lock()) {
            return;
        }

        // While there is a leader, a recently started voter may be the last to become eligible, but that
        // voter delays no election.
        let is_young = !wait_estimate.is_held && !reporter.handle.view().has_leader(now);
        let is_change = !std::mem::replace(&mut self.logged_recently_started_voters, is_young) && is_young;

        let election = reporter.election();
        let ttl_ms = whole_ms(core.settings().timing.ttl);
        let wait_ms = whole_ms(wait_estimate.wait);
        if is_change && !has_caller {
            let hint = "a leader may still hold a lease that the voters have lost. A raised TTL causes this wait, too";
            tracing::info!(%election, ttl_ms, wait_ms, hint,
                "waiting: the voters are new or have restarted, so the election begins in {}", seconds(wait_estimate.wait));
        } else if is_change {
            reporter.log_rate_limited(("wait", "young voters"), now, || {
                tracing::warn!(%election, ttl_ms, wait_ms,
                    "waiting for the lock, which is free in {} at the earliest: the voters have just been started, have \
                     lost their data, or are not known to have kept it for this ttl", seconds(wait_estimate.wait));
            });
        } else if reporter.is_library_lock()
            && wait_estimate.blocked_voter.is_none()
            && reporter.handle.view().is_reserved(now)
            && !std::mem::replace(&mut self.logged_reservation, true)
        {
            reporter.log_rate_limited(("wait", "reserved"), now, || {
                tracing::warn!(%election, "waiting for the lock, which is {HELD_ON_FORMER_SERVER}");
            });
        } else if has_caller
            && wait_estimate.is_overdue
            && !std::mem::replace(&mut self.logged_silent_holder, true)
        {
            let holder =
                wait_estimate.blocked_voter.and_then(|voter| holder(voter, core, reporter)?.identity);
            let renewed_ago_ms = wait_estimate.renewed_ago.map(whole_ms);
            reporter.log_to_caller(|| {
                tracing::warn!(%election, holder, renewed_ago_ms, wait_ms,
                    "waiting for the lock, which is free in {} at the earliest: its holder does not renew it, and may \
                     have crashed", seconds(wait_estimate.wait));
            });
        }
    }

    /// Allows the next wait to be logged again. Called when the candidate leads.
    pub(crate) fn reset_logged(&mut self) {
        self.logged_recently_started_voters = false;
        self.logged_silent_holder = false;
        self.logged_reservation = false;
    }
}

/// Whether a try-lock should give up. A wait within the margin for clock drift is accepted, so that the first
/// try after one TTL succeeds. A very recent grant to a rival is also waited for, because the rival's attempt
/// may fail and release the voter.
pub(crate) fn try_lock_cannot_succeed(wait_estimate: &WaitEstimate, timing: &Timing) -> bool {
    let margin = observer_wait(timing.ttl).saturating_sub(timing.ttl) + ROUNDING_TOLERANCE;
    wait_estimate.wait > margin && wait_estimate.renewed_ago.is_none_or(|ago| ago >= timing.voter_timeout)
}

fn wait(now: Moment, wait_estimate: &WaitEstimate, core: &Candidate, reporter: &Reporter) -> Wait {
    let is_unnamed = try_lock_cannot_succeed(wait_estimate, &core.settings().timing)
        && !reporter.handle.view().has_leader(now);
    let blocked_voter = if is_unnamed { wait_estimate.blocked_voter } else { None };
    Wait {
        ends: now.plus(wait_estimate.wait),
        renewed: wait_estimate.renewed_ago.map(|ago| now.minus(ago)),
        holder: blocked_voter.and_then(|voter| holder(voter, core, reporter)).map(Box::new),
    }
}

fn holder(voter: VoterIndex, core: &Candidate, reporter: &Reporter) -> Option<Leader> {
    let term = core.voter(voter).observation?.term;
    Some(reporter.voters.who(voter).map_or_default(HolderInfo::parse).leading(term))
}
