//! Runs *helpers*: the short commands of health checks, probes and hooks.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, killpg};
use rustix::fs::{MemfdFlags, memfd_create};
use tokio::sync::oneshot::error::TryRecvError;

use super::children::{Child, ChildStarter};
use super::runner::{Environment, set_environment};
use crate::guardian::{CANNOT_RUN_PREFIX, CommandSpec, code, work_command};

/// How much of a command's last line is logged, in bytes.
const MAX_LINE_BYTES: u64 = 300;

/// Runs the commands of health checks, probes and hooks. Usable only on the thread that created `starter`.
pub(super) struct HelperRunner {
    pub(super) starter: ChildStarter,
    /// The settings of the main command. Checks, probes and hooks run with its nice value.
    pub(super) task: CommandSpec,
    pub(super) environment: Environment,
}

/// Why the command of a check, probe or hook has not exited with 0.
#[derive(Debug, thiserror::Error)]
pub(super) enum HelperError {
    /// The program ran, and exited with an error.
    #[error("{why}")]
    Failed { code: u8, why: String },
    /// The program could not be started.
    #[error("{0}")]
    NotRun(String),
}

impl HelperRunner {
    /// Runs a program with its arguments. Dropping the future kills it.
    pub(super) async fn run(&self, argv: &[impl AsRef<str>]) -> Result<(), HelperError> {
        let argv = argv.iter().map(|word| OsString::from(word.as_ref())).collect();
        // `work_command` restores the normal priority for the program, and makes it die with this process.
        let mut command = work_command(&CommandSpec { command: argv, ..self.task.clone() });
        set_environment(&mut command, &self.environment);
        command.stdin(Stdio::null());
        let not_run = |error: io::Error| HelperError::NotRun(format!("it cannot be started: {error}"));
        let output = capture_output(&mut command).map_err(not_run)?;
        let mut running = KillOnDrop(self.starter.start(command).map_err(not_run)?);
        let ended =
            (&mut running.0.ended).await.map_err(|_| HelperError::NotRun("it was lost".to_owned()))?;
        match (ended.code, last_line(&output)) {
            (0, _) => Ok(()),
            (code::NOT_EXECUTABLE | code::NOT_FOUND, Some(line)) if line.contains(CANNOT_RUN_PREFIX) => {
                Err(HelperError::NotRun(line))
            }
            (code, None) => Err(HelperError::Failed { code, why: format!("it exits with {code}") }),
            (code, Some(line)) => {
                Err(HelperError::Failed { code, why: format!("it exits with {code}: {line}") })
            }
        }
    }
}

/// A guard that kills the command of a check, probe or hook on drop if it still runs, as after a timeout.
struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if self.0.ended.try_recv() == Err(TryRecvError::Empty) {
            // The child has not been reaped, so its PID cannot have been reused.
            let _ = killpg(self.0.pid, Signal::SIGKILL);
        }
    }
}

/// Redirects the command's output to an in-memory file. An unread pipe would block the command once it is
/// full.
fn capture_output(command: &mut Command) -> io::Result<File> {
    let output = File::from(memfd_create("health", MemfdFlags::CLOEXEC)?);
    command.stdout(output.try_clone()?).stderr(output.try_clone()?);
    Ok(output)
}

/// The last line that is not blank, cut to [`MAX_LINE_BYTES`].
fn last_line(output: &File) -> Option<String> {
    let length = output.metadata().ok()?.len();
    let mut end = vec![0; usize::try_from(length.min(MAX_LINE_BYTES)).ok()?];
    output.read_exact_at(&mut end, length.saturating_sub(MAX_LINE_BYTES)).ok()?;
    let text = String::from_utf8_lossy(&end);
    let line = text.lines().rev().map(str::trim).find(|line| !line.is_empty())?;
    Some(line.chars().filter(|c| !c.is_control()).collect())
}
