//! What users would have seen of a run, and which faults it had. All times are true ones.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use quorate_fakes::deployment::Behavior;
use quorate_proto::{EndReason, TrustServers, whole_ms};
use quorate_runtime::HistoryEntry;
use quorate_supervisor::command::runner::NotElectedReason;

use crate::addresses::Side;
use crate::faults::Fault;
use crate::scenario::last_phase::Unmet;
use crate::time::{NEVER, Span, TTL};

/// Each list is in the order of the beginnings.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about the workload")]
pub struct History {
    /// How long the run has lasted.
    pub ended: Duration,
    /// Of all bytes on the network, and their times.
    pub traffic_hash: u64,
    /// The outcome of a random run's last phase. All else but the hash ends where that phase begins.
    pub(crate) last_phase: Option<Result<(), Unmet>>,
    /// The leases that programs have got.
    pub tenures: Vec<Tenure>,
    pub(crate) present_voters: Range<usize>,
    /// Empty without a change of voters.
    pub(crate) former_voters: Range<usize>,
    /// Of all programs.
    pub(crate) ttl: Duration,
    /// Of all programs.
    pub(crate) trust: TrustServers,
    /// When each server of each voter has last run a command.
    pub(crate) last_requests: BTreeMap<(usize, Side), Duration>,
    /// The memories that a process has given up, soon after it came from the voter's other server.
    pub(crate) follower_resets: Vec<FollowerReset>,
    /// The longest one without a fault.
    pub(crate) round_trip: Duration,
    /// The longest time that work takes to stop.
    pub(crate) max_stop_time: Duration,
    /// Whether programs that take a name again and again hold it only for a moment, and always release it.
    pub(crate) has_brief_holds: bool,
    pub(crate) grants: Vec<Grant>,
    pub(crate) promises: Vec<Promise>,
    /// What the HTTP routes have shown.
    pub samples: Vec<Sample>,
    /// What the metrics have shown of churn.
    pub scrapes: Vec<Scrape>,
    /// The history of leaderships that the voters have at the end.
    pub stored_entries: Vec<HistoryEntry>,
    /// The text of the last scrape, by the number of the host.
    pub last_metrics: BTreeMap<usize, String>,
    /// The restarts that have found a stored ballot.
    pub crash_restarts: Vec<CrashRestart>,
    /// When a rollout has deleted a pod, by the number of their process.
    pub(crate) replaced: BTreeMap<usize, Duration>,
    /// When a container has started, and its revision.
    pub(crate) pod_starts: Vec<(Duration, usize)>,
    pub(crate) job_starts: Vec<JobStart>,
    pub(crate) commands: Vec<Command>,
    /// When the operator began a switchover to a pod, to give its revision another trial.
    pub(crate) pod_switchovers: Vec<Duration>,
    pub(crate) faults: Vec<(Span, Fault)>,
    /// By the number of the process.
    pub(crate) exits: BTreeMap<usize, Exit>,
    /// When a process that goes on has stopped using the voters, by its number.
    pub(crate) voters_dropped: BTreeMap<usize, Duration>,
    pub(crate) waits: Vec<Wait>,
    /// What `pause` has reported.
    pub pauses: Vec<Pause>,
    /// For each process that has long dropped all that it had of Quorate, how many tasks were left.
    pub(crate) leaked_tasks: BTreeMap<usize, usize>,
    /// Of each process that campaigns.
    pub(crate) priorities: BTreeMap<usize, u16>,
    pub(crate) is_set: bool,
    pub(crate) has_agents: bool,
    /// When a member has read new names.
    pub(crate) name_changes: Vec<Duration>,
    /// Whether each waiter is a process of its own, and waits for the same lock.
    pub(crate) has_one_queue: bool,
    /// When a host has shown a voter in its status, and the error that it gave.
    pub(crate) voter_reports: Vec<(Duration, usize, usize, Option<String>)>,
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
    pub promised_until: Duration,
    /// The latest end that `/verify` or a yes of `quorate run` has promised.
    pub(crate) verified_until: Duration,
    /// `verified_until` as the candidate counts it, with any margin. The release waits until then.
    pub(crate) kept_until: Duration,
    /// When the work has begun to stop.
    pub(crate) stopping_at: Duration,
    /// When `may_work` was last true.
    pub last_act: Option<Duration>,
    /// Of the holder, if that is a pod.
    pub revision: Option<usize>,
    /// When the program's work has become ready.
    pub(crate) ready_at: Option<Duration>,
    /// The work has crashed.
    pub(crate) has_failed: bool,
    /// The process had been asked to end when the work began to stop.
    pub(crate) is_shutdown: bool,
}

