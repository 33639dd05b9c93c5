//! Keeps a lease through a restart of the only voter, by storing it there again (protocol.md §13).
//!
//! With several voters, a quorum of renewals proves that no newer leader exists (`readmit`). With one, the proof is that
//! the server had no time to elect one.

use std::time::Duration;

use super::own_lease::OwnLease;
use crate::candidate::context::Context;
use crate::candidate::voters::Voters;
use crate::event::{ResetPolicy, VoterIndex};
use crate::planted::Bug;
use crate::record::{ClockReading, Observation};
use crate::time::Moment;
use crate::trust::TrustServers;

/// Redis reports its uptime as a difference of whole seconds, which can be this much too long.
const UPTIME_ROUNDING: Duration = Duration::from_secs(1);

/// A leader's progress after its only voter has denied the lease. It steps down at the `deadline`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Recovery {
    #[default]
    NotNeeded,
    /// A poll has yet to show whether the voter has lost its data.
    Polling { deadline: Moment },
    /// The voter was asked to store the lease again.
    Adopting { deadline: Moment },
    /// The voter has the lease again, and the next renewal completes the recovery.
    Renewing,
    /// The leader has to step down.
    Failed,
}

impl Recovery {
    /// Whether this candidate may recover a lease at all.
    pub(super) fn applies(voters: &Voters) -> bool {
        let settings = voters.settings();
        let planted = voters.planted();
        (voters.list().asked().len() == 1 || planted.has(Bug::RecoveryWithSeveralVoters))
            && (settings.trust_servers == TrustServers::None || planted.has(Bug::RecoveryAtTrustedServer))
            && (settings.on_epoch_reset == ResetPolicy::Continue || planted.has(Bug::RecoveryDespiteHalt))
    }

    pub(super) fn deadline(self) -> Option<Moment> {
        match self {
            Self::Polling { deadline } | Self::Adopting { deadline } => Some(deadline),
            Self::NotNeeded | Self::Renewing | Self::Failed => None,
        }
    }

    /// The deadline of the recovery that is under way, or of one that begins now.
    pub(super) fn deadline_or_new(self, cx: &Context<'_>) -> Moment {
        self.deadline().unwrap_or_else(|| cx.now().plus(cx.timing().voter_timeout))
    }

    pub(super) fn is_adopting(self) -> bool {
        matches!(self, Self::Adopting { .. })
    }

    pub(super) fn has_failed(self, cx: &Context<'_>) -> bool {
        let is_overdue = self.deadline().is_some_and(|deadline| !cx.now().is_before(deadline));
        self == Self::Failed || is_overdue && !cx.planted().has(Bug::RecoveryWithoutDeadline)
    }
}

/// Whether nobody can have been elected since the lease's last renewal (rules R1 to R4). `shown` is the first
/// observation of the voter's new data, and must not have been stored yet.
pub(super) fn rules_out_newer_leader(
    cx: &Context<'_>,
    lease: &OwnLease,
    voter: VoterIndex,
    shown: &Observation,
    reading: &ClockReading,
) -> bool {
    let tracked = &cx.voters[voter];
    let (Some(renewed), Some(before), Some(incarnation), Some(last_reading)) = (
        lease.confirmed_at(voter),
        tracked.observation(),
        tracked.incarnation(),
        tracked.clock.last_reading(),
    ) else {
        return false;
    };
    // The last reading counts only if it came from the data that had the lease.
    let had_lease = incarnation.since.is_at_or_before(renewed);
    let last_seen = if had_lease { renewed.latest(last_reading.sent) } else { renewed };
    let outage = reading.received.leader_elapsed(last_seen);

    let is_same_server = shown.run.process == before.run.process
        || shown.uptime.is_some_and(|uptime| uptime <= outage + UPTIME_ROUNDING);
    let clocks_agree = tracked.clock.has_agreed_since(renewed, reading);
    // A rival has at least half this TTL, and waits for as long before it uses new data.
    let is_brief = outage < cx.validity() / 2;
    let is_unused = shown.seen.version == 0;

    let planted = cx.planted();
    (is_same_server || planted.has(Bug::RecoveryAtAnotherServer))
        && (clocks_agree || planted.has(Bug::RecoveryWithoutClockCheck))
        && (is_brief || planted.has(Bug::RecoveryAfterLongOutage))
        && (is_unused || planted.has(Bug::RecoveryOverGrant))
}
