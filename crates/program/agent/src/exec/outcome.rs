//! Derives the exit code of `exec` from the way in which the supervision of its command ended.

use quorate_supervisor::crash_loop::CrashLoop;
use quorate_supervisor::gate::runner::{ExecOutcome, NotElectedReason};

use crate::Exit;

/// What the exit code depends on, besides the outcome.
pub(super) struct ExitPolicy {
    /// The exit code after a requested shutdown, if the command has provided none.
    pub(super) on_shutdown: Exit,
    pub(super) conflict_code: Option<u8>,
    pub(super) crash_loop: Option<CrashLoop>,
}

impl ExitPolicy {
    /// Creates a policy without `--conflict-exit-code` and without a count of crashes.
    pub(super) fn on_shutdown(on_shutdown: Exit) -> Self {
        Self { on_shutdown, conflict_code: None, crash_loop: None }
    }

    /// Maps the outcome to an exit code, and updates the crash count for the pod's next process.
    pub(super) fn exit(&self, outcome: ExecOutcome) -> Exit {
        if let Some(crash_loop) = &self.crash_loop {
            crash_loop.save(matches!(outcome, ExecOutcome::Failed(_)));
        }
        match outcome {
            ExecOutcome::ShutDown => self.on_shutdown,
            ExecOutcome::Command(ended) => Exit::Command(ended.code),
            ExecOutcome::Failed(code) => Exit::Command(code),
            ExecOutcome::NotElected(NotElectedReason::Holder) => {
                self.conflict_code.map_or(Exit::NotElected, Exit::Command)
            }
            ExecOutcome::NotElected(NotElectedReason::Itself) => Exit::Configuration,
            ExecOutcome::NotElected(NotElectedReason::NoQuorum | NotElectedReason::Reserved) => {
                Exit::NoQuorum
            }
            ExecOutcome::NotElected(NotElectedReason::Other) | ExecOutcome::Lost => Exit::NotElected,
        }
    }
}
