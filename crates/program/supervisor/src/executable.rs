//! Checks that the command of `exec` can be executed, before the candidate campaigns.

mod interpreter;

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::Path;

use nix::unistd::{AccessFlags, eaccess};

pub use self::interpreter::{check_shell_line, is_dynamically_linked};
use crate::guardian::code;
use crate::masking::mask_after_first_word;

/// Why a command cannot be run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct NotRunnable {
    /// The exit code that a shell would give.
    pub code: u8,
    /// The cause, and what to do.
    pub message: String,
}

impl NotRunnable {
    fn not_found(message: String) -> Self {
        Self { code: code::NOT_FOUND, message }
    }

    fn not_executable(message: String) -> Self {
        Self { code: code::NOT_EXECUTABLE, message }
    }
}

/// Looks for the command where execvp(3) will. A file for another architecture is noticed only when it is
/// run.
///
/// # Errors
///
/// The command or its interpreter is missing, or may not be executed.
pub fn check_command(name: &OsStr) -> Result<(), NotRunnable> {
    if name.is_empty() {
        return Err(NotRunnable::not_found("the command is empty: name one after --".to_owned()));
    }

    let is_path = name.as_encoded_bytes().contains(&b'/');
    let paths: Vec<_> = if is_path {
        vec![name.into()]
    } else {
        env::split_paths(&interpreter::search_path()).map(|path| path.join(name)).collect()
    };

    let masked_name = mask_after_first_word(&name.to_string_lossy());
    let remedy = remedy_for_shell_line(&name.to_string_lossy());
    let mut found = Err(NotRunnable::not_found(format!("{masked_name}: no such command{remedy}")));
    for path in paths {
        match is_executable(&path) {
            Ok(true) => match interpreter::check(&path) {
                Ok(()) => return Ok(()),
                missing => found = missing,
            },
            Ok(false) => {
                found = Err(NotRunnable::not_executable(format!("{}: is not executable", path.display())));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                let path = mask_after_first_word(&path.to_string_lossy());
                found = Err(NotRunnable::not_executable(format!("{path}: {error}{remedy}")));
            }
        }
    }
    found
}

/// What to add to the message if the name of the command looks like a line for a shell.
fn remedy_for_shell_line(name: &str) -> &'static str {
    let is_variable =
        |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let sets_variable = name.split_once('=').is_some_and(|(word, _)| is_variable(word));
    let has_blanks = name.contains(char::is_whitespace);
    if sets_variable && !has_blanks {
        "; to set a variable for the command, write: -- env NAME=VALUE COMMAND"
    } else if sets_variable || name.contains(['&', '|', ';', '<', '>', '$', '`', '\n']) {
        "; exec starts no shell, so for a line of shell write: -- sh -c 'LINE'"
    } else if has_blanks {
        "; remove the quotes around the command and its arguments, so that each is a word of its own"
    } else {
        ""
    }
}

fn is_executable(path: &Path) -> io::Result<bool> {
    // Tests the permission of the effective user. The file type matters because directories have execute
    // bits, too.
    Ok(fs::metadata(path)?.is_file() && eaccess(path, AccessFlags::X_OK).is_ok())
}
