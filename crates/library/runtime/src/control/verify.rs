//! Verifies the leadership by quorum rounds, which simultaneous callers share.
//!
//! At most one round is in flight. Calls during a round wait for the next round, because a result must be
//! based on requests sent after the call. A caller may be *promised* a time for which the lease is not
//! released. The core records each promise before the caller gets its response.

use std::time::Duration;

use quorate_proto::{Moment, Term};
use tokio::sync::oneshot;

use super::inbox::Inbox;

/// The result of [`Verifier::verify`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verification {
    /// A quorum confirmed the term after the call. No other candidate leads for the given time, counted from
    /// the call.
    Promised(Duration),
    /// A quorum confirmed the term, but only the given time is left. Nothing is promised.
    TooLong(Duration),
    /// A quorum confirmed the term, but the leadership is being given up.
    Stopping,
    /// A quorum confirmed the given term, which differs from the requested term.
    OtherTerm(Term),
    /// This candidate does not lead, or was not confirmed in time.
    Unknown,
}

/// Requests a verification of the leadership.
#[derive(Clone)]
pub struct Verifier {
    inbox: Inbox,
    timeout: Duration,
}

impl Verifier {
    pub(crate) fn new(inbox: Inbox, timeout: Duration) -> Self {
        Self { inbox, timeout }
    }

    /// Whether a quorum of voters confirms `term` after this call begins. Does not delay the release, so use
    /// this method only from work that the release already waits for.
    pub async fn confirms(&self, term: Term) -> bool {
        matches!(self.verify(term, Duration::ZERO).await, Verification::Promised(_))
    }

    /// Verifies `term` with a quorum, and promises not to release the lease for `time`. `Duration::MAX` asks for
    /// all the time until the hard deadline.
    pub async fn verify(&self, term: Term, time: Duration) -> Verification {
        let (reply_to, response) = oneshot::channel();
        self.inbox.add_verify_request(VerifyRequest { term, at_most: time, reply_to });
        let response = tokio::time::timeout(self.timeout, response).await;
        response.ok().and_then(Result::ok).unwrap_or(Verification::Unknown)
    }
}

/// A pending call of [`Verifier::verify`]. If this value is dropped, the call returns `Unknown`.
#[derive(Debug)]
pub(crate) struct VerifyRequest {
    term: Term,
    at_most: Duration,
    reply_to: oneshot::Sender<Verification>,
}

/// The verification rounds of one election's task.
pub(crate) struct VerifyRounds {
    last_request: u64,
    in_flight: Option<Box<Round>>,
    /// The inbox in which callers wait for the next round.
    inbox: Inbox,
}

struct Round {
    request: u64,
    started_at: Moment,
    callers: Vec<VerifyRequest>,
}

impl VerifyRounds {
    pub(crate) fn new(inbox: Inbox) -> Self {
        Self { last_request: 0, in_flight: None, inbox }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none()
    }

    /// Starts a round if callers are waiting, and returns its request id for the core. A round in flight
    /// blocks the new round until it is older than `round_timeout`.
    pub(crate) fn begin(&mut self, now: Moment, round_timeout: Duration) -> Option<u64> {
        if self.in_flight.as_ref().is_some_and(|round| now.leader_elapsed(round.started_at) <= round_timeout)
        {
            return None;
        }
        let mut callers = self.inbox.take_verify_requests();
        callers.retain(|caller| !caller.reply_to.is_closed());
        if callers.is_empty() {
            return None;
        }
        self.last_request += 1;
        self.in_flight = Some(Box::new(Round { request: self.last_request, started_at: now, callers }));
        Some(self.last_request)
    }

