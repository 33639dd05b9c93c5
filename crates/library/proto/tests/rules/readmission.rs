//! Readmitting a voter (protocol.md, rule 7).

use quorate_proto::{
    Ballot, Bug, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, Standing, Term,
};

use super::assert_only_with_bug;
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

#[test]
fn wiped_voter_is_readmitted_within_two_renewals() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.restart_empty(2);
    sim.advance(2 * TTL / 5);
    assert_eq!(sim.observe(2).standing, Standing::Member);
    assert_eq!((sim.voters_held_by(0), sim.terms(0).len()), (5, 1));
}

#[test]
fn leader_survives_rolling_voter_restarts() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    for voter in (0..5).cycle().take(20) {
        sim.restart_empty(voter);
        sim.advance(TTL / 2);
        assert!(sim.leads(0));
    }
    assert_eq!((sim.voters_held_by(0), sim.terms(0).len()), (5, 1));
}

#[test]
fn leader_survives_one_dead_and_one_wiped_voter() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.set_links(0, [0], Link::Cut);
    sim.advance(TTL);
    let term = sim.terms(0)[0];
    sim.restart_empty(1);
    sim.advance(2 * TTL);
    assert!(sim.leads(0));
    assert_eq!(sim.terms(0).len(), 1);
    let adopted = sim.requests.iter().rev().find_map(|(_, _, _, op)| match op {
        Operation::Grant { term: GrantTerm::Adopt(adopted), .. } => Some(*adopted),
        _ => None,
    });
    assert!(adopted.unwrap() > term, "with the outside floor, for whatever that voter may have forgotten");
}

#[test]
fn wiped_voter_is_readmitted_only_after_majority_reconfirms_lease() {
    assert_only_with_bug(Bug::AdoptWithoutConfirms, |planted| {
        let mut sim = Simulator::with_leader(5, 1, planted);
        let since = sim.now();
        sim.set_links(0, 0..3, Link::Cut);
        sim.restart_empty(4);
        sim.advance(TTL / 4);
        sim.count_requests(since, |_, voter, op| {
            voter == 4 && matches!(op, Operation::Grant { term: GrantTerm::Adopt(_), .. })
        }) > 0
    });
}

#[test]
fn voter_unreachable_during_election_is_readmitted_later() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.set_links_for_all([4], Link::Cut);
    sim.crash(0);
    sim.advance(2 * TTL);
    assert_eq!((sim.leaders(), sim.voters_held_by(1)), (vec![1], 4));
    sim.set_links_for_all([4], Link::Up);
    sim.advance(2 * TTL);
    assert_eq!(sim.voters_held_by(1), 5, "after watching the dead leader's record there for O");
}

#[test]
fn leader_renews_at_voter_despite_lost_readmission_response() {
    let mut sim = Simulator::with_leader(5, 1, Mutation::none());
    sim.set_links(0, [4], Link::NonPollResponsesHeld);
    sim.restart_empty(4);
    sim.advance(TTL / 2);
    assert_eq!((sim.observe(4).standing, sim.voters_held_by(0)), (Standing::Member, 4));
    sim.set_links(0, [4], Link::Up);
    sim.advance(TTL / 2);
    assert_eq!((sim.leads(0), sim.voters_held_by(0)), (true, 5));
}

/// A node is drained that runs the leader and one voter. The leader's release reaches another voter late, and
/// the voter that ends is one of the two that elected the next leader.
#[test]
fn leader_with_minimal_quorum_acquires_remaining_voters_promptly() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let Some(holder) = sim.observe(2).seen.holder else { panic!("nobody leads") };
    sim.set_links(0, [2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL / 10, |sim| sim.leads(1));
    assert_eq!((sim.leads(1), sim.voters_held_by(1)), (true, 2));
    // With a later term, the adopt needs fresh confirms.
    sim.send_directly(2, Operation::Confirm { ballot: holder, term: sim.terms(1)[0] + 1, ttl: TTL });
    sim.send_directly(2, Operation::Release { ballot: holder });
    let released = Some(ReleasedRecord { holder, version: sim.observe(2).seen.version });
    sim.send_event(1, Event::ReleaseNotification { voter: 2, released });
    sim.advance(ONE_WAY_DELAY * 20);
    sim.set_links_for_all([0], Link::Cut);
    sim.advance(2 * TTL);
    assert_eq!((sim.leads(1), sim.terms(1).len(), sim.voters_held_by(1)), (true, 1, 2));
}

