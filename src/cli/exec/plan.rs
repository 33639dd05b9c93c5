//! Decides what kind of run an `exec` is. [`decide`] is pure, and `decisions.txt` tabulates its results.
//!
//! Each decision rests on the property that it needs:
//!
//! | property | meaning |
//! |---|---|
//! | [`SettingsOwner`] | whether the configuration may be that of another process; known before the line is parsed |
//! | `gives_up` | the wait to be elected has a limit: `--acquire-timeout` or `--once` |
//! | [`RunKind`] | whether the command is a job, as docs/reference/exec.md uses the word |
//! | `--once` | cron or a Kubernetes Job starts the command, and retries it or mails its output |

use std::path::PathBuf;
use std::time::Duration;

use quorate_agent::OnPortInUse;
use quorate_agent::exec::{CrashReleaseObstacle, Elections, ExecPlan, PortRules, StartLog, Work};
use quorate_config::{Config, Readiness, once};
use quorate_proto::LeasePolicy;
use quorate_steering::churn::revision_in_pod_name;
use quorate_steering::{InCluster, Revision, TrialTimeout, WorkPolicy};
use quorate_supervisor::command::health::HealthCheck;
use quorate_supervisor::command::runner::{Acquire, OnConflict, OnExit, OnLost, RunKind, RunRules};
use quorate_supervisor::isolation::PidNamespace;

use super::{
    CrashRelease, ExecArguments, Namespace, OnExitFlag, OnFailureFlag, OnLostFlag, SettingsOwner, conflicts,
};

/// How long the leftover processes of a job may run: half the shortest period of cron, so that a job which
/// always leaves a daemon behind does not miss its next run.
const JOB_CHILDREN_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the leftover processes of a service may run: enough to drain a pipe, without delaying the next
/// leader for long.
const SERVICE_CHILDREN_TIMEOUT: Duration = Duration::from_secs(1);
/// Added to the default trial timeout, because work without a startup probe also needs time to start.
const TRIAL_TIMEOUT_MARGIN: Duration = Duration::from_mins(2);

/// Makes the plan, or returns the message for options that conflict.
pub(super) fn decide(
    options: &ExecArguments,
    owner: SettingsOwner,
    config: &Config,
    is_process_one: bool,
) -> Result<ExecPlan, &'static str> {
    let elections = match options.limit {
        _ if config.election_set.is_some() => Elections::Set,
        1 => Elections::One,
        limit => Elections::Slots(limit),
    };
    let rules = run_rules(options, elections, is_process_one);
    let work = work(options, rules.kind);
    conflicts::check(options, &rules, config)?;

    let owns_settings = owner == SettingsOwner::Command;
    let is_set = elections == Elections::Set;
    let exits = rules.kind.on_exit() == OnExit::Exit;
    // With a set of elections or `--promote`, and without `--stop-signal`, the image's stop signal reaches
    // the command only by forwarding. So it is caught as a request to shut down only if there is a pre-stop
    // hook.
    let sends_stop_signal = work.stop_signal.is_some() || !is_set && work.roles.is_none();
    let is_in_pod = options.state_dir.is_some();
    // The flag comes last, because it may name a version that stays the same in a rollout.
    let pod_revision = || revision_in_pod_name(&config.pod.as_ref()?.name).or_else(|| revision(options));

    Ok(ExecPlan {
        lease_policy: if gives_up(options) { LeasePolicy::Lock } else { LeasePolicy::Election },
        work_policy: work_policy(options, &work, &rules, elections, config),
        workload: options.rollout.workload.clone(),
        revision: config.revision.clone().or_else(pod_revision),
        reads_job_name: owner == SettingsOwner::Pod && matches!(rules.acquire, Acquire::Once { .. }),
        termination_log: options.rollout.termination_log.clone(),
        // The backoff would outlast the wait that the line allows.
        crash_count_dir: options.state_dir.clone().filter(|_| rules.exits_on_failure && !gives_up(options)),
        release_after_crash: release_after_crash(options, &work, &rules, elections, config),
        catches_image_stop_signals: is_in_pod && sends_stop_signal || work.lifecycle.pre_stop.is_some(),
        port: PortRules {
            // Nobody probes the port of a job, and cron would mail a warning after each run.
            on_port_in_use: if owns_settings {
                OnPortInUse::UseFreePortAndWarn
            } else {
                OnPortInUse::UseFreePort
            },
            may_inherit_port: owner == SettingsOwner::OuterService && !options.sets_key("http.listen"),
            may_inherit_status_file: !options.sets_key("statusFile"),
        },
        log: StartLog {
            // Cron would mail a warning after each healthy run.
            logs_risks_as_info: options.once,
            logs_ignored_variables: !owns_settings,
            logs_crash_release_obstacle: config.pod.is_some() || is_in_pod,
            warns_of_second_start: rules.kind == RunKind::Job { on_stopped: OnLost::Restandby },
            // A line with `--on-exit exit` that is typed at a terminal is a lock, whatever its environment.
            warns_of_prompts: !owns_settings || exits,
        },
        work,
        rules,
        elections,
    })
}

