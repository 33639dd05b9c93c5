//! The exit codes of the program.

use std::process::ExitCode;

/// How a command ended, as an exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success: 0.
    Success,
    /// Failure: 1.
    Failed,
    /// The command line is invalid: 2.
    Usage,
    /// The configuration is invalid: 64 (`EX_CONFIG` would be 78; linkerd uses 64).
    Configuration,
    /// No quorum of voters where one is needed: 69.
    NoQuorum,
    /// A bug: 70.
    Bug,
    /// Not elected in time, or leadership lost: 75.
    NotElected,
    /// The code of the command that `exec` ran.
    Command(u8),
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Success => 0,
            Exit::Failed => 1,
            Exit::Usage => 2,
            Exit::Configuration => 64,
            Exit::NoQuorum => 69,
            Exit::Bug => 70,
            Exit::NotElected => 75,
            Exit::Command(code) => code,
        })
    }
}
