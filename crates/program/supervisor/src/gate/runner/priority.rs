//! Gives the work a low priority under a CPU quota, so that it cannot starve the threads that renew the lease
//! and kill the work.
//!
//! In a container, `exec` may not raise its own priority. Nice values count only within a control group, so the work loses
//! nothing while it shares its group with `exec` alone. In any other case the work keeps its priority.

use quorate_host::cpu::Quota;

use crate::guardian::Isolation;
use crate::processes;

/// The work's nice value under a CPU quota, which gives a ninth of the usual weight. With a lower weight,
/// Linux 7.3 was seen to starve the cgroup's other threads for 40 s.
const LOW_PRIORITY_NICE: i32 = 10;

/// The priority of one run of the command.
#[derive(Default)]
pub(super) struct WorkPriority {
    is_lowered: bool,
}

impl WorkPriority {
    /// The nice value of a command that starts now. `given` is the value that `exec` was started with.
    pub(super) fn for_start(&mut self, given: i32) -> i32 {
        self.is_lowered = false;
        if self.becomes_lowered() { given.max(LOW_PRIORITY_NICE) } else { given }
    }

    /// Lowers the work's priority if a CPU quota is set while the command runs, as when a pod is resized.
    pub(super) fn follow_quota(&mut self, isolation: Isolation) {
        if self.becomes_lowered() {
            processes::renice_descendants(isolation.generation_of_command(), LOW_PRIORITY_NICE);
        }
    }

    fn becomes_lowered(&mut self) -> bool {
        let Some(quota) = Quota::of_this_process() else { return false };
        // Sample now, so that later throttling warnings cover the last seconds and not the container's whole
        // life.
        quota.sample_throttling();
        if self.is_lowered || !quota.members().is_some_and(|members| processes::are_all_related(&members)) {
            return false;
        }
        tracing::info!(
            nice = LOW_PRIORITY_NICE,
            "lowering the priority of the work: it shares a CPU limit with exec"
        );
        self.is_lowered = true;
        true
    }
}
