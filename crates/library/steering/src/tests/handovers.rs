//! The balance hands a large set over in parts.

use quorate_proto::balance::BalanceAction;
use quorate_proto::{Ballot, EndReason, Now};
use quorate_runtime::{DriverHandle, ElectionReason, ObservedLeader, Pause};

use super::*;
use crate::operator_requests::known::KnownRequests;
use crate::placement::change_log::ChangeLog;
use crate::placement::handover_limit::MAX_CONCURRENT_HANDOVERS;
use crate::placement::{DecisionInputs, SteeringEntries};

const ELECTIONS: usize = 3 * MAX_CONCURRENT_HANDOVERS;

/// A process without voters, which the balance has ordered to hand over all its elections.
struct LeaderFixture {
    elected: Now,
    handles: Vec<(DriverHandle, CandidateControl)>,
    entries: SteeringEntries,
    requests: KnownRequests,
}

impl LeaderFixture {
    fn new() -> Self {
        let elected = clock::now();
        let mut entries = SteeringEntries::default();
        let mut handles = Vec::new();
        for number in 0..ELECTIONS {
            let election = format!("shard-{number}");
            let handle = DriverHandle::new(CandidateInfo::example(&election, TTL), elected);
            handle.elected(elected, TERM, elected.at.plus(TTL * 10), ElectionReason::Vacant);
            let control = CandidateControl::detached(TERM);
            entries.add(EntryId { election, number: 0 }, handle.for_steering(), control.clone(), true);
            handles.push((handle, control));
        }
        entries.iter_mut().for_each(|entry| entry.balance_action = BalanceAction::HandOver);
        Self { elected, handles, entries, requests: KnownRequests::default() }
    }

    fn handed_over(&self) -> impl Iterator<Item = &DriverHandle> {
        self.handles.iter().filter(|(_, control)| control.cause_of(TERM).is_some()).map(|(handle, _)| handle)
    }

    /// Decides so long after the election, and returns how many handovers have begun in all.
    fn decide(&mut self, after: Duration) -> usize {
        let inputs = DecisionInputs {
            is_election_set: false,
            now: self.elected.at.plus(after),
            me: &CandidateStatus::default(),
            requests: &self.requests,
            roster: &Roster::default(),
            is_roster_current: true,
            awaits_roster: false,
            assumes_all_pauses_known: true,
            min_defer: Duration::ZERO,
            has_unlisted_members: false,
            max_propagation: Duration::ZERO,
            yields_to_proven_revision: false,
            keeps_trial_leadership: false,
        };
        self.entries.decide(&inputs, &mut ChangeLog::default());
        self.handed_over().count()
    }
}

#[test]
fn handover_counts_towards_concurrency_limit_until_successor_is_observed() {
    let mut leader = LeaderFixture::new();
    assert_eq!(leader.decide(Duration::ZERO), MAX_CONCURRENT_HANDOVERS);
    let now = leader.elected;
    for handle in leader.handed_over() {
        handle.withdraw(now, EndReason::Resigned, quorate_runtime::Cause::Lapsed);
    }
    assert_eq!(leader.decide(Duration::from_secs(1)), MAX_CONCURRENT_HANDOVERS, "nobody leads these yet");

    for handle in leader.handed_over().take(10) {
        let leader = handle.candidate_info().leading(TERM + 1);
        let next =
            ObservedLeader { ballot: Ballot(1), leader, last_seen_alive: now.at, ttl: TTL, member: None };
        handle.observe(now, Some(next));
    }
    assert_eq!(leader.decide(Duration::from_secs(2)), MAX_CONCURRENT_HANDOVERS + 10);
}

#[test]
fn stuck_handovers_block_balancing_for_one_ttl() {
    let mut leader = LeaderFixture::new();
    assert_eq!(leader.decide(Duration::ZERO), MAX_CONCURRENT_HANDOVERS);
    assert_eq!(leader.decide(TTL / 2), MAX_CONCURRENT_HANDOVERS);
    assert_eq!(leader.decide(TTL * 3 / 2), 2 * MAX_CONCURRENT_HANDOVERS);
}

#[test]
fn pause_bypasses_concurrent_handover_limit() {
    let mut leader = LeaderFixture::new();
    let pause = Pause::new("ann".to_owned(), None, leader.elected.wall_us, TTL);
    let request = OperatorRequests::default().pause_note(
        leader.elected,
        None,
        &crate::PauseRequest::new(pause, leader.elected.at.plus(TTL)),
    );
    leader.requests.learn(leader.elected.at, [&[request][..]].into_iter());
    leader.decide(Duration::ZERO);
    assert_eq!(leader.decide(Duration::from_secs(1)), ELECTIONS);
}
