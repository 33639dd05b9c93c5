//! Promotes and demotes the command that runs on every candidate.
//!
//! Promise: the command is promoted only before the soft deadline, and demoted when leadership ends. The work
//! is reported as stopped only after the demotion has succeeded, or when no process is left. The command is
//! killed if its demotion has not succeeded by the hard deadline, or by the end of the drain timeout. The
//! kill timer is armed from before the promotion until the demotion or kill, as for a command that runs only
//! while leading. If the command ends without a demotion, `cleanup` takes over.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Now, Term, end_reason_str, whole_ms};
use quorate_work_contract::{FailureCause, FailureDetail, WorkState};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::kill_deadline::KillDeadline;
use super::lease::Lease;
use super::policy::SupervisionPolicy;
use super::process_tree::KillReason;
use super::spawner::Spawner;
use super::{ElectionLink, Report, Transition};
use crate::command::children::Child;
use crate::command::kill_timer::KillTimer;
use crate::processes::ProcessExit;

/// Lines for `sh -c` that promote and demote the command. Exit code 0 means success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleHooks {
    /// The shell line that makes the command act as leader for the term in `QUORATE_TERM`.
    pub promote: String,
    /// The shell line that makes the command stop acting as leader.
    pub demote: String,
    /// The time after which an unfinished promotion counts as failed.
    pub promote_timeout: Duration,
}

/// One term of a command that runs on every candidate, from its promotion to its demotion.
pub(super) struct PromotedTerm {
    link: Rc<ElectionLink>,
    roles: RoleHooks,
    pub(super) lease: Lease,
    /// The promotion or demotion that runs now.
    hook: Option<Hook>,
    /// Why the command must be demoted, and when it is killed if the demotion has not succeeded.
    scheduled_demotion: Option<(EndReason, KillDeadline)>,
    /// The demotion has failed, or has not ended in time.
    has_demotion_failed: bool,
    /// Whether `--demote` has succeeded after the command itself had exited.
    is_demoted: bool,
}

struct Hook {
    child: Child,
    started_at: Moment,
    is_promotion: bool,
}

impl Hook {
    fn start(spawner: &Spawner, line: &str, term: Term, is_promotion: bool) -> io::Result<Self> {
        Ok(Self { child: spawner.start_role_hook(line, term)?, started_at: clock::now().at, is_promotion })
    }
}

impl PromotedTerm {
    /// Starts the `--promote` hook for the running command. If the hook cannot be started, hands over and
    /// returns `None`.
    pub(super) fn promote(
        link: &Rc<ElectionLink>,
        roles: &RoleHooks,
        lease: Lease,
        now: Moment,
        kill_timer: &mut KillTimer,
        spawner: &Spawner,
        policy: &mut SupervisionPolicy,
    ) -> Option<Self> {
        let term = lease.term;
        let election = link.name();
        tracing::info!(%election, term, "promoting the command");
        link.report(Report::Work(term, WorkState::Starting));

        // Arm the kill timer first, because the command may act as leader as soon as the promotion has
        // started.
        let started =
            kill_timer.arm(&lease.claim, now).and_then(|()| Hook::start(spawner, &roles.promote, term, true));
        match started {
            Ok(hook) => Some(Self {
                link: Rc::clone(link),
                roles: roles.clone(),
                lease,
                hook: Some(hook),
                scheduled_demotion: None,
                has_demotion_failed: false,
                is_demoted: false,
            }),
            Err(error) => {
                tracing::error!(%election, term, %error, "the promotion cannot be started: handing over");
                kill_timer.disarm_or_log();
                link.report(Report::Unhealthy(term, FailureCause::Promotion { detail: None }));
                policy.back_off_after_failed_start(Duration::ZERO);
                None
            }
        }
    }

    /// Applies renewals, and marks the term as ending once its soft deadline has passed.
    pub(super) fn update_lease(
        &mut self,
        transitions: &mut mpsc::Receiver<Transition>,
        kill_timer: &mut KillTimer,
        now: Now,
    ) {
        self.lease.apply_renewals(kill_timer, now.at);
        if self.scheduled_demotion.is_none() {
            let scheduled_demotion = self.lease.check_soft_deadline(transitions, now);
            self.schedule_demotion(scheduled_demotion);
        }
    }

