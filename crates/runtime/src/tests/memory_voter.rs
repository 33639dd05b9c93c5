//! Voters in memory: the core's own model of a voter.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_model::{Caller, Server, VoterModel};
use quorate_proto::{MAX_TTL, Moment, Mutation, Operation, ServerLife, VoterRequest, VoterResponse};
use quorate_redis::{Details, Reply};

use super::{BoxFuture, Notification, TTL, VoterPort, clock, mpsc};

pub(super) struct MemoryVoter {
    name: &'static str,
    run: ServerLife,
    memory: Mutex<VoterModel>,
    who: Mutex<String>,
    is_up: AtomicBool,
    /// How long each response takes.
    pub(super) round_trip: Mutex<Duration>,
    /// How much longer it takes because the host is busy. The shortest round trip does not show that.
    pub(super) lag: Mutex<Duration>,
    /// How often a candidate has checked for a response.
    pub(super) checks: Arc<AtomicUsize>,
    /// When its lease was last released.
    pub(super) released: Mutex<Option<Moment>>,
    pub(super) listeners: Mutex<Vec<mpsc::Sender<Box<Notification>>>>,
}

impl MemoryVoter {
    /// Makes its memory older than any ttl, so that the first candidate need not wait.
    fn ripen(&self) {
        let send_request = |operation| self.response(&VoterRequest::from(operation), "");
        let response = send_request(Operation::observe(Some(1)));
        let VoterResponse::Observed(seen) = response else { panic!("{response:?}") };
        let instance = seen.memory.instance;
        let floor = Some(1);
        let add = 2 * MAX_TTL;
        let join = Operation::Join {
            instance,
            floor,
            add,
            waited: Duration::ZERO,
            ttl: TTL,
            unused_for: Duration::ZERO,
        };
        assert_eq!(send_request(join), VoterResponse::Joined);
    }

    fn response(&self, request: &VoterRequest, who: &str) -> VoterResponse {
        let time_us = clock::now().wall_us;
        let server = Server::primary(self.run, time_us);
        let caller = Caller { lists: "a,b,c", voter: self.name, election: "orders" };
        let reply = self.memory.lock().unwrap().apply(&server, &caller, request);
        if matches!(reply.response, VoterResponse::Granted { .. }) {
            who.clone_into(&mut self.who.lock().unwrap());
        }
        if reply.notification.is_some() {
            *self.released.lock().unwrap() = Some(clock::now().at);
            for listener in self.listeners.lock().unwrap().iter() {
                let _ = listener.try_send(Box::new(Notification {
                    election: "orders".into(),
                    voter: self.name.into(),
                    released: reply.notification,
                }));
            }
        }
        reply.response
    }
}

impl VoterPort for MemoryVoter {
    fn shortest_round_trip(&self) -> Option<Duration> {
        Some(*self.round_trip.lock().unwrap())
    }

    fn send_request(&self, request: VoterRequest, who: Arc<str>, timeout: Duration) -> BoxFuture<Reply> {
        let response = self.is_up.load(Ordering::Relaxed).then(|| self.response(&request, &who));
        let who = self.who.lock().unwrap().clone();
        let usual = *self.round_trip.lock().unwrap() + *self.lag.lock().unwrap();
        let takes = if response.is_some() { usual } else { timeout };
        let checks = Arc::clone(&self.checks);
        Box::pin(async move {
            if !takes.is_zero() {
                let mut waiting = pin!(tokio::time::sleep(takes));
                poll_fn(|context| {
                    checks.fetch_add(1, Ordering::Relaxed);
                    waiting.as_mut().poll(context)
                })
                .await;
            }
            let details = response.map(|_| Details { who, ..Details::default() });
            let response = response.unwrap_or(VoterResponse::Silent);
            Reply { response, received: clock::now().at, details, error: None }
        })
    }
}

pub(super) fn voters() -> Vec<Arc<MemoryVoter>> {
    let voter = |(index, name): (u8, &'static str)| {
        Arc::new(MemoryVoter {
            name,
            run: ServerLife { process: [index; 20], history: [index; 20] },
            memory: Mutex::new(VoterModel::new(Mutation::none())),
            who: Mutex::default(),
            is_up: AtomicBool::new(true),
            round_trip: Mutex::default(),
            lag: Mutex::default(),
            checks: Arc::default(),
            released: Mutex::default(),
            listeners: Mutex::default(),
        })
    };
    let voters: Vec<_> = (1..).zip(["a", "b", "c"]).map(voter).collect();
    for voter in &voters {
        voter.ripen();
    }
    voters
}

pub(super) fn set_up(voters: &[Arc<MemoryVoter>], is_up: bool) {
    for voter in voters {
        voter.is_up.store(is_up, Ordering::Relaxed);
    }
}
