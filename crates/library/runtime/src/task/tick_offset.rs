//! Chooses the *offset* of an election: the point within each interval at which it polls and renews.
//!
//! Elections with the same offset share Redis commands, so a process gives one offset to a whole group of
//! elections. Groups have a limited size, because thousands of simultaneous requests would delay each other.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use quorate_host::process_local::ProcessLocal;
use quorate_host::random;
use quorate_proto::MAX_TTL;

/// How many elections poll and renew at the same instants. The number is large because each separate wakeup
/// starts with cold CPU caches. Admission control and the pacing of renewals limit the requests in flight.
const GROUP_SIZE: u32 = 1000;
/// The time between the polls of one group of elections and those of the next group, as a fraction of the
/// poll interval. The golden ratio spreads any number of groups evenly.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;

static RUNNING_ELECTIONS: ProcessLocal<AtomicU32> = ProcessLocal::new(AtomicU32::new(0));

/// Assigns a running election to a group of elections that poll and renew at the same instants.
pub(super) struct TickOffset {
    group: u32,
}

impl TickOffset {
    pub(super) fn new() -> Self {
        Self { group: RUNNING_ELECTIONS.with(|running| running.fetch_add(1, Ordering::Relaxed)) / GROUP_SIZE }
    }

    /// The point within each interval at which this election polls: the value for
    /// [`quorate_proto::Timing::phase`].
    pub(super) fn phase(&self, observe_interval: Duration) -> Duration {
        phase_of_process() + observe_interval.mul_f64((f64::from(self.group) * GOLDEN_RATIO).fract())
    }
}

impl Drop for TickOffset {
    fn drop(&mut self) {
        RUNNING_ELECTIONS.with(|running| running.fetch_sub(1, Ordering::Relaxed));
    }
}

/// A random base offset, chosen once per process, so that processes poll at different instants.
fn phase_of_process() -> Duration {
    static PHASE: ProcessLocal<OnceLock<Duration>> = ProcessLocal::new(OnceLock::new());
    let draw = || Duration::from_nanos_u128(u128::from(random::expect_u64()) % MAX_TTL.as_nanos());
    PHASE.with(|phase| *phase.get_or_init(draw))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn many_elections_poll_in_staggered_groups() {
        let offsets: Vec<_> = (0..10_000).map(|_| TickOffset::new()).collect();
        let mut sizes: BTreeMap<u128, u32> = BTreeMap::new();
        for offset in &offsets {
            *sizes.entry(offset.phase(Duration::from_millis(500)).as_millis()).or_default() += 1;
        }
        // Elections of other tests may start and end meanwhile.
        assert!(sizes.len() <= 12 && sizes.values().all(|&size| size < 2 * GROUP_SIZE), "{sizes:?}");
    }
}
