//! The requests on their way to voters.
//!
//! All of them are polled together, so that no voter delays another, and dropped with their owner. They are not tasks:
//! to start and to join one took longer than to write the request. So a panic in one would end the election.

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

use super::metrics_sink::OperationKind;
use super::pauses::{CopyPlan, Pauses};
use super::port::{BoxFuture, ScopedVoter};
use super::randomness::SystemRandomness;

/// How many requests may be on their way to one voter. Within one voter timeout a candidate sends one or two polls, a
/// renewal, and, to a silent voter, a grant and a release per attempt; attempts leave silent voters out and pause
/// longer and longer. A request beyond the limit ends as silent at once: the core repeats what matters.
const IN_FLIGHT_PER_VOTER: usize = 16;
/// The part of the ttl for which a renewal waits for a slow voter. After that the work has had to stop.
const SLOW_RENEWAL_OF_TTL: u32 = 2;

#[derive(Clone, Copy, Debug)]
pub(super) struct SentRequest {
    pub(super) id: RequestId,
    pub(super) voter: VoterIndex,
    pub(super) operation: OperationKind,
    pub(super) at: Moment,
    /// For a grant after a release: the ballot that was released.
    pub(super) over: Option<Ballot>,
    /// For a release: its ballot.
    pub(super) releases: Option<Ballot>,
    /// It is a join with a floor.
    pub(super) gives_floor: bool,
}

#[derive(Debug)]
pub(super) struct CompletedRequest {
    pub(super) sent: SentRequest,
    pub(super) reply: Reply,
}

/// What a request needs besides being sent.
#[derive(Clone, Copy)]
pub(super) enum Handling {
    Plain,
    /// A release that waits for so long.
    Delayed(Duration),
    /// The confirm of an attempt, which must not be won in a pause.
    Confirmation,
    /// The confirm of a leader.
    Renewal,
    /// A join with a floor, after which the voter speaks for the pauses.
    Floor(CopyPlan),
}

pub(super) struct InFlight {
    voters: Arc<[ScopedVoter]>,
    timeout: Duration,
    ttl: Duration,
    /// The voters at which a request has timed out since the last confirm that was answered in time.
    slow: VoterSet,
    pauses: Box<dyn Pauses>,
    randomness: SystemRandomness,
    open: Vec<(SentRequest, BoxFuture<Reply>)>,
    /// How many of them, from the oldest on, have been sent.
    sent_count: usize,
}

