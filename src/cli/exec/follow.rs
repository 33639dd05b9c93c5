//! The child process that runs the command of one election of a set. Its parent takes part in the election.
//!
//! The runner, its fence and its guardian are those of a single election. The lease is what the parent sends, and the
//! runner's reports go to the parent. If the parent sends nothing any more, the command is still stopped in time.
//! Without roles a child serves one leadership. With roles it lives as long as the election.

use std::ffi::OsString;
use std::io;
use std::os::unix::net::UnixStream;
use std::process::Command;

use anyhow::{Context, bail};
use futures_util::future::OptionFuture;
use quorate_agent::telemetry;
use quorate_config::{Log, LogFormat, LogLevel};
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, Term};
use quorate_runtime::{BoxFuture, CandidateInfo, ElectionHandle, ElectionReason, Margins};
use quorate_supervisor::gate::Gate;
use quorate_supervisor::gate::runner::{self, ElectionLink, ExecOutcome, FORWARDED, Report};
use quorate_supervisor::guardian::{self, DeadlineSender, Input, StopListener, StopSignals};
use quorate_supervisor::processes;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::link::{Assignment, ChildOutcome, FromChild, Link, ToChild};
use super::outcome::ExitPolicy;
use super::{WhenExited, stops};
use crate::cli::{Exit, Supervision, supervision};

/// The hidden subcommand of a child.
const SUBCOMMAND: &str = "__command";

/// The command line of a child: what its guardian needs, which does not read the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) struct ChildArguments {
    pub(super) election: String,
    pub(super) log: Log,
}

impl ChildArguments {
    /// `None` for every other command line. The first word is the program's name.
    pub(in crate::cli) fn parse(line: &[OsString]) -> Option<Self> {
        let [_, subcommand, election, format, level] = line else { return None };
        let format = LogFormat::ALL.iter().copied().find(|known| format == known.word())?;
        let level = LogLevel::ALL.iter().copied().find(|known| level == known.word())?;
        let election = election.to_str()?.to_owned();
        (subcommand == SUBCOMMAND).then_some(Self { election, log: Log { format, level } })
    }

    /// The child, ready to start. Its standard input must be its end of the connection.
    pub(super) fn command(&self) -> Command {
        let mut command = guardian::this_program();
        command.args([SUBCOMMAND, &self.election, self.log.format.word(), self.log.level.word()]);
        command
    }

    /// Runs the child: its guardian, or the elector below that.
    pub(in crate::cli) fn execute(self, supervision: Supervision) -> anyhow::Result<Exit> {
        if supervision.is_alone() {
            let stops = StopSignals { kinds: &stops(), from_runtime: &[] };
            let ended = supervision::guard_elector(self.log, &self.election, stops, Input::Released)?;
            return Ok(ended.unwrap_or(Exit::NotElected));
        }
        let socket = guardian::take_input().context("cannot take over the connection to the parent")?;
        let (deadline_sender, stops) = supervision.begin(&stops(), &FORWARDED)?;
        let _written_at_the_end = telemetry::begin(self.log)?;
        let main =
            tokio::runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
        main.block_on(async {
            let mut link = Link::new(UnixStream::from(socket))?;
            let Some(ToChild::Begin(assignment)) = link.next().await else {
                bail!("the parent process is gone")
            };
            let stops = stops.listen().context("cannot listen for signals")?;
            let follower = Follower::start(self.election, *assignment, link, deadline_sender)
                .context("no thread for the command")?;
            let policy = ExitPolicy { on_exit: WhenExited::Exit, conflict_code: None, crash_loop: None };
            Ok(policy.exit(follower.follow(stops).await?))
        })
    }
}

/// Stands in for the election: opens and closes the runner's gate.
struct Follower {
    link: Link<ToChild, FromChild>,
    /// The lease, as far as the parent has sent it.
    handle: ElectionHandle,
    shutdown: CancellationToken,
    has_roles: bool,
    /// Dropped to end the runner.
    gate: Option<Box<dyn Gate>>,
    /// The term for which the gate is open, or is closing.
    term: Option<Term>,
    /// `Some` while the gate is closing.
    closed: Option<BoxFuture<()>>,
    /// Not bounded: each report takes the end of a process or a health check, and they are read without waiting.
    reports: mpsc::UnboundedReceiver<Report>,
    outcome: oneshot::Receiver<ExecOutcome>,
}

