//! Says in one sentence why a leadership ended, for `quorate history`, `quorate status` and the status page.

use quorate_work_contract::{FailureCause, describe_exit_code};

use super::{Cause, Ending, HistoryEntry};

impl HistoryEntry {
    /// Why the leadership ended, as a sentence without a capital or a full stop. `None` if it has not ended.
    #[must_use]
    pub fn explanation(&self) -> Option<String> {
        let ending = self.ended.as_ref()?;
        let fixed = match self.cause()? {
            Cause::Voters { silent, failing, denying } => {
                return Some(blame_voters(&silent, &failing, &denying));
            }
            Cause::Stall { ms } => {
                let (seconds, tenths) = (ms / 1000, ms % 1000 / 100);
                return Some(format!(
                    "the leader's process or host stalled for at least {seconds}.{tenths} s"
                ));
            }
            Cause::Work { failure: FailureCause::Exit { code } } => {
                return Some(format!("the command failed ({})", describe_exit_code(code)));
            }
            Cause::Work { failure } => return Some(failure.message()),
            Cause::Operator => return Some(describe_request(ending, self.by.as_deref())),
            Cause::Stuck => "the work did not stop, so the leader let its lease expire",
            Cause::Exited => "the command exited without an error (exit code 0)",
            Cause::StatusFile => "the leader could not write its status file",
            Cause::ContainerKilled => {
                "the leader's container was killed, or Quorate in it, for example for lack of memory"
            }
            Cause::ClientSilent => "the agent's client stopped renewing: it was killed, or it stalled",
            Cause::ClientLate => "the agent's client stalled, or did not renew in time for another reason",
            Cause::Rollout => "a rollout replaced the pod",
            Cause::Eviction if *ending == Ending::Resigned => {
                "the pod resigned, or was evicted, deleted or restarted outside a rollout"
            }
            Cause::Eviction => "the pod was evicted, deleted or restarted outside a rollout",
            Cause::Clock | Cause::Unready | Cause::Stopped | Cause::Planned | Cause::Unknown => {
                ending.explanation().unwrap_or("unknown to this version of Quorate")
            }
        };
        Some(fixed.to_owned())
    }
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

fn describe_request(ending: &Ending, by: Option<&str>) -> String {
    let request = match ending {
        Ending::Pause => "paused the election",
        Ending::Switchover => "asked for a switchover",
        _ => "asked the leader to resign",
    };
    format!("{} {request}", by.unwrap_or("an operator"))
}
