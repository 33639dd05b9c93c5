//! Promotes and demotes the process that runs on every candidate.
//!
//! Promise: the process is promoted only before `soft`, and demoted when leadership ends. The gate reports "closed"
//! only after the demotion has succeeded, or when no process is left. The process is killed if its demotion has not
//! succeeded by `hard`, or by the end of the drain timeout. The fence is up from before the promotion until then, as
//! around a command that runs only while leading. If the process ends without a demotion, `cleanup` takes over.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, end_word, whole_ms};
use quorate_work_contract::WorkState;
use serde::{Deserialize, Serialize};

use super::kill_deadline::Limit;
use super::lease::Lease;
use super::work::KillReason;
use super::{ExecOutcome, OnLost, Report, Runner, set_environment};
use crate::gate::children::Child;
use crate::guardian::{Task, work_command};
use crate::processes::ProcessExit;

/// Lines for `sh -c` that promote and demote the process. Exit code 0 means success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roles {
    /// Makes the process act for the term in `QUORATE_TERM`.
    pub promote: String,
    /// Makes the process stop acting for it.
    pub demote: String,
    /// A promotion that takes longer has failed.
    pub promote_timeout: Duration,
}

/// A term that the process may act for.
pub(super) struct PromotedTerm {
    pub(super) lease: Lease,
    /// The promotion or demotion that runs now.
    hook: Option<Hook>,
    /// Why the process must be demoted, and when it is killed if the demotion has not succeeded.
    end: Option<(EndReason, Limit)>,
    /// The demotion has failed, or has not ended in time.
    is_refused: bool,
    /// The demotion has succeeded after the process had ended.
    is_demoted: bool,
}

struct Hook {
    child: Child,
    begun: Moment,
    promotes: bool,
}

impl Runner {
    /// Starts to promote a running process.
    pub(super) fn promote(&mut self, roles: &Roles, term: Term) -> Option<PromotedTerm> {
        let now = clock::now();
        let lease = self.lease(term, now)?;
        let now = now.at;
        let election = self.leadership.election();
        tracing::info!(%election, term, "promoting the command");
        self.report(Report::Work(term, WorkState::Starting));
        // The fence first: the process may act as soon as the promotion has started.
        let started =
            self.fence.arm(&lease.claim, now).and_then(|()| self.spawn_hook(&roles.promote, term, true));
        match started {
            Ok(hook) => Some(PromotedTerm {
                lease,
                hook: Some(hook),
                end: None,
                is_refused: false,
                is_demoted: false,
            }),
            Err(error) => {
                tracing::error!(%election, term, %error, "the promotion cannot be started: handing over");
                self.disarm_fence();
                self.back_off_from_start(Duration::ZERO);
                None
            }
        }
    }

    fn spawn_hook(&self, line: &str, term: Term, promotes: bool) -> io::Result<Hook> {
        Ok(Hook { child: self.start_line(line, term)?, begun: clock::now().at, promotes })
    }

    /// Starts a promotion or demotion. It runs outside of the process's PID namespace, and dies with this program.
    pub(super) fn start_line(&self, line: &str, term: Term) -> io::Result<Child> {
        let command = ["sh", "-c", line].map(OsString::from).to_vec();
        let mut command = work_command(&Task { command, ..self.plan.task.clone() });
        command.process_group(0).stdin(Stdio::null());
        set_environment(&mut command, &self.environment(Some(term)));
        self.children.starter().start(command)
    }

    /// Carries on with a term. Returns whether the process has confirmed that it no longer acts for the term.
    pub(super) fn poll_demoted(
        &mut self,
        acting: &mut PromotedTerm,
        roles: &Roles,
        has_ended: bool,
        now: Now,
    ) -> bool {
        self.apply_renewals(&mut acting.lease, now.at);
        if acting.end.is_none() {
            let end = self.check_soft_deadline(&mut acting.lease, now);
            acting.end_by(end);
        }
        if let Some(hook) = &mut acting.hook {
            let Ok(ended) = hook.child.ended.try_recv() else {
                let is_late = !now.at.is_before(hook.begun.plus(roles.promote_timeout));
                if hook.promotes && (is_late || has_ended || acting.end.is_some()) {
                    // Not reaped yet, so no other process has this number.
                    let _ = killpg(hook.child.pid, Signal::SIGKILL);
                }
                let is_over = !hook.promotes && acting.limit().is_some_and(|limit| !now.at.is_before(limit));
                if is_over && !std::mem::replace(&mut acting.is_refused, true) {
                    tracing::error!(election = %self.leadership.election(), term = acting.lease.term,
                        "the demotion has not ended in time: killing the command");
                }
                return false;
            };
            let promotes = hook.promotes;
            let took = now.at.observer_elapsed(hook.begun);
            acting.hook = None;
            match (promotes, ended.code) {
                // Processes that it has started may be left, and will be killed.
                (promotes, code) if has_ended => acting.is_demoted = !promotes && code == 0,
                (false, 0) => return true,
                (false, code) => {
                    tracing::error!(election = %self.leadership.election(), term = acting.lease.term, code,
                        "the demotion failed: killing the command");
                    acting.is_refused = true;
                }
                (true, _) => self.record_promotion(acting, ended, took),
            }
        }
        if let Some((reason, _)) = acting.end.filter(|_| !has_ended && !acting.is_refused) {
            self.demote(acting, roles, reason);
        }
        false
    }

