//! The last release, as `scripts/released.sh` names and builds it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::process::stdout_of;
use crate::{REPOSITORY, not_tested};

fn script() -> Command {
    Command::new(Path::new(REPOSITORY).join("scripts/released.sh"))
}

/// The version of the last release.
pub fn last_release() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| stdout_of(script().arg("--version")));
    VERSION.trim_end()
}

/// The program of the last release, which is built once for each machine. `None` if the repository's history is
/// missing, as in an unpacked archive.
pub fn released_program() -> Option<PathBuf> {
    let built = script().output().unwrap();
    let printed = String::from_utf8_lossy(&built.stderr);
    if built.status.code() == Some(3) {
        not_tested(&format!("upgrades: {printed}"));
        return None;
    }
    assert!(built.status.success(), "{printed}");
    Some(PathBuf::from(String::from_utf8(built.stdout).unwrap().trim_end()))
}
