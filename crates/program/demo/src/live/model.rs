//! The state behind the screen, derived from events and pressed keys. Pure: the caller passes every instant.

mod log_entries;
mod wishes;

use std::collections::VecDeque;
use std::time::Duration;

pub(super) use self::wishes::Reaction;
use super::facts::{
    Act, Actor, DemoEvent, DemoEventKind, ProcessCommand, Recollection, SeenPhase, SeenStanding, Status,
};
use crate::ask::LeaderzResponse;
use crate::cluster::{NAMES, VOTERS};
use crate::leadership_log::{LeadershipLog, ObservedTerm, Sample};
use crate::times::Times;

/// How many entries of the log are kept: more than fit on any screen.
const LOG_KEPT: usize = 200;

/// The state of a candidate's or a voter's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessState {
    Starting,
    Up,
    /// Suspended by SIGSTOP.
    Stopped,
    /// Shutting down after SIGTERM.
    Ending,
    Down,
}

#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) state: ProcessState,
    /// The candidate's latest response, while it responds.
    pub(super) status: Option<Status>,
    /// When the lease of the candidate's current process ends; `None` if that process does not lead.
    pub(super) until: Option<Duration>,
}

#[derive(Clone, Debug)]
pub(super) struct Voter {
    pub(super) state: ProcessState,
    pub(super) recollection: Option<Recollection>,
    /// The time of the voter's latest restart, and its instance ID before that restart. Cleared once the
    /// voter votes again.
    pub(super) forgot: Option<(Duration, Option<String>)>,
}

/// How a log entry or a headline is highlighted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    /// An action of the user.
    Yours,
    Good,
    Bad,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The time since the beginning of the demo.
    pub(super) at: Duration,
    pub(super) tone: Tone,
    pub(super) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum View {
    /// The explanation at the beginning, when only the voters run.
    Beginning,
    /// The explanation, opened by a key.
    Explanation,
    Live,
}

/// Which process the keys act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    /// The candidate that leads, or led last.
    Leader,
    This(Actor),
}

/// When and how the latest leadership ended, for the log entry of the next leadership.
#[derive(Clone, Debug)]
struct Loss {
    at: Duration,
    how: String,
}

#[derive(Clone, Debug)]
pub(super) struct Model {
    /// The voters' product and version, such as `Redis 7.0.15`.
    pub(super) server: String,
    pub(super) times: Times,
    /// When the candidates were started.
    pub(super) begun: Duration,
    pub(super) candidates: [Candidate; NAMES.len()],
    pub(super) voters: [Voter; VOTERS.len()],
    pub(super) leaderships: LeadershipLog,
    pub(super) log: VecDeque<Entry>,
    /// Why the last key press had no effect.
    pub(super) why_not: Option<String>,
    pub(super) view: View,
    choice: Choice,
    /// The candidate that leads, or led last.
    last_leader: usize,
    loss: Option<Loss>,
}

impl Model {
    /// The initial state: all voters run, and the candidates start once the user leaves the first page.
    pub(super) fn new(server: String, times: Times) -> Self {
        let candidate = Candidate { state: ProcessState::Starting, status: None, until: None };
        let voter = Voter { state: ProcessState::Up, recollection: None, forgot: None };
        Self {
            server,
            times,
            begun: Duration::ZERO,
            candidates: [const { None::<()> }; NAMES.len()].map(|_| candidate.clone()),
            voters: [const { None::<()> }; VOTERS.len()].map(|_| voter.clone()),
            leaderships: LeadershipLog::default(),
            log: VecDeque::new(),
            why_not: None,
            view: View::Beginning,
            choice: Choice::Leader,
            last_leader: 0,
            loss: None,
        }
    }

    /// Updates the model after an event.
    pub(super) fn take(&mut self, happening: DemoEvent) {
        let DemoEvent { at, what } = happening;
        match what {
            DemoEventKind::Done(order) => {
                self.log_done(at, order);
                self.done(at, order);
            }
            DemoEventKind::Failed(order, why) => {
                self.set_state(order.actor, ProcessState::Down);
                let what = if order.act == Act::Kill { "end" } else { "start" };
                self.log_entry(at, Tone::Bad, format!("{} did not {what}: {why}", order.actor.name()));
            }
            DemoEventKind::Ended(candidate, how) => {
                self.log_ended(at, candidate, &how);
                self.down(candidate);
            }
            DemoEventKind::Status { candidate, sent, status } => self.answered(candidate, sent, at, status),
            DemoEventKind::Silence(candidate) => {
                self.candidates[candidate].status = None;
                self.leaderships.close(candidate);
            }
            DemoEventKind::News(candidate, events) => self.log_news(at, candidate, &events),
            DemoEventKind::Recollection(voter, recollection) => self.recalled(at, voter, recollection),
        }
    }

