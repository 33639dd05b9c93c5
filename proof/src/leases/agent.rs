//! An agent: one candidate, which campaigns while clients wait, and holds each leadership for the first of them.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_proto::lease::{Deadlines, Lease, Promise, StopReason};
use quorate_proto::{
    Action, CandidateSettings, Cooldown, Event, LeasePolicy, Moment, ResetPolicy, Term, Timing,
    default_fence_margin, default_stop_grace,
};

use super::client::Response;
use super::{CLIENTS_PER_AGENT, Happening, Met, RATE_BOUND_PPM, VOTERS, World};
use crate::client::{Client, Protocol};
use crate::host::Host;
use crate::rng::Rng;

/// Names a lease. No two are equal, whichever agent gave them.
pub(super) type LeaseId = u64;

/// A request of a client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) client: usize,
    /// On the client's clock. The agent does not read it; it comes back with the response, and names the connection.
    pub(super) sent: Moment,
    pub(super) route: Route,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Route {
    Take,
    /// The connection of the `Take` that was sent at the same instant is closed.
    Close,
    Keep {
        id: LeaseId,
        waits: bool,
    },
    Delete(LeaseId),
}

/// A request, and when the agent read it.
type Received = (Request, Moment);

struct Held {
    id: LeaseId,
    term: Term,
    lease: Lease,
    open_keep: Option<Received>,
    has_resigned: bool,
}

pub(super) struct Agent {
    /// The process, with its candidate, and the clocks of its machine.
    pub(super) host: Host,
    pub(super) cut_until_ns: u64,
    waiting: VecDeque<Received>,
    held: Option<Held>,
    lease_wake_ns: u64,
    campaigns: bool,
    is_ending: bool,
    /// The process before this one was killed while it led, and no other has led since.
    follows_own_crash: bool,
}

impl Agent {
    pub(super) fn drawn(rng: &mut Rng, ttl: Duration) -> Self {
        Self {
            host: Host::drawn(rng, ttl, RATE_BOUND_PPM),
            cut_until_ns: 0,
            waiting: VecDeque::new(),
            held: None,
            lease_wake_ns: u64::MAX,
            campaigns: false,
            is_ending: false,
            follows_own_crash: false,
        }
    }

    pub(super) fn wake_ns(&self) -> u64 {
        self.host.wake_ns.min(self.lease_wake_ns).max(self.host.paused_until_ns)
    }

    fn claim(&self) -> Option<Deadlines> {
        let until = self.host.client.as_ref()?.until()?;
        let hard = until.minus(default_fence_margin(self.host.ttl));
        Some(Deadlines { soft: hard.minus(default_stop_grace(self.host.ttl)), hard, until })
    }
}

impl World {
    pub(super) fn start_agent(&mut self, agent: usize) {
        let started = &mut self.agents[agent];
        if self.now_ns < started.host.asleep_until_ns {
            return self.events.add(started.host.asleep_until_ns, Happening::AgentStarts { agent });
        }
        let settings = CandidateSettings {
            timing: Timing::from_ttl(started.host.ttl),
            voters: quorate_proto::VoterList::of(VOTERS),
            on_epoch_reset: ResetPolicy::Continue,
            policy: if self.rng.happens(300) { LeasePolicy::Lock } else { LeasePolicy::Election },
            trust_servers: quorate_proto::TrustServers::None,
            planted: self.planted,
        };
        started.host.client = Some(Client::new(Protocol::Quorate, settings, self.rng.fork()));
        (started.host.started_ns, started.campaigns) = (self.now_ns, true);
        self.settle(agent);
    }

    /// Ends the process, and starts another one on the same machine. Clients that wait see their connections close.
    pub(super) fn restart_agent(&mut self, agent: usize) {
        let ended = &mut self.agents[agent];
        ended.follows_own_crash = ended.claim().is_some();
        ended.host.die();
        (ended.held, ended.lease_wake_ns, ended.is_ending) = (None, u64::MAX, false);
        self.refuse_waiting(agent);
        let start_ns = self.now_ns + self.rng.magnitude(self.ttl_ns / 1000, self.ttl_ns);
        self.events.add(start_ns, Happening::AgentStarts { agent });
    }

    pub(super) fn terminate_agent(&mut self, agent: usize) {
        self.agents[agent].is_ending = true;
        self.refuse_waiting(agent);
        self.stop_lease(agent, StopReason::Shutdown);
        self.settle(agent);
    }

    fn refuse_waiting(&mut self, agent: usize) {
        while let Some((request, _)) = self.agents[agent].waiting.pop_front() {
            self.respond(request, None);
        }
    }

    /// Whether this life of an agent runs. While it hangs, the event is put off.
    pub(super) fn is_awake(&mut self, agent: usize, life: u32, happening: &Happening) -> bool {
        let host = &self.agents[agent].host;
        if host.life != life || host.client.is_none() {
            return false;
        }
        if self.now_ns < host.paused_until_ns {
            self.events.add(host.paused_until_ns, *happening);
        }
        self.now_ns >= host.paused_until_ns
    }

    pub(super) fn wake_agent(&mut self, agent: usize) {
        // The lease's task may run before the candidate's, and see a claim that is out of date.
        if self.rng.happens(500) {
            self.serve_lease(agent);
        }
        self.send_event(agent, Event::Wake);
        self.settle(agent);
    }

