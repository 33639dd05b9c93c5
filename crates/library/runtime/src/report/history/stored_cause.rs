//! Decodes the cause of a stored entry. This is the only place that guesses a cause.
//!
//! An entry has no cause that this version knows if an earlier or a later version has stored it. Its cause then follows
//! from its word and its other fields.

use quorate_work_contract::FailureCause;

use super::{CONTAINER_KILLED, Cause, HistoryEntry};

/// The cause of `entry`, which has ended with `word`.
pub(super) fn decode(entry: &HistoryEntry, word: &str) -> Cause {
    let failure = entry.failure_message.as_deref().and_then(failure_from_message);
    match (&entry.recorded_cause, word) {
        (Some(Cause::Work { failure: FailureCause::HeldTooLong }), "interrupted") => Cause::HeldTooLong,
        // Quorate 0.10.0 has stored the work's failure also if a shutdown has followed.
        (None | Some(Cause::Work { .. }), "shutdown") => Cause::Shutdown,
        (Some(cause), _) => cause.clone(),
        (None, "lapsed") if entry.cut_off.as_deref() == Some(CONTAINER_KILLED) => Cause::ContainerKilled,
        (None, "lapsed") => Cause::Lapsed,
        (None, "lost") => Cause::UNNAMED_VOTERS,
        (None, "clock_diverged" | "clock_stood") => Cause::Clock,
        (None, "failed") => {
            let exit = entry.exit_code.filter(|&code| code != 0).map(|code| FailureCause::Exit { code });
            failure.or(exit).unwrap_or(FailureCause::Other).into()
        }
        (None, "unready") => Cause::Unready,
        (None, "interrupted") => Cause::Interrupted,
        (None, "resigned") if entry.exit_code == Some(0) => Cause::Exited,
        (None, "resigned") => Cause::Resigned,
        (None, "switchover") => Cause::Switchover,
        (None, "pause") => Cause::Pause,
        (None, "failback") => Cause::Failback,
        (None, "balance") => Cause::Balance,
        (None, "trial") => Cause::Trial,
        (None, "completed") => Cause::Completed,
        (None, _) => Cause::Unknown,
    }
}

fn failure_from_message(message: &str) -> Option<FailureCause> {
    match message {
        "the postStart hook failed" => Some(FailureCause::PostStartHook),
        "the startup probe failed" => Some(FailureCause::StartupProbe),
        "the liveness probe failed" => Some(FailureCause::LivenessProbe),
        "the health check failed" => Some(FailureCause::HealthCheck { detail: None }),
        _ => None,
    }
}
