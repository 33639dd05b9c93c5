//! Runs the publishers of a single election, and sets their desired state as leaderships begin and end.

use std::rc::Rc;

use futures_util::future::{FutureExt, LocalBoxFuture, join_all};
use quorate_config::PublisherSettings;
use quorate_host::clock;
use quorate_runtime::{DeadlineTimer, ElectionHandle};
use quorate_supervisor::activity::Transition;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::spawn_local;
use tokio_util::sync::CancellationToken;

use super::PublisherContext;
use super::endpoint_slice::EndpointSlicePublisher;
use super::lease::LeasePublisher;
use super::pod::PodPublisher;
use super::reconcile::{
    DesiredState, Publisher, ReconcileResults, forward_state_after_routing_publishers, run_publisher,
    wait_until_attempted, wait_until_in_sync,
};

type Task = LocalBoxFuture<'static, ()>;

/// Runs all configured publishers until shutdown, or until the election drops its end of the command channel.
pub(super) async fn publish(
    context: Rc<PublisherContext>,
    settings: PublisherSettings,
    election: ElectionHandle,
    transitions: mpsc::Receiver<Transition>,
    alarm: DeadlineTimer,
    shutdown: &CancellationToken,
) {
    let desired = watch::Sender::new(DesiredState::NotLeader(None));
    let desired_routing = watch::Sender::new(DesiredState::NotLeader(None));
    let mut publishers = Publishers { context, desired, desired_routing, results: Vec::new() };
    let tasks = publishers.create_tasks(settings);
    let lifecycle = async {
        shutdown.run_until_cancelled(publishers.handle_transitions(&election, transitions, alarm)).await;
        publishers.finish_withdrawal().await;
    };
    tokio::select! {
        biased;
        () = lifecycle => {}
        _ = join_all(tasks) => {}
    }
}

struct Publishers {
    context: Rc<PublisherContext>,
    /// The desired state of the objects that show the lease holder.
    desired: watch::Sender<DesiredState>,
    /// The desired state of the objects that route traffic. These name a leader only while its work is ready.
    desired_routing: watch::Sender<DesiredState>,
    /// The latest attempt of each publisher.
    results: Vec<ReconcileResults>,
}

impl Publishers {
    /// Creates the tasks of the configured publishers. The tasks run until `self` is dropped.
    fn create_tasks(&mut self, settings: PublisherSettings) -> Vec<Task> {
        let context = || Rc::clone(&self.context);
        let label =
            settings.pod_label.map(|key| PodPublisher::label(context(), key, self.desired.subscribe()));
        let cost = settings.pod_deletion_cost.then(|| PodPublisher::deletion_cost(context()));
        let slices = settings.endpoint_slice.map(|service| EndpointSlicePublisher::new(context(), service));
        let mirror = settings.lease_mirror.map(|name| LeasePublisher::new(context(), name));
        let (later, delayed_desired) = watch::channel(*self.desired.borrow());
        let mut tasks = Vec::new();
        tasks.extend(label.map(|label| self.add_publisher(label, self.desired_routing.subscribe())));
        tasks.extend(slices.map(|slices| self.add_publisher(slices, self.desired_routing.subscribe())));
        tasks.push(
            forward_state_after_routing_publishers(
                self.results.clone(),
                self.desired_routing.subscribe(),
                self.desired.subscribe(),
                later,
            )
            .boxed_local(),
        );
        tasks.extend(cost.map(|cost| self.add_publisher(cost, delayed_desired.clone())));
        tasks.extend(mirror.map(|mirror| self.add_publisher(mirror, delayed_desired)));
        tasks
    }

    fn add_publisher(
        &mut self,
        publisher: impl Publisher + 'static,
        desired: watch::Receiver<DesiredState>,
    ) -> Task {
        let (sender, results) = watch::channel(None);
        self.results.push(results);
        let metrics_sink = self.context.server.metrics_sink();
        let election = self.context.election.clone();
        run_publisher(publisher, election, metrics_sink, desired, sender).boxed_local()
    }

    /// Handles the election's `Open` and `Close` transitions. Publishes this candidate as leader between
    /// them, unless the soft deadline has passed.
    async fn handle_transitions(
        &self,
        election: &ElectionHandle,
        mut transitions: mpsc::Receiver<Transition>,
        mut alarm: DeadlineTimer,
    ) {
        // `open` is the term between `Open` and `Close`. `last` is the most recently opened term.
        let mut open = None;
        let mut last = None;
        let mut deadline_changes = election.deadline_changes();

        loop {
            let now = clock::now().at;
            let claim = election.claim().filter(|claim| Some(claim.term) == open);
            let soft = claim.map(|claim| claim.soft).filter(|&soft| now.is_before(soft));
            let is_leading = soft.is_some();
            let leader_if = |condition: bool| match open {
                Some(term) if condition => DesiredState::Leader(term),
                Some(_) | None => DesiredState::NotLeader(last),
            };
            self.set_desired(leader_if(is_leading), leader_if(is_leading && election.view().is_serving(now)));

            tokio::select! {
                biased;
                transition = transitions.recv() => match transition {
                    None => return,
                    Some(Transition::Open(term)) => (open, last) = (Some(term), Some(term)),
                    Some(Transition::Close(_, done)) => {
                        open = None;
                        self.set_desired(DesiredState::NotLeader(last), DesiredState::NotLeader(last));
                        self.confirm_when_in_sync(done);
                    }
                },
                _ = deadline_changes.changed() => {}
                fired = alarm.wait(soft.unwrap_or(now), now), if is_leading => drop(fired),
            }
        }
    }

    /// Waits for the first attempt to withdraw the last leadership, which may take longer than the release
    /// waits.
    async fn finish_withdrawal(&self) {
        let goal = *self.desired.borrow();
        if let DesiredState::NotLeader(Some(_)) = goal {
            for mut publisher in self.results.clone() {
                wait_until_attempted(&mut publisher, goal).await;
            }
        }
    }

    fn set_desired(&self, desired: DesiredState, desired_routing: DesiredState) {
        self.desired_routing
            .send_if_modified(|now| std::mem::replace(now, desired_routing) != desired_routing);
        self.desired.send_if_modified(|now| std::mem::replace(now, desired) != desired);
    }

    /// Signals `done` once every object matches the current desired state, unless the receiver is dropped
    /// first.
    fn confirm_when_in_sync(&self, mut done: oneshot::Sender<()>) {
        let results = self.results.clone();
        let desired = *self.desired.borrow();
        spawn_local(async move {
            let settled = async {
                for mut publisher in results {
                    wait_until_in_sync(&mut publisher, desired).await;
                }
            };
            tokio::select! {
                () = settled => drop(done.send(())),
                () = done.closed() => {}
            }
        });
    }
}
