//! The entry point of the child process that runs the command of one election of a set.

use std::ffi::OsString;
use std::os::unix::net::UnixStream;
use std::process::Command;

use anyhow::Context;
use quorate_config::{Log, LogFormat, LogLevel};
use quorate_supervisor::command::runner::FORWARDED_SIGNALS;
use quorate_supervisor::guardian::{self, Scope, StopSignals, code};
use quorate_supervisor::set;

use super::stop_signals;
use crate::{Exit, Supervision, process_split, telemetry};

/// The hidden subcommand that starts the child process for one election of a set.
const SUBCOMMAND: &str = "__command";

/// The command line of the child process for one election of a set. Carries the settings for the child's
/// guardian (watchdog process), which does not read the connection to the parent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChildArguments {
    pub(super) election: String,
    pub(super) log: Log,
}

impl ChildArguments {
    /// Parses a child's command line, including the program name. Returns `None` for any other command line.
    #[must_use]
    pub fn parse(line: &[OsString]) -> Option<Self> {
        let [_, subcommand, election, format, level] = line else { return None };
        let format = LogFormat::ALL.iter().copied().find(|known| format == known.word())?;
        let level = LogLevel::ALL.iter().copied().find(|known| level == known.word())?;
        let election = election.to_str()?.to_owned();
        (subcommand == SUBCOMMAND).then_some(Self { election, log: Log { format, level } })
    }

    /// Builds the command that starts the child. The caller must set standard input to the child's end of the
    /// connection.
    pub(super) fn command(&self) -> Command {
        let mut command = guardian::current_exe_command();
        command.args([SUBCOMMAND, &self.election, self.log.format.word(), self.log.level.word()]);
        command
    }

    /// Runs this process as the guardian (watchdog) of one election's command, or as the supervising process
    /// that the guardian starts.
    ///
    /// # Errors
    ///
    /// The system refuses a process, a thread or a descriptor, or the parent is gone.
    pub fn execute(self, supervision: Supervision) -> anyhow::Result<Exit> {
        if supervision.is_unguarded() {
            let stops = StopSignals { kinds: &stop_signals(), container_runtime_signals: &[] };
            let ended = process_split::guard_elector(
                self.log,
                &self.election,
                stops,
                Scope::CommandOfSet,
                code::NOT_ELECTED,
                None,
            )?;
            return Ok(ended.unwrap_or(Exit::NotElected));
        }
        let socket = guardian::take_stdin().context("cannot take over the connection to the parent")?;
        let (deadline_sender, stops) = supervision.init_process(&stop_signals(), &FORWARDED_SIGNALS)?;
        let _log_guard = telemetry::init(self.log)?;
        let main =
            tokio::runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
        let code = main.block_on(set::follow_parent(UnixStream::from(socket), stops, deadline_sender))?;
        Ok(Exit::Command(code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_process_arguments_round_trip_and_other_subcommands_are_ignored() {
        let log = Log { format: LogFormat::Json, level: LogLevel::Warn };
        let arguments = ChildArguments { election: "--shard 3".to_owned(), log };
        let mut line = vec![OsString::from("quorate")];
        line.extend(arguments.command().get_args().map(OsString::from));
        assert_eq!(ChildArguments::parse(&line), Some(arguments));
        line[1] = "exec".into();
        assert_eq!(ChildArguments::parse(&line), None);
    }
}
