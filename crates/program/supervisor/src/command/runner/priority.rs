//! Gives the work a low priority under a CPU quota, so that it cannot starve the threads that renew the lease
//! and kill the work.
//!
//! In a container, `exec` may not raise its own priority. Nice values count only within a control group, so
//! the work loses nothing while it shares its group with `exec` alone. In any other case the work keeps its
//! priority.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_host::clock;
use quorate_host::cpu::Quota;
use quorate_proto::Moment;

use crate::guardian::Isolation;
use crate::processes;

/// The work's nice value under a CPU quota, which gives a ninth of the usual weight. With a lower weight,
/// Linux 7.3 was seen to starve the cgroup's other threads for 40 s.
const LOW_PRIORITY_NICE: i32 = 10;
/// The shortest time between two scans. In a set, the start and each renewal of every command ask for one.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Finds out whether `exec` and its work have a CPU quota to themselves. A scan reads a file for every
/// process in the control group, so only one process of each `exec` scans, and stops once the result is yes.
#[derive(Default)]
pub(crate) struct CpuQuotaScan {
    is_quota_exclusive: bool,
    next_scan: Moment,
}

/// How a runner learns that the CPU quota is exclusive.
pub(crate) enum CpuQuotaSource {
    Scan(CpuQuotaScan),
    /// The result of the scan in the parent process of a set.
    Parent(Arc<AtomicBool>),
}

/// The priority of one run of the command.
pub(super) struct WorkPriority {
    source: CpuQuotaSource,
    is_lowered: bool,
}

impl CpuQuotaScan {
    pub(crate) fn is_quota_exclusive(&mut self) -> bool {
        let now = clock::now().at;
        if self.is_quota_exclusive || now.is_before(self.next_scan) {
            return self.is_quota_exclusive;
        }
        let members = Quota::of_this_process().and_then(|quota| quota.members());
        self.is_quota_exclusive = members.is_some_and(|members| processes::are_all_in_own_tree(&members));
        self.next_scan = clock::now().at.plus(SCAN_INTERVAL);
        if self.is_quota_exclusive {
            tracing::info!(
                nice = LOW_PRIORITY_NICE,
                "lowering the priority of the work: it shares a CPU limit with exec"
            );
        }
        self.is_quota_exclusive
    }
}

impl WorkPriority {
    pub(super) fn new(source: CpuQuotaSource) -> Self {
        Self { source, is_lowered: false }
    }

    /// The nice value of a command that starts now. `original_nice` is the value that `exec` was started
    /// with.
    pub(super) fn initial_nice(&mut self, original_nice: i32) -> i32 {
        self.is_lowered = false;
        if self.should_lower_now() { original_nice.max(LOW_PRIORITY_NICE) } else { original_nice }
    }

    /// Lowers the work's priority if a CPU quota is set while the command runs, as when a pod is resized.
    pub(super) fn apply_cpu_quota(&mut self, isolation: Isolation) {
        if self.should_lower_now() {
            processes::renice_descendants(isolation.command_tree_depth(), LOW_PRIORITY_NICE);
        }
    }

    fn should_lower_now(&mut self) -> bool {
        let Some(quota) = Quota::of_this_process() else { return false };
        // Sample now, so that later throttling warnings cover the last seconds and not the container's whole
        // life.
        quota.sample_throttling();
        let is_quota_exclusive = match &mut self.source {
            CpuQuotaSource::Scan(scan) => scan.is_quota_exclusive(),
            CpuQuotaSource::Parent(is_quota_exclusive) => is_quota_exclusive.load(Ordering::Relaxed),
        };
        is_quota_exclusive && !std::mem::replace(&mut self.is_lowered, true)
    }
}
