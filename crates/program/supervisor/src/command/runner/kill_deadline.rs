//! Computes the deadline for killing work that was asked to stop.

use std::time::Duration;

use quorate_proto::{EndReason, Moment};
use quorate_work_contract::Claim;

use crate::guardian::CommandSpec;

/// How long the work may take to stop after its `preStop` hook was aborted for running too long. The kubelet
/// allows the same time.
const GRACE_AFTER_HOOK: Duration = Duration::from_secs(2);
/// The time that a short drain keeps between signalling all processes and killing them:
/// `timing.stopGrace` at the default TTL.
const MIN_SIGNAL_ALL_GRACE: Duration = Duration::from_secs(3);

/// The latest time at which the work is killed. The lease's hard deadline, which moves with each renewal,
/// applies if it is earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KillDeadline {
    pub(super) kill_at: Moment,
    /// Until when parents may let their children finish, if the lease is renewed.
    drains_until: Moment,
}

impl KillDeadline {
    /// A kill deadline `timeout` from now, for work that stops while renewals may continue.
    pub(super) fn after(now: Moment, timeout: Duration) -> Self {
        Self::at(now.plus(timeout))
    }

    /// Like [`Self::after`], for an orderly stop. All remaining processes are signalled in the last tenth of
    /// the drain, or in its last [`MIN_SIGNAL_ALL_GRACE`], because `timing.stopGrace` grows with the TTL, and
    /// may exceed the whole drain.
    pub(super) fn after_drain(now: Moment, timeout: Duration) -> Self {
        let kill_at = now.plus(timeout);
        Self { kill_at, drains_until: kill_at.minus(MIN_SIGNAL_ALL_GRACE.max(timeout / 10)) }
    }

    pub(super) fn at(kill_at: Moment) -> Self {
        Self { kill_at, drains_until: Moment::default() }
    }

    /// A kill deadline fixed at the lease's current hard deadline. Once the soft deadline has passed, later
    /// renewals do not give the work more time to stop.
    pub(super) fn at_hard_deadline(claim: &Claim) -> Self {
        Self::at(claim.hard)
    }

    /// When to kill the work after its leadership has ended for `reason`.
    pub(super) fn for_end_reason(
        reason: EndReason,
        claim: &Claim,
        now: Moment,
        drain_timeout: Duration,
    ) -> Self {
        match reason {
            EndReason::Resigned => Self::after_drain(now, drain_timeout),
            // The work may take until the hard deadline to stop, because no new leader starts before the
            // lease expires.
            EndReason::Lost | EndReason::Lapsed => Self::at_hard_deadline(claim),
            // Kill at once, because the clock that would measure the remaining time cannot be trusted.
            _ => Self::at(now),
        }
    }

    /// The earlier of the two kill deadlines.
    pub(super) fn earliest(self, other: Self) -> Self {
        Self {
            kill_at: self.kill_at.earliest(other.kill_at),
            drains_until: self.drains_until.earliest(other.drains_until),
        }
    }

    pub(super) fn effective_kill_time(self, claim: &Claim) -> Moment {
        self.kill_at.earliest(claim.hard)
    }

    /// When all remaining processes get the stop signal. Leaves them `stop_grace` if renewals fail.
    pub(super) fn signal_all_at(self, claim: Option<&Claim>, stop_grace: Duration) -> Moment {
        let planned = self.kill_at.minus(stop_grace).latest(self.drains_until);
        claim.map_or(planned, |claim| planned.earliest(claim.hard.minus(stop_grace)))
    }

    /// When a running `preStop` hook is aborted and the stop signal is sent. Leaves the work
    /// `timing.stopGrace` to stop, even if renewals fail.
    pub(super) fn hook_abort_time(self, claim: &Claim, task: &CommandSpec) -> Moment {
        let reserve = GRACE_AFTER_HOOK.min(task.drain_timeout / 2);
        self.kill_at.minus(reserve).earliest(claim.hard.minus(task.stop_grace))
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
    fn renewals_extend_kill_deadline_up_to_drain_timeout() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS).given_up(at(1_000));
        let kill_deadline =
            KillDeadline::for_end_reason(EndReason::Resigned, &claim, at(1_000), Duration::from_secs(30));
        assert_eq!(kill_deadline.effective_kill_time(&claim), at(9_500));
        let renewed = claim.extended(at(3_000), at(12_900), MARGINS);
        assert_eq!(kill_deadline.effective_kill_time(&renewed), at(12_400));
        let much_later = renewed.extended(at(30_000), at(41_000), MARGINS);
        assert_eq!(kill_deadline.effective_kill_time(&much_later), at(31_000));
    }

    #[test]
    fn remaining_processes_are_signalled_shortly_before_kill() {
        let stop_grace = Duration::from_secs(36);
        let claim = Claim::new(7, at(0), 0, at(120_000), Margins { stop_grace, ..MARGINS });
        let after_drain = |from| KillDeadline::after_drain(at(from), Duration::from_secs(30));
        assert_eq!(after_drain(0).signal_all_at(Some(&claim), stop_grace), at(27_000));
        assert_eq!(after_drain(0).signal_all_at(None, Duration::from_secs(1)), at(29_000));
        assert_eq!(
            KillDeadline::after_drain(at(0), Duration::from_secs(8)).signal_all_at(None, stop_grace),
            at(5_000)
        );
        assert_eq!(after_drain(80_000).signal_all_at(Some(&claim), stop_grace), at(83_500));
        assert_eq!(
            KillDeadline::after(at(5_000), stop_grace).signal_all_at(Some(&claim), stop_grace),
            at(5_000)
        );
    }

    #[test]
    fn renewal_after_soft_deadline_does_not_delay_kill() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS);
        let kill_deadline = KillDeadline::at_hard_deadline(&claim);
        let renewed = claim.given_up(at(6_500)).extended(at(6_600), at(16_000), MARGINS);
        assert_eq!(kill_deadline.effective_kill_time(&renewed), at(9_500));
        let also_drained = kill_deadline.earliest(KillDeadline::after(at(6_600), Duration::from_secs(30)));
        assert_eq!(also_drained.effective_kill_time(&renewed), at(9_500));
    }

    #[test]
    fn clock_fault_kills_work_immediately() {
        let claim = Claim::new(7, at(0), 0, at(10_000), MARGINS);
        for reason in [EndReason::ClockDiverged, EndReason::ClockStood] {
            let kill_deadline =
                KillDeadline::for_end_reason(reason, &claim, at(2_000), Duration::from_secs(30));
            assert_eq!(kill_deadline.effective_kill_time(&claim), at(2_000));
        }
        assert_eq!(
            KillDeadline::for_end_reason(EndReason::Lost, &claim, at(2_000), Duration::ZERO)
                .effective_kill_time(&claim),
            at(9_500)
        );
    }
}
