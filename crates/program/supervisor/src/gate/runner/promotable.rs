//! A command that runs on every candidate, leader or not: started, restarted, and stopped with the candidate.

use std::pin::Pin;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, whole_ms};
use quorate_work_contract::WorkState;

use super::cleanup::{Cleanup, NO_TERM};
use super::roles::{PromotedTerm, Roles};
use super::work::{KillReason, ProcessTree, SWEEP_PAUSE};
use super::{GateCommand, Report, Runner, stops_standby};
use crate::gate::health::Check;
use crate::guardian::Task;

/// How long killed processes may take to exit before that is logged, if no lease depends on it.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest time between two checks while nothing is pending. Every event wakes the loop earlier.
const IDLE: Duration = Duration::from_mins(1);

struct PromotableProcess {
    /// Until all processes of the command have ended.
    work: Option<ProcessTree>,
    /// Completes with the reason once the command has failed its health check too often.
    unhealthy: Pin<Box<dyn Future<Output = String>>>,
    /// The command is not started before.
    next_start: Moment,
    /// When it is killed, if it has ended by itself or is to end with this candidate.
    limit: Option<Moment>,
    /// When the drain timeout ends, once this candidate was asked to end.
    last: Option<Moment>,
    acting: Option<PromotedTerm>,
    /// Only while there is no `work`.
    cleanup: Option<Cleanup>,
    has_election: bool,
}

impl Runner {
    /// Runs until the election has ended and no process of the command is left.
    pub(super) async fn run_promotable(&mut self, roles: &Roles) {
        let mut moves = self.leadership.deadline_changes();
        let mut node = PromotableProcess {
            work: None,
            unhealthy: Box::pin(std::future::pending()),
            next_start: clock::now().at,
            limit: None,
            last: None,
            acting: None,
            cleanup: self.begin_cleanup(roles, NO_TERM, None),
            has_election: true,
        };
        self.report(Report::Preparing(node.cleanup.is_some()));
        loop {
            let any_left = self.children.reap();
            let now = clock::now();
            if let Some(work) = &mut node.work {
                work.record_exit(now.at);
                if !any_left {
                    self.promotable_ended(&mut node, roles);
                }
            }
            if let Some(cleanup) = node.cleanup.take_if(|cleanup| self.poll_cleanup(cleanup, now.at)) {
                self.after_cleanup(&mut node, roles, cleanup.elected);
            }
            if node.work.is_none() && node.cleanup.is_none() && !node.has_election {
                return;
            }
            self.update_promotable(&mut node, roles, now);
            let wake = node.wake(now.at, roles);
            tokio::select! {
                biased;
                order = self.gate_commands.recv(), if node.has_election => self.handle_promotable_command(&mut node, roles, order),
                () = self.children.changed() => {}
                _ = moves.changed() => {}
                () = self.shutdown.cancelled(), if node.last.is_none() => {}
                // If the kernel refuses the timer, this loop checks again at once.
                rung = self.alarm.wait(wake, now.at) => drop(rung),
                signal = self.forwards.next() => match &mut node.work {
                    Some(work) => work.forward(signal, clock::now().at),
                    None if stops_standby(signal) => self.end_without_command(signal),
                    None => {}
                },
                why = &mut node.unhealthy => self.handle_unhealthy(&mut node, &why),
            }
        }
    }

    fn handle_promotable_command(
        &mut self,
        node: &mut PromotableProcess,
        roles: &Roles,
        order: Option<GateCommand>,
    ) {
        node.has_election = order.is_some();
        if let Some(acting) = &mut node.acting {
            let end = self.apply_command(&mut acting.lease, order);
            return acting.end_by(end);
        }
        if let Some(cleanup) = &mut node.cleanup {
            return cleanup.apply_command(order);
        }
        match order {
            // `Close` follows at once.
            Some(GateCommand::Open(_)) if self.shutdown.is_cancelled() => {}
            Some(GateCommand::Open(term)) => self.lead_promotable(node, roles, term),
            // The election may have ended.
            Some(GateCommand::Close(_, done)) => drop(done.send(())),
            None => {}
        }
    }

