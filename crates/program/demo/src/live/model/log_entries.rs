//! The entries of the log: what happened, and why. Most messages fit into two lines of a narrow terminal.

use std::time::Duration;

use super::super::events::{Actor, ProcessAction, ProcessCommand, WatchEvent};
use super::{LeadershipLoss, Model, ProcessState, Tone};
use crate::cluster::{CANDIDATE_NAMES, QUORUM, VOTERS};
use crate::times::{format_duration, format_precise_duration};

impl Model {
    /// Logs a command that was carried out. Call it before the model is updated.
    pub(super) fn log_command(&mut self, at: Duration, command: ProcessCommand) {
        match command.actor {
            Actor::Candidate(candidate) => self.log_candidate(at, candidate, command.action),
            Actor::Voter(voter) => self.log_voter(at, voter, command.action),
        }
    }

    fn log_candidate(&mut self, at: Duration, candidate: usize, action: ProcessAction) {
        let name = CANDIDATE_NAMES[candidate];
        let takeover_wait = format_precise_duration(self.times.takeover_wait);
        let valid_lease = self.candidates[candidate].until.is_some_and(|until| until > at);

        let text = match action {
            ProcessAction::Kill if valid_lease => format!(
                "You killed {name} (SIGKILL). It cannot release its lease: the others wait until its records \
                 have not changed for {takeover_wait}."
            ),
            ProcessAction::Suspend if valid_lease => format!(
                "You stopped {name} (SIGSTOP): it does not notice. It leads for {} after a renewal; the others \
                 wait for {takeover_wait}.",
                format_precise_duration(self.times.validity)
            ),
            ProcessAction::Terminate if valid_lease => format!(
                "You asked {name} to end (SIGTERM): it stops its work, releases the lease and notifies the \
                 others, which need not wait."
            ),
            ProcessAction::Kill => format!("You killed {name} (SIGKILL). It did not lead: nothing changes."),
            ProcessAction::Suspend => {
                format!("You stopped {name} (SIGSTOP). It did not lead: nothing changes.")
            }
            ProcessAction::Terminate => {
                format!("You asked {name} to end (SIGTERM). It did not lead: nothing changes.")
            }
            ProcessAction::Resume => format!(
                "You let {name} go on (SIGCONT). It reads its clocks before each answer, so it never \
                 claims a lease that has expired."
            ),
            // The first start of each candidate is not logged.
            ProcessAction::Start
                if !self.leaderships.process_lifetimes.iter().any(|one| one.candidate == candidate) =>
            {
                return;
            }
            ProcessAction::Start | ProcessAction::StartEmpty | ProcessAction::StartWithData => {
                format!(
                    "You started {name} again: a new process that knows nothing. It watches and stands by."
                )
            }
        };

        let how = match action {
            ProcessAction::Kill => Some("was killed"),
            ProcessAction::Suspend => Some("was stopped"),
            ProcessAction::Terminate => Some("was asked to end"),
            ProcessAction::Resume
            | ProcessAction::Start
            | ProcessAction::StartEmpty
            | ProcessAction::StartWithData => None,
        };
        if valid_lease && let Some(how) = how {
            self.loss = Some(LeadershipLoss { at, how: format!("{name} {how}") });
        }

        self.log_entry(at, Tone::UserAction, text);
    }

    fn log_voter(&mut self, at: Duration, voter: usize, action: ProcessAction) {
        let name = VOTERS[voter];
        let was_up = usize::from(self.voters[voter].state == ProcessState::Up);
        let left = describe_remaining_voters(self.voters_up() - was_up);

        let text = match action {
            ProcessAction::Kill => format!("You killed {name} (SIGKILL). {left}"),
            ProcessAction::Suspend => format!(
                "You stopped {name} (SIGSTOP): connections stay open, nothing is answered, the worst way to fail. {left}"
            ),
            ProcessAction::Resume => format!(
                "You let {name} go on (SIGCONT). It has not restarted and still has its data, so it \
                 votes at once."
            ),
            ProcessAction::StartEmpty => format!(
                "You restarted {name} empty. Plain Redlock would count its vote for anybody now. Here it may \
                 not vote until it has rejoined."
            ),
            ProcessAction::StartWithData => format!(
                "You restarted {name} with its data. It may not vote yet, all the same: its run id is new, and nobody \
                 knows what it promised after its last write to disk."
            ),
            ProcessAction::Terminate | ProcessAction::Start => return,
        };

        self.log_entry(at, Tone::UserAction, text);
    }