    /// Ends a round, and responds to its callers. `confirmed` is the term that a quorum confirmed, if any.
    /// `promise` is called for each caller that asked to delay the release of that term. Afterwards
    /// [`begin`](Self::begin) can start the next round.
    pub(crate) fn on_response(
        &mut self,
        request: u64,
        confirmed: Option<Term>,
        mut promise: impl FnMut(Term, Duration) -> Verification,
    ) {
        let ended = self.in_flight.take_if(|round| round.request == request);
        let callers = ended.into_iter().flat_map(|round| round.callers);
        for VerifyRequest { term, at_most, reply_to } in callers.filter(|caller| !caller.reply_to.is_closed())
        {
            let verification = match confirmed {
                None => Verification::Unknown,
                Some(other) if other != term => Verification::OtherTerm(other),
                Some(_) if at_most.is_zero() => Verification::Promised(Duration::ZERO),
                Some(_) => promise(term, at_most),
            };
            // An error means that the caller gave up waiting just now.
            let _ = reply_to.send(verification);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_DURATION: Duration = Duration::from_secs(1);

    fn call_for(
        verify_rounds: &VerifyRounds,
        term: Term,
        at_most: Duration,
    ) -> oneshot::Receiver<Verification> {
        let (reply_to, response) = oneshot::channel();
        verify_rounds.inbox.add_verify_request(VerifyRequest { term, at_most, reply_to });
        response
    }

    fn call(verify_rounds: &VerifyRounds) -> oneshot::Receiver<Verification> {
        call_for(verify_rounds, 7, MAX_DURATION)
    }

    fn promise_all(_: Term, at_most: Duration) -> Verification {
        Verification::Promised(at_most)
    }

    #[test]
    fn verify_promises_time_only_to_waiting_callers_of_current_term() {
        let (inbox, _reader) = Inbox::new();
        let mut verify_rounds = VerifyRounds::new(inbox);
        let mut callers = [(7, MAX_DURATION), (6, MAX_DURATION * 2), (7, Duration::ZERO)]
            .map(|(term, at_most)| call_for(&verify_rounds, term, at_most));
        let short_wait = call_for(&verify_rounds, 7, MAX_DURATION * 3);
        assert_eq!(verify_rounds.begin(Moment::default(), MAX_DURATION), Some(1));
        drop(short_wait);
        let mut promised = Vec::new();
        verify_rounds.on_response(1, Some(7), |_, at_most| {
            promised.push(at_most);
            Verification::Promised(at_most)
        });
        assert_eq!(promised, [MAX_DURATION]);
        let expected = [
            Verification::Promised(MAX_DURATION),
            Verification::OtherTerm(7),
            Verification::Promised(Duration::ZERO),
        ];
        assert_eq!(callers.each_mut().map(oneshot::Receiver::try_recv), expected.map(Ok));
    }

    #[test]
    fn verify_calls_during_running_verification_are_batched_into_next() {
        let (inbox, _reader) = Inbox::new();
        let mut verify_rounds = VerifyRounds::new(inbox);
        let now = Moment::default();
        let mut first = call(&verify_rounds);
        assert_eq!(verify_rounds.begin(now, MAX_DURATION), Some(1));
        let mut second = call(&verify_rounds);
        let mut third = call(&verify_rounds);
        assert_eq!(verify_rounds.begin(now, MAX_DURATION), None);
        verify_rounds.on_response(1, Some(7), promise_all);
        assert_eq!(first.try_recv(), Ok(Verification::Promised(MAX_DURATION)));
        assert_eq!(verify_rounds.begin(now, MAX_DURATION), Some(2));
        verify_rounds.on_response(1, Some(7), promise_all);
        assert!(second.try_recv().is_err(), "its round has not ended");
        verify_rounds.on_response(2, None, promise_all);
        assert_eq!(
            (second.try_recv(), third.try_recv()),
            (Ok(Verification::Unknown), Ok(Verification::Unknown))
        );
        assert_eq!(verify_rounds.begin(now, MAX_DURATION), None, "nobody waits");
    }

    #[test]
    fn verify_fails_immediately_after_task_exits() {
        let (inbox, reader) = Inbox::new();
        let verify_rounds = VerifyRounds::new(inbox);
        let before = call(&verify_rounds);
        drop(reader);
        for mut caller in [before, call(&verify_rounds)] {
            assert_eq!(caller.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        }
    }

    #[test]
    fn timed_out_verify_round_does_not_block_next() {
        let (inbox, _reader) = Inbox::new();
        let mut verify_rounds = VerifyRounds::new(inbox);
        let _first = call(&verify_rounds);
        assert_eq!(verify_rounds.begin(Moment::default(), MAX_DURATION), Some(1));
        let _second = call(&verify_rounds);
        assert_eq!(verify_rounds.begin(Moment::default().plus(MAX_DURATION * 2), MAX_DURATION), Some(2));
    }
}
