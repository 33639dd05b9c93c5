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
