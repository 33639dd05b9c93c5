//! Verifies the leadership by quorum rounds, which simultaneous callers share.
//!
//! At most one round is under way. Calls during a round wait for the next one: a result must rest on requests that were
//! sent after the call.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_proto::{Moment, Term};
use tokio::sync::{oneshot, watch};

use super::control::DesiredState;

/// How many callers may wait; further ones get `None` at once. The HTTP server admits fewer.
const WAITING_LIMIT: usize = 1024;

/// Requests a verification of the leadership.
#[derive(Clone)]
pub struct Verifier {
    next: NextRound,
    /// Wakes the election's task, which looks for callers each time.
    wake: watch::Sender<DesiredState>,
    patience: Duration,
}

impl Verifier {
    /// For the election that `wake` wakes, and what its task needs to answer.
    pub(super) fn new(wake: watch::Sender<DesiredState>, patience: Duration) -> (Self, Rounds) {
        let rounds = Rounds::default();
        (Self { next: rounds.next.clone(), wake, patience }, rounds)
    }

    /// The term that q voters confirmed after this call; `None`: not the leader, or not confirmed in time.
    pub async fn verify(&self) -> Option<Term> {
        let (caller, response) = oneshot::channel();
        self.next.add(caller);
        self.wake.send_modify(|_| ());
        tokio::select! {
            response = tokio::time::timeout(self.patience, response) => response.ok()?.ok().flatten(),
            () = self.wake.closed() => None,
        }
    }
}

type Callers = Vec<oneshot::Sender<Option<Term>>>;

/// Callers that wait for a round to begin.
#[derive(Clone, Default)]
struct NextRound(Arc<Mutex<Callers>>);

impl NextRound {
    fn add(&self, caller: oneshot::Sender<Option<Term>>) {
        let mut callers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if callers.len() < WAITING_LIMIT {
            callers.push(caller);
        }
    }

    /// Those that have not given up.
    fn take(&self) -> Callers {
        let mut callers = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        callers.retain(|caller| !caller.is_closed());
        callers
    }
}

#[derive(Default)]
pub(super) struct Rounds {
    last_request: u64,
    under_way: Option<(u64, Moment, Callers)>,
    next: NextRound,
}

impl Rounds {
    /// Returns a request for the core if callers wait and no round is under way that began less than `longest` ago.
    pub(super) fn begin(&mut self, now: Moment, longest: Duration) -> Option<u64> {
        if self.under_way.as_ref().is_some_and(|(_, begun, _)| now.leader_elapsed(*begun) <= longest) {
            return None;
        }
        let callers = self.next.take();
        if callers.is_empty() {
            return None;
        }
        self.last_request += 1;
        self.under_way = Some((self.last_request, now, callers));
        Some(self.last_request)
    }

    /// Ends a round. [`begin`](Self::begin) may begin the next one then.
    pub(super) fn answered(&mut self, request: u64, term: Option<Term>) {
        let ended = self.under_way.take_if(|(under_way, ..)| *under_way == request);
        for caller in ended.into_iter().flat_map(|(.., callers)| callers) {
            // An error means that the caller gave up waiting.
            let _ = caller.send(term);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_secs(1);

    fn call(rounds: &Rounds) -> oneshot::Receiver<Option<Term>> {
        let (caller, response) = oneshot::channel();
        rounds.next.add(caller);
        response
    }

    #[test]
    fn whoever_asks_during_a_round_shares_the_next_one() {
        let mut rounds = Rounds::default();
        let now = Moment::default();
        let mut first = call(&rounds);
        assert_eq!(rounds.begin(now, LONGEST), Some(1));
        let (mut second, mut third) = (call(&rounds), call(&rounds));
        assert_eq!(rounds.begin(now, LONGEST), None);
        rounds.answered(1, Some(7));
        assert_eq!(first.try_recv(), Ok(Some(7)));
        assert_eq!(rounds.begin(now, LONGEST), Some(2));
        rounds.answered(1, Some(7));
        assert!(second.try_recv().is_err(), "its round has not ended");
        rounds.answered(2, None);
        assert_eq!((second.try_recv(), third.try_recv()), (Ok(None), Ok(None)));
        assert_eq!(rounds.begin(now, LONGEST), None, "nobody waits");
    }

    #[test]
    fn a_round_that_nobody_answers_does_not_block_the_next_for_ever() {
        let mut rounds = Rounds::default();
        let _first = call(&rounds);
        assert_eq!(rounds.begin(Moment::default(), LONGEST), Some(1));
        let _second = call(&rounds);
        assert_eq!(rounds.begin(Moment::default().plus(LONGEST * 2), LONGEST), Some(2));
    }
}
