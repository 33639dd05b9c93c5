//! A client: it asks for the name, works for a while or until it must stop, says so, and asks again.

use quorate_proto::lease::{ClientLease, Promise};
use quorate_proto::{Moment, Term};

use super::agent::{LeaseId, Request, Route};
use super::{CLIENTS_PER_AGENT, Happening, Met, RATE_BOUND_PPM, World};
use crate::clock::Clock;
use crate::rng::Rng;

/// A response under way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Response {
    pub(super) request: Request,
    /// `None`: refused, or over.
    pub(super) body: Option<(LeaseId, Term, Promise)>,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Idle,
    Asking {
        sent: Moment,
        gives_up_ns: u64,
    },
    /// The first response did not let the work begin.
    Taken(LeaseId),
    Working {
        id: LeaseId,
        lease: ClientLease,
        /// When the work ends, unless the lease does before.
        done_ns: u64,
        is_stopping: bool,
    },
}

pub(super) struct LeaseClient {
    /// `CLOCK_BOOTTIME`, the only one that it reads. On the agent's host it would have the agent's rate.
    clock: Clock,
    state: State,
    /// It lets the agent hold each `keep` open.
    waits: bool,
    pub(super) frozen_until_ns: u64,
}

impl LeaseClient {
    pub(super) fn drawn(rng: &mut Rng) -> Self {
        let clock = Clock::drawn(rng, RATE_BOUND_PPM);
        Self { clock, state: State::Idle, waits: rng.happens(500), frozen_until_ns: 0 }
    }

    fn moment(&self, true_ns: u64) -> Moment {
        let shown_ns = self.clock.read(true_ns);
        Moment::from_nanos(shown_ns, shown_ns)
    }

    /// Whether it would let its work run at that instant, frozen or not.
    pub(super) fn believes(&self, true_ns: u64) -> bool {
        matches!(self.state, State::Working { lease, .. } if !lease.has_ended(self.moment(true_ns)))
    }

    /// The process ends without a word. Another one takes its place at `next_ns`.
    pub(super) fn die(&mut self, next_ns: u64) {
        (self.state, self.frozen_until_ns) = (State::Idle, self.frozen_until_ns.max(next_ns));
    }

    /// Gives a request up by then at the latest.
    pub(super) fn give_up_waiting(&mut self, true_ns: u64) {
        if let State::Asking { gives_up_ns, .. } = &mut self.state {
            *gives_up_ns = true_ns;
        }
    }
}

impl World {
    /// What a client does about ten times in a ttl.
    pub(super) fn act(&mut self, client: usize) {
        let next_ns = self.now_ns + self.rng.between(self.ttl_ns / 20, self.ttl_ns / 5);
        self.events.add(next_ns, Happening::ClientActs { client });
        let acting = &mut self.clients[client];
        let now = acting.moment(self.now_ns);
        let waits = acting.waits;
        match &mut acting.state {
            State::Idle => {
                let gives_up_ns = self.now_ns + self.rng.magnitude(self.ttl_ns / 4, 128 * self.ttl_ns);
                acting.state = State::Asking { sent: now, gives_up_ns };
                self.request(client, now, Route::Take);
            }
            &mut State::Asking { sent, gives_up_ns } => {
                if self.now_ns >= gives_up_ns || self.agents[client / CLIENTS_PER_AGENT].host.client.is_none()
                {
                    acting.state = State::Idle;
                    self.request(client, sent, Route::Close);
                }
            }
            &mut State::Taken(id) => self.request(client, now, Route::Keep { id, waits: false }),
            &mut State::Working { id, lease, done_ns, .. }
                if lease.has_ended(now) || self.now_ns >= done_ns =>
            {
                if lease.has_ended(now) {
                    self.meet(Met::WorkedToTheEnd);
                }
                self.note(&format!("client {client} has ended its work"));
                self.delete(client, id);
            }
            State::Working { id, lease, done_ns, is_stopping } => {
                if !lease.may_work(now) && !std::mem::replace(is_stopping, true) {
                    *done_ns = self.now_ns + self.rng.magnitude(self.ttl_ns / 16, 4 * self.ttl_ns);
                }
                let id = *id;
                self.request(client, now, Route::Keep { id, waits });
            }
        }
    }

    fn request(&mut self, client: usize, sent: Moment, route: Route) {
        let life = self.agents[client / CLIENTS_PER_AGENT].host.life;
        self.transmit(&Happening::RequestArrives { life, request: Request { client, sent, route } });
    }

    fn delete(&mut self, client: usize, id: LeaseId) {
        self.clients[client].state = State::Idle;
        self.request(client, self.clients[client].moment(self.now_ns), Route::Delete(id));
    }

    pub(super) fn on_response(&mut self, Response { request, body }: Response) {
        let client = request.client;
        match (self.clients[client].state, request.route) {
            (State::Asking { sent, .. }, Route::Take) if sent == request.sent => self.begin(request, body),
            (State::Taken(id), Route::Keep { id: kept, .. }) if id == kept => self.begin(request, body),
            (State::Working { id, .. }, Route::Keep { id: kept, .. }) if id == kept => {
                self.on_kept(request, body.map(|(.., promise)| promise));
            }
            (_, Route::Take) if body.is_some() => self.meet(Met::Abandoned),
            _ => {}
        }
    }

    fn begin(&mut self, Request { client, sent, route }: Request, body: Option<(LeaseId, Term, Promise)>) {
        let Some((id, term, promise)) = body else {
            self.clients[client].state = State::Idle;
            return;
        };
        let now = self.clients[client].moment(self.now_ns);
        match ClientLease::begin(sent, now, promise, self.planted) {
            Some(lease) => {
                let done_ns = self.now_ns + self.rng.magnitude(self.ttl_ns / 8, 32 * self.ttl_ns);
                self.clients[client].state = State::Working { id, lease, done_ns, is_stopping: false };
                if matches!(route, Route::Keep { .. }) {
                    self.meet(Met::BeganAfterKeep);
                }
                self.check_beginning(client, term);
            }
            None if promise.reason.is_some() => self.delete(client, id),
            None => self.clients[client].state = State::Taken(id),
        }
    }

    fn on_kept(&mut self, Request { client, sent, .. }: Request, promise: Option<Promise>) {
        let now = self.clients[client].moment(self.now_ns);
        let State::Working { lease, .. } = &mut self.clients[client].state else { return };
        let end_before = lease.ends_at();
        lease.kept(sent, now, promise);
        if !lease.may_work(now) && lease.ends_at() != end_before {
            self.meet(Met::Drained);
        }
        match promise {
            None => self.meet(Met::ToldOver),
            Some(Promise { reason: Some(reason), .. }) => self.meet(Met::Told(reason.word())),
            Some(Promise { stop_in, .. }) if sent.plus(stop_in).is_before(now) => {
                self.meet(Met::LateResponse);
            }
            Some(_) => {}
        }
        self.check_exclusion();
    }
}
