//! Runs pods, their kubelets and the voters, in steps of half a second.

use std::fmt;
use std::time::Duration;

use quorate_fakes::deployment::{Behavior, ReplicaSet, Strategy, reconcile};
use quorate_proto::Moment;
use quorate_proto::balance::BalanceAction;
use quorate_runtime::{CandidateInfo, FailureCause, HolderInfo, WorkResults, WorkState};

use super::Rng;
use super::pod::{Pod, Process, work_state};
use super::voters::{Lease, Voters};
use crate::operator_requests::{Switchover, SwitchoverCause};
use crate::placement::rule::{Contenders, Placement, PlacementInputs, decide_placement};
use crate::readiness::{self, Role, Startup};
use crate::revision::ledger::Ledger;
use crate::revision::reports::TrialReports;
use crate::revision::{RevisionStanding, RevisionStatus};
use crate::rollout::{
    OtherElection, PlannedSwitchover, Revision, Rollout, RolloutInputs, TrialTimeout, WorkPolicy,
};
use crate::roster::CandidateStatus;
use crate::roster::work::{OwnWork, WorkNote};

const TICK: Duration = Duration::from_millis(500);
pub(super) const TTL: Duration = Duration::from_secs(10);
const ELECTION: &str = "billing";

/// How the candidates are set up.
pub(super) struct Options {
    pub(super) trials: u32,
    pub(super) trial_timeout: TrialTimeout,
    /// A status that is too long drops the start time.
    pub(super) publishes_start: bool,
}

pub(super) struct ClusterModel {
    seed: u64,
    rng: Rng,
    now: Moment,
    replicas: usize,
    strategy: Strategy,
    sets: Vec<ReplicaSet>,
    desired: usize,
    pods: Vec<Pod>,
    voters: Voters,
    log: Vec<String>,
    pub(super) behaviors: Vec<Behavior>,
    pub(super) options: Options,
    /// So many requests for a trial do not reach the voters.
    pub(super) lost_requests: u32,
    /// Steps in which a pod has called its revision failed.
    pub(super) failed_steps: u32,
    pub(super) handovers: u32,
    /// Trials that stopped ready work.
    pub(super) interruptions: u32,
    pub(super) was_broken_pod_ready: bool,
    pub(super) has_deleted_leader: bool,
    /// A container was killed or a pod deleted from outside.
    pub(super) has_disturbed_pods: bool,
}

impl ClusterModel {
    pub(super) fn new(replicas: usize, strategy: Strategy, seed: u64) -> Self {
        Self {
            seed,
            rng: Rng(!seed),
            now: Moment::default().plus(TTL),
            replicas,
            strategy,
            sets: Vec::new(),
            desired: 0,
            pods: Vec::new(),
            voters: Voters::default(),
            log: Vec::new(),
            behaviors: Vec::new(),
            options: Options {
                trials: 1,
                trial_timeout: TrialTimeout::Guessed(Duration::from_mins(1)),
                publishes_start: true,
            },
            lost_requests: 0,
            failed_steps: 0,
            handovers: 0,
            interruptions: 0,
            was_broken_pod_ready: false,
            has_deleted_leader: false,
            has_disturbed_pods: false,
        }
    }

    pub(super) fn roll_out(&mut self, behavior: Behavior) {
        self.behaviors.push(behavior);
        self.sets.push(ReplicaSet::default());
        self.roll_back(self.sets.len() - 1);
    }

    pub(super) fn roll_back(&mut self, revision: usize) {
        self.desired = revision;
        self.record(&format!("revision {revision} is wanted: {:?}", self.behaviors[revision]));
    }

    /// Its note and its lease have to expire.
    pub(super) fn kill_container(&mut self, number: usize) {
        self.has_disturbed_pods = true;
        let index = number % self.pods.len();
        self.record(&format!("{} is killed", self.pods[index].name));
        let Some(process) = self.pods[index].stop(self.now) else { return };
        if let Some(lease) = self.voters.lease.as_mut().filter(|lease| lease.id == process.status.id) {
            lease.expires = Some(self.now.plus(TTL));
        }
    }

    pub(super) fn delete_pod(&mut self, number: usize) {
        self.has_disturbed_pods = true;
        self.remove_pod(number % self.pods.len());
        self.scale();
    }

    pub(super) fn delete_leader(&mut self) {
        let leader = self.voters.lease.as_ref().map(|lease| &lease.identity);
        if let Some(index) = self.pods.iter().position(|pod| Some(&pod.name) == leader) {
            self.delete_pod(index);
        }
    }

    pub(super) fn kill_leader(&mut self) {
        let leader = self.voters.lease.as_ref().map(|lease| &lease.identity);
        if let Some(index) = self.pods.iter().position(|pod| Some(&pod.name) == leader) {
            self.kill_container(index);
        }
    }

