//! Keeps the passwords in voters' URLs out of the process list, which every user of the host can read.
//!
//! The program executes itself again with those arguments masked, and with the originals in its environment,
//! which only its own user can read.

use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::{env, io};

use quorate_config::LIST_SEPARATOR;
use quorate_config::masking::masked;
use quorate_supervisor::guardian::{HIDDEN_ARGUMENTS_VARIABLE, current_exe_command, set_process_name};

const VOTER_FLAGS: [&str; 2] = ["--voter", "--former-voter"];

/// Returns the command line as the user gave it, in a process that shows no password in its arguments.
pub(super) fn hide(mut line: Vec<OsString>) -> io::Result<Vec<OsString>> {
    // `inject` refuses passwords, and prints its own arguments in its advice.
    if line.get(1).is_some_and(|command| command == "inject") {
        return Ok(line);
    }
    let voters = voter_arguments(&line);
    if let Ok(originals) = env::var(HIDDEN_ARGUMENTS_VARIABLE) {
        for ((index, _), original) in voters.into_iter().zip(originals.split(LIST_SEPARATOR)) {
            line[index] = original.into();
        }
        // The kernel has named the process after `/proc/self/exe`.
        set_process_name(c"quorate");
    } else if voters.iter().any(|(_, text)| masked(text) != *text) {
        execute_masked(&mut line, &voters)?;
    }
    Ok(line)
}

/// The arguments that contain the value of a voter's flag, each with its index.
fn voter_arguments(line: &[OsString]) -> Vec<(usize, String)> {
    let pairs = line.array_windows().take_while(|[_, word]| word != "--");
    let voters = (1..).zip(pairs).filter_map(|(index, [before, word])| {
        let word = word.to_str()?;
        let has_flag = word.split_once('=').is_some_and(|(flag, _)| VOTER_FLAGS.contains(&flag));
        (has_flag || VOTER_FLAGS.iter().any(|flag| before == flag)).then(|| (index, word.to_owned()))
    });
    voters.collect()
}

fn execute_masked(line: &mut [OsString], voters: &[(usize, String)]) -> io::Result<Infallible> {
    for (index, text) in voters {
        // The flag stays, so that the next process finds the same arguments.
        line[*index] = match text.split_once('=').filter(|(flag, _)| VOTER_FLAGS.contains(flag)) {
            Some((flag, value)) => format!("{flag}={}", masked(value)).into(),
            None => masked(text).into_owned().into(),
        };
    }
    let originals: Vec<_> = voters.iter().map(|(_, text)| text.as_str()).collect();
    Err(current_exe_command()
        .args(&line[1..])
        .env(HIDDEN_ARGUMENTS_VARIABLE, originals.join(LIST_SEPARATOR))
        .exec())
}