fn gives_up(options: &ExecArguments) -> bool {
    options.once || options.acquire_timeout.is_some()
}

fn revision(options: &ExecArguments) -> Option<String> {
    options.rollout.revision.clone().filter(|name| !name.is_empty())
}

fn work(options: &ExecArguments, kind: RunKind) -> Work {
    Work {
        command: options.command.clone(),
        stop_signal: options.stop_signal,
        pid_namespace: match options.pid_namespace {
            // Such a script stands in for one under `flock`, and may signal the host's daemons.
            None if options.once || kind.is_job() && gives_up(options) => PidNamespace::Never,
            None | Some(Namespace::Auto) => PidNamespace::Auto,
            Some(Namespace::Always) => PidNamespace::Always,
            Some(Namespace::Never) => PidNamespace::Never,
        },
        roles: options.roles.roles(),
        health: options.health.check(),
        health_backoff: options.health.backoff,
        lifecycle: options.lifecycle.lifecycle(),
    }
}

fn run_kind(options: &ExecArguments, elections: Elections) -> RunKind {
    let on_exit = match options.on_exit {
        None if gives_up(options) => OnExit::Exit,
        None | Some(OnExitFlag::Release) => OnExit::Release,
        Some(OnExitFlag::Restart) => OnExit::Restart,
        Some(OnExitFlag::Exit) => OnExit::Exit,
        Some(OnExitFlag::Hold) => OnExit::Hold,
    };
    let on_lost = options.on_lost.map(|flag| match flag {
        OnLostFlag::Restandby => OnLost::Restandby,
        OnLostFlag::Exit => OnLost::Exit,
    });
    // The commands of a set move between processes all the time.
    let is_job = on_exit == OnExit::Exit
        && options.roles.roles().is_none()
        && elections != Elections::Set
        && (gives_up(options) || on_lost != Some(OnLost::Restandby));
    if is_job {
        RunKind::Job { on_stopped: on_lost.unwrap_or(OnLost::Exit) }
    } else {
        RunKind::Service { on_exit, on_lost: on_lost.unwrap_or(OnLost::Restandby) }
    }
}

