//! The formats in which commands print.

use std::fmt::Display;
use std::io;

use clap::ValueEnum;
pub(super) use quorate_host::output::{StdoutReader, print, print_error, print_to_reader, reader};
use serde::Serialize;

use super::Exit;

/// The shape of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum OutputFormat {
    /// For people.
    Text,
    /// For programs.
    Json,
}

/// How a command prints a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TableFormat {
    /// For people.
    Table,
    /// For programs.
    Json,
}

/// Writes a report as JSON.
///
/// # Errors
///
/// As [`print`].
pub(super) fn print_json(report: &impl Serialize) -> io::Result<()> {
    print(&(serde_json::to_string_pretty(report)? + "\n"))
}

/// Writes a line to standard output.
///
/// # Errors
///
/// As [`print`].
pub(super) fn print_line(line: &str) -> io::Result<()> {
    print(&format!("{line}\n"))
}

/// Writes an error to standard error, and returns the exit code.
pub(super) fn fail(error: &impl Display, exit: Exit) -> Exit {
    print_error(&error.to_string());
    exit
}

/// Asks for confirmation at the terminal. Only `y` or `yes` confirms.
pub(super) fn is_confirmed(prompt: &str) -> io::Result<bool> {
    print(&format!("{prompt} [y/N] "))?;
    let mut response = String::new();
    io::stdin().read_line(&mut response)?;
    Ok(matches!(response.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}

/// Quotes a word for a shell. `shell_words::quote` leaves `{` and `!` bare, which bash expands.
pub(super) fn quoted(word: &str) -> String {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_./:,@+".contains(one);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
