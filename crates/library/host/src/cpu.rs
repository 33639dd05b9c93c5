//! The CPU quota of this process's control group, as in a container or a systemd unit.

use std::fs;
use std::path::{Path, PathBuf};

use crate::kernel_files::{CONTROL_GROUP_MOUNTS, ControlGroup};
use crate::sync::Mutex;

/// The minimum number of quota periods in a sample, counting only periods in which the control group ran.
/// Five periods usually take half a second.
const MIN_PERIODS_PER_SAMPLE: u64 = 5;

const THROTTLING_WARNING: &str =
    "CPU throttling is delaying this process, so the voters may be healthy: raise or remove its CPU limit";

static LAST_SAMPLE: Mutex<Sample> =
    Mutex::new(Sample { periods: 0, throttled: 0, was_mostly_throttled: false });

/// A control group that has a CPU quota.
#[derive(Debug, PartialEq, Eq)]
pub struct Quota(PathBuf);

/// The counters of `cpu.stat`.
struct Sample {
    periods: u64,
    throttled: u64,
    /// Whether the control group was throttled in at least half of the periods since the previous sample.
    was_mostly_throttled: bool,
}

impl Quota {
    /// The control group of this process, if it has a CPU quota. Quotas of parent groups are ignored.
    #[must_use]
    pub fn of_this_process() -> Option<Self> {
        #[cfg(feature = "simulation")]
        if crate::simulated::current().is_some() {
            return None;
        }
        Self::find(Path::new(CONTROL_GROUP_MOUNTS), &ControlGroup::of_this_process().ok()?)
    }

    fn find(mounts: &Path, groups: &[ControlGroup]) -> Option<Self> {
        groups.iter().find_map(|group| {
            let (mount, file) = match group.controllers.as_str() {
                "" => (mounts.to_owned(), "cpu.max"),
                _ if group.has_controller("cpu") => (mounts.join("cpu"), "cpu.cfs_quota_us"),
                _ => return None,
            };
            // In a container, the process's group may be the mount point itself, regardless of its name.
            let named = mount.join(&group.path);
            let folder = if named.exists() { named } else { mount };
            // Without a quota, the file starts with `max` or `-1`.
            let quota = fs::read_to_string(folder.join(file)).ok()?;
            quota.starts_with(|first: char| first.is_ascii_digit()).then_some(Self(folder))
        })
    }

    /// The PIDs of the processes that share the CPU quota, as far as this PID namespace shows them.
    #[must_use]
    pub fn members(&self) -> Option<Vec<i32>> {
        let list = fs::read_to_string(self.0.join("cgroup.procs")).ok()?;
        Some(list.lines().filter_map(|pid| pid.parse().ok()).filter(|&pid| pid > 0).collect())
    }

    /// Whether the control group has used up its CPU quota in most periods since the last sample.
    pub fn sample_throttling(&self) -> Option<bool> {
        let stat = fs::read_to_string(self.0.join("cpu.stat")).ok()?;
        let counter = |name| stat.lines().find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok());
        let periods = counter("nr_periods ")?;
        let throttled = counter("nr_throttled ")?;
        // Do not block on the lock: the caller may be the thread that has to kill the work on time.
        let mut last = LAST_SAMPLE.try_lock()?;
        let new_periods = periods.saturating_sub(last.periods);
        if new_periods >= MIN_PERIODS_PER_SAMPLE {
            let was_mostly_throttled = 2 * throttled.saturating_sub(last.throttled) >= new_periods;
            *last = Sample { periods, throttled, was_mostly_throttled };
        }
        Some(last.was_mostly_throttled)
    }
}

/// A message for the log with cause and remedy, if the CPU quota is throttling this process.
#[must_use]
pub fn throttling() -> Option<&'static str> {
    Quota::of_this_process()?.sample_throttling()?.then_some(THROTTLING_WARNING)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

    use super::*;

    /// Files stand in for the kernel's, because a machine has only one version of the CPU controller.
    #[test]
    fn cpu_quota_is_read_only_from_own_cgroup() {
        for (file, text, groups, is_found) in [
            ("pods/a/cpu.max", "10000 100000\n", "0::/pods/a\n", true),
            ("pods/a/cpu.max", "max 100000\n", "0::/pods/a\n", false),
            ("pods/cpu.max", "10000 100000\n", "0::/pods/a\n", false),
            ("cpu/cpu.cfs_quota_us", "10000\n", "5:cpuset:/\n4:cpu,cpuacct:/docker/b\n0::/\n", true),
            ("cpu/cpu.cfs_quota_us", "-1\n", "4:cpu:/\n", false),
        ] {
            let mounts = tempfile::tempdir().unwrap();
            let path = mounts.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            let groups = ControlGroup::parse_list(groups.as_bytes());
            assert_eq!(Quota::find(mounts.path(), &groups).is_some(), is_found, "{file}: {text}");
        }
    }
}
