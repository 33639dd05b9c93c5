//! Instants on two clocks, and the only arithmetic on them.
//!
//! A candidate reads `CLOCK_BOOTTIME` and `CLOCK_MONOTONIC_RAW` together and uses the elapsed time that is worse for
//! itself: a leader the *larger* one, an observer the *smaller*. All sums saturate, so that an absurd duration can make
//! a candidate too careful but never wrap around.

use std::time::Duration;

use super::mark::ClockId;

/// One instant on this candidate's own host, read on both clocks.
///
/// The order is partial on purpose: if the clocks disagree, neither instant is certainly earlier, and both comparisons
/// below return `false`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moment {
    boot_ns: u64,
    raw_ns: u64,
}

impl Moment {
    /// An instant from the nanoseconds shown by `CLOCK_BOOTTIME` and by `CLOCK_MONOTONIC_RAW`.
    #[must_use]
    pub const fn from_nanos(boot_ns: u64, raw_ns: u64) -> Self {
        Self { boot_ns, raw_ns }
    }

    /// Nanoseconds on `CLOCK_BOOTTIME`, for deadlines that other processes read.
    #[must_use]
    pub const fn boot_ns(self) -> u64 {
        self.boot_ns
    }

    /// Nanoseconds on `CLOCK_MONOTONIC_RAW`.
    #[must_use]
    pub const fn raw_ns(self) -> u64 {
        self.raw_ns
    }

    /// Whether this instant is earlier than `other` on both clocks.
    #[must_use]
    pub const fn is_before(self, other: Self) -> bool {
        self.boot_ns < other.boot_ns && self.raw_ns < other.raw_ns
    }

    /// Whether this instant is at or before `other` on both clocks.
    #[must_use]
    pub const fn is_at_or_before(self, other: Self) -> bool {
        self.boot_ns <= other.boot_ns && self.raw_ns <= other.raw_ns
    }

    /// Time since `earlier` as a leader must count it: the larger of the two clocks; zero if `earlier` is later.
    #[must_use]
    pub fn leader_elapsed(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.ns_since(earlier))
    }

    /// Time since `earlier` as an observer must count it: the smaller of the two clocks; zero if `earlier` is later.
    #[must_use]
    pub fn observer_elapsed(self, earlier: Self) -> Duration {
        let (boot, raw) = self.boot_and_raw_elapsed_ns(earlier);
        Duration::from_nanos(boot.min(raw))
    }

    /// This instant moved later on both clocks.
    #[must_use]
    pub fn plus(self, duration: Duration) -> Self {
        let ns = nanos(duration);
        Self { boot_ns: self.boot_ns.saturating_add(ns), raw_ns: self.raw_ns.saturating_add(ns) }
    }

    /// This instant moved earlier on both clocks, not before their zero.
    #[must_use]
    pub fn minus(self, duration: Duration) -> Self {
        let ns = nanos(duration);
        Self { boot_ns: self.boot_ns.saturating_sub(ns), raw_ns: self.raw_ns.saturating_sub(ns) }
    }

    /// The time since the boot clock last showed `phase` plus a multiple of `interval`.
    pub(super) fn time_since_interval_boundary(self, interval: Duration, phase: Duration) -> Duration {
        let interval_ns = nanos(interval).max(1);
        let shift = interval_ns - nanos(phase) % interval_ns;
        Duration::from_nanos(self.boot_ns.wrapping_add(shift) % interval_ns)
    }

    /// The earlier value on each clock, to wake up for whichever instant comes first.
    #[must_use]
    pub fn earliest(self, other: Self) -> Self {
        Self { boot_ns: self.boot_ns.min(other.boot_ns), raw_ns: self.raw_ns.min(other.raw_ns) }
    }

    /// The later value on each clock.
    #[must_use]
    pub fn latest(self, other: Self) -> Self {
        Self { boot_ns: self.boot_ns.max(other.boot_ns), raw_ns: self.raw_ns.max(other.raw_ns) }
    }

    /// How long after `now` both clocks will have reached this instant; 0 if both already have.
    pub(super) fn ns_until_reached(self, now: Self) -> u64 {
        self.ns_since(now)
    }

    /// Nanoseconds since `earlier` on the clock that counted more; 0 if `earlier` is later on both.
    pub(super) fn ns_since(self, earlier: Self) -> u64 {
        let (boot, raw) = self.boot_and_raw_elapsed_ns(earlier);
        boot.max(raw)
    }

    fn boot_and_raw_elapsed_ns(self, earlier: Self) -> (u64, u64) {
        (self.boot_ns.saturating_sub(earlier.boot_ns), self.raw_ns.saturating_sub(earlier.raw_ns))
    }
}

/// A candidate's clocks at one instant. The wall clock is used only to detect clock jumps, for proposed terms and for
/// the first term after an epoch reset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The readings of the two monotonic clocks, which measure all elapsed time.
    pub at: Moment,
    /// Unix time in microseconds.
    pub wall_us: u64,
    /// Which clocks `at` was read on.
    pub clock: ClockId,
}

/// A duration in whole nanoseconds, saturating (584 years).
#[must_use]
pub fn nanos(duration: Duration) -> u64 {
    duration.as_secs().saturating_mul(1_000_000_000).saturating_add(duration.subsec_nanos().into())
}

/// A duration in whole milliseconds, rounded down, so that a remaining validity is never overstated.
#[must_use]
pub fn whole_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn elapsed_time_uses_faster_clock_for_leader_and_slower_for_observer() {
        let start = Moment::from_nanos(1_000, 2_000);
        let later = Moment::from_nanos(1_500, 2_300);
        assert_eq!(later.leader_elapsed(start), Duration::from_nanos(500));
        assert_eq!(later.observer_elapsed(start), Duration::from_nanos(300));
    }

    #[test]
    fn instants_are_unordered_if_clocks_disagree() {
        let a = Moment::from_nanos(10, 20);
        let b = Moment::from_nanos(20, 10);
        assert!(!a.is_before(b) && !b.is_before(a));
        assert!(!a.is_at_or_before(b) && !b.is_at_or_before(a));
    }

    #[test]
    fn arithmetic_saturates_instead_of_wrapping() {
        let end = Moment::from_nanos(u64::MAX, u64::MAX);
        assert_eq!(end.plus(SECOND), end);
        assert_eq!(Moment::default().minus(SECOND), Moment::default());
        assert_eq!(Moment::default().leader_elapsed(end), Duration::ZERO);
    }
}
