//! The parent's side of one election's command: starts a child (`parent_relay`), sends it the lease, and
//! applies its reports.
//!
//! Promise: the work is reported as stopped only when the child has confirmed that, or the child's guardian
//! (its supervising process) has exited. A guardian exits only after all processes of the command. A guardian
//! that was killed proves nothing: then the work counts as running until the last deadline that the child
//! knew has passed.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::pin::pin;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, OptionFuture};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term, whole_ms};
use quorate_work_contract::{CutOff, RunResult, WorkEnd};
use tokio::sync::{mpsc, oneshot};

use super::SharedState;
use super::link::{ChildOutcome, ChildSettings, FromChild, Link, ToChild};
use crate::activity::{Activity, ActivityKind, TRANSITION_QUEUE_CAPACITY, Transition, threaded_activity};
use crate::command::runner::{Backoffs, ExecOutcome, OnExit, Report, StopCause};
use crate::command::{Election, Leadership};

const KILLED_EXIT_CODE: u8 = 128 + Signal::SIGKILL as u8;

/// The state of one election's command, which lasts across its child processes.
pub(super) struct ElectionCommand {
    shared: Arc<SharedState>,
    election: Box<dyn Election>,
    leadership: Arc<dyn Leadership>,
    /// Commands from the election. The channel closes when the election has ended.
    transitions: mpsc::Receiver<Transition>,
    backoffs: Backoffs,
    /// The earliest time for starting the next child. Used only with `--promote` and `--demote`.
    next_start: Moment,
}

/// The parent's state for one child process, kept until the child's guardian is reaped and the connection is
/// closed.
struct Child {
    link: Link<FromChild, ToChild>,
    started_at: Moment,
    /// The term that the child may act for, and the last deadline that was sent to the child.
    lease: Option<(Term, Moment)>,
    /// The sender that confirms to the election that the work has stopped, once no process acts for the term
    /// any more.
    close_confirmation: Option<oneshot::Sender<()>>,
    /// The child's place in the queue for early health checks.
    check_turn: Option<BoxFuture<'static, ()>>,
    /// Whether the child has been asked to exit, because the election or this process is ending.
    is_exit_requested: bool,
    /// Whether the child can take no more work, because it has closed the connection, or its supervising
    /// process was killed.
    is_gone: bool,
    has_exited_unexpectedly: bool,
    outcome: Option<ChildOutcome>,
}

impl ElectionCommand {
    /// Creates the command's state, and the handle through which the election controls the command.
    pub(super) fn new(shared: Arc<SharedState>, election: Box<dyn Election>) -> (Box<dyn Activity>, Self) {
        let leadership = election.leadership();
        let (sender, transitions) = mpsc::channel(TRANSITION_QUEUE_CAPACITY);
        let activity = threaded_activity(
            ActivityKind::Command,
            move |transition| drop(sender.try_send(transition)),
            None,
        );
        let backoffs = shared.plan.command.backoffs;
        (
            activity,
            Self { shared, election, leadership, transitions, backoffs, next_start: Moment::default() },
        )
    }

    /// Runs until the election has ended. With `--promote` and `--demote`, also waits until the command has
    /// exited.
    pub(super) async fn run(mut self) {
        // The futures are boxed, so that thousands of elections without a child need little memory.
        if self.has_roles() {
            while Box::pin(self.wait_for_next_start()).await {
                Box::pin(self.run_child(None)).await;
            }
        }
        while let Some(transition) = self.transitions.recv().await {
            match transition {
                // Start no child if a `Close` is already queued, or is about to follow because of a shutdown.
                Transition::Open(term)
                    if self.transitions.is_empty() && !self.shared.shutdown.is_cancelled() =>
                {
                    Box::pin(self.run_child(Some(term))).await;
                }
                Transition::Open(_) => {}
                Transition::Close(_, done) => drop(done.send(())),
            }
        }
    }

    fn has_roles(&self) -> bool {
        self.shared.plan.command.roles.is_some()
    }

    fn may_run_command(&self) -> bool {
        self.leadership.claim().is_some_and(|claim| claim.is_before_soft_deadline(clock::now().at))
    }

