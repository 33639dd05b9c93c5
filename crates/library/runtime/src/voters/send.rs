//! An election's requests to voters that have not completed yet.
//!
//! The requests are polled concurrently, so that no voter delays another, and are cancelled when the
//! election's task ends. They are plain futures, because spawning and joining a task takes longer than
//! writing a request. As a result, a panic in a request would end the election.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use quorate_host::random;
use quorate_proto::{
    Ballot, ClockReading, Instance, KnownVoter, Moment, RequestId, Timing, VoterIndex, VoterRequest,
    VoterResponse, VoterSet,
};
use quorate_redis::{Reply, VoterErrorKind, Warnings};
use tokio::sync::oneshot;

use super::pauses::{PauseCopyPlan, Pauses};
use super::randomness::SystemRandomness;
use super::scoped_voter::ScopedVoter;
use crate::report::metrics_sink::OperationKind;
use crate::work::BoxFuture;

/// The maximum number of requests in flight to one voter. Within one voter timeout a candidate sends one or
/// two polls and a renewal, plus a grant and a release per attempt. Attempts skip unresponsive voters and
/// back off. A request beyond the limit fails at once as unanswered, and the core retries if necessary.
const MAX_IN_FLIGHT_PER_VOTER: usize = 16;
/// A renewal waits for a slow voter for the TTL divided by this number. After that time the work has had to
/// stop.
const SLOW_RENEWAL_TTL_DIVISOR: u32 = 2;

#[derive(Clone, Copy, Debug)]
pub(crate) struct SentRequest {
    pub(crate) id: RequestId,
    pub(crate) voter: VoterIndex,
    pub(crate) operation: OperationKind,
    pub(crate) at: Moment,
    /// For a grant after a release: the ballot that was released.
    pub(crate) released_predecessor: Option<Ballot>,
    pub(crate) ballot_to_release: Option<Ballot>,
    /// Whether the request is a join that gives the voter a floor (a bound on all earlier terms).
    pub(crate) sets_floor: bool,
}

#[derive(Debug)]
pub(crate) struct CompletedRequest {
    pub(crate) sent: SentRequest,
    pub(crate) reply: Reply,
}

#[derive(Clone, Copy)]
pub(crate) enum SendMode {
    Plain,
    /// A release that is sent after the given delay.
    Delayed(Duration),
    /// The confirm request of an attempt to be elected, which must fail if the election is paused.
    Confirmation,
    /// A leader's confirm request, which gets a longer timeout at a slow voter.
    Renewal,
    /// A request that gives a new or emptied voter its floor (a bound on all earlier terms). The pauses are
    /// copied to the voter first, because candidates rely on its list of pauses afterwards.
    Floor(PauseCopyPlan),
}

pub(crate) struct InFlight {
    voters: Arc<[ScopedVoter]>,
    timeout: Duration,
    ttl: Duration,
    /// The voters at which a request has timed out since the last confirm that was answered in time.
    slow: VoterSet,
    pauses: Box<dyn Pauses>,
    randomness: SystemRandomness,
    open: Vec<(SentRequest, BoxFuture<Reply>)>,
    /// How many requests at the front of `open` have been sent.
    sent_count: usize,
}

impl InFlight {
    pub(crate) fn new(
        voters: Arc<[ScopedVoter]>,
        timing: &Timing,
        pauses: Box<dyn Pauses>,
    ) -> Result<Self, random::Error> {
        Ok(Self {
            voters,
            timeout: timing.voter_timeout,
            ttl: timing.ttl,
            slow: VoterSet::EMPTY,
            pauses,
            randomness: SystemRandomness::new()?,
            open: Vec::new(),
            sent_count: 0,
        })
    }

    /// Queues a request. [`next`](Self::next) sends the request, and returns the response.
    /// `requested_timeout` is the timeout that the core asks for.
    pub(crate) fn send(
        &mut self,
        sent: SentRequest,
        mut request: Box<VoterRequest>,
        holder_json: Arc<str>,
        send_mode: SendMode,
        requested_timeout: Duration,
    ) {
        self.randomness.fill_proposal(&mut request);

        let in_flight = self.open.iter().filter(|(open, _)| open.voter == sent.voter).count();
        // Wait longer for a slow voter: a late acknowledgement still renews the lease, counted from the time
        // of sending (protocol.md rule 6). Half of the in-flight limit is reserved for other requests.
        let waits_longer = matches!(send_mode, SendMode::Renewal)
            && self.slow.contains(sent.voter)
            && in_flight < MAX_IN_FLIGHT_PER_VOTER / 2;
        let scoped_voter =
            if in_flight < MAX_IN_FLIGHT_PER_VOTER { self.voters.get(sent.voter) } else { None };
        let Some(scoped_voter) = scoped_voter else {
            return self.open.push((sent, Box::pin(async { Reply::unsent() })));
        };

        let timeout = if waits_longer {
            self.timeout.max(self.ttl / SLOW_RENEWAL_TTL_DIVISOR)
        } else if requested_timeout > self.timeout && scoped_voter.voter.is_connected() {
            requested_timeout
        } else {
            // Keep the short timeout while disconnected, so that a recovered voter is noticed sooner.
            self.timeout
        };

        let pending = scoped_voter.send_request(request, holder_json, timeout);
        let pending: BoxFuture<Reply> = match send_mode {
            SendMode::Delayed(by) => Box::pin(async move {
                tokio::time::sleep(by).await;
                pending.await
            }),
            SendMode::Confirmation => {
                self.pauses.guard(sent.voter, scoped_voter.scope.election(), timeout, pending)
            }
            SendMode::Floor(plan) => self.pauses.copy_before_join(plan, &self.voters, timeout, pending),
            SendMode::Plain | SendMode::Renewal => pending,
        };
        self.open.push((sent, pending));
    }