    /// Checks whether the `--promote` or `--demote` hook has exited, and starts `--demote` when the
    /// leadership ends. Returns `true` once `--demote` has succeeded while the command still runs.
    /// `has_ended` says that the command has exited.
    pub(super) fn poll_demoted(
        &mut self,
        has_ended: bool,
        now: Now,
        spawner: &Spawner,
        policy: &mut SupervisionPolicy,
    ) -> bool {
        if let Some(hook) = &mut self.hook {
            let Ok(ended) = hook.child.ended.try_recv() else {
                let is_late = !now.at.is_before(hook.started_at.plus(self.roles.promote_timeout));
                if hook.is_promotion && (is_late || has_ended || self.scheduled_demotion.is_some()) {
                    // The child has not been reaped, so its PID cannot have been reused.
                    let _ = killpg(hook.child.pid, Signal::SIGKILL);
                }
                let is_over = !hook.is_promotion
                    && self.kill_deadline().is_some_and(|kill_deadline| !now.at.is_before(kill_deadline));
                if is_over && !std::mem::replace(&mut self.has_demotion_failed, true) {
                    tracing::error!(election = %self.link.name(), term = self.lease.term,
                        "the demotion has not ended in time: killing the command");
                }
                return false;
            };

            let is_promotion = hook.is_promotion;
            let took = now.at.observer_elapsed(hook.started_at);
            self.hook = None;
            match (is_promotion, ended.code) {
                // The command has exited. Any processes that it left behind will be killed.
                (is_promotion, code) if has_ended => self.is_demoted = !is_promotion && code == 0,
                (false, 0) => return true,
                (false, code) => {
                    tracing::error!(election = %self.link.name(), term = self.lease.term, code,
                        "the demotion failed: killing the command");
                    self.has_demotion_failed = true;
                }
                (true, _) => self.record_promotion(ended, took, policy),
            }
        }

        if let Some((reason, _)) = self.scheduled_demotion
            && !has_ended
            && !self.has_demotion_failed
        {
            self.demote(reason, spawner);
        }

        false
    }

    fn demote(&mut self, reason: EndReason, spawner: &Spawner) {
        let election = self.link.name();
        let term = self.lease.term;
        tracing::info!(%election, term, reason = end_reason_str(reason), "demoting the command");
        self.link.report(Report::Work(term, WorkState::Stopping));
        match Hook::start(spawner, &self.roles.demote, term, false) {
            Ok(hook) => self.hook = Some(hook),
            Err(error) => {
                tracing::error!(%election, term, %error, "the demotion cannot be started: killing the command");
                self.has_demotion_failed = true;
            }
        }
    }

    fn record_promotion(&self, ended: ProcessExit, took: Duration, policy: &mut SupervisionPolicy) {
        let election = self.link.name();
        let term = self.lease.term;
        let code = ended.code;
        let took_ms = whole_ms(took);
        if self.scheduled_demotion.is_some() {
            tracing::info!(%election, term, took_ms, "leadership ended during the promotion");
        } else if code == 0 {
            tracing::info!(%election, term, took_ms, "command promoted");
            self.link.report(Report::Work(term, WorkState::Ready));
        } else {
            let is_late = ended.signal.is_some() && took >= self.roles.promote_timeout;
            let detail = Some(if is_late { FailureDetail::Timeout } else { FailureDetail::Exit { code } });
            self.link.report(Report::Unhealthy(term, FailureCause::Promotion { detail }));
            let pause = policy.back_off_after_failed_start(took);
            tracing::error!(%election, term, code, took_ms, pause_ms = whole_ms(pause),
                "the promotion failed: handing over");
        }
    }

    /// Records why the term ends and when the command is killed. A later call can only bring the kill
    /// forward.
    pub(super) fn schedule_demotion(&mut self, scheduled_demotion: Option<(EndReason, KillDeadline)>) {
        self.scheduled_demotion = match (self.scheduled_demotion, scheduled_demotion) {
            (Some((reason, before)), Some((_, kill_deadline))) => {
                Some((reason, before.earliest(kill_deadline)))
            }
            (before, scheduled_demotion) => before.or(scheduled_demotion),
        };
    }

    pub(super) fn is_demoting(&self) -> bool {
        self.hook.as_ref().is_some_and(|hook| !hook.is_promotion)
    }

    /// Whether a demotion has failed, or has not ended in time.
    pub(super) fn has_demotion_failed(&self) -> bool {
        self.has_demotion_failed
    }

    /// Whether a demotion has succeeded. Call only after all processes have exited.
    pub(super) fn was_demoted(&mut self) -> bool {
        let demotion = self.hook.as_mut().filter(|hook| !hook.is_promotion);
        let ended = demotion.and_then(|hook| hook.child.ended.try_recv().ok());
        self.is_demoted || ended.is_some_and(|ended| ended.code == 0)
    }

    pub(super) fn reason(&self) -> Option<EndReason> {
        self.scheduled_demotion.map(|(reason, _)| reason)
    }

    /// When the command is killed unless it has been demoted; `None` while the term continues.
    pub(super) fn kill_deadline(&self) -> Option<Moment> {
        let (_, kill_deadline) = self.scheduled_demotion?;
        Some(if self.has_demotion_failed {
            Moment::default()
        } else {
            kill_deadline.effective_kill_time(&self.lease.claim)
        })
    }

    pub(super) fn kill_reason(&self, now: Moment) -> KillReason {
        if self.lease.claim.is_past_hard_deadline(now) {
            KillReason::HardDeadline
        } else if self.has_demotion_failed {
            KillReason::NotDemoted
        } else {
            KillReason::StopTimeout
        }
    }

    /// When to check the deadlines again, at the latest.
    pub(super) fn next_wakeup(&self) -> Moment {
        let promotion = self.hook.as_ref().filter(|hook| hook.is_promotion);
        let late = promotion.map(|hook| hook.started_at.plus(self.roles.promote_timeout));
        let next = self.kill_deadline().unwrap_or(self.lease.claim.soft);
        late.map_or(next, |late| late.earliest(next))
    }

    pub(super) fn confirm_closed(self) {
        for done in self.lease.close_confirmations {
            // Sending fails only if the election no longer waits for the work to stop.
            let _ = done.send(());
        }
    }
}
