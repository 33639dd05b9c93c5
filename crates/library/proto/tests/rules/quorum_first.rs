//! Rule 3 with few requests: an attempt asks a quorum first, more voters after a refusal, and all if it takes long.

use std::time::Duration;

use quorate_proto::{
    Action, Ballot, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, VoterResponse,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};

fn is_grant(operation: &Operation) -> bool {
    matches!(operation, Operation::Grant { .. })
}

/// Makes this voter slow for the candidate: its last responses took 1 to 2 ms, five round trips or more.
fn find_slow(lab: &mut Lab, candidate: usize, voter: usize) {
    lab.cut(candidate, [voter], Link::AnswersHeld);
    for _ in 0..(TTL / 3).as_millis() {
        let held = lab.participants[candidate].held.len();
        lab.pass(Duration::from_millis(1));
        lab.deliver_oldest_held(candidate, held);
    }
    lab.cut(candidate, [voter], Link::Up);
}

/// Invents release notifications, so that every voter that is asked refuses.
fn mislead(lab: &mut Lab) {
    for voter in 0..5 {
        let seen = lab.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version + 1 });
        lab.send_event(1, Event::ReleaseNotification { voter, released });
    }
    lab.pass(4 * ONE_WAY);
}

/// This voter was taken and released under the leader. Candidate 1 saw it free, but not that the leader took it back.
fn free_for_a_moment(lab: &mut Lab, voter: usize) {
    let ballot = Ballot(9);
    let seen = lab.observe(voter).seen;
    let term = GrantTerm::Proposed(1);
    lab.ask_directly(voter, Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: true, term });
    lab.ask_directly(voter, Operation::Release { ballot });
    lab.look(1, voter);
    lab.send_event(0, Event::ReleaseNotification { voter, released: None });
    lab.pass(12 * ONE_WAY);
    assert_eq!(lab.held_by(0), 5);
}

#[test]
fn a_quorum_is_asked_first_and_the_rest_once_elected() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let before = lab.asked.len();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(12 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    let asked: Vec<_> = lab.asked[before..].iter().filter(|(_, who, _, _)| *who == 1).collect();
    let verified = asked.iter().position(|(_, _, _, op)| matches!(op, Operation::Confirm { .. })).unwrap();
    let (first, rest) = asked.split_at(verified);
    assert_eq!(first.iter().filter(|(_, _, _, op)| is_grant(op)).count(), 3);
    assert_eq!(rest.iter().filter(|(_, _, _, op)| is_grant(op)).count(), 2);
    assert_eq!(lab.held_by(1), 5, "without waiting for the next observation");
    let term = lab.terms(1)[0];
    (0..5).for_each(|voter| assert_eq!(lab.observe(voter).term, term, "the rest stores the very same term"));
    assert_eq!(lab.terms(1).len(), 1);
}

#[test]
fn a_voter_that_says_nothing_is_not_waited_for() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.cut(1, [1], Link::OnlyObserve);
    let seen = lab.observe(1).seen;
    lab.resign(0, Cooldown::ForGood);
    let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version + 1 });
    lab.send_event(1, Event::ReleaseNotification { voter: 1, released });
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= Duration::from_millis(3), "long before the voter timeout: {took:?}");
}

#[test]
fn voters_that_say_no_are_replaced_when_all_have_answered() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(4 * ONE_WAY);
    let begun = lab.now();
    lab.start(1);
    // The candidate has polled the voters, and its grants are under way.
    lab.pass(ONE_WAY * 3 / 2);
    let seen = lab.observe(0).seen;
    let term = GrantTerm::Proposed(1);
    let grant = Operation::Grant { ballot: Ballot(9), ttl: TTL, seen, key_did_not_expire: true, term };
    assert!(matches!(lab.ask_directly(0, grant), VoterResponse::Granted { .. }));
    lab.pass(12 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    let is_for_election =
        |op: &Operation| matches!(op, Operation::Grant { term: GrantTerm::Proposed(_), .. });
    let asked = |voter| lab.count_asked(begun, |who, v, op| (who, v) == (1, voter) && is_for_election(op));
    assert_eq!((0..5).map(asked).max(), Some(1), "each at most once");
}

