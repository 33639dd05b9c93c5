//! The queue for requests with similar timeouts, and the order in which they are sent.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Ballot, Moment, Operation};
use tokio::sync::oneshot;

use super::ScriptReply;
use crate::wire::ScopedRequest;

/// The maximum number of commands in flight per queue. That is enough for a single election, which has at
/// most two polls and a renewal in flight.
const MAX_CONCURRENT_REQUESTS: usize = 4;
/// The maximum number of commands in flight while batches are full, or the voter is distant. The higher limit
/// keeps such a voter busy.
const MAX_CONCURRENT_FULL_REQUESTS: usize = 16;
/// The most requests in one command: the server is blocked while it answers them, for about a millisecond.
const MAX_BATCH_SIZE: usize = 100;
/// The size of each set in [`Queue::released_ballots`], which could otherwise grow forever under constant
/// load. Fewer releases are requested while even the slowest command is in flight.
const MAX_RELEASED_BALLOTS: usize = 1 << 15;

#[derive(Default)]
pub(super) struct Queue {
    pub(super) in_flight: usize,
    /// Since when the latest command has been waiting to be handed to the connection. The next command waits
    /// for that step, because tasks run in any order.
    sending_since: Option<Moment>,
    /// The total time that earlier commands have waited to be handed to the connection.
    sending_time: Duration,
    waiting: VecDeque<QueuedRequest>,
    /// Low-priority requests, which are sent after `waiting`: grants and joins that arrived during a backlog.
    /// Later requests with the same ballot are queued here, too, so that they keep their order.
    deferred: VecDeque<QueuedRequest>,
    /// How many requests of each ballot are in `deferred`.
    deferred_ballots: HashMap<Ballot, usize>,
    /// Polls that a backlog has deferred behind all other requests.
    deferred_polls: VecDeque<QueuedRequest>,
    /// When a command was last answered.
    pub(super) last_response_at: Option<Moment>,
    /// When a command last timed out.
    pub(super) last_timeout_at: Option<Moment>,
    /// When a new request last found a backlog, that is, more queued requests than fit into one command.
    pub(super) last_backlog: Option<Moment>,
    /// Whether the last response was slow. More commands in flight would then only queue at the server, and
    /// delay renewals.
    pub(super) is_slow: bool,
    /// Whether the last command had several requests, and the round trip is short. If so, collecting requests
    /// until the next response arrives is cheaper than sending several small commands.
    pub(super) prefers_larger_batches: bool,
    /// Whether a wait for the next response would cost more than sending another command.
    pub(super) is_distant: bool,
    /// Ballots whose release was requested while commands were in flight: the latest, and those before them.
    released_ballots: [HashSet<Ballot>; 2],
}

pub(super) struct QueuedRequest {
    pub(super) scoped: Box<ScopedRequest>,
    pub(super) caller: Caller,
    /// The ballot under which the request is counted in [`Queue::deferred_ballots`].
    deferred_ballot: Option<Ballot>,
}

pub(super) struct Caller {
    pub(super) timeout: Duration,
    pub(super) reply_to: oneshot::Sender<ScriptReply>,
    /// How often the server has refused the request. After a refusal, the request is sent alone.
    pub(super) refusals: u8,
}

impl QueuedRequest {
    fn can_batch_with(&self, other: &Self) -> bool {
        (self.caller.refusals > 0) == (other.caller.refusals > 0)
            && self.scoped.list == other.scoped.list
            && self.scoped.scope.can_batch_with(&other.scoped.scope)
    }
}

impl Queue {
    pub(super) fn push(&mut self, scoped: Box<ScopedRequest>, caller: Caller) {
        let mut request = QueuedRequest { scoped, caller, deferred_ballot: None };
        let has_backlog = self.waiting.len() >= MAX_BATCH_SIZE || self.len() > self.waiting.len();
        if has_backlog {
            self.last_backlog = Some(clock::now().at);
        }
        let queue = match request.scoped.request.operation {
            _ if !has_backlog => &mut self.waiting,
            Operation::Observe { .. } => &mut self.deferred_polls,
            Operation::Confirm { ballot, .. } | Operation::Release { ballot }
                if !self.deferred_ballots.contains_key(&ballot) =>
            {
                &mut self.waiting
            }
            Operation::Grant { ballot, .. }
            | Operation::Confirm { ballot, .. }
            | Operation::Release { ballot } => {
                *self.deferred_ballots.entry(ballot).or_default() += 1;
                request.deferred_ballot = Some(ballot);
                &mut self.deferred
            }
            Operation::Join { .. } | Operation::Raise { .. } => &mut self.deferred,
        };
        queue.push_back(request);
    }

