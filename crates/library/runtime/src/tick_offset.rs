//! At which instants an election polls and renews.
//!
//! Elections with the same offset share their commands. So those of a process have the same one, in groups: if thousands
//! asked at one instant, each would wait behind all the others.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use quorate_host::process_local::ProcessLocal;
use quorate_host::random;
use quorate_proto::MAX_TTL;

/// Each instant begins with cold caches, so there are few. Permits and paced alarms limit the requests under way.
const GROUP_SIZE: u32 = 1000;
/// Steps of this part of an interval spread any number of groups evenly.
const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;

static RUNNING_ELECTIONS: ProcessLocal<AtomicU32> = ProcessLocal::new(AtomicU32::new(0));

/// The group of one running election.
pub(super) struct TickOffset {
    group: u32,
}

impl TickOffset {
    pub(super) fn new() -> Self {
        Self { group: RUNNING_ELECTIONS.with(|running| running.fetch_add(1, Ordering::Relaxed)) / GROUP_SIZE }
    }

    /// The value for [`quorate_proto::Timing::phase`].
    pub(super) fn phase(&self, observe_interval: Duration) -> Duration {
        phase_of_process() + observe_interval.mul_f64((f64::from(self.group) * GOLDEN_RATIO).fract())
    }
}

impl Drop for TickOffset {
    fn drop(&mut self) {
        RUNNING_ELECTIONS.with(|running| running.fetch_sub(1, Ordering::Relaxed));
    }
}

/// Drawn once, so that processes differ.
fn phase_of_process() -> Duration {
    static PHASE: ProcessLocal<OnceLock<Duration>> = ProcessLocal::new(OnceLock::new());
    let draw = || Duration::from_nanos_u128(u128::from(random::u64_or_weaker()) % MAX_TTL.as_nanos());
    PHASE.with(|phase| *phase.get_or_init(draw))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn thousands_of_elections_ask_in_groups_at_different_instants() {
        let offsets: Vec<_> = (0..10_000).map(|_| TickOffset::new()).collect();
        let mut sizes: BTreeMap<u128, u32> = BTreeMap::new();
        for offset in &offsets {
            *sizes.entry(offset.phase(Duration::from_millis(500)).as_millis()).or_default() += 1;
        }
        // Elections of other tests may start and end meanwhile.
        assert!(sizes.len() <= 12 && sizes.values().all(|&size| size < 2 * GROUP_SIZE), "{sizes:?}");
    }
}