    /// Campaigns again. Promotes the command if this candidate was elected during the demotion.
    fn after_cleanup(&mut self, node: &mut PromotableProcess, roles: &Roles, elected: Option<Term>) {
        self.report(Report::Preparing(false));
        let Some(term) = elected.filter(|_| !self.shutdown.is_cancelled()) else { return };
        self.lead_promotable(node, roles, term);
    }

    fn lead_promotable(&mut self, node: &mut PromotableProcess, roles: &Roles, term: Term) {
        if node.work.is_none() {
            // The pause before the next start is over: this candidate has not campaigned during it.
            self.start_promotable(node);
        }
        if node.work.as_ref().is_some_and(|work| work.end.is_none()) {
            node.acting = self.promote(roles, term);
            return;
        }
        let pause = self.back_off_from_start(Duration::ZERO);
        tracing::warn!(election = %self.leadership.election(), term, pause_ms = whole_ms(pause),
            "the command does not run: handing over");
    }

    /// A leader hands over. A standby does not campaign while it is unhealthy, and for a pause after that.
    fn handle_unhealthy(&mut self, node: &mut PromotableProcess, why: &str) {
        if let (Some(work), Some(_)) = (&node.work, &node.acting) {
            self.resign_unhealthy(work, why);
        } else {
            if !clock::now().at.is_before(self.failed_until) {
                tracing::warn!(election = %self.leadership.election(), why,
                    "the work is unhealthy: not campaigning until it is healthy");
            }
            self.hand_over(self.plan.backoffs.health.shortest(), true);
        }
        // The start period of this process is over.
        let check = self.plan.health.clone().map(|check| Check { start_period: Duration::ZERO, ..check });
        node.unhealthy = self.unhealthy(check, None);
    }

    /// Starts, demotes, stops or kills the command, as deadlines and events require.
    fn update_promotable(&mut self, node: &mut PromotableProcess, roles: &Roles, now: Now) {
        let Task { drain_timeout, stop_grace, stop_signal, .. } = self.plan.task;
        if self.shutdown.is_cancelled() || !node.has_election {
            node.last.get_or_insert_with(|| now.at.plus(drain_timeout));
        } else if node.work.is_none() && node.cleanup.is_none() && !now.at.is_before(node.next_start) {
            self.start_promotable(node);
        }
        if let Some(mut acting) = node.acting.take() {
            let has_ended = node.work.as_ref().is_none_or(|work| work.end.is_some());
            if self.poll_demoted(&mut acting, roles, has_ended, now) {
                self.demoted(acting);
            } else {
                node.acting = Some(acting);
            }
        }
        let Some(work) = &mut node.work else { return };
        // A demotion is a descendant, too. It must not be stopped with the processes that the command left behind.
        let is_demoting = node.acting.as_ref().is_some_and(PromotedTerm::is_demoting);
        if node.limit.is_none() && work.end.is_some() && !is_demoting {
            let left = work.left_to_stop(drain_timeout);
            node.limit = Some(now.at.plus(left.unwrap_or(stop_grace)));
            if left.is_none() && !work.was_killed() {
                self.cut_off_children(work, "server_ended");
            }
            if let Some(acting) = &node.acting {
                self.report(Report::Work(acting.lease.term, WorkState::Stopping));
            }
        } else if let (None, None, Some(last)) = (node.limit, &node.acting, node.last) {
            tracing::info!(election = %self.leadership.election(), "stopping the command");
            work.request_stop(stop_signal);
            // A demotion may have used up most of the drain timeout.
            node.limit = Some(last.latest(now.at.plus(stop_grace)));
        }
        if node.limit.is_some() || work.end.is_some() {
            // A health check that hangs would count as a process that is left.
            node.unhealthy = Box::pin(std::future::pending());
        }
        let limits = [node.limit, node.acting.as_ref().and_then(PromotedTerm::limit)];
        let kill_at = limits.into_iter().flatten().reduce(Moment::earliest);
        if kill_at.is_some_and(|limit| !now.at.is_before(limit)) {
            let reason =
                node.acting.as_ref().map_or(KillReason::StopTimeout, |acting| acting.kill_reason(now.at));
            self.kill(
                work,
                reason,
                now.at,
                node.acting.as_ref().map_or(EXIT_TIMEOUT, |acting| acting.lease.exit_timeout()),
            );
        } else if !is_demoting && let Some(kill_at) = kill_at {
            let hard = node.acting.as_ref().map_or(kill_at, |acting| acting.lease.claim.hard);
            work.signal_leftovers(&self.plan, kill_at.earliest(hard), now.at);
        }
        if node.acting.is_some() {
            self.priority.follow_quota(self.plan.isolation);
            work.rights.check(now.at);
            self.resign_if_stuck(work, now.at);
        }
    }

