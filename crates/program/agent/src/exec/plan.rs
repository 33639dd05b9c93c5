//! The plan of an `exec`: everything that follows from its options and its configuration.
//!
//! `src/cli/exec/plan.rs` makes the decisions. This crate and the supervisor cannot see the options, and only
//! carry out the plan.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_config::once::JOB_NAME_VARIABLE;
use quorate_config::{Config, Watchdog, service_flags};
use quorate_http::candidate_discovery::connectable_address;
use quorate_proto::LeasePolicy;
use quorate_steering::WorkPolicy;
use quorate_supervisor::command::health::HealthCheck;
use quorate_supervisor::command::lifecycle::Lifecycle;
use quorate_supervisor::command::runner::{Backoffs, CommandPlan, RoleHooks, RunRules};
use quorate_supervisor::guardian::{self, CommandSpec, Isolation};
use quorate_supervisor::isolation::PidNamespace;

use super::CrashReleaseObstacle;
use crate::OnPortInUse;

/// What kind of run an `exec` is, as named decisions.
#[derive(Clone, Debug)]
pub struct ExecPlan {
    /// The command, with its checks and hooks.
    pub work: Work,
    /// When the command starts, how long it keeps the lease, and what follows its end.
    pub rules: RunRules,
    /// The elections for which the command runs.
    pub elections: Elections,
    /// Whether the lease behaves as an election or as a lock.
    pub lease_policy: LeasePolicy,
    /// The rules for readiness and for trials of new revisions.
    pub work_policy: WorkPolicy,
    /// The workload of this pod, which all of its revisions share.
    pub workload: Option<String>,
    /// The revision that the history shows for this candidate.
    pub revision: Option<String>,
    /// Whether this is the command of a Job's pod, which skips a run that another pod has completed.
    pub reads_job_name: bool,
    /// The file for the reason why a revision has failed its trial; `None`: the container's own file.
    pub termination_log: Option<PathBuf>,
    /// The directory for the count of crashes, if repeated crashes delay the first campaign.
    pub crash_count_dir: Option<PathBuf>,
    /// The directory by which a restarted container may release the lease of its killed predecessor.
    pub release_after_crash: Result<PathBuf, CrashReleaseObstacle>,
    /// Whether the stop signals of container images shut `exec` down, instead of being forwarded.
    pub catches_image_stop_signals: bool,
    /// What happens if the port for HTTP is in use.
    pub port: PortRules,
    /// What the log says at the start.
    pub log: StartLog,
}

/// The command of an `exec`, with its checks and hooks.
#[derive(Clone, Debug)]
pub struct Work {
    /// The command with its arguments.
    pub command: Vec<OsString>,
    /// The signal that asks the command to stop, if the user has named one.
    pub stop_signal: Option<Signal>,
    /// Whether the command gets a PID namespace.
    pub pid_namespace: PidNamespace,
    /// If given, the command runs on every candidate, and the leader's command is promoted.
    pub roles: Option<RoleHooks>,
    /// The command's health check. Repeated failures cause a handover.
    pub health: Option<HealthCheck>,
    /// The initial backoff after a handover for failed health checks.
    pub health_backoff: Duration,
    /// The probes and hooks.
    pub lifecycle: Lifecycle,
}

/// The elections for which a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Elections {
    /// One command for one election.
    One,
    /// One command for any of this many slots of a name.
    Slots(usize),
    /// A command for each election of a set.
    Set,
}

/// What happens if another process has the port for HTTP.
#[derive(Clone, Copy, Debug)]
pub struct PortRules {
    /// What happens if no port is configured, and the default port is in use.
    pub on_port_in_use: OnPortInUse,
    /// Whether a configured port may be that of a running service, to which `exec` then leaves it.
    pub may_inherit_port: bool,
    /// Whether the status file belongs to that service, too.
    pub may_inherit_status_file: bool,
}

/// What the log says at the start.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a decision of its own")]
pub struct StartLog {
    /// Whether settings that reduce safety are logged at `info`, instead of as warnings.
    pub logs_risks_as_info: bool,
    /// Whether the variables of a service are ignored, and the log names those that are set.
    pub logs_ignored_variables: bool,
    /// Whether to say why a crash would cost the TTL.
    pub logs_crash_release_obstacle: bool,
    /// Whether to warn that a job may begin a second time.
    pub warns_of_second_start: bool,
    /// Whether to warn, at a terminal, that the command cannot read from it.
    pub warns_of_prompts: bool,
}

pub(super) fn watchdog(config: &Config) -> Watchdog {
    config.watchdog.unwrap_or(Watchdog::Kill)
}

impl ExecPlan {
    /// The supervisor's part of the plan, with what only the running process knows: `address` is where HTTP
    /// listens, and `nice` is the command's nice value.
    pub(super) fn command_plan(
        &self,
        config: &Config,
        isolation: Isolation,
        address: SocketAddr,
        nice: i32,
        first_pause: Duration,
    ) -> CommandPlan {
        let mut environment = vec![
            ("QUORATE_IDENTITY".to_owned(), Some(config.identity.clone().into())),
            ("QUORATE_ADDRESS".to_owned(), Some(connectable_address(address).to_string().into())),
            // Without a status file the variable is unset, so the command does not inherit it from an outer
            // `quorate exec`.
            ("QUORATE_STATUS_FILE".to_owned(), config.status_file.clone().map(PathBuf::into_os_string)),
            // Each step of a job may have an `exec --once` of its own.
            (JOB_NAME_VARIABLE.to_owned(), None),
        ];
        // Unset the variables of flags, so that an `exec` inside the command does not inherit this health
        // check or `--limit`.
        environment.extend(service_flags::variables().map(|name| (name, None)));

        let Work { command, stop_signal, roles, health, health_backoff, lifecycle, .. } = self.work.clone();
        CommandPlan {
            task: CommandSpec {
                stop_signal: stop_signal.unwrap_or(Signal::SIGTERM),
                drain_timeout: config.timing.drain_timeout,
                stop_grace: config.timing.stop_grace,
                nice,
                command,
            },
            is_stop_signal_given: stop_signal.is_some(),
            environment,
            rules: self.rules,
            first_pause,
            roles,
            isolation,
            is_process_one: guardian::is_process_one(),
            watchdog: watchdog(config),
            health,
            lifecycle,
            backoffs: Backoffs::new(health_backoff),
        }
    }
}
