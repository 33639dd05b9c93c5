//! Logs the effects of steering decisions, with one line for the same change in many elections.

use std::time::Duration;

use quorate_proto::{Term, whole_ms};
use quorate_redis::{MAX_NOTES, VoterError, without_slot};
use quorate_runtime::{Pause, SteeringHandle};

use super::rule::{HandoverDelay, HandoverReason, Placement};

/// The changes since the last [`flush`](Self::flush).
#[derive(Default)]
pub(crate) struct ChangeLog {
    pauses: Vec<Repeated<Option<ScopedPause>>>,
    /// The pause that was last logged as a warning. Further elections under that pause are logged at `debug`.
    warned: Option<ScopedPause>,
    handovers: Vec<(Term, Repeated<Cause>)>,
    /// The first election for which a voter has refused access to the list of candidates, and the error.
    refusal: Option<(String, String)>,
}

/// A pause, and the name that it is for; `None` for all elections of the key prefix.
type ScopedPause = (Pause, Option<String>);

/// Why a leader hands over, and who has requested that.
type Cause = (HandoverReason, Option<String>);

/// A change that `count` consecutive elections share, starting with the election `first`.
struct Repeated<T> {
    change: T,
    first: String,
    count: usize,
}

impl ChangeLog {
    /// Records that the election is paused, or with `None`, that its pause has ended.
    pub(crate) fn pause(&mut self, election: &str, pause: Option<&Pause>, is_for_all: bool) {
        let name = (!is_for_all).then(|| without_slot(election).to_owned());
        let change = pause.map(|pause| (pause.clone(), name));
        match self.pauses.last_mut() {
            Some(last) if last.change == change => last.count += 1,
            _ => self.pauses.push(Repeated::new(election, change)),
        }
    }

    pub(crate) fn handover(
        &mut self,
        election: &str,
        term: Term,
        reason: HandoverReason,
        by: Option<String>,
    ) {
        let change = (reason, by);
        match self.handovers.last_mut() {
            // The rebalancer logs its own handovers.
            _ if reason == HandoverReason::Balance => {}
            Some((_, last)) if last.change == change => last.count += 1,
            _ => self.handovers.push((term, Repeated::new(election, change))),
        }
    }

    pub(crate) fn refusal(&mut self, election: &str, error: &VoterError) {
        self.refusal.get_or_insert_with(|| (election.to_owned(), error.to_string()));
    }

    pub(crate) fn flush(&mut self) {
        for Repeated { change, first, count } in self.pauses.drain(..) {
            let election = (count == 1).then_some(first.as_str());
            let elections = (count > 1).then_some(count);
            match change {
                None => tracing::info!(election, elections, "the pause is over"),
                Some(_) if change == self.warned => tracing::debug!(election, elections, "paused, too"),
                Some((Pause { ref by, ref reason, ref until, .. }, ref name)) => {
                    tracing::warn!(
                        election,
                        elections,
                        all = name.is_none().then_some(true),
                        by,
                        reason,
                        until,
                        "paused: nobody leads until then, or until `quorate resume`"
                    );
                    self.warned = change;
                }
            }
        }

        for (term, Repeated { change: (cause, by), first, count }) in self.handovers.drain(..) {
            if count == 1 {
                tracing::info!(election = %first, term, cause = cause.word(), by, "handing over");
            } else {
                tracing::info!(elections = count, cause = cause.word(), by, "handing over");
            }
        }

        if let Some((election, error)) = self.refusal.take() {
            tracing::warn!(%election,
                "a voter refuses notes, so pauses, switchovers and priorities may not be noticed: {error}");
        }
    }
}

impl<T> Repeated<T> {
    fn new(election: &str, change: T) -> Self {
        Self { change, first: election.to_owned(), count: 1 }
    }
}

/// Logs a new decision on whether to campaign or hand over in one election, and what its handover waits for.
pub(crate) fn placement(handle: &SteeringHandle, placement: Placement, delay: Option<HandoverDelay>) {
    let Placement { defer, hand_over, reason } = placement;
    let campaigns = defer != Duration::MAX;
    tracing::debug!(
        election = %handle.candidate_info().election,
        campaigns,
        defer_ms = campaigns.then(|| whole_ms(defer)),
        hand_over = hand_over.map(HandoverReason::word),
        handover_delay = delay.map(HandoverDelay::word),
        "steering: {}",
        reason.word()
    );
}

pub(crate) fn full_roster(election: &str) {
    tracing::warn!(%election, max = MAX_NOTES,
        "the list of candidates is full: with further ones, switchovers and priorities may fail, and a pause takes longer");
}
