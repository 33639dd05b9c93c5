//! The flags for a command that runs on every candidate and is promoted on the leader.

use std::time::Duration;

use clap::Args;
use quorate_supervisor::gate::runner::Roles;

use super::{ExecArguments, WhenExited};
use crate::cli::flags::positive;

#[derive(Debug, Args)]
#[command(next_help_heading = "Roles (the command runs on every candidate, and the leader's is promoted)")]
pub(super) struct RoleFlags {
    /// Run this with sh -c when elected; code 0: the command is promoted, else hand over
    #[arg(long, requires = "demote", value_name = "LINE")]
    promote: Option<String>,
    /// Run this with sh -c when leadership ends; unless it ends with 0 in time, the command is killed before anybody else can
    /// lead. Also runs without the command: after it has crashed, and at the start with the term 0
    #[arg(long, requires = "promote", value_name = "LINE")]
    demote: Option<String>,
    /// A promotion that takes longer has failed
    #[arg(long, requires = "promote", allow_hyphen_values = true, value_name = "DURATION", default_value = "1m", value_parser = positive)]
    promote_timeout: Duration,
}

impl RoleFlags {
    /// What a shell will run.
    pub(super) fn lines(&self) -> impl Iterator<Item = &str> {
        [&self.promote, &self.demote].into_iter().filter_map(|line| line.as_deref())
    }

    pub(super) fn roles(&self) -> Option<Roles> {
        let (promote, demote) = (self.promote.clone()?, self.demote.clone()?);
        Some(Roles { promote, demote, promote_timeout: self.promote_timeout })
    }
}

/// What is impossible with roles, as a sentence.
pub(super) fn refusal(arguments: &ExecArguments) -> Option<&'static str> {
    arguments.roles.roles()?;
    let is_given = [
        (
            arguments.on_exit == WhenExited::Hold,
            "--on-exit hold: nobody leads without a command that can be promoted",
        ),
        (
            arguments.acquire_timeout.is_some(),
            "--acquire-timeout: a command that can be promoted runs on standbys, too",
        ),
        (
            !arguments.hold_at_least.is_zero(),
            "--hold-at-least: it is for jobs, and not for a command that can be promoted",
        ),
        (
            arguments.hold_at_most.is_some(),
            "--hold-at-most: it is for jobs, and not for a command that can be promoted",
        ),
        (arguments.limit > 1, "--limit: only the leader's command is promoted, and there is one leader"),
    ];
    is_given.into_iter().find_map(|(is_given, sentence)| is_given.then_some(sentence))
}