    pub(super) fn log_exit(&mut self, at: Duration, candidate: usize, how: &str) {
        let name = CANDIDATE_NAMES[candidate];
        if self.candidates[candidate].state == ProcessState::Terminating {
            self.log_entry(at, Tone::Plain, format!("{name} ended ({how}). n starts it again."));
        } else {
            self.log_entry(at, Tone::Bad, format!("{name} ended by itself ({how}). n starts it again."));
        }
    }

    pub(super) fn log_watch_event(&mut self, at: Duration, candidate: usize, watch_event: &WatchEvent) {
        let name = CANDIDATE_NAMES[candidate];
        match watch_event.event.as_str() {
            "elected" => self.log_elected(at, name, watch_event),
            "jeopardy" => {
                let text = format!(
                    "{name} no longer says \"I lead\", so that its work can stop before the lease ends."
                );
                self.log_entry(at, Tone::Bad, text);
            }
            "safe" => {
                self.log_entry(
                    at,
                    Tone::Good,
                    format!("{name} may say \"I lead\" again: renewals come through."),
                );
            }
            "lost" => {
                let why = match watch_event.data.reason.as_deref().unwrap_or_default() {
                    "lapsed" => "its lease has ended, by its own clocks",
                    "lost" => "a majority of the voters has lost its lease",
                    "clock_diverged" => "its clocks disagree: it was suspended, or the time was set",
                    "clock_stood" => "its clock stood still while those of the voters went on",
                    other => other,
                };
                self.log_entry(at, Tone::Bad, format!("{name} leads no more: {why}."));
                let is_led = self.leader().is_some_and(|leadership| leadership.candidate != candidate);
                if self.loss.is_none() && !is_led {
                    self.loss = Some(LeadershipLoss { at, how: format!("{name} ceased to") });
                }
            }
            "released" => {
                self.log_entry(
                    at,
                    Tone::Plain,
                    format!("{name} released the lease and notified the others."),
                );
            }
            // Changes of leader need no log entry, because the screen shows the leader.
            _ => {}
        }
    }

    fn log_elected(&mut self, at: Duration, name: &str, watch_event: &WatchEvent) {
        let term = watch_event.data.term.unwrap_or_default();
        let takeover_wait = format_precise_duration(self.times.takeover_wait);
        let Some(LeadershipLoss { at: lost, how }) = self.loss.take() else {
            let text = format!(
                "{name} leads term {term}. The voters were new and might have lost the data of a leader, so \
                 all waited for {takeover_wait} first."
            );
            self.log_entry(at, Tone::Good, text);
            let text = "Now try it yourself: k kills the leader, n starts it again. Then 1 and e: the voter v1 loses its data.";
            return self.log_entry(at, Tone::UserAction, text);
        };
        let took = format_duration(at.saturating_sub(lost));
        let why = match watch_event.data.reason.as_deref() {
            Some("released") => ". Nothing had to expire.".to_owned(),
            Some("expired") => format!(": {takeover_wait} after the last renewal that it saw."),
            _ => ".".to_owned(),
        };
        self.log_entry(at, Tone::Good, format!("{name} leads {took} after {how}, term {term}{why}"));
    }

    /// Logs that a restarted voter votes again.
    pub(super) fn log_rejoin(&mut self, at: Duration, voter: usize, since: Duration) {
        let name = VOTERS[voter];
        let took = format_duration(at.saturating_sub(since));
        let why = match self.leader() {
            Some(leadership) => {
                let leader = CANDIDATE_NAMES[leadership.candidate];
                format!("{leader} proved that a majority is still its own, and took {name} back")
            }
            None => "a leader whose data it may have lost cannot lead any more".to_owned(),
        };
        self.log_entry(at, Tone::Good, format!("{name} votes again, {took} after it was up: {why}."));
    }
}

/// Explains whether the `count` remaining voters are a majority.
fn describe_remaining_voters(count: usize) -> String {
    let all = VOTERS.len();
    match count {
        QUORUM => format!("{count} of {all} are left, exactly a majority."),
        count if count > QUORUM => {
            format!(
                "{count} of {all} are left, and a renewal counts as soon as {QUORUM} have acknowledged it."
            )
        }
        _ => {
            format!("{count} of {all} are left, no majority: the leader has to stop before its bar is empty.")
        }
    }
}