/// The churn that a process has exported for one election.
#[derive(Clone, Debug)]
pub struct Scrape {
    pub(crate) at: Duration,
    pub(crate) name: String,
    pub(crate) process: usize,
    pub(crate) host: usize,
    /// The times of the counted changes, by the leaders' clocks.
    pub changes: Vec<Duration>,
}

/// The ballot of a process at one voter.
#[derive(Clone, Debug)]
pub(crate) struct Grant {
    pub(crate) name: String,
    pub(crate) voter: usize,
    pub(crate) side: Side,
    pub(crate) process: usize,
    pub(crate) host: usize,
    pub(crate) span: Span,
    /// When the voter has stored it, the first time included.
    pub(crate) renewals: Vec<Duration>,
    /// Its own process has ended it.
    pub(crate) is_released: bool,
}

/// A process that has changed servers has begun a new memory on its new server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FollowerReset {
    pub(crate) at: Duration,
    pub(crate) voter: usize,
    pub(crate) side: Side,
}

/// A holder was told that nobody else can lead in this span.
#[derive(Clone, Debug)]
pub(crate) struct Promise {
    /// An index of the tenures.
    pub(crate) tenure: usize,
    pub(crate) span: Span,
    pub(crate) notice: Notice,
}

/// What the work was told with a promise.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Notice {
    /// Only the remaining time.
    None,
    MayWork,
    /// It has to stop, because no renewal has come in time.
    Lapsed,
}

/// What the routes of a process have responded at one instant.
#[derive(Clone, Debug)]
pub struct Sample {
    /// When they were asked.
    pub at: Duration,
    pub(crate) process: usize,
    /// The number of the host.
    pub host: usize,
    /// The leader's term, by `/leaderz`.
    pub term: Option<u64>,
    /// What is left of this candidate's lease, by `/leaderz`.
    pub validity: Duration,
    /// `/leaderz` has responded with 200.
    pub is_leaderz_ok: bool,
    /// The same for `/readyz` with `readiness: leader`, and for `/readyz?role=leader`.
    pub is_ready: [bool; 2],
    /// `quorate_is_leader` is 1.
    pub is_leader_metric: bool,
    /// `quorate_voters_held`.
    pub(crate) voters_held: usize,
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

/// A restarted container has found the stored ballot of an earlier process.
#[derive(Clone, Copy, Debug)]
pub struct CrashRestart {
    pub(crate) at: Duration,
    pub(crate) process: usize,
    pub(crate) host: usize,
    pub(crate) dead_process: usize,
}

/// One process of `exec --once`.
#[derive(Clone, Debug)]
pub(crate) struct JobStart {
    /// Of the scheduled run.
    pub(crate) number: u32,
    pub(crate) process: usize,
    pub(crate) host: usize,
    /// Until it starts the job or gives up.
    pub(crate) span: Span,
    /// The span by the wall clock of its host, since 1970.
    pub(crate) wall_span: Span,
    pub(crate) obstacle: Option<NotElectedReason>,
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
    /// The operator's host.
    pub(crate) host: usize,
    /// While it may be in force.
    pub(crate) possible: Span,
    /// From the command's success until its time is up, or `resume` begins.
    pub guaranteed: Option<Span>,
}

/// One run of an operator's command.
#[derive(Clone, Debug)]
pub(crate) struct Command {
    pub(crate) kind: CommandKind,
    pub(crate) host: usize,
    pub(crate) span: Span,
    /// Success, or its message. `None` while it runs.
    pub(crate) outcome: Option<Result<(), String>>,
    /// The term that a switchover has ended, by its report.
    pub(crate) ended_term: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum CommandKind {
    Pause,
    Resume,
    Switchover { to_host: usize },
    ChangeVoters,
}

impl Tenure {
    /// The worker acts `until` the end of a promise, for which the lease is kept until `kept_until`.
    pub(crate) fn record_promised_act(&mut self, until: Duration, kept_until: Duration) {
        self.verified_until = self.verified_until.max(until);
        self.kept_until = self.kept_until.max(kept_until);
        self.span.end = self.span.end.max(until);
    }
}

impl Grant {
    /// The last renewal up to this instant; zero before the grant.
    pub(crate) fn renewed_by(&self, at: Duration) -> Duration {
        self.renewals.iter().copied().rfind(|&renewal| renewal <= at).unwrap_or_default()
    }
}

impl History {
    /// What a duration at the default TTL is at the TTL of this run.
    pub(crate) fn scaled(&self, duration: Duration) -> Duration {
        Duration::from_millis(whole_ms(duration) * whole_ms(self.ttl) / whole_ms(TTL))
    }

