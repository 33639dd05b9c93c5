//! The effects of a candidate's actions: the work that follows its leadership, and the checks of the
//! invariants.

use std::time::Duration;

use quorate_proto::{
    Action, Ballot, EndReason, GrantTerm, Moment, Operation, ResetKind, Term, VoterRequest, nanos,
};

use super::{Fault, Simulation, SimulationEvent, Trace};
use crate::client::{Client, Protocol};
use crate::coverage::Reached;
use crate::host::{BelievedLeadership, ObservedAttempt};
use crate::invariants::Invariant;

impl Simulation {
    /// Carries out an action. `shown_holder` is the holder in the observation just handled, if it was one.
    pub(super) fn act(&mut self, host: usize, action: &Action, shown_holder: Option<Ballot>) {
        match *action {
            Action::SendRequest { id, voter, ref request } => {
                self.watch_request(host, request, shown_holder);
                self.send(host, voter, id, request);
            }
            Action::Elected { term, until, .. } => self.on_elected(host, term, until),
            Action::Extended { until } => self.on_extended(host, until),
            Action::StopWork { .. } => self.stop_work(host),
            Action::Ended { reason, term } => self.on_ended(host, term, reason),
            Action::Recovered { .. } => self.coverage.note(Reached::Recovered),
            Action::RecoveryRefused { cause } => {
                self.note(Trace::Changes, || format!("c{host} cannot recover: {cause}"));
            }
            Action::AttemptFailed => {
                self.coverage.note(Reached::AttemptFailed);
                if self.hosts[host].attempt.rounds > 0 {
                    self.coverage.note(Reached::VerifyFailed);
                }
                self.hosts[host].ballot = None;
            }
            Action::Verified { request, term } => self.on_verified(host, request, term),
            Action::EpochReset { kind, floor } => {
                self.note(Trace::Changes, || format!("c{host} RESETS the epoch: {kind:?}, floor {floor}"));
                self.watch_floor(floor);
                self.coverage.note(match kind {
                    ResetKind::First => Reached::ResetFirst,
                    ResetKind::Forgotten => Reached::ResetForgotten,
                    ResetKind::Unreadable => Reached::ResetUnreadable,
                });
            }
            Action::Halted { .. } | Action::TtlsApart { .. } => {
                self.note(Trace::Changes, || format!("c{host} {action:?}"));
            }
            Action::Inert(inertia) => {
                self.note(Trace::Changes, || format!("c{host} inert: {inertia:?}"));
                self.hosts[host].is_inert = inertia.is_some();
                if inertia.is_some() {
                    self.coverage.note(Reached::Inert);
                }
            }
        }
    }

    /// Follows attempts by their requests, and checks the promise about releases.
    fn watch_request(&mut self, host: usize, request: &VoterRequest, shown_holder: Option<Ballot>) {
        if let Operation::Join { floor: Some(term), .. }
        | Operation::Grant { term: GrantTerm::Adopt(term), .. } = request.operation
        {
            // A clock that is ahead is harmless until a floor is taken from it.
            let wall = self.hosts[host].wall;
            self.had_wrong_wall_clock |= wall.off_us > 1_000_000 && term >= wall.read_us(self.now_ns) / 1000;
        }

        let lacks_floors =
            matches!(request.operation, Operation::Join { .. }) && self.lacks_floors(host, request);
        let asking = &mut self.hosts[host];

        match request.operation {
            Operation::Grant { ballot, term: GrantTerm::Proposed(_) | GrantTerm::Free(_), .. }
                if asking.ballot.is_none() =>
            {
                asking.ballot = Some(ballot);
                asking.attempt = ObservedAttempt { begun_ns: self.now_ns, ..ObservedAttempt::default() };
            }
            Operation::Confirm { ballot, .. }
                if asking.ballot == Some(ballot)
                    && asking.belief.is_none()
                    && (asking.attempt.rounds == 0 || asking.attempt.round_ns != self.now_ns) =>
            {
                asking.attempt.rounds += 1;
                asking.attempt.round_ns = self.now_ns;
            }
            Operation::Join { floor: Some(term), ttl, .. } if lacks_floors => {
                self.watch_floor(term);
                self.hosts.iter_mut().for_each(|host| host.attempt.is_ttl_forgotten |= host.ttl > ttl);
                let promises = self.elections.iter_mut().filter_map(|name| name.promise.as_mut());
                promises.for_each(|promise| promise.is_ttl_forgotten |= promise.ttl > ttl);
            }
            Operation::Release { ballot } => {
                let leads_with = asking.belief.and_then(|belief| belief.ballot);
                if asking.work_running && leads_with == Some(ballot) {
                    self.report_violation(Invariant::ReleaseAfterWork, || {
                        format!("c{host} released before its work had stopped")
                    });
                }
                if self.hosts[host].dead_ballot == Some(ballot) {
                    self.coverage.note(Reached::PredecessorReleased);
                } else if shown_holder == Some(ballot) {
                    self.coverage.note(Reached::DeadBallotReleased);
                }
            }
            _ => {}
        }
    }

