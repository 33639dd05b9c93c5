//! A simulated clock with a rate of its own, which a fault may change or set to zero.

use crate::rng::Rng;

/// The rate of a stopped clock.
pub const STOPPED_PPM: i64 = -1_000_000;

/// Unix time when a simulation begins, in microseconds.
const UNIX_US: u64 = 1_700_000_000_000_000;

/// A clock, linear from one change of its rate to the next.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// True time of the last change.
    changed_ns: u64,
    /// What it showed then.
    shown_ns: u64,
    /// By how many millionths it runs too fast.
    rate_ppm: i64,
}

impl Clock {
    /// A clock whose rate is off by at most `bound_ppm`.
    pub fn random(rng: &mut Rng, bound_ppm: i64) -> Self {
        let shown_ns = rng.between(1_000_000_000_000, 1_000_000_000_000_000);
        Self { changed_ns: 0, shown_ns, rate_ppm: rng.plus_or_minus(bound_ppm) }
    }

    /// A clock that shows `shown_ns` at `true_ns`.
    #[must_use]
    pub fn started(true_ns: u64, shown_ns: u64, rate_ppm: i64) -> Self {
        Self { changed_ns: true_ns, shown_ns, rate_ppm }
    }

    /// What it shows at `true_ns`, which is not before the last change.
    #[must_use]
    pub fn read(&self, true_ns: u64) -> u64 {
        let since = true_ns.saturating_sub(self.changed_ns);
        let drift = since.cast_signed() * self.rate_ppm / 1_000_000;
        self.shown_ns.saturating_add(since).saturating_add_signed(drift)
    }

    /// The first true time at which it shows at least `shown_ns`, if its rate stays; `u64::MAX` if never.
    #[must_use]
    pub fn when(&self, shown_ns: u64) -> u64 {
        let rate = 1_000_000 + self.rate_ppm;
        let wait = shown_ns.saturating_sub(self.shown_ns).cast_signed();
        if rate <= 0 || wait > i64::MAX / 1_000_000 {
            return if wait == 0 { self.changed_ns } else { u64::MAX };
        }
        let estimate = self.changed_ns + (wait * 1_000_000 / rate).unsigned_abs().saturating_sub(2);
        // Rounding is off by less than this range.
        (estimate..estimate.saturating_add(8))
            .find(|&true_ns| self.read(true_ns) >= shown_ns)
            .unwrap_or(u64::MAX)
    }

    /// Changes the rate from now on.
    pub fn run_at(&mut self, true_ns: u64, rate_ppm: i64) {
        *self = Self { changed_ns: true_ns, shown_ns: self.read(true_ns), rate_ppm };
    }

    /// By how many millionths it runs too fast.
    #[must_use]
    pub fn rate_ppm(&self) -> i64 {
        self.rate_ppm
    }
}

/// A wall clock, which can be set and stopped.
#[derive(Clone, Copy, Debug)]
pub struct WallClock {
    /// The difference from true time.
    pub off_us: i64,
    stopped_since_ns: Option<u64>,
}

impl WallClock {
    /// Off by at most 10 ms either way.
    pub fn random(rng: &mut Rng) -> Self {
        Self { off_us: rng.plus_or_minus(10_000), stopped_since_ns: None }
    }

    /// Its time, in microseconds since 1970.
    #[must_use]
    pub fn read_us(&self, true_ns: u64) -> u64 {
        let shown_ns = self.stopped_since_ns.unwrap_or(true_ns);
        (UNIX_US + shown_ns / 1000).saturating_add_signed(self.off_us)
    }

    /// Stops it, if it runs.
    pub fn stop(&mut self, true_ns: u64) {
        self.stopped_since_ns.get_or_insert(true_ns);
    }

    /// Lets it go on from where it stopped, if it did.
    pub fn resume(&mut self, true_ns: u64) {
        if let Some(since_ns) = self.stopped_since_ns.take() {
            self.off_us -= ((true_ns - since_ns) / 1000).cast_signed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_predicts_when_reading_is_reached() {
        let mut rng = Rng::of_seed(1);
        for _ in 0..1000 {
            let mut clock = Clock::random(&mut rng, 100_000);
            clock.run_at(rng.below(1_000_000_000), rng.plus_or_minus(100_000));
            let shown = clock.read(2_000_000_000) + rng.below(1_000_000_000_000);
            let when = clock.when(shown);
            assert!(clock.read(when) >= shown && clock.read(when - 1) < shown);
        }
    }

    #[test]
    fn stopped_clock_never_advances() {
        let mut clock = Clock::random(&mut Rng::of_seed(1), 0);
        let shown = clock.read(1_000);
        clock.run_at(1_000, STOPPED_PPM);
        assert_eq!(clock.read(1_000_000), shown);
        assert_eq!((clock.when(shown), clock.when(shown + 1)), (1_000, u64::MAX));
    }
}
