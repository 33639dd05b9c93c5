//! The flags for a command that runs on every candidate and is promoted on the leader.

use std::time::Duration;

use clap::Args;
use quorate_supervisor::command::runner::RoleHooks;

use crate::cli::flags::parse_positive_duration;

#[derive(Debug, Args)]
#[command(
    next_help_heading = "Active/passive (the command runs on every candidate, and the leader's is promoted)"
)]
pub(super) struct RoleFlags {
    /// Run this with sh -c when elected. Exit code 0 means that the command is promoted; any other causes a
    /// handover
    #[arg(long, env = "QUORATE_PROMOTE", requires = "demote", value_name = "LINE")]
    promote: Option<String>,
    /// Run this with sh -c when leadership ends; unless it exits with 0 in time, the command is killed before
    /// anybody else can lead. Also runs without the command: after it has crashed, and at the start with the
    /// term 0
    #[arg(long, env = "QUORATE_DEMOTE", requires = "promote", value_name = "LINE")]
    demote: Option<String>,
    /// The timeout of --promote, after which the promotion counts as failed
    #[arg(long, requires = "promote", allow_hyphen_values = true, value_name = "DURATION", default_value = "1m", value_parser = parse_positive_duration)]
    #[arg(env = "QUORATE_PROMOTE_TIMEOUT")]
    promote_timeout: Duration,
}

impl RoleFlags {
    pub(super) fn roles(&self) -> Option<RoleHooks> {
        let promote = self.promote.clone()?;
        let demote = self.demote.clone()?;
        Some(RoleHooks { promote, demote, promote_timeout: self.promote_timeout })
    }
}
