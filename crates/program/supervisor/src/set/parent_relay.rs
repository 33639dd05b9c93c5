//! The child process that runs the command of one election of a set. Its parent takes part in the election.
//!
//! The child uses the same runner, kill timer and guardian as a single election. The parent sends the lease's
//! deadlines, and the runner's reports go to the parent. If the parent sends nothing any more, the command is
//! still stopped in time. Without `--promote` and `--demote`, a child serves one leadership. With these
//! hooks, a child lives as long as the election.

use std::io;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{BoxFuture, LocalBoxFuture, OptionFuture};
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term};
use quorate_work_contract::Margins;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::check_turns::TurnRelay;
use super::link::{ChildOutcome, ChildSettings, FromChild, Link, ToChild};
use super::relayed::RelayedLeadership;
use crate::activity::Activity;
use crate::command::runner::{self, Acquire, CpuQuotaSource, ExecOutcome, NotElectedReason, Report};
use crate::command::{Election, Leadership};
use crate::guardian::{DeadlineSender, StopListener, StopSignalSource};
use crate::processes;

/// Why a child process cannot run the command that its parent assigns.
#[derive(Debug, thiserror::Error)]
pub enum ParentRelayError {
    /// The socket to the parent process cannot be set up.
    #[error(transparent)]
    Connection(io::Error),
    /// The connection has ended before the first message.
    #[error("the parent process is gone")]
    ParentGone,
    /// The system refuses a signal handler.
    #[error("cannot listen for signals")]
    Signals(#[source] io::Error),
    /// The thread that runs the command cannot be started.
    #[error("cannot start the thread that supervises the command")]
    NoThread(#[source] io::Error),
    /// The thread that runs the command has ended without an outcome.
    #[error("the thread that supervises the command failed")]
    RunnerFailed(#[from] oneshot::error::RecvError),
}

/// Runs the command that the parent assigns over `socket`. Returns the exit code once all processes of the
/// command have exited.
///
/// # Errors
///
/// See [`ParentRelayError`].
pub async fn follow_parent(
    socket: UnixStream,
    stops: StopSignalSource,
    deadline_sender: DeadlineSender,
) -> Result<u8, ParentRelayError> {
    let mut link = Link::new(socket).map_err(ParentRelayError::Connection)?;
    let Some(ToChild::Begin(settings)) = link.next().await else { return Err(ParentRelayError::ParentGone) };
    let stops = stops.listen().map_err(ParentRelayError::Signals)?;
    let rules = settings.plan.rules;
    let relay = ParentRelay::start(*settings, link, deadline_sender).map_err(ParentRelayError::NoThread)?;
    Ok(rules.exit_code(relay.follow(stops).await?))
}

/// The parent's election, as the runner of a child sees it.
struct ParentElection {
    leadership: Arc<RelayedLeadership>,
    reports: mpsc::UnboundedSender<Report>,
    check_turns: Arc<TurnRelay>,
    is_on_trial: bool,
}

impl Election for ParentElection {
    fn leadership(&self) -> Arc<dyn Leadership> {
        self.leadership.clone()
    }

    fn report(&self, report: Report) {
        // The receiver is dropped only when the process exits.
        let _ = self.reports.send(report);
    }

    fn is_on_trial(&self) -> bool {
        self.is_on_trial
    }

    /// Never completes, because the candidates of a set wait to be elected without a timeout.
    fn acquire_failure(&self, _: Acquire, _: Duration) -> LocalBoxFuture<'static, NotElectedReason> {
        Box::pin(std::future::pending())
    }

    fn wait_for_check_turn(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.check_turns.wait())
    }
}

/// Takes the place of the election in a child process: starts and stops the work as the parent instructs.
struct ParentRelay {
    link: Link<ToChild, FromChild>,
    /// The child's copy of the lease's term and deadlines, built from the parent's messages.
    leadership: Arc<RelayedLeadership>,
    shutdown: CancellationToken,
    has_roles: bool,
    /// Shared with the runner, which sets the priority of the command.
    has_exclusive_quota: Arc<AtomicBool>,
    /// The handle that starts and stops the work. Dropping it ends the thread that runs the command.
    activity: Option<Box<dyn Activity>>,
    /// The term for which the work is running, or is being stopped.
    term: Option<Term>,
    /// Completes when the work has stopped. Set only while the work is being stopped.
    pending_close: Option<BoxFuture<'static, ()>>,
    /// The runner's reports. The channel needs no bound: each report follows a process exit or a health
    /// check, and is read promptly.
    reports: mpsc::UnboundedReceiver<Report>,
    check_turns: Arc<TurnRelay>,
    outcome: oneshot::Receiver<ExecOutcome>,
}

impl ParentRelay {
    fn start(
        ChildSettings {
            mut plan,
            lease_name,
            fence_margin,
            open_files_limit,
            has_exclusive_quota,
            is_on_trial,
        }: ChildSettings,
        link: Link<ToChild, FromChild>,
        deadline_sender: DeadlineSender,
    ) -> io::Result<Self> {
        let margins = Margins { stop_grace: plan.task.stop_grace, fence_margin };
        let leadership = Arc::new(RelayedLeadership::new(lease_name, margins));

        let shutdown = CancellationToken::new();
        let (sender, reports) = mpsc::unbounded_channel();
        let check_turns = Arc::new(TurnRelay::default());
        let election = Box::new(ParentElection {
            leadership: Arc::clone(&leadership),
            reports: sender,
            check_turns: Arc::clone(&check_turns),
            is_on_trial,
        });

        // Raise the priority of this thread. The runner's thread inherits the priority.
        plan.task.nice = processes::raise_priority();
        let _raised = processes::replace_open_files_limit(open_files_limit);
        let has_roles = plan.roles.is_some();
        let has_exclusive_quota = Arc::new(AtomicBool::new(has_exclusive_quota));
        let quota = CpuQuotaSource::Parent(Arc::clone(&has_exclusive_quota));
        let (activity, outcome) =
            runner::start_with(plan, election, shutdown.clone(), deadline_sender, quota)?;
        let activity = Some(activity);

        Ok(Self {
            link,
            leadership,
            shutdown,
            has_roles,
            has_exclusive_quota,
            activity,
            term: None,
            pending_close: None,
            reports,
            check_turns,
            outcome,
        })
    }

