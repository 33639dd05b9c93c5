//! Rule 3 with few requests: an attempt asks a quorum first, more voters after a refusal, and all if it takes
//! long.

use std::assert_matches;
use std::time::Duration;

use quorate_proto::{
    Action, Ballot, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, VoterResponse,
};

use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

fn is_grant(operation: &Operation) -> bool {
    matches!(operation, Operation::Grant { .. })
}

/// Makes this voter slow for the candidate: its last responses took 1 to 2 ms, five round trips or more.
fn make_voter_slow(sim: &mut Simulator, candidate: usize, voter: usize) {
    sim.set_links(candidate, [voter], Link::ResponsesHeld);
    for _ in 0..(TTL / 3).as_millis() {
        let held = sim.participants[candidate].held.len();
        sim.advance(Duration::from_millis(1));
        sim.deliver_oldest_held(candidate, held);
    }
    sim.set_links(candidate, [voter], Link::Up);
}

/// Invents release notifications, so that every voter that is asked refuses.
fn send_forged_notifications(sim: &mut Simulator) {
    for voter in 0..5 {
        let seen = sim.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version + 1 });
        sim.send_event(1, Event::ReleaseNotification { voter, released });
    }
    sim.advance(4 * ONE_WAY_DELAY);
}

/// This voter was taken and released under the leader. Candidate 1 saw it free, but not that the leader took
/// it back.
fn release_voter_briefly(sim: &mut Simulator, voter: usize) {
    let ballot = Ballot(9);
    let seen = sim.observe(voter).seen;
    let term = GrantTerm::Proposed(1);
    sim.send_directly(voter, Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: true, term });
    sim.send_directly(voter, Operation::Release { ballot });
    sim.force_poll(1, voter);
    sim.send_event(0, Event::ReleaseNotification { voter, released: None });
    sim.advance(12 * ONE_WAY_DELAY);
    assert_eq!(sim.voters_held_by(0), 5);
}

#[test]
fn grants_go_to_quorum_first_then_remaining_voters() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let before = sim.requests.len();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(12 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    let requests: Vec<_> =
        sim.requests[before..].iter().filter(|(_, sender_index, _, _)| *sender_index == 1).collect();
    let verified = requests.iter().position(|(_, _, _, op)| matches!(op, Operation::Confirm { .. })).unwrap();
    let (first, rest) = requests.split_at(verified);
    assert_eq!(first.iter().filter(|(_, _, _, op)| is_grant(op)).count(), 3);
    assert_eq!(rest.iter().filter(|(_, _, _, op)| is_grant(op)).count(), 2);
    assert_eq!(sim.voters_held_by(1), 5, "without waiting for the next observation");
    let term = sim.terms(1)[0];
    (0..5).for_each(|voter| assert_eq!(sim.observe(voter).term, term, "the rest stores the very same term"));
    assert_eq!(sim.terms(1).len(), 1);
}

#[test]
fn attempt_does_not_wait_for_unresponsive_voter() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.set_links(1, [1], Link::OnlyObserve);
    let seen = sim.observe(1).seen;
    sim.resign(0, Cooldown::Indefinite);
    let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version + 1 });
    sim.send_event(1, Event::ReleaseNotification { voter: 1, released });
    let took = sim.advance_until(TTL, |sim| sim.leads(1));
    assert!(took <= Duration::from_millis(3), "long before the voter timeout: {took:?}");
}