    /// An operator's switchover to a pod of the wanted revision.
    pub(super) fn retry(&mut self) {
        self.record("an operator asks for a trial");
        let target = self.desired_revision_candidate().zip(self.voters.lease.as_ref());
        self.voters.request = target.map(|(to, lease)| Switchover {
            to: to.id.clone(),
            identity: to.identity.clone(),
            term: lease.term,
            by: String::new(),
            cause: None,
        });
        self.voters.last_notified = self.now;
    }

    fn desired_revision_candidate(&self) -> Option<&CandidateStatus> {
        let mut pods = self.pods.iter().filter(|pod| pod.revision == self.desired);
        pods.find_map(|pod| Some(&pod.process.as_ref()?.status))
    }

    /// Why the wanted revision has failed, by one of its pods.
    pub(super) fn cause(&self) -> Option<FailureCause> {
        self.desired_revision_candidate()?.revision_status()?.cause
    }

    pub(super) fn has_reports(&self) -> bool {
        self.pods.iter().any(|pod| !pod.reports.is_empty())
    }

    /// What `status` shows of revisions without a candidate.
    pub(super) fn absent_revisions(&self) -> Vec<RevisionStatus> {
        let present: Vec<_> =
            self.voters.notes.values().filter_map(|(one, _)| one.revision_status()).collect();
        RevisionStatus::absent(present.iter())
    }

    pub(super) fn flush_voters(&mut self) {
        self.record("the voters lose their data");
        self.voters =
            Voters { last_term: self.voters.last_term, free_since: self.now.plus(TTL), ..Voters::default() };
    }

    pub(super) fn is_rolled_out(&self) -> bool {
        let ready = self.pods.iter().filter(|pod| pod.is_ready).count();
        let needed = if self.strategy == Strategy::LeaderOnly { 1 } else { self.replicas };
        self.pods.iter().all(|pod| pod.revision == self.desired) && ready == needed
    }

    pub(super) fn desired_revision_works(&self) -> bool {
        self.behaviors[self.desired].works()
    }

    pub(super) fn has_good_pod(&self) -> bool {
        self.pods.iter().any(|pod| self.behaviors[pod.revision].works())
    }

    pub(super) fn has_ready_work(&self) -> bool {
        self.voters.lease.as_ref().is_some_and(|lease| {
            let behavior = self.behaviors[lease.revision];
            behavior.works()
                && work_state(behavior, self.now.observer_elapsed(lease.since)).0 == WorkState::Ready
        })
    }

    pub(super) fn run(&mut self, time: Duration) {
        let end = self.now.plus(time);
        while self.now.is_before(end) {
            self.now = self.now.plus(TICK);
            let now = self.now;
            if self
                .voters
                .lease
                .as_ref()
                .is_some_and(|lease| lease.expires.is_some_and(|at| at.is_at_or_before(now)))
            {
                self.voters.release(self.now);
            }

            self.voters.notes.retain(|_, (_, ends)| now.is_before(*ends));
            for (revision, set) in self.sets.iter_mut().enumerate() {
                set.available =
                    self.pods.iter().filter(|pod| pod.revision == revision && pod.is_ready).count();
            }

            reconcile(&mut self.sets, self.desired, self.replicas, self.strategy);
            self.scale();

            let first = self.rng.below(self.pods.len().max(1));
            for offset in 0..self.pods.len() {
                self.run_pod((first + offset) % self.pods.len());
            }
        }
    }

    fn record(&mut self, what: &str) {
        self.log
            .push(format!("{:7.1} s  {what}", self.now.observer_elapsed(Moment::default()).as_secs_f64()));
    }

    /// Gives each revision its number of pods. Pods that are not Ready are deleted first.
    fn scale(&mut self) {
        for revision in 0..self.sets.len() {
            let pods_of_revision = |pods: &[Pod]| {
                (0..pods.len()).filter(|&index| pods[index].revision == revision).collect::<Vec<_>>()
            };
            while pods_of_revision(&self.pods).len() > self.sets[revision].desired {
                let victim =
                    pods_of_revision(&self.pods).into_iter().min_by_key(|&index| self.pods[index].is_ready);
                self.remove_pod(victim.unwrap_or_default());
            }

            while pods_of_revision(&self.pods).len() < self.sets[revision].desired {
                let name = format!("billing-{revision}-{}", self.rng.below(100_000));
                let next_start = self.now.plus(self.rng.seconds_below(4));
                let ledger = Ledger::default();
                self.pods.push(Pod {
                    name,
                    revision,
                    process: None,
                    ledger,
                    reports: TrialReports::default(),
                    next_start,
                    restarts: 0,
                    is_ready: false,
                });
            }
        }
    }

