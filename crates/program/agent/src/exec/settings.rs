//! The options of `exec`, and what follows from them for the command's supervision, readiness and rollouts.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_config::{Config, Readiness, Watchdog, service_flags};
use quorate_http::agent_discovery::connectable_address;
use quorate_steering::{InCluster, Revision, TrialTimeout, WorkPolicy};
use quorate_supervisor::gate::health::HealthCheck;
use quorate_supervisor::gate::lifecycle::Lifecycle;
use quorate_supervisor::gate::runner::{Acquire, Backoffs, CommandPlan, OnExit, OnLost, RoleHooks};
use quorate_supervisor::guardian::{self, CommandSpec, Isolation};
use quorate_supervisor::isolation::PidNamespace;

/// Added to the default trial timeout, because work without a startup probe also needs time to start.
const TRIAL_TIMEOUT_MARGIN: Duration = Duration::from_mins(2);

/// Whether the command is a service or a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandKind {
    /// The environment and the configuration file are meant for this command.
    Service,
    /// A job, which may run inside a service. It leaves the service's variables, port and publishers alone.
    Job,
    /// The job that a pod exists for. The port and the Kubernetes publishers are its own.
    PodJob,
}

/// The options of `exec` that are not keys of the configuration. docs/hosts/workers.md explains them.
#[derive(Clone, Debug)]
pub struct ExecSettings {
    /// The command with its arguments.
    pub command: Vec<OsString>,
    /// Whether the command is a service or a job.
    pub kind: CommandKind,
    /// The configuration keys that flags have set. All others may be inherited from a service.
    pub keys_from_flags: Vec<&'static str>,
    /// Whether `--once` was given. The other fields already include the defaults that the flag implies.
    pub is_once: bool,
    /// The signal that asks the command to stop, if the user has named one.
    pub stop_signal: Option<Signal>,
    /// What happens after the command has ended by itself.
    pub on_exit: OnExit,
    /// Whether a failure of the work ends the process. A set ignores this option.
    pub exits_on_failure: bool,
    /// What happens after leadership was lost; `None`: a job ends, and other commands campaign again.
    pub on_lost: Option<OnLost>,
    /// A directory for state that must survive a restart of this process.
    pub state_dir: Option<PathBuf>,
    /// Whether a restarted container may release the lease of its killed predecessor.
    pub releases_after_crash: bool,
    /// How long to wait to be elected.
    pub acquire: Acquire,
    /// The exit code if another candidate leads when the wait to be elected ends.
    pub conflict_exit_code: Option<u8>,
    /// How long to keep the lease at least, from the start of the command.
    pub hold_at_least: Duration,
    /// How long the command may run for one term.
    pub hold_at_most: Option<Duration>,
    /// How long the processes that the command leaves behind may go on; `None`: longer for a job than for a
    /// service.
    pub children_timeout: Option<Duration>,
    /// How many processes may run the command at a time.
    pub limit: usize,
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
    /// The options for trials of new revisions, and for work that stays unready.
    pub rollout: RolloutSettings,
}

/// The options of docs/kubernetes/rollouts.md.
#[derive(Clone, Debug)]
pub struct RolloutSettings {
    /// The revision of this pod. If it is missing or empty, there are no trials.
    pub revision: Option<String>,
    /// The workload's name, which all of its revisions share.
    pub workload: Option<String>,
    /// How long work must be ready to prove its revision.
    pub min_ready: Duration,
    /// How many times a new revision may automatically interrupt ready work for a trial.
    pub trials: u32,
    /// How long work on trial may take to become ready; `None`: what its probes allow, and a margin.
    pub trial_timeout: Option<Duration>,
    /// How long work may fail its readiness probe before its leader hands over.
    pub unready_timeout: Duration,
    /// The file for the message that explains why a revision failed its trial; `None`: the container's
    /// termination message file.
    pub termination_log: Option<PathBuf>,
}

pub(super) fn watchdog(config: &Config) -> Watchdog {
    config.watchdog.unwrap_or(Watchdog::Kill)
}

impl ExecSettings {
    pub(crate) fn has_acquire_timeout(&self) -> bool {
        self.acquire != Acquire::Forever
    }