    /// Waits for the next request to complete. Stays pending if no request is in flight. Cancel-safe.
    pub(crate) fn next(&mut self) -> impl Future<Output = Box<CompletedRequest>> {
        poll_fn(|context| self.poll_next(context))
    }

    /// Sends the new requests in order, and then polls the requests that were sent earlier.
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Box<CompletedRequest>> {
        let sent_earlier = self.sent_count;
        while self.sent_count < self.open.len() {
            self.sent_count += 1;
            if let Some(completed) = self.poll_one(self.sent_count - 1, context) {
                return Poll::Ready(completed);
            }
        }
        let completed = (0..sent_earlier).find_map(|index| self.poll_one(index, context));
        completed.map_or(Poll::Pending, Poll::Ready)
    }

    fn poll_one(&mut self, index: usize, context: &mut Context<'_>) -> Option<Box<CompletedRequest>> {
        let Poll::Ready(reply) = self.open[index].1.as_mut().poll(context) else { return None };
        let (sent, _) = self.open.remove(index);
        if self.open.is_empty() {
            // Free the buffer: a process may run thousands of elections, and few have open requests at once.
            self.open = Vec::new();
        }
        self.sent_count -= 1;
        self.update_slow_voters(&sent, &reply);
        Some(Box::new(CompletedRequest { sent, reply }))
    }

    fn update_slow_voters(&mut self, sent: &SentRequest, reply: &Reply) {
        if reply
            .error
            .as_ref()
            .is_some_and(|error| matches!(error.kind, VoterErrorKind::Timeout | VoterErrorKind::Witnesses))
        {
            self.slow.insert(sent.voter);
        } else if matches!(reply.response, VoterResponse::Confirmed { .. })
            && reply.received.leader_elapsed(sent.at) < self.timeout
        {
            self.slow.remove(sent.voter);
        }
    }

    /// Retries a release in the background if it did not reach its voter. The returned channel reports the
    /// acknowledgement.
    pub(crate) fn retry_missed_release(
        &self,
        CompletedRequest { sent, reply }: &CompletedRequest,
    ) -> Option<oneshot::Receiver<()>> {
        let is_missed = matches!(reply.response, VoterResponse::Silent | VoterResponse::Replica);
        if !is_missed {
            return None;
        }
        let ballot = sent.ballot_to_release?;
        let ScopedVoter { voter, scope } = &self.voters[sent.voter];
        Some(voter.retry_release(scope.clone(), ballot, self.timeout, self.ttl))
    }

    /// Another election's reading of the voter's clock, if that reading can replace a poll.
    pub(crate) fn share_poll(
        &self,
        voter: VoterIndex,
        memory: Instance,
        interval: Duration,
    ) -> Option<ClockReading> {
        let ScopedVoter { voter, scope } = self.voters.get(voter)?;
        voter.share_poll(scope, memory, interval)
    }

    /// The voters whose shortest round trip is at most `limit`.
    pub(crate) fn voters_within_round_trip(&self, limit: Duration) -> VoterSet {
        let is_within = |&index: &VoterIndex| {
            self.voters[index].voter.shortest_round_trip().is_some_and(|took| took <= limit)
        };
        (0..self.voters.len()).filter(is_within).collect()
    }

    /// The voter's state as last seen by any election of this process.
    pub(crate) fn known(&self, voter: VoterIndex) -> Option<KnownVoter> {
        self.voters.get(voter)?.known()
    }

    /// The voter's problems that do not fail requests, such as a failed subscription.
    pub(crate) fn warnings(&self, voter: VoterIndex) -> Warnings {
        self.voters.get(voter).map_or_default(ScopedVoter::warnings)
    }

    pub(crate) fn pending_voters(&self) -> VoterSet {
        self.open.iter().map(|(sent, _)| sent.voter).collect()
    }

    pub(crate) fn is_setting_floor(&self) -> bool {
        self.open.iter().any(|(sent, _)| sent.sets_floor)
    }

    /// How many requests of the given kind are in flight.
    pub(crate) fn open(&self, operation: OperationKind) -> usize {
        self.open.iter().filter(|(sent, _)| sent.operation == operation).count()
    }
}
