//! The table of causes: all that follows from the cause of a leadership's end (docs/reference/churn.md).
//!
//! The code that ends a leadership passes a [`Cause`]. The history, the metrics, `quorate status`, the status page and
//! the log read this table, and infer nothing from other facts, such as a clean release.

use quorate_work_contract::{FailureCause, describe_exit_code};

use super::cause::{Cause, CauseLabel};

/// The exit code of a command that has died of SIGKILL, as a shell shows it.
const SIGKILL_EXIT_CODE: u8 = 137;

/// When the end of a leadership counts as churn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChurnRule {
    /// Always, because something has failed.
    Fault,
    /// Always, because an operator has moved the leadership.
    Switchover,
    /// On a host always, and in a pod unless a rollout has replaced the pod.
    UnlessRollout,
    /// On a host only in a loop of stops, and in a pod unless a rollout has replaced the pod.
    Stop,
    /// The leader has recorded no end. That is a fault, unless the successor has seen a release.
    UnlessReleased,
    /// Never, because the change was planned.
    Never,
}

/// What a [`Cause`] means: its row in the table of causes.
#[derive(Clone, Copy, Debug)]
pub struct Meaning {
    /// The word in the field `ended`. A lease that is not released has the word of its `EndReason` instead, and a job
    /// that was stopped halfway is `interrupted`.
    pub word: &'static str,
    /// Of several causes of one end, the first with the highest rank counts. A failure of the work ranks below a
    /// shutdown, because the signal for a shutdown may reach the work first.
    pub rank: u8,
    /// When the end counts as churn.
    pub churn: ChurnRule,
    /// The label `cause` of the metrics. A host shows `restarts` instead of `eviction`.
    pub label: CauseLabel,
    /// Whether the end is shown as a failure of the work.
    pub is_failure: bool,
}

impl Meaning {
    /// The row of `cause`.
    #[must_use]
    #[rustfmt::skip]
    pub fn of(cause: &Cause) -> Self {
        use CauseLabel::{Eviction, Killed, Operator, Restarts, Stall, Unknown, Voters, Work};
        use ChurnRule::{Fault, Never, Stop, Switchover, UnlessReleased, UnlessRollout};
        use FailureCause::{Exit, NoHeartbeat};

        let (word, rank, churn, label, is_failure) = match cause {
            Cause::Voters { .. }         => ("lapsed",      3, Fault,          Voters,   false),
            Cause::Stall { .. }
            | Cause::Clock
            | Cause::ClientLate          => ("lapsed",      3, Fault,          Stall,    false),
            Cause::Lapsed                => ("lapsed",      3, Fault,          Unknown,  false),
            Cause::Stuck                 => ("lapsed",      3, Fault,          Work,     true),
            Cause::ContainerKilled
            | Cause::ClientSilent        => ("lapsed",      3, Fault,          Killed,   true),
            Cause::Killed                => ("lapsed",      2, Fault,          Killed,   true),
            Cause::Work { failure: NoHeartbeat { .. } | Exit { code: SIGKILL_EXIT_CODE } }
                                         => ("failed",      3, Fault,          Work,     true),
            Cause::Work { .. }           => ("failed",      1, Fault,          Work,     true),
            Cause::Unready               => ("unready",     2, Fault,          Work,     true),
            Cause::Error                 => ("failed",      2, UnlessRollout,  Work,     true),
            Cause::Shutdown              => ("shutdown",    2, Stop,           Eviction, false),
            Cause::Interrupted           => ("interrupted", 2, Stop,           Eviction, false),
            Cause::HeldTooLong           => ("interrupted", 2, Stop,           Work,     false),
            Cause::Operator              => ("resigned",    2, Stop,           Operator, false),
            Cause::StatusFile            => ("resigned",    3, Fault,          Work,     false),
            Cause::Exited                => ("resigned",    1, Stop,           Work,     false),
            Cause::Resigned              => ("resigned",    0, Stop,           Restarts, false),
            Cause::Switchover            => ("switchover",  2, Switchover,     Operator, false),
            Cause::Pause                 => ("pause",       2, Never,          Operator, false),
            Cause::Failback              => ("failback",    2, Never,          Unknown,  false),
            Cause::Balance               => ("balance",     2, Never,          Unknown,  false),
            Cause::Trial                 => ("trial",       2, Never,          Unknown,  false),
            Cause::Completed             => ("completed",   2, Never,          Unknown,  false),
            Cause::Unknown               => ("expired",     0, UnlessReleased, Unknown,  false),
        };
        Self { word, rank, churn, label, is_failure }
    }
}

