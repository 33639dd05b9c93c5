//! The formats in which commands print.

use std::io;

use clap::ValueEnum;
pub(super) use quorate_host::output::{Reader, print, print_error, print_to_reader, reader};
use serde::Serialize;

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

/// `a, b and c`.
pub(super) fn names<T: AsRef<str>>(list: &[T]) -> String {
    match list.split_last() {
        None => String::new(),
        Some((only, [])) => only.as_ref().to_owned(),
        Some((end, begin)) => {
            let begin: Vec<&str> = begin.iter().map(AsRef::as_ref).collect();
            format!("{} and {}", begin.join(", "), end.as_ref())
        }
    }
}

/// Asks at the terminal. Everything but a yes is a no.
pub(super) fn is_confirmed(question: &str) -> io::Result<bool> {
    print(&format!("{question} [y/N] "))?;
    let mut response = String::new();
    io::stdin().read_line(&mut response)?;
    Ok(matches!(response.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}
