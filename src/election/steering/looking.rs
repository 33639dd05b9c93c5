//! Reads the notes: operator requests, and other candidates.

use std::slice;
use std::time::Duration;

use super::note_store::Looked;
use super::{CandidateStatus, MISSED, Pause, Steering, all_have_looked_after, interval};
use crate::clock;
use crate::core::Moment;
use crate::election::candidate_info::CandidateInfo;

/// How long a leader waits before it hands over on an operator's request, so that the others notice the request. A
/// candidate that has not noticed it asks for the lease as always.
const NOTICE: Duration = Duration::from_millis(200);

impl Steering {
    /// Writes the note of this candidate, reads those of others and the operator requests, and applies them. Returns
    /// whether a quorum of voters has responded.
    pub(super) async fn look(&mut self) -> bool {
        let own = [self.own.note(interval(self.leadership.candidate_info().ttl) * MISSED)];
        let note_store = self.note_store.clone();
        let mut looking = note_store.look(&own, false);
        // Silent voters must not delay what a quorum shows.
        let is_informed = self.take_in(looking.until(note_store.quorum()).await);
        self.give_notice().await;
        self.steer();
        let looked = looking.until(note_store.voters()).await;
        self.take_in(looked);
        self.note_refusals(looked);
        // A request may have been written after the first voters responded.
        self.give_notice().await;
        self.steer();
        note_store.spread(&self.wishes, &looked.wishes).await;
        self.end_switchover(is_informed).await;
        is_informed
    }

    /// Stores the notes. Returns whether a quorum of voters has responded, if only to refuse.
    fn take_in(&mut self, looked: &Looked) -> bool {
        let now = clock::now().at;
        for (_, notes) in &looked.wishes {
            self.wishes.learn(now, notes);
        }
        self.roster.learn(now, &looked.candidates);
        let is_informed = looked.responses() >= self.note_store.quorum();
        self.uninformed_until.take_if(|until| is_informed || until.is_at_or_before(now));
        is_informed
    }

    /// Gives the others time to notice a switchover or a pause before this leader hands over. In a pause no work may
    /// begin elsewhere, so this waits until all others have read the notes, and shows the pause meanwhile.
    async fn give_notice(&mut self) {
        let (begun, before, note_store) = (clock::now().at, self.roster.clone(), self.note_store.clone());
        let mut has_called = false;
        loop {
            let now = clock::now().at;
            let CandidateInfo { election, ttl, .. } = self.leadership.candidate_info();
            let leads = self.leadership.term(now).filter(|term| self.handed_over != Some(*term));
            let pause = self.wishes.pause(election, now);
            let longest = match (&pause, self.switchover(now)) {
                (Some(_), _) => all_have_looked_after(*ttl, &note_store),
                (None, Some(_)) => NOTICE,
                (None, None) => return,
            };
            let has_looked = |one: &CandidateStatus| {
                one.id == self.own.candidate.id
                    || before.heartbeat(one).is_none_or(|before| one.has_responded_since(before))
            };
            let waited = now.observer_elapsed(begun);
            let is_known = waited >= NOTICE && self.roster.present(now).all(has_looked);
            if leads.is_none() || self.is_nearly_over(pause.as_ref(), now) {
                return;
            }
            if waited >= longest || is_known {
                self.notice = waited;
                return;
            }
            if let Some((pause, _)) = pause
                && !std::mem::replace(&mut has_called, true)
            {
                self.leadership.set_pause(Some(pause));
                // Makes candidates that had read the notes before this leader write a new one. Only once: this leader
                // is notified, too, so a call at each read would never end.
                note_store.look(&[], true).until(note_store.quorum()).await;
            }
            tokio::time::sleep(NOTICE).await;
            // A request is withdrawn if too few voters have it.
            let mut looking = note_store.look(&[], false);
            self.take_in(looking.until(note_store.quorum()).await);
        }
    }

    /// Whether less of the pause is left than the others needed to notice it. Then the work need not stop.
    pub(super) fn is_nearly_over(&self, pause: Option<&(Pause, Moment)>, now: Moment) -> bool {
        pause.is_some_and(|(_, ends)| ends.observer_elapsed(now) < self.notice)
    }

    /// The leader after a switchover withdraws the request, or it would count again in the next election. So does a
    /// leader that does not hand over, because the chosen candidate has dropped out.
    async fn end_switchover(&mut self, is_informed: bool) {
        let now = clock::now();
        let election = &self.leadership.candidate_info().election;
        let stays = self.leadership.term(now.at).is_some_and(|term| self.handed_over != Some(term));
        let is_void = is_informed
            && stays
            && self.switchover(now.at).is_some()
            && self.wishes.pause(election, now.at).is_none();
        if is_void || self.fulfilled(now.at).is_some() {
            let note = self.wishes.to_end_switchover(now, election);
            self.wishes.learn(now.at, slice::from_ref(&note));
            // Voters that do not take it now get it at the next read.
            self.note_store.wish(&note).await;
        }
    }

    fn note_refusals(&mut self, looked: &Looked) {
        let refusal = looked.refusals().next();
        if let Some(error) = refusal
            && !self.is_refused
        {
            tracing::warn!(election = %self.leadership.candidate_info().election,
                "a voter refuses notes, so pauses, switchovers and priorities may not be noticed: {error}");
        }
        self.is_refused = refusal.is_some();
    }
}
