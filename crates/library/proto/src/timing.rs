//! The durations of the protocol, all derived from the TTL L.

use std::time::Duration;

use super::record::Ballot;
use super::time::Moment;

/// The shortest TTL that configuration and voters accept.
pub const MIN_TTL: Duration = Duration::from_secs(1);
/// The longest TTL that configuration and voters accept.
pub const MAX_TTL: Duration = Duration::from_mins(10);

/// The TTL that applies if no TTL is configured.
pub const DEFAULT_TTL: Duration = Duration::from_secs(10);

/// ρ, the bound on how far a clock's rate may be off: 5 in 1000 = 0.5 %. Leader and observer each allow for
/// 2ρ, because both clocks may be off, in opposite directions.
const RATE_ERROR_PER_MILLE: u32 = 5;
/// The margin that leader and observer each allow for the error of reading a clock, and for servers that
/// count whole milliseconds.
const CLOCK_GRANULARITY_MARGIN: Duration = Duration::from_millis(2);
/// The target time between a process's polls of one voter, over all elections in which it stands by. That makes 2000
/// polls a second, a tenth of what a voter can answer. The time is shorter if an election would otherwise be polled
/// less often than leaders renew.
const STANDBY_POLL_SPACING: Duration = Duration::from_micros(500);
/// The longest time between a standby's polls, in polling intervals. At the defaults it equals a fifth of the
/// TTL.
const MAX_STANDBY_INTERVAL_FACTOR: u128 = 4;

/// How long after sending a renewal a leader with this TTL may rely on the renewal. In protocol.md: D = L·(1
/// − 2ρ) − 2 ms.
#[must_use]
pub fn leader_validity(ttl: Duration) -> Duration {
    (ttl * (1000 - 2 * RATE_ERROR_PER_MILLE) / 1000).saturating_sub(CLOCK_GRANULARITY_MARGIN)
}

/// How long a record with this TTL must stay unchanged before another candidate may take the lease. In
/// protocol.md: O = L·(1 + 2ρ) + 2 ms.
#[must_use]
pub fn observer_wait(ttl: Duration) -> Duration {
    ttl * (1000 + 2 * RATE_ERROR_PER_MILLE) / 1000 + CLOCK_GRANULARITY_MARGIN
}

/// How long the work may take to stop when leadership is being lost, unless configured: three tenths of the
/// TTL.
#[must_use]
pub fn default_stop_grace(ttl: Duration) -> Duration {
    ttl * 3 / 10
}

/// How long before the end of the lease all work must have stopped, unless configured: a twentieth of the
/// TTL.
#[must_use]
pub fn default_fence_margin(ttl: Duration) -> Duration {
    ttl / 20
}

/// The sum of two renewal intervals, the voter timeout, the stop grace, the fence margin and the clock
/// margin. The TTL must exceed this sum, so that one missed renewal does not put a leader in jeopardy.
#[must_use]
pub fn required_ttl(timing: &Timing, stop_grace: Duration, fence_margin: Duration) -> Duration {
    let clock_margin = timing.ttl.saturating_sub(leader_validity(timing.ttl));
    (timing.renew_interval * 2 + timing.voter_timeout + fence_margin + clock_margin)
        .saturating_add(stop_grace)
}

/// The intervals and timeouts of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long a lease lasts without renewal (L in protocol.md), between [`MIN_TTL`] and [`MAX_TTL`].
    pub ttl: Duration,
    /// The time between a leader's renewals: a fifth of the TTL by default.
    pub renew_interval: Duration,
    /// The time between polls of a voter: a twentieth of the TTL by default.
    pub observe_interval: Duration,
    /// The time between a standby's polls: a multiple of `observe_interval`, larger with many elections.
    pub standby_interval: Duration,
    /// How long one request to a voter may take while a quorum responds in that time; a twentieth of the TTL
    /// by default.
    pub voter_timeout: Duration,
    /// How long polls and renewals are delayed after each multiple of `observe_interval`. Hundreds of elections of a
    /// process share this offset, so that one request can cover many elections. Different processes use different
    /// offsets.
    pub phase: Duration,
}

impl Timing {
    /// The default timing of a TTL.
    #[must_use]
    pub fn from_ttl(ttl: Duration) -> Self {
        Self {
            ttl,
            renew_interval: ttl / 5,
            observe_interval: ttl / 20,
            standby_interval: ttl / 20,
            voter_timeout: (ttl / 20).max(Duration::from_millis(50)),
            phase: Duration::ZERO,
        }
    }

    /// The voter timeout while no quorum responds within the usual timeout: a quarter of the TTL, so that the three
    /// phases of an attempt fit into a lease. A configured timeout below the default is not raised, because the user
    /// wants quick failures.
    #[must_use]
    pub fn slow_voter_timeout(&self) -> Duration {
        if self.voter_timeout < Self::from_ttl(self.ttl).voter_timeout {
            return self.voter_timeout;
        }
        self.voter_timeout.max(self.ttl / 4)
    }