    /// Waits for the backoff before the next start of a command with `--promote` and `--demote`. Returns
    /// `false` if the election ends or `exec` shuts down.
    async fn wait_for_next_start(&mut self) -> bool {
        let election = self.leadership.election().to_owned();
        let pause = self.next_start.observer_elapsed(clock::now().at);
        let mut guardians = self.shared.guardians.subscribe();
        let mut may_start = pin!(async {
            tokio::time::sleep(pause).await;
            // If the election was removed from the set and added again, its previous command may still run.
            drop(guardians.wait_for(|guardians| !guardians.values().any(|name| *name == election)).await);
        });
        loop {
            tokio::select! {
                biased;
                () = self.shared.shutdown.cancelled() => return false,
                transition = self.transitions.recv() => match transition {
                    // Ignore a term that is won during the backoff. The candidate has already been told to
                    // hand over, which ends that term.
                    Some(Transition::Open(_)) => {}
                    Some(Transition::Close(_, done)) => drop(done.send(())),
                    None => return false,
                },
                () = &mut may_start => return true,
            }
        }
    }

    /// Runs a child, for this term or as a standby, until none of its processes can act any more.
    async fn run_child(&mut self, term: Option<Term>) {
        let (mut guardian, mut child) = match self.spawn() {
            Ok(started) => started,
            Err(error) => {
                tracing::error!(election = self.leadership.election(), term, %error, "the command cannot be started: handing over");
                return self.back_off(Duration::ZERO, true);
            }
        };

        // The guardian has not been reaped, so `id` returns its PID.
        let pid = Pid::from_raw(guardian.id().and_then(|id| i32::try_from(id).ok()).unwrap_or(i32::MAX));
        self.shared.guardians.send_modify(|all| drop(all.insert(pid, self.leadership.election().to_owned())));
        tracing::debug!(
            election = self.leadership.election(),
            term,
            pid = pid.as_raw(),
            "started a child process for the command"
        );

        let mut renewals = self.leadership.deadline_changes();
        if let Some(term) = term {
            self.open(&mut child, term);
        }

        let mut status = None;
        let mut is_connected = true;
        let mut is_election_running = true;
        while (is_connected || status.is_none()) && (is_election_running || self.has_roles()) {
            tokio::select! {
                biased;
                message = child.link.next(), if is_connected => if let Some(message) = message {
                    self.handle_message(&mut child, message);
                } else {
                    // Treat the child as gone now. Its supervising process may wait indefinitely for killed
                    // processes before it exits.
                    is_connected = false;
                    self.handle_child_gone(&mut child);
                },
                ended = guardian.wait(), if status.is_none() => {
                    self.shared.guardians.send_modify(|all| drop(all.remove(&pid)));
                    if !ended.as_ref().is_ok_and(|status| status.code().is_some()) {
                        self.handle_child_gone(&mut child);
                    }
                    status = Some(ended);
                }
                transition = self.transitions.recv(), if is_election_running => {
                    is_election_running = transition.is_some();
                    self.handle_transition(&mut child, transition);
                }
                () = self.shared.shutdown.cancelled(), if !child.is_exit_requested => child.request_exit(),
                _ = renewals.changed() => self.send_renewal(&mut child),
                Some(()) = OptionFuture::from(child.check_turn.as_mut()) => {
                    child.check_turn = None;
                    child.link.send(&ToChild::CheckTurn);
                }
            }
        }

        // A place in the queue that is no longer polled would block the other commands.
        child.check_turn = None;
        match status {
            Some(status) => self.finish(child, status).await,
            // The election has let the lease of a stuck command expire, and has ended.
            None => self.shared.guardians.send_modify(|all| drop(all.remove(&pid))),
        }
    }

