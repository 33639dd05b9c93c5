//! A Deployment of a singleton: its controller and its kubelets. They know of Quorate only what `/readyz`
//! says.

mod container;

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
pub use quorate_fakes::deployment::{Behavior, Strategy};
use quorate_fakes::deployment::{ReplicaSet, back_off, reconcile};
use quorate_steering::RevisionStanding;
use tokio::time::sleep;
use tracing::info;

use self::container::{ProbeResult, Template};
use super::operator;
use crate::history::Release;
use crate::process::Process;
use crate::time::{self, NEVER, random_duration_ms};
use crate::world::World;

/// The default of `--min-ready`.
pub(crate) const MIN_READY: Duration = Duration::from_secs(5);
/// How often the controller acts, and the kubelet probes.
const TICK: Duration = Duration::from_millis(500);
/// The kubelet's `maxContainerRestartPeriod`. With the default, a run would mostly wait for it.
pub(crate) const MAX_BACK_OFF: Duration = Duration::from_secs(20);

/// It acts only within [`Self::run`].
pub struct Deployment {
    world: Arc<World>,
    rng: Rng,
    replicas: usize,
    strategy: Strategy,
    /// By revision.
    behaviors: Vec<Behavior>,
    sets: Vec<ReplicaSet>,
    desired: usize,
    pods: Vec<Pod>,
    created_pods: usize,
    earliest_start: Duration,
    has_trials: bool,
    releases_after_crash: bool,
}

struct Pod {
    template: Template,
    host: usize,
    container: Option<Arc<Process>>,
    probed: Rc<Cell<ProbeResult>>,
    next_start: Duration,
    restarts: u32,
}

impl Deployment {
    /// Its pods go to the hosts from 0 to `replicas` in turn. The next host is the operator's.
    pub fn new(world: &Arc<World>, replicas: usize, strategy: Strategy) -> Self {
        Self {
            world: Arc::clone(world),
            rng: world.rng(),
            replicas,
            strategy,
            behaviors: Vec::new(),
            sets: Vec::new(),
            desired: 0,
            pods: Vec::new(),
            created_pods: 0,
            earliest_start: Duration::ZERO,
            has_trials: true,
            releases_after_crash: true,
        }
    }

    /// New pods are Ready without a trial, as sidecars are.
    pub fn turn_trials_off(&mut self) {
        self.has_trials = false;
    }

    /// The lease of a killed container has to expire in new pods, as with `--crash-release never`.
    pub fn turn_crash_release_off(&mut self) {
        self.releases_after_crash = false;
    }

    /// Sets the strategy of the next rollout, and the readiness of new pods.
    pub fn set_strategy(&mut self, strategy: Strategy) {
        self.strategy = strategy;
    }

    /// Deletes the pod that leads. The controller replaces it.
    pub fn evict_leader(&mut self) {
        let leader = self.world.history().tenures.last().unwrap().process;
        let leads = |pod: &Pod| pod.container.as_ref().is_some_and(|container| container.number == leader);
        let index = self.pods.iter().position(leads).unwrap();
        self.pods.remove(index).container.unwrap().shutdown.cancel();
    }

    /// New pods wait so long for their image, and then start together.
    pub fn pull_image(&mut self, takes: Duration) {
        self.earliest_start = time::now() + takes;
    }

    /// Releases a new revision. They are numbered from 0.
    pub fn roll_out(&mut self, behavior: Behavior) {
        self.behaviors.push(behavior);
        self.sets.push(ReplicaSet::default());
        self.roll_back(self.sets.len() - 1);
    }

    /// Releases an earlier revision again.
    pub fn roll_back(&mut self, revision: usize) {
        let behavior = self.behaviors[revision];
        info!(?behavior, "revision {revision} is wanted");
        self.desired = revision;
        let releases = &mut self.world.history().releases;
        if let Some(last) = releases.last_mut() {
            last.span.end = time::now();
        }
        releases.push(Release {
            revision,
            behavior,
            span: time::now()..NEVER,
            completed: None,
            was_retried: false,
            has_good_pod: true,
            may_delete_all_pods: self.strategy == Strategy::OneUnavailable && self.replicas == 1,
        });
    }