    /// Whether no quorum of the lists of this request has a floor.
    fn lacks_floors(&self, host: usize, request: &VoterRequest) -> bool {
        let members = (0..self.servers.len()).filter(|&server| self.servers[server].is_member);
        let (Some(_), Some(version)) = (&self.change, request.list) else {
            return members.count() <= self.scenario.voters / 2;
        };
        let lists = self.electorates[self.hosts[host].electorate].lists;
        !lists.list().at(version).is_quorum(lists.voters(members.collect()))
    }

    /// For a reset, or a join that is not a reseed: after a wrong wall clock the floor may be below earlier
    /// terms.
    fn watch_floor(&mut self, floor: Term) {
        if !self.had_wrong_wall_clock {
            return;
        }
        let lost = self.elections.iter_mut().filter_map(|name| name.begin_above(floor).then_some(()));
        if lost.count() > 0 {
            self.note(Trace::Changes, || "the clocks lied: a new order of terms begins".into());
        }
    }

    fn on_elected(&mut self, host: usize, term: Term, until: Moment) {
        let elected = &mut self.hosts[host];
        let name = &mut self.elections[elected.election];
        let until_ns = elected.expiry_true_ns(until);
        name.leaderships += 1;
        let leadership = name.leaderships;
        elected.belief =
            Some(BelievedLeadership { leadership, term, ballot: elected.ballot, until, until_ns });
        if let Some(ballot) = elected.ballot {
            elected.ballot_store.on_elected(ballot);
        }
        elected.work_running = true;
        elected.refused_since_ns = None;
        let life = elected.life;
        let begun_ns = elected.attempt.begun_ns;

        if elected.attempt.granted.is_some_and(|(min, max)| min != max) {
            self.coverage.note(Reached::Raise);
        }
        // An attempt has at most so many steps, so only a timeout that has backed off allows this.
        let steps = if self.addresses[host].len() == 1 { 2 } else { 4 };
        if self.now_ns - begun_ns > steps * crate::host::timeout_ns(elected.ttl) {
            self.coverage.note(Reached::ElectedBySlowVoters);
        }
        self.coverage.note(Reached::Elected);
        if self.hosts[host].election > 0 {
            self.coverage.note(Reached::ElectedElsewhere);
        }
        if self.hosts[host].tries.is_some() {
            self.coverage.note(if self.healed_ns.is_some() {
                Reached::TrySucceeded
            } else {
                Reached::LockTaken
            });
        }
        if self.servers.iter().any(|server| server.has_mismatched_list) {
            self.coverage.note(Reached::ElectedNextToOdd);
        }

        self.note(Trace::Changes, || format!("c{host} ELECTED, term {term}"));
        let name = &mut self.elections[self.hosts[host].election];
        name.has_led_since_healing |= self.healed_ns.is_some();
        if self.scenario.protocol == Protocol::Quorate
            && let Some(wrong) = name.completed.complete(term, begun_ns, self.now_ns)
        {
            self.report_violation(Invariant::Order, || format!("c{host}: {wrong}"));
        }

        self.check_exclusion(host);
        self.check_promise(host);

        // The leader claims the resource first.
        self.event_queue.add(self.now_ns, SimulationEvent::Acts { host, life });
        if self.exits_after_job(host) {
            let leaves_ns = self.now_ns + self.rng.below(self.base_ttl_ns);
            self.event_queue.add(leaves_ns, SimulationEvent::Leaves { host, life });
        }
    }

