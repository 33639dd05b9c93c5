//! Runs the publishers of a single election, and sets their desired state as leaderships begin and end.

use std::rc::Rc;

use futures_util::future::{FutureExt, LocalBoxFuture, join_all};
use quorate_config::GateSettings;
use quorate_host::clock;
use quorate_runtime::{Alarm, ElectionHandle};
use quorate_supervisor::gate::GateCommand;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::spawn_local;
use tokio_util::sync::CancellationToken;

use super::GateContext;
use super::follow::{DesiredObject, Publisher, Tries, follow, hold_back, until_attempted, until_settled};
use super::mirror::Mirror;
use super::pod::PodPublisher;
use super::slice::Slices;

type Task = LocalBoxFuture<'static, ()>;

/// Runs all configured publishers until shutdown, or until the election drops its end of the command channel.
pub(super) async fn publish(
    context: Rc<GateContext>,
    gates: GateSettings,
    election: ElectionHandle,
    commands: mpsc::Receiver<GateCommand>,
    alarm: Alarm,
    shutdown: &CancellationToken,
) {
    let wanted = watch::Sender::new(DesiredObject::NotLeader(None));
    let routed = watch::Sender::new(DesiredObject::NotLeader(None));
    let mut publishers = Publishers { context, wanted, routed, tries: Vec::new() };
    let tasks = publishers.begin(gates);
    let lifecycle = async {
        shutdown.run_until_cancelled(publishers.obey(&election, commands, alarm)).await;
        publishers.finish_withdrawal().await;
    };
    tokio::select! {
        biased;
        () = lifecycle => {}
        _ = join_all(tasks) => {}
    }
}

struct Publishers {
    context: Rc<GateContext>,
    /// The desired state of the objects that show the lease holder.
    wanted: watch::Sender<DesiredObject>,
    /// The desired state of the objects that route traffic. These name a leader only while its work is ready.
    routed: watch::Sender<DesiredObject>,
    /// The latest attempt of each publisher.
    tries: Vec<Tries>,
}

impl Publishers {
    /// Creates the tasks of the configured publishers. The tasks run until `self` is dropped.
    fn begin(&mut self, gates: GateSettings) -> Vec<Task> {
        let context = || Rc::clone(&self.context);
        let label = gates.pod_label.map(|key| PodPublisher::label(context(), key, self.wanted.subscribe()));
        let cost = gates.pod_deletion_cost.then(|| PodPublisher::deletion_cost(context()));
        let slices = gates.endpoint_slice.map(|service| Slices::new(context(), service));
        let mirror = gates.lease_mirror.map(|name| Mirror::new(context(), name));
        let (later, wanted_later) = watch::channel(*self.wanted.borrow());
        let mut tasks = Vec::new();
        tasks.extend(label.map(|label| self.add_publisher(label, self.routed.subscribe())));
        tasks.extend(slices.map(|slices| self.add_publisher(slices, self.routed.subscribe())));
        tasks.push(
            hold_back(self.tries.clone(), self.routed.subscribe(), self.wanted.subscribe(), later)
                .boxed_local(),
        );
        tasks.extend(cost.map(|cost| self.add_publisher(cost, wanted_later.clone())));
        tasks.extend(mirror.map(|mirror| self.add_publisher(mirror, wanted_later)));
        tasks
    }

    fn add_publisher(
        &mut self,
        publisher: impl Publisher + 'static,
        wanted: watch::Receiver<DesiredObject>,
    ) -> Task {
        let (sender, tries) = watch::channel(None);
        self.tries.push(tries);
        let metrics_sink = self.context.server.metrics_sink();
        let election = self.context.election.clone();
        follow(publisher, election, metrics_sink, wanted, sender).boxed_local()
    }

    /// Handles the election's `Open` and `Close` commands. Publishes this candidate as leader between them, unless
    /// the soft deadline has passed.
    async fn obey(
        &self,
        election: &ElectionHandle,
        mut commands: mpsc::Receiver<GateCommand>,
        mut alarm: Alarm,
    ) {
        // `open` is the term between `Open` and `Close`. `last` is the most recently opened term.
        let mut open = None;
        let mut last = None;
        let mut deadline_changes = election.deadline_changes();
        loop {
            let now = clock::now().at;
            let claim = election.claim().filter(|claim| Some(claim.term) == open);
            let soft = claim.map(|claim| claim.soft).filter(|&soft| now.is_before(soft));
            let is_waiting = soft.is_some();
            let leader_if = |is_so: bool| match open {
                Some(term) if is_so => DesiredObject::Leader(term),
                Some(_) | None => DesiredObject::NotLeader(last),
            };
            self.want(leader_if(is_waiting), leader_if(is_waiting && election.is_serving(now)));
            tokio::select! {
                biased;
                command = commands.recv() => match command {
                    None => return,
                    Some(GateCommand::Open(term)) => (open, last) = (Some(term), Some(term)),
                    Some(GateCommand::Close(_, done)) => {
                        open = None;
                        self.want(DesiredObject::NotLeader(last), DesiredObject::NotLeader(last));
                        self.acknowledge(done);
                    }
                },
                _ = deadline_changes.changed() => {}
                rung = alarm.wait(soft.unwrap_or(now), now), if is_waiting => drop(rung),
            }
        }
    }

    /// Waits for the first attempt to withdraw the last leadership, which may take longer than the release waits.
    async fn finish_withdrawal(&self) {
        let goal = *self.wanted.borrow();
        if let DesiredObject::NotLeader(Some(_)) = goal {
            for mut publisher in self.tries.clone() {
                until_attempted(&mut publisher, goal).await;
            }
        }
    }

    fn want(&self, wanted: DesiredObject, routed: DesiredObject) {
        self.routed.send_if_modified(|now| std::mem::replace(now, routed) != routed);
        self.wanted.send_if_modified(|now| std::mem::replace(now, wanted) != wanted);
    }

    /// Signals `done` once every object matches the current desired state, unless the receiver is dropped
    /// first.
    fn acknowledge(&self, mut done: oneshot::Sender<()>) {
        let tries = self.tries.clone();
        let wanted = *self.wanted.borrow();
        spawn_local(async move {
            let settled = async {
                for mut publisher in tries {
                    until_settled(&mut publisher, wanted).await;
                }
            };
            tokio::select! {
                () = settled => drop(done.send(())),
                () = done.closed() => {}
            }
        });
    }
}
