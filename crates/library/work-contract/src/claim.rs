//! The deadlines of a leadership: when the work must begin to stop, when it must have stopped, and when the
//! lease ends.

use std::time::Duration;

use quorate_proto::{Moment, Term};

/// How long before its end a leadership is given up. Both margins are configured, and measured by this host's
/// clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Margins {
    /// Time between telling the work to stop and killing it.
    pub stop_grace: Duration,
    /// Time between killing the work and the end of validity.
    pub fence_margin: Duration,
}

/// The term and the deadlines of a leadership as of its last renewal. Each method takes the instant at which
/// to evaluate the deadlines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The leadership's term, which is the fencing token.
    pub term: Term,
    /// When the leadership began.
    pub since: Moment,
    /// When the leadership began, in microseconds since 1970. Only for display.
    pub since_wall_us: u64,
    /// Nobody else can hold a lease before this instant.
    pub until: Moment,
    /// The instant by which the work must have stopped: `until` − fence margin.
    pub hard: Moment,
    /// The instant at which the work must begin to stop: `hard` − stop grace.
    pub soft: Moment,
    /// The leadership is being given up: renewals still move `until` and `hard`, but no longer `soft`.
    pub sealed: bool,
}

/// Whether the work has to stop, and why. Meant for work whose stop is final, even if a later renewal
/// succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopDecision {
    /// The work may continue.
    MayContinue,
    /// The work must stop because the soft deadline has passed. The caller has to notify the election.
    RanOut,
    /// The work must stop because the election gives up the leadership, or is about to.
    GivenUp,
}

impl Claim {
    /// Creates the claim of a new leadership, and derives its deadlines from `until` and `margins`.
    #[must_use]
    pub fn new(term: Term, since: Moment, since_wall_us: u64, until: Moment, margins: Margins) -> Self {
        let hard = until.minus(margins.fence_margin);
        let soft = hard.minus(margins.stop_grace);
        Self { term, since, since_wall_us, until, hard, soft, sealed: false }
    }

    /// Returns the claim after a renewal was acknowledged at `now`. If `now` is past `hard`, the leadership
    /// is given up and `soft` no longer moves: watchers have already seen the leadership end, so the work
    /// must not resume.
    #[must_use]
    pub fn extended(self, now: Moment, until: Moment, margins: Margins) -> Self {
        let renewed = Self::new(self.term, self.since, self.since_wall_us, until, margins);
        if self.sealed || !now.is_before(self.hard) {
            return Self { soft: self.soft, sealed: true, ..renewed };
        }
        renewed
    }

    /// Returns the claim marked as given up, so that the work must begin to stop at `now` at the latest.
    #[must_use]
    pub fn given_up(self, now: Moment) -> Self {
        Self { soft: self.soft.earliest(now), sealed: true, ..self }
    }

    /// Whether the leadership is certainly valid.
    #[must_use]
    pub fn holds(&self, now: Moment) -> bool {
        now.is_before(self.until)
    }

    /// Whether work may begin and go on.
    #[must_use]
    pub fn is_before_soft_deadline(&self, now: Moment) -> bool {
        now.is_before(self.soft)
    }

    /// Decides whether the work has to stop, for work whose stop is final. After [`StopDecision::RanOut`] the
    /// claim must be replaced by [`Self::given_up`], before any renewal is applied.
    #[must_use]
    pub fn stop_decision(&self, now: Moment) -> StopDecision {
        if self.sealed {
            StopDecision::GivenUp
        } else if self.is_before_soft_deadline(now) {
            StopDecision::MayContinue
        } else {
            StopDecision::RanOut
        }
    }

    /// Whether work must not run any more, by the clock that reaches `hard` first.
    #[must_use]
    pub fn is_past_hard_deadline(&self, now: Moment) -> bool {
        !now.is_before(self.hard)
    }

    /// The remaining validity, on whichever clock leaves less time.
    #[must_use]
    pub fn remaining(&self, now: Moment) -> Duration {
        self.until.observer_elapsed(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARGINS: Margins =
        Margins { stop_grace: Duration::from_secs(3), fence_margin: Duration::from_millis(500) };

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Duration::from_secs(seconds))
    }

    #[test]
    fn deadlines_are_spaced_by_stop_grace_and_fence_margin() {
        let claim = Claim::new(7, at(0), 0, at(10), MARGINS);
        assert!(claim.is_before_soft_deadline(at(6)) && !claim.is_before_soft_deadline(at(7)));
        assert!(!claim.is_past_hard_deadline(at(9)) && claim.is_past_hard_deadline(at(10)));
        assert!(claim.holds(at(9)) && !claim.holds(at(10)));
        assert_eq!(claim.remaining(at(8)), Duration::from_secs(2));
        assert_eq!(claim.remaining(at(11)), Duration::ZERO);
    }

    #[test]
    fn leadership_expires_by_faster_clock() {
        let claim = Claim::new(7, at(0), 0, at(10), MARGINS);
        let raw_ran_ahead = Moment::from_nanos(5_000_000_000, 10_000_000_000);
        assert!(!claim.holds(raw_ran_ahead) && claim.is_past_hard_deadline(raw_ran_ahead));
        assert_eq!(claim.remaining(raw_ran_ahead), Duration::ZERO);
    }

    #[test]
    fn renewal_restores_leadership_only_before_hard_deadline() {
        let claim = Claim::new(7, at(0), 0, at(10), MARGINS);
        let restored = claim.extended(at(8), at(17), MARGINS);
        assert!(restored.is_before_soft_deadline(at(13)) && !restored.sealed);
        let late = Moment::default().plus(Duration::from_millis(9_600));
        let sealed = claim.extended(late, at(18), MARGINS);
        assert!(sealed.sealed && sealed.holds(at(17)) && !sealed.is_before_soft_deadline(late));
    }

    #[test]
    fn renewal_does_not_restore_relinquished_leadership() {
        let given_up = Claim::new(7, at(0), 0, at(10), MARGINS).given_up(at(1));
        assert!(!given_up.is_before_soft_deadline(at(1)) && given_up.holds(at(9)));
        assert!(!given_up.extended(at(2), at(12), MARGINS).is_before_soft_deadline(at(2)));
    }
}
