//! Puts `quorate exec` together: a candidate whose elections run a command through the supervisor.
//!
//! [`run`] is called twice. The first process becomes the guardian (a watchdog). It runs the same command
//! line again in a child process, the elector, which campaigns.

pub(crate) mod acquire;
mod ballot_file;
mod child;
mod extension;
mod job;
mod other_runs;
mod outcome;
mod plan;
mod schedule;
mod slots;
mod termination_log;

use std::ffi::OsStr;
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::Signal;
use quorate_config::LoadedConfig;
use quorate_supervisor::command::health::HealthCheck;
use quorate_supervisor::command::runner::{ExecOutcome, FORWARDED_SIGNALS, StopCause};
use quorate_supervisor::crash_loop::CrashLoop;
use quorate_supervisor::guardian::StopSignals;
use quorate_supervisor::{executable, isolation, processes, protections};

pub use self::acquire::{Contender, wait_for_acquire_failure};
pub use self::ballot_file::CrashReleaseObstacle;
pub use self::child::ChildArguments;
use self::extension::SingleCommand;
pub use self::other_runs::reads_history_first;
use self::outcome::{ExitPolicy, LastLine};
use self::plan::watchdog;
pub use self::plan::{Elections, ExecPlan, PortRules, StartLog, Work};
pub use self::schedule::Starter;
use crate::{
    CampaignContext, CampaignOptions, Exit, StartError, Supervision, campaign, process_split, reduced_safety,
};

/// Checks that the commands of the work can be run. Call this before [`run`].
///
/// # Errors
///
/// The first command that cannot be run.
pub fn check_commands(work: &Work) -> Result<(), StartError> {
    executable::check_command(work.command.first().map_or(OsStr::new(""), |name| name))?;
    let roles = work.roles.iter().flat_map(|roles| [roles.promote.as_str(), roles.demote.as_str()]);
    let mut lines = roles.chain(work.health.as_ref().and_then(HealthCheck::shell_line));
    Ok(lines.try_for_each(executable::check_shell_line)?)
}

/// Campaigns, and runs the command while leading, until the process ends. Must be called before there is a
/// second thread.
///
/// # Errors
///
/// If a part of the candidate or of the supervisor cannot start, or ends unexpectedly.
pub fn run(loaded: LoadedConfig, plan: &ExecPlan, supervision: Supervision) -> anyhow::Result<Exit> {
    if supervision.is_unguarded() {
        let ballot_file = ballot_file::lock_as_guardian(&loaded.config, plan);
        let container_runtime_signals = &container_stop_signals(plan);
        return process_split::run_guardian(
            &loaded.config,
            StopSignals { kinds: &stop_signals(), container_runtime_signals },
            // The guardian cannot know how far a job has come.
            plan.rules.exit_code(ExecOutcome::Stopped(StopCause::Breakdown)),
            ballot_file.as_ref(),
        );
    }

    let (deadline_sender, stops) = supervision.init_process(&stop_signals(), &FORWARDED_SIGNALS)?;
    // The command must not inherit an ignored stop signal.
    processes::stop_ignoring_signal(plan.work.stop_signal.unwrap_or(Signal::SIGTERM))
        .context("--stop-signal cannot be used")?;
    let isolation = isolation::choose(plan.work.pid_namespace, plan.work.lifecycle.runs_commands())?;

    let (mut config, _log_guard) = campaign::init_logging_without_safety_warnings(loaded)?;
    protections::log(&config.election, watchdog(&config), isolation, &deadline_sender);
    reduced_safety::log_for_exec(&config, plan.log);
    job::log_warnings(plan);

    config.revision.clone_from(&plan.revision);
    if plan.reads_job_name {
        config.job = job::scheduled_name(&config.identity);
    }
    if let Some(pod) = &mut config.pod {
        pod.workload.clone_from(&plan.workload);
    }
    if let Elections::Slots(limit) = plan.elections {
        config.election_set = Some(slots::elections(&config.election, limit));
    }

    let options = CampaignOptions {
        policy: plan.lease_policy,
        work_policy: Some(plan.work_policy.clone()),
        ballot_store: ballot_file::lock_as_elector(&config, plan),
    };
    let port = job::bind_port(&mut config, plan.port)?;

    let is_set = plan.elections == Elections::Set;
    let mut elections = None;
    let last_line = LastLine::default();
    let exit = campaign(&config, port, stops, options, |CampaignContext { address, directory, shutdown }| {
        elections = Some(directory.clone());
        let crash_loop = plan.crash_count_dir.as_deref().map(CrashLoop::load);
        let crash_loop = crash_loop.inspect(|crashes| crashes.log_initial_delay(&config.election));
        let first_pause = crash_loop.as_ref().map_or(Duration::ZERO, CrashLoop::first_pause);
        // The runner's thread inherits the priority; the other threads already run. In a set, each child
        // process raises its own priority, and fills in the nice value.
        let nice = if is_set { 0 } else { processes::raise_priority() };

        let command = plan.command_plan(&config, isolation, address, nice, first_pause);
        let policy =
            ExitPolicy { rules: plan.rules, crash_loop, elections: directory, last_line: last_line.clone() };
        if is_set {
            return extension::for_set(command, policy, &config, shutdown);
        }
        let command = SingleCommand { plan: command, policy, shutdown, deadline_sender };
        Ok(if let Elections::Slots(limit) = plan.elections {
            command.for_slots(&config.election, limit)
        } else {
            command.for_election()
        })
    });

    if let Some(directory) = elections {
        termination_log::write_revision_failure(&directory, plan.termination_log.as_deref());
    }
    last_line.log(&config.election);
    exit
}

/// The signals that request a graceful shutdown. SIGHUP is forwarded to the command instead. SIGINT stays
/// ignored if it was ignored at startup, as in the background jobs of scripts.
fn stop_signals() -> Vec<Signal> {
    let interrupts = (!processes::is_ignored(Signal::SIGINT)).then_some(Signal::SIGINT);
    [Signal::SIGTERM].into_iter().chain(interrupts).collect()
}

/// The signals by which a container runtime may stop a pod. If such a signal were only forwarded, the work
/// would stop without its hook, and the kubelet might kill the container before the lease is released.
fn container_stop_signals(plan: &ExecPlan) -> Vec<Signal> {
    /// The stop signals of common images: SIGQUIT for nginx and php-fpm, SIGUSR1 for haproxy, SIGWINCH for
    /// httpd.
    const IMAGE_STOP_SIGNALS: [Signal; 3] = [Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGWINCH];
    if plan.catches_image_stop_signals {
        stop_signals().into_iter().chain(IMAGE_STOP_SIGNALS).chain(plan.work.stop_signal).collect()
    } else {
        Vec::new()
    }
}