impl Follower {
    fn start(
        election: String,
        Assignment { mut plan, ttl, fence_margin }: Assignment,
        link: Link<ToChild, FromChild>,
        deadline_sender: DeadlineSender,
    ) -> io::Result<Self> {
        // The runner reads only the name and the margins.
        let info = CandidateInfo {
            election,
            identity: String::new(),
            cluster: None,
            namespace: None,
            node: None,
            address: None,
            voters: quorate_redis::VoterLists::of_names([]),
            ttl,
            margins: Margins { stop_grace: plan.task.stop_grace, fence_margin },
        };
        let (handle, shutdown) = (ElectionHandle::new(info, clock::now()), CancellationToken::new());
        let (sender, reports) = mpsc::unbounded_channel();
        let election = ElectionLink {
            handle: handle.clone(),
            shutdown: shutdown.clone(),
            // The receiver is dropped only when the process exits.
            reporter: Box::new(move |report| _ = sender.send(report)),
            slots: None,
        };
        // For this thread, and for the command's thread, which it starts.
        plan.task.nice = processes::raise_priority();
        let has_roles = plan.roles.is_some();
        let (gate, outcome) = runner::start_linked(plan, election, deadline_sender)?;
        let gate = Some(gate);
        Ok(Self { link, handle, shutdown, has_roles, gate, term: None, closed: None, reports, outcome })
    }

    /// Returns how the command ended, once all its processes have.
    async fn follow(mut self, mut stops: StopListener) -> anyhow::Result<ExecOutcome> {
        let (mut has_parent, mut is_ending, mut was_signalled) = (true, false, false);
        let outcome = loop {
            tokio::select! {
                biased;
                Some(report) = self.reports.recv() => self.relay(report),
                outcome = &mut self.outcome => break outcome.context("the thread of the command broke")?,
                Some(()) = OptionFuture::from(self.closed.as_mut()) => self.report_closed(),
                message = self.link.next(), if has_parent => {
                    has_parent = message.is_some();
                    self.handle(message.as_ref());
                }
                () = self.shutdown.cancelled(), if !is_ending => {
                    is_ending = true;
                    self.stop(EndReason::Resigned);
                    if self.has_roles {
                        // The command may take long to end, and cannot be promoted any more.
                        self.link.send(&FromChild::Report(Report::Preparing(true)));
                    }
                }
                signal = stops.next() => {
                    if std::mem::replace(&mut was_signalled, true) {
                        std::process::exit(128 + signal as i32);
                    }
                    self.shutdown.cancel();
                }
            }
            if is_ending && self.term.is_none() {
                self.gate = None;
            }
        };
        while let Ok(report) = self.reports.try_recv() {
            self.relay(report);
        }
        self.link.send(&FromChild::Exiting(match outcome {
            ExecOutcome::ShutDown | ExecOutcome::NotElected(_) => ChildOutcome::Done,
            ExecOutcome::Command(ended) => ChildOutcome::Command(ended.code),
            ExecOutcome::Failed(code) => ChildOutcome::Command(code),
            ExecOutcome::Lost => ChildOutcome::Lost,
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

    /// `None`: the parent has closed the connection, so no renewal will arrive.
    fn handle(&mut self, message: Option<&ToChild>) {
        match message {
            Some(&ToChild::Lead(term, _)) if self.shutdown.is_cancelled() => {
                self.link.send(&FromChild::Closed(term));
            }
            Some(&ToChild::Lead(term, until)) => {
                self.handle.elected(clock::now(), term, until, ElectionReason::Vacant);
                self.term = Some(term);
                self.gate.iter_mut().for_each(|gate| gate.open(term));
            }
            Some(&ToChild::Until(until)) => self.renew(until),
            Some(&ToChild::Stop(reason)) => self.stop(reason),
            Some(ToChild::End) => self.shutdown.cancel(),
            // It is sent only once.
            Some(ToChild::Begin(_)) => {}
            None => {
                self.stop(EndReason::Lost);
                self.shutdown.cancel();
            }
        }
    }

    /// A renewal that is read after `hard` does not bring the work back. The parent, whose renewals were in time, has to
    /// learn that: it would go on leading without work.
    fn renew(&mut self, until: Moment) {
        let claim = self.handle.extended(clock::now(), until);
        if let Some(claim) =
            claim.filter(|claim| claim.sealed && self.term.is_some() && self.closed.is_none())
        {
            self.relay(Report::RanOut(claim.term));
        }
    }

    /// Closes the gate if it is open. A second reason can only shorten the command's time.
    fn stop(&mut self, reason: EndReason) {
        let (Some(gate), Some(_)) = (&mut self.gate, self.term) else { return };
        if self.closed.is_none() || reason != EndReason::Resigned {
            let closed = gate.close(reason);
            self.closed.get_or_insert(closed);
            self.handle.give_up(clock::now(), reason);
        }
    }

    fn report_closed(&mut self) {
        self.closed = None;
        let Some(term) = self.term.take() else { return };
        if self.has_roles {
            self.link.send(&FromChild::Closed(term));
        } else {
            // The end of the guardian tells the parent.
            self.shutdown.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_finds_its_arguments_and_no_other_command_line_is_taken_for_one() {
        let log = Log { format: LogFormat::Json, level: LogLevel::Warn };
        let arguments = ChildArguments { election: "--shard 3".to_owned(), log };
        let mut line = vec![OsString::from("quorate")];
        line.extend(arguments.command().get_args().map(OsString::from));
        assert_eq!(ChildArguments::parse(&line), Some(arguments));
        line[1] = "exec".into();
        assert_eq!(ChildArguments::parse(&line), None);
    }
}
