//! All requests of a candidate, and which of them wait for a response.

use std::collections::VecDeque;
use std::time::Duration;

use super::Candidate;
use crate::event::{Action, RequestId, VoterIndex};
use crate::list_version::ListVersion;
use crate::mark::HostReading;
use crate::record::{Ballot, GrantTerm, Instance, Operation, RecordVersion, Term, VoterRequest};
use crate::time::{Moment, Now};
use crate::timing::LONGEST_TTL;

/// The most requests from the oldest that waits for a response to the newest; beyond that the oldest is dropped. At the
/// defaults a candidate sends each of at most 18 voters about 25 requests per ttl, and drops them after two.
const MOST_PENDING: usize = 1024;

/// What was requested, as far as the response has to be matched with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestKind {
    Observe,
    Grant(Ballot),
    Confirm(Ballot),
    Adopt(Ballot),
    Release(Ballot),
    Join,
    CountWaiting,
}

/// What a voter without a floor gets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seed {
    pub(super) floor: Term,
    /// The longest ttl that a leader may have.
    pub(super) ttl: Duration,
    /// Zero, except for a new voter (rule C4).
    pub(super) age: Duration,
}

/// A request that waits for its response.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRequest {
    pub(super) voter: VoterIndex,
    /// Read before the request was handed out, so never later than it was really sent.
    pub(super) sent: Moment,
    pub(super) kind: RequestKind,
    pub(super) list: ListVersion,
}

/// All requests that wait. Ids grow by one each, so the first entry is the oldest; it always waits.
#[derive(Default)]
pub(super) struct PendingRequests {
    last_id: u64,
    pending: VecDeque<Option<PendingRequest>>,
}

impl PendingRequests {
    fn add(&mut self, pending: PendingRequest) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        if self.pending.len() >= MOST_PENDING {
            self.forget_oldest();
        }
        self.pending.push_back(Some(pending));
        id
    }

    fn forget_oldest(&mut self) {
        self.pending.pop_front();
        while self.pending.front().is_some_and(Option::is_none) {
            self.pending.pop_front();
        }
        if self.pending.is_empty() {
            // Free the memory: of thousands of candidates, few wait at a time.
            self.pending = VecDeque::new();
        }
    }

    /// Removes the request with this id; `None` if it was never sent, or is answered or dropped.
    pub(super) fn take(&mut self, id: RequestId) -> Option<PendingRequest> {
        let newer = usize::try_from(self.last_id.checked_sub(id.0)?).ok()?;
        let place = self.pending.len().checked_sub(newer + 1)?;
        let taken = self.pending[place].take();
        if place == 0 {
            self.forget_oldest();
        }
        taken
    }

    /// Whether a request of this kind was sent to this voter at or after `since` and has no response yet.
    pub(super) fn is_waiting(&self, voter: VoterIndex, since: Moment, kind: fn(RequestKind) -> bool) -> bool {
        let waiting = self.pending.iter().rev().flatten();
        let mut recent = waiting.take_while(|pending| !pending.sent.is_before(since));
        recent.any(|pending| pending.voter == voter && kind(pending.kind))
    }

    /// Drops requests that were sent before `instant`.
    pub(super) fn forget_before(&mut self, instant: Moment) {
        while self
            .pending
            .front()
            .is_some_and(|oldest| oldest.is_none_or(|asked| asked.sent.is_before(instant)))
        {
            self.forget_oldest();
        }
    }
}

impl Candidate {
    pub(super) fn observe(&mut self, now: Moment, voter: VoterIndex) {
        let proposal = self.randomness.proposal();
        let options = self.poll_options(now, voter);
        // An inert candidate only looks, except to leave a mark on a holder whose ttl does not fit.
        let watches_holder = options.unchanged.is_some() && !self.has_odd_voter();
        let proposal = (self.mismatch.is_none() || watches_holder).then_some(proposal);
        self.ask(now, voter, RequestKind::Observe, Operation::Observe { proposal, options });
    }

    /// `seen` and `stood_still` are what [`Candidate::grantable`] returned. Only a leader adopts.
    pub(super) fn grant(
        &mut self,
        now: Moment,
        voter: VoterIndex,
        ballot: Ballot,
        (seen, stood_still): (RecordVersion, bool),
        term: GrantTerm,
    ) {
        let ttl = self.settings.timing.ttl;
        let is_adopted = matches!(term, GrantTerm::Adopt(_));
        let kind = if is_adopted { RequestKind::Adopt(ballot) } else { RequestKind::Grant(ballot) };
        let operation = Operation::Grant { ballot, ttl, seen, key_did_not_expire: stood_still, term };
        self.may_hold.insert(voter);
        self.ask(now, voter, kind, operation);
    }

    pub(super) fn confirm(&mut self, now: Moment, voter: VoterIndex, ballot: Ballot, term: Term) {
        let ttl = self.settings.timing.ttl;
        self.ask(now, voter, RequestKind::Confirm(ballot), Operation::Confirm { ballot, term, ttl });
    }

    pub(super) fn release(&mut self, now: Moment, voter: VoterIndex, ballot: Ballot) {
        self.ask(now, voter, RequestKind::Release(ballot), Operation::Release { ballot });
    }

    /// Gives a voter's memory a floor.
    pub(super) fn join(&mut self, now: Moment, voter: VoterIndex, instance: Instance, seed: Seed) {
        let (floor, ttl) = (Some(seed.floor), seed.ttl.min(LONGEST_TTL));
        // The age counts only as the first change of `:waited`, which proves no time to clearing up.
        let (waited, add) = (Duration::ZERO, seed.age);
        let unused_for = self.unused_for();
        self.ask(
            now,
            voter,
            RequestKind::Join,
            Operation::Join { instance, floor, add, waited, ttl, unused_for },
        );
    }

    /// Adds to the age of a voter's memory.
    pub(super) fn add_waiting(
        &mut self,
        now: Moment,
        voter: VoterIndex,
        instance: Instance,
        (waited, add): (Duration, Duration),
    ) {
        let ttl = self.settings.timing.ttl;
        let operation =
            Operation::Join { instance, floor: None, add, waited, ttl, unused_for: Duration::ZERO };
        self.ask(now, voter, RequestKind::CountWaiting, operation);
    }

    fn ask(&mut self, now: Moment, voter: VoterIndex, asked: RequestKind, operation: Operation) {
        if !self.list.asked().contains(voter) {
            return;
        }
        let list = self.list.version();
        let id = self.pending_requests.add(PendingRequest { voter, sent: now, kind: asked, list });
        let sent = Some(HostReading::from(Now { at: now, clock: self.clock, ..Now::default() }));
        let request =
            VoterRequest { operation, high_water: self.voters[voter].high_water, sent, list: Some(list) };
        self.actions.push_back(Action::Ask { id, voter, request });
    }
}
