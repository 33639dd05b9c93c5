//! Reads the kernel's files in `/proc`.
//!
//! These files need not be UTF-8. The names of processes, mounts and control groups in them are any bytes,
//! and the kernel cuts the name of a process at 15 bytes, also within a character.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Where the hierarchies of control groups are mounted.
pub(crate) const CONTROL_GROUP_MOUNTS: &str = "/sys/fs/cgroup";

/// Reads a file as text, and replaces the bytes that are not UTF-8.
///
/// # Errors
///
/// If the file cannot be read.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(path)?).into_owned())
}

/// The control group of a process in one hierarchy.
#[derive(Debug)]
pub struct ControlGroup {
    /// The hierarchy's controllers, separated by commas. Empty in version 2 of control groups.
    pub controllers: String,
    /// The group's path below the hierarchy's mount point.
    pub path: PathBuf,
}

impl ControlGroup {
    /// The control groups of this process.
    ///
    /// # Errors
    ///
    /// If `/proc` cannot be read.
    pub fn of_this_process() -> io::Result<Vec<Self>> {
        Ok(Self::parse_list(&fs::read("/proc/self/cgroup")?))
    }

    /// `list` has lines like `0::/pods/a` in version 2, and `4:cpu,cpuacct:/pods/a` in version 1.
    pub(crate) fn parse_list(list: &[u8]) -> Vec<Self> {
        let parse = |line: &[u8]| {
            let mut fields = line.splitn(3, |&byte| byte == b':').skip(1);
            let controllers = String::from_utf8_lossy(fields.next()?).into_owned();
            let path = fields.next()?.strip_prefix(b"/")?;
            Some(Self { controllers, path: OsStr::from_bytes(path).into() })
        };
        list.split(|&byte| byte == b'\n').filter_map(parse).collect()
    }

    /// Whether this is a hierarchy of version 1 that has the controller.
    #[must_use]
    pub fn has_controller(&self, controller: &str) -> bool {
        self.controllers.split(',').any(|name| name == controller)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_of_control_group_keeps_its_bytes() {
        let groups = ControlGroup::parse_list(b"4:cpu,cpuacct:/caf\xe9:1\n0::/\n");
        let paths: Vec<_> = groups.iter().map(|group| group.path.as_os_str().as_bytes()).collect();
        assert_eq!(paths, [&b"caf\xe9:1"[..], b""]);
        assert!(groups[0].has_controller("cpu") && groups[1].controllers.is_empty());
    }
}
