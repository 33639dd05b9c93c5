//! Computes the deadline for killing work that was asked to stop.

use std::time::Duration;

use quorate_proto::{EndReason, Moment};
use quorate_work_contract::Claim;

use crate::guardian::Task;

/// How long the work may take to stop after its `preStop` hook was aborted for running too long. The kubelet
/// allows the same time.
const AFTER_HOOK: Duration = Duration::from_secs(2);

/// The latest time at which the work is killed. The lease's hard deadline, which moves with each renewal,
/// applies if it is earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limit(Moment);

impl Limit {
    /// A kill deadline `timeout` from now, for work that stops while renewals may continue.
    pub(super) fn after(now: Moment, timeout: Duration) -> Self {
        Self(now.plus(timeout))
    }

    /// A kill deadline fixed at the lease's current hard deadline. Once the soft deadline has passed, later
    /// renewals do not give the work more time to stop.
    pub(super) fn hard(claim: &Claim) -> Self {
        Self(claim.hard)
    }

    /// When to kill the work after its leadership has ended for `reason`.
    pub(super) fn of(reason: EndReason, claim: &Claim, now: Moment, drain_timeout: Duration) -> Self {
        match reason {
            EndReason::Resigned => Self::after(now, drain_timeout),
            // The work may take until the hard deadline to stop, because no new leader starts before the lease expires.
            EndReason::Lost | EndReason::Lapsed => Self::hard(claim),
            // Kill at once, because the clock that would measure the remaining time cannot be trusted.
            _ => Self(now),
        }
    }

    /// The earlier of the two kill deadlines.
    pub(super) fn and(self, other: Self) -> Self {
        Self(self.0.earliest(other.0))
    }

    pub(super) fn instant(self, claim: &Claim) -> Moment {
        self.0.earliest(claim.hard)
    }

    /// When a running `preStop` hook is aborted and the stop signal is sent. Leaves the work `timing.stopGrace`
    /// to stop, even if renewals fail.
    pub(super) fn for_hook(self, claim: &Claim, task: &Task) -> Moment {
        let reserve = AFTER_HOOK.min(task.drain_timeout / 2);
        self.0.minus(reserve).earliest(claim.hard.minus(task.stop_grace))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_work_contract::Margins;

    const MARGINS: Margins =
        Margins { stop_grace: Duration::from_secs(3), fence_margin: Duration::from_millis(500) };

    fn at(ms: u64) -> Moment {
        Moment::default().plus(Duration::from_millis(ms))
    }

    #[test]
    fn a_drain_outlasts_the_ttl_while_renewals_succeed_and_ends_at_hard_when_they_do_not() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS).given_up(at(1_000));
        let limit = Limit::of(EndReason::Resigned, &claim, at(1_000), Duration::from_secs(30));
        assert_eq!(limit.instant(&claim), at(9_500));
        let renewed = claim.extended(at(3_000), at(12_900), MARGINS);
        assert_eq!(limit.instant(&renewed), at(12_400));
        let much_later = renewed.extended(at(30_000), at(41_000), MARGINS);
        assert_eq!(limit.instant(&much_later), at(31_000));
    }

    #[test]
    fn past_soft_a_renewal_gives_no_more_than_the_grace() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS);
        let limit = Limit::hard(&claim);
        let renewed = claim.given_up(at(6_500)).extended(at(6_600), at(16_000), MARGINS);
        assert_eq!(limit.instant(&renewed), at(9_500));
        let also_drained = limit.and(Limit::after(at(6_600), Duration::from_secs(30)));
        assert_eq!(also_drained.instant(&renewed), at(9_500));
    }

    #[test]
    fn a_clock_that_cannot_be_trusted_leaves_no_time() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS);
        for reason in [EndReason::ClockDiverged, EndReason::ClockStood] {
            let limit = Limit::of(reason, &claim, at(2_000), Duration::from_secs(30));
            assert_eq!(limit.instant(&claim), at(2_000));
        }
        assert_eq!(Limit::of(EndReason::Lost, &claim, at(2_000), Duration::ZERO).instant(&claim), at(9_500));
    }
}
