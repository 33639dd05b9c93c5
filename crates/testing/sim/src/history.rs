//! What users would have seen of a run, and which faults it had. All times are true ones.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use quorate_fakes::deployment::Behavior;
use quorate_proto::EndReason;

use crate::faults::Fault;
use crate::time::{NEVER, Span};

/// Each list is in the order of the beginnings.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// How long the run has lasted.
    pub ended: Duration,
    /// Of all bytes on the network, and their times.
    pub traffic_hash: u64,
    /// The leases that programs have got.
    pub tenures: Vec<Tenure>,
    pub(crate) present_voters: Range<usize>,
    /// Empty without a change of voters.
    pub(crate) former_voters: Range<usize>,
    /// Each run of `change-voters`, and whether it has succeeded.
    pub(crate) voter_changes: Vec<(Span, bool)>,
    pub(crate) faults: Vec<(Span, Fault)>,
    /// By the number of the process.
    pub(crate) exits: BTreeMap<usize, Exit>,
    /// When a process that goes on has stopped using the voters.
    pub(crate) voters_dropped: Vec<Duration>,
    pub(crate) waits: Vec<Wait>,
    /// What `pause` has reported.
    pub pauses: Vec<Pause>,
    pub(crate) switchovers: Vec<Switchover>,
    /// For each process that has long dropped all that it had of Quorate, how many tasks were left.
    pub(crate) leftover_tasks: BTreeMap<usize, usize>,
    /// Of each process that campaigns.
    pub(crate) priorities: BTreeMap<usize, u16>,
    pub(crate) is_set: bool,
    pub(crate) has_agents: bool,
    /// When a member has read new names.
    pub(crate) name_changes: Vec<Duration>,
    /// Whether each waiter is a process of its own, and waits for the same lock.
    pub(crate) has_one_queue: bool,
    /// When a candidate has shown a voter in its status, and the error that it gave.
    pub(crate) voter_reports: Vec<(Duration, usize, Option<String>)>,
    pub(crate) releases: Vec<Release>,
    /// When a pod has become Ready, and its revision.
    pub(crate) ready_pods: Vec<(Duration, usize)>,
}

/// One lease, as its holder has seen it.
#[derive(Clone, Debug)]
pub struct Tenure {
    /// Of the election or the lock's slot.
    pub name: String,
    /// The fencing token.
    pub term: u64,
    /// The number of the holder's host.
    pub host: usize,
    /// Until the work has stopped.
    pub span: Span,
    /// When and why it had to stop, unless that was a handover.
    pub loss: Option<(Duration, EndReason)>,
    /// The voters that had a later term for the name at the loss.
    pub later_terms: Vec<usize>,
    pub(crate) process: usize,
    /// The latest end that `remaining` has shown.
    pub(crate) promised_until: Duration,
    /// When `may_work` was last true.
    pub(crate) last_act: Option<Duration>,
    /// Of the holder, if that is a pod.
    pub revision: Option<usize>,
    /// When the pod's work has become ready.
    pub(crate) ready_at: Option<Duration>,
}

/// A Deployment wants one revision.
#[derive(Clone, Debug)]
pub(crate) struct Release {
    pub(crate) revision: usize,
    pub(crate) behavior: Behavior,
    /// Until the next release.
    pub(crate) span: Span,
    /// When the rollout has succeeded.
    pub(crate) completed: Option<Duration>,
    /// An operator has asked for another trial.
    pub(crate) was_retried: bool,
    /// At its end.
    pub(crate) has_good_pod: bool,
    /// By the strategy, before a new one is Ready.
    pub(crate) may_delete_all_pods: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Exit {
    pub(crate) at: Duration,
    pub(crate) is_killed: bool,
    /// A task was ready and has not run, so what it had to write is lost.
    pub(crate) has_late_task: bool,
}

/// A process wants a name.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub(crate) name: String,
    pub(crate) process: usize,
    pub(crate) host: usize,
    pub(crate) span: Span,
}

/// One run of `quorate pause`.
#[derive(Clone, Debug)]
pub struct Pause {
    pub(crate) name: String,
    /// While it may be in force.
    pub(crate) possible: Span,
    /// From the command's success until its time is up, or `resume` begins.
    pub guaranteed: Option<Span>,
}

#[derive(Clone, Debug)]
pub(crate) struct Switchover {
    pub(crate) name: String,
    pub(crate) to_host: usize,
    /// While the command ran.
    pub(crate) span: Span,
    /// The term that it has ended, by its report.
    pub(crate) ended_term: Option<u64>,
}

impl History {
    /// The part of a span in which the process was alive.
    pub(crate) fn while_alive(&self, process: usize, span: &Span) -> Span {
        span.start..span.end.min(self.exits.get(&process).map_or(NEVER, |exit| exit.at))
    }

    /// Whether the last release is complete if it is good, and a good pod works if there is one.
    pub(crate) fn is_rollout_settled(&self) -> bool {
        let is_good = |tenure: &Tenure| {
            self.releases.iter().any(|one| Some(one.revision) == tenure.revision && one.behavior.works())
        };
        let is_working = self.tenures.last().is_some_and(|tenure| {
            is_good(tenure)
                && tenure.ready_at.is_some()
                && self.while_alive(tenure.process, &tenure.span).end == NEVER
        });
        self.releases.last().is_none_or(|last| {
            (is_working || !last.has_good_pod) && (last.completed.is_some() || !last.behavior.works())
        })
    }

    pub(crate) fn tenures_of(&self, name: &str) -> impl Iterator<Item = &Tenure> {
        self.tenures.iter().filter(move |tenure| tenure.name == name)
    }
}
