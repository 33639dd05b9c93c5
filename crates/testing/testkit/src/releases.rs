//! The last release, as `scripts/released.sh` names and builds it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use tempfile::TempDir;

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
    printed_by(&mut script()).map(PathBuf::from)
}

/// A folder with `charts` and `deploy` of the last release. `None` if the repository's history is missing.
#[must_use]
pub fn released_charts() -> Option<TempDir> {
    Some(charts_at(&printed_by(script().arg("--commit"))?))
}

/// Like [`released_charts`], but of 0.9.0, whose charts let flags and variables override the election. Installed
/// releases may still have such revisions.
#[must_use]
pub fn charts_with_overrides() -> Option<TempDir> {
    // The script fetches the history if it is missing.
    printed_by(script().arg("--commit")).map(|_| charts_at("66405ae0"))
}

fn charts_at(commit: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let archive = r#"git archive "$0" charts deploy | tar --extract --directory "$1""#;
    let mut shell = Command::new("bash");
    stdout_of(
        shell.args(["-o", "pipefail", "-c", archive, commit]).arg(folder.path()).current_dir(REPOSITORY),
    );
    folder
}

fn printed_by(script: &mut Command) -> Option<String> {
    let output = script.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    if output.status.code() == Some(3) {
        not_tested(&format!("upgrades: {printed}"));
        return None;
    }
    assert!(output.status.success(), "{printed}");
    Some(String::from_utf8(output.stdout).unwrap().trim_end().to_owned())
}