    fn start_promotable(&mut self, node: &mut PromotableProcess) {
        let now = clock::now().at;
        let election = self.leadership.election().to_owned();
        match self.start_command(None) {
            Ok(child) => {
                tracing::info!(%election, pid = child.pid.as_raw(), "command started");
                node.work = Some(ProcessTree::new(child, &election, None, now));
                node.unhealthy = self.unhealthy(self.plan.health.clone(), None);
            }
            Err(error) => {
                let pause = self.back_off_from_start(Duration::ZERO);
                tracing::error!(%election, %error, pause_ms = whole_ms(pause), "the command cannot be started");
                node.next_start = now.plus(pause);
            }
        }
    }

    /// All processes have ended. Decides what follows before reporting "closed", because the election may end then.
    fn promotable_ended(&mut self, node: &mut PromotableProcess, roles: &Roles) {
        let Some(work) = node.work.take() else { return };
        node.limit = None;
        node.unhealthy = Box::pin(std::future::pending());
        let acting = node.acting.take();
        let is_ending = node.last.is_some() || self.shutdown.is_cancelled();
        let reason =
            acting.as_ref().and_then(PromotedTerm::reason).or(is_ending.then_some(EndReason::Resigned));
        let ending = self.ended(&work, reason, acting.as_ref().map(|acting| &acting.lease));
        if let Some(outcome) = self.outcome_of(&ending) {
            self.end(outcome);
        } else {
            let pause = self.back_off(&ending);
            node.next_start = clock::now().at.plus(pause);
            tracing::info!(election = %self.leadership.election(), pause_ms = whole_ms(pause),
                "the command has ended: not campaigning until it is started again");
        }
        let Some(mut acting) = acting else { return };
        if !acting.was_demoted() {
            node.cleanup = self.begin_cleanup(roles, acting.lease.term, node.last);
        }
        match &mut node.cleanup {
            // The next leader does not wait for a second attempt.
            Some(cleanup) if !acting.is_refused() => cleanup.closing = Some(acting.lease.closing),
            Some(_) => {
                self.report(Report::Preparing(true));
                acting.report_closed();
            }
            None => acting.report_closed(),
        }
    }
}

impl PromotableProcess {
    /// When to check the deadlines again, at the latest.
    fn wake(&self, now: Moment, roles: &Roles) -> Moment {
        let start = Some(self.next_start).filter(|start| self.work.is_none() && now.is_before(*start));
        let sweep = self.work.as_ref().filter(|work| work.was_killed()).map(|_| now.plus(SWEEP_PAUSE));
        let acting = self.acting.as_ref().map(|acting| acting.wake(roles));
        let cleanup = self.cleanup.as_ref().map(|cleanup| cleanup.limit);
        let search =
            self.work.as_ref().and_then(|work| work.next_search).filter(|search| now.is_before(*search));
        let next = [start, self.limit, acting, cleanup, search].into_iter().flatten();
        // The limits of a killed process have passed already.
        sweep.unwrap_or_else(|| next.fold(now.plus(IDLE), Moment::earliest))
    }
}
