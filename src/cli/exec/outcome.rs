//! The exit code of `exec`, from the outcome of its runner.

use quorate_supervisor::crash_loop::CrashLoop;
use quorate_supervisor::gate::runner::{ExecOutcome, Obstacle};

use super::WhenExited;
use crate::cli::Exit;

/// What the exit code depends on, besides the outcome.
pub(super) struct ExitPolicy {
    pub(super) on_exit: WhenExited,
    pub(super) conflict_code: Option<u8>,
    pub(super) crash_loop: Option<CrashLoop>,
}

impl ExitPolicy {
    /// Also notes the outcome for the next process of the pod.
    pub(super) fn exit(&self, outcome: ExecOutcome) -> Exit {
        if let Some(crash_loop) = &self.crash_loop {
            crash_loop.save(matches!(outcome, ExecOutcome::Failed(_)));
        }
        match outcome {
            // A job succeeds only if its command does. A service succeeds if it was asked to stop.
            ExecOutcome::ShutDown if self.on_exit == WhenExited::Exit => Exit::NotElected,
            ExecOutcome::ShutDown => Exit::Success,
            ExecOutcome::Command(ended) => Exit::Command(ended.code),
            ExecOutcome::Failed(code) => Exit::Command(code),
            ExecOutcome::NotElected(Obstacle::Holder) => {
                self.conflict_code.map_or(Exit::NotElected, Exit::Command)
            }
            ExecOutcome::NotElected(Obstacle::Itself) => Exit::Configuration,
            ExecOutcome::NotElected(Obstacle::NoQuorum) => Exit::NoQuorum,
            ExecOutcome::NotElected(Obstacle::Other) | ExecOutcome::Lost => Exit::NotElected,
        }
    }
}
