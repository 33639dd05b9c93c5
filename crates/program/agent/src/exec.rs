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
mod recording;
mod settings;
mod slots;
mod termination_log;
mod validation;

use anyhow::Context;
use nix::sys::signal::Signal;
use quorate_config::LoadedConfig;
use quorate_proto::LeasePolicy;
use quorate_steering::churn::revision_in_pod_name;
use quorate_supervisor::gate::runner::FORWARDED_SIGNALS;
use quorate_supervisor::guardian::StopSignals;
use quorate_supervisor::{isolation, processes, protections};

pub use self::acquire::{Contender, wait_for_acquire_failure};
pub use self::child::ChildArguments;
use self::extension::SingleCommand;
pub(crate) use self::other_runs::reads_history_first;
pub use self::recording::decisions;
use self::settings::watchdog;
pub use self::settings::{CommandKind, ExecSettings, RolloutSettings};
pub use self::validation::validate;
use crate::{CampaignContext, CampaignOptions, Exit, Supervision, campaign, process_split, reduced_safety};

/// Campaigns, and runs the command while leading, until the process ends. The settings must have passed
/// [`validate`]. Must be called before there is a second thread.
///
/// # Errors
///
/// If a part of the candidate or of the supervisor cannot start, or ends unexpectedly.
pub fn run(loaded: LoadedConfig, settings: &ExecSettings, supervision: Supervision) -> anyhow::Result<Exit> {
    let is_election_set = loaded.config.election_set.is_some();
    if supervision.is_unguarded() {
        let _lock = ballot_file::lock_as_guardian(&loaded.config, settings);
        let container_runtime_signals = &container_stop_signals(settings, is_election_set);
        return process_split::run_guardian(
            &loaded.config,
            StopSignals { kinds: &stop_signals(), container_runtime_signals },
        );
    }

    let (deadline_sender, stops) = supervision.init_process(&stop_signals(), &FORWARDED_SIGNALS)?;
    // The command must not inherit an ignored stop signal.
    processes::stop_ignoring_signal(settings.stop_signal.unwrap_or(Signal::SIGTERM))
        .context("--stop-signal cannot be used")?;
    let isolation = isolation::choose(settings.pid_namespace, settings.lifecycle.runs_commands())?;

    let (mut config, _log_guard) = campaign::init_logging_without_safety_warnings(loaded)?;
    protections::log(&config.election, watchdog(&config), isolation, &deadline_sender);
    reduced_safety::log_for_exec(&config, settings);
    job::log_warnings(settings);

    if let Some(pod) = &mut config.pod {
        pod.workload.clone_from(&settings.rollout.workload);
        // The flag comes last, because it may name a version that stays the same in a rollout.
        let revision_flag = settings.rollout.revision.clone().filter(|name| !name.is_empty());
        config.revision = config.revision.or_else(|| revision_in_pod_name(&pod.name)).or(revision_flag);
    }
    if settings.limit > 1 {
        config.election_set = Some(slots::elections(&config.election, settings.limit));
    }

    let options = CampaignOptions {
        policy: lease_policy(settings),
        work_policy: Some(settings.work_policy(&config)),
        ballot_store: ballot_file::lock_as_elector(&config, settings),
    };
    let port = job::bind_port(&mut config, settings)?;

    let mut elections = None;
    let exit = campaign(&config, port, stops, options, |CampaignContext { address, directory, shutdown }| {
        elections = Some(directory);
        let plan = settings.command_plan(&config, isolation, address);
        if is_election_set {
            return extension::for_set(plan, &config, shutdown);
        }
        let command = SingleCommand::new(plan, settings, &config.election, shutdown, deadline_sender);
        Ok(if settings.limit > 1 {
            command.for_slots(&config.election, settings.limit)
        } else {
            command.for_election()
        })
    });

    if let Some(directory) = elections {
        termination_log::write_revision_failure(&directory, settings.rollout.termination_log.as_deref());
    }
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
fn container_stop_signals(settings: &ExecSettings, is_election_set: bool) -> Vec<Signal> {
    /// The stop signals of common images: SIGQUIT for nginx and php-fpm, SIGUSR1 for haproxy, SIGWINCH for
    /// httpd.
    const IMAGE_STOP_SIGNALS: [Signal; 3] = [Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGWINCH];
    // With a set of elections or `--promote`, and without `--stop-signal`, the image's stop signal reaches
    // the command only by forwarding. So it is caught as a request to shut down only if there is a pre-stop
    // hook.
    let forwards_stop_signal = settings.stop_signal.is_some() || !is_election_set && settings.roles.is_none();
    let is_in_pod = settings.state_dir.is_some();
    if is_in_pod && forwards_stop_signal || settings.lifecycle.pre_stop.is_some() {
        stop_signals().into_iter().chain(IMAGE_STOP_SIGNALS).chain(settings.stop_signal).collect()
    } else {
        Vec::new()
    }
}

fn lease_policy(settings: &ExecSettings) -> LeasePolicy {
    if settings.has_acquire_timeout() { LeasePolicy::Lock } else { LeasePolicy::Election }
}
