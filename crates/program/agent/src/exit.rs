//! The exit codes of the program.

use std::process::ExitCode;

use quorate_supervisor::executable::NotRunnable;
use quorate_supervisor::guardian::code;

/// How a command ended, as an exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success: 0.
    Success,
    /// Failure: 1.
    Failed,
    /// The command line is invalid: 2.
    Usage,
    /// The configuration is invalid: 64.
    Configuration,
    /// No quorum of voters where one is needed: 69.
    NoQuorum,
    /// A bug: 70.
    Bug,
    /// Not elected in time, or leadership lost: 75.
    NotElected,
    /// The exit code of `exec`, which may be that of its command.
    Command(u8),
}

/// An invalid option or command that prevents startup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartError {
    /// The exit code.
    pub exit: Exit,
    /// The cause, and what to do.
    pub message: String,
}

impl StartError {
    pub(crate) fn conflict(message: &str) -> Self {
        Self { exit: Exit::Configuration, message: message.to_owned() }
    }
}

impl From<NotRunnable> for StartError {
    fn from(NotRunnable { code, message }: NotRunnable) -> Self {
        Self { exit: Exit::Command(code), message }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Success => 0,
            Exit::Failed => 1,
            Exit::Usage => 2,
            Exit::Configuration => code::CONFIGURATION,
            Exit::NoQuorum => code::NO_QUORUM,
            Exit::Bug => 70,
            Exit::NotElected => code::NOT_ELECTED,
            Exit::Command(code) => code,
        })
    }
}