    fn spawn(&self) -> io::Result<(tokio::process::Child, Child)> {
        let election = self.leadership.election();
        let (parent_socket, child_socket) = UnixStream::pair()?;
        let mut link = Link::new(parent_socket)?;

        let mut plan = self.shared.plan.command.for_election(election);
        plan.backoffs = self.backoffs;
        let settings = ChildSettings {
            plan,
            lease_name: self.leadership.lease_name(),
            fence_margin: self.shared.plan.fence_margin,
            open_files_limit: self.shared.open_files_limit,
            has_exclusive_quota: self.shared.has_exclusive_quota(),
            is_on_trial: self.election.is_on_trial(),
        };
        link.send(&ToChild::Begin(Box::new(settings)));

        let command = (self.shared.plan.child)(election);
        let input = Stdio::from(OwnedFd::from(child_socket));
        let guardian = tokio::process::Command::from(command).stdin(input).process_group(0).spawn()?;
        let started_at = clock::now().at;
        let child = Child {
            link,
            started_at,
            lease: None,
            close_confirmation: None,
            check_turn: None,
            is_exit_requested: false,
            is_gone: false,
            has_exited_unexpectedly: false,
            outcome: None,
        };
        Ok((guardian, child))
    }

    /// Lets the child act for a term. If the term is over already, `Close` follows.
    fn open(&self, child: &mut Child, term: Term) {
        match self.leadership.claim().filter(|claim| claim.term == term && !child.is_gone) {
            Some(claim) => {
                child.lease = Some((term, claim.until));
                child.link.send(&ToChild::Lead(term, claim.until));
            }
            None if self.has_roles() => {}
            None => child.request_exit(),
        }
    }

    /// Sends the new deadline to the child, unless the connection is congested. A child that misses a renewal
    /// stops its command too early, never too late.
    fn send_renewal(&self, child: &mut Child) {
        if child.is_gone || child.link.is_congested() {
            return;
        }
        let Some((term, until)) = &mut child.lease else { return };
        if let Some(claim) = self.leadership.claim().filter(|claim| claim.term == *term) {
            *until = claim.until;
            let has_exclusive_quota = self.shared.has_exclusive_quota();
            child.link.send(&ToChild::Renewed { until: claim.until, has_exclusive_quota });
        }
    }

    fn handle_transition(&mut self, child: &mut Child, transition: Option<Transition>) {
        match transition {
            // Hand over: this child runs no more work, and a new child starts only with the next term.
            Some(Transition::Open(_)) if !self.has_roles() && (child.is_exit_requested || child.is_gone) => {
                self.back_off(Duration::ZERO, false);
            }
            Some(Transition::Open(term)) => self.open(child, term),
            Some(Transition::Close(reason, done)) if child.lease.is_some() => {
                child.link.send(&ToChild::Stop(reason));
                child.close_confirmation = Some(done);
            }
            Some(Transition::Close(_, done)) => drop(done.send(())),
            None => child.request_exit(),
        }
    }

    fn handle_message(&mut self, child: &mut Child, message: FromChild) {
        match message {
            FromChild::Report(Report::Preparing(_)) if child.is_gone => {}
            FromChild::Report(mut report) => {
                match &mut report {
                    Report::HandOver { backoffs, .. } => self.backoffs = *backoffs,
                    // Another process has signalled the child. This process did not request the stop, so
                    // report an ordinary exit.
                    Report::Ended { how: how @ WorkEnd::Stopped, .. }
                        if !child.is_exit_requested && self.may_run_command() =>
                    {
                        *how = WorkEnd::Exited;
                    }
                    _ => {}
                }
                self.election.report(report);
            }
            FromChild::Closed(term) if child.lease.is_some_and(|(open, _)| open == term) => {
                child.confirm_closed();
            }
            FromChild::Closed(_) => {}
            FromChild::WantsCheckTurn => {
                child.check_turn.get_or_insert_with(|| Box::pin(self.shared.check_turns.clone().wait()));
            }
            FromChild::Exiting(outcome) => child.outcome = Some(outcome),
        }
    }

