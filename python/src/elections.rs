//! A set of elections that a program takes part in.
//!
//! One task owns the set. The task keeps the leaderships that the program has not taken yet, and releases
//! such a leadership when its work must stop. So a program that is busy with something else delays no pause
//! and no handover. A leadership that the program has not taken within its heartbeat timeout stays in the
//! inbox, so that the election is not won again before the program is back.

use std::collections::BTreeMap;
use std::iter::from_fn;
use std::time::Duration;

use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use quorate::{Assignment, Balance, EndReason, Error};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::{error, warn};

use crate::election::{leader_tuple, map_json_error};
use crate::errors;
use crate::events::Events;
use crate::lease::{Lease, WeakLease, cause_named};
use crate::pending::{Pending, with_timeout};
use crate::process_local::ProcessLocal;
use crate::runtime::Service;
use crate::settings::Settings;
use crate::voters::Voters;

/// A closure to run in the task that owns the set.
type Request = Box<dyn FnOnce(&quorate::Elections) + Send>;

/// The native part of a Python set of elections, usable only in the process that started the set. Dropping
/// the set hands all elections over.
#[pyclass(frozen)]
pub struct Elections {
    running: ProcessLocal<Running>,
}

struct Running {
    /// Sends calls to the set's task. The channel is unbounded, because each caller waits for its response.
    requests: mpsc::UnboundedSender<Request>,
    inbox: watch::Sender<Inbox>,
    stopping: DropGuard,
    /// Cancelled when all elections are released, and the last notes are written.
    ended: CancellationToken,
    ttl: Duration,
}

/// The results of the set's task that the Python program has not fetched yet.
#[derive(Default)]
struct Inbox {
    /// The leaderships that the program has not taken yet, by election.
    leases: BTreeMap<String, Lease>,
    /// All leaderships that the set has won, taken or not. Some have ended.
    won: Vec<WeakLease>,
    /// Set once no more leaderships will arrive: `Ok` after a stop, or the cause of a failure.
    end: Option<Result<(), String>>,
}

impl Inbox {
    fn insert(&mut self, election: String, lease: Lease) {
        // Prune only when the list is full, and then leave room, so that a large set is not searched at each win.
        if self.won.len() == self.won.capacity() {
            self.won.retain(|won| !won.is_dropped());
            self.won.reserve(self.won.len());
        }
        self.won.push(lease.downgrade());
        self.leases.insert(election, lease);
    }
}

impl Elections {
    fn running(&self, py: Python<'_>) -> PyResult<&Running> {
        self.running.get().ok_or_else(|| errors::forked(py))
    }

    /// Runs `call` in the set's task. The returned future yields the result, or `None` once the set is
    /// stopped.
    fn request<T: Send + 'static, F: FnOnce(&quorate::Elections) -> T + Send + 'static>(
        &self,
        py: Python<'_>,
        call: F,
    ) -> PyResult<impl Future<Output = Option<T>> + use<T, F>> {
        let (respond, response) = oneshot::channel();
        // If the task has ended, the request is dropped, and so is `respond`.
        let _ = self.running(py)?.requests.send(Box::new(move |set| drop(respond.send(call(set)))));
        Ok(async move { response.await.ok() })
    }

    pub fn new(
        py: Python<'_>,
        voters: &Voters,
        names: Vec<String>,
        name: String,
        weight: u16,
        is_balanced: bool,
        settings: &Settings,
    ) -> PyResult<Self> {
        let voters = voters.connected(py)?;
        let service = Service::current()?;

        let balance = if is_balanced { Balance::Share } else { Balance::None };
        let builder = quorate::Elections::builder(names).name(name).weight(weight).balance(balance);
        let builder = builder.each(|each| settings.configure(each));
        let started = service.within_runtime(|| builder.start(&voters));
        let set = started.map_err(|error| errors::to_exception(py, error))?;

        let (requests, queue) = mpsc::unbounded_channel();
        let inbox = watch::Sender::default();
        let stopping = service.candidate_token();
        let ended = CancellationToken::new();
        let task = run_set(set, queue, inbox.clone(), stopping.clone(), service);
        let ends = ended.clone().drop_guard();
        service.spawn_candidate(async move {
            let _ends = ends;
            task.await;
        });

        let running =
            Running { requests, inbox, stopping: stopping.drop_guard(), ended, ttl: settings.ttl() };
        Ok(Self { running: ProcessLocal::new(running) })
    }
}

#[pymethods]
impl Elections {
    /// Waits for the next leadership: a `Lease`, or `None` once the set is stopped or after `wait`
    /// milliseconds.
    fn next(&self, py: Python<'_>, wait: Option<u64>) -> PyResult<Pending> {
        let next = with_timeout(wait, take(self.running(py)?.inbox.clone()));
        Pending::begin(next, |py, taken| match taken.unwrap_or(Ok(None)) {
            Ok(Some(lease)) => Lease::convert_result(py, Ok(lease)),
            Ok(None) => Ok(py.None()),
            Err(cause) => Err(errors::to_exception(py, Error::Ended { cause })),
        })
    }

