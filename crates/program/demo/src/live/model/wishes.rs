//! Turns a key press into a command or a change on the screen, or says why it is impossible.

use std::time::Duration;

use ratatui::crossterm::event::{KeyEvent, KeyEventKind};

use super::super::facts::{Act, Actor, ProcessCommand};
use super::super::keys::{Wish, meaning};
use super::{Choice, Model, ProcessState, View};
use crate::cluster::{NAMES, VOTERS};

/// What the caller has to do after a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Reaction {
    Nothing,
    Carry(ProcessCommand),
    /// Start all candidates.
    Begin,
    Quit,
}

impl Model {
    pub(in super::super) fn press(&mut self, key: KeyEvent, now: Duration) -> Reaction {
        if key.kind == KeyEventKind::Release {
            return Reaction::Nothing;
        }
        let wish = meaning(key);
        match (wish, self.view) {
            (Some(Wish::Quit), _) => Reaction::Quit,
            (_, View::Beginning) => {
                self.view = View::Live;
                self.begun = now;
                Reaction::Begin
            }
            (_, View::Explanation) => {
                self.view = View::Live;
                Reaction::Nothing
            }
            (Some(wish), View::Live) => {
                self.why_not = None;
                self.fulfil(wish)
            }
            (None, View::Live) => Reaction::Nothing,
        }
    }

    fn fulfil(&mut self, wish: Wish) -> Reaction {
        match wish {
            Wish::Quit => return Reaction::Quit,
            Wish::Explain => self.view = View::Explanation,
            Wish::Choose(actor) => self.choice = Choice::This(actor),
            Wish::ChooseLeader => self.choice = Choice::Leader,
            Wish::Up => self.step(ROWS - 1),
            Wish::Down => self.step(1),
            Wish::Do(Act::Start) => return self.start(),
            Wish::Do(act) => return self.wish_for(act),
        }
        Reaction::Nothing
    }

    /// Moves the selection by `down` rows, wrapping from the last row to the first.
    fn step(&mut self, down: usize) {
        let row = match self.chosen() {
            Actor::Candidate(n) => n,
            Actor::Voter(n) => NAMES.len() + n,
        };
        let row = (row + down) % ROWS;
        let actor = if row < NAMES.len() { Actor::Candidate(row) } else { Actor::Voter(row - NAMES.len()) };
        self.choice = Choice::This(actor);
    }

    /// Starts the chosen candidate if it is down, or else the first candidate that is down.
    fn start(&mut self) -> Reaction {
        let is_down = |n: &usize| self.candidates[*n].state == ProcessState::Down;
        let chosen = match self.chosen() {
            Actor::Candidate(n) => Some(n).filter(is_down),
            Actor::Voter(_) => None,
        };
        match chosen.or_else(|| (0..NAMES.len()).find(is_down)) {
            Some(n) => {
                self.candidates[n].state = ProcessState::Starting;
                Reaction::Carry(ProcessCommand { actor: Actor::Candidate(n), act: Act::Start })
            }
            None => self
                .no("all three candidates run; e or d restarts a voter that is chosen (1 to 5)".to_owned()),
        }
    }

    fn wish_for(&mut self, act: Act) -> Reaction {
        let actor = self.chosen();
        let name = actor.name();
        let state = self.state(actor);
        let is_voter = matches!(actor, Actor::Voter(_));
        let again = if is_voter { "e or d starts it again" } else { "n starts it again" };
        let why_not = match (act, state) {
            (_, ProcessState::Starting) => Some(format!("{name} is being started")),
            (Act::End, _) if is_voter => {
                Some(format!("{name} is a voter: k kills it, e and d restart it; g is for candidates"))
            }
            (Act::StartEmpty | Act::StartWithData, _) if !is_voter => {
                Some(format!("{name} is a candidate and has no data; choose a voter first (1 to 5)"))
            }
            (Act::Kill | Act::Stop | Act::Resume | Act::End, ProcessState::Down) => {
                Some(format!("{name} is down: {again}"))
            }
            (Act::Stop, ProcessState::Stopped) => Some(format!("{name} is stopped already: r lets it go on")),
            (Act::End, ProcessState::Stopped) => {
                Some(format!("{name} is stopped and cannot handle the signal: resume it with r first"))
            }
            (Act::Resume, ProcessState::Up) => Some(format!("{name} is not stopped; s stops it")),
            (Act::Stop | Act::Resume | Act::End, ProcessState::Ending) => Some(format!("{name} is ending")),
            _ => None,
        };
        if let Some(why_not) = why_not {
            return self.no(why_not);
        }
        if matches!(act, Act::StartEmpty | Act::StartWithData) {
            self.set_state(actor, ProcessState::Starting);
        }
        Reaction::Carry(ProcessCommand { actor, act })
    }

    fn no(&mut self, why: String) -> Reaction {
        self.why_not = Some(why);
        Reaction::Nothing
    }
}

/// The number of selectable rows on the screen: candidates first, then voters.
const ROWS: usize = NAMES.len() + VOTERS.len();
