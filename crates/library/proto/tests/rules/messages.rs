//! Messages in the simulator. Each takes 100 µs.

use std::time::Duration;

use quorate_fakes::{Caller, ModelReply};
use quorate_proto::{
    Event, Observation, Operation, ReleasedRecord, RequestId, Term, VoterIndex, VoterRequest, VoterResponse,
};

use super::simulator::{ELECTION, Simulator, TTL};

/// How long every message takes.
pub const ONE_WAY_DELAY: Duration = Duration::from_micros(100);

/// What happens to messages between a candidate and a voter; decided when the request is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Link {
    #[default]
    Up,
    /// Requests are lost.
    Cut,
    /// Requests fail at once.
    Refused,
    /// Only observations pass.
    OnlyObserve,
    /// Requests arrive; responses to all but observations are held back.
    NonPollResponsesHeld,
    /// Requests arrive; responses are held back.
    ResponsesHeld,
    /// Responses are held back; requests that would write fail.
    WritesFail,
    /// Confirms are lost.
    NoConfirm,
    /// Polls are lost.
    NoObserve,
}

impl Link {
    fn loses(self, operation: &Operation) -> bool {
        match self {
            Self::Cut => true,
            Self::OnlyObserve => !matches!(operation, Operation::Observe { .. }),
            Self::NoConfirm => matches!(operation, Operation::Confirm { .. }),
            Self::NoObserve => matches!(operation, Operation::Observe { .. }),
            Self::Up
            | Self::Refused
            | Self::NonPollResponsesHeld
            | Self::ResponsesHeld
            | Self::WritesFail => false,
        }
    }

    fn holds_back(self, operation: &Operation) -> bool {
        match self {
            Self::ResponsesHeld | Self::WritesFail => true,
            Self::NonPollResponsesHeld => !matches!(operation, Operation::Observe { .. }),
            Self::Up | Self::Cut | Self::Refused | Self::OnlyObserve | Self::NoConfirm | Self::NoObserve => {
                false
            }
        }
    }
}

/// One life of a participant's process. Messages for an earlier life do not reach it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Process {
    pub participant: usize,
    pub generation: u32,
}

#[derive(Debug)]
pub(super) enum Message {
    Request { from: Process, voter: VoterIndex, id: RequestId, request: VoterRequest, link: Link },
    Response { to: Process, id: RequestId, response: VoterResponse },
    Notification { to: Process, voter: VoterIndex, released: Option<ReleasedRecord> },
}

/// A message, and when it arrives.
#[derive(Debug)]
pub(super) struct InFlightMessage {
    pub arrives: Duration,
    message: Message,
}

impl Simulator {
    /// As all messages take the same time, they arrive in the order of sending.
    fn send(&mut self, message: Message) {
        let arrives = self.now() + ONE_WAY_DELAY;
        self.in_flight.push_back(InFlightMessage { arrives, message });
    }

    /// Sends a candidate's request.
    pub(super) fn send_request(
        &mut self,
        participant: usize,
        voter: VoterIndex,
        id: RequestId,
        request: VoterRequest,
    ) {
        self.requests.push((self.now(), participant, voter, request.operation));
        let link = self.links[participant][voter];
        let from = self.process(participant);
        if link == Link::Refused {
            self.send(Message::Response { to: from, id, response: VoterResponse::Silent });
        } else if !link.loses(&request.operation) {
            self.send(Message::Request { from, voter, id, request, link });
        }
    }

    /// Drops this sender's notifications that are in flight.
    pub fn lose_notifications_of(&mut self, sender: usize) {
        self.in_flight
            .retain(|sent| !matches!(sent.message, Message::Notification { voter, .. } if voter == sender));
    }

    /// Delivers the oldest message in flight.
    pub(super) fn deliver_next(&mut self) {
        if let Some(InFlightMessage { message, .. }) = self.in_flight.pop_front() {
            self.deliver(message);
        }
    }

    pub(super) fn deliver(&mut self, message: Message) {
        match message {
            Message::Request { from, voter, id, request, link } => {
                self.reach_voter(from, voter, id, &request, link);
            }
            Message::Response { to, .. } | Message::Notification { to, .. }
                if to != self.process(to.participant) => {}
            Message::Response { to, .. } | Message::Notification { to, .. }
                if self.is_stopped(to.participant) =>
            {
                self.participants[to.participant].unread.push(message);
            }
            Message::Response { to, id, response } => self.respond(to.participant, id, response),
            Message::Notification { to, voter, released } => {
                self.send_event(to.participant, Event::ReleaseNotification { voter, released });
            }
        }
    }