    fn remove_pod(&mut self, index: usize) {
        let pod = self.pods.remove(index);
        self.record(&format!("{} is deleted", pod.name));
        let Some(process) = pod.process else { return };
        self.voters.notes.remove(&process.status.id);
        if self.voters.lease.as_ref().is_some_and(|lease| lease.id == process.status.id) {
            self.has_deleted_leader = true;
            self.voters.release(self.now);
        }
    }

    fn start_process(&mut self, index: usize) -> Process {
        let pod = &self.pods[index];
        let revision = Revision {
            workload: "shop/deployment/billing".to_owned(),
            name: pod.revision.to_string(),
            min_ready: Duration::from_secs(5),
            trials: self.options.trials,
            has_set: false,
            needs_trial: self.strategy == Strategy::LeaderOnly,
            state_dir: None,
            in_cluster: None,
        };

        let policy = WorkPolicy {
            revision: Some(revision),
            has_readiness: true,
            has_health_check: false,
            is_proven_by_liveness: false,
            trial_timeout: self.options.trial_timeout,
            unready_timeout: Some(Duration::from_mins(5)),
            has_slots: false,
        };

        let rollout = Rollout::new(
            policy,
            &CandidateInfo::example(ELECTION, TTL),
            pod.ledger.clone(),
            pod.reports.clone(),
            self.now,
        );

        let id = format!("{:016x}", self.rng.below(1 << 30));
        let status = CandidateStatus {
            id,
            identity: pod.name.clone(),
            revision: rollout.note(),
            ..CandidateStatus::default()
        };
        Process { rollout, status, others: Vec::new(), next_read: self.now, begun: self.now }
    }

    fn run_pod(&mut self, index: usize) {
        let now = self.now;
        let mut process = match self.pods[index].process.take() {
            Some(process) => process,
            None if now.is_before(self.pods[index].next_start) => return,
            None => self.start_process(index),
        };

        let leader_work = self.voters.lease.as_ref().and_then(|lease| {
            let leader = process.others.iter().find(|one| one.id == lease.id)?;
            leader.work_state(ELECTION, lease.term).filter(|_| now.observer_elapsed(lease.since) < TTL)
        });
        let awaits = self.voters.lease.is_none() && process.rollout.yields_to_proven_revision()
            || leader_work == Some(WorkState::Starting);
        if awaits
            || process.next_read.is_at_or_before(now)
            || now.observer_elapsed(self.voters.last_notified) <= TICK
        {
            self.voters.exchange_notes(&mut process, now);
        }

        let revision = self.pods[index].revision;
        let work = self.steer(&mut process, revision);
        self.pods[index].ledger = process.rollout.ledger().cloned().unwrap_or_default();
        self.pods[index].reports = process.rollout.reports().cloned().unwrap_or_default();

        if work == Some(WorkState::Failed) {
            self.record(&format!("{} crashes", process.status.identity));
            self.voters.write_last_note(process.status, now);
            self.voters.release(self.now);
            self.pods[index].stop(now);
            return;
        }

        self.campaign(&process, revision);
        let status = process.status.revision_status();
        self.failed_steps +=
            u32::from(status.as_ref().is_some_and(|status| status.standing == RevisionStanding::Failed));
        let role = if self.strategy == Strategy::LeaderOnly { Role::LeaderPod } else { Role::Candidate };
        let startup = Startup {
            unready_work: work.filter(|&state| state != WorkState::Ready),
            has_probe: true,
            is_command_untried: false,
            revision: status.as_ref(),
        };

        let lease = if work.is_some() { readiness::Lease::Leading } else { readiness::Lease::None };
        let facts = readiness::Facts { lease, is_able: true, startup, ..readiness::Facts::default() };
        let is_ready = readiness::decide(role, &facts).is_ready();
        self.was_broken_pod_ready |= is_ready && !self.behaviors[revision].works();

        self.pods[index].is_ready = is_ready;
        self.pods[index].process = Some(process);
    }