    /// Records a release, so that a grant that it overtakes is not repeated.
    pub(super) fn record_release(&mut self, ballot: Ballot) {
        let [latest, earlier] = &mut self.released_ballots;
        if latest.len() == MAX_RELEASED_BALLOTS {
            *earlier = std::mem::take(latest);
        }
        latest.insert(ballot);
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.deferred.len() + self.deferred_polls.len()
    }

    /// The remainder of `timeout`, counted from the server's last response.
    pub(super) fn timeout_left_since_response(&self, timeout: Duration) -> Option<Duration> {
        timeout.checked_sub(clock::now().at.leader_elapsed(self.last_response_at?))
    }

    pub(super) fn begin_sending(&mut self) {
        self.in_flight += 1;
        self.sending_since = Some(clock::now().at);
    }

    pub(super) fn end_sending(&mut self) {
        self.sending_time = self.local_send_delay(clock::now().at);
        self.sending_since = None;
    }

    pub(super) fn end_command(&mut self) {
        self.in_flight -= 1;
        if self.in_flight == 0 && self.len() == 0 {
            self.released_ballots.iter_mut().for_each(HashSet::clear);
        }
    }

    /// The total time that commands have been delayed because this process was busy.
    pub(super) fn local_send_delay(&self, now: Moment) -> Duration {
        self.sending_time + self.sending_since.map_or(Duration::ZERO, |since| now.leader_elapsed(since))
    }

    /// Whether another command may be sent now.
    pub(super) fn may_send_command(&self) -> bool {
        let max = if (self.is_distant || self.len() >= MAX_BATCH_SIZE) && !self.is_slow {
            MAX_CONCURRENT_FULL_REQUESTS
        } else if self.prefers_larger_batches && self.len() < MAX_BATCH_SIZE {
            1
        } else {
            MAX_CONCURRENT_REQUESTS
        };
        self.in_flight < max && self.sending_since.is_none()
    }

    /// Takes the next batch: the first queued request and all compatible requests, in queue order.
    pub(super) fn next(&mut self) -> Vec<QueuedRequest> {
        let mut batch: Vec<QueuedRequest> = Vec::with_capacity(self.len().min(MAX_BATCH_SIZE));
        for queue in [&mut self.waiting, &mut self.deferred, &mut self.deferred_polls] {
            let mut others = Vec::new();
            while batch.len() < MAX_BATCH_SIZE
                && let Some(waiting) = queue.pop_front()
            {
                let is_wanted = !waiting.caller.reply_to.is_closed();
                if is_wanted && batch.first().is_some_and(|first| !first.can_batch_with(&waiting)) {
                    others.push(waiting);
                    continue;
                }

                if let Some(Entry::Occupied(mut count)) =
                    waiting.deferred_ballot.map(|ballot| self.deferred_ballots.entry(ballot))
                {
                    *count.get_mut() -= 1;
                    if *count.get() == 0 {
                        count.remove();
                    }
                }
                batch.extend(is_wanted.then_some(waiting));
            }

            others.into_iter().rev().for_each(|waiting| queue.push_front(waiting));
            if queue.is_empty() {
                // Free memory, because the queue grows large when thousands of elections renew at once.
                queue.shrink_to(MAX_BATCH_SIZE);
            }
        }

        batch
    }

    /// Requeues a refused request at the front, behind only the requests that were refused earlier. Returns
    /// the caller instead if the request is a grant whose release was requested meanwhile.
    pub(super) fn requeue(&mut self, scoped: Box<ScopedRequest>, mut caller: Caller) -> Option<Caller> {
        if let Operation::Grant { ballot, .. } = scoped.request.operation
            && self.released_ballots.iter().any(|released| released.contains(&ballot))
        {
            return Some(caller);
        }
        caller.refusals += 1;
        let place = self.waiting.iter().take_while(|waiting| waiting.caller.refusals > 0).count();
        self.waiting.insert(place, QueuedRequest { scoped, caller, deferred_ballot: None });
        None
    }
}
