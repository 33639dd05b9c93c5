//! Rule 7.

use quorate_proto::{Bug, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, Standing, Term};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_with;

#[test]
fn a_voter_restarted_empty_is_adopted_within_two_renewals_without_a_change_of_term() {
    let mut lab = Lab::with_leader(5, 1, Mutation::none());
    lab.restart_empty(2);
    lab.pass(2 * TTL / 5);
    assert_eq!(lab.observe(2).standing, Standing::Member);
    assert_eq!((lab.held_by(0), lab.terms(0).len()), (5, 1));
}

#[test]
fn voters_restarted_empty_one_after_another_never_cost_the_leadership() {
    let mut lab = Lab::with_leader(5, 1, Mutation::none());
    for voter in (0..5).cycle().take(20) {
        lab.restart_empty(voter);
        lab.pass(TTL / 2);
        assert!(lab.leads(0));
    }
    assert_eq!((lab.held_by(0), lab.terms(0).len()), (5, 1));
}

#[test]
fn a_voter_dead_and_another_restarted_empty_leave_the_leader_in_place() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.cut(0, [0], Link::Cut);
    lab.pass(TTL);
    let term = lab.terms(0)[0];
    lab.restart_empty(1);
    lab.pass(2 * TTL);
    assert!(lab.leads(0));
    assert_eq!(lab.terms(0).len(), 1);
    let adopted = lab.asked.iter().rev().find_map(|(_, _, _, op)| match op {
        Operation::Grant { term: GrantTerm::Adopt(adopted), .. } => Some(*adopted),
        _ => None,
    });
    assert!(adopted.unwrap() > term, "with the outside floor, for whatever that voter may have forgotten");
}

#[test]
fn nothing_is_adopted_without_fresh_confirms_of_a_quorum() {
    only_with(Bug::AdoptWithoutConfirms, |planted| {
        let mut lab = Lab::with_leader(5, 1, planted);
        let since = lab.now();
        lab.cut(0, 0..3, Link::Cut);
        lab.restart_empty(4);
        lab.pass(TTL / 4);
        lab.count_asked(since, |_, voter, op| {
            voter == 4 && matches!(op, Operation::Grant { term: GrantTerm::Adopt(_), .. })
        }) > 0
    });
}

#[test]
fn a_voter_that_was_away_during_the_election_is_taken_over_when_it_is_back() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.cut_for_all([4], Link::Cut);
    lab.crash(0);
    lab.pass(2 * TTL);
    assert_eq!((lab.leaders(), lab.held_by(1)), (vec![1], 4));
    lab.cut_for_all([4], Link::Up);
    lab.pass(2 * TTL);
    assert_eq!(lab.held_by(1), 5, "after watching the dead leader's record there for O");
}

#[test]
fn a_voter_whose_adoption_was_never_answered_is_renewed_once_it_is_seen_to_be_held() {
    let mut lab = Lab::with_leader(5, 1, Mutation::none());
    lab.cut(0, [4], Link::OnlyObservationsAnswered);
    lab.restart_empty(4);
    lab.pass(TTL / 2);
    assert_eq!((lab.observe(4).standing, lab.held_by(0)), (Standing::Member, 4));
    lab.cut(0, [4], Link::Up);
    lab.pass(TTL / 2);
    assert_eq!((lab.leads(0), lab.held_by(0)), (true, 5));
}

/// A node is drained that runs the leader and one voter. The leader's release reaches another voter late, and the voter
/// that ends is one of the two that elected the next leader.
#[test]
fn a_candidate_that_is_elected_by_a_bare_quorum_makes_sure_of_the_rest_before_it_loses_one_of_it() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    let Some(holder) = lab.observe(2).seen.holder else { panic!("nobody leads") };
    lab.cut(0, [2], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL / 10, |lab| lab.leads(1));
    assert_eq!((lab.leads(1), lab.held_by(1)), (true, 2));
    // With a later term, the adopt needs fresh confirms.
    lab.ask_directly(2, Operation::Confirm { ballot: holder, term: lab.terms(1)[0] + 1, ttl: TTL });
    lab.ask_directly(2, Operation::Release { ballot: holder });
    let released = Some(ReleasedRecord { holder, version: lab.observe(2).seen.version });
    lab.send_event(1, Event::ReleaseNotification { voter: 2, released });
    lab.pass(ONE_WAY * 20);
    lab.cut_for_all([0], Link::Cut);
    lab.pass(2 * TTL);
    assert_eq!((lab.leads(1), lab.terms(1).len(), lab.held_by(1)), (true, 1, 2));
}

