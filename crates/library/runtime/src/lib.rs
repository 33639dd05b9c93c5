//! One candidate in one election: connects the core with real clocks and voters.
//!
//! Promise: an [`ElectionHandle`] never reports "leader" after the end of the validity, even if the election's task
//! hangs. The task owns timers and requests; the core makes all decisions.
//!
//! A process may run many elections over the same voters, each with a task of its own.

pub mod admission;
mod ask_all;
mod candidate_info;
mod control;
mod driver;
mod events;
mod gate_metrics;
mod handle;
mod idle_polls;
mod in_flight;
mod inbox;
mod marks;
#[cfg(feature = "metrics")]
pub mod metrics;
mod metrics_sink;
mod node_resources;
mod observed;
mod pauses;
mod port;
mod predecessor;
mod randomness;
mod releases;
mod renewals;
mod resigner;
mod shared_node;
mod status;
mod tick_offset;
mod turns;
mod verify;
mod voter_change;
mod voter_health;
mod waiting;
mod wake_filter;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

pub use ask_all::ask_all;
pub use candidate_info::CandidateInfo;
pub use control::{CandidateControl, DesiredState, ElectionProgress, ForeignRecord};
pub use events::{ElectionEvent, ElectionEventKind, HolderInfo, Leader, Transition, printable, rfc3339};
pub use gate_metrics::{GateErrorKind, GateName};
pub use handle::{
    DriverHandle, ElectionHandle, EndedTerm, EventSink, LeaderChange, OtherClusters, SteeringHandle,
    WorkHandle,
};
pub use idle_polls::poll_voters;
pub use metrics_sink::{
    AttemptResult, ENDS, ElectionReason, MetricEvent, MetricsSink, OperationKind, end_word, reset_word,
};
pub use node_resources::NodeResources;
pub use observed::{ObservedLeader, Rival, VoterState};
pub use pauses::{CopyPlan, Pauses};
pub use port::{BoxFuture, NoWork, ScopedVoter, Work};
pub use randomness::SystemRandomness;
pub use releases::ReleaseListener;
pub use resigner::Resigner;
pub use shared_node::shared_node;
pub use status::{ForeignKey, InertReason, Pause, Phase, Role, Snapshot, Tenure, VoterStanding, VoterStatus};
pub use verify::{Verification, Verifier};
pub use voter_change::{VoterChangeStage, VoterChangeStatus, voter_change};
pub use waiting::{Wait, seconds};

pub use quorate_host::alarm::Alarm;
use quorate_host::{clock, random};
use quorate_proto::{Candidate, LeasePolicy, ResetPolicy, Timing};
use quorate_redis::Notification;
pub use quorate_redis::VoterErrorKind;
pub use quorate_work_contract::{
    Claim, CooldownCause, FailureCause, JobEnd, Margins, RunResult, StopDecision, WorkEnd, WorkEvent,
    WorkResults, WorkState, WorkStatus,
};

/// How many release notifications may wait for the election's task: several from each of nine voters. Further ones are
/// dropped, and the next poll finds the release.
pub const NOTIFICATION_QUEUE_CAPACITY: usize = 64;

/// The requests that a single try waits for: connect, poll, grant and confirm.
pub const REQUESTS_OF_ONE_TRY: u32 = 4;

/// The settings of an election.
#[derive(Clone, Debug)]
pub struct ElectionSettings {
    /// Who the candidate is.
    pub candidate_info: CandidateInfo,
    /// Intervals and timeouts of requests to voters.
    pub timing: Timing,
    /// What to do after a majority of voters lost its data.
    pub on_epoch_reset: ResetPolicy,
    /// How long the work may take to stop when the process ends.
    pub drain_timeout: Duration,
    /// Whether it behaves as an election or as a lock.
    pub policy: LeasePolicy,
}

#[cfg(any(test, feature = "test-support"))]
impl ElectionSettings {
    /// The default settings for this candidate, whose work stops at once.
    #[must_use]
    pub fn example(candidate_info: CandidateInfo) -> Self {
        Self {
            timing: Timing::from_ttl(candidate_info.ttl),
            candidate_info,
            on_epoch_reset: ResetPolicy::Continue,
            drain_timeout: Duration::ZERO,
            policy: LeasePolicy::Election,
        }
    }
}

