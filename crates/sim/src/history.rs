//! What users would have seen of a run, and which faults it had. All times are true ones.

use std::collections::BTreeMap;
use std::time::Duration;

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
    pub(crate) voters: usize,
    pub(crate) faults: Vec<(Span, Fault)>,
    /// By the number of the process.
    pub(crate) exits: BTreeMap<usize, Exit>,
    pub(crate) waits: Vec<Wait>,
    pub(crate) pauses: Vec<Pause>,
    pub(crate) switchovers: Vec<Switchover>,
    /// For each process that has long dropped all that it had of Quorate, how many tasks were left.
    pub(crate) leftover_tasks: BTreeMap<usize, usize>,
    /// The priority of each process that takes part in the set.
    pub(crate) set_members: BTreeMap<usize, u16>,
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
    pub(crate) process: usize,
    /// The latest end that `remaining` has shown.
    pub(crate) promised_until: Duration,
    /// When `may_work` was last true.
    pub(crate) last_act: Option<Duration>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Exit {
    pub(crate) at: Duration,
    pub(crate) is_killed: bool,
}

/// A process wants a name.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub(crate) name: String,
    pub(crate) process: usize,
    pub(crate) span: Span,
}

#[derive(Clone, Debug)]
pub(crate) struct Pause {
    pub(crate) name: String,
    /// While it may be in force.
    pub(crate) possible: Span,
    /// From the command's success until its time is up, or `resume` begins.
    pub(crate) guaranteed: Option<Span>,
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

    pub(crate) fn tenures_of(&self, name: &str) -> impl Iterator<Item = &Tenure> {
        self.tenures.iter().filter(move |tenure| tenure.name == name)
    }
}