    pub(crate) fn is_single_election(&self) -> bool {
        !self.priorities.is_empty() && !self.is_set && !self.has_agents
    }

    /// The processes that have wanted a name throughout a window.
    pub(crate) fn waiters(&self, name: &str, window: &Span) -> impl Iterator<Item = &Wait> {
        self.waits.iter().filter(move |wait| {
            wait.span.start <= window.start
                && window.end <= self.while_alive(wait.process, &wait.span).end
                && wait.name == name
        })
    }

    /// The waits that have not ended so far.
    pub(crate) fn open_waits(&self) -> impl Iterator<Item = &Wait> {
        self.waits.iter().filter(|wait| wait.span.end == NEVER && !self.exits.contains_key(&wait.process))
    }

    /// The leases whose work has not stopped so far.
    pub(crate) fn at_work(&self) -> impl Iterator<Item = &Tenure> {
        self.tenures.iter().filter(|one| one.span.end == NEVER && !self.exits.contains_key(&one.process))
    }

    /// For how long programs that take a name again and again hold it.
    pub(crate) fn hold_ms(&self) -> Range<u64> {
        if self.has_brief_holds { 1..4 } else { 10..15_000 }
    }

    pub(crate) fn grants_at(&self, name: &str, voter: usize) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(move |grant| grant.voter == voter && grant.name == name)
    }

    /// Each switchover, with the host that it has chosen.
    pub(crate) fn switchovers(&self) -> impl Iterator<Item = (&Command, usize)> {
        self.commands.iter().filter_map(|command| match command.kind {
            CommandKind::Switchover { to_host } => Some((command, to_host)),
            _ => None,
        })
    }

    /// The part of a span in which the process was alive.
    pub(crate) fn while_alive(&self, process: usize, span: &Span) -> Span {
        span.start..span.end.min(self.exits.get(&process).map_or(NEVER, |exit| exit.at))
    }

    /// Whether the last release is complete if it is good, and a good pod works if there is one.
    pub(crate) fn is_rollout_settled(&self) -> bool {
        let is_good = |tenure: &Tenure| {
            self.releases.iter().any(|one| Some(one.revision) == tenure.revision && one.behavior.works())
        };
        let is_working = self.tenures.iter().any(|tenure| {
            is_good(tenure)
                && tenure.ready_at.is_some()
                && self.while_alive(tenure.process, &tenure.span).end == NEVER
        });
        self.releases.last().is_none_or(|last| {
            (is_working || !last.has_good_pod) && (last.completed.is_some() || !last.behavior.works())
        })
    }

    pub(crate) fn tenures_of(&self, name: &str) -> impl DoubleEndedIterator<Item = &Tenure> {
        self.tenures.iter().filter(move |tenure| tenure.name == name)
    }
}