#[test]
fn attempt_replaces_refusing_voter_with_another() {
    let mut sim = Simulator::with_leader(5, 2, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(4 * ONE_WAY_DELAY);
    let begun = sim.now();
    sim.start(1);
    // The candidate has polled the voters, and its grants are under way.
    sim.advance(ONE_WAY_DELAY * 3 / 2);
    let seen = sim.observe(0).seen;
    let term = GrantTerm::Proposed(1);
    let grant = Operation::Grant { ballot: Ballot(9), ttl: TTL, seen, key_did_not_expire: true, term };
    assert_matches!(sim.send_directly(0, grant), VoterResponse::Granted { .. });
    sim.advance(12 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    let is_for_election =
        |op: &Operation| matches!(op, Operation::Grant { term: GrantTerm::Proposed(_), .. });
    let requests = |voter| {
        sim.count_requests(begun, |sender_index, v, op| {
            (sender_index, v) == (1, voter) && is_for_election(op)
        })
    };
    assert_eq!((0..5).map(requests).max(), Some(1), "each at most once");
}

#[test]
fn attempt_without_quorum_fails_and_releases_grants() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.set_links(1, 0..3, Link::WritesFail);
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_with_slow_responses(1, TTL / 10);
    assert_eq!(sim.leaders(), [] as [usize; 0]);
    let released = sim.count_requests(since, |sender_index, _, op| {
        sender_index == 1 && matches!(op, Operation::Release { .. })
    });
    assert!(released > 0, "silence may have been a yes: it is released");
}

#[test]
fn no_release_is_sent_to_refusing_voter() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let since = sim.now();
    send_forged_notifications(&mut sim);
    assert!(sim.participants[1].reported.contains(&Action::AttemptFailed));
    let released = |voter| {
        sim.count_requests(since, |sender_index, v, op| {
            (sender_index, v) == (1, voter) && matches!(op, Operation::Release { .. })
        })
    };
    assert_eq!(sim.count_requests(since, |sender_index, _, op| sender_index == 1 && is_grant(op)), 1);
    assert_eq!((0..5).map(released).sum::<usize>(), 0, "nor where nothing was asked for");
}

#[test]
fn losing_candidate_backs_off_eight_round_trips() {
    for trial in 0..20 {
        let mut sim = Simulator::with_standby(5, Mutation::none());
        sim.advance(trial * Duration::from_millis(7));
        let before = sim.requests.len();
        send_forged_notifications(&mut sim);
        sim.advance(Duration::from_millis(5));
        let requests: Vec<_> =
            sim.requests[before..].iter().filter(|(_, sender_index, _, _)| *sender_index == 1).collect();
        let lost = requests.iter().rposition(|(_, _, _, op)| is_grant(op)).unwrap();
        let is_poll = |op: &Operation| matches!(op, Operation::Observe { .. });
        let next = requests[lost..].iter().find(|(_, _, _, op)| is_poll(op)).unwrap();
        let round_trip = 2 * ONE_WAY_DELAY;
        let waited = next.0 - requests[lost].0 - round_trip;
        assert!((8 * round_trip..=12 * round_trip).contains(&waited), "{waited:?}");
    }
}

/// ADR 0014: the vote is not split, and the voters have little to refuse.
#[test]
fn losing_standbys_request_grant_only_from_first_voter() {
    let mut sim = Simulator::with_standbys(5, 3, Mutation::none());
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(12 * ONE_WAY_DELAY);
    let winner = sim.leaders()[0];
    for standby in (1..4).filter(|&standby| standby != winner) {
        let requests = |wanted| {
            sim.count_requests(since, |sender_index, voter, op| {
                sender_index == standby && is_grant(op) && (voter == 0) == wanted
            })
        };
        assert_eq!((requests(true), requests(false)), (1, 0));
    }
}