    /// Builds the supervisor's plan for the command. `address` is where the HTTP server listens.
    pub(super) fn command_plan(
        &self,
        config: &Config,
        isolation: Isolation,
        address: SocketAddr,
    ) -> CommandPlan {
        let is_single_attempt = self.has_acquire_timeout() && self.on_exit == OnExit::Exit;
        let mut environment = vec![
            ("QUORATE_IDENTITY".to_owned(), Some(config.identity.clone().into())),
            ("QUORATE_ADDRESS".to_owned(), Some(connectable_address(address).to_string().into())),
            // Without a status file the variable is unset, so the command does not inherit it from an outer
            // `quorate exec`.
            ("QUORATE_STATUS_FILE".to_owned(), config.status_file.clone().map(PathBuf::into_os_string)),
        ];
        // Unset the variables of flags, so that an `exec` inside the command does not inherit this health
        // check or `--limit`.
        environment.extend(service_flags::variables().map(|name| (name, None)));

        CommandPlan {
            task: CommandSpec {
                stop_signal: self.stop_signal.unwrap_or(Signal::SIGTERM),
                drain_timeout: config.timing.drain_timeout,
                stop_grace: config.timing.stop_grace,
                // A placeholder. The process that starts the command fills in the nice value that it had
                // before raising its priority.
                nice: 0,
                command: self.command.clone(),
            },
            is_stop_signal_given: self.stop_signal.is_some(),
            environment,
            on_exit: self.on_exit,
            // `SingleCommand::new` sets this field. The commands of a set never exit the process on failure.
            exits_on_failure: false,
            first_pause: Duration::ZERO,
            on_lost: match self.on_lost {
                None | Some(OnLost::Exit) if is_single_attempt => OnLost::ExitJob,
                on_lost => on_lost.unwrap_or(OnLost::Restandby),
            },
            acquire: self.acquire,
            roles: self.roles.clone(),
            isolation,
            is_process_one: guardian::is_process_one(),
            watchdog: watchdog(config),
            hold_at_least: self.hold_at_least,
            // Holding the lease after a failure would use up the time that a Job has for its retries.
            holds_after_failure: !(self.is_once && self.exits_on_failure),
            hold_at_most: self.hold_at_most,
            children_timeout: self.children_timeout,
            health: self.health.clone(),
            lifecycle: self.lifecycle.clone(),
            backoffs: Backoffs::new(self.health_backoff),
        }
    }

    /// Builds the rules for readiness and revision trials that `quorate_steering` applies.
    pub(super) fn work_policy(&self, config: &Config) -> WorkPolicy {
        let Self { rollout, lifecycle, .. } = self;
        // No revision trials with `--promote`, where the command runs in every pod, nor for a job, which has
        // no rollout.
        let has_trials = self.roles.is_none() && !self.has_acquire_timeout();
        let name = rollout.revision.clone().filter(|name| has_trials && !name.is_empty());
        let revision = name.zip(rollout.workload.clone()).map(|(name, workload)| Revision {
            workload,
            name,
            min_ready: rollout.min_ready,
            trials: rollout.trials,
            has_set: config.election_set.is_some() && self.limit == 1,
            needs_trial: config.readiness == Some(Readiness::Leader),
            state_dir: self.state_dir.clone(),
            in_cluster: config.pod.as_ref().map(|pod| InCluster { api_address: pod.api_address }),
        });

        // With `--promote` the health check runs on standbys, too, so it does not time the start of a term's
        // work.
        let health = self.health.as_ref().filter(|_| self.roles.is_none());
        // No timeout cuts short a start that the health check allows.
        let min_timeout = health.map_or(Duration::ZERO, HealthCheck::start_allowance);
        let allowance = (lifecycle.start_allowance() + TRIAL_TIMEOUT_MARGIN).max(min_timeout);

        WorkPolicy {
            revision,
            has_readiness: lifecycle.has_readiness(),
            has_health_check: health.is_some(),
            trial_timeout: match rollout.trial_timeout {
                Some(time) => TrialTimeout::Explicit(time.max(min_timeout)),
                None if lifecycle.startup.is_some() => TrialTimeout::Probed(allowance),
                None => TrialTimeout::Guessed(allowance),
            },
            unready_timeout: (self.on_exit != OnExit::Exit).then_some(rollout.unready_timeout),
            has_slots: self.limit > 1,
        }
    }
}
