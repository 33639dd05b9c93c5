//! A process of `quorate change-voters`: the product's [`VoterChange`], with its rounds on a host's clocks.

use std::collections::VecDeque;

use quorate_proto::{
    Action, ChangeSettings, ChangeStep, Event, Moment, RequestId, Timing, VoterChange, VoterIndex,
    VoterResponse,
};

use crate::rng::Rng;

/// One run of the command.
pub struct Command {
    change: VoterChange,
    timing: Timing,
    /// It begins whatever the voters show, which must be safe.
    ignores_obstacles: bool,
    rng: Rng,
    last_id: u64,
    /// The requests of this round, each with its response so far. Empty between two rounds.
    round: Vec<(RequestId, VoterIndex, Option<VoterResponse>)>,
    /// When this round ends at the latest, or the next one begins.
    due: Moment,
    actions: VecDeque<Action>,
}

impl Command {
    /// One that has asked nobody yet.
    #[must_use]
    pub fn new(settings: ChangeSettings, ignores_obstacles: bool, rng: Rng) -> Self {
        Self {
            change: VoterChange::new(settings),
            timing: Timing::from_ttl(settings.ttl),
            ignores_obstacles,
            rng,
            last_id: 0,
            round: Vec::new(),
            due: Moment::default(),
            actions: VecDeque::new(),
        }
    }

    /// How far it has come.
    #[must_use]
    pub fn change(&self) -> &VoterChange {
        &self.change
    }

    /// Handles an event.
    pub fn handle(&mut self, now: Moment, event: &Event) {
        if let Event::Response { id, response, .. } = event
            && let Some((_, _, slot)) = self.round.iter_mut().find(|(asked, ..)| asked == id)
        {
            slot.get_or_insert(*response);
        }
        let is_answered = self.round.iter().all(|(_, _, response)| response.is_some());
        if !self.round.is_empty() && (is_answered || self.due.is_at_or_before(now)) {
            self.end_round(now);
        }
        if self.round.is_empty() && self.due.is_at_or_before(now) {
            self.begin_round(now);
        }
    }

    /// The next request.
    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// When to wake it.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Moment> {
        (self.change.step() != ChangeStep::Done).then_some(self.due)
    }

    fn begin_round(&mut self, now: Moment) {
        for (voter, request) in self.change.requests(now, &mut self.rng) {
            self.last_id += 1;
            let id = RequestId(self.last_id);
            self.round.push((id, voter, None));
            self.actions.push_back(Action::SendRequest { id, voter, request });
        }
        self.due = now.plus(self.timing.voter_timeout);
    }

    fn end_round(&mut self, now: Moment) {
        let round = self.round.drain(..);
        let responses: Vec<_> =
            round.map(|(_, voter, response)| (voter, response.unwrap_or(VoterResponse::Silent))).collect();
        self.change.on_round(now, &responses);
        if self.ignores_obstacles || self.change.obstacles().next().is_none() {
            self.change.begin();
        }
        // Any pause must do; a long one lets more happen between two rounds.
        let has_pause = self.rng.happens(500);
        self.due = if has_pause { now.plus(self.timing.observe_interval) } else { now };
    }
}