    fn demote(&self, acting: &mut PromotedTerm, roles: &Roles, reason: EndReason) {
        let election = self.leadership.election();
        let term = acting.lease.term;
        tracing::info!(%election, term, reason = end_word(reason), "demoting the command");
        self.report(Report::Work(term, WorkState::Stopping));
        match self.spawn_hook(&roles.demote, term, false) {
            Ok(hook) => acting.hook = Some(hook),
            Err(error) => {
                tracing::error!(%election, term, %error, "the demotion cannot be started: killing the command");
                acting.is_refused = true;
            }
        }
    }

    fn record_promotion(&mut self, acting: &PromotedTerm, ended: ProcessExit, took: Duration) {
        let election = self.leadership.election().to_owned();
        let term = acting.lease.term;
        let code = ended.code;
        let took_ms = whole_ms(took);
        if acting.end.is_some() {
            tracing::info!(%election, term, took_ms, "leadership ended during the promotion");
        } else if code == 0 {
            tracing::info!(%election, term, took_ms, "command promoted");
            self.report(Report::Work(term, WorkState::Ready));
        } else {
            let pause = self.back_off_from_start(took);
            tracing::error!(%election, term, code, took_ms, pause_ms = whole_ms(pause),
                "the promotion failed: handing over");
        }
    }

    /// The process goes on as a standby.
    pub(super) fn demoted(&mut self, acting: PromotedTerm) {
        self.disarm_fence();
        tracing::info!(election = %self.leadership.election(), term = acting.lease.term, "command demoted");
        self.report(Report::Work(acting.lease.term, WorkState::Stopped));
        if acting.reason().is_some_and(|reason| reason != EndReason::Resigned)
            && self.plan.on_lost == OnLost::Exit
        {
            self.end(ExecOutcome::Lost);
        }
        acting.report_closed();
    }
}

impl PromotedTerm {
    /// A later reason can only shorten the time.
    pub(super) fn end_by(&mut self, end: Option<(EndReason, Limit)>) {
        self.end = match (self.end, end) {
            (Some((reason, before)), Some((_, limit))) => Some((reason, before.and(limit))),
            (before, end) => before.or(end),
        };
    }

    pub(super) fn is_demoting(&self) -> bool {
        self.hook.as_ref().is_some_and(|hook| !hook.promotes)
    }

    /// Whether a demotion has failed, or has not ended in time.
    pub(super) fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Whether a demotion has succeeded, once no process is left.
    pub(super) fn was_demoted(&mut self) -> bool {
        let demotion = self.hook.as_mut().filter(|hook| !hook.promotes);
        let ended = demotion.and_then(|hook| hook.child.ended.try_recv().ok());
        self.is_demoted || ended.is_some_and(|ended| ended.code == 0)
    }

    pub(super) fn reason(&self) -> Option<EndReason> {
        self.end.map(|(reason, _)| reason)
    }

    /// When the process is killed.
    pub(super) fn limit(&self) -> Option<Moment> {
        let (_, limit) = self.end?;
        Some(if self.is_refused { Moment::default() } else { limit.instant(&self.lease.claim) })
    }

    pub(super) fn kill_reason(&self, now: Moment) -> KillReason {
        if self.lease.claim.is_past_hard(now) {
            KillReason::HardDeadline
        } else if self.is_refused {
            KillReason::NotDemoted
        } else {
            KillReason::StopTimeout
        }
    }

    /// When to check the deadlines again, at the latest.
    pub(super) fn wake(&self, roles: &Roles) -> Moment {
        let promotion = self.hook.as_ref().filter(|hook| hook.promotes);
        let late = promotion.map(|hook| hook.begun.plus(roles.promote_timeout));
        let next = self.limit().unwrap_or(self.lease.claim.soft);
        late.map_or(next, |late| late.earliest(next))
    }

    pub(super) fn report_closed(self) {
        for done in self.lease.closing {
            // The election may have ended.
            let _ = done.send(());
        }
    }
}