impl InFlight {
    pub(super) fn new(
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

    /// Adds a request. [`next`](Self::next) sends it, and returns its response. `wanted_timeout` is the core's.
    pub(super) fn send(
        &mut self,
        sent: SentRequest,
        mut request: VoterRequest,
        who: Arc<str>,
        handling: Handling,
        wanted_timeout: Duration,
    ) {
        self.randomness.complete(&mut request);
        let in_flight = self.open.iter().filter(|(open, _)| open.voter == sent.voter).count();
        // A late acknowledgement still proves a renewal from when it was sent (rule 6). Half of the places are left to others.
        let waits_longer = matches!(handling, Handling::Renewal)
            && self.slow.contains(sent.voter)
            && in_flight < IN_FLIGHT_PER_VOTER / 2;
        let Some(place) = self.voters.get(sent.voter).filter(|_| in_flight < IN_FLIGHT_PER_VOTER) else {
            return self.open.push((sent, Box::pin(async { Reply::unsent() })));
        };
        let timeout = if waits_longer {
            self.timeout.max(self.ttl / SLOW_RENEWAL_OF_TTL)
        } else if wanted_timeout > self.timeout && place.voter.is_connected() {
            wanted_timeout
        } else {
            // Also during an outage: short attempts to connect find its end sooner.
            self.timeout
        };
        let asking = place.send_request(request, who, timeout);
        let asking: BoxFuture<Reply> = match handling {
            Handling::Delayed(by) => Box::pin(async move {
                tokio::time::sleep(by).await;
                asking.await
            }),
            Handling::Confirmation => self.pauses.guard(sent.voter, place.scope.election(), timeout, asking),
            Handling::Floor(plan) => self.pauses.copy_before(plan, &self.voters, timeout, asking),
            Handling::Plain | Handling::Renewal => asking,
        };
        self.open.push((sent, asking));
    }

    /// Returns the next request that ends. Never returns if there is none. Dropping the future loses nothing.
    pub(super) fn next(&mut self) -> impl Future<Output = Box<CompletedRequest>> {
        poll_fn(|context| self.poll_next(context))
    }

    /// Sends new requests first, in their order.
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Box<CompletedRequest>> {
        let waited_for = self.sent_count;
        while self.sent_count < self.open.len() {
            self.sent_count += 1;
            if let Some(completed) = self.poll_one(self.sent_count - 1, context) {
                return Poll::Ready(completed);
            }
        }
        let completed = (0..waited_for).find_map(|place| self.poll_one(place, context));
        completed.map_or(Poll::Pending, Poll::Ready)
    }

    fn poll_one(&mut self, place: usize, context: &mut Context<'_>) -> Option<Box<CompletedRequest>> {
        let Poll::Ready(reply) = self.open[place].1.as_mut().poll(context) else { return None };
        let (sent, _) = self.open.remove(place);
        if self.open.is_empty() {
            // Frees memory: of thousands of elections hardly one has open requests at a time.
            self.open = Vec::new();
        }
        self.sent_count -= 1;
        self.record_speed(&sent, &reply);
        Some(Box::new(CompletedRequest { sent, reply }))
    }

    fn record_speed(&mut self, sent: &SentRequest, reply: &Reply) {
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

    /// Leaves a release that has not reached its voter to the process. The result reports its acknowledgement.
    pub(super) fn repeat_if_missed(
        &self,
        CompletedRequest { sent, reply }: &CompletedRequest,
    ) -> Option<oneshot::Receiver<()>> {
        let is_missed = matches!(reply.response, VoterResponse::Silent | VoterResponse::Replica);
        let ballot = sent.releases.filter(|_| is_missed)?;
        let ScopedVoter { voter, scope } = &self.voters[sent.voter];
        Some(voter.repeat_release(scope.clone(), ballot, self.timeout, self.ttl))
    }

    /// What another election has read from a voter, if that can replace a poll.
    pub(super) fn share_poll(
        &self,
        voter: VoterIndex,
        memory: Instance,
        interval: Duration,
    ) -> Option<ClockReading> {
        let ScopedVoter { voter, scope } = self.voters.get(voter)?;
        voter.share_poll(scope, memory, interval)
    }

    /// The voters whose shortest round trip is at most `limit`.
    pub(super) fn voters_within(&self, limit: Duration) -> VoterSet {
        let is_within = |&index: &VoterIndex| {
            self.voters[index].voter.shortest_round_trip().is_some_and(|took| took <= limit)
        };
        (0..self.voters.len()).filter(is_within).collect()
    }

    /// What other elections of this process know about a voter.
    pub(super) fn known(&self, voter: VoterIndex) -> Option<KnownVoter> {
        self.voters.get(voter)?.known()
    }

    /// The warnings about a voter that responds.
    pub(super) fn warnings(&self, voter: VoterIndex) -> Warnings {
        self.voters.get(voter).map(ScopedVoter::warnings).unwrap_or_default()
    }

    /// The voters with a request that has not ended.
    pub(super) fn asked(&self) -> VoterSet {
        self.open.iter().map(|(sent, _)| sent.voter).collect()
    }

    pub(super) fn is_giving_floor(&self) -> bool {
        self.open.iter().any(|(sent, _)| sent.gives_floor)
    }

    /// How many requests of one operation have not ended.
    pub(super) fn open(&self, operation: OperationKind) -> usize {
        self.open.iter().filter(|(sent, _)| sent.operation == operation).count()
    }
}