    fn on_extended(&mut self, host: usize, until: Moment) {
        let extended = &mut self.hosts[host];
        let until_ns = extended.expiry_true_ns(until);
        if let Some(belief) = &mut extended.belief {
            (belief.until, belief.until_ns) = (until, until_ns);
        }
        let refused_since_ns = extended.refused_since_ns;
        self.check_exclusion(host);
        let name = &mut self.elections[self.hosts[host].election];
        name.has_led_since_healing |= self.healed_ns.is_some();
        let order_is_lost = name.order_is_lost;
        // Responses to earlier confirms may still arrive as long as requests are remembered: 2 ttl.
        let timeout = 4 * self.elections[self.hosts[host].election].base_ttl_ns;
        if !order_is_lost && refused_since_ns.is_some_and(|since| self.now_ns > since + timeout) {
            self.report_violation(Invariant::NoZombie, || {
                format!("c{host} keeps a quorum with a refused term")
            });
        }
    }

    fn on_ended(&mut self, host: usize, term: Term, reason: EndReason) {
        self.note(Trace::Changes, || format!("c{host} ended term {term}: {reason:?}"));
        self.coverage.note(match reason {
            EndReason::Lapsed => Reached::Lapsed,
            EndReason::Resigned => Reached::Resigned,
            EndReason::Lost => Reached::Lost,
            EndReason::ClockDiverged => Reached::TripWire,
            EndReason::ClockStood => Reached::ClockStoodTripWire,
            _ => unreachable!("{reason:?} needs a counter of its own"),
        });
        if reason == EndReason::Resigned && self.hosts[host].work_running {
            self.report_violation(Invariant::ReleaseAfterWork, || {
                format!("c{host} resigned before its work had stopped")
            });
        }
        self.check_term_is_kept(host);
        self.hosts[host].belief = None;
        self.hosts[host].ballot = None;
        self.stop_work(host);
    }

    fn stop_work(&mut self, host: usize) {
        let base_ttl_ns = self.elections[self.hosts[host].election].base_ttl_ns;
        let stopped_ns = self.now_ns + self.rng.below(base_ttl_ns / 4);
        let life = self.hosts[host].life;
        self.event_queue.add(stopped_ns, SimulationEvent::WorkStopped { host, life });
    }

    /// The work asks whether it may act, and if so, sends an act to the resource.
    pub(super) fn on_act(&mut self, host: usize, life: u32, again: &SimulationEvent) {
        if !self.is_awake(host, life, again) {
            return;
        }
        let acting = &self.hosts[host];
        let Some(belief) = acting.belief.filter(|_| acting.work_running) else { return };
        let until = acting.client.as_ref().and_then(Client::until);
        if until.is_some_and(|until| acting.moment(self.now_ns).is_before(until)) {
            let arrival_ns = self.now_ns + self.delay_ns();
            self.event_queue.add(
                arrival_ns,
                SimulationEvent::ActArrives { host, leadership: belief.leadership, term: belief.term },
            );
        }
        let next_ns = self.now_ns + self.rng.between(self.base_ttl_ns / 8, self.base_ttl_ns / 2);
        self.event_queue.add(next_ns, *again);
    }

