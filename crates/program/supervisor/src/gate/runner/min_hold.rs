//! Keeps the lease for a while after a short command.

use futures_util::future::OptionFuture;
use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_proto::{EndReason, Moment, whole_ms};
use tokio::sync::oneshot;

use super::command_exit::CommandExit;
use super::{GateCommand, OnExit, OnLost, Runner, stops_standby};

/// What ends a wait under the lease early.
pub(super) enum Interruption {
    /// The leadership ends. The sender reports "closed".
    Close(EndReason, oneshot::Sender<()>),
    /// A signal that ends a candidate without a command.
    Signal(Signal),
    ElectionEnded,
}

impl Runner {
    /// Keeps leading without a command until `hold_at_least` has passed since the command started. Other hosts that
    /// start the same job a moment later then see a leader. Returns earlier after a signal, and when leadership ends:
    /// then with the sender that reports "closed" once the end has been handled.
    pub(super) async fn keep_lease(
        &mut self,
        begun: Moment,
        ending: &mut CommandExit,
    ) -> Option<oneshot::Sender<()>> {
        let end = begun.plus(self.plan.hold_at_least);
        let left = end.observer_elapsed(clock::now().at);
        let is_retried = ending.has_failed && !self.plan.holds_after_failure;
        if left.is_zero() || is_retried || self.plan.on_exit == OnExit::Hold {
            return None;
        }
        tracing::info!(election = %self.leadership.election(), keep_ms = whole_ms(left),
            "keeping the lease: the command ended before --hold-at-least");
        match self.lead_without_command(Some(end)).await? {
            Interruption::Close(reason, done) => {
                // The job is done. After a loss, only `--on-lost` still matters.
                let is_lost = reason != EndReason::Resigned && self.plan.on_exit == OnExit::Release;
                ending.reason = Some(reason).filter(|_| is_lost && self.plan.on_lost == OnLost::Exit);
                Some(done)
            }
            Interruption::Signal(_) => {
                ending.was_signalled = true;
                None
            }
            Interruption::ElectionEnded => None,
        }
    }

    /// Waits until `end`, or without a limit. An interruption that is pending counts even if `end` has passed.
    pub(super) async fn lead_without_command(&mut self, end: Option<Moment>) -> Option<Interruption> {
        loop {
            let left = end.map(|end| end.observer_elapsed(clock::now().at));
            tokio::select! {
                biased;
                order = self.gate_commands.recv() => match order {
                    Some(GateCommand::Close(reason, done)) => return Some(Interruption::Close(reason, done)),
                    // The election closes a gate before it opens it again.
                    Some(GateCommand::Open(_)) => {}
                    None => return Some(Interruption::ElectionEnded),
                },
                signal = self.forwards.next() => if stops_standby(signal) {
                    return Some(Interruption::Signal(signal));
                },
                Some(()) = OptionFuture::from(left.map(tokio::time::sleep)) => return None,
            }
        }
    }
}