    /// Relays messages between the parent and the runner. Returns the outcome once all processes of the
    /// command have exited.
    async fn follow(mut self, mut stops: StopListener) -> Result<ExecOutcome, ParentRelayError> {
        let mut has_parent = true;
        let mut is_ending = false;
        let mut was_signalled = false;

        let outcome = loop {
            tokio::select! {
                biased;
                Some(report) = self.reports.recv() => self.relay(report),
                outcome = &mut self.outcome => break outcome?,
                Some(()) = OptionFuture::from(self.pending_close.as_mut()) => self.confirm_closed(),
                message = self.link.next(), if has_parent => {
                    has_parent = message.is_some();
                    self.handle(message.as_ref());
                }
                () = self.shutdown.cancelled(), if !is_ending => {
                    is_ending = true;
                    self.stop(EndReason::Resigned);
                    if self.has_roles {
                        // Stop the parent from campaigning: the command may take long to exit, and can no
                        // longer be promoted.
                        self.link.send(&FromChild::Report(Report::Preparing(true)));
                    }
                }
                () = self.check_turns.requested.notified() => self.link.send(&FromChild::WantsCheckTurn),
                signal = stops.next() => {
                    if std::mem::replace(&mut was_signalled, true) {
                        std::process::exit(128 + signal as i32);
                    }
                    self.shutdown.cancel();
                }
            }

            if is_ending && self.term.is_none() {
                self.activity = None;
            }
        };

        while let Ok(report) = self.reports.try_recv() {
            self.relay(report);
        }
        self.link.send(&FromChild::Exiting(match outcome {
            ExecOutcome::ShutDown | ExecOutcome::NotElected(_) => ChildOutcome::Done,
            ExecOutcome::Command(code) | ExecOutcome::Failed(code) => ChildOutcome::Command(code),
            ExecOutcome::Stopped(_) => ChildOutcome::Lost,
        }));
        self.link.finish().await;
        Ok(outcome)
    }

    fn relay(&mut self, report: Report) {
        let is_outdated = report == Report::Preparing(false) && self.shutdown.is_cancelled();
        if !is_outdated {
            self.link.send(&FromChild::Report(report));
        }
    }

    /// Handles a message from the parent. `None` means that the parent has closed the connection, so no
    /// renewal will arrive.
    fn handle(&mut self, message: Option<&ToChild>) {
        match message {
            Some(&ToChild::Lead(term, _)) if self.shutdown.is_cancelled() => {
                self.link.send(&FromChild::Closed(term));
            }
            Some(&ToChild::Lead(term, until)) => {
                self.leadership.begin(clock::now(), term, until);
                self.term = Some(term);
                self.activity.iter_mut().for_each(|activity| activity.open(term));
            }
            Some(&ToChild::Renewed { until, has_exclusive_quota }) => {
                self.has_exclusive_quota.store(has_exclusive_quota, Ordering::Relaxed);
                self.renew(until);
            }
            Some(&ToChild::Stop(reason)) => self.stop(reason),
            Some(ToChild::CheckTurn) => self.check_turns.granted.notify_waiters(),
            Some(ToChild::End) => self.shutdown.cancel(),
            // `Begin` is sent only once, and `follow_parent` has already read it.
            Some(ToChild::Begin(_)) => {}
            None => {
                self.stop(EndReason::Lost);
                self.shutdown.cancel();
                tracing::debug!(
                    election = self.leadership.election(),
                    term = self.term,
                    "ending: the parent process has closed the connection"
                );
            }
        }
    }

    /// Applies a renewal from the parent. A renewal that is read after the hard deadline does not restore the
    /// work. The child reports that case. Otherwise the parent, whose own renewals were in time, would keep
    /// leading without work.
    fn renew(&mut self, until: Moment) {
        let claim = self.leadership.extend(clock::now().at, until);
        if let Some(claim) =
            claim.filter(|claim| claim.sealed && self.term.is_some() && self.pending_close.is_none())
        {
            self.relay(Report::RanOut(claim.term));
        }
    }

    /// Stops the work of the current term, if there is one. A second call can only bring the kill forward.
    fn stop(&mut self, reason: EndReason) {
        let (Some(activity), Some(_)) = (&mut self.activity, self.term) else { return };
        if self.pending_close.is_none() || reason != EndReason::Resigned {
            let pending_close = activity.close(reason);
            self.pending_close.get_or_insert(pending_close);
            self.leadership.give_up(clock::now().at);
        }
    }

    fn confirm_closed(&mut self) {
        self.pending_close = None;
        let Some(term) = self.term.take() else { return };
        if self.has_roles {
            self.link.send(&FromChild::Closed(term));
        } else {
            // Without `--promote` and `--demote`, no message is needed: this child exits, which shows the
            // parent that the work has stopped.
            self.shutdown.cancel();
        }
    }
}
