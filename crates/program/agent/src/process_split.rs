//! Splits a candidate into two processes: the elector, which campaigns, and its parent, the guardian, which
//! acts as a watchdog. Also chooses the signals that stop them.

use std::fs::{self, File};
use std::path::Path;

use anyhow::Context;
use nix::sys::signal::Signal;
use quorate_config::{Config, Log};
use quorate_host::files;
use quorate_supervisor::guardian::{
    self, DeadlineSender, ElectorExit, Guarded, Scope, StopSignalSource, StopSignals, code,
};
use quorate_supervisor::processes;
use serde_json::Value;

use crate::{Exit, telemetry};

/// The role in which this process runs its command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supervision {
    /// Started by a user or a service manager, without a guardian (a parent process that acts as watchdog).
    Unguarded,
    /// Started as the child of a guardian, the `quorate` process that acts as its watchdog.
    Guarded(Guarded),
}

impl Supervision {
    /// Whether no guardian (watchdog parent process) watches this process.
    #[must_use]
    pub fn is_unguarded(self) -> bool {
        self == Self::Unguarded
    }

    /// Returns the sender that reports deadlines to the guardian, and the stop signals. Under a guardian, the
    /// signals `blocked` stay blocked until a thread unblocks them. Must be called before there is a second
    /// thread.
    ///
    /// # Errors
    ///
    /// The system refuses a signal handler, or the guardian is gone.
    pub fn init_process(
        self,
        stops: &[Signal],
        blocked: &[Signal],
    ) -> anyhow::Result<(DeadlineSender, StopSignalSource)> {
        match self {
            Self::Unguarded => Ok((
                DeadlineSender::default(),
                StopSignalSource::new(stops).context("cannot listen for signals")?,
            )),
            Self::Guarded(guarded) => guardian::init_elector(guarded, stops, blocked)
                .context("cannot prepare the process that the guardian watches"),
        }
    }
}

/// The signals that request a graceful shutdown of a process that runs no command. SIGHUP stays ignored if it
/// was ignored before (`nohup`).
#[must_use]
pub fn stop_signals() -> Vec<Signal> {
    let sighup = (!processes::is_ignored(Signal::SIGHUP)).then_some(Signal::SIGHUP);
    [Signal::SIGTERM, Signal::SIGINT].into_iter().chain(sighup).collect()
}

/// Runs the same command line in a child process, which the signals `stops` shut down gracefully. Returns the
/// child's exit code once the child and its descendants have exited, or `breakdown_code` if the child was
/// killed, or the work cannot be. `ballot_file` is where the child stores its ballot, if it does.
pub(crate) fn run_guardian(
    config: &Config,
    stops: StopSignals<'_>,
    breakdown_code: u8,
    ballot_file: Option<&File>,
) -> anyhow::Result<Exit> {
    let ended =
        guard_elector(config.log, &config.election, stops, Scope::Program, breakdown_code, ballot_file)?;
    if let (None, Some(path)) = (ended, &config.status_file) {
        remove_stale_status_file(path, config);
    }
    Ok(ended.unwrap_or(Exit::Command(breakdown_code)))
}

/// Like [`run_guardian`], without a configuration. Returns `None` if the child process was killed.
pub(crate) fn guard_elector(
    log: Log,
    election: &str,
    stops: StopSignals<'_>,
    scope: Scope,
    breakdown_code: u8,
    ballot_file: Option<&File>,
) -> anyhow::Result<Option<Exit>> {
    telemetry::init_without_threads(log)?;
    let ElectorExit { status: ended, was_timer_due } =
        guardian::guard(stops, scope, breakdown_code).context("cannot start the elector process")?;
    // A script would take 128 + n for the job's own code.
    let is_killed =
        ended.signal.is_some_and(|signal| signal == Signal::SIGKILL || breakdown_code == code::JOB_STOPPED);
    if !is_killed {
        return Ok(Some(Exit::Command(ended.code)));
    }
    if was_timer_due {
        // The next container would record a kill, and the lease is as good as over. If erasing fails, only the cause
        // in the history is wrong.
        let _ = ballot_file.map(|file| file.set_len(0));
        tracing::error!(
            election,
            "the elector was killed by its timer, because it had stalled until the end of the lease: everything that it \
             had started was killed, too"
        );
    } else {
        tracing::error!(
            election,
            signal = ended.signal.map(Signal::as_str),
            "the elector was killed by a signal, for example for lack of memory: everything that it had started was \
             killed, and its lease was not released"
        );
    }
    Ok(None)
}

/// Removes the status file of the killed child process, because the file would say "leader" for ever. The
/// file of another process stays.
fn remove_stale_status_file(path: &Path, config: &Config) {
    let document: Value =
        files::read(path).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default();
    // The status file of a set has an `elections` array instead of one name.
    let is_ours = document["election"] == config.election.as_str() || document["elections"].is_array();
    if !is_ours || document["identity"] != config.identity.as_str() {
        return;
    }
    if let Err(error) = fs::remove_file(path) {
        tracing::warn!(file = %path.display(), %error, "the status file cannot be removed");
    }
}
