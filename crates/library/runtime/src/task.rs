//! Puts an election together: creates its handles, and starts its driver.

pub(crate) mod node_resources;
mod tick_offset;

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Candidate, Timing};

use crate::control::resigner::Resigner;
use crate::control::verify::{Verifier, VerifyRounds};
use crate::control::{CandidateControl, ControlReceiver};
use crate::driver::settings::{Dependencies, ElectionError, ElectionSettings, LockLog};
use crate::state::ballot_store::BallotStore;
use crate::state::handle::{DriverHandle, ElectionHandle, SteeringHandle, WorkHandle};
use crate::voters::pauses::Pauses;
use crate::voters::randomness::{CoreRandomness, SystemRandomness};
use crate::voters::scoped_voter::ScopedVoter;
use crate::work::Work;
use crate::{admission, driver};

/// An election that is ready to [`run`](Self::run). The handles can be used before the election runs.
pub struct ElectionTask {
    /// Reads the state of the election.
    pub handle: ElectionHandle,
    driver_handle: DriverHandle,
    /// Verifies the leadership by a quorum round.
    pub verifier: Verifier,
    /// Starts and stops campaigning. The candidate campaigns unless told otherwise.
    pub control: CandidateControl,
    control_receiver: ControlReceiver,
    /// Requests a handover.
    pub resigner: Resigner,
    settings: ElectionSettings,
    member: Option<u64>,
    lock_log: Option<LockLog>,
    queueing: driver::LockQueueing,
    pauses: Box<dyn Pauses>,
    admission_state: driver::AdmissionState,
    shared_pollers: driver::SharedPollers,
}

impl ElectionTask {
    /// Creates an election without starting it. Until it runs, no leader is reported, and
    /// [`ElectionHandle::is_alive`] becomes false after one TTL.
    #[must_use]
    pub fn new(settings: ElectionSettings, pauses: impl Pauses + 'static) -> Self {
        let (control, control_receiver) = CandidateControl::new();
        let resigner = Resigner::new(control.inbox());
        // A verification may wait for two quorum rounds: the round in flight, and then its own round.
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
            queueing: driver::LockQueueing::default(),
            pauses: Box::new(pauses),
            admission_state: driver::AdmissionState::default(),
            shared_pollers: driver::SharedPollers::default(),
        }
    }

    /// The handle for the code that runs the work.
    #[must_use]
    pub fn work_handle(&self) -> WorkHandle {
        self.driver_handle.for_work()
    }

    /// The handle for the steering crate, which manages pauses, switchovers and history.
    #[must_use]
    pub fn steering_handle(&self) -> SteeringHandle {
        self.driver_handle.for_steering()
    }

    /// The driver's write handle, for tests that take the place of the election's task.
    #[cfg(any(test, feature = "test-support"))]
    #[must_use]
    pub fn driver_handle(&self) -> DriverHandle {
        self.driver_handle.clone()
    }

    /// Makes the candidate keep its ballots in `store`, so that a later process can release its lease
    /// after a crash. Call this before the election runs, and before any client is served.
    pub fn store_ballots_in(&self, store: Box<dyn BallotStore>) {
        self.driver_handle.ballot_keeper().open(store);
    }

    /// Sets the id by which the other members of a set of elections recognize this candidate.
    #[must_use]
    pub fn as_member(self, member: Option<u64>) -> Self {
        Self { member, ..self }
    }

    /// Configures the task as a lock that already has an admission permit. Call
    /// [`NodeResources::attach`](crate::NodeResources::attach) first.
    pub fn start_as_lock(&mut self, lock_log: LockLog, permit: admission::Permit) {
        self.lock_log = Some(lock_log);
        self.admission_state.start_with(permit);
    }

    /// Campaigns, leads and campaigns again until the shutdown token is cancelled. A leader then stops the
    /// work, releases the lease, and returns when the voters have acknowledged the release or timed out. If
    /// no quorum acknowledges, the leader retries for up to 2 s. A standby returns at once, and a waiting
    /// lock returns after storing at the voters how long it has waited.
    ///
    /// Call this method inside the tokio runtime that will poll the future.
    ///
    /// # Errors
    ///
    /// If the operating system gives no timer or no random bits. A failing voter is not an error.
    pub fn run<W: Work>(
        self,
        dependencies: Dependencies<W>,
    ) -> impl Future<Output = Result<(), ElectionError>> + Send {
        // Build the boxed state outside the `async` block. Otherwise the future would store both the
        // arguments and the state built from them.
        let offset = tick_offset::TickOffset::new();
        let phase = offset.phase(self.settings.timing.observe_interval);
        let event_loop = self.begin(phase, dependencies);
        async move {
            let _offset = offset;
            driver::run(event_loop?).await
        }
    }

    fn begin<W: Work>(
        mut self,
        phase: Duration,
        dependencies: Dependencies<W>,
    ) -> Result<Box<driver::EventLoop<W>>, ElectionError> {
        let mut candidate = Candidate::new(
            quorate_proto::CandidateSettings {
                timing: Timing { phase, ..self.settings.timing },
                voters: self.settings.candidate_info.voters.list(),
                on_epoch_reset: self.settings.on_epoch_reset,
                policy: self.settings.policy,
                reads_pauses: self.pauses.are_read(),
                trust_servers: dependencies.voters.first().map_or_default(|one| one.voter.trust()),
                planted: quorate_proto::Mutation::default(),
            },
            Box::new(CoreRandomness(SystemRandomness::new()?)),
        );

        if self.settings.policy.acquires_optimistically() {
            let known: Vec<_> = dependencies.voters.iter().map(ScopedVoter::known).collect();
            let now = clock::now();
            candidate.assume_lease_is_free(now, &known);
            self.queueing.prepare(&self.settings.candidate_info.election, now.at, &mut candidate);
        }

        let ControlReceiver { inbox, progress } = self.control_receiver;
        let inputs = driver::TaskInputs {
            handle: self.driver_handle,
            progress,
            member: self.member,
            lock_log: self.lock_log,
            queueing: self.queueing,
            pauses: self.pauses,
            admission_state: self.admission_state,
            shared_pollers: self.shared_pollers,
            verify_rounds: VerifyRounds::new(self.control.inbox()),
        };
        driver::EventLoop::new(candidate, &self.settings, inputs, inbox, dependencies)
    }
}
