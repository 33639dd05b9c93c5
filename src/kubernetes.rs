//! Shows the leader in a Kubernetes cluster: by the pod's label, an endpoint slice, the deletion cost, Events, and a
//! Lease for people to look at. The only module that uses kube.
//!
//! Promise: these objects are hints for routing and for people, never fences. They are written after leadership has
//! begun, and withdrawn at `soft` and before the lease is released; failed writes are repeated. An object of a newer
//! term is left alone. The election waits for the API server only to close this gate, and not for long (ADR 0011).
//!
//! Assumes that no two candidates of one election share a pod.

mod events;
mod follow;
mod mirror;
mod object;
mod pace;
mod pod;
mod proxy;
mod server;
mod slice;

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinHandle, LocalSet, spawn_local};

use crate::clock;
use crate::config::{GateSettings, PodInfo};
use crate::core::Term;
use crate::election::{Alarm, ElectionHandle, MetricsSink};
use crate::gate::{Gate, GateCommand, GateKind, ORDERS_WAITING, thread, threaded};
use events::EventRecorder;
use follow::{DesiredObject, Publisher, Tries, follow, hold_back, until_settled};
use mirror::Mirror;
use pod::PodPublisher;
use server::ApiClient;
use slice::Slices;

/// How long closing waits for the API server: this part of the ttl, and at most [`LONGEST_CLOSE`]. That is ten times
/// what a healthy API server takes, and little compared to a ttl.
const CLOSE_SHARE: u32 = 10;
const LONGEST_CLOSE: Duration = Duration::from_secs(1);
/// How long the end of the process waits for the last Events.
const LAST_WORDS: Duration = Duration::from_millis(900);

/// What [`start`] has started.
pub struct Started {
    /// All publishers, as one gate.
    pub gate: Box<dyn Gate>,
    /// To be used in place of `report`, to which it passes everything on.
    pub metrics_sink: Arc<dyn MetricsSink>,
    /// Completes when the last Events have been written, after the gate was dropped.
    pub ended: oneshot::Receiver<()>,
}

/// What all publishers share.
struct GateContext {
    server: ApiClient,
    pod: PodInfo,
    election: String,
    identity: String,
    ttl: Duration,
    telling: EventRecorder,
}

/// Starts the publishers, on a thread of their own.
///
/// # Errors
///
/// The system gives no thread or timer. An API server that cannot be reached is no error.
pub fn start(
    pod: PodInfo,
    gates: GateSettings,
    leadership: ElectionHandle,
    report: Arc<dyn MetricsSink>,
) -> io::Result<Started> {
    let (orders, receiver) = mpsc::channel(ORDERS_WAITING);
    let (said, ended) = oneshot::channel();
    let close_limit = (leadership.candidate_info().ttl / CLOSE_SHARE).min(LONGEST_CLOSE);
    let (telling, told) = EventRecorder::new(Arc::clone(&report), gates.events);
    let witness = Arc::new(telling.clone());
    let (_, events) = leadership.watch(clock::now().at);
    thread::start("quorate-kube", Alarm::new, move |runtime, alarm| {
        let keeper = Publishers::new(pod, leadership, telling, report);
        LocalSet::new().block_on(&runtime, keeper.keep(gates, told.tell_of(events), receiver, alarm));
        // Does not wait for a file that takes for ever to read.
        runtime.shutdown_background();
        // The receiver may be gone.
        let _ = said.send(());
    })?;
    // The objects are hints: an outdated one is no reason to keep the lease.
    let gate = threaded(GateKind::Kubernetes, move |order| drop(orders.try_send(order)), Some(close_limit));
    Ok(Started { gate, metrics_sink: witness, ended })
}

struct Publishers {
    context: Rc<GateContext>,
    leadership: ElectionHandle,
    /// What the objects should say.
    wanted: watch::Sender<DesiredObject>,
    /// The latest attempt of each publisher.
    tries: Vec<Tries>,
    /// The term, between `Open` and `Close`.
    open: Option<Term>,
    /// The latest term that was open.
    last: Option<Term>,
}