    pub(crate) fn revisions(&self) -> usize {
        self.sets.len()
    }

    /// Lets so much time pass.
    pub async fn run(&mut self, duration: Duration) {
        let end = time::now() + duration;
        while time::now() < end {
            for pod in &mut self.pods {
                pod.keep_running(&self.world);
            }
            for (revision, set) in self.sets.iter_mut().enumerate() {
                let is_available = |pod: &&Pod| pod.template.revision == revision && pod.is_ready();
                set.available = self.pods.iter().filter(is_available).count();
            }
            reconcile(&mut self.sets, self.desired, self.replicas, self.strategy);
            (0..self.sets.len()).for_each(|revision| self.scale(revision));
            self.record();
            sleep(TICK).await;
        }
    }

    /// If the wanted revision is good and a pod calls it failed, an operator runs the command that the status
    /// shows.
    pub fn retry(&self) {
        let has_failed = |pod: &&Pod| {
            pod.template.revision == self.desired
                && pod.probed.get().standing == Some(RevisionStanding::Failed)
        };
        let Some(pod) = self.pods.iter().find(has_failed).filter(|pod| pod.template.behavior.works()) else {
            return;
        };
        self.world.history().releases.last_mut().unwrap().was_retried = true;
        let to = pod.template.name.clone();
        self.world.start(self.replicas + 1, |process| operator::switch_over_to_pod(process, to));
    }

    /// Whether `kubectl rollout status` would report success.
    #[must_use]
    pub fn is_rolled_out(&self) -> bool {
        let needed = if self.strategy == Strategy::LeaderOnly { 1 } else { self.replicas };
        self.pods.iter().all(|pod| pod.template.revision == self.desired)
            && self.pods.iter().filter(|pod| pod.is_ready()).count() == needed
    }

    /// Gives the revision its number of pods. Pods that are not Ready are deleted first.
    fn scale(&mut self, revision: usize) {
        let is_of_it = |pod: &Pod| pod.template.revision == revision;
        let count = self.pods.iter().filter(|pod| is_of_it(pod)).count();

        for _ in self.sets[revision].desired..count {
            let indexes = (0..self.pods.len()).filter(|&index| is_of_it(&self.pods[index]));
            let index = indexes.min_by_key(|&index| self.pods[index].is_ready()).unwrap();
            let pod = self.pods.remove(index);
            info!("{} is deleted", pod.template.name);
            if let Some(container) = pod.container {
                self.world.history().replaced.insert(container.number, time::now());
                container.shutdown.cancel();
            }
        }

        for _ in count..self.sets[revision].desired {
            self.pods.push(Pod {
                template: Template {
                    name: format!("pod-{revision}-{}", self.created_pods),
                    revision,
                    behavior: self.behaviors[revision],
                    has_trials: self.has_trials,
                    releases_after_crash: self.releases_after_crash,
                    is_only_leader_ready: self.strategy == Strategy::LeaderOnly,
                },
                host: self.created_pods % (self.replicas + 1),
                container: None,
                probed: Rc::default(),
                next_start: self
                    .earliest_start
                    .max(time::now() + random_duration_ms(&mut self.rng, 200..4000)),
                restarts: 0,
            });
            self.created_pods += 1;
        }
    }

    fn record(&self) {
        let mut history = self.world.history();
        let release = history.releases.last_mut().unwrap();
        release.has_good_pod = self.pods.iter().any(|pod| pod.template.behavior.works());
        release.completed = release.completed.or(self.is_rolled_out().then(time::now));
    }
}

impl Pod {
    fn is_ready(&self) -> bool {
        self.probed.get().is_ready
    }

    fn keep_running(&mut self, world: &Arc<World>) {
        if self.container.take_if(|container| container.ended.is_cancelled()).is_some() {
            self.probed = Rc::default();
            self.next_start = time::now() + back_off(self.restarts).min(MAX_BACK_OFF);
            self.restarts += 1;
        }
        if self.container.is_none() && self.next_start <= time::now() {
            let program = |process| container::run(process, self.template.clone(), Rc::clone(&self.probed));
            self.container = Some(world.start(self.host, program));
        }
    }
}