/// A leader of three voters that has the second, and has lost the first for good. The third is free, and stores this term.
fn bare_quorum_without_its_first_voter(planted: Mutation, term: fn(Term) -> Term) -> Lab {
    let mut lab = Lab::with_standby(3, planted);
    let Some(holder) = lab.observe(2).seen.holder else { panic!("nobody leads") };
    lab.cut_for_all([2], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL / 5, |lab| lab.leads(1));
    assert_eq!((lab.leads(1), lab.held_by(1)), (true, 2));
    lab.cut_for_all([0], Link::Cut);
    lab.ask_directly(2, Operation::Confirm { ballot: holder, term: term(lab.terms(1)[0]), ttl: TTL });
    lab.ask_directly(2, Operation::Release { ballot: holder });
    lab.cut_for_all([2], Link::Up);
    lab
}

#[test]
fn a_leader_that_has_lost_one_of_a_bare_quorum_adopts_a_voter_without_a_later_term() {
    let mut lab = bare_quorum_without_its_first_voter(Mutation::none(), |term| term - 1);
    lab.pass(2 * TTL);
    assert_eq!((lab.leads(1), lab.terms(1).len()), (true, 1));
}

/// That term may be the one of a newer leadership, which a leader with a stopped clock would not notice otherwise.
#[test]
fn a_voter_with_a_later_term_is_not_adopted_without_fresh_confirms() {
    only_with(Bug::AdoptOverLaterTerm, |planted| {
        let mut lab = bare_quorum_without_its_first_voter(planted, |term| term + 1);
        lab.pass(TTL / 2);
        lab.observe(2).seen.holder == lab.observe(1).seen.holder
    });
}

/// The driver releases the remaining voters a little later, one after the other.
#[test]
fn a_new_leader_takes_each_of_the_rest_as_soon_as_it_hears_of_its_release() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let Some(holder) = lab.observe(0).seen.holder else { panic!("nobody leads") };
    lab.cut(0, [3, 4], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL / 10, |lab| lab.leads(1));
    assert_eq!(lab.held_by(1), 3);
    for voter in [3, 4] {
        lab.ask_directly(voter, Operation::Release { ballot: holder });
        let released = Some(ReleasedRecord { holder, version: lab.observe(voter).seen.version });
        lab.send_event(1, Event::ReleaseNotification { voter, released });
        lab.pass(3 * ONE_WAY);
    }
    lab.pass(10 * ONE_WAY);
    assert_eq!(lab.held_by(1), 5);
}

/// The loser polls again just when the driver releases the remaining voters (5 ms later), and one voter has not
/// responded yet. What that one showed before is not a sign that it is being released, too.
#[test]
fn a_candidate_that_lost_an_election_does_not_take_the_last_voter_from_the_new_leader() {
    let mut lab = Lab::with_standbys(3, 2, Mutation::none());
    // Voter 1 is slow for candidate 2.
    lab.cut(2, [1], Link::AnswersHeld);
    lab.pass_slowly(2, TTL / 5);
    let holder = lab.observe(2).seen.holder.unwrap();
    lab.cut(0, [2], Link::Cut);
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL, |lab| lab.leads(1));
    let looks =
        |who, voter, op: &Operation| (who, voter) == (2, 2) && matches!(op, Operation::Observe { .. });
    lab.pass_until(TTL, |lab| lab.count_asked(since, looks) > 0);
    lab.pass(3 * ONE_WAY);
    lab.ask_directly(2, Operation::Release { ballot: holder });
    let released = Some(ReleasedRecord { holder, version: lab.observe(2).seen.version });
    for who in [1, 2] {
        lab.send_event(who, Event::ReleaseNotification { voter: 2, released });
    }
    lab.pass(5 * ONE_WAY);
    lab.cut(2, [1], Link::Up);
    lab.deliver_held(2);
    lab.pass(ONE_WAY * 100);
    assert_eq!((lab.leaders(), lab.held_by(1)), (vec![1], 3));
}
