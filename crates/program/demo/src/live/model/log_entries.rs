//! The entries of the log: what happened, and why. Most messages fit into two lines of a narrow terminal.

use std::time::Duration;

use super::super::facts::{Act, Actor, News, ProcessCommand};
use super::{Loss, Model, ProcessState, Tone};
use crate::cluster::{NAMES, QUORUM, VOTERS};
use crate::times::{named, shown};

impl Model {
    /// Logs a command that was carried out. Call it before the model is updated.
    pub(super) fn log_done(&mut self, at: Duration, order: ProcessCommand) {
        match order.actor {
            Actor::Candidate(candidate) => self.log_candidate(at, candidate, order.act),
            Actor::Voter(voter) => self.log_voter(at, voter, order.act),
        }
    }

    fn log_candidate(&mut self, at: Duration, candidate: usize, act: Act) {
        let name = NAMES[candidate];
        let watch = named("O", self.times.watch);
        let believes = self.candidates[candidate].until.is_some_and(|until| until > at);
        let text = match act {
            Act::Kill if believes => format!(
                "You killed {name} (SIGKILL). It cannot release its lease: the others wait until its records \
                 have not changed for {watch}."
            ),
            Act::Stop if believes => format!(
                "You stopped {name} (SIGSTOP): it does not notice. It leads for {} after a renewal; the others \
                 wait for {watch}.",
                named("D", self.times.validity)
            ),
            Act::End if believes => format!(
                "You asked {name} to end (SIGTERM): it stops its work, releases the lease and notifies the \
                 others, which need not wait."
            ),
            Act::Kill => format!("You killed {name} (SIGKILL). It did not lead: nothing changes."),
            Act::Stop => format!("You stopped {name} (SIGSTOP). It did not lead: nothing changes."),
            Act::End => format!("You asked {name} to end (SIGTERM). It did not lead: nothing changes."),
            Act::Resume => format!(
                "You let {name} go on (SIGCONT). Before it answers anything it reads its clocks: leadership is \
                 a function of time, never a flag."
            ),
            // The first start of each candidate is not logged.
            Act::Start if !self.leaderships.incarnations.iter().any(|one| one.candidate == candidate) => {
                return;
            }
            Act::Start | Act::StartEmpty | Act::StartWithData => {
                format!(
                    "You started {name} again: a new process that knows nothing. It watches and stands by."
                )
            }
        };
        let how = match act {
            Act::Kill => Some("was killed"),
            Act::Stop => Some("was stopped"),
            Act::End => Some("was asked to end"),
            Act::Resume | Act::Start | Act::StartEmpty | Act::StartWithData => None,
        };
        if believes && let Some(how) = how {
            self.loss = Some(Loss { at, how: format!("{name} {how}") });
        }
        self.log_entry(at, Tone::Yours, text);
    }

    fn log_voter(&mut self, at: Duration, voter: usize, act: Act) {
        let name = VOTERS[voter];
        let was_up = usize::from(self.voters[voter].state == ProcessState::Up);
        let left = left(self.voters_up() - was_up);
        let text = match act {
            Act::Kill => format!("You killed {name} (SIGKILL). {left}"),
            Act::Stop => format!(
                "You stopped {name} (SIGSTOP): connections stay open, nothing is answered, the worst way to fail. {left}"
            ),
            Act::Resume => format!(
                "You let {name} go on (SIGCONT). It kept its data, and it is the same run of the server: it \
                 votes at once."
            ),
            Act::StartEmpty => format!(
                "You restarted {name} empty. Plain Redlock would count its vote for anybody now. Here it may \
                 not vote until it has rejoined."
            ),
            Act::StartWithData => format!(
                "You restarted {name} with its data. It may not vote yet, all the same: its run id is new, and nobody \
                 knows what it promised after its last write to disk."
            ),
            Act::End | Act::Start => return,
        };
        self.log_entry(at, Tone::Yours, text);
    }

    pub(super) fn log_ended(&mut self, at: Duration, candidate: usize, how: &str) {
        let name = NAMES[candidate];
        if self.candidates[candidate].state == ProcessState::Ending {
            self.log_entry(at, Tone::Plain, format!("{name} ended ({how}). n starts it again."));
        } else {
            self.log_entry(at, Tone::Bad, format!("{name} ended by itself ({how}). n starts it again."));
        }
    }

    pub(super) fn log_news(&mut self, at: Duration, candidate: usize, news: &News) {
        let name = NAMES[candidate];
        match news.event.as_str() {
            "elected" => self.log_elected(at, name, news),
            "jeopardy" => {
                let text = format!(
                    "{name} says \"I lead\" no more: the validity that is left is what its work may need to stop."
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
                let why = match news.data.reason.as_deref().unwrap_or_default() {
                    "lapsed" => "its lease has ended, by its own clocks",
                    "lost" => "a majority of the voters has lost its lease",
                    "clock_diverged" => "its clocks disagree: it was suspended, or the time was set",
                    "clock_stood" => "its clock stood still while those of the voters went on",
                    other => other,
                };
                self.log_entry(at, Tone::Bad, format!("{name} leads no more: {why}."));
                let is_led = self.leader().is_some_and(|reign| reign.candidate != candidate);
                if self.loss.is_none() && !is_led {
                    self.loss = Some(Loss { at, how: format!("{name} ceased to") });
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

    fn log_elected(&mut self, at: Duration, name: &str, news: &News) {
        let term = news.data.term.unwrap_or_default();
        let watch = named("O", self.times.watch);
        let Some(Loss { at: lost, how }) = self.loss.take() else {
            let text = format!(
                "{name} leads term {term}. The voters were new and might have lost the data of a leader, so \
                 all waited for {watch} first."
            );
            self.log_entry(at, Tone::Good, text);
            let text = "Now it is your turn: k kills the leader, n starts it again. Then 1 and e: the voter v1 loses its data.";
            return self.log_entry(at, Tone::Yours, text);
        };
        let took = shown(at.saturating_sub(lost));
        let why = match news.data.reason.as_deref() {
            Some("released") => ". Nothing had to expire.".to_owned(),
            Some("expired") => format!(": {watch} after the last renewal that it saw."),
            _ => ".".to_owned(),
        };
        self.log_entry(at, Tone::Good, format!("{name} leads {took} after {how}, term {term}{why}"));
    }

    /// Logs that a restarted voter votes again.
    pub(super) fn log_back(&mut self, at: Duration, voter: usize, since: Duration) {
        let name = VOTERS[voter];
        let took = shown(at.saturating_sub(since));
        let why = match self.leader() {
            Some(reign) => {
                let leader = NAMES[reign.candidate];
                format!("{leader} proved that a majority is still its own, and took {name} back")
            }
            None => "a leader whose data it may have lost cannot lead any more".to_owned(),
        };
        self.log_entry(at, Tone::Good, format!("{name} votes again, {took} after it was up: {why}."));
    }
}

/// Explains whether the `count` remaining voters are a majority.
fn left(count: usize) -> String {
    let all = VOTERS.len();
    match count {
        QUORUM => format!("{count} of {all} are left, exactly a majority."),
        count if count > QUORUM => {
            format!(
                "{count} of {all} are left, and a renewal counts as soon as {QUORUM} have acknowledged it."
            )
        }
        _ => format!(
            "{count} of {all} are left, no majority: whoever leads has to stop before its bar is empty."
        ),
    }
}