    /// Replaces the names of the set's elections, unless the set is stopped.
    fn set_names(&self, py: Python<'_>, names: Vec<String>) -> PyResult<Pending> {
        Pending::begin(self.request(py, |set| set.set_names(names))?, |py, outcome| {
            outcome.transpose().map(|_| py.None()).map_err(|error| errors::to_exception(py, error))
        })
    }

    /// Who leads one of the elections, or `None`.
    fn leader(&self, py: Python<'_>, election: String) -> PyResult<Pending> {
        let leader = self.request(py, move |set| set.observer(&election)?.leader())?;
        Pending::begin(leader, |py, leader| leader.flatten().map(leader_tuple).into_py_any(py))
    }

    /// The status of one of the elections as JSON, which may be `null`.
    fn status(&self, py: Python<'_>, election: String) -> PyResult<Pending> {
        let status = self.request(py, move |set| Some(set.observer(&election)?.status()))?;
        Pending::begin(status, |py, status| map_json_error(serde_json::to_string(&status))?.into_py_any(py))
    }

    /// Subscribes to the set's events. The result is an `Events`, or `None` once the set is stopped.
    fn events(&self, py: Python<'_>) -> PyResult<Pending> {
        let events = self.request(py, quorate::Elections::events)?;
        Pending::begin(events, |py, events| events.map(Events::new).into_py_any(py))
    }

    /// Sets what the history records for the present leaderships. Stops no work.
    fn set_cause(&self, cause: &str) {
        if let Some(running) = self.running.get() {
            for lease in &running.inbox.borrow().won {
                lease.set_cause(cause_named(cause));
            }
        }
    }

    /// Tells all work to stop, and ends the campaigns. Each election is handed over when the program releases
    /// its leadership.
    fn finish(&self) {
        if let Some(running) = self.running.get() {
            running.stopping.token().cancel();
        }
    }

    /// Hands all elections over, and waits for at most a TTL until the program has released its leaderships. `None` in
    /// a child of a fork, which may leave a block that its parent entered.
    fn stop(&self) -> PyResult<Option<Pending>> {
        let Some(running) = self.running.get() else { return Ok(None) };
        self.finish();
        let ended = running.ended.clone();
        let ttl = running.ttl;
        let stop = async move {
            if tokio::time::timeout(ttl, ended.cancelled()).await.is_err() {
                warn!(target: "quorate", "the elections were stopped, but a leadership is still held: use `with`, or call release()");
            }
        };
        Pending::begin(stop, |py, ()| Ok(py.None())).map(Some)
    }
}

/// Takes a leadership from the inbox. Dropping the future loses nothing.
async fn take(inbox: watch::Sender<Inbox>) -> Result<Option<Lease>, String> {
    let mut changes = inbox.subscribe();
    loop {
        let mut taken = None;
        inbox.send_if_modified(|Inbox { leases, end, .. }| {
            let lease = from_fn(|| leases.pop_first())
                .find(|(_, lease)| lease.may_work())
                .map(|(_, lease)| Ok(Some(lease)));
            taken = lease.or_else(|| Some(end.clone()?.map(|()| None)));
            false
        });
        if let Some(taken) = taken {
            return taken;
        }
        // Cannot fail: `inbox` is a sender.
        let _ = changes.changed().await;
    }
}

async fn run_set(
    mut set: quorate::Elections,
    mut requests: mpsc::UnboundedReceiver<Request>,
    inbox: watch::Sender<Inbox>,
    stopping: CancellationToken,
    service: &'static Service,
) {
    let end = loop {
        let assignment = tokio::select! {
            biased;
            () = stopping.cancelled() => break Ok(()),
            Some(request) = requests.recv() => {
                request(&set);
                continue;
            }
            assignment = set.next() => assignment,
        };

        match assignment {
            Ok(Assignment::Lead(leadership)) => {
                let election = leadership.election().to_owned();
                let lease = Lease::for_election(leadership, service);
                inbox.send_modify(|inbox| inbox.insert(election, lease));
            }
            // Dropping a lease from the inbox releases the lease. A lease that the program has already taken
            // reports its end by itself.
            Ok(Assignment::Stop { election, term, reason }) => {
                inbox.send_modify(|Inbox { leases, .. }| {
                    if reason != EndReason::NoHeartbeat
                        && leases.get(&election).is_some_and(|lease| lease.term == term)
                    {
                        leases.remove(&election);
                    }
                });
            }
            Err(Error::Ended { cause }) => {
                error!(target: "quorate", %cause, "this process does not take part in the elections any more");
                break Err(cause);
            }
            // The election has logged the mismatch with the voters' data, and resumes once the data is
            // repaired.
            Ok(_) | Err(_) => {}
        }
    };

    drop(requests);
    // Pass each leadership's own cause first. The end of the set would pass a shutdown.
    for lease in &inbox.borrow().won {
        lease.drain();
        lease.give_up();
    }
    inbox.send_replace(Inbox { end: Some(end), ..Inbox::default() });
    set.end().await;
}