    pub(super) fn on_act_arrives(&mut self, host: usize, leadership: u64, term: Term) {
        self.coverage.event(self.now_ns, 32);
        let name = &mut self.elections[self.hosts[host].election];
        let order_is_lost = name.order_is_lost;
        if name.resource.accepts(term) {
            self.on_act_accepted(host, leadership, term);
            return;
        }
        self.coverage.note(Reached::ActRefused);
        let acting = &mut self.hosts[host];
        if acting.believes(self.now_ns).is_some_and(|belief| belief.leadership == leadership) {
            acting.refused_since_ns.get_or_insert(self.now_ns);
            if !order_is_lost {
                self.report_violation(Invariant::Order, || {
                    format!("the resource refuses term {term} of c{host}, which leads")
                });
            }
        }
    }

    fn on_act_accepted(&mut self, host: usize, leadership: u64, term: Term) {
        self.coverage.note(Reached::ActAccepted);
        let name = &mut self.elections[self.hosts[host].election];
        let newest = name.newest_acted;
        let order_is_lost = name.order_is_lost;
        name.newest_acted = newest.max(leadership);
        if let Some(before) = name.resource.goes_back(term) {
            self.report_violation(Invariant::Resource, || format!("accepted term {term} after {before}"));
        }
        if leadership < newest {
            self.coverage.note(Reached::LateActAccepted);
            if self.scenario.protocol == Protocol::Quorate && !order_is_lost {
                self.report_violation(Invariant::Order, || {
                    format!("an act of term {term} was accepted after one of a later leadership")
                });
            }
        }
    }

    /// Checks that no other candidate believes that it leads.
    pub(super) fn check_exclusion(&mut self, host: usize) {
        let Some(belief) = self.hosts[host].believes(self.now_ns) else { return };
        let name = self.hosts[host].election;
        let mut rivals =
            (0..self.hosts.len()).filter(|&other| other != host && self.hosts[other].election == name);
        let rival = rivals.find_map(|other| Some((other, self.hosts[other].believes(self.now_ns)?)));
        if let Some((other, rival)) = rival {
            if self.is_unknown_to(other, host) {
                self.coverage.note(Reached::LongerTtlForgotten);
                return;
            }
            self.report_violation(Invariant::Exclusion, || {
                format!("two leaders: c{host} in term {} and c{other} in term {}", belief.term, rival.term)
            });
        }
    }

    /// The one limit of docs/reference/guarantees.md that simulations can reach: a majority lost its data
    /// during a leadership, and neither the voters nor the next leader know its longer ttl. The next leader
    /// has still waited for the ttl that it knows.
    fn is_unknown_to(&self, leader: usize, next: usize) -> bool {
        let leader = &self.hosts[leader];
        let end_ns = leader.belief.map_or(0, |belief| belief.until_ns);
        leader.attempt.is_ttl_forgotten && self.has_waited_for_known_ttl(next, leader.ttl, end_ns)
    }

    /// Whether a lease of a forgotten `ttl`, which ends then, outlasts the wait of `next` only by what `next`
    /// cannot know.
    pub(super) fn has_waited_for_known_ttl(&self, next: usize, ttl: Duration, end_ns: u64) -> bool {
        let known = self.hosts[next].ttl.max(self.hosts[next].longest_ttl_read);
        !matches!(self.scenario.fault, Fault::Beyond(_))
            && end_ns.saturating_sub(self.now_ns) < nanos(ttl.saturating_sub(known))
    }

    /// Checks that a verified leader was the newest at some instant after the request.
    fn on_verified(&mut self, host: usize, request: u64, term: Option<Term>) {
        let Some(term) = term else { return };
        self.coverage.note(Reached::Verified);
        let name = &self.elections[self.hosts[host].election];
        if let Some(newer) = name.completed.newer_than(term, request)
            && !name.order_is_lost
        {
            self.report_violation(Invariant::Verify, || {
                format!("c{host} verified term {term} after term {newer} had begun")
            });
        }
    }
}