fn run_rules(options: &ExecArguments, elections: Elections, is_process_one: bool) -> RunRules {
    let kind = run_kind(options, elections);
    let is_meant_to_end = kind.on_exit().is_final() && options.roles.roles().is_none();
    // The failure of one command of a set does not end the others.
    let exits_on_failure = options.on_failure == OnFailureFlag::Exit && elections != Elections::Set;
    let default_hold = if options.once { once::default_hold(options.hold_at_most) } else { Duration::ZERO };
    let children_timeout = |is_patient: bool| match options.children_timeout {
        Some(timeout) => timeout,
        // As PID 1, `exec` uses the short timeout: jobs in containers rely on their own exit to stop a proxy
        // that they have started.
        None if is_patient && !is_process_one => JOB_CHILDREN_TIMEOUT,
        None => SERVICE_CHILDREN_TIMEOUT,
    };

    RunRules {
        acquire: match options.acquire_timeout {
            Some(timeout) => Acquire::Within(timeout),
            None if !options.once => Acquire::Forever,
            None if elections == Elections::One => Acquire::Once {
                retries_failures: exits_on_failure,
                has_default_hold: options.hold_at_least.is_none(),
            },
            // With `--limit`, try once without the history check: the history does not show whether a slot
            // was left for this host.
            None => Acquire::Within(Duration::ZERO),
        },
        kind,
        on_conflict: match options.conflict_exit_code {
            Some(0) if options.once => OnConflict::SkipOverlap,
            Some(code) => OnConflict::Code(code),
            None if options.once => OnConflict::Skip,
            None => OnConflict::Fail,
        },
        // If `exec` exits with its one command, it succeeds only if that does.
        is_shutdown_success: kind.on_exit() != OnExit::Exit || elections == Elections::Set,
        exits_on_failure,
        hold_at_least: options.hold_at_least.unwrap_or(default_hold),
        // Holding the lease after a failure would use up the time that a Job has for its retries.
        holds_after_failure: !(options.once && exits_on_failure),
        hold_at_most: options.hold_at_most,
        children_timeout_after_success: children_timeout(is_meant_to_end),
        children_timeout_after_failure: children_timeout(kind.is_job()),
    }
}

/// The state directory, unless something of a leadership would outlast the container (ADR 0021).
fn release_after_crash(
    options: &ExecArguments,
    work: &Work,
    rules: &RunRules,
    elections: Elections,
    config: &Config,
) -> Result<PathBuf, CrashReleaseObstacle> {
    if options.crash_release == CrashRelease::Never {
        Err(CrashReleaseObstacle::TurnedOff)
    } else if gives_up(options) || rules.kind.on_exit() == OnExit::Exit || !rules.hold_at_least.is_zero() {
        Err(CrashReleaseObstacle::Job)
    } else if elections != Elections::One {
        Err(CrashReleaseObstacle::SeveralElections)
    } else if work.roles.is_some() {
        Err(CrashReleaseObstacle::Roles)
    } else if config.status_file.is_some() {
        Err(CrashReleaseObstacle::StatusFile)
    } else {
        options.state_dir.clone().ok_or(CrashReleaseObstacle::NoDirectory)
    }
}

/// The rules for readiness and revision trials that `quorate_steering` applies.
fn work_policy(
    options: &ExecArguments,
    work: &Work,
    rules: &RunRules,
    elections: Elections,
    config: &Config,
) -> WorkPolicy {
    let rollout = &options.rollout;
    // No revision trials with `--promote`, where the command runs in every pod, nor for a job, which has no
    // rollout.
    let name = revision(options).filter(|_| work.roles.is_none() && !gives_up(options));
    let revision = name.zip(rollout.workload.clone()).map(|(name, workload)| Revision {
        workload,
        name,
        min_ready: rollout.min_ready,
        trials: rollout.trials,
        has_set: elections == Elections::Set,
        needs_trial: config.readiness == Some(Readiness::Leader),
        state_dir: options.state_dir.clone(),
        in_cluster: config.pod.as_ref().map(|pod| InCluster { api_address: pod.api_address }),
    });

    // With `--promote` the health check runs on standbys, too, so it does not time the start of a term's work.
    let health = work.health.as_ref().filter(|_| work.roles.is_none());
    // No timeout cuts short a start that the health check allows.
    let min_timeout = health.map_or(Duration::ZERO, HealthCheck::start_allowance);
    let allowance = (work.lifecycle.start_allowance() + TRIAL_TIMEOUT_MARGIN).max(min_timeout);

    WorkPolicy {
        revision,
        has_readiness: work.lifecycle.has_readiness(),
        has_health_check: health.is_some(),
        is_proven_by_liveness: work.lifecycle.is_proven_by_liveness(),
        trial_timeout: match rollout.trial_timeout {
            Some(time) => TrialTimeout::Explicit(time.max(min_timeout)),
            None if work.lifecycle.startup.is_some() => TrialTimeout::Probed(allowance),
            None => TrialTimeout::Guessed(allowance),
        },
        unready_timeout: (rules.kind.on_exit() != OnExit::Exit).then_some(rollout.unready_timeout),
        has_slots: matches!(elections, Elections::Slots(_)),
    }
}