    fn done(&mut self, at: Duration, order: ProcessCommand) {
        match (order.actor, order.act) {
            (Actor::Candidate(candidate), Act::Kill) => self.down(candidate),
            (Actor::Candidate(candidate), Act::Start) => {
                self.candidates[candidate].state = ProcessState::Up;
                self.leaderships.open(candidate, at);
            }
            (actor, Act::Kill) => self.set_state(actor, ProcessState::Down),
            (actor, Act::Stop) => self.set_state(actor, ProcessState::Stopped),
            (actor, Act::End) => self.set_state(actor, ProcessState::Ending),
            (actor, Act::Resume | Act::Start) => self.set_state(actor, ProcessState::Up),
            (actor, Act::StartEmpty | Act::StartWithData) => {
                self.set_state(actor, ProcessState::Up);
                if let Actor::Voter(voter) = actor {
                    let voter = &mut self.voters[voter];
                    let before = voter.recollection.take().map(|recollection| recollection.instance);
                    voter.forgot = Some((at, before));
                }
            }
        }
    }

    fn down(&mut self, candidate: usize) {
        self.candidates[candidate] = Candidate { state: ProcessState::Down, status: None, until: None };
        self.leaderships.close(candidate);
    }

    fn answered(&mut self, candidate: usize, sent: Duration, received: Duration, status: Status) {
        let validity = Duration::from_millis(status.validity_remaining_ms);
        let code = if status.phase == SeenPhase::Leading { 200 } else { 503 };
        let term = status.term.or(status.leader.as_ref().map(|leader| leader.term));
        let response = LeaderzResponse { code, term, validity };
        self.leaderships.record(candidate, Sample { sent, received, response });
        if code == 200 {
            self.last_leader = candidate;
        }
        let place = &mut self.candidates[candidate];
        place.until = (!validity.is_zero()).then_some(sent + validity);
        place.status = Some(status);
    }

    fn recalled(&mut self, at: Duration, voter: usize, recollection: Option<Recollection>) {
        let place = &mut self.voters[voter];
        if let (Some((since, before)), Some(now)) = (&place.forgot, &recollection) {
            let is_back = now.standing == SeenStanding::Member && before.as_ref() != Some(&now.instance);
            if is_back {
                let since = *since;
                place.forgot = None;
                self.log_back(at, voter, since);
            }
        }
        self.voters[voter].recollection = recollection;
    }

    pub(super) fn state(&self, actor: Actor) -> ProcessState {
        match actor {
            Actor::Candidate(n) => self.candidates[n].state,
            Actor::Voter(n) => self.voters[n].state,
        }
    }

    fn set_state(&mut self, actor: Actor, state: ProcessState) {
        match actor {
            Actor::Candidate(n) => self.candidates[n].state = state,
            Actor::Voter(n) => self.voters[n].state = state,
        }
    }

    /// The leadership of the candidate whose latest response said "I lead", unless that candidate is now
    /// suspended.
    pub(super) fn leader(&self) -> Option<ObservedTerm> {
        self.leaderships
            .leader()
            .filter(|reign| self.candidates[reign.candidate].state != ProcessState::Stopped)
    }

    /// The candidate whose lease may still be valid, and the lease's end. Prefers the leader, then the latest
    /// end.
    pub(super) fn believer(&self, now: Duration) -> Option<(usize, Duration)> {
        let believes = |(n, candidate): (usize, &Candidate)| {
            candidate.until.filter(|until| *until > now).map(|until| (n, until))
        };
        let all = self.candidates.iter().enumerate().filter_map(believes);
        let leader = self.leader().map(|reign| reign.candidate);
        all.max_by_key(|(n, until)| (Some(*n) == leader, *until))
    }

    /// The process that the keys act on.
    pub(super) fn chosen(&self) -> Actor {
        match self.choice {
            Choice::Leader => Actor::Candidate(self.last_leader),
            Choice::This(actor) => actor,
        }
    }

    /// Whether the selection follows changes of leader.
    pub(super) fn follows_the_leader(&self) -> bool {
        self.choice == Choice::Leader
    }

    /// How many voters run.
    pub(super) fn voters_up(&self) -> usize {
        self.voters.iter().filter(|voter| voter.state == ProcessState::Up).count()
    }

    /// How many of the running voters may vote.
    pub(super) fn members(&self) -> usize {
        let is_member = |voter: &&Voter| {
            let standing = voter.recollection.as_ref().map(|recollection| recollection.standing);
            voter.state == ProcessState::Up
                && voter.forgot.is_none()
                && standing == Some(SeenStanding::Member)
        };
        self.voters.iter().filter(is_member).count()
    }

    fn log_entry(&mut self, at: Duration, tone: Tone, text: impl Into<String>) {
        if self.log.len() == LOG_KEPT {
            self.log.pop_front();
        }
        self.log.push_back(Entry { at: at.saturating_sub(self.begun), tone, text: text.into() });
    }
}