impl Publishers {
    fn new(
        pod: PodInfo,
        leadership: ElectionHandle,
        telling: EventRecorder,
        report: Arc<dyn MetricsSink>,
    ) -> Self {
        let info = leadership.candidate_info();
        let context = GateContext {
            server: ApiClient::new(report),
            pod,
            election: info.election.clone(),
            identity: info.identity.clone(),
            ttl: info.ttl,
            telling,
        };
        Self {
            context: Rc::new(context),
            leadership,
            wanted: watch::Sender::new(DesiredObject::NotLeader(None)),
            tries: Vec::new(),
            open: None,
            last: None,
        }
    }

    async fn keep(
        mut self,
        gates: GateSettings,
        events: events::EventWriter,
        mut orders: mpsc::Receiver<GateCommand>,
        mut alarm: Alarm,
    ) {
        let teller = gates.events.then(|| spawn_local(events.tell(Rc::clone(&self.context))));
        self.begin(gates);
        let mut moves = self.leadership.deadline_changes();
        loop {
            let now = clock::now().at;
            let claim = self.leadership.claim().filter(|claim| Some(claim.term) == self.open);
            let soft = claim.map(|claim| claim.soft).filter(|&soft| now.is_before(soft));
            let is_waiting = soft.is_some();
            self.want(match self.open {
                Some(term) if is_waiting => DesiredObject::Leader(term),
                Some(_) | None => DesiredObject::NotLeader(self.last),
            });
            tokio::select! {
                biased;
                order = orders.recv() => match order {
                    None => break,
                    Some(GateCommand::Open(term)) => (self.open, self.last) = (Some(term), Some(term)),
                    Some(GateCommand::Close(_, done)) => {
                        self.open = None;
                        self.want(DesiredObject::NotLeader(self.last));
                        self.acknowledge(done);
                    }
                },
                _ = moves.changed() => {}
                rung = alarm.wait(soft.unwrap_or(now), now), if is_waiting => drop(rung),
            }
        }
        if let Some(teller) = teller {
            finish(&self.context, teller).await;
        }
    }

    fn begin(&mut self, gates: GateSettings) {
        let context = || Rc::clone(&self.context);
        let label = gates.pod_label.map(|key| PodPublisher::label(context(), key));
        let cost = gates.pod_deletion_cost.then(|| PodPublisher::deletion_cost(context()));
        let slices = gates.endpoint_slice.map(|service| Slices::new(context(), service));
        let mirror = gates.lease_mirror.map(|name| Mirror::new(context(), name));
        self.attend(label, self.wanted.subscribe());
        self.attend(slices, self.wanted.subscribe());
        let (later, wanted_later) = watch::channel(*self.wanted.borrow());
        spawn_local(hold_back(self.tries.clone(), self.wanted.subscribe(), later));
        self.attend(cost, wanted_later.clone());
        self.attend(mirror, wanted_later);
    }

    fn attend<M: Publisher + 'static>(&mut self, mark: Option<M>, wanted: watch::Receiver<DesiredObject>) {
        let Some(mark) = mark else { return };
        let (teller, tries) = watch::channel(None);
        self.tries.push(tries);
        let (server, election) = (self.context.server.metrics_sink(), self.context.election.clone());
        spawn_local(follow(mark, election, server, wanted, teller));
    }

    fn want(&self, wanted: DesiredObject) {
        self.wanted.send_if_modified(|now| std::mem::replace(now, wanted) != wanted);
    }

    /// Reports "closed" when every object says what is wanted now, unless the receiver has given up by then.
    fn acknowledge(&self, mut done: oneshot::Sender<()>) {
        let (tries, wanted) = (self.tries.clone(), *self.wanted.borrow());
        spawn_local(async move {
            let settled = async {
                for mut mark in tries {
                    until_settled(&mut mark, wanted).await;
                }
            };
            tokio::select! {
                () = settled => drop(done.send(())),
                () = done.closed() => {}
            }
        });
    }
}

async fn finish(context: &GateContext, teller: JoinHandle<()>) {
    context.telling.end();
    // Events that are not written by then are lost with this process.
    let _ = tokio::time::timeout(LAST_WORDS, teller).await;
}
