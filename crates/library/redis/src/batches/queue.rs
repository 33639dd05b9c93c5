//! The requests of one lane that wait for a command, and the order in which they are sent.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{Ballot, Moment, Operation};
use tokio::sync::oneshot;

use super::ScriptReply;
use crate::ScopedRequest;

/// Commands of one lane under way at a time. One election has at most a poll, a renewal and an extra poll.
const MAX_CONCURRENT_REQUESTS: usize = 4;
/// The same if each is full, so that a distant voter gets enough to do.
const MAX_CONCURRENT_FULL_REQUESTS: usize = 16;
/// The most requests in one command: the server is blocked while it answers them, for about a millisecond.
const MAX_BATCH_SIZE: usize = 100;

#[derive(Default)]
pub(super) struct Queue {
    pub(super) in_flight: usize,
    /// Set while the connection does not have the last command yet. The next one waits for that, as tasks run in any order.
    sending_since: Option<Moment>,
    /// How long that has taken for all earlier commands.
    sending_time: Duration,
    waiting: VecDeque<QueuedRequest>,
    /// Grants and joins that are sent after all of `waiting`, and what has to follow them.
    late: VecDeque<QueuedRequest>,
    /// How many requests of each ballot are among them.
    late_ballots: HashMap<Ballot, usize>,
    /// Polls that are sent last.
    late_polls: VecDeque<QueuedRequest>,
    /// When a command was last answered.
    pub(super) responded: Option<Moment>,
    /// When one last timed out.
    pub(super) timed_out: Option<Moment>,
    /// When a request last found more waiting than fit into a command.
    pub(super) last_backlog: Option<Moment>,
    /// The last response took long, so more commands at a time would only wait at the server, and renewals behind them.
    pub(super) is_slow: bool,
    /// The last command had several requests, and the server is near. Then waiting for a response costs less than the
    /// smaller commands that would be sent meanwhile.
    pub(super) is_busy_and_near: bool,
    /// How many commands with several requests are under way.
    pub(super) shared: usize,
    /// Ballots whose release was requested since the first of those commands was sent.
    pub(super) released: Vec<Ballot>,
}

pub(super) struct QueuedRequest {
    pub(super) asked: ScopedRequest,
    pub(super) timeout: Duration,
    pub(super) reply_to: oneshot::Sender<ScriptReply>,
    /// It was refused together with others, and is sent alone now.
    pub(super) is_unbatched: bool,
    /// Under which ballot it counts in [`Queue::late_ballots`].
    pub(super) late_ballot: Option<Ballot>,
}

impl QueuedRequest {
    fn can_batch_with(&self, other: &Self) -> bool {
        self.is_unbatched == other.is_unbatched
            && self.asked.list == other.asked.list
            && self.asked.scope.can_batch_with(&other.asked.scope)
    }

    pub(super) fn is_grant_of(&self, ballots: &[Ballot]) -> bool {
        matches!(self.asked.request.operation, Operation::Grant { ballot, .. } if ballots.contains(&ballot))
    }
}

impl Queue {
    pub(super) fn push(&mut self, mut request: QueuedRequest) {
        let has_backlog = self.waiting.len() >= MAX_BATCH_SIZE || self.len() > self.waiting.len();
        if has_backlog {
            self.last_backlog = Some(clock::now().at);
        }
        let queue = match request.asked.request.operation {
            _ if !has_backlog => &mut self.waiting,
            Operation::Observe { .. } => &mut self.late_polls,
            Operation::Confirm { ballot, .. } | Operation::Release { ballot }
                if !self.late_ballots.contains_key(&ballot) =>
            {
                &mut self.waiting
            }
            Operation::Grant { ballot, .. }
            | Operation::Confirm { ballot, .. }
            | Operation::Release { ballot } => {
                *self.late_ballots.entry(ballot).or_default() += 1;
                request.late_ballot = Some(ballot);
                &mut self.late
            }
            Operation::Join { .. } | Operation::Raise { .. } => &mut self.late,
        };
        queue.push_back(request);
    }

    fn len(&self) -> usize {
        self.waiting.len() + self.late.len() + self.late_polls.len()
    }

    /// What is left of `timeout` since a command was last answered.
    pub(super) fn rest_since_answer(&self, timeout: Duration) -> Option<Duration> {
        timeout.checked_sub(clock::now().at.leader_elapsed(self.responded?))
    }

    pub(super) fn begin_sending(&mut self) {
        self.in_flight += 1;
        self.sending_since = Some(clock::now().at);
    }

    pub(super) fn end_sending(&mut self) {
        self.sending_time = self.own_delay(clock::now().at);
        self.sending_since = None;
    }

    /// How long commands have waited for this process to run, in all.
    pub(super) fn own_delay(&self, now: Moment) -> Duration {
        self.sending_time + self.sending_since.map_or(Duration::ZERO, |since| now.leader_elapsed(since))
    }

    /// Whether another command may be sent now.
    pub(super) fn has_room(&self) -> bool {
        let max = if self.len() >= MAX_BATCH_SIZE && !self.is_slow {
            MAX_CONCURRENT_FULL_REQUESTS
        } else if self.is_busy_and_near && self.len() < MAX_BATCH_SIZE {
            1
        } else {
            MAX_CONCURRENT_REQUESTS
        };
        self.in_flight < max && self.sending_since.is_none()
    }

    /// The first request that waits and those that can go with it, in the order in which they came.
    pub(super) fn next(&mut self) -> Vec<QueuedRequest> {
        let mut batch: Vec<QueuedRequest> = Vec::with_capacity(self.len().min(MAX_BATCH_SIZE));
        for queue in [&mut self.waiting, &mut self.late, &mut self.late_polls] {
            let mut others = Vec::new();
            while batch.len() < MAX_BATCH_SIZE
                && let Some(waiting) = queue.pop_front()
            {
                let is_wanted = !waiting.reply_to.is_closed();
                if is_wanted && batch.first().is_some_and(|first| !first.can_batch_with(&waiting)) {
                    others.push(waiting);
                    continue;
                }
                if let Some(Entry::Occupied(mut count)) =
                    waiting.late_ballot.map(|ballot| self.late_ballots.entry(ballot))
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
                // It may have been large: thousands of elections renew at the same time.
                queue.shrink_to(MAX_BATCH_SIZE);
            }
        }
        self.shared += usize::from(is_shared(&batch));
        batch
    }

    /// Puts refused requests before all others, except for those that were refused earlier.
    pub(super) fn send_again(&mut self, refused: impl IntoIterator<Item = QueuedRequest>) {
        let place = self.waiting.iter().take_while(|waiting| waiting.is_unbatched).count();
        refused
            .into_iter()
            .enumerate()
            .for_each(|(offset, waiting)| self.waiting.insert(place + offset, waiting));
    }
}

/// Whether a refusal of this command may be due to any one of several requests.
pub(super) fn is_shared(batch: &[QueuedRequest]) -> bool {
    batch.len() > 1 && !batch[0].is_unbatched
}