/// Why an election cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum ElectionError {
    /// The kernel refuses a timer.
    #[error(
        "the kernel refuses a timer on CLOCK_BOOTTIME: raise the limit of open files, or use a newer kernel"
    )]
    Timer(#[source] io::Error),
    /// The operating system gives no random bits.
    #[error("the operating system gives no random bits for ballots")]
    Randomness(#[from] random::Error),
    /// The task that follows pauses, switchovers and balance has ended.
    #[error("the task that follows pauses and switchovers has failed, which is a bug: please report it")]
    Steering,
}

/// Where a lock of the library logs its few warnings. Its task runs under a subscriber that discards all other lines.
pub struct LockLog {
    /// The subscriber of the caller.
    pub dispatch: tracing::Dispatch,
    /// The lock does not wait, so it logs no wait.
    pub is_one_try: bool,
}

/// An election that is ready to [`run`](Self::run). Its handles work before that.
pub struct ElectionTask {
    /// Reads the state of the election.
    pub handle: ElectionHandle,
    driver_handle: DriverHandle,
    /// Verifies the leadership by a quorum round.
    pub verifier: Verifier,
    /// Starts and stops campaigning. The candidate campaigns unless told otherwise.
    pub control: CandidateControl,
    control_receiver: control::ControlReceiver,
    /// Requests a handover.
    pub resigner: Resigner,
    settings: ElectionSettings,
    member: Option<u64>,
    lock_log: Option<LockLog>,
    turns: Option<Box<turns::Turns>>,
    pauses: Box<dyn Pauses>,
    admitted: driver::Admitted,
    lookouts: driver::Lookouts,
}

/// What an election needs from its caller.
pub struct Dependencies<W> {
    /// In the order of [`CandidateInfo::voters`].
    pub voters: Arc<[ScopedVoter]>,
    /// Release notifications of the voters.
    pub notifications: mpsc::Receiver<Box<Notification>>,
    /// Runs while this candidate leads, and must stop before the lease is released.
    pub work: W,
    /// Receives events for metrics.
    pub metrics_sink: Arc<dyn MetricsSink>,
    /// Cancelled when the process is to end.
    pub shutdown: CancellationToken,
}

impl ElectionTask {
    /// An election that does not run yet: it has no leader, and [`ElectionHandle::is_alive`] is false after a ttl.
    #[must_use]
    pub fn new(settings: ElectionSettings, pauses: impl Pauses + 'static) -> Self {
        let (control, control_receiver) = CandidateControl::new();
        let resigner = Resigner::new(control.inbox());
        // Two quorum rounds: the one under way, and the requested one.
        let timeout = settings.timing.voter_timeout * 2 + Duration::from_millis(100);
        let verifier = Verifier::new(control.inbox(), timeout);
        let driver_handle =
            DriverHandle::new(settings.candidate_info.clone(), clock::now()).with_inbox(control.inbox());
        Self {
            handle: driver_handle.for_reading(),
            driver_handle,
            verifier,
            control,
            control_receiver,
            resigner,
            settings,
            member: None,
            lock_log: None,
            turns: None,
            pauses: Box::new(pauses),
            admitted: driver::Admitted::default(),
            lookouts: driver::Lookouts::default(),
        }
    }

    /// The handle for the code that runs the work.
    #[must_use]
    pub fn work_handle(&self) -> WorkHandle {
        self.driver_handle.for_work()
    }

    /// The handle for steering.
    #[must_use]
    pub fn steering_handle(&self) -> SteeringHandle {
        self.driver_handle.for_steering()
    }

    /// For a test that takes the place of the election's task.
    #[cfg(any(test, feature = "test-support"))]
    #[must_use]
    pub fn driver_handle(&self) -> DriverHandle {
        self.driver_handle.clone()
    }

    /// Sets the number by which the other members of its group recognize this candidate.
    #[must_use]
    pub fn as_member(self, member: Option<u64>) -> Self {
        Self { member, ..self }
    }

    /// Makes it the task of a lock, which has been admitted already. To be called after [`NodeResources::attach`].
    pub fn start_as_lock(&mut self, lock_log: LockLog, permit: admission::Permit) {
        self.lock_log = Some(lock_log);
        self.admitted.start_with(permit);
    }

    /// Campaigns, leads and campaigns again until the shutdown token is cancelled. Then stops the work, releases, and
    /// returns when the voters have acknowledged that or the voter timeout has passed; without a quorum, after 2 s. A
    /// standby returns at once, a lock once it has left its marks.
    ///
    /// Must be called within the tokio runtime that runs it.
    ///
    /// # Errors
    ///
    /// If the operating system gives no timer or no random bits. A failing voter is not an error.
    pub fn run<W: Work>(
        self,
        dependencies: Dependencies<W>,
    ) -> impl Future<Output = Result<(), ElectionError>> + Send {
        // One box for everything: otherwise the future would store its arguments next to what it makes of them.
        let offset = tick_offset::TickOffset::new();
        let phase = offset.phase(self.settings.timing.observe_interval);
        let running = self.begin(phase, dependencies);
        async move {
            let _offset = offset;
            driver::run(running?).await
        }
    }

    fn begin<W: Work>(
        self,
        phase: Duration,
        dependencies: Dependencies<W>,
    ) -> Result<Box<driver::Running<W>>, ElectionError> {
        let mut candidate = Candidate::new(
            quorate_proto::CandidateSettings {
                timing: Timing { phase, ..self.settings.timing },
                voters: self.settings.candidate_info.voters.list(),
                on_epoch_reset: self.settings.on_epoch_reset,
                policy: self.settings.policy,
                trust_servers: dependencies.voters.first().map(|one| one.voter.trust()).unwrap_or_default(),
                planted: quorate_proto::Mutation::default(),
            },
            Box::new(randomness::CoreRandomness(SystemRandomness::new()?)),
        );
        if self.settings.policy.expects_free_name() {
            let known: Vec<_> = dependencies.voters.iter().map(ScopedVoter::known).collect();
            candidate.expect_free(clock::now().at, &known);
        }
        let control::ControlReceiver { inbox, progress } = self.control_receiver;
        let inputs = driver::TaskInputs {
            handle: self.driver_handle,
            progress,
            member: self.member,
            lock_log: self.lock_log,
            turns: self.turns,
            pauses: self.pauses,
            admitted: self.admitted,
            lookouts: self.lookouts,
            rounds: verify::Rounds::new(self.control.inbox()),
        };
        driver::Running::new(candidate, &self.settings, inputs, inbox, dependencies)
    }
}

#[cfg(test)]
mod tests;
