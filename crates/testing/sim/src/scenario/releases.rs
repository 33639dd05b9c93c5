//! The releases of a random run: good and broken ones, rollbacks, and one during another.

use std::time::Duration;

use super::{FAULT_PERIOD, RUN_DURATION};
use crate::time::{self, random_duration_ms};
use crate::workloads::rollouts::{Behavior, Deployment};
use crate::world::World;

const GOOD: Behavior = Behavior::ReadyAfter(Duration::from_secs(2));
const BEHAVIORS: [Behavior; 6] = [
    GOOD,
    Behavior::ReadyAfter(Duration::ZERO),
    Behavior::ReadyAfter(Duration::from_secs(12)),
    Behavior::CrashesAfter(Duration::ZERO),
    Behavior::CrashesAfter(Duration::from_secs(3)),
    Behavior::NeverReady,
];
/// Without faults, the first revision is rolled out by then.
const INSTALL_TIME: Duration = Duration::from_secs(25);
/// How often the operator reads the status once the faults are over.
const STATUS_INTERVAL: Duration = Duration::from_secs(25);
/// Enough for two revisions that never get ready to use up their longest trials of 80 s, and for one more of
/// a good one.
const MAX_RUN_DURATION: Duration = Duration::from_secs(400);

/// Returns when the last release has settled, or should have. Faults may last `extra_time` longer than usual.
pub(super) async fn release(world: &World, deployment: &mut Deployment, extra_time: Duration) {
    let mut rng = world.rng();
    deployment.roll_out(GOOD);
    deployment.run(INSTALL_TIME).await;
    while time::now() < FAULT_PERIOD.end {
        if rng.u8(..4) == 0 {
            deployment.roll_back(rng.usize(..deployment.revisions()));
        } else {
            deployment.roll_out(rng.choice(BEHAVIORS).unwrap());
        }
        deployment.run(random_duration_ms(&mut rng, 8000..120_000)).await;
    }
    while time::now() < RUN_DURATION
        || time::now() < MAX_RUN_DURATION + extra_time && !world.history().is_rollout_settled()
    {
        deployment.retry();
        deployment.run(STATUS_INTERVAL).await;
    }
}