#[test]
fn handover_stays_fast_if_first_voter_restarts() {
    let mut sim = Simulator::with_standbys(5, 3, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(ONE_WAY_DELAY * 3 / 2);
    sim.restart_empty(0);
    let took = sim.advance_until(TTL, |sim| !sim.leaders().is_empty());
    assert!(took <= Duration::from_millis(1), "{took:?} at a round trip of 0.2 ms");
}

#[test]
fn voters_with_lost_release_notifications_are_polled_early() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let seen = sim.observe(0).seen;
    let holder = seen.holder.unwrap();
    sim.set_links(0, 0..5, Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    for voter in 0..5 {
        sim.send_directly(voter, Operation::Release { ballot: holder });
    }
    sim.send_event(
        1,
        Event::ReleaseNotification {
            voter: 0,
            released: Some(ReleasedRecord { holder, version: seen.version + 1 }),
        },
    );
    let took = sim.advance_until(TTL, |sim| sim.leads(1));
    assert!(took <= 30 * ONE_WAY_DELAY, "long before the next regular observation: {took:?}");
}

/// The first voter is asked in a step of its own, so that the other responses come in time, too.
#[test]
fn attempt_succeeds_with_round_trip_near_voter_timeout() {
    let mut sim = Simulator::with_leader(5, 2, Mutation::none());
    let mut settings = sim.settings();
    settings.timing.voter_timeout = ONE_WAY_DELAY * 3;
    sim.start_with(1, settings);
    sim.advance(TTL / 4);
    sim.resign(0, Cooldown::Indefinite);
    let took = sim.advance_until(TTL, |sim| sim.leads(1));
    assert!(took <= 12 * ONE_WAY_DELAY, "at the first attempt: {took:?}");
}

/// Two candidates hold one voter each, because one of them finds voter 0 slow. The third voter has just
/// frozen.
#[test]
fn split_vote_does_not_wait_for_newly_frozen_voter() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    make_voter_slow(&mut sim, 2, 0);
    sim.set_links_for_all([2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    let took = sim.advance_until(TTL, |sim| !sim.leaders().is_empty());
    assert!(took <= 60 * ONE_WAY_DELAY, "long before the voter timeout: {took:?}");
}

/// The third voter was known to be free, so it was sent a grant request.
#[test]
fn split_vote_does_not_wait_for_unanswered_grant() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    make_voter_slow(&mut sim, 2, 0);
    let holder = sim.observe(2).seen.holder.unwrap();
    sim.set_links(0, [2], Link::Cut);
    sim.send_directly(2, Operation::Release { ballot: holder });
    (1..3)
        .for_each(|standby| sim.send_event(standby, Event::ReleaseNotification { voter: 2, released: None }));
    sim.advance(8 * ONE_WAY_DELAY);
    sim.set_links_for_all([2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    let took = sim.advance_until(TTL, |sim| !sim.leaders().is_empty());
    assert!(took <= 90 * ONE_WAY_DELAY, "long before the voter timeout: {took:?}");
}

/// Each candidate holds voters that others need. The one with the first voter goes on, and takes those that
/// others release.
#[test]
fn split_vote_has_immediate_winner() {
    for voters in [3, 5, 7] {
        let mut sim = Simulator::with_standbys(voters, 3, Mutation::none());
        make_voter_slow(&mut sim, 2, 0);
        make_voter_slow(&mut sim, 3, 0);
        sim.resign(0, Cooldown::Indefinite);
        let took = sim.advance_until(TTL, |sim| !sim.leaders().is_empty());
        assert!(took <= Duration::from_millis(1), "{took:?} at a round trip of 0.2 ms, with {voters} voters");
    }
}

/// A standby saw two voters free before the leader took them, and the leader's release reaches them last.
#[test]
fn standby_requests_no_grant_from_voters_seen_free_in_outdated_poll() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    release_voter_briefly(&mut sim, 1);
    release_voter_briefly(&mut sim, 2);
    sim.set_links(0, 1..3, Link::Cut);
    let before = sim.requests.len();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(12 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    let requests = sim.requests[before..].iter().filter(|(_, sender_index, _, _)| *sender_index == 1);
    let for_election = requests.take_while(|(_, _, _, op)| is_grant(op)).map(|(_, _, voter, _)| *voter);
    assert_eq!(for_election.collect::<Vec<_>>(), [0, 3, 4]);
}

#[test]
fn release_notification_supersedes_earlier_poll() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    release_voter_briefly(&mut sim, 0);
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(12 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    assert_eq!(
        sim.count_requests(since, |sender_index, _, op| sender_index == 1 && is_grant(op)),
        5,
        "each once"
    );
}

/// Two standbys hold one voter each, and the third voter does not respond. Whether the standby with the first
/// voter is elected at its first attempt.
fn split_vote_resolves_without_retry(sim: &mut Simulator) -> bool {
    sim.advance(50 * ONE_WAY_DELAY);
    sim.leaders() == [1] && !sim.participants[1].reported.contains(&Action::AttemptFailed)
}

#[test]
fn split_vote_loser_releases_before_winner_times_out() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    make_voter_slow(&mut sim, 2, 0);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(2 * ONE_WAY_DELAY);
    sim.set_links_for_all([2], Link::Cut);
    assert!(split_vote_resolves_without_retry(&mut sim), "the third froze after its hint");
}

#[test]
fn split_vote_winner_waits_for_losers_release() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    sim.set_links_for_all([2], Link::Cut);
    make_voter_slow(&mut sim, 2, 0);
    sim.resign(0, Cooldown::Indefinite);
    assert!(split_vote_resolves_without_retry(&mut sim), "the third was known to be out of reach");
}

#[test]
fn slow_voter_gets_grant_request_last() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    make_voter_slow(&mut sim, 1, 0);
    let before = sim.requests.len();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(10 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    let grants =
        sim.requests[before..].iter().filter(|(_, sender_index, _, op)| *sender_index == 1 && is_grant(op));
    let order: Vec<_> = grants.map(|(_, _, voter, _)| *voter).collect();
    assert!(!order[..3].contains(&0), "{order:?}");
}