    /// Adapts the standby polling interval to a process that takes part in the given number of elections.
    #[must_use]
    pub fn for_election_count(self, elections: usize) -> Self {
        let interval = self.observe_interval.as_nanos().max(1);
        let apart = STANDBY_POLL_SPACING.saturating_mul(u32::try_from(elections).unwrap_or(u32::MAX));
        let times = u32::try_from(apart.as_nanos().div_ceil(interval)).unwrap_or(u32::MAX).max(1);
        let standby_interval = self.observe_interval.saturating_mul(times).min(self.max_standby_interval());
        Self { standby_interval, ..self }
    }

    /// The longest time between a standby's polls: a multiple of `observe_interval` at which it still sees every renewal.
    pub(super) fn max_standby_interval(&self) -> Duration {
        let times = self.renew_interval.as_nanos() / self.observe_interval.as_nanos().max(1);
        self.observe_interval * u32::try_from(times.clamp(1, MAX_STANDBY_INTERVAL_FACTOR)).unwrap_or(1)
    }

    /// When a new leader first renews, and when any leader renews after a renewal that was brought forward.
    /// Thousands of elections are spread over several instants, so that no voter and no process has to handle
    /// all renewals at once.
    pub(super) fn first_renewal(&self, now: Moment, ballot: Ballot) -> Moment {
        let turns = self.standby_interval.as_nanos() / self.observe_interval.as_nanos().max(1);
        let later = u32::try_from(ballot.0 % turns.max(1)).unwrap_or_default();
        self.renewal_time(now, self.renew_interval.saturating_sub(self.observe_interval * later))
    }

    /// When to renew about `after` from now: at the next poll at the earliest, because the nearest one may be past.
    pub(super) fn renewal_time(&self, now: Moment, after: Duration) -> Moment {
        self.nearest_poll_time(now, after.max(self.observe_interval / 2))
    }

    /// The regular polling instant that is nearest to `now` plus `after`.
    pub(super) fn nearest_poll_time(&self, now: Moment, after: Duration) -> Moment {
        let interval = self.observe_interval;
        let latest = now.plus(after + interval / 2);
        latest.minus(latest.time_since_interval_boundary(interval, self.phase))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_stops_before_takeover_within_clock_drift_bound() {
        for ttl in [MIN_TTL, Duration::from_secs(10), MAX_TTL] {
            let rho = f64::from(RATE_ERROR_PER_MILLE) / 1000.0;
            let slowest_leader = leader_validity(ttl).as_secs_f64() / (1.0 - rho);
            let fastest_observer = observer_wait(ttl).as_secs_f64() / (1.0 + rho);
            assert!(slowest_leader < ttl.as_secs_f64() && ttl.as_secs_f64() < fastest_observer);
        }
    }

    #[test]
    fn standby_poll_interval_grows_up_to_renew_interval() {
        let ttl = Duration::from_secs(10);
        let interval = |elections| Timing::from_ttl(ttl).for_election_count(elections).standby_interval;
        assert_eq!([1, 1000, 1001].map(interval), [ttl / 20, ttl / 20, ttl / 10]);
        assert_eq!([4000, usize::MAX].map(interval), [ttl / 5, ttl / 5]);
    }

    #[test]
    fn renewals_of_many_elections_are_staggered_not_delayed() {
        let timing = Timing::from_ttl(Duration::from_secs(10));
        let now = Moment::default();
        let first = |timing: Timing, ballot| timing.first_renewal(now, Ballot(ballot)).leader_elapsed(now);
        assert_eq!([0, 1, 2].map(|ballot| first(timing, ballot)), [timing.renew_interval; 3]);
        let of_many = [0, 1, 2, 3].map(|ballot| first(timing.for_election_count(10_000), ballot).as_millis());
        assert_eq!(of_many, [2000, 1500, 1000, 500]);
    }

    #[test]
    fn short_renew_interval_renews_at_next_poll() {
        let start = Moment::default();
        for renew_interval in [10, 200, 249, 250].map(Duration::from_millis) {
            let timing = Timing { renew_interval, ..Timing::from_ttl(Duration::from_secs(10)) };
            for now in [0, 1, 499].map(|ms| start.plus(Duration::from_millis(ms))) {
                assert_eq!(timing.first_renewal(now, Ballot(0)), start.plus(timing.observe_interval));
            }
        }
    }

    #[test]
    fn lease_validity_and_takeover_wait_include_drift_margin() {
        assert_eq!(leader_validity(Duration::from_secs(10)), Duration::from_millis(9_898));
        assert_eq!(observer_wait(Duration::from_secs(10)), Duration::from_millis(10_102));
    }
}
