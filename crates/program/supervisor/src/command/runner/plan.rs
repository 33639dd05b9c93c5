//! The command, and how to run it.

use std::ffi::OsString;
use std::process::Command;
use std::time::Duration;

use quorate_proto::EndReason;
use quorate_work_contract::Watchdog;
use serde::{Deserialize, Serialize};

use super::{Backoffs, OnConflict, Report, RoleHooks};
use crate::command::health::{EarlyCheckMode, HealthCheck};
use crate::command::lifecycle::Lifecycle;
use crate::guardian::{CommandSpec, Isolation};

/// The placeholder for the election's name in the command and the health URL of a set.
pub const ELECTION_PLACEHOLDER: &str = "{election}";

/// What happens after the command has ended by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnExit {
    /// Hand over, campaign again, and rerun the command when elected.
    Release,
    /// After exit code 0, rerun the command under the same lease. After a failure, act like `Release`.
    Restart,
    /// Release the lease, and exit with the command's exit code.
    Exit,
    /// Keep leading without the command.
    Hold,
}

impl OnExit {
    /// Whether the command is not started again.
    #[must_use]
    pub fn is_final(self) -> bool {
        matches!(self, Self::Exit | Self::Hold)
    }
}

/// What happens after leadership was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnLost {
    /// Campaign again.
    Restandby,
    /// Exit `exec`.
    Exit,
}

/// Whether the command is a job or a service, and what follows its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunKind {
    /// The only command of `exec`, which exits with it. A job has failed if it is cut off.
    Job {
        /// What happens after Quorate has stopped the job, for a lost lease and also for a handover.
        on_stopped: OnLost,
    },
    /// Any other command. It campaigns again after a handover.
    Service {
        /// What happens after the command has ended by itself.
        on_exit: OnExit,
        /// What happens after leadership was lost.
        on_lost: OnLost,
    },
}

impl RunKind {
    /// Whether the command is a job.
    #[must_use]
    pub fn is_job(self) -> bool {
        matches!(self, Self::Job { .. })
    }

    /// What happens after the command has ended by itself.
    #[must_use]
    pub fn on_exit(self) -> OnExit {
        match self {
            Self::Job { .. } => OnExit::Exit,
            Self::Service { on_exit, .. } => on_exit,
        }
    }

    /// Whether `exec` exits if its leadership ends for this reason while the command runs.
    pub(crate) fn exits_after(self, reason: EndReason) -> bool {
        match self {
            Self::Job { on_stopped } => on_stopped == OnLost::Exit,
            Self::Service { on_lost, .. } => on_lost == OnLost::Exit && reason != EndReason::Resigned,
        }
    }
}

/// How long to wait to be elected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Acquire {
    /// Wait without a timeout.
    Forever,
    /// Wait for at least this long. After that, give up if another candidate is seen to lead, or if no quorum
    /// of voters responds after half a TTL. Keep waiting for voters that have just started, and for the lease
    /// of a crashed leader to expire: otherwise a nightly job would be skipped although nobody runs it.
    Within(Duration),
    /// Like `Within` with a zero timeout, but waits out a longer outage of the voters. After an outage the
    /// command starts only if no other host has run it meanwhile.
    Once {
        /// Whether a supervisor retries failed runs. If so, a failed run does not count as done.
        retries_failures: bool,
        /// Whether `--hold-at-least` has its default value. Only the default is shortened after a late start,
        /// because it must end within cron's shortest period.
        has_default_hold: bool,
    },
}

impl Acquire {
    /// How long a job may wait to be elected before its default `--hold-at-least` of 30 s is shortened. After
    /// a longer wait, the lease would be held almost until cron starts the next run, a minute later.
    const MAX_WAIT_FOR_FULL_HOLD: Duration = Duration::from_secs(25);

    /// Shortens the default `--hold-at-least` of a job that has `waited` long to start. At least half
    /// remains, so that hosts that have waited equally long still see a leader.
    #[must_use]
    pub fn min_hold_after_wait(self, waited: Duration, hold: Duration) -> Duration {
        let Self::Once { has_default_hold: true, .. } = self else { return hold };
        hold.saturating_sub(waited.saturating_sub(Self::MAX_WAIT_FOR_FULL_HOLD)).max(hold / 2)
    }
}

