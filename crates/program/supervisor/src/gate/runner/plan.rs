//! The command, and how to run it.

use std::ffi::OsString;
use std::process::Command;
use std::time::Duration;

use quorate_work_contract::Watchdog;
use serde::{Deserialize, Serialize};

use super::{Backoffs, Report, Roles};
use crate::gate::health::Check;
use crate::gate::lifecycle::Lifecycle;
use crate::guardian::{Isolation, Task};

/// The placeholder for the election's name in the command and the health URL of a set.
pub const ELECTION: &str = "{election}";

/// What happens after the command has ended by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnExit {
    /// Hand over, campaign again, run it again.
    Release,
    /// After exit code 0, run it again under the same lease. Otherwise as `Release`.
    Restart,
    /// Release the lease, and end with the command's exit code.
    Exit,
    /// Keep leading without the command.
    Hold,
}

/// What happens after leadership was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnLost {
    /// Campaign again.
    Restandby,
    /// End the process.
    Exit,
    /// End the process, also after a handover: the command is a job, which must not begin twice.
    ExitJob,
}

/// How long to wait to be elected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Acquire {
    /// As long as it takes.
    Forever,
    /// For this long, and then until another candidate is seen to lead, or fewer than a quorum of voters respond after
    /// half a ttl. Voters that were just started, and the lease of a crashed leader, get more time: otherwise a nightly
    /// job would be skipped although nobody runs it.
    Within(Duration),
    /// As `Within` no time, but waits out a longer outage of the voters. After an outage the command starts only if no
    /// other host has run it meanwhile.
    Once {
        /// A supervisor repeats a run that has failed, so such a run does not count.
        retries_failures: bool,
        /// The hold is the default, which has to end within the shortest period of cron.
        has_default_hold: bool,
    },
}

impl Acquire {
    /// A job that starts later than this would keep its default hold of 30 s almost until the next minute.
    const MAX_WAIT_FOR_FULL_HOLD: Duration = Duration::from_secs(25);

    /// The hold of a job that has `waited` so long to start. At least half is left, for hosts that have waited as long.
    #[must_use]
    pub fn hold_after(self, waited: Duration, hold: Duration) -> Duration {
        let Self::Once { has_default_hold: true, .. } = self else { return hold };
        hold.saturating_sub(waited.saturating_sub(Self::MAX_WAIT_FOR_FULL_HOLD)).max(hold / 2)
    }
}

/// Variables by name; `None` removes the variable.
pub type Environment = Vec<(String, Option<OsString>)>;

/// The command, and how to run it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options")]
pub struct CommandPlan {
    /// The command.
    pub task: Task,
    /// Whether the user has named its stop signal. If not, the STOPSIGNAL of the image is passed on.
    pub is_stop_signal_given: bool,
    /// Variables that the command gets besides the election and the term, and those that it must not inherit.
    pub environment: Environment,
    /// What happens after the command has ended by itself.
    pub on_exit: OnExit,
    /// Whether a failure of the work ends the process, whatever `on_exit` says.
    pub exits_on_failure: bool,
    /// How long not to campaign at first, because the work of earlier processes has failed.
    pub first_pause: Duration,
    /// What happens after leadership was lost.
    pub on_lost: OnLost,
    /// How long to wait to be elected, in each campaign.
    pub acquire: Acquire,
    /// If given, the command runs on every candidate, and the leader's is promoted.
    pub roles: Option<Roles>,
    /// What keeps its descendants together.
    pub isolation: Isolation,
    /// Whether `exec` is process 1, so that the kernel kills the work when it exits.
    pub is_process_one: bool,
    /// What happens if the work has not stopped in time.
    pub watchdog: Watchdog,
    /// How long to keep the lease at least, from the start of the command, even if the command ends sooner.
    pub hold_at_least: Duration,
    /// Whether that also applies to a command that has failed.
    pub holds_after_failure: bool,
    /// How long the command may run for one term.
    pub hold_at_most: Option<Duration>,
    /// How long the processes that the command leaves behind may go on, if the user has chosen that.
    pub children_timeout: Option<Duration>,
    /// The health check.
    pub health: Option<Check>,
    /// The probes and hooks.
    pub lifecycle: Lifecycle,
    /// The pauses after the command has ended or was unhealthy.
    pub backoffs: Backoffs,
}

impl CommandPlan {
    /// The plan for one election of a set, with its name in place of `{election}`. Lines for `sh -c` stay as they are,
    /// because a name may contain what a shell would run.
    #[must_use]
    pub fn for_election(&self, election: &str) -> Self {
        let mut plan = self.clone();
        for word in &mut plan.task.command {
            if let Some(text) = word.to_str() {
                *word = text.replace(ELECTION, election).into();
            }
        }
        if let Some(check) = &mut plan.health {
            check.fill_in(ELECTION, election);
        }
        plan.lifecycle.fill_in(ELECTION, election);
        plan
    }

    /// What the election has to know before it begins.
    pub fn first_reports(&self) -> impl Iterator<Item = Report> {
        let Self { first_pause: pause, backoffs, .. } = *self;
        // The election may begin before the runner has started the first demotion.
        let demotion = self.roles.is_some().then_some(Report::Preparing(true));
        let pause = (!pause.is_zero()).then_some(Report::HandOver { pause, has_failed: true, backoffs });
        demotion.into_iter().chain(pause)
    }

    /// Whether the command is meant to end by itself, and is not started again then.
    pub(super) fn runs_once(&self) -> bool {
        matches!(self.on_exit, OnExit::Exit | OnExit::Hold) && self.roles.is_none()
    }

    /// Whether the command is a job: it runs once, and only if this candidate is elected in time.
    pub(super) fn is_job(&self) -> bool {
        self.acquire != Acquire::Forever && self.on_exit == OnExit::Exit
    }
}

pub(in crate::gate) fn set_environment(command: &mut Command, environment: &Environment) {
    for (name, value) in environment {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
}