    fn reach_voter(
        &mut self,
        from: Process,
        voter: VoterIndex,
        id: RequestId,
        request: &VoterRequest,
        link: Link,
    ) {
        let participant = from.participant;
        let election = self.participants[participant].election;
        let fails = link == Link::WritesFail && !matches!(request.operation, Operation::Observe { .. });
        let reply = if fails {
            ModelReply { response: VoterResponse::Silent, notification: None }
        } else {
            let sender = &self.participants[participant];
            let reached = sender.addresses.get(voter).copied().unwrap_or(voter);
            self.apply_at(reached, election, voter, request, sender.electorate)
        };

        if reply.notification.is_some() {
            for listener in 0..self.participants.len() {
                let hears = self.participants[listener].election == election;
                if hears && self.links[listener][voter] == Link::Up {
                    let to = self.process(listener);
                    self.send(Message::Notification { to, voter, released: reply.notification });
                }
            }
        }

        if link.holds_back(&request.operation) {
            self.participants[participant].held.push((id, reply.response));
        } else {
            self.send(Message::Response { to: from, id, response: reply.response });
        }
    }

    pub fn apply(
        &mut self,
        election: &str,
        voter: VoterIndex,
        request: &VoterRequest,
        electorate: Option<&str>,
    ) -> ModelReply {
        self.apply_at(voter, election, voter, request, electorate)
    }

    /// A request for `voter` arrives at the server of the voter `reached`.
    fn apply_at(
        &mut self,
        reached: VoterIndex,
        election: &str,
        voter: VoterIndex,
        request: &VoterRequest,
        electorate: Option<&str>,
    ) -> ModelReply {
        let names: Vec<_> =
            (0..self.voters.len() - self.spare_servers).map(|voter| voter.to_string()).collect();
        let electorate = electorate.map_or_else(|| names.join(","), str::to_owned);
        let server = self.server(reached);
        let caller = Caller { lists: &electorate, voter: &names[voter], election };
        // A candidate loads the marker before it gives a floor.
        self.servers[reached].is_unused &=
            !matches!(request.operation, Operation::Join { floor: Some(_), .. });
        self.voters[reached].apply(&server, &caller, request)
    }

    /// Sends a request that belongs to no candidate, and takes no time.
    pub fn send_directly(&mut self, voter: VoterIndex, operation: Operation) -> VoterResponse {
        self.send_for_election(ELECTION, voter, operation)
    }

    /// The same for another election in the voter's memory.
    pub fn send_for_election(
        &mut self,
        election: &str,
        voter: VoterIndex,
        operation: Operation,
    ) -> VoterResponse {
        self.apply(election, voter, &VoterRequest::from(operation), None).response
    }

    /// What the voter shows now.
    pub fn observe(&mut self, voter: VoterIndex) -> Observation {
        self.observe_election(ELECTION, voter)
    }

    /// The same for another election.
    pub fn observe_election(&mut self, election: &str, voter: VoterIndex) -> Observation {
        match self.send_for_election(election, voter, Operation::observe(None)) {
            VoterResponse::Observed(observation) => observation,
            other => panic!("voter {voter} answers {other:?}"),
        }
    }

    pub fn set_term_floor(&mut self, voter: VoterIndex, floor: Term) {
        let instance = self.observe(voter).memory.instance;
        let add = Duration::ZERO;
        let waited = Duration::ZERO;
        let join = Operation::Join {
            instance,
            floor: Some(floor),
            add,
            waited,
            ttl: TTL,
            unused_for: Duration::ZERO,
        };
        assert_eq!(self.send_directly(voter, join), VoterResponse::Joined);
    }

    /// Delivers the responses that were held back.
    pub fn deliver_held(&mut self, participant: usize) {
        self.deliver_oldest_held(participant, usize::MAX);
    }

    /// The oldest of the responses that were held back arrive now, `max` of them at most.
    pub fn deliver_oldest_held(&mut self, participant: usize, max: usize) {
        let held = &mut self.participants[participant].held;
        let oldest: Vec<_> = held.drain(..max.min(held.len())).collect();
        for (request, response) in oldest {
            self.respond(participant, request, response);
        }
    }

    fn respond(&mut self, participant: usize, request: RequestId, response: VoterResponse) {
        let received = self.moment(participant);
        self.send_event(participant, Event::Response { id: request, received, response });
    }
}