/// Two rivals fail at the third voter, one after the other. The first voter is lost before the next poll.
#[test]
fn leader_confirms_again_at_once_after_rival_has_overtaken_its_adopt() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let Some(holder) = sim.observe(2).seen.holder else { panic!("nobody leads") };
    sim.set_links(0, [2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL / 10, |sim| sim.leads(1));
    sim.send_directly(2, Operation::Release { ballot: holder });
    let fail_attempt = |sim: &mut Simulator, ballot| {
        let (seen, term) = (sim.observe(2).seen, GrantTerm::Proposed(sim.terms(1)[0] + 1));
        sim.send_directly(2, Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term });
        sim.send_directly(2, Operation::Release { ballot });
        let released = Some(ReleasedRecord { holder: ballot, version: sim.observe(2).seen.version });
        sim.send_event(1, Event::ReleaseNotification { voter: 2, released });
    };
    let since = sim.now();
    let is_adopt = |_, _, op: &Operation| matches!(op, Operation::Grant { term: GrantTerm::Adopt(_), .. });
    fail_attempt(&mut sim, Ballot(1));
    while sim.count_requests(since, is_adopt) == 0 && sim.now() < since + TTL {
        sim.advance(ONE_WAY_DELAY / 2);
    }
    fail_attempt(&mut sim, Ballot(2));
    sim.advance(ONE_WAY_DELAY * 20);
    assert_eq!(sim.voters_held_by(1), 2, "the adopt was refused");
    sim.set_links_for_all([0], Link::Cut);
    sim.advance(2 * TTL);
    assert_eq!((sim.leads(1), sim.terms(1).len()), (true, 1));
}

/// A leader of three voters that has the second, and has lost the first for good. The third is free, and
/// stores this term.
fn bare_quorum_without_its_first_voter(planted: Mutation, term: fn(Term) -> Term) -> Simulator {
    let mut sim = Simulator::with_standby(3, planted);
    let Some(holder) = sim.observe(2).seen.holder else { panic!("nobody leads") };
    sim.set_links_for_all([2], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL / 5, |sim| sim.leads(1));
    assert_eq!((sim.leads(1), sim.voters_held_by(1)), (true, 2));
    sim.set_links_for_all([0], Link::Cut);
    sim.send_directly(2, Operation::Confirm { ballot: holder, term: term(sim.terms(1)[0]), ttl: TTL });
    sim.send_directly(2, Operation::Release { ballot: holder });
    sim.set_links_for_all([2], Link::Up);
    sim
}

#[test]
fn leader_below_quorum_readmits_voter_with_older_term() {
    let mut sim = bare_quorum_without_its_first_voter(Mutation::none(), |term| term - 1);
    sim.advance(2 * TTL);
    assert_eq!((sim.leads(1), sim.terms(1).len()), (true, 1));
}

/// The voter's term may belong to a newer leadership, which a leader with a stopped clock would not notice
/// otherwise.
#[test]
fn voter_with_newer_term_is_readmitted_only_after_majority_reconfirms_lease() {
    assert_only_with_bug(Bug::AdoptOverLaterTerm, |planted| {
        let mut sim = bare_quorum_without_its_first_voter(planted, |term| term + 1);
        sim.advance(TTL / 2);
        sim.observe(2).seen.holder == sim.observe(1).seen.holder
    });
}

/// The driver releases the remaining voters a little later, one after the other.
#[test]
fn new_leader_acquires_remaining_voters_on_release_notification() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let Some(holder) = sim.observe(0).seen.holder else { panic!("nobody leads") };
    sim.set_links(0, [3, 4], Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL / 10, |sim| sim.leads(1));
    assert_eq!(sim.voters_held_by(1), 3);
    for voter in [3, 4] {
        sim.send_directly(voter, Operation::Release { ballot: holder });
        let released = Some(ReleasedRecord { holder, version: sim.observe(voter).seen.version });
        sim.send_event(1, Event::ReleaseNotification { voter, released });
        sim.advance(3 * ONE_WAY_DELAY);
    }
    sim.advance(10 * ONE_WAY_DELAY);
    assert_eq!(sim.voters_held_by(1), 5);
}

/// The loser polls again just when the driver releases the remaining voters (5 ms later), and one voter has
/// not responded yet. What that one showed before is not a sign that it is being released, too.
#[test]
fn election_loser_does_not_compete_with_new_leader_for_remaining_voter() {
    let mut sim = Simulator::with_standbys(3, 2, Mutation::none());
    // Voter 1 is slow for candidate 2.
    sim.set_links(2, [1], Link::ResponsesHeld);
    sim.advance_with_slow_responses(2, TTL / 5);

    let holder = sim.observe(2).seen.holder.unwrap();
    sim.set_links(0, [2], Link::Cut);
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(TTL, |sim| sim.leads(1));

    let is_poll = |sender_index, voter, op: &Operation| {
        (sender_index, voter) == (2, 2) && matches!(op, Operation::Observe { .. })
    };
    sim.advance_until(TTL, |sim| sim.count_requests(since, is_poll) > 0);
    sim.advance(3 * ONE_WAY_DELAY);

    sim.send_directly(2, Operation::Release { ballot: holder });
    let released = Some(ReleasedRecord { holder, version: sim.observe(2).seen.version });
    for sender_index in [1, 2] {
        sim.send_event(sender_index, Event::ReleaseNotification { voter: 2, released });
    }
    sim.advance(5 * ONE_WAY_DELAY);

    sim.set_links(2, [1], Link::Up);
    sim.deliver_held(2);
    sim.advance(ONE_WAY_DELAY * 100);

    assert_eq!((sim.leaders(), sim.voters_held_by(1)), (vec![1], 3));
}
