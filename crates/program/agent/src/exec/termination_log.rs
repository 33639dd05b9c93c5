//! Puts the verdict on a failed revision into the container's termination message, which
//! `kubectl describe pod` shows.
//!
//! The kubelet mounts that file into every container, so no manifest has to name it. Quorate never creates
//! the file, and appends to whatever the work has written.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use quorate_host::kernel_files;
use quorate_steering::Directory;

/// The default of `terminationMessagePath`.
const DEFAULT_PATH: &str = "/dev/termination-log";
/// The size limit of a termination message. The kubelet cuts off the beginning of a longer message.
const MAX_BYTES: u64 = 4096;

/// Appends the verdict on a failed revision to the termination message. Call this after the elections have
/// ended. `given` is `--termination-log`.
pub(super) fn write_revision_failure(directory: &Directory, given: Option<&Path>) {
    let revision = directory.revision().borrow().clone();
    let Some(revision) = revision.filter(|revision| revision.has_failed() || revision.cause.is_some()) else {
        return;
    };
    let path = given.map_or_else(container_path, Path::to_owned);
    if let Err(error) = append(&path, &revision.message())
        // A missing default file is not worth a warning: the file exists only in Kubernetes.
        && (given.is_some() || error.kind() != io::ErrorKind::NotFound)
    {
        tracing::warn!(file = %path.display(), %error, "cannot write the termination message");
    }
}

fn container_path() -> PathBuf {
    let mounts = kernel_files::read_text("/proc/self/mountinfo").unwrap_or_default();
    mounts.lines().find_map(mount_point).unwrap_or(DEFAULT_PATH).into()
}

/// Where this line of `mountinfo` mounts the kubelet's file `pods/UID/containers/NAME/ID`, if it does.
fn mount_point(line: &str) -> Option<&str> {
    let mut fields = line.split(' ').skip(3);
    let source: Vec<_> = fields.next()?.split('/').collect();
    if matches!(source[..], [.., "pods", _, "containers", _, _]) { fields.next() } else { None }
}

fn append(path: &Path, verdict: &str) -> io::Result<()> {
    // Open without blocking, because the path may be a pipe without a reader, which would delay the exit.
    let mut file = File::options().append(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path)?;
    let written = file.metadata()?.len();
    let text = format!("{}quorate: {verdict}\n", if written == 0 { "" } else { "\n" });
    if written.saturating_add(text.len() as u64) > MAX_BYTES {
        return Err(io::Error::other("the message of the work leaves no room"));
    }
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn termination_log_is_found_at_custom_path() {
        let mounts = "\
            71 60 8:1 /var/lib/kubelet/pods/0f3a/etc-hosts /etc/hosts rw - ext4 /dev/sda1 rw\n\
            72 60 8:1 /var/lib/docker/containers/77c1/hostname /etc/hostname rw - ext4 /dev/sda1 rw\n\
            73 60 8:1 /var/lib/kubelet/pods/0f3a/containers/work/9be1c2d4 /tmp/last-words rw - ext4 /dev/sda1 rw";
        assert_eq!(mounts.lines().find_map(mount_point), Some("/tmp/last-words"));
    }
}
