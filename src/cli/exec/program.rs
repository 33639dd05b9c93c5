//! Whether the command of `exec` can be run, before anybody campaigns for it.

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::Path;

use nix::unistd::{AccessFlags, eaccess};
use quorate_supervisor::guardian::code;

use crate::cli::interpreter;

/// Looks for the command where execvp(3) will. A file for another architecture is noticed only when it is run.
pub(super) fn can_be_run(name: &OsStr) -> Result<(), (u8, String)> {
    if name.is_empty() {
        return Err((code::NOT_FOUND, "the command is empty: name one after --".to_owned()));
    }
    let is_path = name.as_encoded_bytes().contains(&b'/');
    let places: Vec<_> = if is_path {
        vec![name.into()]
    } else {
        env::split_paths(&interpreter::search_path()).map(|place| place.join(name)).collect()
    };
    let mut found = Err((code::NOT_FOUND, format!("{}: no such command", name.display())));
    for place in places {
        match is_executable(&place) {
            Ok(true) => match interpreter::check(&place) {
                Ok(()) => return Ok(()),
                missing => found = missing,
            },
            Ok(false) => {
                found = Err((code::NOT_EXECUTABLE, format!("{}: is not executable", place.display())));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => found = Err((code::NOT_EXECUTABLE, format!("{}: {error}", place.display()))),
        }
    }
    found
}

fn is_executable(path: &Path) -> io::Result<bool> {
    // For the effective user of this process. A directory may have the execute bit, too.
    Ok(fs::metadata(path)?.is_file() && eaccess(path, AccessFlags::X_OK).is_ok())
}