    pub(super) fn on_request(&mut self, request: Request) {
        let agent = request.client / CLIENTS_PER_AGENT;
        let asked = &mut self.agents[agent];
        let received = (request, asked.host.moment(self.now_ns));
        match (request.route, &mut asked.held) {
            (Route::Take, _) if !asked.is_ending => asked.waiting.push_back(received),
            (Route::Close, _) => {
                asked.waiting.retain(|(open, _)| (open.client, open.sent) != (request.client, request.sent));
            }
            (Route::Keep { id, waits }, Some(held)) if held.id == id => {
                let due = if waits { held.open_keep.replace(received) } else { Some(received) };
                if let Some(due) = due {
                    self.promise(agent, due);
                }
            }
            (Route::Delete(id), Some(held)) if held.id == id => held.lease.delete(),
            (Route::Take | Route::Keep { .. }, _) => self.respond(request, None),
            (Route::Delete(_), _) => {}
        }
        self.settle(agent);
    }

    /// Responds to a request for the present lease.
    fn promise(&mut self, agent: usize, (request, received): Received) {
        let asked = &mut self.agents[agent];
        let now = asked.host.moment(self.now_ns);
        let claim = asked.claim();
        let promise = |held: &mut Held| Some((held.id, held.term, held.lease.keep(received, now, claim)?));
        let body = asked.held.as_mut().and_then(promise);
        self.respond(request, body);
    }

    fn respond(&mut self, request: Request, body: Option<(LeaseId, Term, Promise)>) {
        self.transmit(&Happening::ResponseArrives(Response { request, body }));
    }

    /// Lets the candidate handle an event, and carries out its actions. Call [`settle`](Self::settle) afterwards.
    pub(super) fn send_event(&mut self, agent: usize, event: Event) {
        let now = self.agents[agent].host.now(self.now_ns);
        self.agents[agent].host.client.iter_mut().for_each(|candidate| candidate.handle(now, event));
        while let Some(action) = self.agents[agent].host.client.as_mut().and_then(Client::poll_action) {
            match action {
                Action::Ask { id, voter, request } => self.ask_voter(agent, voter, id, &request),
                Action::Elected { term, .. } => self.on_elected(agent, term),
                Action::StopWork { reason } | Action::Ended { reason, .. } => {
                    self.stop_lease(agent, StopReason::Ended(reason));
                }
                _ => {}
            }
        }
    }

    fn on_elected(&mut self, agent: usize, term: Term) {
        let elected = &self.agents[agent];
        if elected.follows_own_crash && self.now_ns - elected.host.started_ns < self.ttl_ns {
            self.meet(Met::ElectedByMarks);
        }
        self.agents.iter_mut().for_each(|agent| agent.follows_own_crash = false);
        let elected = &mut self.agents[agent];
        let (Some(claim), Some(first)) = (elected.claim(), elected.waiting.pop_front()) else {
            unreachable!("a candidate campaigns only while a client waits")
        };
        self.leases_given += 1;
        let lease = Lease::new(claim, 2 * elected.host.ttl, self.planted);
        elected.held =
            Some(Held { id: self.leases_given, term, lease, open_keep: None, has_resigned: false });
        self.promise(agent, first);
    }

    fn stop_lease(&mut self, agent: usize, reason: StopReason) {
        let now = self.agents[agent].host.moment(self.now_ns);
        self.agents[agent].held.iter_mut().for_each(|held| held.lease.stop(now, reason));
    }

    /// Does what is due after an event, and sets the timers.
    pub(super) fn settle(&mut self, agent: usize) {
        self.serve_lease(agent);
        let settled = &mut self.agents[agent];
        if settled.is_ending && settled.held.is_none() {
            self.send_event(agent, Event::Resign { cooldown: Cooldown::ForGood });
            return self.restart_agent(agent);
        }
        let is_wanted = settled.held.is_some() || !settled.waiting.is_empty();
        if std::mem::replace(&mut settled.campaigns, is_wanted) != is_wanted {
            self.send_event(
                agent,
                if is_wanted { Event::Campaign } else { Event::Resign { cooldown: Cooldown::ForGood } },
            );
        }
        let Agent { host, held, lease_wake_ns, .. } = &mut self.agents[agent];
        // With a planted bug a deadline may pass without effect, and would wake the agent again and again.
        let is_ahead = |deadline: &Moment| !deadline.is_at_or_before(host.moment(self.now_ns));
        host.set_wake(self.now_ns, held.as_ref().map(|held| held.lease.next_deadline()).filter(is_ahead));
        *lease_wake_ns = host.wake_ns;
        host.set_wake(self.now_ns, host.client.as_ref().and_then(Client::poll_timeout));
    }

    fn serve_lease(&mut self, agent: usize) {
        let serving = &mut self.agents[agent];
        let now = serving.host.moment(self.now_ns);
        let claim = serving.claim();
        let Some(held) = &mut serving.held else { return };
        held.lease.check(now, claim);
        let lease = held.lease;
        let is_due = lease.has_update(now, claim) || lease.may_release(now);
        let is_given_up = lease.stop_reason().is_some() || lease.may_release(now);
        let resigns = is_given_up && !std::mem::replace(&mut held.has_resigned, true);
        if let Some(open) = held.open_keep.take_if(|_| is_due) {
            self.meet(Met::KeptOpen);
            self.promise(agent, open);
        }
        if resigns {
            self.send_event(agent, Event::Resign { cooldown: Cooldown::For(Duration::ZERO) });
        }
        if self.agents[agent].held.take_if(|held| held.lease.may_release(now)).is_some() {
            let how = if lease.is_deleted() { "after a DELETE" } else { "without a DELETE" };
            self.note(&format!("agent {agent} releases {how}"));
            if !lease.is_deleted() {
                self.meet(Met::Expired);
            }
            self.send_event(agent, Event::WorkStopped);
        }
    }
}