/// The kind of run: when the command starts, how long it keeps the lease, and what follows its end.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RunRules {
    /// How long to wait to be elected, in each campaign.
    pub acquire: Acquire,
    /// Whether the command is a job or a service.
    pub kind: RunKind,
    /// The exit code if another candidate leads when the wait to be elected ends.
    pub on_conflict: OnConflict,
    /// Whether a requested shutdown is a success, if the command has provided no exit code.
    pub is_shutdown_success: bool,
    /// Whether a failure of the work makes `exec` exit, whatever `kind` says.
    pub exits_on_failure: bool,
    /// How long to keep the lease at least, from the start of the command, even if the command ends sooner.
    pub hold_at_least: Duration,
    /// Whether `hold_at_least` also applies to a command that has failed.
    pub holds_after_failure: bool,
    /// How long the command may run for one term.
    pub hold_at_most: Option<Duration>,
    /// How long the processes that the command leaves behind may run, if it has exited with 0.
    pub children_timeout_after_success: Duration,
    /// How long the processes that the command leaves behind may run, if it has failed.
    pub children_timeout_after_failure: Duration,
}

impl RunRules {
    /// How long leftover processes, such as the `gzip` of `tee >(gzip >file)`, may run under the lease after the
    /// command has exited with `code`.
    pub(super) fn children_timeout(&self, code: u8) -> Duration {
        if code == 0 { self.children_timeout_after_success } else { self.children_timeout_after_failure }
    }
}

/// Changes to a command's environment. A value of `None` removes the variable.
pub type Environment = Vec<(String, Option<OsString>)>;

/// The command, and how to run it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CommandPlan {
    /// The command line, with its stop signal and timeouts.
    pub task: CommandSpec,
    /// Whether the user has chosen the command's stop signal. If not, the STOPSIGNAL of the container image
    /// is passed on.
    pub is_stop_signal_given: bool,
    /// Variables to set or remove in the command's environment, in addition to the election and the term.
    pub environment: Environment,
    /// The kind of run.
    pub rules: RunRules,
    /// The delay before the first campaign, if the work of earlier `exec` processes has failed repeatedly.
    pub first_pause: Duration,
    /// The promote and demote hooks. If they are set, the command runs on every candidate, and is promoted on
    /// the leader.
    pub roles: Option<RoleHooks>,
    /// How the command's descendants are contained: in a process group or in a PID namespace.
    pub isolation: Isolation,
    /// Whether `exec` is PID 1, so that the kernel kills the work when `exec` exits.
    pub is_process_one: bool,
    /// What happens if the work has not stopped in time.
    pub watchdog: Watchdog,
    /// The health check from the `--health-*` flags, if any.
    pub health: Option<HealthCheck>,
    /// The Kubernetes-style probes and hooks of the command.
    pub lifecycle: Lifecycle,
    /// The initial backoffs after the command has exited or was unhealthy.
    pub backoffs: Backoffs,
}

impl CommandPlan {
    /// Whether the command is meant to end by itself, and is not started again then.
    pub(super) fn is_meant_to_end(&self) -> bool {
        self.rules.kind.on_exit().is_final() && self.roles.is_none()
    }

    /// The plan for one election of a set, with its name in place of `{election}`. Lines for `sh -c` stay as
    /// they are, because a name may contain shell syntax.
    #[must_use]
    pub fn for_election(&self, election: &str) -> Self {
        let mut plan = self.clone();
        for word in &mut plan.task.command {
            if let Some(text) = word.to_str() {
                *word = text.replace(ELECTION_PLACEHOLDER, election).into();
            }
        }
        if let Some(check) = &mut plan.health {
            check.replace_placeholder(ELECTION_PLACEHOLDER, election);
            // The commands of a set start together, and further processes could delay the renewals.
            if check.shell_line().is_some() {
                check.early_checks = EarlyCheckMode::InTurns;
            }
        }
        plan.lifecycle.replace_placeholder(ELECTION_PLACEHOLDER, election);
        plan
    }

    /// The reports that the election must receive before its first campaign.
    pub fn initial_reports(&self) -> impl Iterator<Item = Report> {
        let Self { first_pause: pause, backoffs, .. } = *self;
        // Hold back the campaign from the start, because the election may begin before the initial `--demote`
        // has been started.
        let demotion = self.roles.is_some().then_some(Report::Preparing(true));
        let pause = (!pause.is_zero()).then_some(Report::HandOver { pause, has_failed: true, backoffs });
        demotion.into_iter().chain(pause)
    }
}

pub(in crate::command) fn set_environment(command: &mut Command, environment: &Environment) {
    for (name, value) in environment {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
}