    /// One step of the rule of rollouts. Returns the state of the work, if this process leads.
    fn steer(&mut self, process: &mut Process, revision: usize) -> Option<WorkState> {
        let now = self.now;
        let lease = self.voters.lease.as_ref();
        let has_switchover = self.voters.request.is_some();
        let led_for =
            lease.map_or(Duration::ZERO, |lease| now.observer_elapsed(lease.since.latest(process.begun)));

        let own_work = lease.filter(|lease| lease.id == process.status.id).map(|lease| {
            let (state, state_for) = work_state(self.behaviors[revision], led_for);
            let term = lease.term;
            OwnWork {
                election: ELECTION,
                term,
                led_for,
                state: Some(state),
                state_for,
                ready_after: (state == WorkState::Ready).then(|| led_for.saturating_sub(state_for)),
                has_passed_liveness: false,
                is_switchover_target: lease.is_switchover_target,
                has_switchover,
            }
        });

        let leader = lease.map(|lease| {
            HolderInfo { identity: Some(lease.identity.clone()), ..HolderInfo::default() }.leading(lease.term)
        });
        let other = OtherElection {
            election: ELECTION,
            leader,
            led_for,
            is_leader_late: false,
            is_paused_or_inert: false,
            has_switchover,
        };

        let state = own_work.and_then(|work| work.state);
        let ledger = process.rollout.ledger().cloned();
        let watches = own_work.is_none() && process.rollout.watches_leaders();
        let has_failed = state == Some(WorkState::Failed);
        let cause = has_failed.then_some(FailureCause::Exit { code: 1 });
        let request =
            self.voters.request.as_ref().filter(|one| one.to == process.status.id && one.cause.is_none());

        let wanted = process.rollout.step(&RolloutInputs {
            now,
            me: &process.status,
            others: &process.others.iter().collect::<Vec<_>>(),
            own_work: own_work.as_slice(),
            other_elections: watches.then_some(other).as_slice(),
            results: WorkResults { has_run: state.is_some(), has_failed, has_completed: false, cause },
            requested_term: request.map(|request| request.term),
        });

        let before = process.status.clone();
        process.status.work = Some(WorkNote::new(own_work.as_slice()));
        process.status.revision = process.rollout.note();
        if let Some(note) = process.status.revision.as_mut().filter(|_| !self.options.publishes_start) {
            note.start_s = None;
        }
        if process.status != before {
            self.voters.exchange_notes(process, now);
        }
        if own_work.is_some() && process.rollout.ledger() != ledger.as_ref() {
            self.voters.last_notified = now;
        }

        if let Some(wanted) = wanted.filter(|_| !has_switchover) {
            self.request(&process.status.identity, wanted);
        }
        state
    }

    fn request(&mut self, by: &str, wanted: PlannedSwitchover) {
        if wanted.cause == SwitchoverCause::Trial && self.lost_requests > 0 {
            self.lost_requests -= 1;
            self.record(&format!("the request of {by} is lost"));
            return;
        }
        self.record(&format!("{by} asks: {:?} to {}", wanted.cause, wanted.to.identity));
        self.interruptions += u32::from(wanted.cause == SwitchoverCause::Trial && self.has_ready_work());
        let CandidateStatus { id: to, identity, .. } = wanted.to;
        let cause = Some(wanted.cause);
        self.voters.request = Some(Switchover { to, identity, term: wanted.term, by: String::new(), cause });
        self.voters.last_notified = self.now;
    }

    /// Hands over or takes the lease, as the rule of who should lead says.
    fn campaign(&mut self, process: &Process, revision: usize) {
        let me = &process.status;
        let now = self.now;
        let leads = self.voters.lease.as_ref().filter(|lease| lease.id == me.id).map(|lease| lease.term);
        let Placement { defer, hand_over, .. } = decide_placement(&PlacementInputs {
            is_election_set: false,
            follows_own_crash: false,
            is_reserved_for_preferred: false,
            has_handed_over: true,
            ttl: TTL,
            is_paused: false,
            switchover: self.voters.request.as_ref(),
            contenders: &Contenders::new(me, process.others.iter()),
            balance_action: BalanceAction::Campaign,
            leads,
            is_switchover_target: false,
            may_fail_back: false,
            yields_to_proven_revision: process.rollout.yields_to_proven_revision(),
        });

        let has_read_request = self.voters.last_notified != now;
        let free_since = self.voters.free_since.latest(process.begun);
        if hand_over.is_some() {
            self.voters.release(self.now);
        } else if leads.is_some() && has_read_request {
            // Its target has dropped out.
            self.voters.request = None;
        } else if self.voters.lease.is_none() && free_since.plus(defer).is_at_or_before(now) {
            self.record(&format!("{} leads", me.identity));
            self.handovers += 1;
            self.voters.last_term += 1;
            self.voters.lease = Some(Lease {
                id: me.id.clone(),
                identity: me.identity.clone(),
                revision,
                term: self.voters.last_term,
                since: now,
                is_switchover_target: self.voters.request.take().is_some_and(|request| request.to == me.id),
                expires: None,
            });
        }
    }
}

impl fmt::Display for ClusterModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, replicas, strategy, handovers, interruptions, .. } = self;
        writeln!(
            f,
            "seed {seed}, {replicas} replicas, {strategy:?}: {handovers} handovers, {interruptions} interruptions"
        )?;
        self.log.iter().take(200).try_for_each(|line| writeln!(f, "{line}"))
    }
}
