//! Messages between the candidate of an agent and the voters.

use quorate_model::Caller;
use quorate_proto::{Event, ReleasedRecord, RequestId, VoterRequest, VoterResponse};

use super::{Happening, MS, World};

/// A message under way.
#[derive(Clone, Copy, Debug)]
pub(super) struct VoterMessage {
    agent: usize,
    life: u32,
    voter: usize,
    content: Content,
}

#[derive(Clone, Copy, Debug)]
enum Content {
    Request(RequestId, VoterRequest),
    Response(RequestId, VoterResponse),
    Notification(ReleasedRecord),
}

impl World {
    pub(super) fn ask_voter(&mut self, agent: usize, voter: usize, id: RequestId, request: &VoterRequest) {
        self.send(agent, voter, &Content::Request(id, *request));
    }

    fn send(&mut self, agent: usize, voter: usize, content: &Content) {
        let host = &self.agents[agent].host;
        let (after_ns, content) = match *content {
            _ if self.now_ns >= self.agents[agent].cut_until_ns => (self.rng.between(MS / 10, MS), *content),
            Content::Request(id, _) | Content::Response(id, _) => {
                (host.voter_timeout_ns, Content::Response(id, VoterResponse::Silent))
            }
            Content::Notification(_) => return,
        };
        let message = VoterMessage { agent, life: host.life, voter, content };
        self.events.add(self.now_ns + after_ns, Happening::Voter(message));
    }

    pub(super) fn deliver(&mut self, message: &VoterMessage) {
        let VoterMessage { agent, life, voter, .. } = *message;
        let event = match message.content {
            Content::Request(id, ref request) => return self.apply(message, id, request),
            Content::Response(id, response) => {
                Event::Response { id, received: self.agents[agent].host.moment(self.now_ns), response }
            }
            Content::Notification(released) => Event::ReleaseNotification { voter, released: Some(released) },
        };
        if self.is_awake(agent, life, &Happening::Voter(*message)) {
            self.send_event(agent, event);
            self.settle(agent);
        }
    }

    fn apply(&mut self, message: &VoterMessage, id: RequestId, request: &VoterRequest) {
        let VoterMessage { agent, life, voter, .. } = *message;
        let server = &mut self.servers[voter];
        server.is_unused = false;
        let caller = Caller { lists: "v0,v1,v2", voter: &server.name, election: "orders" };
        let reply = server.memory.apply(&server.at(self.now_ns), &caller, request);
        if self.agents[agent].host.life == life {
            self.send(agent, voter, &Content::Response(id, reply.response));
        }
        if let Some(released) = reply.notification {
            for listener in 0..self.agents.len() {
                self.send(listener, voter, &Content::Notification(released));
            }
        }
    }
}
