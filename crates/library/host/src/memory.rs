//! The memory limit of this process's control groups, as in a container or a systemd unit.

use std::fs;
use std::path::Path;

use crate::kernel_files::{CONTROL_GROUP_MOUNTS, ControlGroup};

/// The lowest memory limit of this process's control group and its ancestors, in bytes. `None` if no limit
/// can be read.
#[must_use]
pub fn limit() -> Option<u64> {
    cgroup_memory_limit(Path::new(CONTROL_GROUP_MOUNTS), &ControlGroup::of_this_process().ok()?)
}

fn cgroup_memory_limit(mounts: &Path, groups: &[ControlGroup]) -> Option<u64> {
    let of_group = |group: &ControlGroup| {
        let (mount, file) = match group.controllers.as_str() {
            "" => (mounts.to_owned(), "memory.max"),
            "memory" => (mounts.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        // In a container, the process's group may be the mount point itself, regardless of its name. Without
        // a limit the file contains `max`, which does not parse and is skipped.
        let read = |group: &Path| fs::read_to_string(mount.join(group).join(file)).ok()?.trim().parse().ok();
        group.path.ancestors().filter_map(read).min()
    };
    groups.iter().filter_map(of_group).min()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

    use super::*;

    /// Files stand in for the kernel's, because a machine has only one version of the memory controller.
    #[test]
    fn lowest_memory_limit_applies_in_cgroup_v1_and_v2() {
        let mounts = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(mounts.path().join(path).parent().unwrap()).unwrap();
            fs::write(mounts.path().join(path), text).unwrap();
        };
        let limit =
            |list: &str| cgroup_memory_limit(mounts.path(), &ControlGroup::parse_list(list.as_bytes()));
        write("pods/a/memory.max", "max\n");
        assert_eq!(limit("0::/pods/a\n"), None);
        write("pods/memory.max", "4096\n");
        assert_eq!(limit("0::/pods/a\n"), Some(4096));
        write("memory/memory.limit_in_bytes", "8192\n");
        assert_eq!(limit("5:cpu:/\n4:memory:/docker/b\n0::/\n"), Some(8192));
    }
}
