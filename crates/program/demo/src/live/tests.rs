//! The model and its picture without any process: events and keys go in, pictures and commands come out.
#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

mod looking;
mod pressing;

use std::time::Duration;

use quorate_proto::Term;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::draw::{Palette, draw};
use super::facts::{
    Act, Actor, DemoEvent, DemoEventKind, News, NewsData, ProcessCommand, Recollection, SeenLeader,
    SeenPhase, SeenStanding, SeenVoter, Status,
};
use super::model::{Model, Reaction};
use crate::cluster::{NAMES, VOTERS};
use crate::times::Times;

const TERM: Term = 1_767_323_045_678;
const ANN: usize = 0;
const BEN: usize = 1;
const CAT: usize = 2;

/// A model with a clock that moves only when the test says so.
struct Rehearsal {
    model: Model,
    now: Duration,
}

impl Rehearsal {
    /// The first page is shown.
    fn new() -> Self {
        let model = Model::new("Redis 7.0.15".to_owned(), Times::derived());
        Self { model, now: Duration::from_secs(1_000) }
    }

    /// All candidates run, all voters are blank.
    fn begun() -> Self {
        let mut rehearsal = Self::new();
        assert_eq!(rehearsal.press(' '), Reaction::Begin);
        for n in 0..NAMES.len() {
            rehearsal.done(Actor::Candidate(n), Act::Start);
        }
        for n in 0..VOTERS.len() {
            rehearsal.recalls(n, SeenStanding::Blank, "", None);
        }
        for n in 0..NAMES.len() {
            rehearsal.stands_by(n, None);
        }
        rehearsal
    }

    /// ann leads with all voters, and has just renewed.
    fn led() -> Self {
        let mut rehearsal = Self::begun();
        rehearsal.after(3_100);
        rehearsal.events(ANN, "elected", "vacant", TERM);
        rehearsal.after(100);
        rehearsal.is_led_by(ANN, TERM);
        rehearsal
    }

    fn after(&mut self, ms: u64) {
        self.now += Duration::from_millis(ms);
    }

    fn told(&mut self, what: DemoEventKind) {
        self.model.take(DemoEvent { at: self.now, what });
    }

    fn done(&mut self, actor: Actor, act: Act) {
        self.told(DemoEventKind::Done(ProcessCommand { actor, act }));
    }

    fn events(&mut self, candidate: usize, event: &str, reason: &str, term: Term) {
        let data = NewsData { term: Some(term), reason: Some(reason.to_owned()) };
        self.told(DemoEventKind::News(candidate, News { event: event.to_owned(), data }));
    }

    /// All running candidates and voters report this leader.
    fn is_led_by(&mut self, leader: usize, term: Term) {
        for n in 0..VOTERS.len() {
            if self.model.state(Actor::Voter(n)) == super::model::ProcessState::Up {
                self.recalls(n, SeenStanding::Member, &format!("i{n}"), Some(leader));
            }
        }
        self.leads(leader, term, 2_860);
        for n in (0..NAMES.len()).filter(|n| *n != leader) {
            if self.model.state(Actor::Candidate(n)) == super::model::ProcessState::Up {
                self.stands_by(n, Some((leader, term)));
            }
        }
    }

    fn leads(&mut self, candidate: usize, term: Term, validity_ms: u64) {
        self.reports(candidate, SeenPhase::Leading, Some(term), validity_ms, None);
    }

    fn stands_by(&mut self, candidate: usize, leader: Option<(usize, Term)>) {
        self.reports(candidate, SeenPhase::Observing, None, 0, leader);
    }

    fn reports(
        &mut self,
        candidate: usize,
        phase: SeenPhase,
        term: Option<Term>,
        validity_ms: u64,
        leader: Option<(usize, Term)>,
    ) {
        let leader = leader.map(|(n, term)| SeenLeader { identity: Some(NAMES[n].to_owned()), term });
        let is_up = |n: usize| self.model.state(Actor::Voter(n)) == super::model::ProcessState::Up;
        let seen = |n| SeenVoter { reachable: is_up(n), holds_us: validity_ms > 0 };
        let voter = (0..VOTERS.len()).map(seen).collect();
        let status = Status { phase, term, validity_remaining_ms: validity_ms, leader, voter };
        self.told(DemoEventKind::Status { candidate, sent: self.now, status });
    }

    fn recalls(&mut self, voter: usize, standing: SeenStanding, instance: &str, holder: Option<usize>) {
        let recollection = Recollection {
            standing,
            instance: instance.to_owned(),
            term: None,
            holder: holder.map(|n| NAMES[n].to_owned()),
            is_released: false,
            lease_until: holder.map(|_| self.now + Duration::from_millis(2_900)),
        };
        self.told(DemoEventKind::Recollection(voter, Some(recollection)));
    }

    fn press(&mut self, letter: char) -> Reaction {
        self.press_key(KeyCode::Char(letter))
    }

    fn press_key(&mut self, code: KeyCode) -> Reaction {
        self.model.press(KeyEvent::new(code, KeyModifiers::NONE), self.now)
    }

    fn seen(&self, width: u16, height: u16, is_coloured: bool) -> TestBackend {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
        terminal.draw(|frame| draw(frame, &self.model, self.now, Palette { is_coloured })).unwrap();
        terminal.backend().clone()
    }

    /// In the most common size of a terminal.
    fn picture(&self) -> TestBackend {
        self.seen(80, 24, false)
    }

    fn last_told(&self) -> &str {
        &self.model.log.back().unwrap().text
    }
}
