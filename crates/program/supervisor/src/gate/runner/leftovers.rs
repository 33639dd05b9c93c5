//! The processes that a command leaves behind when it ends by itself, such as the `gzip` of `tee >(gzip >file)`.
//!
//! Promise: they get some time to finish, under the lease and its deadlines. If they are stopped, a warning says so.

use std::time::Duration;

use super::CommandPlan;

/// Half the shortest period of cron, so that a job which always leaves a daemon behind does not miss its next run.
const JOB_TIMEOUT: Duration = Duration::from_secs(30);
/// Enough to empty a pipe. The orphans of a service must not delay its successor.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason for a stop after that time.
pub(super) const TIMED_OUT: &str = "children_timeout";

/// How long they may go on after a command that ended with this code.
pub(super) fn timeout(plan: &CommandPlan, code: u8) -> Duration {
    // Services get `--on-exit exit`, too, so that a supervisor restarts them after a crash.
    let is_job = plan.is_job() || plan.runs_once() && code == 0;
    // A container ends with its command, and jobs rely on that to end a proxy that they have started.
    plan.children_timeout.unwrap_or(if is_job && !plan.is_process_one {
        JOB_TIMEOUT
    } else {
        SERVICE_TIMEOUT
    })
}