#[test]
fn if_no_quorum_can_come_together_the_attempt_ends_with_the_last_answer() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.cut(1, 0..3, Link::WritesFail);
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass_slowly(1, TTL / 10);
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    let released = lab.count_asked(since, |who, _, op| who == 1 && matches!(op, Operation::Release { .. }));
    assert!(released > 0, "silence may have been a yes: it is released");
}

#[test]
fn nothing_is_released_where_it_was_refused() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let since = lab.now();
    mislead(&mut lab);
    assert!(lab.participants[1].reported.contains(&Action::AttemptFailed));
    let released = |voter| {
        lab.count_asked(since, |who, v, op| (who, v) == (1, voter) && matches!(op, Operation::Release { .. }))
    };
    assert_eq!(lab.count_asked(since, |who, _, op| who == 1 && is_grant(op)), 1);
    assert_eq!((0..5).map(released).sum::<usize>(), 0, "nor where nothing was asked for");
}

#[test]
fn a_candidate_that_lost_leaves_the_voters_alone_for_eight_round_trips() {
    for trial in 0..20 {
        let mut lab = Lab::with_standby(5, Mutation::none());
        lab.pass(trial * Duration::from_millis(7));
        let before = lab.asked.len();
        mislead(&mut lab);
        lab.pass(Duration::from_millis(5));
        let asked: Vec<_> = lab.asked[before..].iter().filter(|(_, who, _, _)| *who == 1).collect();
        let lost = asked.iter().rposition(|(_, _, _, op)| is_grant(op)).unwrap();
        let looks = |op: &Operation| matches!(op, Operation::Observe { .. });
        let next = asked[lost..].iter().find(|(_, _, _, op)| looks(op)).unwrap();
        let round_trip = 2 * ONE_WAY;
        let waited = next.0 - asked[lost].0 - round_trip;
        assert!((8 * round_trip..=12 * round_trip).contains(&waited), "{waited:?}");
    }
}

/// ADR 0014: the vote is not split, and the voters have little to refuse.
#[test]
fn of_those_who_hear_of_a_release_only_one_asks_more_than_the_first_voter() {
    let mut lab = Lab::with_standbys(5, 3, Mutation::none());
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(12 * ONE_WAY);
    let winner = lab.leaders()[0];
    for standby in (1..4).filter(|&standby| standby != winner) {
        let asked = |wanted| {
            lab.count_asked(since, |who, voter, op| who == standby && is_grant(op) && (voter == 0) == wanted)
        };
        assert_eq!((asked(true), asked(false)), (1, 0));
    }
}

#[test]
fn if_the_first_voter_dies_with_its_notification_the_next_one_decides() {
    let mut lab = Lab::with_standbys(5, 3, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(ONE_WAY * 3 / 2);
    lab.restart_empty(0);
    let took = lab.pass_until(TTL, |lab| !lab.leaders().is_empty());
    assert!(took <= Duration::from_millis(1), "{took:?} at a round trip of 0.2 ms");
}

#[test]
fn if_only_the_first_notification_arrives_the_other_voters_are_polled() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let seen = lab.observe(0).seen;
    let holder = seen.holder.unwrap();
    lab.cut(0, 0..5, Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    for voter in 0..5 {
        lab.ask_directly(voter, Operation::Release { ballot: holder });
    }
    lab.send_event(
        1,
        Event::ReleaseNotification {
            voter: 0,
            released: Some(ReleasedRecord { holder, version: seen.version + 1 }),
        },
    );
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= 30 * ONE_WAY, "long before the next regular observation: {took:?}");
}

/// The first voter is asked in a step of its own, so that the other responses come in time, too.
#[test]
fn a_round_trip_of_most_of_the_voter_timeout_leaves_time_for_both_steps() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    let mut settings = lab.settings();
    settings.timing.voter_timeout = ONE_WAY * 3;
    lab.start_with(1, settings);
    lab.pass(TTL / 4);
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= 12 * ONE_WAY, "at the first attempt: {took:?}");
}