/// The cause as a sentence without a capital or a full stop. `by` is the operator who has asked for the end, and
/// `rollout` says whether a rollout has replaced the leader's pod.
pub(crate) fn explain(cause: &Cause, by: Option<&str>, rollout: Option<bool>) -> String {
    let operator = by.unwrap_or("an operator");
    let fixed = match cause {
        Cause::Voters { silent, failing, denying } => return blame_voters(silent, failing, denying),
        Cause::Stall { ms } => {
            let (seconds, tenths) = (ms / 1000, ms % 1000 / 100);
            return format!("the leader's process or host stalled for at least {seconds}.{tenths} s");
        }
        Cause::Work { failure: FailureCause::Exit { code } } => {
            return format!("the command failed ({})", describe_exit_code(*code));
        }
        Cause::Work { failure } => return failure.message(),
        Cause::HeldTooLong => return FailureCause::HeldTooLong.message(),
        Cause::Operator => return format!("{operator} asked the leader to resign"),
        Cause::Switchover => return format!("{operator} asked for a switchover"),
        Cause::Pause => return format!("{operator} paused the election"),
        Cause::Shutdown | Cause::Interrupted | Cause::Resigned if rollout == Some(true) => {
            "a rollout replaced the pod"
        }
        Cause::Shutdown | Cause::Interrupted if rollout == Some(false) => {
            "the pod was evicted, deleted or restarted outside a rollout"
        }
        Cause::Shutdown => "the leader was shut down, or left the election",
        Cause::Interrupted => "the job was stopped before it had finished",
        Cause::Resigned => "the leader resigned, and gave no reason",
        Cause::Clock => {
            "the leader could not trust its clocks, as after a suspend, a clock step or a paused virtual machine"
        }
        Cause::Lapsed => "unknown: the lease was not renewed in time, and the leader did not record why",
        Cause::ClientLate => "the agent's client stalled, or did not renew in time for another reason",
        Cause::ClientSilent => "the agent's client stopped renewing: it crashed, was killed, or stalled",
        Cause::ContainerKilled => {
            "the leader's container was killed, or Quorate in it, for example for lack of memory"
        }
        Cause::Killed => "the leader's process was killed, for example by SIGKILL or for lack of memory",
        Cause::Stuck => "the work did not stop, so the leader let its lease expire",
        Cause::Unready => "the work was not ready for too long",
        Cause::Error => "the work ended with an error",
        Cause::StatusFile => "the leader could not write its status file",
        Cause::Exited => "the command exited without an error (exit code 0)",
        Cause::Failback => "a candidate with a higher priority came back, and took over",
        Cause::Balance => "the election moved to a process that led fewer than its share",
        Cause::Trial => "a new revision took over, to show that it works",
        Cause::Completed => "the job exited with 0",
        Cause::Unknown => {
            "unknown: the leader recorded no end, as after a crash or the loss of its host or network"
        }
    };
    fixed.to_owned()
}

fn blame_voters(silent: &[String], failing: &[String], denying: &[String]) -> String {
    let clause = |(names, deed): (&[String], &str)| match names {
        [] => None,
        [only] => Some(format!("voter {only} {deed}")),
        [others @ .., last] => Some(format!("voters {} and {last} {deed}", others.join(", "))),
    };
    let deeds = [
        (silent, "did not answer in time"),
        (failing, "answered with errors"),
        (denying, "did not have the lease, as after a restart or a failover"),
    ];
    let clauses: Vec<_> = deeds.into_iter().filter_map(clause).collect();
    if clauses.is_empty() { "too few voters renewed the lease".to_owned() } else { clauses.join("; ") }
}