    /// Handles a child that can do no more work. Shuts down if `--on-exit` or `--on-lost` requires it, and
    /// hands over after any other unexpected exit.
    fn handle_child_gone(&mut self, child: &mut Child) {
        if std::mem::replace(&mut child.is_gone, true) {
            return;
        }
        child.link.close();

        // Without `--promote` and `--demote`, a child is expected to exit when its term ends.
        let is_expected = child.is_exit_requested || !self.has_roles() && child.close_confirmation.is_some();
        child.has_exited_unexpectedly = !is_expected;
        tracing::debug!(election = self.leadership.election(), is_expected, outcome = ?child.outcome,
            "the child process for the command has ended");

        let plan = &self.shared.plan.command;
        if child.outcome.is_none() {
            let term = child.lease.map(|(term, _)| term);
            self.election.report(Report::Ended {
                term,
                how: WorkEnd::Killed,
                code: KILLED_EXIT_CODE,
                has_failed: !is_expected,
            });
            if let Some(term) = term {
                self.election.report(Report::Result(
                    term,
                    RunResult { exit_code: None, cut_off: Some(CutOff::Killed) },
                ));
            }
        }

        match child.outcome {
            _ if child.is_exit_requested => {}
            Some(ChildOutcome::Command(code)) if plan.rules.kind.on_exit() == OnExit::Exit => {
                let outcome = ExecOutcome::Command(code);
                self.shared.shut_down(self.leadership.election(), outcome, "--on-exit");
            }
            Some(ChildOutcome::Lost) | None
                if plan.rules.kind.exits_after(EndReason::Lost) && child.has_lost_lease() =>
            {
                let outcome = ExecOutcome::Stopped(StopCause::LostLease);
                self.shared.shut_down(self.leadership.election(), outcome, "--on-lost");
            }
            _ if is_expected => {}
            outcome => self.back_off(clock::now().at.observer_elapsed(child.started_at), outcome.is_none()),
        }
    }

    /// Hands over after a child process has exited or failed to start, and delays the next start by the
    /// backoff.
    fn back_off(&mut self, run_time: Duration, has_failed: bool) {
        let pause = self.backoffs.exit.next_delay(run_time);
        self.next_start = clock::now().at.plus(pause);
        self.election.report(Report::HandOver { pause, has_failed, backoffs: self.backoffs });
        tracing::debug!(
            election = self.leadership.election(),
            pause_ms = whole_ms(pause),
            has_failed,
            "backing off: no child process is started before the pause is over"
        );
        if self.has_roles() {
            // Do not campaign until the next child has run its first demotion.
            self.election.report(Report::Preparing(true));
        }
    }

    /// Handles the exit of the child and its supervising process. Tells the election that the work has
    /// stopped, once no process can rely on the lease.
    async fn finish(&mut self, mut child: Child, status: io::Result<ExitStatus>) {
        if let Some((term, until)) = child.lease {
            let election = self.leadership.election();
            if status.as_ref().ok().and_then(ExitStatus::code).is_some() {
                tracing::info!(
                    election,
                    term,
                    "the command and all its processes have ended; releasing the lease"
                );
            } else {
                let status = status.map_or_else(|error| error.to_string(), |status| status.to_string());
                tracing::error!(
                    election,
                    term,
                    status,
                    "the guardian of the command was killed: the lease is kept until it expires"
                );
                // Processes of the command may still run, and may rely on the lease until it expires.
                while !until.is_at_or_before(clock::now().at) {
                    tokio::time::sleep(until.leader_elapsed(clock::now().at)).await;
                }
            }
        }

        if child.has_exited_unexpectedly && self.shared.all_exited_after_signal() {
            self.shared.shutdown.cancel();
        }
        child.confirm_closed();
    }
}

impl Child {
    /// Whether the child has reported a lost lease, or was killed while it had a lease, for example by its
    /// own kill timer.
    fn has_lost_lease(&self) -> bool {
        self.outcome == Some(ChildOutcome::Lost) || self.lease.is_some()
    }

    fn request_exit(&mut self) {
        if !std::mem::replace(&mut self.is_exit_requested, true) {
            self.link.send(&ToChild::End);
        }
    }

    fn confirm_closed(&mut self) {
        self.lease = None;
        if let Some(done) = self.close_confirmation.take() {
            // Sending fails only if the election no longer waits for the work to stop.
            let _ = done.send(());
        }
    }
}