/// Two candidates hold one voter each, because one of them finds voter 0 slow. The third voter has just frozen.
#[test]
fn two_that_split_the_vote_do_not_wait_for_a_voter_of_which_nobody_knows() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    find_slow(&mut lab, 2, 0);
    lab.cut_for_all([2], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| !lab.leaders().is_empty());
    assert!(took <= 60 * ONE_WAY, "long before the voter timeout: {took:?}");
}

/// The same, but the third voter was known to be free, and was asked.
#[test]
fn two_that_split_the_vote_do_not_wait_out_the_step_for_a_voter_that_says_nothing() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    find_slow(&mut lab, 2, 0);
    let holder = lab.observe(2).seen.holder.unwrap();
    lab.cut(0, [2], Link::Cut);
    lab.ask_directly(2, Operation::Release { ballot: holder });
    (1..3)
        .for_each(|standby| lab.send_event(standby, Event::ReleaseNotification { voter: 2, released: None }));
    lab.pass(8 * ONE_WAY);
    lab.cut_for_all([2], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| !lab.leaders().is_empty());
    assert!(took <= 90 * ONE_WAY, "long before the voter timeout: {took:?}");
}

/// Each holds voters that others need. The one with the first voter goes on, and takes those that others release.
#[test]
fn if_the_vote_is_split_one_goes_on() {
    for voters in [3, 5, 7] {
        let mut lab = Lab::with_standbys(voters, 3, Mutation::none());
        find_slow(&mut lab, 2, 0);
        find_slow(&mut lab, 3, 0);
        lab.resign(0, Cooldown::ForGood);
        let took = lab.pass_until(TTL, |lab| !lab.leaders().is_empty());
        assert!(took <= Duration::from_millis(1), "{took:?} at a round trip of 0.2 ms, with {voters} voters");
    }
}

/// A standby saw two voters free before the leader took them, and the leader's release reaches them last.
#[test]
fn what_was_free_before_the_leader_took_it_is_not_asked_for_a_grant() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    free_for_a_moment(&mut lab, 1);
    free_for_a_moment(&mut lab, 2);
    lab.cut(0, 1..3, Link::Cut);
    let before = lab.asked.len();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(12 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    let asked = lab.asked[before..].iter().filter(|(_, who, _, _)| *who == 1);
    let for_election = asked.take_while(|(_, _, _, op)| is_grant(op)).map(|(_, _, voter, _)| *voter);
    assert_eq!(for_election.collect::<Vec<_>>(), [0, 3, 4]);
}

#[test]
fn a_notification_of_a_release_outdates_what_was_observed_before() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    free_for_a_moment(&mut lab, 0);
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(12 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    assert_eq!(lab.count_asked(since, |who, _, op| who == 1 && is_grant(op)), 5, "each once");
}

/// Two standbys hold one voter each, and the third voter does not respond. Whether the standby with the first voter is
/// elected at its first attempt.
fn one_of_two_is_elected_at_once(lab: &mut Lab) -> bool {
    lab.pass(50 * ONE_WAY);
    lab.leaders() == [1] && !lab.participants[1].reported.contains(&Action::AttemptFailed)
}

#[test]
fn a_candidate_that_is_beaten_releases_before_the_other_gives_up() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    find_slow(&mut lab, 2, 0);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(2 * ONE_WAY);
    lab.cut_for_all([2], Link::Cut);
    assert!(one_of_two_is_elected_at_once(&mut lab), "the third froze after its hint");
}

#[test]
fn a_candidate_that_has_the_first_voter_waits_for_what_another_releases() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    lab.cut_for_all([2], Link::Cut);
    find_slow(&mut lab, 2, 0);
    lab.resign(0, Cooldown::ForGood);
    assert!(one_of_two_is_elected_at_once(&mut lab), "the third was known to be out of reach");
}

#[test]
fn a_slow_voter_is_asked_last() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    find_slow(&mut lab, 1, 0);
    let before = lab.asked.len();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(10 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    let grants = lab.asked[before..].iter().filter(|(_, who, _, op)| *who == 1 && is_grant(op));
    let order: Vec<_> = grants.map(|(_, _, voter, _)| *voter).collect();
    assert!(!order[..3].contains(&0), "{order:?}");
}
